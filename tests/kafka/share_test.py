"""Share groups, request by request: acquisition, acknowledgements and locks."""

import time
from collections.abc import Callable

import pytest
from confluent_kafka import Producer, ShareConsumer

from support.nodes import Node
from support.share import ACCEPT, GAP, RECORD_LIMIT, REJECT, RELEASE, RENEW, Delivery, deliveries_of
from support.share_queue import LONG_WAIT_MS, Queue, attempts
from support.waiting import PATIENCE_S, wait_for

UNKNOWN_PARTITION, INVALID_REQUEST, INVALID_RECORD_STATE = 3, 42, 121


def test_a_new_group_starts_at_the_end_and_a_waiting_fetch_gets_the_next_record(queue: Queue) -> None:
    queue.node.create_topic(queue.topic)
    queue.write(3)
    member = queue.started_member()
    member.send_fetch(max_wait_ms=LONG_WAIT_MS)
    queue.write(1)
    response = member.connection.receive()
    assert deliveries_of(response) == [Delivery(0, 3, 1, b"0")]
    assert response.acquisition_lock_timeout_ms == 30_000
    assert deliveries_of(member.fetch([(3, 3, [ACCEPT])])) == []
    assert queue.offsets() == {0: (4, 0)}


def test_a_group_that_starts_a_duration_ago_skips_older_records(queue: Queue) -> None:
    queue.create(auto_offset_reset="by_duration:PT1S")
    queue.write(2)
    written = time.time()
    wait_for(lambda: time.time() > written + 1.1, "the records to age")
    member = queue.started_member()
    queue.write(1)
    assert attempts(member.poll()) == [(2, 1)]


def test_a_group_can_start_a_duration_ago(queue: Queue) -> None:
    queue.create(auto_offset_reset="by_duration:PT1H")
    queue.write(2)
    assert attempts(queue.member().poll()) == [(0, 1), (1, 1)]


def test_only_the_record_limit_mode_divides_a_batch(queue: Queue) -> None:
    queue.create()
    for _ in range(3):
        queue.write(4, codec="gzip")
    first, second = queue.member(), queue.member()
    assert [each.offset for each in first.poll(max_records=2)] == [0, 1, 2, 3]
    assert [each.offset for each in second.poll(max_records=2, share_acquire_mode=RECORD_LIMIT)] == [4, 5]
    assert [each.value for each in first.poll(max_bytes=1)] == [b"2", b"3"]


@pytest.mark.parametrize(("limit", "expected"), [(5, 5), (500, 600)])
@pytest.mark.basic
def test_librdkafka_divides_a_batch_by_lowering_its_limit(queue: Queue, limit: int, expected: int) -> None:
    queue.create()
    queue.write(600, codec="gzip")
    settings = {"bootstrap.servers": queue.node.kafka, "group.id": queue.group, "max.poll.records": limit}
    with ShareConsumer(settings) as worker:
        worker.subscribe([queue.topic])
        assert [each.offset() for each in wait_for(lambda: list(worker.poll(0.1)))] == list(range(expected))
        assert queue.describe()["partitions"][0]["in_flight"] == expected
        if expected < 600:
            assert [each.offset() for each in wait_for(lambda: list(worker.poll(0.1)))] == [5, 6, 7, 8, 9]


def test_the_record_limit_covers_all_partitions_and_none_starves(queue: Queue) -> None:
    queue.create(4)
    member = queue.started_member()
    for partition in range(4):
        queue.write(100, partition)
    polls = [member.poll(max_records=7, share_acquire_mode=RECORD_LIMIT) for _ in range(4)]
    assert [len(each) for each in polls] == [7] * 4
    assert {each.partition for poll in polls for each in poll} == {0, 1, 2, 3}


def test_waiting_members_take_turns(queue: Queue) -> None:
    queue.create()
    members = [queue.started_member() for _ in range(3)]
    for member in members:
        member.send_fetch(max_wait_ms=LONG_WAIT_MS, max_records=1, share_acquire_mode=RECORD_LIMIT)
    queue.write(3)
    assert sorted(each.offset for member in members for each in deliveries_of(member.connection.receive())) == [0, 1, 2]


