"""Produces and consumes with the Python client of 0.3.0 and its default settings, and uses what that version added.

Usage: client.py HOST:PORT TOPIC [read]
Prints the lowest number of replicas that held a message when it was acknowledged. With `read`, it produces nothing,
checks that reading and consuming partition 0 give the same messages, and prints their offsets and payloads.
"""

import asyncio
import os
import sys

import andyx

PAYLOADS = [str(number).encode() for number in range(20)]


async def use_queue(client: andyx.Client, topic: str) -> None:
    """Takes two jobs through a queue and its dead letters."""
    admin = client.admin
    while (await admin.cluster_status()).feature_level == 0:  # Queues need feature level 1.
        await asyncio.sleep(0.02)
    await admin.create_topic(topic, partitions=1)
    await admin.create_subscription(topic, "workers", type="queue", start="earliest", ack_timeout_ms=90_000)
    info = await admin.alter_subscription(topic, "workers", max_deliveries=3, backoff_ms=10, max_backoff_ms=20)
    assert (info.type, info.max_deliveries, info.backoff_ms) == (andyx.SubscriptionType.QUEUE, 3, 10)

    # A consumer without a type adopts that of the subscription.
    async with client.subscribe(topic, "workers", max_unconfirmed_acks=0) as worker:
        async with client.producer(topic, linger_ms=None) as producer:
            for _ in range(2):
                await producer.send(andyx.NULL)
                job = await worker.receive()
                assert job is not None and job.payload is andyx.NULL
                worker.dead_letter(job, "invalid")
        assert worker.ack_timeout_ms == 90_000

        letters = client.dead_letters(topic)
        while len(dead := [letter async for letter in letters.list(subscription="workers")]) < 2:
            await asyncio.sleep(0.02)
        assert [(letter.source_offset, letter.reason) for letter in dead] == [(0, "invalid"), (1, "invalid")]
        assert await letters.discard([dead[0].id]) == 1
        assert await letters.redrive([dead[1].id], only_failed_subscription=True) == 1
        job = await worker.receive()
        assert job is not None and job.offset == 2
        worker.acknowledge(job)


async def main(server: str, topic: str) -> None:
    assert andyx.__version__ == "0.3.0" or "ANDYX_CURRENT_CLIENT" in os.environ, "this is not the released client"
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
        await asyncio.wait_for(use_queue(client, topic + "-jobs"), 120)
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
