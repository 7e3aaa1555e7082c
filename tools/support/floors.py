#!/usr/bin/env python3
"""Refuses a source file that includes one of a higher floor.

It also keeps the frontends apart, and applies the rule in determinism.py.

floors.py SOURCE_ROOT DEPFILE STAMP: part of every build. Standard library only.
"""

import os
import pathlib
import re
import sys

import determinism

# From the top. A file may include files of its own floor and of those below it.
PROTOCOL = ["protocol/link", "protocol/tls", "protocol/net", "protocol/auth", "protocol/filter", "protocol/frame", "protocol/batch", "protocol", "protocol/base", "protocol/text"]
# What the server answers by HTTP with: a client of its own, and the JSON that it shares with the command line.
ANSWERS = ["clients/text", "clients/cpp/src", "clients/cpp/include/andyx"]
BROKER = ["activity", "assembly", "replica", "group", "compaction", "tiering", "keys", "subscription", "schemas", "log", "replication", "disks", "source", "memory", "session", "calls", "loop"]
SERVER = [
    "server",  # main.cc
    "server/app",
    "server/native",
    "server/kafka/listener",
    "server/kafka/share",
    "server/kafka/data",
    "server/kafka/groups",
    "server/kafka/transactions",
    "server/kafka/admin",
    "server/kafka",
    "server/kafka/wire",
    "server/http",
    *ANSWERS,
    "server/encoding",
    "server/api",
    "server/backup",
    *(f"server/broker/{folder}" for folder in BROKER),
    "server/registry",
    "server/cluster",
    "server/stores",
    "server/metadata",
    "server/runtime",
    "server/objects",
    "server/base",
    "server/core/backup",
    "server/core/group",
    "server/core/transaction",
    "server/core/cluster",
    "server/core/metadata",
    "server/core/subscription",
    "server/core/keys",
    "server/core/compaction",
    "server/core/replication",
    "server/core/partition",
    "server/core/batch",
    "server/core/base",
    "raft/host",
    "raft/store",
    "raft/core",
    "storage",
    "storage/files",
    "protocol/formats",
    "protocol/http",
    *PROTOCOL,
]
CLIENT = [*ANSWERS, *PROTOCOL]
# The mirror is a client that shares the formats of Kafka with the server.
MIRROR = ["tools/mirror", "tools/mirror/source", "tools/mirror/core", "server/kafka/wire", "server/core/batch"]
MIRROR += ["protocol/http", *CLIENT]
# These are siblings: none includes another, whatever their order above.
FRONTENDS = ("server/native/", "server/kafka/", "server/http/")
# These folders and their parent call each other, so they form one layer.
STORAGE_PARTS = ["storage/index", "storage/space"]
HTTP_PARTS = ["server/http/admin", "server/http/listener", "server/http/messages", "server/http/status"]
FORMAT_PARTS = ["protocol/formats/avro", "protocol/formats/json_schema", "protocol/formats/protobuf"]
PARTS = STORAGE_PARTS + HTTP_PARTS + FORMAT_PARTS

# The only server files that may use the embedded client, which is how HTTP reaches the messages on other nodes.
# Everything else calls server/api, and may use only the client's values and their text.
EMBEDDED_CLIENT_USERS = ["dead_letters", "fetch", "gateway", "key_reads", "key_writes", "live_messages", "positions", "previews", "publish", "search", "subscribed", "taken_messages", "topic_tail"]
EMBEDDED_CLIENT = re.compile(r'\b(InnerClient|Caller|client::(Client|Admin|Producer|Consumer))\b|\bby_(\w+_)?client<')

# The server reads logs only through LogSource. A shard is recognized by its name, or by a declaration in the file.
LOG_SOURCE = "server/broker/source/log_source.h"
LOG_READS = "read|read_for_consumer|read_in_background|find_time|producer_times|find_size|bytes_from|bytes_below"
SHARD_DECLARATION = re.compile(r"\bStorageShard[>&*]+ (\w+)|\bauto[&*] (\w+) = [^;,]*\bshard;")

# A new feature owns its state. Lower this number when a member leaves, and never raise it.
NODE_HEADER = "server/broker/loop/node.h"
MAX_NODE_MEMBERS = 58

INCLUDE = re.compile(r'^\s*#\s*include "([^"]+)"', re.MULTILINE)


def floor_of(folder: str) -> str:
    return folder.rpartition("/")[0] if folder in PARTS else folder


def folder_of(include: str) -> str:
    folder = str(pathlib.PurePosixPath(include).parent)
    return "clients/cpp/include/andyx" if folder == "andyx" else floor_of(folder)


