"""A consumer hands out none of its prefetched messages once a successor has taken its place."""

import asyncio
import concurrent.futures
import contextlib
import signal
from collections.abc import Iterator
from pathlib import Path

import pytest
from conftest import Server, connect, coroutine
from harness.cluster import Cluster
from harness.node import Node
from test_consumer import fill

import andyx
from andyx import blocking


@pytest.fixture
def nodes(tmp_path: Path) -> Iterator[list[Node]]:
    with contextlib.closing(Cluster(tmp_path, "--cores", "1", failover=True)) as cluster:
        yield cluster.nodes


def take_over(server: Node, topic: str) -> None:
    with blocking.connect(server.address) as client:
        with client.subscribe(topic, "s", take_over=True) as successor:
            assert successor.receive().offset == 0


async def offsets_handed_out(consumer: andyx.Consumer, current: andyx.Message) -> list[int]:
    """Acknowledges the current message, and returns the offsets that the consumer then offers."""
    try:
        consumer.acknowledge(current)
        return (await consumer.poll(0)).offsets
    except andyx.Error:
        return []


@coroutine
async def test_a_consumer_that_blocks_its_loop_notices_a_take_over(
    server: Server, topic: str
) -> None:
    async with connect(server) as client:
        await fill(client, topic, 100)
        consumer = await client.subscribe(topic, "s", start="earliest")
        first = await consumer.receive()
        with concurrent.futures.ThreadPoolExecutor(1) as pool:
            pool.submit(take_over, server, topic).result()
        assert await offsets_handed_out(consumer, first) == []


@coroutine
async def test_a_proxy_does_not_renew_the_lease_of_a_silent_node(nodes: list[Node]) -> None:
    async with connect(nodes[0]) as client:
        while len((await client.admin.cluster_status()).voters) < 3:  # noqa: ASYNC110
            await asyncio.sleep(0.05)
        mains = {}
        for topic in "abc":
            await fill(client, topic, 100)
            mains[(await client.admin.describe_topic(topic)).partitions[0].main] = topic
    main, topic = max(mains.items())
    assert main != 1  # node 1 is the proxy, and keeps responding to pings
    async with connect(nodes[0], front_door=True) as proxied, connect(nodes[0]) as direct:
        consumer = await proxied.subscribe(topic, "s", start="earliest")
        first = await consumer.receive()
        nodes[main - 1].process.send_signal(signal.SIGSTOP)
        successor = await attach_successor(direct, topic)
        assert (await successor.receive()).offset == 0
        assert await offsets_handed_out(consumer, first) == []


async def attach_successor(client: andyx.Client, topic: str) -> andyx.Consumer:
    while True:
        with contextlib.suppress(andyx.Unavailable):
            return await client.subscribe(topic, "s", take_over=True)
