"""A fetch of many partitions costs what it returns. The tests count reads, tasks and examined partitions."""

import random
import time
from collections.abc import Callable, Iterable
from typing import Any

import pytest

from support.aging import metrics
from support.corruption import corrupt_value
from support.faulty_disk import FaultyDisk
from support.nodes import Node
from support.raw import record_batch
from support.records import MEGABYTE, delete_request, fetch_request, fetched, produce_request, produced, values_of
from support.waiting import wait_for

pytestmark = pytest.mark.bounds

KILOBYTE = b"x" * 1000


class Cost:
    """What a node has done since this object was created."""

    SERIES = {
        "examined": ("andyx_polled_partitions_total",),
        "tasks": ("andyx_read_tasks_total",),
        "disk_reads": ("andyx_reads_total", "disk"),
        "cache_reads": ("andyx_reads_total", "cache"),
    }

    def __init__(self, node: Node) -> None:
        self.node = node
        self.before = {name: sum(metrics(node, *series)) for name, series in self.SERIES.items()}

    def __getitem__(self, name: str) -> float:
        [value] = metrics(self.node, *self.SERIES[name])
        return value - self.before[name]


class Reader:
    """Reads all partitions of a topic from their start, and collects their values."""

    def __init__(self, node: Node, topic: str, partitions: int, *, session: bool, **fields: Any) -> None:
        self.node, self.topic, self.fields = node, topic, fields
        self.values: list[list[bytes]] = [[] for _ in range(partitions)]
        self.named: Iterable[int] = range(partitions)
        self.id, self.epoch = 0, 0 if session else -1

    def fetch(self) -> list[int]:
        """Returns the partitions that have returned records."""
        offsets = {index: len(self.values[index]) for index in self.named}
        request = fetch_request(self.topic, offsets, session_id=self.id, session_epoch=self.epoch, **self.fields)
        response = self.node.request(request, 12)
        assert {response.error_code, *(each.error_code for each in fetched(response))} == {0}
        for each in fetched(response):
            self.values[each.partition_index] += values_of(each)
        served = [each.partition_index for each in fetched(response) if each.records]
        if self.epoch >= 0:
            self.id, self.epoch, self.named = response.session_id, self.epoch + 1, served
        return served


def append(node: Node, topic: str, partitions: Iterable[int], *values: bytes) -> None:
    """Appends each value to each partition as a separate batch."""
    for value in values:
        response = node.request(produce_request(topic, dict.fromkeys(partitions, record_batch([value]))), 9)
        assert {each.error_code for each in produced(response)} == {0}


