"""A share group follows the rules of a queue when locks expire, keys are busy, or other nodes are idle."""

import time
from collections.abc import Callable

from support.nodes import Cluster, Node
from support.raw import record_batch, records_of
from support.records import fetch, on_main, produce, topic_metadata
from support.share import ACCEPT, RECORD_LIMIT, REJECT, RELEASE, RENEW, Member, configure_group, deliveries_of
from support.share_queue import Queue, attempts
from support.waiting import wait_for

INVALID_RECORD_STATE = 121


def await_expiry(queue: Queue) -> None:
    wait_for(lambda: queue.describe()["partitions"][0]["in_flight"] == 0, "the locks to expire")


def test_the_last_holder_can_respond_after_its_lock_has_expired(queue: Queue) -> None:
    queue.create(record_lock_duration_ms=1_000)
    queue.write(3)
    member = queue.member()
    assert len(member.poll()) == 3
    await_expiry(queue)
    assert member.acknowledge((0, 2, [ACCEPT, REJECT, RENEW])) == INVALID_RECORD_STATE
    assert queue.offsets() == {0: (0, 3)}
    assert member.acknowledge((0, 2, [ACCEPT, REJECT, RELEASE])) == 0
    assert [offset for offset, _, _ in queue.dead_letters(1)] == [1]
    assert attempts(member.poll()) == [(2, 2)]


def test_an_expired_record_is_delivered_alone_and_reported_if_it_expires_again(
    start_node: Callable[..., Node], topic: str, group: str
) -> None:
    queue = Queue(start_node(), topic, group)
    with queue.members:
        queue.create(record_lock_duration_ms=1_000)
        queue.write(3)
        first, second = queue.member(), queue.member()
        assert len(first.poll()) == 3
        await_expiry(queue)
        assert "locks_expiring" not in problems(queue.node)
        assert attempts(second.poll()) == [(0, 2)]
        assert first.acknowledge((0, 2, [ACCEPT])) == INVALID_RECORD_STATE
        assert queue.offsets() == {0: (0, 3)}
        wait_for(lambda: "locks_expiring" in problems(queue.node), "the problem")


def problems(node: Node) -> set[str]:
    return {each["code"] for each in node.http("GET", "/api/v3/activities/problems")["problems"]}


def test_a_connection_that_holds_locks_is_not_idle(start_node: Callable[..., Node], topic: str, group: str) -> None:
    queue = Queue(start_node("--kafka-idle-timeout-ms", "1s"), topic, group)
    with queue.members:
        queue.create()
        queue.write(1)
        member = queue.member()
        member.poll()
        for _ in range(2):
            with queue.node.connect() as idle:
                assert idle.is_closed_by_server()
        assert member.acknowledge((0, 0, [ACCEPT])) == 0


def test_a_busy_key_does_not_stop_a_later_one(queue: Queue) -> None:
    queue.create(key_ordered="true")
    queue.write(15_000, key=b"importer")
    queue.write(1, key=b"other")
    assert attempts(queue.member().poll()) == [(0, 1)]
    assert attempts(queue.member().poll()) == [(15_000, 1)]


def test_a_redriven_record_returns_to_its_partition_until_partitions_are_added(queue: Queue) -> None:
    queue.create(2)
    for partition in range(2):  # No partitioner gives both of them to one key.
        queue.write(1, partition, key=b"account")
    member = queue.member()

    def reject(offset: int) -> None:
        member.poll_for(2)
        for partition in range(2):
            assert member.acknowledge((offset, offset, [REJECT]), partition=partition) == 0
        wait_for(lambda: all(each["dead_lettered"] > offset for each in queue.describe()["partitions"]), "the dead letters")

    def counts(partitions: int) -> list[int]:
        return [len(records_of(fetch(queue.node, queue.topic, partition=each).records)) for each in range(partitions)]

    reject(0)
    queue.node.cli("dead", "redrive", queue.topic)
    assert counts(2) == [2, 2]
    reject(1)
    queue.node.cli("topic", "alter", queue.topic, "--partitions", "3")
    queue.node.cli("dead", "redrive", queue.topic)
    assert sorted(after - before for before, after in zip([2, 2, 0], counts(3), strict=True)) == [0, 0, 2]


def test_an_idle_node_ends_the_wait_while_another_one_delivers(cluster: Cluster, topic: str, group: str) -> None:
    cluster.create_topic(topic, 3)
    assert configure_group(cluster[1], group, auto_offset_reset="earliest") == 0
    busy = cluster.main_of(topic)
    other = next(each for each in (1, 2) if cluster.main_of(topic, each) is not busy)
    topic_id = topic_metadata(busy, topic).topic_id
    with (
        Member(busy.connect(), group, topic_id) as worker,
        Member(cluster.main_of(topic, other).connect(), group, topic_id, [other]) as idle,
    ):

        def returns_early() -> bool:
            on_main(cluster, topic, lambda node: produce(node, topic, record_batch([b"job"])))
            worker.poll()
            began = time.monotonic()
            response = idle.fetch(max_wait_ms=5_000, share_acquire_mode=RECORD_LIMIT)
            assert deliveries_of(response) == []
            return time.monotonic() - began < 4.9

        # The first fetches can also return early while the subscription is starting.
        wait_for(lambda: all(returns_early() for _ in range(5)), "fetches that do not wait")
