"""Fetch, ListOffsets, OffsetForLeaderEpoch, DeleteRecords and DescribeLogDirs."""

import random
import re
import select
import signal
import time
from collections.abc import Callable, Iterator
from typing import Any

import confluent_kafka
import pytest
from kafka import errors
from kafka.protocol.admin import DescribeLogDirsRequest
from kafka.protocol.consumer import OffsetForLeaderEpochRequest

from support.corruption import corrupt_value
from support.nodes import Cluster, Node
from support.raw import Connection, batches_of, record_batch, records_of
from support.records import (
    EARLIEST,
    FETCH_VERSION,
    LATEST,
    MAX_TIMESTAMP,
    MEGABYTE,
    delete_records,
    fetch,
    fetch_request,
    fetched,
    list_offset,
    on_main,
    produce,
    topic_metadata,
    values_of,
)
from support.servers import Servers
from support.waiting import PATIENCE_S, wait_for

# A fetch with this wait fails its test if it is not ended early.
FOREVER_MS = 600_000
OUT_OF_RANGE = errors.OffsetOutOfRangeError.errno
NOT_LEADER = errors.NotLeaderForPartitionError.errno


@pytest.fixture(scope="module")
def cold_node(module_servers: Servers) -> Node:
    """A node with three event loops and a cache so small that evict() empties it."""
    node = module_servers.start_node("--cores", "3", "--tail-cache-bytes", str(MEGABYTE))
    node.create_topic("filler", 3)
    return node


