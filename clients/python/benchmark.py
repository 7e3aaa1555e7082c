#!/usr/bin/env python3
"""Messages/s of this client, and of aiokafka beside it.

    clients/python/benchmark.py [--server HOST:PORT] [--kafka HOST:PORT] [--messages N] [--bytes N]
    clients/python/benchmark.py --latency [--partitions N] [--keyed] [--messages N] [--bytes N]

Each line is the best of three rounds; CPU is that of this program alone. Publishing ends when
every message is stored, consuming when every answer is confirmed (or every offset committed).
"""

from __future__ import annotations

import argparse
import asyncio
import pathlib
import sys
import time
from collections.abc import Awaitable, Callable
from typing import Any

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent / "src"))

import andyx

Work = Callable[[], Awaitable[int]]

ROUNDS = 3
WINDOW = 1_000  # messages between two looks at the event loop
TIMED_EVERY = 13  # messages: a prime, so that those that are timed are anywhere in their batches


class Clock:
    """Both times since it was started."""

    def __init__(self) -> None:
        self.start()

    def start(self) -> None:
        """Again, when there was something to wait for that is not measured."""
        self.began, self.cpu = time.perf_counter(), time.process_time()

    def rates(self, messages: int) -> tuple[float, float]:
        """Messages for each second, and for each second of CPU."""
        seconds, cpu = time.perf_counter() - self.began, time.process_time() - self.cpu
        return messages / seconds, messages / cpu


CLOCK = Clock()


async def measure(name: str, work: Work) -> None:
    """Prints the best of some rounds."""
    best = (0.0, 0.0)
    for _ in range(ROUNDS):
        CLOCK.start()
        messages = await work()
        best = max(best, CLOCK.rates(messages))
    print(f"{name:<52}{best[0]:>12,.0f}/s {best[1]:>12,.0f} for each CPU second", flush=True)


def name_of(prefix: str) -> str:
    """One that was not used before."""
    return f"{prefix}-{time.time_ns()}"


async def andy_x(server: str, messages: int, payload: bytes) -> None:
    """This client."""
    topic = name_of("benchmark")
    async with andyx.connect(server) as client:
        producer = await client.producer(topic)

        async def each() -> int:
            sent = []
            for i in range(messages):
                if i % WINDOW == 0:
                    await asyncio.sleep(0)
                    await producer.drain()
                sent.append(producer.send_nowait(payload))
            for one in sent:
                await one
            return messages

        async def many() -> int:
            await producer.send_many([payload] * messages)
            return messages

        await measure("Andy X, published, a future for each message", each)
        await measure("Andy X, published, send_many", many)
        await producer.close()

        async def consume(take: Callable[[Any], Awaitable[None]]) -> int:
            options: Any = {"start": "earliest", "mode": "nonresilient"}
            async with client.subscribe(topic, name_of("s"), **options) as consumer:
                await take(consumer)
            return messages

        async def one_by_one(consumer: andyx.Consumer) -> None:
            left = messages
            async for message in consumer:
                consumer.acknowledge(message)
                left -= 1
                if left == 0:
                    break
            await consumer.flush_answers()

        async def in_batches(consumer: andyx.Consumer) -> None:
            left = messages * len(payload)
            while left > 0:
                batch = await consumer.poll()
                for message in batch:
                    left -= len(message.payload)
                consumer.acknowledge(batch)
            await consumer.flush_answers()

        await measure("Andy X, consumed, acknowledged one by one", lambda: consume(one_by_one))
        await measure("Andy X, consumed, acknowledged in batches", lambda: consume(in_batches))
        await client.admin.delete_topic(topic)


async def latency(server: str, messages: int, payload: bytes, partitions: int, keyed: bool) -> None:
    """One round at full speed: how long messages take from send_nowait to their callback."""
    topic = name_of("benchmark")
    took: list[float] = []

    def timed(began: float) -> Callable[[object], None]:
        return lambda _: took.append(time.perf_counter() - began)

    async with andyx.connect(server) as client:
        await client.admin.create_topic(topic, partitions=partitions)
        async with client.producer(topic) as producer:
            CLOCK.start()
            for i in range(messages):
                if i % WINDOW == 0:
                    await asyncio.sleep(0)
                await producer.drain()
                sent = producer.send_nowait(payload, b"%d" % i if keyed else None)
                if i % TIMED_EVERY == 0:
                    sent.add_done_callback(timed(time.perf_counter()))
        rate, cpu_rate = CLOCK.rates(messages)
        await client.admin.delete_topic(topic)
    took.sort()
    p50, p99 = (1000 * took[len(took) * percent // 100] for percent in (50, 99))
    print(f"published {rate:,.0f}/s, {cpu_rate:,.0f} for each CPU second")
    print(f"stored after p50 {p50:.1f} ms, p99 {p99:.1f} ms")


async def kafka(server: str, messages: int, payload: bytes) -> None:
    """What users of Kafka take."""
    import aiokafka  # type: ignore[import-not-found, import-untyped, unused-ignore]

    topic = name_of("benchmark")
    producer = aiokafka.AIOKafkaProducer(
        bootstrap_servers=server, acks=1, max_batch_size=65_536, linger_ms=2
    )
    await producer.start()

    async def each() -> int:
        sent = [await producer.send(topic, payload) for _ in range(messages)]
        for one in sent:
            await one
        return messages

    await measure("aiokafka, published, a future for each message", each)
    await producer.stop()

    open_consumers: list[Any] = []

    async def consume(one_by_one: bool) -> int:
        consumer = aiokafka.AIOKafkaConsumer(
            topic,
            bootstrap_servers=server,
            group_id=name_of("g"),
            auto_offset_reset="earliest",
            enable_auto_commit=False,
            max_partition_fetch_bytes=16 * 1024 * 1024,
        )
        await consumer.start()
        await consumer.getone()  # a group takes its time to begin
        CLOCK.start()
        left = messages - 1
        if one_by_one:
            async for _ in consumer:
                left -= 1
                if left % WINDOW == 0:
                    await consumer.commit()
                if left == 0:
                    break
        while left > 0:
            for batch in (await consumer.getmany(timeout_ms=1_000)).values():
                for message in batch:
                    left -= len(message.value) > 0
            await consumer.commit()
        open_consumers.append(consumer)
        return messages

    await measure("aiokafka, consumed, committed each 1,000 messages", lambda: consume(True))
    await measure("aiokafka, consumed, committed with each batch", lambda: consume(False))
    for consumer in open_consumers:
        await consumer.stop()


def main() -> None:
    """Reads the arguments."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("--server", default="127.0.0.1:6540")
    parser.add_argument("--kafka", help="a broker of Kafka, for the same with aiokafka")
    parser.add_argument("--messages", type=int, default=300_000)
    parser.add_argument("--bytes", type=int, default=100)
    parser.add_argument("--latency", action="store_true", help="only that of publishing, one round")
    parser.add_argument("--partitions", type=int, default=1, help="with --latency")
    parser.add_argument("--keyed", action="store_true", help="with --latency")
    arguments = parser.parse_args()
    payload = b"x" * arguments.bytes
    if arguments.latency:
        spread = arguments.partitions, arguments.keyed
        asyncio.run(latency(arguments.server, arguments.messages, payload, *spread))
        return
    asyncio.run(andy_x(arguments.server, arguments.messages, payload))
    if arguments.kafka:
        asyncio.run(kafka(arguments.kafka, arguments.messages, payload))


if __name__ == "__main__":
    main()
