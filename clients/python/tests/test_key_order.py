"""Later messages of a key wait for one that is retried, whatever happens to the server."""

import asyncio
import os
import signal

import pytest
from conftest import connect, coroutine

import andyx
from andyx import blocking

ORDERED = {"type": "shared", "key_ordered": True, "mode": "nonresilient", "start": "earliest"}
ONE_KEY = [andyx.OutMessage(b"%d" % i, b"key", partition=0) for i in range(4)]
OUTAGE_MS = 1_500  # release 0.2.0 stopped waiting after one second


async def finish(consumer, count):
    """Acknowledges messages, and returns their offsets in the order of their first arrival."""
    offsets = {}
    while len(offsets) < count:
        message = await consumer.receive(20_000)
        offsets[message.offset] = None
        consumer.acknowledge(message)
    return list(offsets)


@coroutine
@pytest.mark.parametrize("outage", ["pause", "restart"])
@pytest.mark.parametrize("answer", ["unacknowledge", "give_back"])
async def test_later_messages_wait_through_an_outage(own_server, topic, outage, answer):
    async with connect(own_server) as client:
        async with client.producer(topic) as producer:
            await producer.send_many(ONE_KEY)
        async with client.subscribe(topic, "s", **ORDERED) as consumer:
            first = await consumer.receive()
            if outage == "pause":
                own_server.process.send_signal(signal.SIGSTOP)
                await asyncio.to_thread(os.waitpid, own_server.process.pid, os.WUNTRACED)
            else:
                own_server.kill()
            getattr(consumer, answer)(first)
            assert await consumer.receive(OUTAGE_MS) is None
            if outage == "pause":
                own_server.process.send_signal(signal.SIGCONT)
            else:
                await asyncio.to_thread(own_server.start)
            assert await finish(consumer, 4) == [0, 1, 2, 3]


@coroutine
async def test_a_batch_from_before_a_restart_ends_at_the_retry(own_server, topic):
    async with connect(own_server) as client:
        async with client.producer(topic) as producer:
            await producer.send_many(ONE_KEY)
        async with client.subscribe(topic, "s", **ORDERED) as consumer:
            batch = await consumer.poll()
            own_server.kill()
            await asyncio.to_thread(own_server.start)
            messages = iter(batch)
            consumer.unacknowledge(next(messages))
            assert list(messages) == []
            assert await finish(consumer, 4) == [0, 1, 2, 3]


def test_a_batch_ends_at_a_retry_and_other_keys_continue(server, topic):
    with blocking.connect(server.address) as client:
        with client.producer(topic) as producer:
            producer.send_many([andyx.OutMessage(b"", key) for key in (b"a", b"a", b"b", b"b")])
        with client.subscribe(topic, "s", **ORDERED) as consumer:
            finished = []
            while len(finished) < 2:
                batch = consumer.poll(20_000)
                assert batch
                for message in batch:
                    if message.offset == 0:
                        consumer.unacknowledge(message, delay_ms=600_000)
                    else:
                        finished.append(message.offset)
                        consumer.acknowledge(message)
            assert finished == [2, 3]


@coroutine
async def test_an_acknowledgement_of_a_message_that_was_taken_back_is_reported(server, topic):
    async with connect(server) as client:
        async with client.producer(topic) as producer:
            await producer.send_many(ONE_KEY)
        async with client.subscribe(topic, "s", **ORDERED) as consumer:
            first, second = await consumer.receive(), await consumer.receive()
            consumer.unacknowledge(first, delay_ms=600_000)
            consumer.acknowledge(second)
            with pytest.raises(andyx.Error) as caught:
                await consumer.flush_answers()
            assert caught.value.code == "not_yours"
            await consumer.flush_answers()  # it is reported once
