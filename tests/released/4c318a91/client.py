"""Produces and consumes with the Python client of 0.5.0 and its default settings, and uses what that version added.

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


async def use_keys(client: andyx.Client, topic: str) -> None:
    await client.admin.create_topic(topic, partitions=1)
    await client.admin.scopes.set_settings(f"default/default/default/{topic}", {"key-index": "true"})
    keys = client.keys(topic)
    watch = keys.watch("mode")
    assert not (await watch.next(30_000)).exists
    partition, offset, _time_us, _copies, duplicate, topic_id = await keys.put("mode", b"a", if_absent=True)
    assert (partition, offset, duplicate) == (0, 0, False)
    try:
        await keys.put("mode", b"b", if_offset=None)
        raise AssertionError("the condition was ignored")
    except andyx.ConditionFailed:
        pass
    await keys.update("mode", lambda entry: entry.value + b"b")
    entry = await keys.get("mode")
    assert (entry.value, entry.offset) == (b"ab", 1)
    assert (await watch.next(30_000)).value == b"ab"
    write = andyx.KeyWrite(andyx.OutMessage(b"c", b"mode"), if_present=True)
    await keys.write([write], partition=0, if_end=2, if_topic_id=topic_id)
    await keys.delete("mode", if_offset=2)
    assert [each.exists async for each in keys.history("mode", 1)] == [True, True, False]


async def use_controls_and_outputs(client: andyx.Client, topic: str, results: str) -> None:
    admin = client.admin
    for name in topic, results:
        await admin.create_topic(name, partitions=1)
    info = await admin.create_subscription(
        topic, "worker", start="earliest", max_rate=1_000, max_age_ms=HOUR_MS, dead_letter_expired=True
    )
    assert (info.max_rate, info.max_age_ms, info.dead_letter_expired) == (1_000, HOUR_MS, True)
    assert (await admin.pause_subscription(topic, "worker", HOUR_MS)).paused
    assert not (await admin.resume_subscription(topic, "worker")).paused

    payload, _key, _headers, _time_us, _due_us, _id, _partition, ttl_ms = andyx.OutMessage(b"now", ttl_ms=HOUR_MS)
    async with client.producer(topic) as producer:
        await producer.send(payload, ttl_ms=ttl_ms)
        later = await producer.send(b"later", deliver_at_us=time.time_ns() // 1_000 + HOUR_MS * 1_000)
    await admin.cancel_message(topic, later.partition, later.offset)
    async with client.subscribe(topic, "worker") as consumer:
        job = await consumer.receive(30_000)
        await consumer.acknowledge_with_outputs(job, [andyx.Output(results, andyx.OutMessage(job.payload))])
    async with client.subscribe(results, "audit", start="earliest") as consumer:
        assert (await consumer.receive(30_000)).payload == b"now"


async def main(server: str, topic: str) -> None:
    assert andyx.__version__ == "0.5.0" or "ANDYX_CURRENT_CLIENT" in os.environ, "this is not the released client"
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
        while (await client.admin.cluster_status()).feature_level < 3:  # The rest needs feature level 3.
            await asyncio.sleep(0.02)
        await use_keys(client, topic + "-settings")
        await use_controls_and_outputs(client, topic + "-jobs", topic + "-results")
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
