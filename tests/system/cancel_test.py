"""A delayed message is either cancelled or delivered."""

import json
from collections.abc import Callable
from pathlib import Path

import pytest

from support.aging import HOUR_S, Clock
from support.backups import Store, back_up, restore
from support.nodes import Cluster, Node
from support.servers import Servers
from support.timed_messages import cancel, consume, send_delayed, wait_for_counts
from support.waiting import wait_for


def rejection(node: Node, topic: str, position: str) -> str:
    result = node.try_cli("--output", "json", "topic", "cancel", topic, position)
    assert result.returncode == 3, result.stderr
    return result.stdout + result.stderr


def start_with_clock(servers: Servers, tmp_path: Path, *options: str) -> tuple[Node, Clock]:
    node = servers.new_node()
    node.options += options
    clock = Clock(tmp_path / "clock", node)
    node.start()
    return node, clock


@pytest.mark.basic
def test_each_rejection_has_its_own_error(node: Node, topic: str) -> None:
    node.cli("produce", topic, "now")
    send_delayed(node, topic, 2)
    assert "already_due" in rejection(node, topic, "0:0")
    assert "offset_out_of_range" in rejection(node, topic, "0:3")
    assert "unknown_partition" in rejection(node, topic, "1:1")
    node.cli("topic", "settings", topic, "--set", "read-only=true")
    assert "topic_read_only" in rejection(node, topic, "0:1")


def test_a_repeated_request_succeeds_after_the_topic_has_become_read_only(node: Node, topic: str) -> None:
    send_delayed(node, topic, 1)
    cancel(node, topic, [0])
    node.cli("topic", "settings", topic, "--set", "read-only=true")
    assert node.try_cli("topic", "cancel", topic, "0:0").returncode == 0


def test_reads_mark_a_cancelled_message_and_copies_skip_it(node: Node, topic: str) -> None:
    send_delayed(node, topic, 4)
    cancel(node, topic, [1, 3])
    lines = node.cli("read", topic, "--print", "json")
    fetched = node.http("GET", f"/api/v3/topics/{topic}/messages")["messages"]
    for messages in fetched, map(json.loads, lines.splitlines()):
        assert [each["offset"] for each in messages if each.get("cancelled")] == [1, 3]
    assert "0:1 was cancelled" in node.try_cli("read", topic).stderr
    node.cli("produce", f"{topic}-copy", "--input", "json", stdin=lines)
    node.http("POST", f"/api/v3/topics/{topic}-copy/messages?format=json", fetched)
    node.cli("produce", f"{topic}-copy", "--input", "json", stdin='{"payload": "own field", "cancelled": true}')
    assert node.cli("read", f"{topic}-copy").splitlines() == ["0", "2", "0", "2", "own field"]


def test_a_cancelled_message_does_not_hold_back_soft_retention(start_node: Callable[..., Node]) -> None:
    node = start_node()
    node.create_topic("t")
    node.cli("subscription", "create", "t", "idle")
    for _ in range(3):
        send_delayed(node, "t", 1)
    node.cli("retention", "set", "t", "--retention-soft", "1ms", "--yes")
    cancel(node, "t", [0, 2])
    wait_for(lambda: node.partitions("t")[0]["start_offset"] == 1, "the deletion up to the pending message")
    node.kill()
    node.start()
    wait_for_counts(node, "t", "idle", delayed=1, expired=0)
    cancel(node, "t", [1])
    wait_for(lambda: node.partitions("t")[0]["start_offset"] == 3, "the deletion of the rest")
    wait_for_counts(node, "t", "idle", cancelled=3, delayed=0, expired=0)


def test_no_subscription_receives_a_cancelled_message(servers: Servers, tmp_path: Path, topic: str) -> None:
    node, clock = start_with_clock(servers, tmp_path)
    send_delayed(node, topic, 4)
    node.cli("produce", topic, "now")
    assert consume(node, topic, "passed", 1) == ["now"]
    node.cli("subscription", "create", topic, "idle", "--from", "earliest")
    cancel(node, topic, [0, 2, 2])
    for _ in range(2):
        wait_for_counts(node, topic, "passed", cancelled=2, delayed=2, lag_messages=0, expired=0)
        wait_for_counts(node, topic, "idle", cancelled=2, delayed=2, lag_messages=1, expired=0)
        node.kill()
        node.start()
    clock.set_ahead(2 * HOUR_S)
    assert consume(node, topic, "passed", 2) == ["1", "3"]
    node.cli("subscription", "reset", topic, "passed", "--to", "earliest", "--yes")
    for name in "idle", "passed", "later":
        assert sorted(consume(node, topic, name, 3)) == ["1", "3", "now"]
        wait_for_counts(node, topic, name, cancelled=2, delayed=0, lag_messages=0, expired=0)
    cancel(node, topic, [0])
    assert "already_due" in rejection(node, topic, "0:1")
    assert node.cli("read", topic).split() == ["0", "1", "2", "3", "now"]


