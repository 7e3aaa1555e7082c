"""MirrorAppend stores another cluster's batches at their offsets, exactly once, together with a note."""

import contextlib
import json
import random
import time
from datetime import UTC, datetime

import andyx
import pytest
from confluent_kafka import Consumer, TopicPartition
from harness.seeds import seed

from support.backups import SMALL_CHUNKS, TIERED, Store, back_up, evict, read, restore
from support.groups import commit, coordinator_of
from support.mirroring import CONTROL, DELETE_HORIZON, LOG_APPEND_TIME, READ_ONLY, Mirror, State, source_batch
from support.mirroring import SourceRecord as Record
from support.raw import batches_of, record_batch
from support.records import LATEST, MAX_TIMESTAMP, fetch, list_offset, new_producer, produce
from support.relays import Relays
from support.waiting import wait_for

FAR = 10**12
PAST_MS = 1_600_000_000_000
PADDING = b"." * 200  # so that every codec makes the batch smaller


def record(offset, key=b"key", **fields):
    return Record(offset, PAST_MS + offset % 1_000_000, key, b"%d" % offset + PADDING, [("h", b"v")])._replace(**fields)


def dense(base, end):
    return source_batch(base, end, [record(offset) for offset in range(base, end)])


# Each batch has its first and its end offset, its records, its codec, and further attributes.
SOURCE = [
    (FAR, FAR + 3, [record(FAR), record(FAR + 1, key=None), record(FAR + 2)], "gzip", 0),
    (FAR + 5, FAR + 900, [record(FAR + index, b"%d" % index) for index in range(7, 800, 2)], "zstd", 0),
    (FAR + 900, FAR + 910, [record(FAR + 903, b"gone", value=None)], "none", DELETE_HORIZON),
    (2 * FAR + 1_000, 2 * FAR + 1_002, [record(2 * FAR + 1_000), record(2 * FAR + 1_001)], "lz4", 0),
    (2 * FAR + 1_002, 2 * FAR + 1_003, [record(2 * FAR + 1_002, b"timeless", timestamp=-1)], "snappy", 0),
]
RECORDS = [one for _, _, records, _, _ in SOURCE for one in records]
END = 3 * FAR


def copy_source(node, topic):
    batches = [source_batch(*each, producer=7) for each in SOURCE]
    batches.insert(1, source_batch(FAR + 3, FAR + 4, [record(FAR + 3)], attributes=CONTROL, producer=7))
    batches.insert(2, source_batch(FAR + 4, FAR + 5, []))
    with Mirror(node, topic) as mirror:
        assert mirror.append(0, END, b"".join(batches), note=b"source") == State(True, 0, END, b"source", 1)


def fetch_batches(node, topic):
    batches, offset, end = [], 0, list_offset(node, topic, LATEST).offset
    while offset < end:
        batches += batches_of(fetch(node, topic, offset).records)
        offset = batches[-1].base_offset + batches[-1].last_offset_delta + 1
    return batches


def fetch_records(node, topic):
    records = (one for batch in fetch_batches(node, topic) for one in batch)
    return [Record(one.offset, one.timestamp, one.key, one.value, one.headers) for one in records]


def check_copy(node, topic):
    assert fetch_records(node, topic) == RECORDS
    offsets = [str(one.offset) for one in RECORDS]
    assert read(node, topic, "--format", r"%o\n") == offsets
    assert list_offset(node, topic, PAST_MS + 8).offset == FAR + 9
    assert list_offset(node, topic, MAX_TIMESTAMP).offset == 2 * FAR + 1_001
    assert list_offset(node, topic, LATEST).offset == END
    with Mirror(node, topic) as mirror:
        assert mirror.inspect() == State(True, 0, END, b"source", 1)


def error_of(request, *arguments, **fields):
    with pytest.raises(andyx.Error) as raised:
        request(*arguments, **fields)
    return raised.value


def state_on(node, topic):
    """Waits until the node serves the partition."""

    def attempt():
        with Mirror(node, topic) as mirror, contextlib.suppress(andyx.Error):
            return mirror.inspect()
        return None

    return wait_for(attempt, f"node {node.id} to serve {topic}")


