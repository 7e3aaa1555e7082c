#!/usr/bin/env python3
"""Tests tools/support/floors.py on source trees with planted violations."""

import itertools
import pathlib
import subprocess
import tempfile
import unittest

SCRIPT = pathlib.Path(__file__).resolve().parents[2] / "tools/support/floors.py"


def files_in(folder: str, sources: list[str]) -> dict[str, str]:
    return {f"{folder}/{number}.cc": source for number, source in enumerate(sources)}


class FloorsTest(unittest.TestCase):
    def check(self, *, rejected: dict[str, str], accepted: dict[str, str]) -> None:
        with tempfile.TemporaryDirectory() as folder:
            root = pathlib.Path(folder)
            for name, source in (rejected | accepted).items():
                (root / name).parent.mkdir(parents=True, exist_ok=True)
                (root / name).write_text(source)
            run = subprocess.run([SCRIPT, root, root / "depfile", root / "stamp"], capture_output=True, text=True)
            self.assertEqual({line.partition(":")[0] for line in run.stderr.splitlines()}, set(rejected), run.stderr)
            self.assertEqual(run.returncode, 1 if rejected else 0)
            self.assertEqual((root / "stamp").exists(), not rejected)

    def test_no_frontend_includes_another(self) -> None:
        pairs = [pair for kafka in ("kafka", "kafka/listener") for pair in itertools.permutations([kafka, "native", "http"], 2)]
        self.check(
            rejected={f"server/{user}/{number}.h": f'#include "server/{used}/a.h"' for number, (user, used) in enumerate(pairs)},
            accepted={
                "server/app/a.cc": '#include "server/native/a.h"\n#include "server/http/a.h"',
                "server/kafka/listener/a.cc": '#include "server/kafka/wire/a.h"\n#include "server/encoding/a.h"',
            },
        )

    def test_the_broker_has_only_layers(self) -> None:
        self.check(
            rejected={
                "server/broker/loop/a.h": '#include "server/broker/group/a.h"',
                "server/broker/log/a.cc": '#include "server/broker/replica/a.h"',
                "server/broker/loose.h": "",
                "server/broker/unlisted/a.cc": "",
            },
            accepted={"server/broker/replica/a.h": '#include "server/broker/log/a.h"'},
        )

    def test_operations_build_frames_only_in_their_codecs(self) -> None:
        source = "flatbuffers::FlatBufferBuilder builder;"
        self.check(rejected={"server/api/a.cc": source}, accepted={"server/api/a_frames.cc": source})

    def test_node_cannot_grow(self) -> None:
        def node_with(members: int) -> dict[str, str]:
            return {"server/broker/loop/node.h": "\nstruct Node {" + "\n  std::map<int, int> a{1, 2};" * members + "\n};"}

        self.check(rejected={}, accepted=node_with(58))
        self.check(rejected=node_with(59), accepted={})

    def test_clocks_threads_waits_and_randomness_are_rejected(self) -> None:
        sources = [
            "using Clock = std::chrono::steady_clock;",
            "system_clock::now();",
            "net::Instant::clock::now();",
            "RAND_bytes(bytes, 8);",
            "::clock_gettime(CLOCK_MONOTONIC, &now);",
            "time(nullptr);",
            "std::time(&now);",
            "std::vector<std::jthread> workers;",
            "pthread_create(&thread, nullptr, run, nullptr);",
            "std::this_thread::yield();",
            "std::condition_variable changed;",
            "std::promise<void> done;",
            "sleep(1);",
            "pollfd ready{};",
            "std::random_device device;",
            "getrandom(bytes, 8, 0);",
            "return ::random();",
            'f("http://host", 1\'000, \'"\', rand(), "");',
        ]
        self.check(rejected=files_in("server/broker/log", sources), accepted={})

    def test_similar_names_comments_and_strings_are_accepted(self) -> None:
        sources = [
            "net::Thread thread; net::sleep_for(std::chrono::seconds(1));",
            "std::mutex mutex; std::mt19937_64 random(seed); std::time_t now;",
            "Uuid::random(); Start::time(0); core.clock(); consumer->poll(1);",
            '// std::thread\n/* std::thread\n*/ f("\\" std::thread", R"(\n" std::thread)");',
        ]
        self.check(rejected={}, accepted=files_in("server/broker/log", sources))

    def test_only_simulated_layers_must_be_deterministic(self) -> None:
        simulated = ["server/app", "server/broker/group", "raft/core", "raft/host", "protocol/link", "clients/cpp/src"]
        simulated += ["protocol/base", "protocol/batch", "protocol/frame", "clients/text"]
        real = ["server/stores", "raft/store", "storage", "protocol/net"]
        self.check(
            rejected={f"{folder}/a.h": "std::thread thread;" for folder in simulated},
            accepted={f"{folder}/a.h": "std::thread thread;" for folder in real},
        )

    def test_an_exemption_covers_exactly_its_names(self) -> None:
        name = "server/base/jwt_keys.cc"
        self.check(rejected={}, accepted={name: "std::jthread fetcher;"})
        self.check(rejected={name: "std::jthread fetcher; sleep(1);"}, accepted={})
        self.check(rejected={name: ""}, accepted={})


if __name__ == "__main__":
    unittest.main()