def test_a_clock_that_goes_back_does_not_reopen_a_delivered_message(
    servers: Servers, tmp_path: Path, topic: str
) -> None:
    node, clock = start_with_clock(servers, tmp_path)
    send_delayed(node, topic, 1)
    node.cli("subscription", "create", topic, "keeps-the-index", "--from", "earliest")
    clock.set_ahead(2 * HOUR_S)
    assert consume(node, topic, "deleted", 1) == ["0"]
    for name in "deleted", "keeps-the-index":
        node.cli("subscription", "delete", topic, name, "--yes")
    node.kill()
    clock.set_ahead(0)
    node.start()
    assert "already_due" in rejection(node, topic, "0:0")


def test_cancellations_are_deleted_with_their_messages(node: Node, topic: str) -> None:
    send_delayed(node, topic, 2)
    cancel(node, topic, [0, 1])
    node.cli("topic", "purge", topic, "--before", "offset:1", "--yes")
    assert "offset_out_of_range" in rejection(node, topic, "0:0")
    cancel(node, topic, [1])


def test_snapshots_keep_cancellations(servers: Servers, tmp_path: Path, topic: str) -> None:
    """With this many partitions and so small a generation, the internal log is trimmed every few dozen records."""
    node, clock = start_with_clock(servers, tmp_path, "--generation-bytes", "1MiB", "--cores", "1")
    node.create_topic("others", 64)
    send_delayed(node, topic, 1_000)
    for first in range(0, 999, 111):
        cancel(node, topic, range(first, first + 111))
    node.kill()
    clock.set_ahead(2 * HOUR_S)
    node.start()
    assert consume(node, topic, "s", 1) == ["999"]
    wait_for_counts(node, topic, "s", cancelled=999, lag_messages=0)


def test_cancellations_move_between_disks(servers: Servers, tmp_path: Path) -> None:
    node, clock = start_with_clock(servers, tmp_path)
    disk, topics = tmp_path / "added", ["a", "b"]
    disk.mkdir()
    for topic in topics:
        send_delayed(node, topic, 3)
        cancel(node, topic, [0])

    def restart(*options: str | Path) -> None:
        node.kill()
        node.options = [str(option) for option in options]
        node.start()

    def replicas() -> list[int]:
        return [each["replicas"] for each in node.cli_json("node", "status")["storage"]]

    restart("--disks", disk)
    wait_for(lambda: replicas() == [1, 1], "the move")
    for topic in topics:
        cancel(node, topic, [2])
    restart("--disks", disk, "--drain-disks", disk)
    wait_for(lambda: replicas() == [2, 0], "the move back")
    clock.set_ahead(2 * HOUR_S)
    for topic in topics:
        assert consume(node, topic, "s", 1) == ["1"]
        wait_for_counts(node, topic, "s", cancelled=2, lag_messages=0)


def test_backups_keep_cancellations(servers: Servers, tmp_path: Path) -> None:
    store = Store(tmp_path)
    node, clock = start_with_clock(servers, tmp_path, *store.options)
    send_delayed(node, "t", 3)
    cancel(node, "t", [1])
    back_up(node)
    node.cli("backup", "restore-topic", "t", "--as", "copy")
    back_up(node)
    restore(node, *store.options, "--take-over")
    clock.set_ahead(2 * HOUR_S)
    for topic in "t", "copy":
        assert sorted(consume(node, topic, "s", 2)) == ["0", "2"]
        wait_for_counts(node, topic, "s", cancelled=1, lag_messages=0)


@pytest.mark.failover
def test_cancellations_reach_followers_and_new_replicas(new_cluster: Callable[..., Cluster], tmp_path: Path) -> None:
    cluster = new_cluster(*Store(tmp_path).options)
    clock = Clock(tmp_path / "clock", *cluster)
    cluster.start()
    cluster.create_topic("t", 1, "--replication-factor", "1")
    first = cluster.main_of("t")
    send_delayed(first, "t", 300)
    cancel(cluster[first.id % 3 + 1], "t", range(298))
    first.cli("topic", "alter", "t", "--replication-factor", "3")
    wait_for(lambda: len(first.partitions("t")[0]["in_sync"]) == 3, "the new replicas")
    cancel(first, "t", [298])
    back_up(first)
    first.cli("backup", "restore-topic", "t", "--as", "copy")
    cluster.settle()
    for topic in "t", "copy":
        cluster.main_of(topic).kill()
        cancel(cluster.main_of(topic), topic, [0, 298])
        cluster.start()
    clock.set_ahead(2 * HOUR_S)
    for topic in "t", "copy":
        assert consume(first, topic, "s", 1) == ["299"]
        wait_for_counts(first, topic, "s", cancelled=299, lag_messages=0)
