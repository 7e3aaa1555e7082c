"""Readers of tiered messages notice nothing but latency, and never skip what the store cannot deliver."""

import subprocess
from collections.abc import Callable
from pathlib import Path

import pytest
from confluent_kafka import Consumer, KafkaError, Producer, TopicPartition

from compaction_settings_test import cli_error
from support.backups import SMALL_CHUNKS, TIERED, Store, back_up, evict, fill, read
from support.minio import Minio
from support.nodes import ENVIRONMENT, Cluster, Node
from support.operating import configs, configure
from support.packages import CLI
from support.records import fetch, list_offset, values_of
from support.waiting import PATIENCE_S, wait_for

EARLIEST, MAX_TIMESTAMP, EARLIEST_LOCAL, LATEST_TIERED, EARLIEST_PENDING_UPLOAD = -2, -3, -4, -5, -6


@pytest.fixture
def store(tmp_path: Path) -> Store:
    return Store(tmp_path)


@pytest.fixture
def tiered(start_node: Callable[..., Node], store: Store) -> Node:
    node = start_node(*store.options, *SMALL_CHUNKS)
    node.create_topic("t", 1, *TIERED)
    return node


@pytest.mark.basic
def test_readers_find_tiered_messages(tiered: Node) -> None:
    values = fill(tiered, "t", 200)
    evict(tiered, "t")
    tiered.cli("topic", "settings", "t", "--set", "local-retention-ms=-1")
    values += fill(tiered, "t", 1, "local")
    tiered.restart()
    assert read(tiered, "t") == read(tiered, "t", "--from", "1h") == values
    assert tiered.cli("consume", "t", "-s", "s", "--from", "earliest", "-n", "201").split() == values
    assert values_of(fetch(tiered, "t", 77))[0] == values[77].encode()
    expected = {EARLIEST: 0, MAX_TIMESTAMP: 199, EARLIEST_LOCAL: 200, LATEST_TIERED: 199, EARLIEST_PENDING_UPLOAD: 200}
    expected |= {1_000 + offset: offset for offset in (0, 1, 95, 199)}
    assert {time: list_offset(tiered, "t", time).offset for time in expected} == expected
    tiered.cli("topic", "settings", "t", "--set", "tiering=false")
    assert (read(tiered, "t"), list_offset(tiered, "t", LATEST_TIERED).offset) == (values, -1)


def test_aborted_records_stay_hidden(tiered: Node) -> None:
    producer = Producer({"bootstrap.servers": tiered.kafka, "transactional.id": "writer"})
    producer.init_transactions(PATIENCE_S)
    for end, value in ((producer.abort_transaction, b"a" * 3_000), (producer.commit_transaction, b"kept")):
        producer.begin_transaction()
        for _ in range(10):  # the marker is several chunks after the first record
            producer.produce("t", value)
            producer.flush(PATIENCE_S)
        end(PATIENCE_S)
    evict(tiered, "t")
    tiered.restart()
    assert read(tiered, "t") == ["kept"] * 10
    consumer = Consumer({"bootstrap.servers": tiered.kafka, "group.id": "reader"})
    consumer.assign([TopicPartition("t", 0, 0)])
    assert [message.value() for message in consumer.consume(10, PATIENCE_S)] == [b"kept"] * 10
    consumer.close()


def test_a_delayed_message_is_tiered_once_it_is_due(tiered: Node) -> None:
    tiered.cli("subscription", "create", "t", "s")
    tiered.cli("produce", "t", "--deliver-at", "1s", stdin="soon\n")
    evict(tiered, "t")
    tiered.cli("produce", "t", "--deliver-at", "1d", stdin="tomorrow\n")
    tiered.cli("produce", "t", stdin="now\n")
    back_up(tiered)
    assert tiered.partitions("t")[0]["local_start_offset"] == 1
    assert sorted(tiered.cli("consume", "t", "-s", "s", "-n", "2").split()) == ["now", "soon"]


def test_a_subscription_without_consumers_does_not_keep_due_messages_on_disk(tiered: Node) -> None:
    tiered.cli("subscription", "create", "t", "s")
    for value in ("first", "second", "third"):
        tiered.cli("produce", "t", "--deliver-at", "1s", stdin=f"{value}\n")
        evict(tiered, "t")
    assert tiered.cli("consume", "t", "-s", "s", "-n", "3").split() == ["first", "second", "third"]


def test_retention_counts_the_disk_and_the_store_together(tiered: Node) -> None:
    values = fill(tiered, "t", 100)
    evict(tiered, "t")
    values += fill(tiered, "t", 20, "local")
    batch_bytes = tiered.partitions("t")[0]["remote_bytes"] // 100
    tiered.cli("retention", "set", "t", "--retention-size", f"{50 * batch_bytes}B")
    start = wait_for(lambda: tiered.partitions("t")[0]["start_offset"], "size retention")
    assert 66 <= start <= 70  # it deletes whole blocks
    assert read(tiered, "t") == values[start:]
    tiered.cli("retention", "set", "t", "--retention", "1s")
    wait_for(lambda: tiered.partitions("t")[0]["start_offset"] == 120, "hard retention")


