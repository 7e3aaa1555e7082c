"""Transactions as a partition sees them: writes, markers, the stable offset and aborted transactions."""

import re
import select
from collections.abc import Callable
from typing import Any

import confluent_kafka
import kafka
import pytest
from kafka import errors
from kafka.protocol.admin import DescribeProducersRequest
from kafka.protocol.metadata import FindCoordinatorRequest
from kafka.protocol.producer import AddPartitionsToTxnRequest, EndTxnRequest, InitProducerIdRequest

from support.nodes import Cluster, Node
from support.raw import Connection, batches_of, record_batch
from support.records import (
    EARLIEST,
    FETCH_VERSION,
    LATEST,
    MAX_TIMESTAMP,
    delete_records,
    delete_request,
    fetch,
    fetch_request,
    fetched,
    list_offset,
    on_main,
    produce,
    produce_request,
    produced,
)
from support.waiting import PATIENCE_S, wait_for

READ_COMMITTED = 1
INVALID_PRODUCER_EPOCH, INVALID_TXN_STATE, INVALID_PRODUCER_ID_MAPPING, TRANSACTION_ABORTABLE = 47, 48, 49, 120
# COORDINATOR_LOAD_IN_PROGRESS, COORDINATOR_NOT_AVAILABLE, NOT_COORDINATOR and CONCURRENT_TRANSACTIONS.
COORDINATOR_BUSY = {14, 15, 16, 51}


class Writer:
    """A transactional producer for partition 0 of one topic, made of raw requests.

    With `kip_890`, its writes add the partition and each end raises its epoch.
    """

    def __init__(self, servers: Node | Cluster, topic: str, name: str = "a", kip_890: bool = True) -> None:
        self.servers = servers
        self.topic = topic
        self.name = f"{topic}-{name}"
        self.kip_890 = kip_890
        response = self._ask(InitProducerIdRequest(transactional_id=self.name, transaction_timeout_ms=600_000), 4)
        self.id, self.epoch, self.sequence = response.producer_id, response.producer_epoch, 0

    def _ask(self, request: Any, version: int, code: Callable[[Any], int] = lambda each: each.error_code) -> Any:
        def attempt() -> list[Any] | None:
            node = self.servers if isinstance(self.servers, Node) else self.servers.running()
            found = node.request(FindCoordinatorRequest(key=self.name, key_type=1), 2)
            if found.error_code:
                return None
            try:
                with Connection(f"{found.host}:{found.port}") as connection:
                    response = connection.request(request, version)
            except ConnectionError:
                return None
            assert code(response) in {0, *COORDINATOR_BUSY}
            return None if code(response) else [response]

        return wait_for(attempt, f"the coordinator of {self.name}")[0]

    def add_partition(self) -> None:
        request = AddPartitionsToTxnRequest(
            v3_and_below_transactional_id=self.name,
            v3_and_below_producer_id=self.id,
            v3_and_below_producer_epoch=self.epoch,
            v3_and_below_topics=[AddPartitionsToTxnRequest.AddPartitionsToTxnTopic(name=self.topic, partitions=[0])],
        )
        self._ask(
            request, 3, lambda each: each.results_by_topic_v3_and_below[0].results_by_partition[0].partition_error_code
        )

    def batch(self, value: bytes, transactional: bool = True, **options: Any) -> bytes:
        """Returns the next batch."""
        self.sequence += 1
        producer = {"producer_id": self.id, "producer_epoch": self.epoch, "sequence": self.sequence - 1}
        return record_batch([value], transactional=transactional, **producer, **options)

    def request(self, batch: bytes) -> tuple[Any, int]:
        """Returns a Produce request and its version."""
        return produce_request(self.topic, {0: batch}, transactional_id=self.name), 12 if self.kip_890 else 9

    def send(self, node: Node, batch: bytes) -> Any:
        return produced(node.request(*self.request(batch)))[0]

    def write(self, value: bytes, **options: Any) -> int:
        """Stores a record and returns its offset."""
        if not self.kip_890:
            self.add_partition()
        batch = self.batch(value, **options)
        if isinstance(self.servers, Cluster):
            return int(on_main(self.servers, self.topic, lambda node: self.send(node, batch)).base_offset)
        result = self.send(self.servers, batch)
        assert result.error_code == 0, result.error_message
        return int(result.base_offset)

    def end(self, commit: bool) -> None:
        """Ends the transaction, and waits until its marker is in the partition."""
        request = EndTxnRequest(
            transactional_id=self.name, producer_id=self.id, producer_epoch=self.epoch, committed=commit
        )
        response = self._ask(request, 5 if self.kip_890 else 3)
        if self.kip_890:
            self.epoch, self.sequence = response.producer_epoch, 0
        wait_for(lambda: self.id not in open_transactions(self.servers, self.topic), "the marker")


