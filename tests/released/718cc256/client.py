"""Produces and consumes with the Python client of 0.7.0 and its default settings, and uses keys, queues and protection.

Usage: client.py HOST:PORT TOPIC [read]
Prints the lowest number of replicas that held a message when it was acknowledged. With `read`, it produces nothing,
checks that reading and consuming partition 0 give the same messages, and prints their offsets and payloads.
"""

import asyncio
import os
import sys
import time

import andyx

PAYLOADS = [str(number).encode() for number in range(20)]
HOUR_MS = 3_600_000


async def use_key_histories(client: andyx.Client, topic: str) -> None:
    await client.admin.create_topic(topic, partitions=1)
    await client.admin.scopes.set_settings(f"default/default/default/{topic}", {"key-index": "true"})
    keys = client.keys(topic)
    await keys.put("mode", b"a", if_absent=True)
    entry = await keys.get("mode")
    assert entry.history != 0
    writes = [andyx.KeyWrite(andyx.OutMessage(b"b", b"mode"), entry.offset)]
    try:
        await keys.write(writes, if_history=entry.history ^ (2**64 - 1))
        raise AssertionError("the history was ignored")
    except andyx.ConditionFailed:
        pass
    assert (await keys.write(writes, if_history=entry.history)).offset == 1
    assert (await client.admin.describe_topic(topic)).partitions[0].holds == ()


async def read_cancelled_message(client: andyx.Client, topic: str) -> None:
    await client.admin.create_topic(topic, partitions=1)
    async with client.producer(topic) as producer:
        later = await producer.send(b"later", deliver_at_us=time.time_ns() // 1_000 + HOUR_MS * 1_000)
    await client.admin.cancel_message(topic, later.partition, later.offset)
    assert (await client.admin.read(topic, 0, 0)).cancelled == {later.offset}
    assert andyx.AnswerKind.EXPIRED != andyx.AnswerKind.DEAD_LETTER
    await client.admin.delete_topic(topic, drop_outputs=True)


async def run_jobs(client: andyx.Client, topic: str) -> None:
    await client.admin.create_topic(topic, partitions=1)
    async with client.producer(topic) as producer:
        await producer.send(b"tomorrow", delay_ms=24 * HOUR_MS)
        await producer.send(b"bob")
    stop, deliveries = asyncio.Event(), []

    async def send(job: andyx.Job) -> None:
        deliveries.append((job.payload, job.delivery_count))
        if job.delivery_count == 1:
            raise andyx.Retry("the mail server is busy", delay_ms=10)
        stop.set()

    await client.work(topic, "mailer", send, stop=stop)
    assert deliveries == [(b"bob", 1), (b"bob", 2)]


async def use_protection(client: andyx.Client, name: str) -> None:
    scopes, component = client.admin.scopes, f"default/default/{name}"
    await scopes.create(component)
    await client.admin.create_topic(f"{component}/kept", partitions=1)
    await scopes.set_settings(f"{component}/kept", {"protected": "true"})
    changed = await scopes.set_retention(component, andyx.RetentionPolicy(hard_ms=HOUR_MS))
    assert len(changed.protected_topics) == changed.protected_topic_count == 1


async def main(server: str, topic: str) -> None:
    assert andyx.__version__ == "0.7.0" or "ANDYX_CURRENT_CLIENT" in os.environ, "this is not the released client"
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
        await use_key_histories(client, topic + "-settings")
        await read_cancelled_message(client, topic + "-jobs")
        await run_jobs(client, topic + "-emails")
        await use_protection(client, topic)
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
