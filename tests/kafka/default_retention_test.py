"""The cluster's default retention policy."""

import os
import select
import subprocess
from collections.abc import Callable
from pathlib import Path

from confluent_kafka import Consumer, TopicPartition
from confluent_kafka.admin import AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource, NewTopic, ResourceType

from support.nodes import ENVIRONMENT, Cluster, Node
from support.packages import CLI, SERVER
from support.servers import Servers
from support.waiting import PATIENCE_S, wait_for

DEFAULT = "/api/v3/clusters/retentions"
WEEK_MS = 7 * 86_400_000


def origin(node: Node, path: str) -> str:
    return str(node.cli_json("retention", "describe", path)["retention_origin"])


def start_offset(node: Node, topic: str) -> int:
    return int(node.partitions(topic)[0]["start_offset"])


def retention_ms(admin: AdminClient, topic: str) -> int:
    (future,) = admin.describe_configs([ConfigResource(ResourceType.TOPIC, topic)]).values()
    return int(future.result(PATIENCE_S)["retention.ms"].value)


def question(node: Node, *words: str) -> str:
    """Runs andyx-cli on a terminal, declines to continue, and returns what it has asked."""
    ours, theirs = os.openpty()
    with open(ours, "r+b", buffering=0) as terminal, open(theirs, "rb") as stdin:
        terminal.write(b"n\n")
        command: list[str | Path] = ["setsid", "--ctty", "--wait", CLI, "--server", node.data / "admin.sock", *words]
        result = subprocess.run(command, stdin=stdin, env=ENVIRONMENT, timeout=PATIENCE_S, check=False)
        assert result.returncode != 0
        text = b""
        while b"[y/N]" not in text:
            assert select.select([terminal], [], [], PATIENCE_S)[0], text
            text += terminal.read(4096)
        return text.decode()


def create_with_kafka(admin: AdminClient, topic: str, config: dict[str, str]) -> None:
    admin.create_topics([NewTopic(topic, 1, config=config)])[topic].result(PATIENCE_S)


def test_the_default_deletes_only_from_topics_without_a_policy(start_node: Callable[..., Node]) -> None:
    node = start_node()
    admin = AdminClient({"bootstrap.servers": node.kafka})
    kept = {
        "forever": {"retention.ms": "-1"},
        "compact": {"cleanup.policy": "compact"},
        "both": {"cleanup.policy": "compact,delete"},
    }
    for name, config in kept.items():
        create_with_kafka(admin, name, config)
    for name in (*kept, "shop/p/c/orders", "plain"):
        node.http("POST", f"/api/v3/topics/{name}/messages", b"old", {"Andyx-Key": "k"})
    node.cli("retention", "set", "shop", "--retention", "7d")
    options = {"bootstrap.servers": node.kafka, "group.id": "readers"}
    consumer = Consumer(options)
    consumer.commit(offsets=[TopicPartition("forever", 0, 1)], asynchronous=False)
    consumer.close()

    asked = question(node, "retention", "set", "--cluster", "--retention", "1ms")
    assert [name for name in (*kept, "orders", "plain") if f"/{name}:" in asked] == ["plain"]
    node.cli("retention", "set", "--cluster", "--retention", "1ms")
    wait_for(lambda: start_offset(node, "plain") == 1, "the default to apply to an existing topic")

    node.stop()
    node.start()
    node.http("POST", "/api/v3/topics/lab/p/c/new/messages", b"new")
    wait_for(lambda: start_offset(node, "lab/p/c/new") == 1, "the default to apply to a new topic")
    assert [start_offset(node, name) for name in (*kept, "shop/p/c/orders")] == [0] * 4
    consumer = Consumer(options)
    assert consumer.committed([TopicPartition("forever", 0)], PATIENCE_S)[0].offset == 1
    consumer.close()


def test_the_default_is_reported_where_it_applies(start_node: Callable[..., Node]) -> None:
    node = start_node()
    admin = AdminClient({"bootstrap.servers": node.kafka})
    node.create_topic("plain")
    assert node.http("PUT", DEFAULT, {"hard_ms": WEEK_MS})["retention"]["hard_ms"] == WEEK_MS
    create_with_kafka(admin, "both", {"cleanup.policy": "compact,delete", "retention.bytes": "1000000"})
    assert [origin(node, path) for path in ("--cluster", "default", "plain")] == ["*"] * 3
    assert "the cluster's default" in node.cli("retention", "describe", "plain")
    assert [retention_ms(admin, name) for name in ("plain", "both")] == [WEEK_MS, -1]
    assert [tenant["path"] for tenant in node.http("GET", "/api/v3/tenants")["tenants"]] == ["default"]

    node.cli("retention", "delete", "--cluster")
    assert (origin(node, "plain"), retention_ms(admin, "plain")) == ("", -1)


def test_a_topic_that_becomes_compacted_keeps_no_copy_of_the_default(start_node: Callable[..., Node]) -> None:
    node = start_node()
    admin = AdminClient({"bootstrap.servers": node.kafka})
    node.http("PUT", DEFAULT, {"hard_ms": WEEK_MS})
    for before, after, expected in (("delete", "compact,delete", ""), ("compact", "delete", "*")):
        create_with_kafka(admin, before, {"cleanup.policy": before, "retention.ms": "999999999"})
        edits = [
            ConfigEntry("retention.ms", "", incremental_operation=AlterConfigOpType.DELETE),
            ConfigEntry("cleanup.policy", after, incremental_operation=AlterConfigOpType.SET),
        ]
        resource = ConfigResource(ResourceType.TOPIC, before, incremental_configs=edits)
        admin.incremental_alter_configs([resource])[resource].result(PATIENCE_S)
        assert origin(node, before) == expected


def test_changes_that_expose_messages_to_the_default_need_confirmation(start_node: Callable[..., Node]) -> None:
    node = start_node()
    node.http("PUT", "/api/v3/topics/state", {"compacted": True})
    for name in ("state", "shop/p/c/orders"):
        node.http("POST", f"/api/v3/topics/{name}/messages", b"old", {"Andyx-Key": "k"})
    node.cli("retention", "set", "shop", "--retention", "7d")
    node.http("PUT", DEFAULT, {"hard_ms": 1})
    for command in ("retention delete shop", "topic settings state --set cleanup-policy=delete"):
        assert "1 message" in question(node, *command.split())


def test_every_node_has_the_default(start_cluster: Callable[..., Cluster]) -> None:
    cluster = start_cluster(size=2)
    cluster[2].http("PUT", DEFAULT, {"soft_ms": WEEK_MS})
    assert [node.http("GET", DEFAULT)["retention"]["soft_ms"] for node in cluster] == [WEEK_MS] * 2


def test_a_backup_contains_the_default(servers: Servers, tmp_path: Path) -> None:
    node = servers.start_node()
    node.create_topic("plain")
    node.http("PUT", DEFAULT, {"hard_ms": WEEK_MS})
    node.cli("metadata", "backup", tmp_path / "backup")
    node.stop()
    node.data = tmp_path / "restored"
    restore: list[str | Path] = [SERVER, "metadata", "restore", tmp_path / "backup", "--data-dir", node.data]
    subprocess.run(restore, env=ENVIRONMENT, timeout=PATIENCE_S, check=True)
    node.start()
    assert node.cli_json("retention", "describe", "plain")["retention"]["hard_ms"] == WEEK_MS