def served(servers: Node | Cluster, topic: str, send: Callable[[Node], Any]) -> Any:
    result = send(servers) if isinstance(servers, Node) else on_main(servers, topic, send)
    assert result.error_code == 0
    return result


def open_transactions(servers: Node | Cluster, topic: str) -> dict[int, int]:
    """Returns the first offset of each producer's open transaction."""
    request = DescribeProducersRequest(
        topics=[DescribeProducersRequest.TopicRequest(name=topic, partition_indexes=[0])]
    )
    result = served(servers, topic, lambda node: node.request(request, 0).topics[0].partitions[0])
    starts = {each.producer_id: each.current_txn_start_offset for each in result.active_producers}
    return {producer: start for producer, start in starts.items() if start >= 0}


def fetch_committed(servers: Node | Cluster, topic: str, offset: int = 0, **fields: Any) -> Any:
    return served(servers, topic, lambda node: fetch(node, topic, offset, isolation_level=READ_COMMITTED, **fields))


def aborted(result: Any) -> list[tuple[int, int]]:
    return [(each.producer_id, each.first_offset) for each in result.aborted_transactions]


def visible(servers: Node | Cluster, topic: str, stable: int, offset: int = 0) -> list[bytes]:
    """Waits for the stable offset, and returns what Kafka's consumer algorithm delivers below it."""
    wait_for(lambda: fetch_committed(servers, topic, offset).last_stable_offset == stable, f"stable offset {stable}")
    values: list[bytes] = []
    while offset < stable:
        result = fetch_committed(servers, topic, offset)
        pending, hidden = aborted(result), set()
        for batch in batches_of(result.records):
            while pending and pending[0][1] <= batch.last_offset:
                hidden.add(pending.pop(0)[0])
            if batch.is_control_batch:
                hidden -= {batch.producer_id for record in batch if record.abort}
            elif not (batch.is_transactional and batch.producer_id in hidden):
                values += [record.value for record in batch]
            offset = batch.last_offset + 1
    assert offset == stable
    return values


def committed_offset_at(node: Node, topic: str, timestamp: int) -> int:
    return int(served(node, topic, lambda _: list_offset(node, topic, timestamp, isolation_level=READ_COMMITTED)).offset)


