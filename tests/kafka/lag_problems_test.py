"""The lag of a consumer is a problem only if the consumer is in trouble."""

import contextlib
import itertools
from collections.abc import Iterator
from pathlib import Path

import pytest
from confluent_kafka import Consumer, TopicPartition
from kafka.protocol.admin import DescribeProducersRequest

from group_lag_test import commit
from support.aging import DAY_S, HOUR_S, Clock, metrics
from support.nodes import Node
from support.problems import PROBLEMS, await_cleared, await_problem, with_code
from support.servers import Servers
from support.waiting import PATIENCE_S, wait_for
from transactions_test import transactional, write


@pytest.fixture
def clocked(servers: Servers, tmp_path: Path) -> tuple[Node, Clock]:
    node = servers.new_node("--history-interval-ms", "200")
    clock = Clock(tmp_path / "clock", node)
    node.start()
    return node, clock


def listed_subscriptions(node: Node) -> dict[str, str]:
    return {one["subscription"]: one["code"] for one in node.http("GET", PROBLEMS)["problems"] if one.get("subscription")}


@contextlib.contextmanager
def member(node: Node, group: str, protocol: str = "classic") -> Iterator[Consumer]:
    """Yields a consumer that has been assigned the topic `t`, and that commits nothing automatically."""
    config = {"bootstrap.servers": node.kafka, "group.id": group, "group.protocol": protocol, "enable.auto.commit": False}
    with contextlib.closing(Consumer({**config, "log_level": 0, "fetch.wait.max.ms": 20})) as consumer:
        consumer.subscribe(["t"])
        wait_for(lambda: consumer.poll(0) or consumer.assignment(), "the assignment")
        yield consumer


def test_a_group_is_judged_by_whether_its_commits_advance_each_partition(clocked: tuple[Node, Clock]) -> None:
    node, clock = clocked
    node.cli("topic", "create", "t", "--partitions", "2")
    for partition in "0", "1":
        node.cli("produce", "t", "--partition", partition, stdin="message\n" * 4)

    def commit_offsets(group: str, *offsets: int) -> None:
        commit(node.kafka, group, *(TopicPartition("t", index, offset) for index, offset in enumerate(offsets)))
        lag = [8 - sum(offsets)]
        wait_for(lambda: metrics(node, "andyx_subscription_lag_messages", f'"kafka:{group}"') == lag, "the commit")

    for group in "stuck", "replaying", "rare":
        commit_offsets(group, 1, 1)
    clock.set_ahead(180)
    assert listed_subscriptions(node) == {}
    commit_offsets("replaying", 2, 2)
    commit_offsets("stuck", 1, 4)
    assert await_problem(node, "falling_behind", subscription="kafka:stuck")["partitions"] == [0]
    assert listed_subscriptions(node) == {"kafka:stuck": "falling_behind"}
    node.stop()
    node.start()
    assert await_problem(node, "falling_behind", subscription="kafka:stuck")["partitions"] == [0]
    commit_offsets("stuck", 4, 4)
    await_cleared(node, "falling_behind")

    clock.set_ahead(960)
    assert listed_subscriptions(node) == {"kafka:rare": "no_consumer"}


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_a_group_is_owed_what_arrives_after_its_assignment(clocked: tuple[Node, Clock], protocol: str) -> None:
    node, clock = clocked
    node.create_topic("t", 3)
    for partition in "0", "1", "2":
        node.cli("produce", "t", "before the group", "--partition", partition)
    with member(node, "stuck", protocol) as stuck, member(node, "broadcast", protocol):
        clock.set_ahead(30)
        node.cli("produce", "t", "--partition", "0", stdin="poison\nlater\n")
        clock.set_ahead(120)
        stuck.commit(offsets=[TopicPartition("t", 1, 1)], asynchronous=False)
        assert await_problem(node, "falling_behind", subscription="kafka:stuck")["partitions"] == [0]
        node.stop()
        node.start()
        assert await_problem(node, "falling_behind", subscription="kafka:stuck")["partitions"] == [0]
        assert listed_subscriptions(node) == {"kafka:stuck": "falling_behind"}

        node.cli("retention", "set", "t", "--retention", "1s", "--yes")
        summary = await_problem(node, "retention_loss")["summary"]
        assert (" 2 unacknowledged" in summary, "kafka:stuck" in summary, "broadcast" in summary) == (True, True, False)
        await_cleared(node, "falling_behind")


def test_a_group_without_commits_is_listed_if_its_consumer_keeps_restarting(clocked: tuple[Node, Clock]) -> None:
    node, clock = clocked
    # A scheduled job that starts at the end looks the same, so earlier messages are not its lag.
    node.cli("produce", "t", "earlier")
    clock.set_ahead(120)
    for _ in range(5):
        with member(node, "crashing", "consumer"):
            assert listed_subscriptions(node) == {}
    clock.set_ahead(130)
    node.cli("produce", "t", "poison")
    clock.set_ahead(250)
    with member(node, "crashing", "consumer"):
        assert await_problem(node, "falling_behind", subscription="kafka:crashing")["partitions"] == [0]
    await_problem(node, "no_consumer", subscription="kafka:crashing")
    with member(node, "crashing", "consumer") as repaired:
        repaired.commit(offsets=[TopicPartition("t", 0, 2)], asynchronous=False)
        await_cleared(node, "falling_behind", "no_consumer")


