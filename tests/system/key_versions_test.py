"""The offset of a key is its version and its fencing token, so it is not reused after messages have been lost."""

import shutil
import time
from collections.abc import Callable
from pathlib import Path

import pytest
from confluent_kafka import Consumer, TopicPartition

from support.backups import Store, back_up, read, restore
from support.key_commands import INDEXED, get
from support.nodes import Cluster, Node
from support.waiting import wait_for

StartNode = Callable[..., Node]


def put(node: Node, value: str, *condition: str) -> int:
    return int(node.cli_json("key", "put", "locks", "billing", value, *condition)["offset"])


def renew(node: Node, host: str, token: int) -> int:
    for _ in range(3):
        token = put(node, host, "--if-offset", str(token))
    return token


def check_takeover(node: Node, former: int) -> int:
    """Lets another host take the lock, of which the node has lost every write, and returns its token."""
    first = put(node, "new", "--if-absent")
    assert first > former
    token = renew(node, "new", first)
    assert token == first + 3
    assert "condition_failed" in node.try_cli("key", "put", "locks", "billing", "old", "--if-offset", str(former)).stderr
    return token


def create_locks(node: Node) -> None:
    node.create_topic("locks", 1, *INDEXED)
    node.cli("key", "put", "locks", "other", "kept")


def test_tokens_rise_with_each_restore_of_the_same_backup(start_node: StartNode, tmp_path: Path) -> None:
    store = Store(tmp_path)
    node = start_node(*store.options)
    create_locks(node)
    node.cli("produce", "plain", "kept")
    backup = back_up(node)
    token = renew(node, "old", put(node, "old"))
    for _ in range(2):
        restore(node, *store.options, "--take-over", "--backup", backup)
        token = check_takeover(node, token)
    node.restart()
    assert put(node, "new") > token
    assert read(node, "locks") == node.cli("consume", "locks", "-s", "s", "--from", "earliest", "-n", "6").split() == ["kept", *["new"] * 5]
    assert node.partitions("plain")[0]["committed_offset"] == 1


def test_tokens_rise_if_a_newer_backup_is_restored_after_an_older_one(start_node: StartNode, tmp_path: Path) -> None:
    store = Store(tmp_path)
    node = start_node(*store.options)
    create_locks(node)
    older = back_up(node)
    began = time.monotonic()
    # A skip that counted from the last message would be too short if that is much younger than the older backup.
    wait_for(lambda: node.cli("key", "put", "locks", "other", "kept") and time.monotonic() > began + 4, "later writes", pause_s=0.5)
    newer = back_up(node)
    token = put(node, "old")
    for backup in older, newer:
        restore(node, *store.options, "--take-over", "--backup", backup)
        token = check_takeover(node, token)


def test_the_skipped_offsets_do_not_use_up_a_size_limit(start_node: StartNode, tmp_path: Path) -> None:
    node = start_node(*Store(tmp_path).options)
    node.create_topic("sized", 1, *INDEXED)
    node.cli("key", "put", "sized", "other", "kept")
    backup = back_up(node)
    node.cli("backup", "restore-topic", "sized", "--backup", backup, "--as", "locks")  # This skips the time since 2026.
    node.cli("retention", "set", "locks", "--retention-size", "100kB", "--yes")
    assert put(node, "new") > 1_000_000
    assert node.partitions("locks")[0]["bytes"] < 20_000


def test_the_skipped_offsets_are_not_counted_as_messages(start_node: StartNode, tmp_path: Path) -> None:
    store = Store(tmp_path)
    node = start_node(*store.options)
    node.create_topic("locks", 1, *INDEXED)
    node.cli("subscription", "create", "locks", "audit", "--from", "earliest")
    node.cli("key", "put", "locks", "other", "kept")
    for messages in 2, 3:  # The second backup contains the first gap.
        restore(node, *store.options, "--take-over", "--backup", back_up(node))
        token = put(node, "new")
        node.restart()
        assert node.partitions("locks")[0]["skipped_offsets"] == token + 1 - messages > 1000
        assert node.cli_json("subscription", "describe", "locks", "audit")["partitions"][0]["lag_messages"] == messages
        assert f'andyx_topic_stored_messages{{topic="default/default/default/locks"}} {messages}\n' in node.http("GET", "/metrics")
    node.cli("retention", "set", "locks", "--retention", "1s", "--yes")
    wait_for(lambda: node.partitions("locks")[0]["start_offset"] > token, "the expiry")
    assert node.cli_json("subscription", "describe", "locks", "audit")["partitions"][0]["expired"] == 3


