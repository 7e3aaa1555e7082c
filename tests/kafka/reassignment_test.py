"""Reassignments, their throttles, and unclean elections."""

import random

import pytest
from confluent_kafka import KafkaError

from support.nodes import Cluster, Node, basic_auth
from support.operating import BROKER, configure, reassign, reassignments
from support.problems import PROBLEMS, await_cleared, await_problem, with_code
from support.raw import record_batch
from support.records import fetch, on_main, produce, topic_metadata, values_of
from support.waiting import wait_for


def await_replicas(node: Node, topic: str, replicas: list[int]) -> None:
    def has_them() -> bool:
        partition = topic_metadata(node, topic).partitions[0]
        return (partition.replica_nodes, sorted(partition.isr_nodes)) == (replicas, sorted(replicas))

    wait_for(has_them, f"the replicas {replicas}")


def place(cluster: Cluster, topic: str, replicas: list[int]) -> None:
    assert reassign(cluster[1], topic, replicas) == 0
    await_replicas(cluster[1], topic, replicas)


def write(cluster: Cluster, topic: str, value: bytes) -> None:
    assert on_main(cluster, topic, lambda main: produce(main, topic, record_batch([value]))).error_code == 0


def test_invalid_reassignments_are_rejected(node: Node, topic: str) -> None:
    node.create_topic(topic)
    for replicas in ([], [1, 1], [9], [-1]):
        assert reassign(node, topic, replicas) == KafkaError.INVALID_REPLICA_ASSIGNMENT
    assert reassign(node, topic, None) == KafkaError.NO_REASSIGNMENT_IN_PROGRESS
    assert reassign(node, topic, [1], partition=1) == KafkaError.UNKNOWN_TOPIC_OR_PART


@pytest.mark.failover
def test_a_partition_keeps_its_records_and_its_own_number_of_replicas(cluster: Cluster, topic: str) -> None:
    cluster.create_topic(topic, 2)
    for replicas in ([2], [3, 1], [2, 1, 3], [3]):
        write(cluster, topic, b"order")
        place(cluster, topic, replicas)
    for node in cluster:
        node.stop()
    cluster.start()
    await_replicas(cluster[1], topic, [3])
    assert len(topic_metadata(cluster[1], topic).partitions[1].replica_nodes) == 3
    assert values_of(on_main(cluster, topic, lambda main: fetch(main, topic))) == [b"order"] * 4
    cluster[1].cli("topic", "alter", topic, "--replication-factor", "3")
    wait_for(lambda: len(topic_metadata(cluster[1], topic).partitions[0].isr_nodes) == 3, "automatic placement")


def test_a_drain_replaces_an_assigned_replica(cluster: Cluster, topic: str) -> None:
    cluster.create_topic(topic)
    place(cluster, topic, [3, 1])
    cluster[1].cli("cluster", "drain", "3")
    await_replicas(cluster[1], topic, [2, 1])
    cluster[1].cli("topic", "alter", topic, "--partitions", "2")
    assert len(topic_metadata(cluster[1], topic).partitions[1].replica_nodes) == 2


@pytest.mark.parametrize(("role", "broker"), [("leader", 1), ("follower", 2)])
def test_a_throttled_reassignment_can_be_cancelled(cluster: Cluster, topic: str, role: str, broker: int) -> None:
    first, free, rate = cluster[1], f"{topic}-free", f"{role}.replication.throttled.rate"
    for name in (topic, free):
        cluster.create_topic(name)
        place(cluster, name, [1])
        for seed in range(30):
            write(cluster, name, random.Random(seed).randbytes(1_000_000))
    assert configure(first, topic, {f"{role}.replication.throttled.replicas": f"0:{broker}" + ",1:1" * 1_000}) == 0
    assert configure(first, str(broker), {rate: 100_000}, BROKER) == 0
    assert reassign(first, topic, [2]) == 0
    for replicas in ([2], [3]):
        place(cluster, free, replicas)
    assert reassignments(first) == [([2], [1])]
    assert reassign(first, topic, None) == 0
    await_replicas(first, topic, [1])
    assert reassign(first, topic, [2]) == 0
    assert configure(first, str(broker), {rate: None}, BROKER) == 0
    await_replicas(first, topic, [2])


@pytest.mark.failover
def test_an_unclean_election_reports_its_loss(cluster: Cluster, topic: str) -> None:
    cluster.create_topic(topic)
    place(cluster, topic, [2, 3])
    assert configure(cluster[1], topic, {"unclean.leader.election.enable": "true"}) == 0
    write(cluster, topic, b"kept")
    cluster[3].stop()
    wait_for(lambda: topic_metadata(cluster[2], topic).partitions[0].isr_nodes == [2])
    write(cluster, topic, b"lost")
    cluster[2].kill()
    cluster[3].start()
    assert wait_for(lambda: values_of(result) if (result := fetch(cluster[3], topic)).records else None) == [b"kept"]
    assert "an unclean election" in cluster[3].log()
    cluster[2].start()
    assert wait_for(lambda: cluster[1].cli_json("cluster", "status").get("discarded"), "the report") == 1
    await_problem(cluster[1], "messages_discarded")

    cluster[1].cli("tenant", "settings", "default", "--set", "authorization=true")
    for tenant in "default", "shop":
        cluster[1].cli("user", "create", f"of-{tenant}", "--admin", tenant, stdin="a long password\n")
    await_problem(cluster[1], "messages_discarded", basic_auth("of-default", "a long password"))
    assert not with_code(cluster[1].http("GET", PROBLEMS, headers=basic_auth("of-shop", "a long password")), "messages_discarded")
    cluster[1].cli("tenant", "settings", "default", "--set", "authorization=false")
    cluster.settle()

    cluster[1].cli("problems", "accept", "messages_discarded")
    await_cleared(cluster[3], "messages_discarded")


@pytest.mark.failover
def test_a_reassignment_waits_for_an_offline_replica_until_that_is_drained(cluster: Cluster, topic: str) -> None:
    first, added, marker = cluster[1], f"{topic}-added", f"{topic}-marker"
    for name in (topic, added, marker):
        cluster.create_topic(name)
    place(cluster, added, [1])
    cluster[3].stop()
    assert reassign(first, topic, [1, 3]) == reassign(first, added, [3]) == 0
    for replicas in ([1], [2]):
        place(cluster, marker, replicas)
    assert reassignments(first) == [([], [2]), ([3], [1])]
    first.cli("cluster", "drain", "3")
    await_replicas(first, topic, [1, 2])
    await_replicas(first, added, [1])
