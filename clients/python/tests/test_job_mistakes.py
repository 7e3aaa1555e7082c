"""Mistakes with jobs that the client prevents or reports, and the helpers that avoid them."""

import datetime
import time
from typing import Any

import pytest
from conftest import Server, condition, connect, coroutine
from test_consumer import fill

import andyx
from andyx import blocking, consumer

HOUR_US = 3_600_000_000


def codes(caplog: pytest.LogCaptureFixture) -> list[str]:
    return [getattr(record, "code", "") for record in caplog.records]


def test_a_job_cannot_be_acknowledged_on_another_topic(server: Server, topic: str) -> None:
    with blocking.connect(server.address) as client:
        consumers = []
        for name in f"{topic}-a", f"{topic}-b":
            with client.producer(name) as producer:
                producer.send(b"")
            consumers.append(client.subscribe(name, "q", type="queue", start="earliest"))
        first, second = consumers
        batch = first.poll()
        for answer in second.acknowledge, second.skip, second.dead_letter, second.unacknowledge:
            for wrong in batch, batch[0], [batch[0]]:
                with pytest.raises(andyx.Error) as raised:
                    answer(wrong)
                assert raised.value.code == "bad_argument"
        own = second.receive(10_000)
        assert own is not None and own.offset == batch[0].offset
        second.acknowledge(own)
        second.flush_answers()
        second.acknowledge(own)  # A repetition is harmless, although `first` holds that offset.
        second.close()
        first.close()


@coroutine
async def test_a_consumer_that_only_finishes_its_job_keeps_no_other(
    server: Server, topic: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(consumer, "_MAX_IDLE_SECONDS", 0.3)
    async with connect(server) as client, client.producer(topic) as producer:
        await producer.send(b"long")
        async with client.subscribe(topic, "q", type="queue", start="earliest") as old:
            assert await old.receive(10_000) and not await old.receive(1)
            await producer.send(b"short")
            await condition(lambda: old.stats.messages_received == 2)
            async with client.subscribe(topic, "q") as new:
                assert await new.receive(5_000)


@coroutine
async def test_a_new_queue_reports_the_jobs_that_it_skips(
    server: Server, topic: str, caplog: pytest.LogCaptureFixture
) -> None:
    async with connect(server) as client:
        await fill(client, topic, 1)
        for _ in range(2):
            async with client.subscribe(topic, "q", type="queue"):
                assert codes(caplog) == ["jobs_skipped"]


def test_a_delay_counts_from_the_send(server: Server, topic: str) -> None:
    hour = datetime.timedelta(hours=1)
    with blocking.connect(server.address) as client, client.producer(topic) as producer:
        before = time.time_ns() // 1000
        producer.send(b"", delay_ms=3_600_000)
        producer.send_nowait(b"", delay_ms=hour, ttl_ms=1_000).result()
        producer.send_many([andyx.OutMessage(b"").delayed(3_600_000)])
        client.keys(topic).write([andyx.OutMessage(b"", b"k").delayed(hour)])
        after = time.time_ns() // 1000
        stored = list(client.admin.messages(topic))
        assert [before <= one.deliver_at_us - HOUR_US <= after for one in stored] == [True] * 4
        assert int(stored[1].header("andyx-expires")) == stored[1].deliver_at_us // 1000 + 1_000
        invalid: list[dict[str, Any]] = [{"delay_ms": -1}, {"delay_ms": -hour}]
        for options in *invalid, {"delay_ms": 1, "deliver_at_us": after}:
            for send in producer.send, producer.send_nowait:
                with pytest.raises(andyx.NotStored) as raised:
                    send(b"", **options)
                assert raised.value.code == "bad_argument"


def test_a_time_in_the_wrong_unit_is_reported_once(
    server: Server, topic: str, caplog: pytest.LogCaptureFixture
) -> None:
    with blocking.connect(server.address) as client, client.producer(topic) as producer:
        producer.send(b"", deliver_at_us=time.time() * 1e6)
        assert not codes(caplog)
        producer.send(b"", deliver_at_us=time.time() * 1e3)
        producer.send(b"", deliver_at_us=time.time())
    assert codes(caplog) == ["deliver_at_in_past"]


def test_a_carrier_passes_text_and_keeps_other_headers(server: Server, topic: str) -> None:
    carrier = andyx.HeaderCarrier([("raw", b"\xff"), ("raw", b"2"), ("traceparent", b"old")])
    carrier["traceparent"] = "00-ab"  # as OpenTelemetry's default setter does
    with blocking.connect(server.address) as client, client.producer(topic) as producer:
        producer.send(b"", headers=carrier)
        (message,) = client.admin.messages(topic)
    assert list(message.headers) == [("raw", b"\xff"), ("raw", b"2"), ("traceparent", b"00-ab")]
    received = andyx.HeaderCarrier(message.headers)
    assert (received.get("traceparent"), received.get("baggage")) == ("00-ab", None)
    assert list(received.keys()) == ["raw", "traceparent"]
