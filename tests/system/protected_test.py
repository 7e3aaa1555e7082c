"""The setting `protected` rejects every request that would delete a topic or its messages."""

import json
import re
from collections.abc import Callable
from pathlib import Path

import pytest

from support.backups import read
from support.nodes import Cluster, Node
from support.waiting import wait_for


def rejection(node: Node, *words: str) -> str:
    result = node.try_cli(*words)
    assert result.returncode == 3, result.stderr
    assert "35 protected" in result.stderr
    return result.stderr


def test_nothing_is_deleted_until_the_remedy_is_run(node: Node, topic: str) -> None:
    path = f"{topic}/p/c/t"
    node.cli("produce", path, "kept")
    node.cli("tenant", "settings", topic, "--set", "protected=true")
    rejection(node, "topic", "purge", path, "--yes")
    for scope, name in (("tenant", topic), ("product", f"{topic}/p"), ("component", f"{topic}/p/c")):
        rejection(node, scope, "delete", name)
    tenant = f"/api/v3/tenants/{topic}"
    route = f"{tenant}/products/p/components/c/topics/t"
    for method, target, body in (("DELETE", route, None), ("POST", f"{route}/purge", {}), ("DELETE", tenant, None)):
        error = node.http_error(method, target, body)
        assert (error.status, '"protected"' in error.text) == (409, True), error.text
    assert read(node, path) == ["kept"]
    for described in (node.cli_json("topic", "describe", path), node.http("GET", route)):
        assert (described["protected"], described["read_only"]) == (True, False)
    assert f"protected is true on {topic}\n" in node.cli("topic", "describe", path)

    of_topic, of_tenant = re.findall(r"andyx-cli (.*?=false)", rejection(node, "topic", "delete", path, "--yes"))
    node.cli(*of_topic.split())
    node.cli("topic", "purge", path, "--yes")
    node.cli("topic", "settings", path, "--set", "protected=")
    rejection(node, "topic", "delete", path, "--yes")
    node.cli(*of_tenant.split())
    node.cli("topic", "delete", path, "--yes")


def test_a_pattern_deletes_nothing_if_one_topic_is_protected(node: Node, topic: str) -> None:
    for name in "abc":
        node.create_topic(f"{topic}/p/c/{name}")
    node.cli("topic", "settings", f"{topic}/p/c/b", "--set", "protected=true")
    rejection(node, "topic", "delete", f"{topic}/p/c/*", "--yes")
    assert len(node.cli_json("topic", "list", f"{topic}/p/c/*")["topics"]) == 3


def test_dead_letters_inherit_the_protection(node: Node, topic: str) -> None:
    path = f"{topic}/p/c/t"
    node.cli("produce", path, "poison")
    node.cli("tenant", "settings", topic, "--set", "protected=true")
    node.cli("consume", path, "-s", "s", "--from", "earliest", "-n", "1", "--answer", "dead")
    wait_for(lambda: node.try_cli("read", f"{path}.dead").stdout == "poison\n", "the dead letter")
    rejection(node, "topic", "purge", f"{path}.dead", "--yes")
    rejection(node, "topic", "delete", f"{path}.dead", "--yes")


@pytest.mark.parametrize("name", ["t", "t" * 128])
def test_a_topic_can_pass_its_protection_to_its_dead_letters(start_node: Callable[..., Node], name: str) -> None:
    node = start_node()
    node.cli("produce", name, "poison")
    assert "protect-dead-letters" in node.try_cli("topic", "settings", name, "--set", "protected=true").stderr
    node.cli("consume", name, "-s", "s", "--from", "earliest", "-n", "1", "--answer", "dead")
    listed = ("topic", "list")
    [dead] = wait_for(lambda: re.findall(r"\S+\.dead\b", node.cli(*listed)), "the dead-letter topic")
    assert not node.cli_json("topic", "describe", dead)["protected"]

    node.cli("topic", "settings", name, "--set", "protect-dead-letters=true")
    for _ in range(2):
        rejection(node, "topic", "purge", dead, "--yes")
        assert name in rejection(node, "topic", "delete", dead, "--yes")
        node.stop()
        node.start()
    node.cli("topic", "settings", name, "--set", "protected=false")
    node.cli("topic", "delete", dead, "--yes")


def test_retention_continues(node: Node, topic: str) -> None:
    node.cli("produce", topic, "expires")
    node.cli("topic", "alter", topic, "--set", "protected=true", "--retention", "1s")
    assert node.cli_json("topic", "describe", topic)["protected"]
    wait_for(lambda: node.partitions(topic)[0]["start_offset"] == 1, "retention")