@pytest.mark.basic
def test_every_reader_finds_the_records_at_their_offsets(start_node):
    node = start_node()
    node.create_topic("t", 1, *READ_ONLY, "--set", "max-message-bytes=100")
    copy_source(node, "t")
    offsets = [str(one.offset) for one in RECORDS]
    for subscription in ("cached", "stored"):
        check_copy(node, "t")
        # For native clients, the end follows the last message, whether or not the last gap is cached.
        latest = node.cli_json("group", "reset", "g", "--topic", "t", "--to", "latest", "--dry-run")
        assert latest["partitions"][0]["offset"] == RECORDS[-1].offset + 1
        consume = "consume", "t", "-s", subscription, "--from", "earliest", "--format", r"%o\n"
        assert node.cli(*consume, "-n", str(len(offsets))).split() == offsets
        node.restart()
    stored = [batch for batch in fetch_batches(node, "t") if len(list(batch)) > 0]
    assert [(one.attributes, one.producer_id) for one in stored] == [(1, -1), (4, -1), (0x40, -1), (3, -1), (2, -1)]
    # The batch without a timestamp is the only recent one.
    assert read(node, "t", "--from", "1h", "--format", r"%o\n") == offsets[-1:]
    with contextlib.closing(Consumer({"bootstrap.servers": node.kafka, "group.id": "g"})) as consumer:
        consumer.assign([TopicPartition("t", 0, 0)])
        assert [wait_for(lambda: consumer.consume(1, 1))[0].offset() for _ in RECORDS] == list(map(int, offsets))


def test_log_append_times_are_those_of_the_source(node, topic):
    node.create_topic(topic, 1, *READ_ONLY)
    future_ms = time.time_ns() // 1_000_000 + 86_400_000
    batches = source_batch(0, 2, [record(0), record(1)], attributes=LOG_APPEND_TIME)
    with Mirror(node, topic) as mirror:
        mirror.append(0, 3, batches + source_batch(2, 3, [record(2, timestamp=future_ms)]))
    assert [one.timestamp for one in fetch_records(node, topic)] == [PAST_MS + 1, PAST_MS + 1, future_ms]
    assert [one.timestamp_type for one in fetch_batches(node, topic)] == [1, 0]
    append_times = [json.loads(line)["append_time"] for line in read(node, topic, "--print", "json")]
    assert append_times[0] == "2020-09-13T12:26:40.001000Z"
    assert datetime.fromisoformat(append_times[2]) <= datetime.now(UTC)


def test_gaps_are_not_lag(node, topic, group):
    node.create_topic(topic, 1, *READ_ONLY)
    node.cli("subscription", "create", topic, "s", "--from", "earliest")
    with Mirror(node, topic) as mirror:
        mirror.append(0, 2 * FAR, dense(FAR, FAR + 3), note=b"")
    assert commit(coordinator_of(node, group), group, topic, {0: 0}) == [0]
    wait_for(lambda: node.cli_json("subscription", "describe", topic, "s")["lag_messages"] == 3, seconds=10)
    wait_for(lambda: node.cli_json("group", "describe", group)["lag_messages"] == 3, seconds=10)


def test_compaction_spans_gaps_and_keeps_records_without_keys(node, topic):
    node.create_topic(topic, 1, *READ_ONLY, "--compacted")
    copy_source(node, topic)
    node.cli("topic", "compact", topic)
    superseded = (FAR, FAR + 2, 2 * FAR + 1_000)
    assert fetch_records(node, topic) == [one for one in RECORDS if one.offset not in superseded]