def test_each_acknowledge_type_has_its_effect(queue: Queue) -> None:
    queue.create()
    queue.write(5)
    member = queue.member()
    member.poll()
    assert member.acknowledge((0, 4, [ACCEPT, RELEASE, REJECT, GAP, RENEW])) == 0
    queue.write(1)
    assert attempts(member.poll()) == [(1, 2), (5, 1)]
    assert queue.dead_letters(1) == [(2, "rejected", 1)]
    assert queue.offsets() == {0: (1, 3)}
    assert member.acknowledge((1, 1, [ACCEPT]), (4, 5, [ACCEPT])) == 0
    assert queue.offsets() == {0: (6, 0)}
    assert member.acknowledge((0, 5, [ACCEPT])) == 0  # as in Kafka, below the start offset


def test_an_invalid_acknowledgement_changes_nothing(queue: Queue) -> None:
    queue.create(renew_acknowledge_enable="false")
    queue.write(6)
    member, other = queue.member(), queue.member()
    member.poll(max_records=2, share_acquire_mode=RECORD_LIMIT)
    other.poll(max_records=2, share_acquire_mode=RECORD_LIMIT)
    valid = (0, 0, [ACCEPT])
    for unheld in [(1, 2, [ACCEPT]), (4, 4, [REJECT]), (99, 2**63 - 1, [ACCEPT]), (1, 1, [RENEW])]:
        assert member.acknowledge(valid, unheld) == INVALID_RECORD_STATE
    for malformed in [(0, 1, [ACCEPT]), (2, 1, [ACCEPT]), (1, 1, [9]), (1, 1, [-1]), (1, 1, []), (1, 1, [1, 1])]:
        assert member.acknowledge(valid, malformed) == INVALID_REQUEST
    assert member.acknowledge((-1, 0, [ACCEPT])) == INVALID_REQUEST
    assert member.acknowledge((0, 0, [RENEW]), is_renew_ack=False) == INVALID_REQUEST
    assert member.acknowledge(valid, partition=1) == UNKNOWN_PARTITION
    assert queue.offsets() == {0: (0, 6)}
    assert queue.describe()["partitions"][0]["in_flight"] == 4


def test_a_lock_expires_unless_it_is_renewed(queue: Queue) -> None:
    queue.create(record_lock_duration_ms=2_000)
    queue.write(2)
    member, other = queue.member(), queue.member()
    member.poll()

    def renew_and_fetch() -> list[Delivery]:
        assert deliveries_of(member.fetch([(0, 0, [RENEW])], is_renew_ack=True, max_records=0)) == []
        return deliveries_of(other.fetch())

    assert attempts(wait_for(renew_and_fetch, "the lock to expire")) == [(1, 2)]
    assert member.acknowledge((1, 1, [ACCEPT])) == INVALID_RECORD_STATE
    assert member.acknowledge((0, 0, [ACCEPT])) == 0


def test_a_record_that_crashes_its_consumers_becomes_the_only_dead_letter(queue: Queue) -> None:
    queue.create(delivery_count_limit=3)
    queue.write(3)
    seen: list[list[tuple[int, int]]] = []
    while len(seen) < 5:
        with queue.member() as member:
            deliveries = member.poll()
            seen.append(attempts(deliveries))
            if all(each.offset != 1 for each in deliveries):
                assert member.acknowledge((deliveries[0].offset, deliveries[0].offset, [ACCEPT])) == 0
    assert seen[:2] == [[(0, 1), (1, 1), (2, 1)], [(0, 2), (1, 2), (2, 2)]]
    assert sorted(seen[2:]) == [[(0, 3)], [(1, 3)], [(2, 3)]]
    assert queue.dead_letters(1) == [(1, "max-deliveries", 3)]
    assert queue.offsets() == {0: (3, 0)}

    queue.node.cli("dead", "redrive", queue.topic, "-s", queue.subscription)
    assert queue.member().poll() == [Delivery(0, 3, 1, b"1")]