@pytest.mark.parametrize("read_only", ["false", "true"])
def test_a_stricter_policy_is_rejected(node: Node, topic: str, read_only: str) -> None:
    path = f"{topic}/p/c/t"
    node.create_topic(path, 1, "--set", "protected=true", "--retention", "7d")
    node.cli("produce", path, "kept")
    node.cli("topic", "settings", path, "--set", f"read-only={read_only}")
    assert "protected_topics" not in node.cli_json("retention", "set", topic, "--retention", "1ms")
    for option in ("--retention=6d", "--retention-soft=6d", "--retention-size=1GB", "--set=cleanup-policy=compact"):
        rejection(node, "topic", "alter", path, option)
    rejection(node, "retention", "delete", path)
    assert node.http_error("PUT", f"/api/v3/topics/{path}/retentions", {"hard_ms": 1}).status == 409
    node.cli("topic", "alter", path, "--retention", "9d", "--retention-soft", "8d")
    assert read(node, path) == ["kept"]


def test_no_command_releases_a_backlog_to_the_soft_limit(node: Node, topic: str) -> None:
    node.create_topic(topic, 1, "--set", "protected=true", "--retention-soft", "1h")
    node.cli("subscription", "create", topic, "s", "--max-age", "7d")
    node.cli("subscription", "create", topic, "temporary", "--delete-after-idle", "1h")
    node.cli("produce", topic, stdin="a\nb\n")
    for option in ("--max-age=1s", "--delete-after-idle=1s", "--key=other"):
        rejection(node, "subscription", "alter", topic, "s", option)
    rejection(node, "subscription", "reset", topic, "s", "--to", "latest")
    rejection(node, "subscription", "delete", topic, "s")
    node.cli("subscription", "alter", topic, "s", "--max-age=8d")
    assert node.cli("consume", topic, "-s", "s", "--count", "2").split() == ["a", "b"]
    node.cli("subscription", "reset", topic, "s", "--to", "earliest")
    node.cli("subscription", "delete", topic, "temporary")
    node.cli("retention", "delete", topic)
    node.cli("subscription", "delete", topic, "s")


def test_a_subscription_without_a_backlog_can_be_changed_and_deleted(node: Node, topic: str) -> None:
    node.create_topic(topic, 2, "--set", "protected=true", "--retention-soft", "1h")
    for name in ("done", "waiting"):
        node.cli("subscription", "create", topic, name)
    node.cli("produce", topic, "now")
    node.cli("consume", topic, "-s", "done", "--count", "1")
    node.cli("subscription", "alter", topic, "done", "--max-age=1h")
    node.cli("subscription", "delete", topic, "done")
    node.cli("produce", topic, "later", "--deliver-at", "1h")
    node.cli("consume", topic, "-s", "waiting", "--count", "1")
    rejection(node, "subscription", "delete", topic, "waiting")


def test_a_protected_topic_follows_a_longer_policy_after_a_shorter_one(node: Node, topic: str) -> None:
    path = f"{topic}/p/c/t"
    node.cli("produce", path, "kept")
    node.cli("retention", "set", topic, "--retention", "14d")
    node.cli("topic", "settings", path, "--set", "protected=true")
    for limit, expected, is_kept in (("7d", "14d", True), ("10d", "14d", True), ("365d", None, False), ("30d", "365d", True)):
        assert ("protected_topics" in node.cli_json("retention", "set", topic, "--retention", limit, "--yes")) == is_kept
        assert node.cli_json("export", path)["topic"][path].get("retention") == expected


def test_compaction_cannot_become_stricter(node: Node, topic: str) -> None:
    path = f"{topic}/p/c/t"
    node.create_topic(path, 1, "--compacted", "--set", "protected=true")
    node.cli("tenant", "settings", topic, "--set", "min-compaction-lag-ms=60000")
    node.cli("produce", path, "--key", "k", "kept")
    node.cli("retention", "set", path, "--retention", "1ms")  # It does not apply.
    for setting in ("cleanup-policy=compact,delete", "min-compaction-lag-ms=1", "tombstone-retention-ms=1"):
        rejection(node, "topic", "settings", path, "--set", setting)
    assert path in node.cli("tenant", "settings", topic, "--set", "min-compaction-lag-ms=", "--set", "tombstone-retention-ms=1")
    own = node.cli_json("export", path)["topic"][path]
    assert (own["min-compaction-lag-ms"], own["tombstone-retention-ms"]) == (60_000, 86_400_000)


