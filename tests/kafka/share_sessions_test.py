"""Share sessions: their epochs, connections, partitions and bounds."""

import time
import uuid

from support.share import ACCEPT, CLOSE, OPEN, Member, deliveries_of, request_class, results_of
from support.share_queue import Queue, attempts
from support.waiting import wait_for

INVALID_GROUP_ID, INVALID_REQUEST, UNKNOWN_TOPIC_ID, SESSION_NOT_FOUND = 24, 42, 100, 122
INVALID_SESSION_EPOCH, SESSION_LIMIT = 123, 133


def test_a_session_checks_its_epoch_and_releases_its_records_when_it_closes(queue: Queue) -> None:
    queue.create()
    queue.write(3)
    member = queue.member()
    assert member.fetch(share_session_epoch=1).error_code == SESSION_NOT_FOUND
    assert member.acknowledge((0, 0, [ACCEPT]), share_session_epoch=OPEN) == INVALID_SESSION_EPOCH
    assert member.fetch([(0, 0, [ACCEPT])], share_session_epoch=OPEN).error_code == INVALID_REQUEST
    for invalid in ({"group_id": None}, {"member_id": ""}, {"share_acquire_mode": 2}, {"is_renew_ack": True}):
        assert member.fetch(share_session_epoch=OPEN, **invalid).error_code == INVALID_REQUEST
    member.epoch = OPEN
    member.poll()
    assert member.fetch(share_session_epoch=99).error_code == INVALID_SESSION_EPOCH
    member.epoch = OPEN
    assert deliveries_of(member.fetch()) == []
    assert member.acknowledge((0, 0, [ACCEPT])) == 0  # the new session has the locks of the old one
    assert member.acknowledge((1, 1, [ACCEPT]), share_session_epoch=CLOSE) == 0
    assert member.fetch().error_code == SESSION_NOT_FOUND
    assert attempts(queue.member().poll()) == [(2, 2)]


def test_another_connection_can_acknowledge_but_the_session_ends_with_the_first(queue: Queue) -> None:
    queue.create()
    queue.write(2)
    member = queue.member()
    member.poll()
    with member.connection:
        member.connection = queue.node.connect()
        assert member.acknowledge((0, 0, [ACCEPT])) == 0
    assert attempts(queue.member().poll()) == [(1, 2)]
    assert member.acknowledge((1, 1, [ACCEPT])) == SESSION_NOT_FOUND


def test_a_forgotten_partition_is_not_fetched_but_can_be_acknowledged(queue: Queue) -> None:
    queue.create()
    queue.write(1)
    member = queue.member()
    member.poll()
    queue.write(1)
    forgotten = [request_class("ShareFetch").ForgottenTopic(topic_id=member.topic, partitions=[0])]
    assert deliveries_of(member.fetch(forgotten_topics_data=forgotten)) == []
    assert member.acknowledge((0, 0, [ACCEPT])) == 0
    assert deliveries_of(member.fetch()) == []
    assert attempts(queue.member().poll()) == [(1, 1)]


def test_sessions_are_bounded(queue: Queue) -> None:
    queue.create()
    member = queue.member()
    codes = [member.fetch(share_session_epoch=OPEN, member_id=str(each), topics=[]).error_code for each in range(101)]
    assert codes == [0] * 100 + [SESSION_LIMIT]


def test_a_consumer_does_not_spin_if_its_subscription_cannot_be_created(queue: Queue) -> None:
    queue.create()
    member = queue.member()
    member.group = "é" * 200  # too long when it is percent-encoded
    started = time.monotonic()
    for _ in range(2):
        assert results_of(member.fetch(max_wait_ms=250))[0].error_code == INVALID_GROUP_ID
    assert time.monotonic() - started > 0.4  # a slow machine only adds to it

    def warnings() -> list[str]:
        return [line for line in queue.node.log().splitlines() if queue.topic in line and "1024 bytes" in line]

    assert len(wait_for(warnings, "the reason in the log")) == 1


def test_the_partitions_of_a_connection_are_bounded(queue: Queue) -> None:
    queue.create()
    member = queue.member()
    member.partitions = range(100_001)
    assert member.fetch().error_code == INVALID_REQUEST


def test_unknown_and_deleted_topics_are_reported(queue: Queue) -> None:
    queue.create()
    with Member(queue.node.connect(), queue.group, uuid.uuid4()) as lost:
        assert results_of(lost.fetch())[0].error_code == UNKNOWN_TOPIC_ID
    member = queue.started_member()
    member.send_fetch(max_wait_ms=2_000)
    queue.node.cli("topic", "delete", queue.topic, "--yes")
    assert results_of(member.connection.receive())[0].error_code == UNKNOWN_TOPIC_ID
