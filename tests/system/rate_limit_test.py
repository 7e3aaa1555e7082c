"""A subscription's rate limit. Load can only lower the rate, so tools/measure/rate-benchmark checks its lower bound."""

import contextlib
import signal
import time
from collections.abc import Callable, Iterator

import pytest

from support.aging import metrics
from support.nodes import Cluster, Node
from support.waiting import PATIENCE_S, wait_for


@contextlib.contextmanager
def at_most(rate: int, messages: int) -> Iterator[None]:
    """Checks that the block takes as long as these messages need, apart from a small burst."""
    start = time.monotonic()
    yield
    assert messages <= rate * (time.monotonic() - start + 0.3) + 2


def consume(node: Node, topic: str, count: int) -> list[str]:
    return node.cli("consume", topic, "-s", "s", "-n", str(count)).split()


def blocked_codes(node: Node, topic: str) -> set[str]:
    return {each["blocked_code"] for each in node.http("GET", f"/api/v3/topics/{topic}/subscriptions/s")["partitions"]}


def numbers(count: int) -> str:
    return "".join(f"{number}\n" for number in range(count))


@pytest.mark.parametrize(
    "kind", [["--type", "unique"], ["--type", "queue"], ["--type", "shared", "--mode", "nonresilient", "--key-ordered"]]
)
def test_all_partitions_share_the_limit(node: Node, topic: str, kind: list[str]) -> None:
    node.create_topic(topic, 4)
    node.cli("subscription", "create", topic, "s", "--max-rate", "200", *kind)
    for partition in range(4):
        node.cli("produce", topic, "--partition", str(partition), "--key", str(partition), stdin=numbers(75))
    with at_most(200, 300):
        assert sorted(consume(node, topic, 300)) == sorted(numbers(75).split() * 4)


def test_a_large_batch_is_sent_in_slices_and_the_limit_can_change(start_node: Callable[..., Node], topic: str) -> None:
    node = start_node()
    node.create_topic(topic)
    node.cli("subscription", "create", topic, "s", "--mode", "nonresilient", "--max-rate", "5")
    node.cli("produce", topic, stdin=("x" * 100 + "\n") * 2_000)
    node.restart()
    with node.client() as client, client.subscribe(topic, "s") as consumer:
        wait_for(lambda: blocked_codes(node, topic) == {"rate_limited"}, "the status")
        for _ in range(5):
            assert consumer.receive(PATIENCE_S * 1000)
        stats = consumer.stats
        assert stats.bytes_received < 400 * (stats.messages_received + 1)
        node.cli("subscription", "alter", topic, "s", "--max-rate", "0")
        wait_for(lambda: consumer.stats.messages_received == 2_000, "the rest")


def test_redeliveries_count_and_filtered_messages_do_not(node: Node, topic: str) -> None:
    node.create_topic(topic)
    node.cli("subscription", "create", topic, "s", "--mode", "nonresilient", "--max-rate", "10", "--where", "n = 4999")
    node.cli("produce", topic, stdin="".join(f'{{"n":{number}}}\n' for number in range(5_000)))
    with at_most(10, 15), node.client() as client, client.subscribe(topic, "s") as consumer:
        for _ in range(15):
            message = consumer.receive(PATIENCE_S * 1000)
            assert message is not None
            consumer.unacknowledge(message)
    assert metrics(node, "andyx_subscription_filtered_messages_total", topic) == [4_999]


def create_backlog(cluster: Cluster, topic: str, rate: int, per_partition: int) -> None:
    cluster.create_topic(topic, 3)
    cluster[1].cli("subscription", "create", topic, "s", "--type", "shared", "--mode", "nonresilient", "--max-rate", str(rate))
    for partition in range(3):
        cluster[1].cli("produce", topic, "--partition", str(partition), stdin=numbers(per_partition))


@pytest.mark.failover
def test_the_limit_covers_all_nodes_across_failovers(cluster: Cluster, topic: str) -> None:
    create_backlog(cluster, topic, 100, 2_000)
    with at_most(100, 150):
        consume(cluster[1], topic, 150)
    for victim in cluster:  # One of them coordinates.
        victim.kill()
        for partition in range(3):
            cluster.main_of(topic, partition)
        with at_most(100, 150):
            consume(cluster.running(), topic, 150)
        cluster.start()


@pytest.mark.failover
def test_delivery_continues_at_a_reduced_rate_while_any_node_hangs(start_cluster: Callable[..., Cluster], topic: str) -> None:
    cluster = start_cluster("--failure-timeout-ms", "30000")
    create_backlog(cluster, topic, 60, 5_000)
    assert len({cluster.main_of(topic, partition) for partition in range(3)}) == 3
    start = time.monotonic()
    with cluster[1].client(ping_timeout_ms=60_000) as client, client.subscribe(topic, "s") as consumer:

        def delivered(node: Node) -> float:
            return sum(metrics(node, "andyx_subscription_in_flight_messages", topic))

        for hung in cluster:
            others = [node for node in cluster if node is not hung]
            wait_for(lambda: blocked_codes(cluster[1], topic) == {"rate_limited"}, "the whole rate")
            assert hung.process
            hung.process.send_signal(signal.SIGSTOP)
            try:
                wait_for(lambda: "rate_reduced" in blocked_codes(others[0], topic), "the status")  # noqa: B023
                for node in others:
                    before = delivered(node)
                    wait_for(lambda: delivered(node) >= before + 10, "deliveries")  # noqa: B023
            finally:
                hung.process.send_signal(signal.SIGCONT)
        assert consumer.stats.messages_received <= 60 * (time.monotonic() - start + 0.3)