def test_consumers_that_commit_at_different_times_are_not_stuck(clocked: tuple[Node, Clock]) -> None:
    node, clock = clocked
    node.cli("topic", "create", "t", "--partitions", "2")
    for partition in "0", "1":
        node.cli("produce", "t", "--partition", partition, stdin="message\n" * 4)

    def commit_offset(partition: int, offset: int, lag: int) -> None:
        commit(node.kafka, "g", TopicPartition("t", partition, offset))
        wait_for(lambda: metrics(node, "andyx_subscription_lag_messages", '"kafka:g"') == [lag], "the commit")

    commit_offset(0, 1, lag=3)
    clock.set_ahead(90)
    commit_offset(1, 1, lag=6)
    assert listed_subscriptions(node) == {}
    clock.set_ahead(1_020)
    commit_offset(1, 4, lag=3)
    assert await_problem(node, "falling_behind", subscription="kafka:g")["partitions"] == [0]


def test_a_tolerated_or_muted_lag_raises_no_alert(clocked: tuple[Node, Clock]) -> None:
    node, clock = clocked
    node.cli("produce", "t", stdin="first\nsecond\n")
    node.cli("subscription", "create", "t", "nightly", "--from", "earliest")
    commit(node.kafka, "g", TopicPartition("t", 0, 1))

    def await_tolerated(subscription: int, group: int) -> None:
        def read() -> list[list[float]]:
            return [metrics(node, "andyx_subscription_lag_tolerated", name) for name in ('"nightly"', '"kafka:g"')]

        wait_for(lambda: read() == [[subscription], [group]], "the gauge")

    node.cli("tenant", "settings", "default", "--set", "tolerated-lag-ms=26h")
    clock.set_ahead(DAY_S)
    await_tolerated(1, 1)
    assert listed_subscriptions(node) == {}

    clock.set_ahead(DAY_S + 3 * HOUR_S)
    await_tolerated(0, 0)
    assert listed_subscriptions(node) == {"nightly": "no_consumer", "kafka:g": "no_consumer"}
    node.cli("problems", "mute", "falling_behind", "--for", "1h")
    node.cli("problems", "mute", await_problem(node, "no_consumer", subscription="nightly")["id"], "--for", "1h")
    await_tolerated(1, 0)
    node.cli("problems", "mute", "no_consumer", "--for", "1h")
    await_tolerated(1, 1)


def test_the_mute_of_a_missing_consumer_does_not_hide_a_paused_subscription(clocked: tuple[Node, Clock]) -> None:
    node, clock = clocked
    node.cli("produce", "t", "message")
    node.cli("subscription", "create", "t", "s", "--from", "earliest")
    clock.set_ahead(120)
    node.cli("problems", "mute", await_problem(node, "no_consumer")["id"], "--for", "1h")
    wait_for(lambda: metrics(node, "andyx_subscription_lag_tolerated") == [1], "the mute")
    node.cli("subscription", "pause", "t", "s")
    wait_for(lambda: metrics(node, "andyx_subscription_lag_tolerated") == [0], "the alert")


def test_a_tolerated_lag_beyond_the_retention_is_a_problem(node: Node, topic: str) -> None:
    def count() -> int:
        return len(with_code(node.http("GET", f"{PROBLEMS}?topic={topic}"), "tolerated_lag_too_long"))

    node.create_topic(topic)
    node.cli("retention", "set", topic, "--retention", "1d", "--yes")
    node.cli("topic", "settings", topic, "--set", "tolerated-lag-ms=26h")
    assert count() == 0
    node.cli("subscription", "create", topic, "nightly")
    wait_for(count, "the problem")
    node.cli("retention", "set", topic, "--retention", "3d", "--yes")
    wait_for(lambda: count() == 0, "the end of the problem")


def test_a_marker_is_no_lag_after_the_partition_has_forgotten_its_producer(clocked: tuple[Node, Clock]) -> None:
    node, clock = clocked
    node.create_topic("t")
    producer = transactional(node.kafka, "rare")
    write(producer, "t", b"read")
    producer.commit_transaction(PATIENCE_S)
    commit(node.kafka, "g", TopicPartition("t", 0, 1))
    wait_for(lambda: node.partitions("t")[0]["committed_offset"] == 2, "the marker")
    request = DescribeProducersRequest(topics=[DescribeProducersRequest.TopicRequest(name="t", partition_indexes=[0])])
    days = itertools.count(1)

    def has_forgotten_the_producer() -> bool:
        clock.set_ahead(min(next(days), 6) * DAY_S)
        return not node.request(request, 0).topics[0].partitions[0].active_producers

    wait_for(has_forgotten_the_producer, pause_s=0.5)
    for source in "the cache", "the disk":
        assert wait_for(lambda: metrics(node, "andyx_subscription_lag_seconds", '"kafka:g"')) == [0], source
        assert listed_subscriptions(node) == {}, source
        node.stop()
        node.start()