def faults_of(path: pathlib.Path, floors: list[str]) -> list[str]:
    below = floors[floors.index(floor_of(str(path.parent))) :]
    return [
        f"{path}: includes {include}, which lies above {path.parent} (see tools/support/floors.py)"
        for include in INCLUDE.findall(path.read_text(encoding="utf-8"))
        if "/" in include and folder_of(include) not in below
    ]


def sibling_faults_of(path: pathlib.Path) -> list[str]:
    if not str(path).startswith(FRONTENDS):
        return []
    others = tuple(frontend for frontend in FRONTENDS if not str(path).startswith(frontend))
    return [
        f"{path}: includes {include} of another frontend; move what they share to server/api or server/encoding"
        for include in INCLUDE.findall(path.read_text(encoding="utf-8"))
        if include.startswith(others)
    ]


def client_faults_of(path: pathlib.Path) -> list[str]:
    if path.parts[0] != "server":
        return []
    text = path.read_text(encoding="utf-8")
    if floor_of(str(path.parent)) != "server/http":
        uses = [include for include in INCLUDE.findall(text) if folder_of(include) in ANSWERS]
    elif path.stem in EMBEDDED_CLIENT_USERS or path.name == "routes.h":
        uses = []
    else:
        uses = [use.group() for use in EMBEDDED_CLIENT.finditer(text)]
    return [f"{path}: uses {use}, but must call server/api instead (see tools/support/floors.py)" for use in uses]


def read_faults_of(path: pathlib.Path) -> list[str]:
    if path.parts[0] != "server" or str(path.with_suffix(".h")) == LOG_SOURCE:
        return []
    text = path.read_text(encoding="utf-8")
    shards = "|".join(["shard_?", *(rf"\b{typed or deduced}" for typed, deduced in SHARD_DECLARATION.findall(text))])
    return [
        f"{path}: calls StorageShard::{call}, but must use {LOG_SOURCE} instead"
        for call in re.findall(rf"(?:{shards})\(?\)?\s*(?:\.|->)({LOG_READS})\(", text)
    ]


def frame_faults_of(path: pathlib.Path) -> list[str]:
    if str(path.parent) != "server/api" or path.name.endswith("_frames.cc"):
        return []
    if re.search(r"\bflatbuffers::|\bnode_body\(", path.read_text(encoding="utf-8")):
        return [f"{path}: builds or reads a frame, but must use server/broker/calls/ask.h instead"]
    return []


def node_faults_of(path: pathlib.Path) -> list[str]:
    if str(path) != NODE_HEADER:
        return []
    text = re.sub(r"//.*", "", path.read_text(encoding="utf-8"))
    body = text.partition("\nstruct Node {")[2].partition("\n};")[0]
    # Without what is in brackets, each data member ends with a semicolon or a comma.
    nested = 1
    while nested:
        body, nested = re.subn(r"\{[^{}]*\}|\([^(){}]*\)|<[^<>(){}]*>", "", body)
    members = body.count(";") + body.count(",")
    if 0 < members <= MAX_NODE_MEMBERS:
        return []
    return [f"{NODE_HEADER}: Node has {members} members, but may have {MAX_NODE_MEMBERS}; let the feature own its state"]


def main() -> int:
    depfile, stamp = pathlib.Path(sys.argv[2]).absolute(), pathlib.Path(sys.argv[3])
    target = f"{stamp}: "
    stamp = stamp.absolute()
    os.chdir(sys.argv[1])
    seen = ["tools/support/determinism.py"]
    broker = pathlib.Path("server/broker")
    seen.append(str(broker))
    faults = [
        f"{path}: is in no layer of the broker (see tools/support/floors.py)"
        for path in sorted(broker.rglob("*"))
        if path.suffix in (".h", ".cc") and str(path.parent) not in SERVER
    ]
    for tower, folders in ((SERVER, SERVER + PARTS), (CLIENT, CLIENT), (MIRROR, MIRROR[:3])):
        for folder in dict.fromkeys(folders):
            seen.append(folder)  # a new file changes its folder
            for path in sorted(pathlib.Path(folder).glob("*.*")):
                if path.suffix not in (".h", ".cc"):
                    continue
                seen.append(str(path))
                faults += faults_of(path, tower) + client_faults_of(path) + read_faults_of(path) + node_faults_of(path)
                faults += sibling_faults_of(path) + frame_faults_of(path) + determinism.faults_of(path)
    if faults:
        print("\n".join(dict.fromkeys(faults)), file=sys.stderr)
        return 1
    root = pathlib.Path.cwd()
    depfile.write_text(target + " ".join(str(root / name) for name in dict.fromkeys(seen)) + "\n", encoding="utf-8")
    stamp.touch()
    return 0


if __name__ == "__main__":
    sys.exit(main())