@pytest.mark.parametrize("damage", ["missing", "corrupt"])
def test_a_damaged_chunk_is_never_skipped(tiered: Node, store: Store, damage: str) -> None:
    values = fill(tiered, "t", 30)
    evict(tiered, "t")
    chunk = store.objects("chunks")[0]
    intact = chunk.read_bytes()
    chunk.unlink()
    if damage == "corrupt":
        chunk.write_bytes(intact.replace(b"value-0", b"VALUE-0"))
    store.objects("indexes")[-1].unlink()  # its chunk has a copy
    tiered.restart()
    assert fetch(tiered, "t").error_code == KafkaError.KAFKA_STORAGE_ERROR
    assert read(tiered, "t", "--from", "offset:20") == values[20:]
    command = [str(CLI), "--server", tiered.native, "consume", "t", "-s", "s", "--from", "earliest", "-n", "30"]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, env=ENVIRONMENT) as cli:
        try:
            assert cli.stderr
            assert any(chunk.name in line for line in cli.stderr)
            chunk.write_bytes(intact)
            assert cli.communicate(timeout=PATIENCE_S)[0].split() == values
        finally:
            cli.kill()


def test_a_chunk_that_was_deleted_before_its_eviction_is_uploaded_again(tiered: Node, store: Store) -> None:
    tiered.create_topic("later")
    values = fill(tiered, "later", 30)
    back_up(tiered)
    store.objects("chunks")[1].unlink()
    tiered.cli("topic", "settings", "later", *TIERED)
    evict(tiered, "later")
    assert read(tiered, "later") == values


def test_a_node_serves_its_disks_during_an_outage(tiered: Node, store: Store, tmp_path: Path) -> None:
    old = fill(tiered, "t", 10)
    evict(tiered, "t")
    store.path.rename(tmp_path / "away")
    tiered.restart()
    new = fill(tiered, "t", 10, "new")
    assert read(tiered, "t", "--from", "offset:10") == new
    assert fetch(tiered, "t").error_code == KafkaError.KAFKA_STORAGE_ERROR
    assert cli_error(tiered, "backup", "restore-topic", "t", "--as", "u") == "object_store_unavailable"
    assert tiered.cli_json("cluster", "status")["status"] == "online"
    (tmp_path / "away").rename(store.path)
    assert read(tiered, "t") == old + new


def test_a_hanging_store_does_not_block_monitoring(start_node: Callable[..., Node], tmp_path: Path) -> None:
    with Minio(tmp_path / "minio") as minio:
        node = start_node(*minio.options)
        node.create_topic("t", 64, *TIERED)
        node.cli("subscription", "create", "t", "s")
        node.cli("produce", "t", "--key-separator", ":", stdin="".join(f"{key}:value\n" for key in range(2_000)))
        evict(node, "t")
        minio.pause()
        node.restart()
        assert "andyx_subscription_lag" in node.http("GET", "/metrics")
        assert sum(one["lag_messages"] for one in node.cli_json("subscription", "describe", "t", "s")["partitions"]) == 2_000
        assert fetch(node, "t").error_code == KafkaError.KAFKA_STORAGE_ERROR
        minio.resume()
        wait_for(lambda: len(node.try_cli("read", "t").stdout.split()) == 2_000, "the end of the outage")


def test_the_store_repairs_a_corrupt_disk(start_node: Callable[..., Node], store: Store) -> None:
    node = start_node(*store.options, *SMALL_CHUNKS)
    node.create_topic("t")
    values = fill(node, "t", 100)
    back_up(node)
    node.stop()
    for path in node.data.rglob("*"):
        if path.is_file() and path.name != "reserve" and b"value-3-" in (content := path.read_bytes()):
            path.write_bytes(content.replace(b"value-3-", b"VALUE-3-"))
    node.start()
    wait_for(lambda: node.try_cli("read", "t").stdout.split() == values, "the repair")
    assert "repaired corrupt data" in node.log()


def test_a_topic_with_tiered_messages_cannot_be_compacted(tiered: Node) -> None:
    assert configure(tiered, "t", {"remote.storage.enable": "false", "local.retention.ms": -2}) == 0
    assert configs(tiered, "t")["local.retention.ms"] == "-2"
    assert configure(tiered, "t", {"cleanup.policy": "compact"}) == KafkaError.INVALID_CONFIG
    assert cli_error(tiered, "tenant", "settings", "default", "--set", "cleanup-policy=compact") == "bad_argument"
    tiered.cli("tenant", "settings", "default", *TIERED)
    tiered.create_topic("table", 1, "--compacted")
    tiered.cli("produce", "table", "--key-separator", ":", stdin="key:value\n")
    back_up(tiered)
    assert tiered.partitions("table")[0]["local_start_offset"] == 0


def test_tiering_needs_a_store(node: Node, topic: str) -> None:
    node.create_topic(topic)
    assert cli_error(node, "topic", "settings", topic, *TIERED) == "bad_argument"
    assert "--object-store" in node.try_cli("backup", "create").stderr


@pytest.mark.failover
def test_a_new_replica_copies_only_the_local_part(start_cluster: Callable[..., Cluster], store: Store) -> None:
    cluster = start_cluster(*store.options, *SMALL_CHUNKS)
    cluster.create_topic("t", 1, "--replication-factor", "1", *TIERED)
    first = cluster.main_of("t")
    values = fill(first, "t", 50)
    evict(first, "t")
    values += fill(first, "t", 2, "local")
    first.cli("topic", "alter", "t", "--replication-factor", "3")
    wait_for(lambda: len(first.partitions("t")[0]["in_sync"]) == 3, "the new replicas")
    first.kill()
    second = cluster.main_of("t")
    assert read(second, "t") == values
    assert second.partitions("t")[0]["bytes"] < 5_000
