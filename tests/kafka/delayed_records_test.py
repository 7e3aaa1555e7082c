"""Kafka records with the header andyx-deliver-at."""

import json
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from confluent_kafka import Producer

from support.aging import DAY_S, HOUR_S, Clock, metrics
from support.backups import SMALL_CHUNKS, TIERED, Store, back_up, evict, restore
from support.mirroring import READ_ONLY, Mirror, SourceRecord, source_batch
from support.nodes import Node, run_program
from support.packages import released_program
from support.raw import record_batch
from support.records import fetch, new_producer, produce, values_of
from support.servers import Servers
from support.share import ACCEPT, REJECT, deliveries_of
from support.share_queue import Queue, attempts
from support.timed_messages import cancel, consume, counts, expires_in, wait_for_counts
from support.waiting import PATIENCE_S, wait_for

DELIVER_AT, IGNORED = "andyx-deliver-at", "andyx_kafka_ignored_delays_total"
INVALID_RECORD = 87
Timed = tuple[Queue, Clock]
FORBIDDEN = [
    ((), 367 * DAY_S),
    ((), 10**25),
    (("--retention", "1h"), 2 * HOUR_S),
    (("--set", "cleanup-policy=compact"), HOUR_S),
]


@pytest.fixture
def store(tmp_path: Path) -> Store:
    return Store(tmp_path)


@pytest.fixture
def timed(servers: Servers, store: Store, tmp_path: Path) -> Iterator[Timed]:
    """The topic t with the share group g, on a node with an object store and an adjustable clock."""
    node = servers.new_node(*store.options, *SMALL_CHUNKS)
    clock = Clock(tmp_path / "clock", node)
    node.start()
    queue = Queue(node, "t", "g")
    with queue.members:
        yield queue, clock


def due_in(seconds: int) -> list[tuple[str, Any]]:
    return [(DELIVER_AT, expires_in(seconds).encode())]


def jobs(*delays_s: int) -> bytes:
    """Returns a batch with the values 0, 1, 2 and so on. A record without a delay has no header."""
    now_ms = int(expires_in(0))
    records = [SourceRecord(n, now_ms, b"k", b"%d" % n, due_in(s) if s else ()) for n, s in enumerate(delays_s)]
    return source_batch(0, len(records), records, "gzip")


@pytest.mark.basic
def test_a_record_is_delayed_like_a_native_message(timed: Timed) -> None:
    queue, clock = timed
    node = queue.node
    node.create_topic("t")
    sent = jobs(HOUR_S, 0, DAY_S, -HOUR_S, HOUR_S)
    assert produce(node, "t", sent).error_code == 0
    assert bytes(fetch(node, "t").records)[16:] == sent[16:]
    assert consume(node, "t", "s", 2) == ["1", "3"]
    cancel(node, "t", [4])
    wait_for_counts(node, "t", "s", delayed=2, cancelled=1, lag_messages=0)

    clock.set_ahead(2 * HOUR_S)
    assert consume(node, "t", "s", 1) == ["0"]


def test_a_record_is_delayed_for_a_share_group(timed: Timed) -> None:
    """This is not a basic case, because Member takes the schemas of its requests from Kafka's Java client."""
    queue, clock = timed
    node = queue.node
    queue.create()
    assert produce(node, "t", jobs(HOUR_S, 0, DAY_S, -HOUR_S, HOUR_S)).error_code == 0
    member = queue.member()
    assert sorted(attempts(member.poll_for(2))) == [(1, 1), (3, 1)]
    assert member.acknowledge((1, 1, [ACCEPT]), (3, 3, [ACCEPT])) == 0
    assert consume(node, "t", "s", 2) == ["1", "3"]
    cancel(node, "t", [4])
    wait_for_counts(node, "t", queue.subscription, delayed=2, cancelled=1, lag_messages=0)

    clock.set_ahead(2 * HOUR_S)
    wait_for_counts(node, "t", queue.subscription, delayed=1, lag_messages=1)
    assert attempts(member.poll()) == [(0, 1)]
    assert member.acknowledge((0, 0, [REJECT])) == 0
    assert queue.dead_letters(1)[0][0] == 0
    assert consume(node, "t", "s", 1) == consume(node, "t.dead", "s", 1) == ["0"]


