"""Produces and consumes with the Python client of 0.4.0 and its default settings, and uses what that version added.

Usage: client.py HOST:PORT TOPIC [read]
Prints the lowest number of replicas that held a message when it was acknowledged. With `read`, it produces nothing,
checks that reading and consuming partition 0 give the same messages, and prints their offsets and payloads.
"""

import asyncio
import os
import sys

import andyx

PAYLOADS = [str(number).encode() for number in range(20)]
HOUR_MS = 3_600_000


async def use_filter(client: andyx.Client, topic: str) -> None:
    """Consumes a compacted topic through a filtered, temporary subscription."""
    admin = client.admin
    while (await admin.cluster_status()).feature_level < 2:  # Filters need feature level 2.
        await asyncio.sleep(0.02)
    assert (await admin.create_topic(topic, partitions=1, compacted=True)).compacted
    info = await admin.create_subscription(
        topic, "large", start="earliest", where="total > 100", key="nobody", delete_after_idle_ms=HOUR_MS
    )
    assert (info.where, info.key, info.delete_after_idle_ms) == ("total > 100", "nobody", HOUR_MS)
    info = await admin.alter_subscription(topic, "large", key="")
    assert (info.where, info.key) == ("total > 100", "")

    async with client.producer(topic) as producer:
        await producer.send(b'{"total":5}', key=b"ann")
        await producer.send(b'{"total":500}', key=b"bob")
    async with client.subscribe(topic, "large") as consumer:
        order = await consumer.receive()
        assert order is not None and order.offset == 1
        consumer.acknowledge(order)
    assert (await admin.describe_subscription(topic, "large")).partitions[0].filtered == 1
    (partition,) = (await admin.describe_topic(topic)).partitions
    assert partition.held_back_by == ""
    assert (partition.remote_offsets, partition.uploaded_offset, partition.remote_bytes) == (0, 0, 0)


async def wait_for_topic(client: andyx.Client, topic: str) -> None:
    """Subscribes to a topic that is created later."""

    async def create() -> None:
        await asyncio.sleep(0.2)
        await client.admin.create_topic(topic, partitions=1)

    creation = asyncio.create_task(create())
    async with client.subscribe(topic, "early", wait_for_topic_ms=60_000, delete_after_idle_ms=HOUR_MS):
        assert (await client.admin.describe_subscription(topic, "early")).delete_after_idle_ms == HOUR_MS
    await creation


async def main(server: str, topic: str) -> None:
    assert andyx.__version__ == "0.4.0" or "ANDYX_CURRENT_CLIENT" in os.environ, "this is not the released client"
    async with andyx.connect(server) as client:
        async with client.producer(topic) as producer:
            sent = [await producer.send(payload, key=b"key") for payload in PAYLOADS]
        assert [one.offset for one in sent] == list(range(len(PAYLOADS)))
        async with client.subscribe(topic, "released", start="earliest") as consumer:
            for payload in PAYLOADS:
                message = await consumer.receive(30_000)
                assert message is not None
                assert (message.key, message.payload) == (b"key", payload)
                consumer.acknowledge(message)
        await asyncio.wait_for(use_filter(client, topic + "-orders"), 120)
        await wait_for_topic(client, topic + "-late")
    print(min(one.copies for one in sent))


async def read(server: str, topic: str) -> None:
    async with andyx.connect(server) as client:
        stored = [message async for message in client.admin.messages(topic, 0)]
        async with client.subscribe(topic, "released-python", start="earliest") as consumer:
            for expected in stored:
                message = await consumer.receive(30_000)
                assert message is not None
                assert (message.offset, message.payload) == (expected.offset, expected.payload)
                consumer.acknowledge(message)
                print(message.offset, message.payload.decode())


if __name__ == "__main__":
    asyncio.run((read if sys.argv[3:] == ["read"] else main)(sys.argv[1], sys.argv[2]))
