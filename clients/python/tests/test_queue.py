"""Queues, delivery settings and dead letters, against a real server."""

import asyncio
import datetime
import time
from typing import Any

import pytest
from conftest import Server, condition, connect, coroutine
from test_consumer import fill

import andyx
from andyx import blocking


@coroutine
async def test_workers_that_name_no_type_share_a_queue(server: Server, topic: str) -> None:
    async with connect(server) as client:
        await fill(client, topic, 100)
        await client.admin.create_subscription(topic, "s", type="queue", start="earliest")
        workers = [await client.subscribe(topic, "s") for _ in range(4)]
        jobs = await asyncio.gather(*[worker.poll() for worker in workers])
        assert [len(batch) for batch in jobs] == [1] * 4
        assert len({batch[0].offset for batch in jobs}) == 4
        assert workers[0].ack_timeout_ms == 60_000


@coroutine
async def test_none_keeps_a_setting_and_zero_turns_it_off(server: Server, topic: str) -> None:
    async with connect(server) as client:
        await client.admin.create_topic(topic)
        await client.admin.create_subscription(topic, "s", type="queue")
        await client.admin.alter_subscription(
            topic, "s", ack_timeout_ms=0, backoff_ms=datetime.timedelta(seconds=2)
        )
        (info,) = await client.admin.list_subscriptions(topic)
        assert info.type is andyx.SubscriptionType.QUEUE
        assert (info.ack_timeout_ms, info.backoff_ms, info.max_deliveries) == (0, 2_000, 10)


@coroutine
async def test_invalid_arguments_are_rejected(server: Server, topic: str) -> None:
    async with connect(server) as client:
        letters: Any = client.dead_letters(topic)
        for call in (
            lambda: client.admin.alter_subscription(topic, "s", ack_timeout_ms=-1),
            lambda: client.subscribe(topic, "s", type="queue", mode="resilient"),
            lambda: client.subscribe(topic, "s", max_unconfirmed_acks=-1),
            lambda: letters.discard(None),
            lambda: letters.discard(andyx.DeadLetterId(0, 1)),
            lambda: letters.redrive(count=-1),
        ):
            with pytest.raises(andyx.Error) as raised:
                await call()
            assert raised.value.code == "bad_argument"


def test_many_dead_letters_of_a_topic_with_a_long_name(server: Server) -> None:
    topic = "x" * 128
    with blocking.connect(server.address) as client:
        with client.producer(topic) as producer:
            producer.send_many([b""] * 1_200)
        letters = client.dead_letters(topic)
        assert not list(letters.list())
        with client.subscribe(topic, "s", start="earliest", mode="nonresilient") as consumer:
            seen = 0
            while seen < 1_200:
                batch = consumer.poll()
                consumer.dead_letter(batch, "x" + "é" * 300)
                seen += len(batch)
        deadline = time.monotonic() + 30
        while len(found := list(letters.list())) < 1_200:  # they are copied in the background
            assert time.monotonic() < deadline
        assert (found[0].reason, found[0].subscription) == ("x" + "é" * 255, "s")
        with pytest.raises(andyx.Error) as raised:
            letters.discard([found[5].id, (0, 1_200)])
        assert raised.value.code == "offset_out_of_range"
        assert letters.redrive(count=1_100) == 1_100
        assert [one.id for one in letters.list()] == [one.id for one in found[1_101:]]


@coroutine
async def test_a_new_ack_timeout_makes_no_acknowledgement_late(server: Server, topic: str) -> None:
    async with connect(server) as client:
        await fill(client, topic, 1)
        await client.admin.create_subscription(topic, "s", type="queue", start="earliest")
        async with client.subscribe(topic, "s") as worker:
            job = await worker.poll()
            await client.admin.alter_subscription(topic, "s", ack_timeout_ms=30_000)
            async with client.subscribe(topic, "s") as other:
                await condition(lambda: other.ack_timeout_ms == 30_000)  # the partition has it
            worker.acknowledge(job)
            await worker.flush_answers()