def evict(node: Node) -> None:
    """Makes the cold node read all earlier batches from its disk."""
    if "--tail-cache-bytes" in node.options:
        for partition in [0, 1, 2] * 2:
            assert produce(node, "filler", record_batch([bytes(MEGABYTE // 5)]), partition).error_code == 0


@pytest.fixture(params=["node", "cold_node"])
def any_node(request: pytest.FixtureRequest) -> Node:
    node: Node = request.getfixturevalue(request.param)
    return node


@pytest.fixture
def connection(node: Node) -> Iterator[Connection]:
    with node.connect() as opened:
        opened.socket.settimeout(PATIENCE_S / 2)
        yield opened


def is_waiting(connection: Connection) -> bool:
    return not select.select([connection.socket], [], [], 0.2)[0]


def epoch_request(topic: str, epoch: int, current: int = -1) -> Any:
    wanted = OffsetForLeaderEpochRequest.OffsetForLeaderTopic
    partitions = [wanted.OffsetForLeaderPartition(partition=0, leader_epoch=epoch, current_leader_epoch=current)]
    return OffsetForLeaderEpochRequest(replica_id=-1, topics=[wanted(topic=topic, partitions=partitions)])


def end_of_epoch(node: Node, topic: str, epoch: int, current: int = -1) -> tuple[int, int, int]:
    result = node.request(epoch_request(topic, epoch, current), 4).topics[0].partitions[0]
    return result.error_code, result.leader_epoch, result.end_offset


@pytest.mark.basic
def test_every_version_returns_the_batch_that_holds_the_offset(any_node: Node, topic: str) -> None:
    any_node.create_topic(topic)
    for values in [b"a"], [b"b", b"c"], [b"d"]:
        produce(any_node, topic, record_batch(values))
    evict(any_node)
    topic_id = topic_metadata(any_node, topic).topic_id
    for version in range(4, 19):
        request = fetch_request(topic_id if version >= 13 else topic, {0: 2}, isolation_level=version % 2)
        (result,) = fetched(any_node.request(request, version))
        assert values_of(result) == [b"b", b"c", b"d"]
        assert (result.high_watermark, result.last_stable_offset) == (4, 4)
        assert result.aborted_transactions == ([] if version % 2 else None)


def test_an_invalid_position_is_reported_without_waiting(node: Node, connection: Connection, topic: str) -> None:
    node.create_topic(topic, 3)
    request = fetch_request(topic, {0: 0, 1: 1, 2: -1, 3: 0}, max_wait_ms=FOREVER_MS)
    results = fetched(connection.request(request, FETCH_VERSION))
    unknown = errors.UnknownTopicOrPartitionError.errno
    assert [each.error_code for each in results] == [0, OUT_OF_RANGE, OUT_OF_RANGE, unknown]
    request = fetch_request(topic + "-missing", {0: 0}, max_wait_ms=FOREVER_MS)
    assert fetched(connection.request(request, FETCH_VERSION))[0].error_code == unknown


def test_a_fetch_gets_a_session_only_if_it_asks_for_one(node: Node, topic: str) -> None:
    node.create_topic(topic)
    for epoch in (-1, 0):
        response = node.request(fetch_request(topic, {0: 0}, session_epoch=epoch), FETCH_VERSION)
        assert (response.error_code, response.session_id != 0, len(fetched(response))) == (0, epoch == 0, 1)
    response = node.request(fetch_request(topic, {0: 0}, session_id=7, session_epoch=1), FETCH_VERSION)
    assert response.error_code == errors.FetchSessionIdNotFoundError.errno


def test_a_fetch_waits_for_min_bytes_from_all_partitions(any_node: Node, topic: str) -> None:
    any_node.create_topic(topic, 3)
    value = b"x" * 1000
    produce(any_node, topic, record_batch([value]), 0)
    evict(any_node)
    with any_node.connect() as connection:
        connection.socket.settimeout(PATIENCE_S / 2)
        request = fetch_request(topic, {0: 0, 1: 0, 2: 0}, min_bytes=4000, max_wait_ms=FOREVER_MS)
        connection.send(request, FETCH_VERSION)
        for partition in 1, 0, 2:
            assert is_waiting(connection)
            produce(any_node, topic, record_batch([value]), partition)
        results = fetched(connection.receive())
    assert [(len(values_of(each)), each.high_watermark) for each in results] == [(2, 2), (1, 1), (1, 1)]


def test_a_fetch_returns_what_it_has_after_max_wait(node: Node, topic: str) -> None:
    node.create_topic(topic)
    assert values_of(fetch(node, topic, max_wait_ms=20)) == []
    produce(node, topic, record_batch([b"x"]))
    assert values_of(fetch(node, topic, min_bytes=MEGABYTE, max_wait_ms=20)) == [b"x"]


def test_an_abandoned_fetch_does_not_affect_the_next_one(node: Node, connection: Connection, topic: str) -> None:
    node.create_topic(topic, 2)
    request = fetch_request(topic, {0: 0, 1: 0}, max_wait_ms=FOREVER_MS)
    for _ in range(20):
        with node.connect() as abandoned:
            abandoned.send(request, FETCH_VERSION)
    connection.send(request, FETCH_VERSION)
    assert is_waiting(connection)
    produce(node, topic, record_batch([b"x"]), 1)
    assert [values_of(each) for each in fetched(connection.receive())] == [[], [b"x"]]


def test_byte_limits_hold_except_for_the_first_batch(any_node: Node, topic: str) -> None:
    any_node.create_topic(topic, 3)
    batch = record_batch([b"x" * 10_000])
    for partition in [0, 1, 2] * 3:
        produce(any_node, topic, batch, partition)
    evict(any_node)

    def batch_counts(offsets: dict[int, int], **limits: Any) -> list[int]:
        # A partition that has more than fits ends the wait for min_bytes.
        request = fetch_request(topic, offsets, min_bytes=MEGABYTE, max_wait_ms=FOREVER_MS, **limits)
        return [len(values_of(each)) for each in fetched(any_node.request(request, FETCH_VERSION))]

    everything = {2: 0, 0: 0, 1: 0}
    assert batch_counts(everything, partition_max_bytes=25_000) == [2, 2, 2]
    assert batch_counts(everything, partition_max_bytes=25_000, max_bytes=35_000)[0] == 2
    assert sum(batch_counts(everything, partition_max_bytes=25_000, max_bytes=35_000)) == 3
    for limits in {"partition_max_bytes": 0}, {"partition_max_bytes": 100}, {"max_bytes": 0}, {"max_bytes": 100}:
        assert batch_counts(everything, **limits) == [1, 0, 0]
        assert batch_counts({0: 3, 1: 0, 2: 0}, **limits) == [0, 1, 0]


def test_deleting_a_topic_ends_its_fetches_and_retires_its_id(node: Node, connection: Connection, topic: str) -> None:
    node.create_topic(topic)
    old_id = topic_metadata(node, topic).topic_id
    connection.send(fetch_request(topic, {0: 0}, max_wait_ms=FOREVER_MS), FETCH_VERSION)
    assert is_waiting(connection)
    node.cli("topic", "delete", topic)
    assert fetched(connection.receive())[0].error_code == errors.UnknownTopicOrPartitionError.errno

    node.create_topic(topic)
    assert produce(node, old_id, record_batch([b"old"])).error_code == errors.UnknownTopicIdError.errno
    assert fetch(node, old_id).error_code == errors.UnknownTopicIdError.errno
    new_id = topic_metadata(node, topic).topic_id
    assert produce(node, new_id, record_batch([b"new"])).base_offset == 0
    assert values_of(fetch(node, new_id)) == [b"new"]


def test_a_consumer_reads_large_native_batches_and_delayed_messages(any_node: Node, topic: str) -> None:
    any_node.create_topic(topic)
    values = [b"delayed", *(b"%d" % number * 100_000 for number in range(10))]
    with any_node.client() as client, client.producer(topic, compression="zstd") as producer:
        producer.send(values[0], deliver_at_us=time.time_ns() // 1000 + 3_600_000_000)
        for value in values[1:]:
            producer.send(value)
    evict(any_node)
    assert len(values_of(fetch(any_node, topic, 1, partition_max_bytes=250_000))) == 2

    consumer = confluent_kafka.Consumer({"bootstrap.servers": any_node.kafka, "group.id": topic})
    consumer.assign([confluent_kafka.TopicPartition(topic, 0, 0)])
    assert [message.value() for message in consumer.consume(len(values), PATIENCE_S)] == values
    consumer.close()


def test_traffic_is_counted(node: Node, topic: str) -> None:
    node.create_topic(topic)
    for _ in range(2):
        produce(node, topic, record_batch([b"a", b"b", b"c"]))
    sent_bytes = len(fetch(node, topic, partition_max_bytes=1).records)
    metrics = dict(re.findall(rf"^andyx_topic_(\w+){{.*{topic}.*}} (\d+)$", node.http("GET", "/metrics"), re.M))
    counted = [int(metrics[f"{name}_total"]) for name in ("received_messages", "sent_messages", "sent_bytes")]
    assert counted == [6, 3, sent_bytes]


def test_a_fetch_skips_lost_batches(start_node: Callable[..., Node], topic: str) -> None:
    node = start_node()
    node.create_topic(topic)
    values = [random.Random(number).randbytes(20_000) for number in range(4)]
    for value in values:
        produce(node, topic, record_batch([value]))
    node.stop()
    corrupt_value(node, values[1])
    corrupt_value(node, values[3])
    node.start()

    def batches_at(offset: int) -> list[Any]:
        result = fetch(node, topic, offset, partition_max_bytes=1)
        assert result.error_code in (0, errors.KafkaStorageError.errno)
        return batches_of(result.records)

    (after_the_loss,) = wait_for(lambda: batches_at(1))
    assert [record.value for record in after_the_loss] == [values[2]]
    (final,) = wait_for(lambda: batches_at(3))
    assert (final.next_offset, list(final)) == (4, [])


@pytest.mark.basic
def test_offsets_are_listed_by_position_and_timestamp(node: Node, topic: str) -> None:
    node.create_topic(topic)

    def listed(timestamp: int) -> tuple[int, int]:
        result = list_offset(node, topic, timestamp)
        assert result.error_code == 0
        return result.offset, result.timestamp

    assert [listed(each) for each in (EARLIEST, LATEST, MAX_TIMESTAMP, 0)] == [(0, -1), (0, -1), (-1, -1), (-1, -1)]
    produce(node, topic, record_batch([b"x" * 100] * 3, timestamps_ms=[10, 50, 20], codec="lz4"))
    produce(node, topic, record_batch([b"x"] * 2, timestamps_ms=[30, 40]))
    assert [listed(each) for each in (EARLIEST, LATEST, MAX_TIMESTAMP)] == [(0, -1), (5, -1), (1, 50)]
    assert [listed(each) for each in (0, 11, 50, 51)] == [(0, 10), (1, 50), (1, 50), (-1, -1)]
    delete_records(node, topic, 2)
    assert [listed(each) for each in (EARLIEST, MAX_TIMESTAMP, 0, 25)] == [(2, -1), (4, 40), (2, 20), (3, 30)]


def test_records_are_deleted_at_an_exact_offset_and_stay_deleted(start_node: Callable[..., Node], topic: str) -> None:
    node = start_node()
    node.create_topic(topic)
    produce(node, topic, record_batch([b"a", b"b", b"c"]))
    assert [delete_records(node, topic, offset).error_code for offset in (4, -2)] == [OUT_OF_RANGE] * 2
    assert [delete_records(node, topic, offset).low_watermark for offset in (2, 1)] == [2, 2]
    node.restart()
    assert fetch(node, topic, 1).error_code == OUT_OF_RANGE
    result = fetch(node, topic, 2)
    assert (result.log_start_offset, records_of(result.records)[-1].value) == (2, b"c")
    assert delete_records(node, topic, -1).low_watermark == 3
    assert produce(node, topic, record_batch([b"d"])).log_start_offset == 3
    node.restart()
    assert values_of(fetch(node, topic, 3)) == [b"d"]


def test_records_of_a_compacted_topic_are_deleted_only_if_its_policy_allows_it(node: Node, topic: str) -> None:
    node.create_topic(topic, 1, "--compacted")
    node.cli("produce", topic, "--key", "key", stdin="value\n")
    assert delete_records(node, topic, 1).error_code == errors.PolicyViolationError.errno
    assert values_of(fetch(node, topic)) == [b"value"]
    node.cli("topic", "settings", topic, "--set", "cleanup-policy=compact,delete")
    assert delete_records(node, topic, 1).low_watermark == 1


def test_log_dirs_report_the_size_of_each_replica(node: Node, topic: str) -> None:
    node.create_topic(topic, 2)
    produce(node, topic, record_batch([b"x" * 5000]), 1)
    wanted = [DescribeLogDirsRequest.DescribableLogDirTopic(topic=topic, partitions=[0, 1, 2])]
    for topics in wanted, None:
        (directory,) = node.request(DescribeLogDirsRequest(topics=topics), 4).results
        assert directory.error_code == 0
        assert 0 < directory.usable_bytes <= directory.total_bytes
        (sizes,) = (each.partitions for each in directory.topics if each.name == topic)
        assert [(each.partition_index, each.partition_size // 1000) for each in sizes] == [(0, 0), (1, 5)]


@pytest.mark.failover
def test_a_failover_raises_the_epoch_and_keeps_a_deletion(cluster: Cluster, topic: str) -> None:
    cluster.create_topic(topic)
    on_main(cluster, topic, lambda node: produce(node, topic, record_batch([b"a", b"b", b"c"])))
    main = cluster.main_of(topic)
    follower = next(each for each in cluster if each is not main)
    assert fetch(follower, topic).error_code == list_offset(follower, topic, LATEST).error_code == NOT_LEADER
    old = list_offset(main, topic, LATEST).leader_epoch
    assert delete_records(main, topic, 1).low_watermark == 1

    main.kill()
    earliest = on_main(cluster, topic, lambda node: list_offset(node, topic, EARLIEST))
    assert (earliest.offset, earliest.leader_epoch) == (1, old)
    main = cluster.main_of(topic)
    new = topic_metadata(main, topic).partitions[0].leader_epoch
    assert new > old
    assert end_of_epoch(main, topic, new) == (0, new, 3)
    assert produce(main, topic, record_batch([b"d"])).base_offset == 3
    assert [end_of_epoch(main, topic, epoch, new) for epoch in (0, old, new, new + 1)] == [
        (0, 0, 4),  # no record has epoch 0, so it must not look like a truncation
        (0, old, 3),
        (0, new, 4),
        (0, -1, -1),
    ]
    for epoch, error in (old, errors.FencedLeaderEpochError), (new + 1, errors.UnknownLeaderEpochError):
        assert fetch(main, topic, 3, epoch=epoch).error_code == error.errno
        assert list_offset(main, topic, LATEST, epoch=epoch).error_code == error.errno
        assert end_of_epoch(main, topic, old, epoch)[0] == error.errno
    assert values_of(fetch(main, topic, 3, epoch=new)) == [b"d"]


@pytest.mark.parametrize("is_controller", [False, True])
@pytest.mark.failover
def test_a_deposed_main_does_not_make_consumers_reset_their_position(
    cluster: Cluster, topic: str, is_controller: bool
) -> None:
    controller = cluster.running().cli_json("cluster", "status")["controller"]
    deposed = next(node for node in cluster if (node.id == controller) == is_controller)
    cluster.create_topic(topic)
    if cluster.main_of(topic) is not deposed:
        deposed.cli("cluster", "elect", topic, "0", "--to", str(deposed.id))
    batch = record_batch([b"a", b"b"])
    on_main(cluster, topic, lambda node: produce(node, topic, batch))
    assert deposed.process
    others = [node for node in cluster if node is not deposed]
    epoch = list_offset(deposed, topic, LATEST).leader_epoch
    with deposed.connect() as fetching, deposed.connect() as validating:
        for each in fetching, validating:
            assert fetched(each.request(fetch_request(topic, {0: 0}), FETCH_VERSION))[0].error_code == 0
        deposed.process.send_signal(signal.SIGSTOP)
        try:
            wait_for(lambda: any(produce(node, topic, batch).error_code == 0 for node in others), "a new main")
            fetching.send(fetch_request(topic, {0: 4}), FETCH_VERSION)
            validating.send(epoch_request(topic, epoch + 1), 4)
        finally:
            deposed.process.send_signal(signal.SIGCONT)
        results = [fetched(fetching.receive())[0], validating.receive().topics[0].partitions[0]]
        assert [each.error_code for each in results] == [NOT_LEADER, NOT_LEADER]


def test_a_waiting_fetch_ends_when_the_main_moves(cluster: Cluster, topic: str) -> None:
    cluster.create_topic(topic)
    on_main(cluster, topic, lambda node: fetch(node, topic))
    main = cluster.main_of(topic)
    with main.connect() as connection:
        connection.socket.settimeout(PATIENCE_S / 2)
        connection.send(fetch_request(topic, {0: 0}, max_wait_ms=FOREVER_MS), FETCH_VERSION)
        assert is_waiting(connection)
        main.cli("cluster", "elect", topic, "0", "--to", str(main.id % 3 + 1))
        assert fetched(connection.receive())[0].error_code == NOT_LEADER


def test_small_fetches_of_a_growing_topic_deliver_every_partition_in_order(cold_node: Node, topic: str) -> None:
    partitions, count = 7, 500
    cold_node.create_topic(topic, partitions)
    servers = {"bootstrap.servers": cold_node.kafka}
    limits = {"message.max.bytes": 10_000, "fetch.max.bytes": 30_000, "fetch.min.bytes": 20_000}
    consumer = confluent_kafka.Consumer({**servers, **limits, "group.id": topic, "fetch.wait.max.ms": 10})
    consumer.assign([confluent_kafka.TopicPartition(topic, partition, 0) for partition in range(partitions)])
    producer = confluent_kafka.Producer({**servers, "enable.idempotence": True, "batch.size": 8000})
    values = [b"%1000d" % number for number in range(count)]
    for value in values:
        for partition in range(partitions):
            producer.produce(topic, value, partition=partition)
    assert producer.flush(PATIENCE_S) == 0
    messages = consumer.consume(partitions * count, PATIENCE_S)
    consumer.close()
    for partition in range(partitions):
        assert [message.value() for message in messages if message.partition() == partition] == values


@pytest.mark.parametrize("partition_max_bytes", [1000, MEGABYTE])
def test_a_fetch_reads_more_partitions_from_storage_than_it_may_read_at_once(
    cold_node: Node, topic: str, partition_max_bytes: int
) -> None:
    partitions = range(120)
    cold_node.create_topic(topic, len(partitions))
    for partition in partitions:
        assert produce(cold_node, topic, record_batch([b"%d" % partition]), partition).error_code == 0
    evict(cold_node)
    request = fetch_request(topic, dict.fromkeys(partitions, 0), partition_max_bytes=partition_max_bytes)
    results = fetched(cold_node.request(request, FETCH_VERSION))
    assert [values_of(each) for each in results] == [[b"%d" % partition] for partition in partitions]


def test_a_deactivated_tenant_can_neither_produce_nor_fetch(node: Node, topic: str) -> None:
    path = f"{topic}/p/c/t"
    node.cli("produce", path, stdin="first\n")
    node.cli("tenant", "deactivate", topic)
    assert produce(node, path, record_batch([b"x"])).error_code == errors.PolicyViolationError.errno
    assert fetch(node, path).error_code == errors.TopicAuthorizationFailedError.errno
    node.cli("tenant", "activate", topic)
    assert values_of(fetch(node, path)) == [b"first"]
