"""The state of key indexes is reported, and compaction and moves of a main take it into account."""

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from confluent_kafka import ElectionType, KafkaError, TopicPartition
from confluent_kafka.admin import AdminClient
from harness.cluster import LONG_FAILURE_TIMEOUT

from support.aging import metrics
from support.faulty_disk import FOREVER_MS, Call, FaultyDisk
from support.nodes import Cluster, Node
from support.problems import await_cleared, await_problem
from support.waiting import PATIENCE_S, wait_for

UPDATES = "".join(json.dumps({"key": f"k{number % 2}", "payload": str(number)}) + "\n" for number in range(100))


def block_index(node: Node) -> Path:
    """Puts a file where the node will create the directory of its key indexes."""
    obstacle = node.data / "keys"
    obstacle.touch()
    return obstacle


def described(node: Node, topic: str) -> Any:
    return node.http("GET", f"/api/v3/topics/{topic}")["partitions"][0]


def index_problems(node: Node) -> list[str]:
    problems = node.http("GET", "/api/v3/activities/problems")["problems"]
    return [each["summary"] for each in problems if each["code"] in ("key_index_building", "key_index_failing")]


def only_fails_on(node: Node, replicas: int) -> bool:
    """On a slow disk, the other replicas report for a moment that they are building their indexes."""
    return ["cannot update" in each for each in index_problems(node)] == [True] * replicas


def test_describe_shows_the_index_of_indexed_topics_only(node: Node, topic: str) -> None:
    node.create_topic(topic)
    node.cli("produce", topic, "--input", "json", stdin=UPDATES)
    assert "indexed_offset" not in described(node, topic)
    assert "INDEXED" not in node.cli("topic", "describe", topic)
    node.cli("topic", "settings", topic, "--set", "key-index=true")
    wait_for(lambda: described(node, topic)["indexed_offset"] == 100, "the index")
    assert "INDEXED" in node.cli("topic", "describe", topic)


def test_compact_waits_for_the_index(node: Node, topic: str) -> None:
    node.create_topic(topic, 1, "--compacted", "--set", "key-index=true")
    for _ in range(2):
        node.cli("produce", topic, "--input", "json", stdin=UPDATES)
        node.cli("topic", "compact", topic)
        assert node.cli("read", topic).split() == ["98", "99"]


def test_apply_sets_the_partitioner_before_the_index_and_then_keeps_it(node: Node) -> None:
    file = '[tenant.keyed]\npartitioner = "{}"\n[topic."keyed/p/c/t"]\npartitions = {}\nkey-index = true'
    node.cli("apply", "-", stdin=file.format("murmur2", 2))
    for changed in (file.format("crc32", 2), file.format("murmur2", 3)):
        result = node.try_cli("apply", "-", stdin=changed)
        assert (result.returncode != 0, "while it has key-index" in result.stderr) == (True, True), result.stderr


def test_a_new_topic_that_inherits_the_index_can_get_a_partitioner(node: Node) -> None:
    node.cli("apply", "-", stdin='[tenant.indexed]\nkey-index = true\n[component."indexed/p/c"]')
    node.create_topic("andyx://indexed/p/c/created", 2, "--set", "partitioner=crc32")
    node.cli("apply", "-", stdin='[topic."indexed/p/c/applied"]\npartitions = 2\npartitioner = "crc32"')
    for name in ("created", "applied"):
        url = f"andyx://indexed/p/c/{name}"
        assert "crc32" in node.cli("topic", "settings", url)
        node.cli("key", "put", url, "k", "v", "--if-absent")
        assert "while it has key-index" in node.try_cli("topic", "alter", url, "--partitions", "3").stderr


@pytest.mark.failover
def test_an_index_that_was_turned_off_during_a_stop_is_deleted(cluster: Cluster) -> None:
    cluster.create_topic("t", 1, "--replication-factor", "3", "--set", "key-index=true")
    main = cluster.main_of("t")
    stopped = next(node for node in cluster if node is not main)
    main.cli("produce", "t", "--input", "json", stdin=UPDATES)
    wait_for(lambda: any(stopped.data.glob("keys/*.keys")), "the stored index")
    stopped.stop()
    main.cli("topic", "settings", "t", "--set", "key-index=false")
    stopped.start()
    wait_for(lambda: not any(stopped.data.glob("keys/*")), "the deletion of the index")


