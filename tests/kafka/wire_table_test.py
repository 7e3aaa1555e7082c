"""Our table of wire messages agrees with the schemas inside Apache Kafka's client library."""

import json
import re
import subprocess
import sys
import zipfile
from collections.abc import Iterator
from typing import Any

from support.packages import REPOSITORY, java_jars

OPEN_END = 32767
DUMP = "import dataclasses, json, table; print(json.dumps([dataclasses.asdict(api) for api in table.read_table()]))"

Range = tuple[int, int]


def read_table() -> Any:
    return json.loads(subprocess.check_output([sys.executable, "-Bc", DUMP], cwd=REPOSITORY / "server/kafka/wire"))


def parse_range(text: str) -> Range:
    if text == "none":
        return (OPEN_END, OPEN_END)
    first, _, last = text.replace("+", f"-{OPEN_END}").partition("-")
    return (int(first), int(last or first))


def intersect(one: Range, other: Range) -> Range:
    return (max(one[0], other[0]), min(one[1], other[1]))


def their_fields(fields: list[Any], parent: Range, common: dict[str, Any], path: str = "") -> Iterator[tuple[Any, ...]]:
    for field in fields:
        name = path + re.sub(r"(?<=[a-z0-9])([A-Z])", r"_\1", field["name"]).lower()
        versions = intersect(parse_range(field["versions"]), parent)
        nullable = intersect(parse_range(field["nullableVersions"]), versions) if "nullableVersions" in field else None
        default = str(field.get("default", "")).lower()
        default = str(int(default, 16)) if default.startswith("0x") else default
        # The table cannot express these two.
        assert "flexibleVersions" not in field
        assert field.get("taggedVersions", field["versions"]) == field["versions"]
        yield (
            name,
            field["type"],
            versions,
            nullable,
            field.get("tag"),
            None if default in ("", "0", "false") else default,
        )
        inner = field.get("fields") or common.get(field["type"].removeprefix("[]"), [])
        yield from their_fields(inner, versions, common, name + ".")


def our_fields(fields: list[Any], path: str = "") -> Iterator[tuple[Any, ...]]:
    for field in fields:
        nullable = field["nullable"] and tuple(field["nullable"].values())
        kind = ("[]" if field["is_array"] else "") + field["type"]
        yield (path + field["name"], kind, tuple(field["versions"].values()), nullable, field["tag"], field["default"])
        yield from our_fields(field["fields"], f"{path}{field['name']}.")


def test_every_field_matches_the_schema() -> None:
    (jar_file,) = java_jars().glob("kafka-clients-*.jar")
    table = read_table()
    assert len(table) > 30
    with zipfile.ZipFile(jar_file) as jar:
        for api in table:
            for kind in ("request", "response"):
                text = jar.read(f"common/message/{api['name']}{kind.title()}.json").decode()
                schema = json.loads(re.sub(r"(?m)^\s*//.*$", "", text))
                assert api["key"] == schema["apiKey"]
                assert tuple(api["versions"].values()) == parse_range(schema["validVersions"]), schema["name"]
                assert api["first_flexible"] == parse_range(schema["flexibleVersions"])[0], schema["name"]
                common = {struct["name"]: struct["fields"] for struct in schema.get("commonStructs", [])}
                expected = list(their_fields(schema["fields"], (0, OPEN_END), common))
                assert list(our_fields(api[kind])) == expected, schema["name"]