@pytest.mark.parametrize("kip_890", [True, False])
def test_read_committed_ends_at_the_oldest_open_transaction(node: Node, topic: str, kip_890: bool) -> None:
    node.create_topic(topic)
    first, second = Writer(node, topic, "a", kip_890), Writer(node, topic, "b", kip_890)
    produce(node, topic, record_batch([b"before"], timestamps_ms=[1000]))
    second.write(b"aborted first", timestamps_ms=[2000])
    first.write(b"aborted second", timestamps_ms=[3000])
    produce(node, topic, record_batch([b"between"], timestamps_ms=[4000]))
    assert open_transactions(node, topic) == {second.id: 1, first.id: 2}
    first.end(commit=False)

    assert visible(node, topic, stable=1) == [b"before"]
    assert [committed_offset_at(node, topic, at) for at in (LATEST, EARLIEST, MAX_TIMESTAMP, 1000, 2000)] == [
        1,
        0,
        0,
        0,
        -1,
    ]
    wait_for(lambda: list_offset(node, topic, LATEST).offset == 5, "the marker to be committed")
    assert list_offset(node, topic, 2000).offset == 1
    everything = fetch(node, topic)
    assert (everything.high_watermark, everything.last_stable_offset) == (5, 1)
    assert [batch.is_control_batch for batch in batches_of(everything.records)] == [False] * 4 + [True]
    assert not fetch_committed(node, topic, 3).records

    second.end(commit=False)
    first.write(b"committed")
    first.end(commit=True)
    assert visible(node, topic, stable=8) == [b"before", b"between", b"committed"]
    assert aborted(fetch_committed(node, topic)) == [(second.id, 1), (first.id, 2)]
    assert aborted(fetch_committed(node, topic, 1, partition_max_bytes=1)) == [(second.id, 1)]
    assert aborted(fetch_committed(node, topic, 6)) == []


def test_a_waiting_fetch_returns_when_the_transaction_ends(node: Node, topic: str) -> None:
    node.create_topic(topic)
    writer = Writer(node, topic)
    with node.connect() as connection:
        connection.send(fetch_request(topic, {0: 0}, isolation_level=READ_COMMITTED, max_wait_ms=50_000), FETCH_VERSION)
        writer.write(b"x")
        assert not select.select([connection.socket], [], [], 0.1)[0]
        writer.end(commit=False)
        (result,) = fetched(connection.receive())
    assert (result.last_stable_offset, aborted(result)) == (2, [(writer.id, 0)])


@pytest.mark.parametrize("kip_890", [True, False])
def test_batches_keep_their_order_while_the_coordinator_is_asked(node: Node, topic: str, kip_890: bool) -> None:
    node.create_topic(topic)
    writer = Writer(node, topic, kip_890=kip_890)
    if not kip_890:
        writer.add_partition()
    batches = [writer.batch(b"%d" % index) for index in range(4)]
    with node.connect() as connection:
        for index in [0, 0, 1, 2, 1, 3]:
            connection.send(*writer.request(batches[index]))
        assert [produced(connection.receive())[0].base_offset for _ in range(6)] == [0, 0, 1, 2, 1, 3]
    writer.end(commit=True)
    assert visible(node, topic, stable=5) == [b"0", b"1", b"2", b"3"]


@pytest.mark.parametrize(("kip_890", "code"), [(True, INVALID_PRODUCER_EPOCH), (False, INVALID_TXN_STATE)])
def test_a_late_write_opens_no_transaction(node: Node, topic: str, kip_890: bool, code: int) -> None:
    node.create_topic(topic)
    writer = Writer(node, topic, kip_890=kip_890)
    writer.write(b"in time")
    late = writer.batch(b"late")
    writer.end(commit=False)
    assert writer.send(node, late).error_code == code
    assert visible(node, topic, stable=2) == []
    assert list_offset(node, topic, LATEST).offset == 2


def test_writes_outside_the_transaction_store_nothing(node: Node, topic: str) -> None:
    node.create_topic(topic)
    writer = Writer(node, topic, kip_890=False)
    not_added = writer.batch(b"not added")
    assert writer.send(node, not_added).error_code == INVALID_TXN_STATE
    assert produced(node.request(writer.request(not_added)[0], 11))[0].error_code == TRANSACTION_ABORTABLE
    assert produce(node, topic, not_added, transactional_id=topic).error_code == INVALID_PRODUCER_ID_MAPPING
    writer.sequence = 0
    assert writer.write(b"added") == 0
    assert writer.send(node, writer.batch(b"plain", transactional=False)).error_code == INVALID_TXN_STATE

    writer.sequence = 1
    successor = Writer(node, topic, kip_890=False)
    assert writer.send(node, writer.batch(b"fenced")).error_code == INVALID_PRODUCER_EPOCH
    assert successor.write(b"successor") == 2
    successor.end(commit=True)
    assert visible(node, topic, stable=4) == [b"successor"]


