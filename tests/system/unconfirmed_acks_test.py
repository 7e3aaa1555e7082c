"""A subscription's limit of unconfirmed acknowledgements. The conformance scenarios cover each client's options."""

import asyncio
import contextlib
import sys
from collections.abc import Callable, Iterator
from pathlib import Path

import andyx.blocking

from support.nodes import Cluster, Node
from support.waiting import PATIENCE_S, wait_for

sys.path.append(str(Path(__file__).resolve().parents[2] / "clients/conformance"))
from suite.cutter import Cutter


def path_of(topic: str) -> str:
    return f"/api/v3/topics/{topic}/subscriptions/s"


def paused_at(node: Node, topic: str) -> int:
    return node.http("GET", path_of(topic))["partitions"][0]["paused_at_unconfirmed_acks"]


@contextlib.contextmanager
def proxy_for(node: Node) -> Iterator[Cutter]:
    with contextlib.closing(Cutter()) as proxy:
        proxy.start(int(node.native.rsplit(":", 1)[1]))
        yield proxy


@contextlib.contextmanager
def behind_proxy(node: Node) -> Iterator[tuple[andyx.blocking.Client, Cutter]]:
    with proxy_for(node) as proxy, andyx.blocking.connect(f"127.0.0.1:{proxy.port}", front_door=True) as client:
        yield client, proxy


def work(consumer: andyx.blocking.Consumer, count: int) -> None:
    for _ in range(count):
        message = consumer.receive(PATIENCE_S * 1000)
        assert message is not None
        consumer.acknowledge(message)


def resume(consumer: andyx.blocking.Consumer, proxy: Cutter) -> None:
    """Makes the consumer repeat the acknowledgements whose confirmations were dropped."""
    proxy.withhold(None)
    proxy.cut_now()
    consumer.flush_answers()


def test_a_limit_above_the_usual_window_takes_effect_with_the_default_prefetch(node: Node, topic: str) -> None:
    limit = 35_000
    node.create_topic(topic)
    node.cli("subscription", "create", topic, "s", "--max-unconfirmed-acks", str(limit))
    node.cli("produce", topic, stdin="m\n" * (2 * limit + 1_000))

    async def consume(proxy: Cutter) -> None:  # The blocking client is too slow for this many messages.
        async with andyx.connect(f"127.0.0.1:{proxy.port}", front_door=True) as client:
            async with client.subscribe(topic, "s") as consumer:
                for withheld in None, "Done":  # The first round lets the server's window grow.
                    await consumer.flush_answers()
                    proxy.withhold(withheld)
                    for _ in range(limit):
                        message = await consumer.receive(PATIENCE_S * 1000)
                        assert message is not None
                        consumer.acknowledge(message)
                await asyncio.to_thread(wait_for, lambda: paused_at(node, topic) == limit, "the pause")
                assert await consumer.receive(0) is None
                proxy.withhold(None)
                proxy.cut_now()

    with proxy_for(node) as proxy:
        asyncio.run(consume(proxy))


def test_every_node_reports_the_limit_only_while_it_holds_back_a_consumer(cluster: Cluster, topic: str) -> None:
    cluster.create_topic(topic)
    main = cluster.main_of(topic)
    other = next(node for node in cluster if node is not main)
    other.http("PUT", path_of(topic), {"max_unconfirmed_acks": 5})
    main.cli("produce", topic, stdin="m\n" * 8)
    with behind_proxy(other) as (client, proxy), client.subscribe(topic, "s") as consumer:
        proxy.withhold("Done")
        work(consumer, 4)
        assert other.http("GET", path_of(topic))["advice"] == ""
        assert "advice" not in other.cli("subscription", "describe", topic, "s")

        work(consumer, 1)
        advice = wait_for(lambda: main.http("GET", path_of(topic))["advice"], "the advice")
        assert "--max-unconfirmed-acks" in advice
        assert "crash" in advice
        assert advice in other.cli("subscription", "describe", topic, "s")
        assert other.cli_json("subscription", "describe", topic, "s")["advice"] == advice

        resume(consumer, proxy)
        work(consumer, 3)
        consumer.flush_answers()
        assert other.http("GET", path_of(topic))["advice"] == ""


def test_the_advice_names_the_option_of_a_consumer_that_has_its_own_limit(node: Node, topic: str) -> None:
    node.create_topic(topic)
    node.cli("produce", topic, stdin="m\n" * 8)
    with behind_proxy(node) as (client, proxy):
        with client.subscribe(topic, "s", start="earliest", max_unconfirmed_acks=2) as consumer:
            proxy.withhold("Done")
            work(consumer, 2)
            advice = wait_for(lambda: node.http("GET", path_of(topic))["advice"], "the advice")
            assert "max_unconfirmed_acks" in advice
            assert "subscription alter" not in advice
            resume(consumer, proxy)


def test_the_setting_is_bounded_and_survives_a_restart_and_other_changes(start_node: Callable[..., Node], topic: str) -> None:
    node = start_node()
    node.create_topic(topic)
    assert node.http("PUT", path_of(topic), {})["max_unconfirmed_acks"] == 0
    assert node.try_cli("subscription", "alter", topic, "s", "--max-unconfirmed-acks", "100001").returncode != 0
    assert node.http_error("PATCH", path_of(topic), {"max_unconfirmed_acks": 100_001}).status == 400
    node.http("PATCH", path_of(topic), {"max_unconfirmed_acks": 100_000})
    node.cli("subscription", "alter", topic, "s", "--type", "failover", "--max-deliveries", "3")
    node.restart()
    assert node.cli_json("subscription", "describe", topic, "s")["max_unconfirmed_acks"] == 100_000
    node.cli("subscription", "alter", topic, "s", "--max-unconfirmed-acks", "0")
    assert node.http("GET", path_of(topic))["max_unconfirmed_acks"] == 0