def test_a_protected_topic_keeps_its_policy_if_a_scope_gets_a_stricter_one(start_node: Callable[..., Node]) -> None:
    node = start_node()
    kept, plain, unlimited = "shop/p/c/kept", "shop/p/c/plain", "bank/p/c/t"
    for path in (kept, plain, unlimited):
        node.cli("produce", path, "--key", "k", stdin="a\nb\n")
    node.cli("retention", "set", "shop", "--retention", "7d")
    node.cli("topic", "settings", kept, "--set", "protected=true")
    node.cli("tenant", "settings", "bank", "--set", "protected=true")
    assert node.http("PUT", "/api/v3/clusters/retentions", {"hard_ms": 1})["protected_topics"] == [f"andyx://{unlimited}"]
    assert node.cli_json("retention", "delete", "shop")["protected_topics"] == [f"andyx://{kept}"]
    assert unlimited in node.cli("tenant", "settings", "bank", "--set", "cleanup-policy=compact")
    node.restart()
    wait_for(lambda: read(node, plain) == [], "retention")
    topics = node.cli_json("export")["topic"]
    assert topics[kept]["retention"] == "7d"
    assert topics[unlimited] == {"partitions": 1, "retention": "forever", "cleanup-policy": "delete"}
    assert read(node, kept) == read(node, unlimited) == ["a", "b"]


def test_its_schemas_are_not_deleted_permanently(start_node: Callable[..., Node]) -> None:
    node = start_node()
    node.create_topic("t", 1, "--set", "protected=true")
    needed = ("t-key", "t-value", "com.example.Order")
    for subject in (*needed, "other-value"):
        node.cli("schema", "create", subject, "--type", "avro", "-f", "-", stdin='"string"')
        node.cli("schema", "delete", subject)
    for subject in needed:
        rejection(node, "schema", "delete", subject, "--permanent")
    error = node.http_error("DELETE", "/subjects/t-value/versions/1?permanent=true")
    assert (error.status, "protected" in error.text) == (409, True), error.text
    node.cli("schema", "delete", "other-value", "--permanent")
    node.cli("topic", "settings", "t", "--set", "protected=false")
    node.cli("schema", "delete", "t-value", "--permanent")


def test_schemas_that_it_cannot_use_are_deleted_permanently(start_node: Callable[..., Node]) -> None:
    node = start_node()
    node.create_topic("t", 1, "--set", "protected=true")
    for subject in ("Order", "t-Order", "other-Order", "customers"):
        node.cli("schema", "create", subject, "--type", "avro", "-f", "-", stdin='{"type": "record", "name": "Order", "fields": []}')
        node.cli("schema", "delete", subject)
    for subject in ("other-Order", "customers"):
        node.cli("schema", "delete", subject, "--permanent")
    rejection(node, "schema", "delete", "Order", "--permanent")
    node.cli("schema", "create", "t-value", "--type", "avro", "-f", "-", stdin='"string"')
    node.cli("schema", "delete", "Order", "--permanent")
    rejection(node, "schema", "delete", "t-Order", "--permanent")


def test_removing_the_setting_is_audited(start_node: Callable[..., Node], tmp_path: Path) -> None:
    audit = tmp_path / "audit.log"
    node = start_node("--audit-log", audit)
    node.create_topic("t")
    node.cli("topic", "settings", "t", "--set", "protected=true")
    node.cli("topic", "settings", "t", "--set", "protected=")
    node.http("PUT", "/api/v3/topics/t/settings", {"protected": False})
    node.http("PUT", "/api/v3/topics/t/settings", {"protected": None})

    def changes() -> list[str]:
        lines = [line for line in audit.read_text().splitlines() if "settings set" in line and "default/t" in line]
        return re.findall(r"protected=\w*", json.dumps(lines))

    wait_for(lambda: len(changes()) == 4, "the audit log")
    assert changes() == ["protected=true", "protected=", "protected=false", "protected="]


@pytest.mark.failover
def test_the_protection_survives_a_failover_and_a_crash(cluster: Cluster) -> None:
    cluster.create_topic("t")
    cluster[1].cli("produce", "t", "kept")
    cluster[1].cli("topic", "settings", "t", "--set", "protected=true")
    former = cluster.main_of("t")
    former.kill()
    rejection(cluster.main_of("t"), "topic", "purge", "t", "--yes")
    cluster.start()
    rejection(former, "topic", "delete", "t", "--yes")
    assert read(former, "t") == ["kept"]