def test_nothing_deletes_an_open_transaction(node: Node, topic: str) -> None:
    node.create_topic(topic)
    writer = Writer(node, topic)
    produce(node, topic, record_batch([b"old"]))
    produce(node, topic, record_batch([b"old"]))
    writer.write(b"open")
    produce(node, topic, record_batch([b"later"]))
    assert delete_records(node, topic, 3, timeout_ms=100).error_code == errors.OffsetOutOfRangeError.errno
    assert list_offset(node, topic, EARLIEST).offset == 0
    node.cli("retention", "set", topic, "--retention", "1s")
    wait_for(lambda: list_offset(node, topic, EARLIEST).offset > 0, "retention")
    assert delete_records(node, topic, -1, timeout_ms=100).low_watermark == 2
    node.cli("topic", "purge", topic, "--yes", "--before", "offset:3")
    assert list_offset(node, topic, EARLIEST).offset == 2
    assert open_transactions(node, topic) == {writer.id: 2}
    writer.end(commit=False)
    wait_for(lambda: list_offset(node, topic, EARLIEST).offset == 5, "retention to pass the transaction")


@pytest.mark.parametrize("offset", [1, -1])
def test_a_deletion_waits_for_the_marker(node: Node, topic: str, offset: int) -> None:
    node.create_topic(topic)
    writer = Writer(node, topic)
    writer.write(b"x")
    with node.connect() as connection:
        connection.send(delete_request(topic, offset, timeout_ms=30_000), 2)
        assert not select.select([connection.socket], [], [], 0.1)[0]
        writer.end(commit=True)
        result = connection.receive().topics[0].partitions[0]
    assert (result.error_code, result.low_watermark) == (0, 1)


def test_transactions_survive_restarts_and_end_on_a_full_disk(start_node: Callable[..., Node], topic: str) -> None:
    node = start_node()
    node.create_topic(topic)
    first, second = Writer(node, topic, "a"), Writer(node, topic, "b", kip_890=False)
    first.write(b"aborted")
    second.write(b"committed 1")
    first.end(commit=False)
    node.stop()  # which writes a snapshot
    node.start()
    assert open_transactions(node, topic) == {second.id: 1}
    repeated = second.batch(b"committed 2")
    assert second.send(node, repeated).base_offset == 3
    first.write(b"aborted on a full disk")

    node.options += ["--min-free-bytes", "100TiB"]
    node.restart()
    assert open_transactions(node, topic) == {second.id: 1, first.id: 4}
    assert second.send(node, repeated).base_offset == 3
    assert produce(node, topic, record_batch([b"no room"])).error_code == errors.KafkaStorageError.errno
    second.end(commit=True)
    first.end(commit=False)
    assert visible(node, topic, stable=7) == [b"committed 1", b"committed 2"]


def test_real_clients_read_only_committed_records(node: Node, topic: str) -> None:
    node.create_topic(topic, 2)
    producer = confluent_kafka.Producer({"bootstrap.servers": node.kafka, "transactional.id": topic})
    producer.init_transactions(PATIENCE_S)
    producer.list_topics(topic, PATIENCE_S)
    for number in range(6):
        producer.begin_transaction()
        for partition in (0, 1):
            producer.produce(topic, b"%d" % number, partition=partition)
        producer.flush(PATIENCE_S)
        (producer.commit_transaction if number % 2 else producer.abort_transaction)(PATIENCE_S)

    consumer = confluent_kafka.Consumer({"bootstrap.servers": node.kafka, "group.id": topic})
    consumer.assign([confluent_kafka.TopicPartition(topic, 0, 0)])
    assert [message.value() for message in consumer.consume(3, PATIENCE_S)] == [b"1", b"3", b"5"]
    consumer.close()
    other = kafka.KafkaConsumer(
        bootstrap_servers=node.kafka, isolation_level="read_committed", consumer_timeout_ms=int(PATIENCE_S * 1000)
    )
    other.assign([kafka.TopicPartition(topic, 1)])
    other.seek(kafka.TopicPartition(topic, 1), 0)
    assert [next(other).value for _ in range(3)] == [b"1", b"3", b"5"]
    other.close()