def test_tokens_rise_in_a_restored_topic(start_node: StartNode, tmp_path: Path) -> None:
    node = start_node(*Store(tmp_path).options)
    create_locks(node)
    backup = back_up(node)
    former = renew(node, "old", put(node, "old"))
    node.cli("topic", "delete", "locks", "--yes")
    node.cli("backup", "restore-topic", "locks", "--as", "locks", "--backup", backup)
    wait_for(lambda: node.try_cli("key", "get", "locks", "other").returncode == 0, "the restored topic")
    check_takeover(node, former)
    node.restart()
    assert (get(node, "locks", "other"), read(node, "locks")) == ("kept", ["kept", *["new"] * 4])


def snapshot(*nodes: Node) -> Callable[[], None]:
    """Returns a function that kills the nodes, and returns their volumes to this moment."""
    for node in nodes:
        node.kill()
        shutil.copytree(node.data, node.data.with_suffix(".snapshot"), ignore=shutil.ignore_patterns("*.sock", "reserve"))

    def put_back() -> None:
        for node in nodes:
            node.kill()
        for node in nodes:
            shutil.rmtree(node.data)
            shutil.copytree(node.data.with_suffix(".snapshot"), node.data)

    return put_back


def test_tokens_rise_after_a_snapshot_that_predates_the_topic(start_node: StartNode) -> None:
    node = start_node()
    put_back, token = snapshot(node), 0
    for _ in range(2):
        put_back()
        node.start()
        create_locks(node)
        token = check_takeover(node, token)


def test_tokens_rise_in_a_recreated_topic_and_after_the_return_of_the_deleted_one(start_node: StartNode, tmp_path: Path) -> None:
    store = Store(tmp_path)
    node = start_node(*store.options)
    create_locks(node)
    backup = back_up(node)
    token = renew(node, "old", put(node, "old"))
    node.cli("topic", "delete", "locks", "--yes")
    create_locks(node)
    token = check_takeover(node, token)
    node.create_topic("unrelated", 1, *INDEXED)
    assert node.cli_json("key", "put", "unrelated", "k", "v")["offset"] == 0
    restore(node, *store.options, "--take-over", "--backup", backup)
    check_takeover(node, token)


def test_all_readers_pass_the_skipped_offsets(start_node: StartNode) -> None:
    node = start_node()
    node.create_topic("locks", 1, *INDEXED, "--retention", "1h")
    first = put(node, "old")
    node.restart()
    token = put(node, "new")
    assert token > 2**32
    node.restart()
    assert node.cli("key", "history", "locks", "billing", "--format", "%o ").split() == [str(first), str(token)]
    assert node.cli("consume", "locks", "-s", "s", "--from", "earliest", "-n", "2").split() == ["old", "new"]
    for path in "messages", "keys/billing?history=0":
        assert [each["offset"] for each in node.http("GET", f"/api/v3/topics/locks/{path}")["messages"]] == [first, token]
    consumer = Consumer({"bootstrap.servers": node.kafka, "group.id": "unused", "enable.auto.commit": False})
    consumer.assign([TopicPartition("locks", 0, 0)])
    offsets = [wait_for(lambda: consumer.consume(1, 0.1), "a message")[0].offset() for _ in range(2)]
    consumer.close()
    assert offsets == [first, token]


@pytest.mark.failover
def test_tokens_rise_after_snapshots_of_all_nodes_but_skip_nothing_in_a_rolling_restart(cluster: Cluster) -> None:
    create_locks(cluster[1])
    token = put(cluster[1], "old")
    for node in cluster:
        node.stop()
        node.start()
        wait_for(lambda: len(cluster[1].partitions("locks")[0]["in_sync"]) == 3, "the restarted replica")
    assert put(cluster[1], "old") == token + 1
    cluster[1].cli("key", "delete", "locks", "billing")
    put_back = snapshot(*cluster)
    cluster.start()
    token = renew(cluster[1], "old", put(cluster[1], "old"))
    put_back()
    cluster.start()
    assert put(cluster[1], "new", "--if-absent") > token


@pytest.mark.failover
def test_tokens_rise_after_a_forced_election(cluster: Cluster) -> None:
    cluster.create_topic("locks", 1, "--replication-factor", "2", *INDEXED)
    main = cluster.main_of("locks")
    main.cli("key", "put", "locks", "other", "kept")
    follower = cluster[next(each for each in main.partitions("locks")[0]["replicas"] if each != main.id)]
    follower.stop()
    former = renew(main, "old", put(main, "old"))
    main.kill()
    follower.start()
    elect = ("cluster", "elect", "locks", "0", "--to", str(follower.id), "--accept-data-loss", "--yes")
    wait_for(lambda: follower.try_cli(*elect).returncode == 0, "the election")
    token = check_takeover(follower, former)
    cluster.start()
    assert put(cluster.elect("locks", main), "new", "--if-offset", str(token)) > token
