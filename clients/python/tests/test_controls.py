"""TTLs, and what the controls of a subscription do with invalid arguments."""

import datetime
import itertools
import time

import pytest
from conftest import connect, coroutine

import andyx
from andyx import blocking

HOUR = datetime.timedelta(hours=1)
HOUR_MS = 3_600_000


def test_every_way_of_sending_sets_one_expiry_header(server, topic):
    headers = [("andyx-expires", b"1"), ("other", b"x"), ("andyx-expires", b"2")]
    before_ms = time.time_ns() // 1_000_000
    due_ms = before_ms + 24 * HOUR_MS
    with blocking.connect(server.address) as client, client.producer(topic) as producer:
        producer.send(b"", headers=headers, ttl_ms=HOUR)
        producer.send_nowait(b"", headers=dict(headers), ttl_ms=HOUR_MS).result()
        producer.send_many([andyx.OutMessage(b"", None, headers, deliver_at_us=1, ttl_ms=HOUR)])
        after_ms = time.time_ns() // 1_000_000
        producer.send(b"", deliver_at_us=due_ms * 1000, ttl_ms=HOUR)
        producer.send(b"", headers=headers)
        *immediate, delayed, plain = (list(one.headers) for one in client.admin.messages(topic))
    assert len(immediate) == 3
    for other, (name, value) in immediate:
        assert (other, name) == (("other", b"x"), "andyx-expires")
        assert before_ms <= int(value) - HOUR_MS <= after_ms
    assert delayed == [("andyx-expires", b"%d" % (due_ms + HOUR_MS))]
    assert plain == headers


@coroutine
async def test_invalid_controls_are_rejected(server, topic):
    async with connect(server) as client, client.producer(topic) as producer:
        admin = client.admin
        for call in (
            producer.send(b"", ttl_ms=-1),
            producer.send(b"", ttl_ms="1s"),
            admin.pause_subscription(topic, "s", -HOUR),
            admin.cancel_message(topic, 0, None),
            admin.create_subscription(topic, "s", max_rate=-1),
            admin.alter_subscription(topic, "s", dead_letter_expired="false"),
        ):
            with pytest.raises(andyx.Error) as raised:
                await call
            assert raised.value.code == "bad_argument"


@coroutine
async def test_a_pause_stops_an_iteration_that_never_awaits(server, topic):
    async with connect(server) as client, client.producer(topic) as producer:
        await producer.send_many([andyx.OutMessage(b"")] * 1000)
        async with client.subscribe(topic, "s", start="earliest", mode="nonresilient") as consumer:
            last = await consumer.receive()
            with blocking.connect(server.address) as other:
                other.admin.pause_subscription(topic, "s")
            while message := await consumer.receive(0):
                last = message
                time.sleep(0.01)  # noqa: ASYNC251
            assert last.offset < 100
            await client.admin.resume_subscription(topic, "s")
            assert (await consumer.receive()).offset == last.offset + 1


@pytest.mark.parametrize("processed", [5, 10])
@coroutine
async def test_a_pause_during_a_second_iteration_repeats_no_message(server, topic, processed):
    async with connect(server) as client, client.producer(topic) as producer:
        await producer.send_many([andyx.OutMessage(b"")] * 10)
        async with client.subscribe(topic, "s", start="earliest", mode="nonresilient") as consumer:
            batch = await consumer.poll()
            seen = list(itertools.islice(batch, processed))
            again = iter(batch)
            first = next(again)
            await client.admin.pause_subscription(topic, "s")
            consumer.acknowledge(first)
            await consumer.flush_answers()  # The confirmation follows the notice of the pause.
            seen += [one for one in again if one.offset >= processed]
            await client.admin.resume_subscription(topic, "s")
            await producer.send(b"")
            while seen[-1].offset < 10:
                seen += await consumer.poll()
    assert [one.offset for one in seen] == list(range(11))