def test_a_released_client_sees_the_delivery_time(node: Node, topic: str, tmp_path: Path) -> None:
    node.create_topic(topic)
    assert produce(node, topic, jobs(HOUR_S, 0)).error_code == 0
    read = run_program(released_program("andyx-cli", tmp_path), "--server", node.address, "-o", "json", "read", topic)
    assert ["deliver_at" in json.loads(line) for line in read.stdout.splitlines()] == [True, False]


def test_a_malformed_header_is_ignored_and_counted(node: Node, topic: str) -> None:
    node.create_topic(topic)
    [before] = metrics(node, IGNORED)
    assert produce(node, topic, record_batch([b"a", b"b"], headers=[(DELIVER_AT, b"tomorrow")])).error_code == 0
    assert consume(node, topic, "s", 2) == ["a", "b"]
    assert metrics(node, IGNORED) == [before + 2]


@pytest.mark.parametrize(("options", "delay_s"), FORBIDDEN)
def test_a_forbidden_delay_rejects_its_batch(node: Node, topic: str, options: tuple[str, ...], delay_s: int) -> None:
    node.create_topic(topic, 1, *options)
    rejected = produce(node, topic, jobs(0, delay_s))
    assert (rejected.error_code, [each.batch_index for each in rejected.record_errors]) == (INVALID_RECORD, [1])
    assert produce(node, topic, jobs(-HOUR_S)).base_offset == 0


