"""librdkafka with default options keeps working after a broker has left, such as the coordinator of its group."""

import os
import signal
import sys
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient
from kafka.protocol.admin import ListGroupsRequest
from kafka.protocol.metadata import ApiVersionsRequest, FindCoordinatorRequest, MetadataRequest

from support.clients import Clients, Process
from support.coordinator import committed_offsets, find_coordinator
from support.nodes import Cluster, Node
from support.waiting import PATIENCE_S, wait_for
from transactions_test import read_committed

PARTITIONS = 3


class Application:
    """Writes a number to every partition, and commits it as the group's offset in the same transaction."""

    def __init__(self, servers: str, topic: str, group: str, transactional_id: str) -> None:
        self.commits = 0
        self.producer = Producer({"bootstrap.servers": servers, "transactional.id": transactional_id})
        self.producer.init_transactions(PATIENCE_S)
        self._topic = topic
        self._group = group
        consumer = Consumer({"bootstrap.servers": servers, "group.id": group})
        self._member = consumer.consumer_group_metadata()
        consumer.close()

    def transact(self, before_commit: Callable[[], object] = lambda: None, flushes: bool = True) -> None:
        try:
            self.producer.begin_transaction()
            for partition in range(PARTITIONS):
                self.producer.produce(self._topic, b"%d" % self.commits, partition=partition)
            if flushes:
                self.producer.flush(PATIENCE_S)
            offsets = [TopicPartition(self._topic, 0, self.commits + 1)]
            self.producer.send_offsets_to_transaction(offsets, self._member, PATIENCE_S)
            before_commit()
            self.producer.commit_transaction(PATIENCE_S)
            self.commits += 1
        except KafkaException as error:
            if not error.args[0].txn_requires_abort():
                raise
            self.producer.abort_transaction(PATIENCE_S)

    def check_results(self, node: Node) -> None:
        numbers = [b"%d" % number for number in range(self.commits)]
        assert read_committed(node, self._topic, PARTITIONS) == numbers * PARTITIONS
        assert committed_offsets(node, self._group) == {0: self.commits}


def listed_brokers(node: Node, *topics: str, software: str = "librdkafka") -> set[int]:
    request = MetadataRequest(topics=[MetadataRequest.MetadataRequestTopic(name=name) for name in topics])
    with node.connect() as connection:
        connection.request(ApiVersionsRequest(client_software_name=software, client_software_version="1.0"), 3)
        return {broker.node_id for broker in connection.request(request, 12).brokers}


def wait_until_safe_to_stop(node: Node) -> None:
    wait_for(lambda: node.try_cli("cluster", "safe-to-stop", str(node.id)).returncode == 0, "safe-to-stop")


@pytest.mark.failover
def test_a_busy_application_survives_a_rolling_restart(
    start_cluster: Callable[..., Cluster], topic: str, group: str
) -> None:
    cluster = start_cluster()
    cluster.create_topic(topic, PARTITIONS)
    application = Application(cluster.kafka, topic, group, topic)
    stop = threading.Event()

    def run() -> None:
        while not stop.is_set():
            application.transact()

    def wait_for_commits() -> None:
        wanted = application.commits + 2
        wait_for(lambda: running.done() or application.commits >= wanted, "commits")

    with ThreadPoolExecutor() as pool:
        running = pool.submit(run)
        try:
            wait_for_commits()
            for node in cluster:
                wait_until_safe_to_stop(node)
                node.stop()
                wait_for_commits()
                cluster.start()
        finally:
            stop.set()
        running.result()
    application.check_results(cluster.running())


# Without a flush, AddPartitionsToTxn follows AddOffsetsToTxn.
@pytest.mark.failover
@pytest.mark.parametrize("flushes", [True, False])
def test_an_idle_application_and_admin_clients_survive_a_coordinator_that_never_returns(
    start_cluster: Callable[..., Cluster], clients: Clients, topic: str, group: str, flushes: bool
) -> None:
    list_groups = [*clients.java, "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand", "--list"]
    cluster = start_cluster()
    cluster.create_topic(topic, PARTITIONS)
    lost = cluster[find_coordinator(cluster[1], group).node_id]
    # A connection to a new transaction coordinator would also make librdkafka look for the group's.
    transactional_id = next(
        name
        for name in (f"{topic}-{number}" for number in range(100))
        if cluster[1].request(FindCoordinatorRequest(key=name, key_type=1), 2).node_id != lost.id
    )
    application = Application(cluster.kafka, topic, group, transactional_id)
    application.transact()
    cluster.settle()
    earlier_admin = AdminClient({"bootstrap.servers": cluster.kafka})
    assert not earlier_admin.list_consumer_groups(request_timeout=PATIENCE_S).result().errors
    lost.kill()

    survivor = cluster.running()
    wait_for(lambda: lost.id not in listed_brokers(survivor), "the failover")
    wait_for(lambda: lost.id not in listed_brokers(survivor, topic), "the end of the lingering")
    assert committed_offsets(survivor, group) == {0: 1}
    with Process([*list_groups, "--bootstrap-server", survivor.kafka]) as java:
        assert (java.wait(), java.output().split()) == (0, [group])
    admin = AdminClient({"bootstrap.servers": survivor.kafka})
    assert lost.id not in admin.list_topics(topic, PATIENCE_S).brokers
    listing = admin.list_consumer_groups(request_timeout=PATIENCE_S).result()
    assert ([each.group_id for each in listing.valid], listing.errors) == ([group], [])
    wait_for(lambda: not earlier_admin.list_consumer_groups(request_timeout=2).result().errors, "new metadata")

    wait_for(lambda: lost.id not in application.producer.list_topics(topic, PATIENCE_S).brokers, pause_s=0.5)
    application.transact(flushes=flushes)
    assert application.commits == 2
    application.check_results(survivor)


