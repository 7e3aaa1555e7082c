"""Results that could mislead a user of schemas come with an explanation and a remedy that works."""

import base64
import json
import re
from collections.abc import Callable
from pathlib import Path

import pytest

from support.backups import Store, back_up, run_server
from support.nodes import Node
from support.registry import Registry, framed, record

pytestmark = pytest.mark.basic


def notes(node: Node, *words: str | Path, stdin: str = "", status: int = 0) -> str:
    result = node.try_cli(*words, stdin=stdin)
    assert result.returncode == status, result.stderr
    return result.stderr


def test_a_restored_topic_that_rejects_messages_has_remedies(start_node: Callable[..., Node], tmp_path: Path) -> None:
    node = start_node(*Store(tmp_path).options)
    file = tmp_path / "order.avsc"
    file.write_text(json.dumps(record(total="int")))
    payload = framed(node.cli_json("schema", "create", "orders-value", "--file", file)["id"], b"\x02")
    line = json.dumps({"payload_base64": base64.b64encode(payload).decode()})
    node.create_topic("orders", 1, "--set", "schema-validation=payload")
    node.create_topic("plain")
    for topic in ("orders", "plain"):
        node.cli("produce", topic, "--input", "json", stdin=line)
    back_up(node)
    for index, name in enumerate(["registered", "disabled"]):
        remedies = re.findall(r"'andyx-cli (.*?)'", notes(node, "backup", "restore-topic", "orders", "--as", name))
        assert "schema_violation" in notes(node, "produce", name, "--input", "json", stdin=line, status=3)
        node.cli(*[file if word == "FILE" else word for word in remedies[index].split()])
        node.cli("produce", name, "--input", "json", stdin=line)
    node.cli("schema", "create", "prepared-value", "--file", file)
    for topic, name in [("orders", "prepared"), ("plain", "plain-2")]:
        assert "schema" not in notes(node, "backup", "restore-topic", topic, "--as", name)


def test_a_deleted_version_does_not_hide_the_others(node: Node, topic: str) -> None:
    def versions(*options: str) -> list[tuple[int, bool]]:
        found = node.cli_json("schema", "versions", topic, *options)["versions"]
        return [(each["version"], each.get("deleted", False)) for each in found]

    def listed() -> list[tuple[str, str]]:
        rows = [row.split() for row in node.cli("schema", "list", topic, "--deleted").splitlines()[1:]]
        return [(row[1], row[4]) for row in rows]

    assert "unknown_schema" in notes(node, "schema", "versions", topic, status=3)
    for kind in ("int", "long"):
        Registry(node).register(topic, record(total=kind))
    assert (versions(), listed()) == ([(1, False), (2, False)], [("2", "no")])
    assert "filter" not in notes(node, "schema", "delete", topic, "--schema-version", "2")
    assert (versions(), versions("--deleted")) == ([(1, False)], [(1, False), (2, True)])
    assert listed() == [("1", "no"), ("2", "yes")]
    assert [each["version"] for each in node.cli_json("schema", "list", topic, "--deleted")["subjects"]] == [2]
    node.cli("schema", "delete", topic)
    assert listed() == [("2", "yes")]
    assert "pass every subscription filter" in notes(node, "schema", "delete", topic, "--permanent", "--yes")


def test_a_search_for_a_key_without_a_match_suggests_a_condition(node: Node, topic: str) -> None:
    node.cli("produce", topic, "{}", "--key", "plain")
    assert notes(node, "read", topic, "--key", "other") == ""
    key = framed(Registry(node).register(f"{topic}-key", record(id="int")), b"\x28")
    node.cli("produce", topic, "--input", "json", stdin=json.dumps({"key_base64": base64.b64encode(key).decode(), "payload": "{}"}))
    for search in [("--key", '{"id":20}', "--decode"), ("--where", "a = 1 or key.id = 20")]:
        assert "@key.FIELD" in notes(node, "read", topic, *search)
    assert node.cli("read", topic, "--where", "@key.id = 20") == "{}\n"
    for search in [("--key", "plain"), ("--key", "plain", "--grep", "absent"), ("--where", "@key.id = 21")]:
        assert "@key.FIELD" not in notes(node, "read", topic, *search)


@pytest.mark.parametrize("is_optional", [False, True])
def test_a_date_for_a_timestamp_is_explained(node: Node, topic: str, is_optional: bool) -> None:
    timestamp = {"type": "long", "logicalType": "timestamp-millis"}
    Registry(node).register(f"{topic}-value", record(who="string", at=["null", timestamp] if is_optional else timestamp))
    produce = ("produce", topic, "--input", "csv", "--encode")
    error = notes(node, *produce, stdin="who,at\nann,2024-03-01T12:30:00Z\n", status=1)
    assert "epoch milliseconds" in error
    assert "--number-columns" not in error
    assert "epoch" not in notes(node, *produce, stdin="who,at\nann,soon\n", status=1)
    node.cli(*produce, stdin="who,at\nann,1709296200000\n")


@pytest.mark.parametrize("name", ["confluent.value.schema.validation", "redpanda.value.schema.id.validation"])
def test_another_name_for_the_validation_leads_to_ours(node: Node, topic: str, name: str) -> None:
    node.create_topic(topic)
    assert "Use schema-validation=id" in notes(node, "topic", "alter", topic, "--set", f"{name}=true", status=3)


def test_a_directory_for_backups_leads_to_the_object_store(tmp_path: Path) -> None:
    file = tmp_path / "andyx.toml"
    file.write_text('backup-dir = "backups"\n')
    assert "did you mean 'object-store'" in run_server("--config", str(file)).stderr