def test_the_limit_on_locks_holds_records_back_until_some_are_acknowledged(queue: Queue) -> None:
    queue.create(partition_max_record_locks=100)
    queue.write(150)
    member, other = queue.member(), queue.member()
    assert len(member.poll(share_acquire_mode=RECORD_LIMIT)) == 100
    other.send_fetch(max_wait_ms=LONG_WAIT_MS, share_acquire_mode=RECORD_LIMIT)
    assert member.acknowledge((0, 9, [ACCEPT])) == 0
    assert [each.offset for each in deliveries_of(other.connection.receive())] == list(range(100, 110))


def test_native_messages_are_delivered_and_delayed_ones_wait(queue: Queue) -> None:
    queue.create()
    queue.node.cli("produce", queue.topic, "--deliver-at", "+1h", stdin="later\n")
    queue.node.cli("produce", queue.topic, stdin="now\n")
    assert queue.member().poll() == [Delivery(0, 1, 1, b"now")]


def test_compacted_offsets_are_neither_lag_nor_dead_letters(queue: Queue) -> None:
    queue.create(1, "--compacted")
    queue.write(3, key=b"a")
    queue.write(3, key=b"a")
    queue.write(1, key=b"b")
    queue.node.cli("topic", "compact", queue.topic)
    member = queue.member()
    deliveries = member.poll_for(4)
    assert [(each.offset, each.value) for each in deliveries] == [(3, None), (4, None), (5, b"2"), (6, b"0")]
    assert member.acknowledge((3, 6, [GAP, REJECT, ACCEPT, ACCEPT])) == 0
    wait_for(lambda: queue.offsets() == {0: (7, 0)}, "the start offset to reach the end")
    assert queue.node.partitions(f"{queue.topic}.dead")[0]["committed_offset"] == 0


def test_a_member_keeps_its_locks_on_records_that_are_compacted_away(queue: Queue) -> None:
    queue.create(1, "--compacted")
    queue.write(1, key=b"kept")
    queue.write(4, key=b"a")
    queue.write(1, key=b"a")
    member = queue.member()
    assert len(member.poll(max_records=3, share_acquire_mode=RECORD_LIMIT)) == 3
    queue.node.cli("topic", "compact", queue.topic)
    assert attempts(queue.member().poll()) == [(5, 1)]
    assert member.acknowledge((0, 2, [ACCEPT])) == 0


@pytest.mark.parametrize(
    ("isolation", "while_open", "afterwards"),
    [("read_uncommitted", [b"aborted", b"0"], [b"committed"]), ("read_committed", [], [b"0", b"committed"])],
)
def test_the_isolation_level_decides_which_transactions_are_delivered(
    queue: Queue, isolation: str, while_open: list[bytes], afterwards: list[bytes]
) -> None:
    queue.create(isolation_level=isolation)
    member = queue.started_member()
    producer = Producer({"bootstrap.servers": queue.node.kafka, "transactional.id": queue.topic})
    producer.init_transactions(PATIENCE_S)
    producer.begin_transaction()
    producer.produce(queue.topic, b"aborted")
    assert producer.flush(PATIENCE_S) == 0
    queue.write(1)
    early = deliveries_of(member.fetch())
    assert [each.value for each in early] == while_open
    producer.abort_transaction(PATIENCE_S)
    producer.begin_transaction()
    producer.produce(queue.topic, b"committed")
    producer.commit_transaction(PATIENCE_S)
    late = member.poll_for(len(afterwards))
    assert [each.value for each in late] == afterwards
    assert member.acknowledge(*((each.offset, each.offset, [ACCEPT]) for each in early + late)) == 0
    wait_for(lambda: not deliveries_of(member.fetch()) and queue.offsets() == {0: (5, 0)}, "the markers to be passed")


def test_acknowledgements_and_delivery_counts_survive_a_crash(
    start_node: Callable[..., Node], topic: str, group: str
) -> None:
    queue = Queue(start_node(), topic, group)
    with queue.members:
        queue.create()
        queue.write(4)
        member = queue.member()
        member.poll()
        assert member.acknowledge((1, 3, [ACCEPT, RELEASE, ACCEPT])) == 0
        queue.node.restart()
        assert attempts(queue.member().poll_for(2)) == [(0, 1), (2, 2)]
