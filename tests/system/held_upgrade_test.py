"""With --hold-upgrade, the last release can take back the disks and the backups that this version has written."""

import contextlib
import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import confluent_kafka as kafka
import pytest
from harness.cluster import LONG_FAILURE_TIMEOUT

from key_integrity_test import discard_index
from lost_return_test import flip, lost, restart_flipped, wait_until_lost
from support.backups import Store, back_up, evict, fill, read
from support.key_commands import get
from support.nodes import Cluster, Node, run_program
from support.packages import SERVER, released_program
from support.problems import await_problem
from support.servers import Servers
from support.share import configure_group
from support.waiting import PATIENCE_S, wait_for

RELEASED_LEVEL, CURRENT_LEVEL, HOLD = 5, 6, "--hold-upgrade"
NUMBERS = [str(number) for number in range(200)]
FILLER = [number.ljust(1_000, "x") for number in NUMBERS]
SCHEMA = {"type": "record", "name": "Order", "fields": [{"name": "total", "type": "int"}]}


@pytest.fixture(scope="module")
def released(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return released_program("andyx-server", tmp_path_factory.mktemp("released"))


def install(node: Node, program: Path) -> None:
    node.program = program
    node.options = [option for option in node.options if option != HOLD] + ([HOLD] if program == SERVER else [])


def level_of(node: Node) -> tuple[int, bool]:
    status = node.cli_json("cluster", "status")
    return status["feature_level"], status["upgrade_held"]


def consume(node: Node, topic: str, subscription: str, count: int, *options: str) -> list[str]:
    return node.cli("consume", topic, "-s", subscription, "-n", str(count), "--idle-exit", "50s", *options).splitlines()


def lines(values: list[str]) -> str:
    return "".join(f"{value}\n" for value in values)


def transact(producer: kafka.Producer, value: str) -> None:
    producer.begin_transaction()
    producer.produce("ledger", value)
    assert producer.flush(PATIENCE_S) == 0


def transactional_producer(node: Node) -> kafka.Producer:
    producer = kafka.Producer({"bootstrap.servers": node.kafka, "transactional.id": "till", "compression.type": "zstd"})
    producer.init_transactions(PATIENCE_S)
    return producer


def group_member(node: Node) -> contextlib.closing[Any]:
    return contextlib.closing(kafka.Consumer({"bootstrap.servers": node.kafka, "group.id": "audit"}))


def write_with_the_release(node: Node) -> None:
    node.cli("produce", "jobs", stdin=lines(NUMBERS[:100]))
    node.cli("topic", "create", "config", "--partitions", "2", "--compacted", "--set", "key-index=true")
    node.cli("produce", "config", "--key-separator", "=", stdin="kept=old\nchanged=old\ndeleted=old\n")


def write_with_this_version(node: Node, schema: Path) -> None:
    node.cli("produce", "jobs", "--compression", "lz4", "--ttl", "1d", stdin=lines(NUMBERS[100:]))
    for topic in ("results", "ledger", "orders"):
        node.cli("topic", "create", topic)
    consume(node, "jobs", "billing", 150, "--from", "earliest")
    node.cli("subscription", "reset", "jobs", "billing", "--to", "offset:120")
    consume(node, "jobs", "failing", 2, "--from", "earliest", "--answer", "dead")
    consume(node, "jobs", "worker", 3, "--from", "earliest", "--exec", "cat", "--produce-to", "results")
    node.cli("subscription", "create", "jobs", "paused", "--type", "queue", "--from", "earliest", "--max-age", "1d")
    node.cli("subscription", "pause", "jobs", "paused")
    node.cli("topic", "settings", "jobs", "--set", "protected=true")

    node.cli("key", "put", "config", "changed", "new")
    node.cli("key", "put", "config", "added", "new", "--if-absent")
    node.cli("key", "delete", "config", "deleted")
    node.cli("topic", "compact", "config")

    schema.write_text(json.dumps(SCHEMA))
    node.cli("schema", "create", "orders-value", "--file", schema)
    node.cli("produce", "orders", "--encode", stdin='{"total": 1}\n{"total": 500}\n')
    node.cli("subscription", "create", "orders", "large", "--from", "earliest", "--where", "total > 100")
    node.cli("user", "create", "alice", "--consume", "default", stdin="a good password\n")
    node.cli("acl", "create", "alice", "--topic", "orders", "--operation", "write")

    producer = transactional_producer(node)
    transact(producer, "aborted")
    producer.abort_transaction(PATIENCE_S)
    transact(producer, "committed")
    with group_member(node) as member:
        offsets = [kafka.TopicPartition("jobs", 0, 42)]
        producer.send_offsets_to_transaction(offsets, member.consumer_group_metadata(), PATIENCE_S)
    producer.commit_transaction(PATIENCE_S)
    transact(producer, "open")

    for topic in ("archive", "reminders"):
        node.cli("topic", "create", topic, "--set", "tiering=true", "--set", "local-retention-ms=1")
    node.cli("subscription", "create", "reminders", "calls", "--from", "earliest")
    node.cli("produce", "reminders", "cancelled", "--deliver-at", "1d")
    node.cli("topic", "cancel", "reminders", "0:0")
    for topic in ("reminders", "archive"):
        node.cli("produce", topic, stdin=lines(FILLER))
    node.cli("produce", "reminders", "delayed", "--deliver-at", "1d")
    evict(node, "archive")


def check_everything(node: Node, configuration: str) -> None:
    assert node.cli("export") == configuration
    assert read(node, "jobs") == NUMBERS
    assert consume(node, "jobs", "billing", 80) == NUMBERS[120:]
    assert consume(node, "jobs", "worker", 1) == ["3"]
    assert read(node, "results") == NUMBERS[:3]
    wait_for(lambda: read(node, "jobs.dead") == NUMBERS[:2], "the dead letters")
    assert node.cli_json("subscription", "describe", "jobs", "paused")["paused"]
    values = [node.cli("key", "get", "config", key).strip() for key in ("kept", "changed", "added")]
    assert values == ["old", "new", "new"]
    node.cli("key", "put", "config", "deleted", "again", "--if-absent")
    assert json.loads(consume(node, "orders", "large", 1, "--decode")[0]) == {"total": 500}
    assert read(node, "archive") == FILLER
    assert consume(node, "reminders", "calls", len(FILLER)) == FILLER
    wait_for(lambda: node.cli_json("subscription", "describe", "reminders", "calls")["partitions"][0]["delayed"] == 1)

    producer = transactional_producer(node)  # This aborts the open transaction.
    transact(producer, "later")
    producer.commit_transaction(PATIENCE_S)
    wait_for(lambda: read(node, "ledger") == ["committed", "later"], "the committed transactions")
    with group_member(node) as member:
        assert member.committed([kafka.TopicPartition("jobs", 0)], PATIENCE_S)[0].offset == 42


@pytest.mark.failover
def test_a_held_cluster_and_its_backup_return_to_the_last_release(
    new_cluster: Callable[..., Cluster], servers: Servers, released: Path, tmp_path: Path
) -> None:
    store = Store(tmp_path)
    cluster = new_cluster(*store.options, "--chunk-bytes", "64KiB", "--cores", "1", *LONG_FAILURE_TIMEOUT)

    def replace(node: Node, program: Path, end: Callable[[Node], None] = Node.stop) -> None:
        end(node)
        install(node, program)
        cluster.start()

    for node in cluster:
        install(node, released)
    cluster.start()
    cluster[1].cli("cluster", "balance", "--pause")
    write_with_the_release(cluster[1])
    finish = ("cluster", "upgrade", "finish")
    for node in cluster:
        if node.id == 1:  # No upgrade has started yet.
            assert cluster[1].cli_json(*finish)["feature_level"] == RELEASED_LEVEL
        else:
            wait_for(lambda: "unsupported_version" in cluster[1].try_cli(*finish).stderr, "a rejection")
        replace(node, SERVER)

    write_with_this_version(cluster[1], tmp_path / "order.avsc")
    configuration, backup = cluster[1].cli("export"), back_up(cluster[1])
    assert level_of(cluster[1]) == (RELEASED_LEVEL, True)
    wait_for(lambda: cluster[1].try_cli("cluster", "status", "--check").returncode == 0, "a healthy cluster")

    restored = servers.new_node(*store.options)
    install(restored, released)
    result = run_program(released, "backup", "restore", "--read-only", "--data-dir", restored.data, "--backup", backup, *store.options)
    assert result.returncode == 0, result.stderr
    restored.start()
    check_everything(restored, configuration)
    restored.kill()

    for node in cluster:
        replace(node, released, Node.kill if node.id == 2 else Node.stop)
    check_everything(cluster[1], configuration)
    assert not [line for node in cluster for line in node.log().splitlines() if "corrupt" in line]

    for node in cluster:
        replace(node, SERVER)
    follower = cluster[cluster[1].cli_json("cluster", "status")["controller"] % 3 + 1]
    finished = follower.cli_json(*finish)
    assert finished["previous_feature_level"] == RELEASED_LEVEL
    wait_for(lambda: level_of(follower) == (CURRENT_LEVEL, False), "the new level")
    assert follower.cli("key", "get", "config", "deleted").strip() == "again"

    wait_for(lambda: (follower.data / "FORMAT").read_text().startswith("andyx storage format 9\n"), "the new format")
    follower.stop()
    refused = run_program(released, "--data-dir", follower.data, "--node-id", str(follower.id), "--listen", follower.native)
    assert (refused.returncode != 0, "data_dir_version" in refused.stderr) == (True, True), refused


def test_a_single_node_is_held_unless_it_is_new(servers: Servers, released: Path) -> None:
    new = servers.start_node(HOLD)
    wait_for(lambda: level_of(new) == (CURRENT_LEVEL, False), "the level of a new cluster")

    node = servers.new_node()
    for program in (released, SERVER):
        node.kill()
        install(node, program)
        node.start()
    assert "the upgrade is held" in node.cli("cluster", "status")
    mute = ("problems", "mute", "node_offline", "--for", "1m")
    order_keys = ("group", "alter", "workers", "--set", "share.key.ordered=true")
    assert level_of(node) == (RELEASED_LEVEL, True)
    node.cli(*mute)
    node.cli(*order_keys)
    assert configure_group(node, "workers", release_backoff_mode="fixed") == 0
    node.cli("cluster", "upgrade", "finish")
    node.cli(*mute)
    assert node.http("POST", "/api/v3/clusters/upgrade/finish")["feature_level"] == CURRENT_LEVEL


def test_the_last_release_reads_a_log_with_lost_and_returned_messages(servers: Servers, released: Path) -> None:
    node = servers.new_node("--sort-batches", "false")
    install(node, released)
    node.start()
    node.create_topic("t")
    values = fill(node, "t", 5)
    node.kill()
    flip(node, "value-1-", "value-2-")
    install(node, SERVER)
    node.start()
    wait_until_lost(node, 1, 2)
    restart_flipped(node, "value-2-")
    del values[1]
    for program in (released, SERVER):
        install(node, program)
        node.restart()
        values += fill(node, "t", 1, "later")
        assert (lost(node), node.try_cli("read", "t").stdout.split()) == (1, values)
        node.cli("cluster", "erase")


def test_a_loss_that_0_5_0_has_found_can_be_accepted(servers: Servers) -> None:
    node = servers.stored_node("4c318a91", "extra", "lost-value")
    node.start()
    await_problem(node, "messages_lost")
    node.cli("problems", "accept", "messages_lost")
    assert get(node, "t", "intact") == "value"


@pytest.mark.parametrize("is_forked", [False, True], ids=["same-cluster", "fork"])
def test_a_key_that_has_only_a_redriven_message_survives_every_rebuild(servers: Servers, is_forked: bool) -> None:
    """In 0.5.0, a redriven message set the value of its key. Only messages that are redriven after the upgrade do not."""
    node = servers.stored_node("4c318a91", "extra", "redriven-key")
    if is_forked:
        forked = run_program(SERVER, "metadata", "fork", "--data-dir", node.data)
        assert forked.returncode == 0, forked.stderr
    node.start()
    assert get(node, "t", "alice") == "100"
    node.cli("key", "put", "t", "bob", "old")
    node.cli("key", "put", "t", "bob", "new")
    node.cli("subscription", "create", "t", "printer", "--from", "offset:2")
    consume(node, "t", "printer", 1, "--answer", "dead")
    wait_for(lambda: "printer" in node.try_cli("dead", "list", "t").stdout, "the dead letter")
    node.cli("dead", "redrive", "t")
    discard_index(node)
    assert (get(node, "t", "alice"), get(node, "t", "bob")) == ("100", "new")