@pytest.mark.failover
def test_a_preferred_election_of_kafka_waits_for_the_index(cluster: Cluster) -> None:
    cluster[1].cli("cluster", "balance", "--pause")
    cluster.create_topic("t", 1, "--replication-factor", "3")
    preferred = cluster.main_of("t")
    main = cluster.elect("t", next(node for node in cluster if node is not preferred))
    block_index(preferred)
    main.cli("topic", "settings", "t", "--set", "key-index=true")
    main.cli("produce", "t", "--input", "json", stdin=UPDATES)
    wait_for(lambda: described(main, "t")["indexed_offset"] == 100, "the main's index")
    wait_for(lambda: only_fails_on(main, 1), "the report of the preferred replica")
    admin = AdminClient({"bootstrap.servers": main.kafka})
    (error,) = admin.elect_leaders(ElectionType.PREFERRED, [TopicPartition("t", 0)]).result(PATIENCE_S).values()
    assert error and error.code() == KafkaError.PREFERRED_LEADER_NOT_AVAILABLE
    assert cluster.main_of("t") is main


def test_a_failing_index_is_reported_until_it_recovers(start_node: Callable[..., Node]) -> None:
    node = start_node()
    obstacle = block_index(node)
    node.create_topic("t", 1, "--compacted", "--set", "key-index=true")
    node.cli("produce", "t", "--input", "json", stdin=UPDATES)
    compacted = node.try_cli("topic", "compact", "t")
    assert (compacted.returncode != 0, "key index" in compacted.stdout + compacted.stderr) == (True, True)
    await_problem(node, "key_index_failing", nodes=[1])
    assert node.try_cli("cluster", "status", "--check").returncode != 0
    assert metrics(node, "andyx_topic_key_index_failing_replicas") == [1]
    assert metrics(node, "andyx_topic_key_index_lag_messages") == [100]

    obstacle.unlink()
    wait_for(lambda: not index_problems(node), "the index to recover")
    wait_for(lambda: node.cli("read", "t").split() == ["98", "99"], "the requested compaction")
    assert metrics(node, "andyx_topic_key_index_failing_replicas") == [0]
    node.cli("cluster", "status", "--check")


@pytest.mark.failover
def test_the_main_stays_until_another_index_is_ready(cluster: Cluster) -> None:
    cluster.create_topic("t", 1, "--replication-factor", "3")
    main = cluster.main_of("t")
    first, second = (node for node in cluster if node is not main)
    obstacle = block_index(first)
    block_index(second)
    main.cli("topic", "settings", "t", "--set", "key-index=true")
    main.cli("produce", "t", "--input", "json", stdin=UPDATES)
    wait_for(lambda: described(first, "t")["indexed_offset"] == 100, "the main's index")
    wait_for(lambda: only_fails_on(main, 2), "the reports of both followers")
    assert "key index" in main.try_cli("cluster", "elect", "t", "0", "--to", str(first.id)).stderr
    advice = main.try_cli("cluster", "safe-to-stop", str(main.id))
    assert (advice.returncode != 0, "key index" in advice.stdout + advice.stderr) == (True, True)

    obstacle.unlink()
    wait_for(lambda: len(index_problems(main)) == 1, "one follower to recover")
    main.stop()
    assert cluster.main_of("t") is first


@pytest.mark.failover
def test_a_drain_waits_until_the_follower_has_built_its_index(new_cluster: Callable[..., Cluster]) -> None:
    cluster = new_cluster(*LONG_FAILURE_TIMEOUT, size=2)
    main, follower = cluster
    cluster.start()
    disk = FaultyDisk(follower, follower.data / "keys")
    follower.restart()
    cluster.create_topic("t", 1, "--replication-factor", "2")
    cluster.elect("t", main)
    main.cli("produce", "t", "--input", "json", stdin=UPDATES)
    disk.delay(Call.MKDIR | Call.LIST | Call.OPEN | Call.OPEN_TO_WRITE, FOREVER_MS)
    try:
        main.cli("topic", "settings", "t", "--set", "key-index=true")
        await_problem(main, "key_index_building", nodes=[follower.id])
        main.cli("cluster", "drain", str(main.id))
        await_problem(main, "drain_waiting", nodes=[main.id])
    finally:
        disk.repair()
    await_cleared(main, "key_index_building", "drain_waiting")