def evict(node: Node) -> None:
    append(node, "filler", range(2), *[bytes(MEGABYTE // 5)] * 3)


@pytest.fixture
def cold_node(start_node: Callable[..., Node]) -> Node:
    """A node with two event loops and a cache so small that evict() empties it."""
    node = start_node("--cores", "2", "--tail-cache-bytes", str(MEGABYTE))
    node.create_topic("filler", 2)
    return node


def test_readers_at_the_end_of_1000_partitions_use_the_cache_and_pay_for_no_idle_one(
    start_node: Callable[..., Node], topic: str
) -> None:
    node = start_node()
    node.create_topic(topic, 1000)
    append(node, topic, range(1000), KILOBYTE, KILOBYTE)
    reader, cost = Reader(node, topic, 1000, session=True), Cost(node)
    assert len(reader.fetch()) == 1000
    assert (cost["cache_reads"], cost["disk_reads"], cost["examined"]) == (1000, 0, 1000)
    assert reader.fetch() == []
    cost = Cost(node)
    for index in range(0, 1000, 100):
        append(node, topic, [index], KILOBYTE)
        assert reader.fetch() == [index]
    assert cost["examined"] <= 20


def test_short_reads_of_many_partitions_share_their_tasks(cold_node: Node, topic: str) -> None:
    cold_node.create_topic(topic, 320)
    append(cold_node, topic, range(320), KILOBYTE, KILOBYTE)
    evict(cold_node)
    reader, cost = Reader(cold_node, topic, 320, session=False), Cost(cold_node)
    reader.fetch()
    assert reader.values == [[KILOBYTE] * 2] * 320
    assert cost["disk_reads"] == 320
    assert cost["tasks"] <= 24


def test_a_reader_just_behind_the_cache_gets_the_rest_from_it(cold_node: Node, topic: str) -> None:
    cold_node.create_topic(topic, 10)
    values = [b"%1000d" % number for number in range(10)]
    append(cold_node, topic, range(10), *values[:2])
    evict(cold_node)
    append(cold_node, topic, range(10), *values[2:])
    reader, cost = Reader(cold_node, topic, 10, session=False), Cost(cold_node)
    reader.fetch()
    assert reader.values == [values] * 10
    assert (cost["disk_reads"], cost["cache_reads"]) == (10, 10)


def test_batches_that_are_much_larger_than_the_average_arrive_in_one_response(cold_node: Node, topic: str) -> None:
    cold_node.create_topic(topic, 6)
    small, large = [b""] * 2000, [bytes(20_000)] * 5
    cold_node.request(produce_request(topic, dict.fromkeys(range(6), record_batch(small))), 9)
    append(cold_node, topic, range(6), *large)
    evict(cold_node)
    response = cold_node.request(fetch_request(topic, dict.fromkeys(range(6), len(small))), 12)
    assert [values_of(each) for each in fetched(response)] == [large] * 6


def test_a_full_response_examines_the_other_partitions_only_once(cold_node: Node, topic: str) -> None:
    cold_node.create_topic(topic, 400)
    append(cold_node, topic, range(400), KILOBYTE)
    evict(cold_node)
    cost = Cost(cold_node)
    assert len(Reader(cold_node, topic, 400, session=False, max_bytes=10_000).fetch()) == 9
    assert cost["disk_reads"] <= 24
    assert cost["examined"] <= 430


def test_a_session_with_full_responses_examines_only_the_partitions_whose_turn_is_near(
    cold_node: Node, topic: str
) -> None:
    cold_node.create_topic(topic, 400)
    append(cold_node, topic, range(400), KILOBYTE)
    evict(cold_node)
    reader = Reader(cold_node, topic, 400, session=True, max_bytes=10_000, max_wait_ms=10)
    started = time.monotonic()
    served = reader.fetch()
    cost = Cost(cold_node)
    for _ in range(10):
        served += reader.fetch()
    # Once per second, a request examines all partitions.
    assert cost["examined"] <= 10 * 100 + 400 * int(time.monotonic() - started)
    while more := reader.fetch():
        served += more
    assert sorted(served) == list(range(400))


def test_a_quiet_partition_does_not_wait_for_the_backlog_of_the_others(cold_node: Node, topic: str) -> None:
    cold_node.create_topic(topic, 400)
    append(cold_node, topic, range(399), KILOBYTE)
    reader = Reader(cold_node, topic, 400, session=True, max_bytes=10_000, max_wait_ms=10)
    reader.fetch()
    append(cold_node, topic, [399], KILOBYTE)
    assert 399 in reader.fetch()


def test_a_session_learns_of_a_purge_before_the_partition_has_its_turn(cold_node: Node, topic: str) -> None:
    cold_node.create_topic(topic, 400)
    append(cold_node, topic, range(400), KILOBYTE)
    reader = Reader(cold_node, topic, 400, session=True, max_bytes=10_000, max_wait_ms=10)
    reader.fetch()
    reader.fetch()
    purge = delete_request(topic, 1, 30_000)
    purge.topics[0].partitions[0].partition_index = 399
    assert cold_node.request(purge, 2).topics[0].partitions[0].low_watermark == 1
    cold_node.create_topic("other")
    request = fetch_request(topic, {}, session_id=reader.id, session_epoch=reader.epoch, **reader.fields)
    failed = [each.partition_index for each in fetched(cold_node.request(request, 12)) if each.error_code]
    assert failed == [399]


def test_the_batches_before_a_corrupt_one_are_returned(cold_node: Node, topic: str) -> None:
    cold_node.create_topic(topic)
    values = [random.Random(number).randbytes(1_000) for number in range(8)]
    append(cold_node, topic, [0], *values)
    cold_node.stop()
    corrupt_value(cold_node, values[5])
    cold_node.start()
    request = fetch_request(topic, {0: 0}, min_bytes=MEGABYTE, max_wait_ms=10_000)
    assert values_of(fetched(cold_node.request(request, 12))[0])[:5] == values[:5]


@pytest.mark.parametrize("session", [False, True])
def test_the_partitions_of_the_next_turn_are_read_ahead_and_not_again(cold_node: Node, topic: str, session: bool) -> None:
    cold_node.create_topic(topic, 60)
    values = [bytes([number]) * 30_000 for number in range(6)]
    append(cold_node, topic, range(60), *values)
    evict(cold_node)
    reader, cost = Reader(cold_node, topic, 60, session=session, max_bytes=2 * MEGABYTE), Cost(cold_node)
    reader.fetch()
    wait_for(lambda: cost["tasks"] > cost["disk_reads"], "reading ahead")
    while reader.fetch():
        pass
    assert reader.values == [values] * 60
    assert cost["tasks"] <= 80


@pytest.mark.parametrize("limits", [{"partition_max_bytes": 10_000}, {"max_bytes": 10_000}])
def test_partitions_that_wake_up_do_not_starve_a_batch_above_the_limits(node: Node, topic: str, limits: dict[str, int]) -> None:
    node.create_topic(topic, 40)
    reader = Reader(node, topic, 40, session=True, **limits)
    reader.fetch()
    reader.fetch()
    for index in range(1, 5):
        append(node, topic, [index], b"small")
        if index == 1:
            append(node, topic, [0], bytes(20_000))
        reader.fetch()
    assert reader.values[:3] == [[bytes(20_000)], [b"small"], [b"small"]]


def test_partitions_that_wake_up_do_not_starve_a_backlog(node: Node, topic: str) -> None:
    node.create_topic(topic, 100)
    append(node, topic, range(5), bytes(9_000))
    reader = Reader(node, topic, 100, session=True, max_bytes=10_000, max_wait_ms=10)
    reader.fetch()
    for first in range(5, 35, 3):  # more than a response holds
        append(node, topic, range(first, first + 3), bytes(4_000))
        reader.fetch()
    assert reader.values[:5] == [[bytes(9_000)]] * 5


def test_a_batch_above_its_partitions_limit_is_not_read_for_every_response(cold_node: Node, topic: str) -> None:
    cold_node.create_topic(topic, 50)
    append(cold_node, topic, range(50), bytes(16_000))
    evict(cold_node)
    reader, cost = Reader(cold_node, topic, 50, session=True, partition_max_bytes=10_000), Cost(cold_node)
    assert [len(reader.fetch()) for _ in range(50)] == [1] * 50
    assert reader.values == [[bytes(16_000)]] * 50
    # One read finds the size of each batch, and then each of the two loops reads one for each response.
    assert cost["disk_reads"] <= 50 + 2 * 50


def test_an_unreadable_partition_does_not_hide_a_batch_above_the_limit(start_node: Callable[..., Node], topic: str) -> None:
    node = start_node("--cores", "1")
    node.create_topic(topic, 2)
    append(node, topic, [0], KILOBYTE)
    disk = FaultyDisk(node, node.data)
    node.restart()
    append(node, topic, [1], bytes(16_000))
    assert fetched(node.request(fetch_request(topic, {1: 0}, partition_max_bytes=10_000), 12))[0].records
    disk.fail_reads()
    unreadable, large = fetched(node.request(fetch_request(topic, {0: 0, 1: 0}, partition_max_bytes=10_000), 12))
    node.kill()  # Its storage has stopped, so it could not exit cleanly.
    assert unreadable.error_code != 0
    assert values_of(large) == [bytes(16_000)]