@pytest.mark.failover
def test_an_admin_client_reconnects_if_its_metadata_came_from_the_failed_broker(
    start_cluster: Callable[..., Cluster],
) -> None:
    cluster = start_cluster()
    cluster.settle()
    with cluster[1].connect() as connection:
        connection.request(ApiVersionsRequest(client_software_name="librdkafka", client_software_version="1.0"), 3)
        assert connection.request(ListGroupsRequest(), 2).error_code == 0
        cluster[3].kill()
        assert connection.is_closed_by_server()


@pytest.mark.failover
def test_an_admin_client_reconnects_if_it_saw_a_lingering_broker(
    start_cluster: Callable[..., Cluster], topic: str
) -> None:
    cluster = start_cluster()
    cluster.create_topic(topic)
    cluster[3].kill()
    wait_for(lambda: cluster[3].id not in listed_brokers(cluster[1]), "the failover")
    with cluster[1].connect() as connection:
        connection.request(ApiVersionsRequest(client_software_name="librdkafka", client_software_version="1.0"), 3)
        request = MetadataRequest(topics=[MetadataRequest.MetadataRequestTopic(name=topic)])
        assert cluster[3].id in {broker.node_id for broker in connection.request(request, 12).brokers}
        assert connection.is_closed_by_server()


# librdkafka can deadlock if one response removes a broker and moves the partitions that it was validating there.
@pytest.mark.failover
def test_consumers_that_validate_their_positions_survive_the_leader(
    start_cluster: Callable[..., Cluster], topic: str
) -> None:
    partitions, consumers = 90, 16
    cluster = start_cluster("--failure-timeout-ms", "6000")
    cluster.create_topic(topic, partitions)
    with Producer({"bootstrap.servers": cluster.kafka}) as producer:
        for partition in range(partitions):
            producer.produce(topic, b"record", partition=partition)
        assert producer.flush(PATIENCE_S) == 0
    script = Path(__file__).parent / "support/validating_consumers.py"
    os.kill(cluster[3].pid, signal.SIGSTOP)
    with Process([sys.executable, script, cluster[1].kafka, topic, str(partitions), str(consumers)]) as application:
        wait_for(lambda: "validating" in application.output(), "the validation")
        cluster[3].kill()
        assert application.wait() == 0


@pytest.mark.failover
@pytest.mark.parametrize("leave", [Node.stop, Node.kill])
def test_only_librdkafka_sees_a_broker_that_has_just_left(
    start_cluster: Callable[..., Cluster], topic: str, leave: Callable[[Node], None]
) -> None:
    cluster = start_cluster()
    cluster.create_topic(topic)
    survivor, leaving = cluster[1], cluster[3]
    with ThreadPoolExecutor() as pool:
        stopped = pool.submit(leave, leaving)
        wait_for(lambda: leaving.id not in listed_brokers(survivor, topic, software="sarama"), "the failover")
        assert leaving.id in listed_brokers(survivor, topic)
        stopped.result()
    wait_for(lambda: leaving.id not in listed_brokers(survivor, topic))


@pytest.mark.failover
def test_a_producer_leaves_a_silent_broker_before_its_requests_time_out(
    start_cluster: Callable[..., Cluster], topic: str
) -> None:
    cluster = start_cluster()
    cluster.create_topic(topic, PARTITIONS)
    silent = cluster.main_of(topic)
    timeouts = {"socket.timeout.ms": 300_000, "request.timeout.ms": 300_000}
    producer = Producer({"bootstrap.servers": cluster.kafka, "enable.idempotence": True, **timeouts})
    outcomes: list[list[object]] = [[] for _ in range(PARTITIONS)]
    sent = [0] * PARTITIONS

    # librdkafka requests metadata from the broker that it has used last, so the traffic must continue.
    def is_written(count: int) -> bool:
        for partition, reports in enumerate(outcomes):
            if partition > 0 or sent[0] < count:
                sent[partition] += 1
                producer.produce(topic, b"x", partition=partition, on_delivery=lambda e, _, to=reports: to.append(e))
        producer.poll(0)
        return len(outcomes[0]) == count and all(outcomes)

    wait_for(lambda: is_written(1), "the first records", pause_s=0.2)
    os.kill(silent.pid, signal.SIGSTOP)
    try:
        wait_for(lambda: is_written(2), "the record for the silent broker", pause_s=0.2)
        assert producer.flush(PATIENCE_S) == 0
    finally:
        os.kill(silent.pid, signal.SIGCONT)
    assert outcomes == [[None] * count for count in sent]


def test_an_application_survives_the_restart_of_a_single_node(
    start_node: Callable[..., Node], topic: str, group: str
) -> None:
    node = start_node()
    node.create_topic(topic, PARTITIONS)
    application = Application(node.kafka, topic, group, topic)
    application.transact()
    node.restart()
    application.transact()
    assert application.commits == 2
    application.check_results(node)


def test_a_slow_transaction_commits_after_its_connection_was_closed(
    start_node: Callable[..., Node], topic: str, group: str
) -> None:
    node = start_node()
    node.create_topic(topic, PARTITIONS)
    application = Application(node.kafka, topic, group, topic)
    application.transact(lambda: wait_for(lambda: "former group coordinator" in node.log(), "the disconnect"))
    assert application.commits == 1
    application.check_results(node)