@pytest.mark.parametrize(("options", "delay_s"), FORBIDDEN)
def test_a_mirror_drops_only_a_forbidden_delay(node: Node, topic: str, options: tuple[str, ...], delay_s: int) -> None:
    node.create_topic(topic, 1, *READ_ONLY, *options)
    [before] = metrics(node, IGNORED)
    with Mirror(node, topic) as mirror:
        assert mirror.append(0, 2, jobs(HOUR_S // 2, delay_s)).accepted
    undelayed = ["0", "1"] if "cleanup-policy=compact" in options else ["1"]
    assert consume(node, topic, "s", len(undelayed)) == undelayed
    assert metrics(node, IGNORED) == [before + len(undelayed)]


def test_the_times_of_a_nearly_empty_mirrored_batch_are_not_stored(node: Node, topic: str) -> None:
    node.create_topic(topic, 1, *READ_ONLY)
    record = SourceRecord(5, int(expires_in(0)), None, b"job", due_in(HOUR_S))
    batches = source_batch(0, 100, [record]) + source_batch(100, 10**6, [record._replace(offset=100)])
    [before] = metrics(node, IGNORED)
    with Mirror(node, topic) as mirror:
        assert mirror.append(0, 10**6, batches).accepted
    assert metrics(node, IGNORED) == [before + 1]


def test_a_retry_is_a_duplicate_whatever_has_become_of_its_delay(timed: Timed) -> None:
    queue, clock = timed
    node = queue.node
    queue.create()
    fields = {"key": b"k", "headers": due_in(HOUR_S), **new_producer(node)}
    first, second = (record_batch([b"job"], **{**fields, "sequence": n}) for n in range(2))
    assert produce(node, "t", first).base_offset == 0
    node.cli("topic", "settings", "t", "--set", "cleanup-policy=compact")
    assert produce(node, "t", first).base_offset == 0
    assert produce(node, "t", second).error_code == INVALID_RECORD
    clock.set_ahead(2 * HOUR_S)
    assert produce(node, "t", first).base_offset == 0


def test_a_due_record_waits_for_its_transaction_and_an_aborted_one_is_skipped(timed: Timed) -> None:
    queue, clock = timed
    node = queue.node
    queue.create(isolation_level="read_committed")
    producer = Producer({"bootstrap.servers": node.kafka, "transactional.id": "w", "transaction.timeout.ms": 900_000})
    producer.init_transactions(PATIENCE_S)

    def begin(value: str, delay_s: int) -> None:
        producer.begin_transaction()
        producer.produce("t", value, headers=due_in(delay_s))
        producer.flush(PATIENCE_S)

    begin("aborted", 300)
    producer.abort_transaction(PATIENCE_S)
    begin("tomorrow", DAY_S)
    producer.commit_transaction(PATIENCE_S)
    begin("now", -1)
    producer.commit_transaction(PATIENCE_S)
    begin("open", 300)
    member = queue.member()
    assert attempts(member.poll()) == [(4, 1)]
    assert member.acknowledge((4, 4, [ACCEPT])) == 0
    assert consume(node, "t", "s", 1) == ["now"]
    wait_for_counts(node, "t", queue.subscription, delayed=3)
    clock.set_ahead(300)
    wait_for_counts(node, "t", queue.subscription, delayed=1)
    assert deliveries_of(member.fetch(max_wait_ms=100)) == []
    producer.commit_transaction(PATIENCE_S)
    assert attempts(member.poll()) == [(6, 1)]
    assert member.acknowledge((6, 6, [ACCEPT])) == 0
    assert consume(node, "t", "s", 1) == ["open"]
    member.send_fetch(max_wait_ms=50_000)
    wait_for_counts(node, "t", queue.subscription, delayed=1, lag_messages=0, expired=0)
    wait_for_counts(node, "t", "s", delayed=1, expired=0)


def test_a_delay_survives_compaction_and_erasure(timed: Timed) -> None:
    queue, clock = timed
    node = queue.node
    queue.create()
    assert produce(node, "t", jobs(0, HOUR_S, 0, 0)).error_code == 0
    node.cli("topic", "settings", "t", "--set", "cleanup-policy=compact")
    wait_for(lambda: node.try_cli("topic", "compact", "t") and len(values_of(fetch(node, "t"))) == 2, "the compaction")
    node.cli("cluster", "erase")
    node.restart()
    assert values_of(fetch(node, "t")) == [b"1", b"3"]
    assert consume(node, "t", "s", 1) == ["3"]
    clock.set_ahead(2 * HOUR_S)
    assert consume(node, "t", "s", 1) == ["1"]


def test_a_delay_survives_a_restore_and_is_tiered_once_it_is_due(timed: Timed, store: Store) -> None:
    queue, clock = timed
    node = queue.node
    queue.create(1, *TIERED)
    for _ in range(3):
        assert produce(node, "t", jobs(HOUR_S, 0)).error_code == 0
    assert consume(node, "t", "s", 3) == ["1"] * 3
    back_up(node)
    restore(node, *store.options, "--take-over")
    wait_for_counts(node, "t", "s", delayed=3, lag_messages=0)
    assert node.partitions("t")[0]["local_start_offset"] == 0
    assert values_of(fetch(node, "t")) == [b"0", b"1"] * 3
    clock.set_ahead(2 * HOUR_S)
    evict(node, "t")
    assert consume(node, "t", "s", 3) == ["0"] * 3


def test_the_delays_of_an_open_transaction_do_not_hide_the_lag(node: Node, topic: str) -> None:
    node.create_topic(topic)
    node.cli("subscription", "create", topic, "s")
    node.cli("produce", topic, "ready")
    producer = Producer({"bootstrap.servers": node.kafka, "transactional.id": topic, "transaction.timeout.ms": 900_000})
    producer.init_transactions(PATIENCE_S)
    producer.begin_transaction()
    producer.produce(topic, "later", headers=due_in(HOUR_S))
    producer.flush(PATIENCE_S)
    wait_for_counts(node, topic, "s", delayed=1)
    assert counts(node, topic, "s", "lag_messages") == (1,)
    producer.commit_transaction(PATIENCE_S)