@pytest.mark.basic
def test_pipelined_requests_apply_in_order_and_only_once(node, topic):
    node.create_topic(topic, 1, *READ_ONLY)
    with Mirror(node, topic) as first, Mirror(node, topic) as second:
        sent = []
        for index in range(40):
            fields = {"version": (index + 3) // 4, "note": None if index % 4 else b"%d" % index}
            batches = dense(3 * index, 3 * index + 2) if index % 3 else b""
            sent.append([each.send(3 * index, 3 * index + 3, batches, **fields) for each in (first, second)])
        for index, (one, other) in enumerate(sent):
            states = first.state(one), second.state(other)
            assert sum(state.accepted for state in states) == 1
            assert all(state.end >= 3 * index + 3 for state in states if state.accepted)
        assert first.append(120, 121, version=9) == State(False, 0, 120, b"36", 10)
        assert first.append(119, 121, version=10, note=b"no") == State(False, 0, 120, b"36", 10)
    expected = [3 * index + part for index in range(40) if index % 3 for part in (0, 1)]
    assert [one.offset for one in fetch_records(node, topic)] == expected


def test_nothing_of_a_rejected_request_is_stored(node, topic):
    node.create_topic(topic, 1, *READ_ONLY)
    many_headers = source_batch(5, 6, [record(5, headers=[("h", b"")] * 1_001)])
    with Mirror(node, topic) as mirror:
        for batch, code, offset in [
            (many_headers, "bad_batch", 5),
            (source_batch(6, 2**21, [record(6)]), "message_too_large", 6),
            (dense(7, 8)[:-1] + b"!", "bad_checksum", 7),
            (dense(7, 8)[:-1], "bad_argument", 0),
            (dense(1, 3), "bad_argument", 0),
        ]:
            error = error_of(mirror.append, 0, 2**22, dense(0, 2) + batch, note=b"note")
            assert (error.code, error.go_on_at) == (code, offset)
        assert error_of(mirror.append, 0, 2**43 + 1).code == "bad_argument"
        assert error_of(mirror.append, 0, 0, note=bytes(1_025)).code == "bad_argument"
        assert mirror.inspect() == State(True, 0, 0)
        assert mirror.append(0, 2**43, note=bytes(1_024)) == State(True, 0, 2**43, bytes(1_024), 1)


def test_a_promotion_ends_the_copy_and_producers_continue(node, topic):
    node.create_topic(topic, 1, *READ_ONLY)
    producer = new_producer(node)
    with Mirror(node, topic) as mirror:
        mirror.append(0, FAR, source_batch(0, 1, [record(0)], producer=producer["producer_id"]), note=b"n")
        node.cli("topic", "settings", topic, "--set", "read-only=false")
        assert error_of(mirror.append, FAR, FAR + 1, version=1, note=b"late").code == "producer_fenced"
        assert produce(node, topic, record_batch([b"new"], sequence=0, **producer)).base_offset == FAR
        assert mirror.inspect() == State(True, 0, FAR + 1, b"n", 1)


def test_the_quota_of_a_tenant_throttles_a_mirror(start_node):
    node = start_node()
    node.create_topic("t", 1, *READ_ONLY)
    node.cli("tenant", "settings", "default", "--set", "quota-bytes-in=20000")
    with Mirror(node, "t") as mirror:
        mirror.append(0, 200, dense(0, 200))
        assert mirror.append(200, 201, dense(200, 201)).accepted
    assert "client throttled" in node.log()


def test_a_full_disk_rejects_batches_and_gaps(start_node):
    node = start_node()
    node.create_topic("t", 1, *READ_ONLY)
    node.options = ["--min-free-bytes", str(2**50)]
    node.restart()
    # Storage receives the first of these batches while the others are still being appended.
    batches = b"".join(source_batch(at, at + 1, [record(at, value=bytes(3_000_000))]) for at in (1, 3, 5))
    with Mirror(node, "t") as mirror:
        for sent in (batches, dense(1, 2)):
            assert error_of(mirror.append, 0, 10, sent).code == "disk_full"
        assert mirror.append(10, 11) == State(False, 0, 0)


def test_the_note_outlasts_the_trimming_of_the_internal_log(start_node, tmp_path):
    node = start_node("--generation-bytes", "1048576")
    node.create_topic("t", 64, *READ_ONLY)
    with Mirror(node, "t") as mirror:
        for request in [mirror.send(0, 0, note=bytes([index]) * 1_000, version=index) for index in range(30)]:
            assert mirror.state(request).accepted
        mirror.append(0, 400, dense(0, 400), version=30)
    node.cli("consume", "t", "-s", "s", "--from", "earliest", "-n", "400", "--max-unconfirmed-acks", "0")
    expected = State(True, 0, 400, bytes([29]) * 1_000, 30)
    node.restart()
    assert state_on(node, "t") == expected
    (tmp_path / "added").mkdir()
    node.options += ["--disks", str(tmp_path / "added"), "--drain-disks", str(node.data)]
    node.restart()
    wait_for(lambda: node.cli_json("node", "status")["storage"][0]["replicas"] == 0, "the move to the other disk")
    node.restart()
    assert state_on(node, "t") == expected


def test_a_tiered_copy_is_restored_with_its_note(start_node, tmp_path):
    store = Store(tmp_path)
    node = start_node(*store.options, *SMALL_CHUNKS)
    for topic, options in (("plain", ()), ("tiered", TIERED)):
        node.create_topic(topic, 1, *READ_ONLY, *options)
        copy_source(node, topic)
    evict(node, "tiered")
    check_copy(node, "tiered")
    back_up(node)
    restore(node, *store.options, "--take-over")
    for topic in ("plain", "tiered"):
        check_copy(node, topic)


@pytest.mark.failover
def test_killed_mains_leave_a_prefix_that_the_next_request_continues(cluster):
    generator = random.Random(seed())
    cluster.create_topic("t", 1, *READ_ONLY)
    step = 2**33  # every request has several batches, and several gaps between them

    for _ in range(3):
        main = cluster.main_of("t")
        state = state_on(main, "t")
        with Mirror(main, "t") as mirror:
            sent, end = [], state.end
            for version in range(state.version, state.version + 30):
                new_end = end + 8 * step
                batches = b"".join(dense(at, at + 1) for at in range(end + -end % step, new_end, step))
                sent.append(mirror.send(end, new_end, batches, note=b"%d" % new_end, version=version))
                end = new_end
            confirmed = mirror.state(sent[generator.randrange(20)])
            main.kill()
        successor = cluster.main_of("t")
        state = state_on(successor, "t")
        assert confirmed.accepted
        assert confirmed.end <= state.end <= int(state.note)
        assert state.version >= confirmed.version
        assert [one.offset for one in fetch_records(successor, "t")] == list(range(0, state.end, step))
        cluster.start()


@pytest.mark.failover
def test_a_new_replica_receives_the_copy_and_its_note(cluster):
    cluster[1].cli("cluster", "balance", "--pause")
    cluster.create_topic("t", 1, *READ_ONLY, "--replication-factor", "1")
    first = cluster.main_of("t")
    copy_source(first, "t")
    other = cluster[first.id % 3 + 1]
    first.cli("cluster", "move", "t", "0", "--from", str(first.id), "--to", str(other.id))
    wait_for(lambda: cluster.main_of("t") is other, "the move")
    state_on(other, "t")
    check_copy(other, "t")


@pytest.mark.failover
def test_a_former_main_neither_reports_nor_accepts(new_cluster):
    cluster = new_cluster("--failure-timeout-ms", "4000")
    cluster[3].options += ["--roles", "broker"]
    with contextlib.closing(Relays(cluster)) as relays:
        cluster.start()
        cluster[1].cli("cluster", "balance", "--pause")
        cluster.create_topic("t", 1, *READ_ONLY)
        state_on(cluster.elect("t", cluster[3]), "t")
        with Mirror(cluster[3], "t") as stale:
            relays.cut_off(cluster[3], reset=True)
            successor = cluster[wait_for(lambda: cluster[1].partitions("t")[0]["main"] % 3, "another main")]
            state_on(successor, "t")
            with Mirror(successor, "t") as mirror:
                mirror.append(0, 5, dense(0, 5), note=b"new")
            reports = [stale.send(0, 0, inspect=True), stale.send(0, 0), stale.send(5, 6)]
            assert [error_of(stale.state, each).code for each in reports] == ["not_main"] * 3
            writes = [stale.send(0, 1, dense(0, 1)), stale.send(1, 2, note=b"stale")]
            relays.heal()
            assert {error_of(stale.state, each).code for each in writes} <= {"not_main", "timed_out", "not_in_sync"}
        assert state_on(cluster.main_of("t"), "t") == State(True, 0, 5, b"new", 1)