@pytest.mark.failover
def test_a_replica_that_caught_up_from_a_trimmed_log_takes_over(cluster: Cluster, topic: str) -> None:
    cluster.create_topic(topic)
    first, second = Writer(cluster, topic, "a"), Writer(cluster, topic, "b", kip_890=False)
    main = cluster.main_of(topic)
    follower = next(each for each in cluster if each is not main)
    first.write(b"deleted")
    follower.stop()
    first.end(commit=True)
    first.write(b"aborted, deleted")
    first.write(b"aborted")
    second.write(b"before the failover")
    first.end(commit=False)
    assert on_main(cluster, topic, lambda node: delete_records(node, topic, 3, timeout_ms=100)).low_watermark == 3

    follower.start()
    cluster.settle()
    cluster.elect(topic, follower)
    assert open_transactions(cluster, topic) == {second.id: 4}
    assert visible(cluster, topic, stable=4, offset=3) == []
    second.write(b"after the failover")

    follower.kill()
    second.end(commit=True)
    assert visible(cluster, topic, stable=8, offset=3) == [b"before the failover", b"after the failover"]


@pytest.mark.failover
def test_no_transaction_hangs_if_an_unclean_election_loses_its_marker(cluster: Cluster, topic: str) -> None:
    cluster.create_topic(topic, 1, "--replication-factor", "2")
    cluster.running().cli("topic", "settings", topic, "--set", "min-in-sync=1")
    committed, forgotten, continued = (Writer(cluster, topic, name, kip_890=False) for name in "abc")
    main = cluster.main_of(topic)
    (follower,) = (cluster[each] for each in main.partitions(topic)[0]["replicas"] if each != main.id)
    committed.write(b"committed")
    forgotten.write(b"aborted")
    continued.write(b"aborted before the next transaction")
    follower.stop()
    committed.end(commit=True)
    forgotten.end(commit=False)
    continued.end(commit=False)
    continued.add_partition()  # which waits for the previous marker
    assert visible(cluster, topic, stable=6) == [b"committed"]

    main.kill()
    follower.start()
    elect = ("cluster", "elect", topic, "0", "--to", str(follower.id), "--accept-data-loss")
    wait_for(lambda: follower.try_cli(*elect).returncode == 0, "the unclean election")
    continued.write(b"next transaction")
    continued.end(commit=True)
    assert visible(cluster, topic, stable=8) == [b"committed", b"next transaction"]

    # The former main truncates its markers, and their rows with them.
    cluster.start()
    follower.kill()
    assert visible(cluster, topic, stable=8) == [b"committed", b"next transaction"]


def test_a_lost_abort_marker_hides_no_committed_transaction(start_node: Callable[..., Node]) -> None:
    node = start_node()
    node.create_topic("t", 1)
    writer = Writer(node, "t")
    writer.write(b"aborted")
    writer.end(commit=False)
    writer.write(b"committed")
    writer.end(commit=True)
    node.stop()
    # In a stored header, the producer id is 32 bytes after the end of the base offset.
    marker = re.escape((1).to_bytes(8, "little")) + b".{32}" + re.escape(writer.id.to_bytes(8, "little"))
    for segment in (node.data / "segments").iterdir():
        segment.write_bytes(re.sub(marker, lambda found: bytes(len(found[0])), segment.read_bytes(), flags=re.DOTALL))
    node.start()
    wait_for(lambda: fetch(node, "t", 1).error_code == 0 and node.partitions("t")[0]["lost"] == 1, "the loss")
    assert visible(node, "t", stable=4) == [b"committed"]
