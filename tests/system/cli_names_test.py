"""Options and verbs that several commands of andyx-cli share."""

import pytest

from support.nodes import Node

pytestmark = pytest.mark.basic


def test_read_starts_at_every_kind_of_position(node: Node, topic: str) -> None:
    node.cli("produce", topic, stdin="a\nb\nc\n")
    for start, printed in {"earliest": "abc", "offset:1": "bc", "1h": "abc", "+1h": "", "latest": ""}.items():
        assert node.cli("read", topic, "--from", start, "--format", "%s") == printed


def test_topic_alter_changes_only_the_specified_retention_limits(node: Node, topic: str) -> None:
    path = f"{topic}/p/c/t"
    node.cli("topic", "create", path)
    node.cli("retention", "set", topic, "--retention-soft", "1h", "--retention-size", "1GB")
    altered = node.cli_json("topic", "alter", path, "--retention", "2h")
    assert altered["retention"] == {"soft_ms": 3_600_000, "hard_ms": 7_200_000, "size_bytes": 10**9}
    assert altered["retention_origin"] == path

    rejected = node.try_cli("topic", "alter", path, "--retention", "1m", "--set", "dedup-window-ms=12345")
    assert (rejected.returncode, "bad_argument" in rejected.stderr) == (3, True)
    assert "12345" not in node.cli("topic", "settings", path)

    assert node.cli_json("topic", "alter", path, "--retention-size", "2GB", "-p", "2")["partition_count"] == 2
    assert node.cli_json("retention", "describe", path)["retention"] == altered["retention"] | {"size_bytes": 2 * 10**9}


def test_consume_creates_a_subscription_with_a_filter_and_a_backoff(node: Node, topic: str) -> None:
    node.cli("produce", topic, stdin='{"n":1}\n{"n":2}\n{"n":3}\n{"n":4}\n')
    consume = ("consume", topic, "-s", "large", "--count", "1")
    assert "unknown_subscription" in node.try_cli(*consume, "--no-create", "--where", "n > 1").stderr
    assert node.cli(*consume, "--from", "earliest", "--where", "n > 1", "--backoff", "2s") == '{"n":2}\n'
    described = node.cli_json("subscription", "describe", topic, "large")
    assert (described["where"], described["backoff_ms"]) == ("n > 1", 2000)

    other_filter = node.try_cli(*consume, "--where", "n > 3")
    assert (other_filter.returncode, other_filter.stdout) == (3, "")
    again = node.try_cli(*consume, "--where", "n > 1", "--backoff", "3s")
    assert again.stdout == '{"n":3}\n'
    assert "--backoff is ignored" in again.stderr


def test_users_and_tokens_are_described_as_they_are_listed(node: Node, topic: str) -> None:
    node.cli("user", "create", topic, "--certificate", "--consume", "*")
    assert node.cli_json("user", "describe", topic) in node.cli_json("user", "list")["users"]
    key = node.cli_json("token", "create", "*", "--monitor")["token"]
    assert node.cli_json("token", "describe", key)["grants"] == [{"place": "*", "roles": "monitor"}]
    node.cli("token", "delete", key)
    assert "unknown_identity" in node.try_cli("token", "describe", key).stderr


def test_schema_version_selects_the_version_of_a_schema(node: Node, topic: str) -> None:
    for schema in ('"int"', '"long"'):
        node.cli("schema", "create", topic, "--type", "avro", "-f", "-", stdin=schema)
    assert node.cli_json("schema", "describe", topic, "--schema-version", "1")["version"] == 1
    assert node.cli_json("schema", "delete", topic, "--schema-version", "1")["versions"] == [1]
    assert node.cli_json("schema", "describe", topic)["version"] == 2
