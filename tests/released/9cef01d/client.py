"""Produces and consumes with the Python client of 0.2.0 and its default settings.

Usage: client.py HOST:PORT TOPIC [read]
Prints the lowest number of replicas that held a message when it was acknowledged. With `read`, it produces nothing,
checks that reading and consuming partition 0 give the same messages, and prints their offsets and payloads.
"""

import asyncio
import os
import sys

import andyx

PAYLOADS = [str(number).encode() for number in range(20)]


async def check_explicit_options(client: andyx.Client, topic: str) -> None:
    """Checks that a consumer gets the type and the mode that it specifies, or an error."""
    await client.admin.create_subscription(topic, "workers", type="shared", mode="nonresilient")
    for kind, mode in ("unique", "nonresilient"), ("shared", "resilient"):
        try:
            await client.subscribe(topic, "workers", type=kind, mode=mode)
        except andyx.Error as error:
            assert error.code == "subscription_conflict"
        else:
            raise AssertionError(f"a {kind}, {mode} consumer has attached")


async def main(server: str, topic: str) -> None:
    # That release still reports the previous version number.
    assert andyx.__version__ == "0.1.0" or "ANDYX_CURRENT_CLIENT" in os.environ, "this is not the released client"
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
        await check_explicit_options(client, topic)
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
