"""Consumer groups on three nodes, when their coordinator fails or leaves."""

import itertools
import signal
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import pytest
from confluent_kafka import Consumer, KafkaException, TopicPartition
from confluent_kafka.admin import AdminClient
from kafka.protocol.consumer import OffsetFetchRequest

from support.groups import GROUP_TOPIC, NOT_COORDINATOR, RETRIABLE, Member, commit, committed, coordinator_of, fetch_all
from support.nodes import Cluster
from support.waiting import PATIENCE_S, wait_for


@pytest.mark.failover
def test_no_confirmed_offset_is_lost_if_the_coordinator_is_killed(cluster: Cluster, topic: str, group: str) -> None:
    cluster.create_topic(topic)
    member = Member(coordinator_of(cluster, group), group).form_group()
    cluster.settle()
    for other in cluster:
        assert other is member.node or commit(other, group, topic, {0: 0}) == [NOT_COORDINATOR]
    confirmed = 0

    def commit_until_it_fails() -> None:
        nonlocal confirmed
        for offset in itertools.count(1):
            if member.commit(topic, {0: offset}) != [0]:
                return
            confirmed = offset

    with ThreadPoolExecutor() as pool:
        pool.submit(commit_until_it_fails)
        try:
            wait_for(lambda: confirmed >= 20, "some commits")
        finally:
            member.node.kill()
    member.node = coordinator_of(cluster, group)
    assert committed(member.node, group)[topic, 0] in (confirmed, confirmed + 1)
    assert member.heartbeat() == 0
    assert member.sync().assignment == b"everything"


@pytest.mark.failover
def test_a_consumer_keeps_its_partitions_if_the_coordinator_is_killed(cluster: Cluster, topic: str, group: str) -> None:
    cluster.create_topic(topic, 2)
    events: list[str] = []
    consumer = Consumer({"bootstrap.servers": cluster.kafka, "group.id": group, "heartbeat.interval.ms": 100})
    consumer.subscribe(
        [topic], on_assign=lambda *_: events.append("assigned"), on_revoke=lambda *_: events.append("revoked")
    )
    wait_for(lambda: consumer.poll(0.05) is None and events, "an assignment")
    consumer.commit(offsets=[TopicPartition(topic, 0, 1)], asynchronous=False)
    admin = AdminClient({"bootstrap.servers": cluster.kafka})
    listed = admin.list_consumer_groups().result(PATIENCE_S)
    assert [each.group_id for each in listed.valid].count(group) == 1

    cluster.settle()
    coordinator_of(cluster, group).kill()

    def commits() -> bool:
        consumer.poll(0.05)
        try:
            return not consumer.commit(offsets=[TopicPartition(topic, 1, 2)], asynchronous=False)[0].error
        except KafkaException:
            return False

    wait_for(commits, "a commit on the new coordinator")
    assert events == ["assigned"]
    assert committed(coordinator_of(cluster, group), group) == {(topic, 0): 1, (topic, 1): 2}
    consumer.close()


@pytest.mark.failover
def test_a_deposed_coordinator_does_not_return_old_offsets(cluster: Cluster, topic: str, group: str) -> None:
    cluster.create_topic(topic)
    coordinator_of(cluster, group)  # creates the group topic
    cluster.settle()
    deposed = coordinator_of(cluster, group)
    assert commit(deposed, group, topic, {0: 1}) == [0]
    assert deposed.process
    others = [node for node in cluster if node is not deposed]
    with deposed.connect() as connection:
        fetch = OffsetFetchRequest(group_id=group, topics=None)
        assert connection.request(fetch, 7).error_code == 0
        deposed.process.send_signal(signal.SIGSTOP)
        try:
            wait_for(lambda: any(commit(node, group, topic, {0: 2}) == [0] for node in others), "a new coordinator")
            connection.send(fetch, 7)
        finally:
            deposed.process.send_signal(signal.SIGCONT)
        assert connection.receive().error_code in RETRIABLE


@pytest.mark.failover
def test_a_replica_that_missed_a_trimmed_log_can_become_coordinator(cluster: Cluster, topic: str, group: str) -> None:
    cluster.create_topic(topic, 64)
    coordinator_of(cluster, group)  # creates the group topic
    cluster.settle()
    coordinator = coordinator_of(cluster, group)
    absent = next(node for node in cluster if node is not coordinator)
    absent.kill()
    wait_for(lambda: commit(coordinator, group, topic, {0: 1}) == [0], "a commit without the absent replica")
    # These 5 MB are enough for several snapshots.
    for offset in range(20):
        assert not any(commit(coordinator, group, topic, dict.fromkeys(range(1, 64), offset), "m" * 4_096))
    cluster.start()
    for partition in range(16):
        absent.cli("cluster", "elect", GROUP_TOPIC, str(partition), "--to", str(absent.id))
    expected = {(topic, index): 19 for index in range(64)} | {(topic, 0): 1}
    assert committed(coordinator_of(cluster, group), group) == expected


@pytest.mark.failover
def test_groups_follow_a_cluster_that_grows_and_shrinks(new_cluster: Callable[..., Cluster]) -> None:
    cluster = new_cluster()
    cluster[1].start()
    cluster[1].create_topic("orders")
    assert commit(coordinator_of(cluster, "g"), "g", "orders", {0: 5}) == [0]
    cluster.start()
    assert [node["copies"] for node in cluster[1].cli_json("cluster", "status")["nodes"]] == [17, 17, 17]

    cluster[2].cli("topic", "alter", "orders", "--replication-factor", "2", "--yes")
    cluster[2].cli("cluster", "drain", "1")
    wait_for(lambda: cluster[2].try_cli("cluster", "remove", "1", "--yes").returncode == 0, "node 1 to be drained")
    cluster[1].kill()
    assert committed(coordinator_of(cluster, "g"), "g") == {("orders", 0): 5}


@pytest.mark.failover
def test_librdkafka_starts_a_partition_after_asking_a_former_coordinator_for_its_offset(
    start_cluster: Callable[..., Cluster], topic: str, group: str
) -> None:
    cluster = start_cluster()
    cluster[1].cli("produce", topic, stdin="first\n")
    former = coordinator_of(cluster, group)
    cluster.settle()
    consumer = Consumer({"bootstrap.servers": cluster.kafka, "group.id": group, "auto.offset.reset": "earliest"})
    try:
        consumer.committed([TopicPartition(topic, 0)], PATIENCE_S)
        former.cli("cluster", "drain", str(former.id))
        wait_for(lambda: commit(former, group, topic, {0: 0}) == [NOT_COORDINATOR], "the coordinator to move")
        consumer.assign([TopicPartition(topic, 0)])
        record = consumer.poll(PATIENCE_S)
        assert record is not None
        assert record.value() == b"first"
    finally:
        consumer.close()


@pytest.mark.failover
def test_offset_fetch_returns_only_errors_that_older_java_consumers_retry(cluster: Cluster, topic: str, group: str) -> None:
    load_in_progress, not_coordinator = 14, 16
    cluster.create_topic(topic)
    coordinator = coordinator_of(cluster, group)
    assert commit(coordinator, group, topic, {0: 1}) == [0]
    for node in cluster:
        if node is not coordinator:
            node.stop()
    for _ in range(3):
        assert wait_for(lambda: fetch_all(coordinator, group).error_code, "an error") in (load_in_progress, not_coordinator)
