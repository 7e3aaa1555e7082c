"""Producers store each record once while the mains of their partitions move."""

import contextlib
import os
import signal
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import pytest
from confluent_kafka import KafkaError, Producer
from kafka.protocol.metadata import MetadataRequest

from support.nodes import Cluster, Node
from support.raw import record_batch, records_of
from support.records import PRODUCE_VERSION, fetch, new_producer, on_main, produce, produce_request, produced
from support.waiting import PATIENCE_S, wait_for

MAX_IN_FLIGHT = 50
NOT_LEADER, OUT_OF_ORDER = KafkaError.NOT_LEADER_FOR_PARTITION, KafkaError.OUT_OF_ORDER_SEQUENCE_NUMBER


def move_main(cluster: Cluster, topic: str) -> Node:
    target = cluster[cluster.main_of(topic).id % len(cluster.nodes) + 1]
    wait_for(lambda: target.try_cli("cluster", "elect", topic, "0", "--to", str(target.id)).returncode == 0)
    return target


def stored_values(cluster: Cluster, topic: str, count: int) -> list[bytes]:
    """Returns the values of the first `count` records or more."""
    values: list[bytes] = []

    def read_more() -> bool:
        result = on_main(cluster, topic, lambda main: fetch(main, topic, len(values)))
        values.extend(record.value for record in records_of(result.records))
        return len(values) >= count

    wait_for(read_more, "the acknowledged records")
    return values


@contextlib.contextmanager
def busy_producer(cluster: Cluster, topic: str, options: dict[str, Any]) -> Iterator[Callable[[], None]]:
    """Keeps batches in flight, and finally checks that each record is stored only at its acknowledged offset.

    Yields a function that waits until a record that was sent after its call has been acknowledged.
    """
    reports: list[Any] = []
    producer = Producer({"bootstrap.servers": cluster.kafka, "linger.ms": 0, "batch.num.messages": 5, **options})
    stop = threading.Event()

    def send() -> None:
        sent = 0
        while not stop.is_set():
            while sent - len(reports) < MAX_IN_FLIGHT:
                producer.produce(topic, b"%d" % sent, on_delivery=lambda _, message: reports.append(message))
                sent += 1
            producer.poll(0.01)

    def wait_for_progress() -> None:
        wanted = len(reports) + MAX_IN_FLIGHT
        wait_for(lambda: len(reports) > wanted, "acknowledgements")

    with ThreadPoolExecutor() as pool:
        sending = pool.submit(send)
        try:
            wait_for_progress()
            yield wait_for_progress
        finally:
            stop.set()
        sending.result()
    assert producer.flush(PATIENCE_S) == 0
    assert not any(message.error() for message in reports)
    values = stored_values(cluster, topic, max(message.offset() for message in reports) + 1)
    duplicates = len(values) - len(set(values))
    assert duplicates == 0
    assert all(values[message.offset()] == message.value() for message in reports)


@pytest.mark.parametrize("options", [{}, {"acks": 1}, {"enable.idempotence": True}], ids=str)
def test_an_election_duplicates_nothing(cluster: Cluster, topic: str, options: dict[str, Any]) -> None:
    cluster.create_topic(topic)
    with busy_producer(cluster, topic, options) as wait_for_progress:
        for _ in range(6):
            move_main(cluster, topic)
            wait_for_progress()


@pytest.mark.failover
def test_a_drain_that_removes_the_replica_duplicates_nothing(start_cluster: Callable[..., Cluster], topic: str) -> None:
    cluster = start_cluster()
    cluster.create_topic(topic, 1, "--replication-factor", "1")
    with busy_producer(cluster, topic, {}) as wait_for_progress:
        drained = cluster.main_of(topic)
        drained.cli("cluster", "drain", str(drained.id))
        wait_for(lambda: drained.id not in drained.partitions(topic)[0]["replicas"], "the replica to move")
        wait_for_progress()


@pytest.mark.failover
def test_a_former_main_does_not_acknowledge_a_batch_that_its_successor_lacks(
    start_cluster: Callable[..., Cluster], topic: str
) -> None:
    cluster = start_cluster()
    cluster.create_topic(topic)
    on_main(cluster, topic, lambda main: produce(main, topic, record_batch([b"first"])))
    former = cluster.main_of(topic)
    others = [node for node in cluster if node is not former]
    assert former.process
    with former.connect() as connection:
        connection.request(MetadataRequest(topics=[]), 12)
        former.process.send_signal(signal.SIGSTOP)
        try:
            os.waitpid(former.process.pid, os.WUNTRACED)
            connection.send(produce_request(topic, {0: record_batch([b"discarded"])}), PRODUCE_VERSION)
            wait_for(lambda: any(produce(node, topic, record_batch([b"second"])).error_code == 0 for node in others))
        finally:
            former.process.send_signal(signal.SIGCONT)
        (result,) = produced(connection.receive())
    assert result.error_code in (KafkaError.REQUEST_TIMED_OUT, NOT_LEADER)
    assert b"discarded" not in stored_values(cluster, topic, 2)


def test_a_new_main_lets_a_producer_retry_batches_that_arrive_out_of_order(cluster: Cluster, topic: str) -> None:
    cluster.create_topic(topic)
    producer = new_producer(cluster[1])
    batches = [record_batch([b"%d" % number], sequence=number, **producer) for number in range(5)]
    on_main(cluster, topic, lambda main: produce(main, topic, batches[0]))
    successor = move_main(cluster, topic)
    on_main(cluster, topic, lambda main: fetch(main, topic))
    assert produce(successor, topic, batches[2]).error_code == NOT_LEADER
    assert on_main(cluster, topic, lambda main: produce(main, topic, batches[1])).base_offset == 1
    assert on_main(cluster, topic, lambda main: produce(main, topic, batches[2])).base_offset == 2

    def gap_is_reported() -> bool:
        return bool(produce(cluster.main_of(topic), topic, batches[4]).error_code == OUT_OF_ORDER)

    wait_for(gap_is_reported, pause_s=0.5)


def test_a_new_main_does_not_let_a_producers_second_batch_overtake_its_first(cluster: Cluster, topic: str) -> None:
    cluster.create_topic(topic)
    producer = new_producer(cluster[1])
    first, second = (record_batch([b"x"], sequence=number, **producer) for number in range(2))
    successor = move_main(cluster, topic)
    on_main(cluster, topic, lambda main: fetch(main, topic))
    assert produce(successor, topic, second).error_code == NOT_LEADER
    assert on_main(cluster, topic, lambda main: produce(main, topic, first)).base_offset == 0
    assert on_main(cluster, topic, lambda main: produce(main, topic, second)).base_offset == 1


def test_a_gap_after_a_retriable_error_is_retriable_until_it_persists(node: Node, topic: str) -> None:
    producer = new_producer(node)
    with node.connect() as connection:

        def send(sequence: int) -> int:
            request = produce_request(topic, {0: record_batch([b"x"], sequence=sequence, **producer)})
            return int(produced(connection.request(request, PRODUCE_VERSION))[0].error_code)

        assert [send(0), send(1)] == [KafkaError.UNKNOWN_TOPIC_OR_PART] * 2
        node.create_topic(topic)
        assert [send(0), send(2)] == [0, NOT_LEADER]
        wait_for(lambda: send(2) == OUT_OF_ORDER, "the gap to be reported", pause_s=0.5)
