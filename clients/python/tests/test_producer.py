"""Producers, against a real server."""

import asyncio

import pytest
from conftest import condition, connect, coroutine, opened, when_free

import andyx
from andyx import frames


async def stored(client, topic, partition=0):
    return [message async for message in client.admin.messages(topic, partition)]


@coroutine
async def test_what_is_sent_is_what_is_stored(server, topic):
    async with connect(server) as client, client.producer(topic) as producer:
        headers = [("a", b"1"), ("a", b""), ("é", b"\xff")]
        sent = await producer.send(b"hello", b"k-1", headers, time_us=1_700_000_000_000_000)
        (message,) = await stored(client, topic)
        assert (message.partition, message.offset) == (sent.partition, sent.offset) == (0, 0)
        assert (message.payload, message.key) == (b"hello", b"k-1")
        assert list(message.headers) == headers
        assert message.header("a") == b"1" and message.header("b") is None
        assert message.time_us == 1_700_000_000_000_000
        assert sent.copies == 1 and sent.append_time_us == message.append_time_us


@coroutine
@pytest.mark.parametrize("compression", ["none", "lz4", "zstd"])
async def test_send_many_tells_where_each_message_is(server, topic, compression):
    async with connect(server) as client:
        await client.admin.create_topic(topic, 3)
        async with client.producer(topic, compression=compression, batch_bytes=4096) as producer:
            payloads = [b"%d" % i * (i % 50) for i in range(5_000)]
            sent = await producer.send_many(payloads)
            assert len(sent) == len(payloads)
            found = {}
            for partition in range(3):
                for message in await stored(client, topic, partition):
                    found[message.partition, message.offset] = message.payload
            assert [found[one.partition, one.offset] for one in sent] == payloads
            counts = [sum(one.partition == partition for one in sent) for partition in range(3)]
            assert max(counts) - min(counts) <= 1  # message by message, whatever the batches are


@coroutine
async def test_send_many_takes_messages_of_all_kinds_and_tells_what_failed(server, topic):
    async with connect(server) as client:
        await client.admin.create_topic(topic, 2)
        async with client.producer(topic) as producer:
            messages = [
                b"bare",
                andyx.OutMessage(b"keyed", key=b"order-1"),
                andyx.OutMessage(b"nowhere", partition=7),
                andyx.OutMessage(b"fixed", partition=1),
                b"x" * 9_000_000,
            ]
            outcomes = await producer.send_many(messages, return_exceptions=True)
            assert [type(one) for one in outcomes] == [
                andyx.Delivered, andyx.Delivered, andyx.NotStored, andyx.Delivered, andyx.NotStored,
            ]  # fmt: skip
            assert outcomes[1].partition == andyx.partition_of(b"order-1", 2)
            assert outcomes[3].partition == 1
            assert [outcomes[i].code for i in (2, 4)] == ["unknown_partition", "message_too_large"]
            with pytest.raises(andyx.NotStored, match="unknown_partition"):
                await producer.send_many(messages)


@coroutine
async def test_send_many_tells_what_was_stored_before_the_producer_was_fenced(server, topic):
    async with connect(server) as client:
        options = {"name": "billing", "buffer_bytes": 50_000, "batch_bytes": 10_000}
        producer = await client.producer(topic, **options)
        sending = asyncio.ensure_future(
            producer.send_many([b"%d" % i for i in range(20_000)], return_exceptions=True)
        )
        await condition(lambda: producer.stats.messages_acked > 0)
        await client.admin.delete_producer(topic, "billing")
        outcomes = await sending
        kept = [one.offset for one in outcomes if isinstance(one, andyx.Delivered)]
        failed = [one for one in outcomes if not isinstance(one, andyx.Delivered)]
        assert kept == list(range(len(kept))) and len(kept) + len(failed) == 20_000
        assert {one.code for one in failed} <= {"producer_fenced"}
        maybe = sum(isinstance(one, andyx.MaybeStored) for one in failed)
        assert len(kept) <= len(await stored(client, topic)) <= len(kept) + maybe
        await producer.close()


@coroutine
async def test_errors_of_sending_say_what_to_do(server, topic):
    async with connect(server) as client, client.producer(topic) as producer:
        for arguments, code in [
            ({"payload": b"x", "partition": 9}, "unknown_partition"),
            ({"payload": b"x", "headers": {"": b""}}, "bad_argument"),
            ({"payload": b"x" * 9_000_000}, "message_too_large"),
            ({"payload": b"x", "deliver_at_us": 2**62}, "bad_argument"),  # says the server
        ]:
            with pytest.raises(andyx.NotStored) as caught:
                await producer.send(**arguments)
            assert caught.value.code == code
            assert caught.value.stored == "not_stored"
            assert caught.value.remedy in str(caught.value) != ""
        with pytest.raises(TypeError, match="encode"):
            await producer.send("text")
        assert (await producer.send(b"next")).offset == 0  # it goes on


@coroutine
async def test_by_default_messages_wait_only_while_batches_are_in_flight(
    server, topic, monkeypatch
):
    monkeypatch.setattr("andyx.producer._MAX_AUTOMATIC_LINGER_MS", 3_600_000)
    async with connect(server) as client, client.producer(topic) as producer:
        first = producer.send_nowait(b"first")
        while not first.batch.is_sealed:  # noqa: ASYNC110  # before its response is read
            await asyncio.sleep(0)
        for _ in range(3):
            producer.send_nowait(b"later")
        await condition(lambda: producer.stats.messages_acked == 4)
        assert producer.stats.batches_acked == 2


@coroutine
async def test_a_full_buffer_makes_wait(server, topic):
    async with connect(server) as client:
        async with client.producer(topic, buffer_bytes=10_000, linger_ms=10_000) as producer:
            with pytest.raises(andyx.NotStored, match="overloaded"):
                for _ in range(1_000):
                    producer.send_nowait(b"x" * 100)
            waiting = asyncio.ensure_future(producer.drain())
            await asyncio.sleep(0)
            assert not waiting.done()
            await producer.flush()
            await waiting
            sent = await asyncio.gather(*[producer.send(b"x" * 1_000) for _ in range(100)])
            assert len({one.offset for one in sent}) == 100


@coroutine
async def test_a_cancelled_send_disturbs_nobody(server, topic):
    async with connect(server) as client, client.producer(topic) as producer:
        tasks = [asyncio.ensure_future(producer.send(b"%d" % i)) for i in range(100)]
        await asyncio.sleep(0)
        for task in tasks[::2]:
            task.cancel()
        done = await asyncio.gather(*tasks, return_exceptions=True)
        assert all(isinstance(one, andyx.Delivered) for one in done[1::2])
        await producer.flush()
        payloads = [message.payload for message in await stored(client, topic)]
        assert payloads == [b"%d" % i for i in range(100)]  # what was accepted is sent


@coroutine
async def test_outcomes_may_be_awaited_called_back_or_left(server, topic):
    async with connect(server) as client, client.producer(topic) as producer:
        called = []
        sent = producer.send_nowait(b"1")
        sent.add_done_callback(called.append)
        producer.send_nowait(b"2")
        with pytest.raises(asyncio.InvalidStateError):
            sent.result()
        await producer.flush()
        assert called == [sent] and sent.done()
        assert sent.result() == await sent and sent.exception() is None


@coroutine
async def test_flush_raises_only_what_nobody_has_seen(server, topic):
    async with connect(server) as client, client.producer(topic) as producer:
        late = {"deliver_at_us": 2**62}
        with pytest.raises(andyx.NotStored):
            await producer.send(b"seen", **late)
        await producer.flush()
        producer.send_nowait(b"unseen", **late)
        with pytest.raises(andyx.NotStored, match="bad_argument"):
            await producer.flush()
        await producer.flush()


@coroutine
async def test_a_single_producer_fences_the_one_before(server, topic):
    async with connect(server) as client, connect(server) as other:
        options = {"name": "billing", "instance": "single"}
        first = await client.producer(topic, **options)
        await first.send(b"1")
        with pytest.raises(andyx.Busy):
            await other.producer(topic, **options)
        await first.close()
        async with other.producer(topic, **options) as second:
            await second.send(b"2")
            await client.admin.delete_producer(topic, "billing")
            with pytest.raises(andyx.NotStored, match="producer_fenced"):
                await second.send(b"3")
        with pytest.raises(andyx.Closed):
            await first.send(b"4")


@coroutine
async def test_an_opening_that_is_cancelled_leaves_the_name_free(server, topic):
    async with connect(server) as client, connect(server) as other:
        await client.admin.create_topic(topic)
        for turns in range(1, 30):
            options = {"name": f"p{turns}", "instance": "single"}
            opening = asyncio.ensure_future(opened(client.producer(topic, **options)))
            for _ in range(turns):
                await asyncio.sleep(0)
            opening.cancel()
            await asyncio.wait({opening})
            if not opening.cancelled():
                await opening.result().close()
            again = await when_free(lambda options=options: other.producer(topic, **options))
            await again.send(b"1")
            await again.close()


@coroutine
async def test_of_one_message_id_one_message_is_stored(server, topic):
    async with connect(server) as client:
        info = await client.admin.create_topic(topic)
        await client.admin.scopes.set_settings(info.topic, {"dedup-window-ms": "60000"})
        async with client.producer(topic) as producer:
            ids = ["a", "b", "a", "c"]
            made = [andyx.OutMessage(b"%d" % i, message_id=one) for i, one in enumerate(ids)]
            outcomes = await producer.send_many(made)
            assert [one.offset for one in outcomes] == [0, 1, 0, 2]
            again = await producer.send_many([*made, andyx.OutMessage(b"new")])
            assert [(one.offset, one.duplicate) for one in again] == [
                (0, True), (1, True), (0, True), (2, True), (3, False),
            ]  # fmt: skip
            payloads = [one.payload for one in await stored(client, topic)]
            assert payloads == [b"0", b"1", b"3", b"new"]


@coroutine
async def test_messages_outlive_a_restart_of_the_server_in_order_and_once(own_server, topic):
    async with connect(own_server) as client, client.producer(topic, linger_ms=0) as producer:
        sent = []

        async def send():
            for i in range(3_000):
                sent.append(producer.send_nowait(b"%d" % i))
                if i % 50 == 0:
                    await asyncio.sleep(0.002)

        sending = asyncio.ensure_future(send())
        for count in (500, 1_500):
            await condition(lambda count=count: len(sent) > count)
            own_server.kill()
            await asyncio.to_thread(own_server.start)
        await sending
        offsets = [(await one).offset for one in sent]
        assert offsets == list(range(3_000))
        payloads = [message.payload for message in await stored(client, topic)]
        assert payloads == [b"%d" % i for i in range(3_000)]


@coroutine
async def test_without_a_server_messages_fail_in_time(own_server, topic):
    async with connect(own_server) as client:
        producer = await client.producer(topic, delivery_timeout_ms=300)
        await producer.send(b"1")
        own_server.kill()
        with pytest.raises(andyx.Error, match="timed_out") as caught:
            await producer.send(b"2")
        assert isinstance(caught.value, (andyx.NotStored, andyx.MaybeStored))
        await producer.close()


@coroutine
async def test_the_default_acks_level_is_quorum(server, topic):
    async with connect(server) as client:
        for options, level in (({}, 2), ({"acks": "main"}, 1), ({"acks": "none"}, 0)):
            async with client.producer(topic, **options) as producer:
                await producer.send(b"")
                frame = producer._senders[0]._writer.write(1, bytearray(), (0, 0))
                assert frames.Reply(frame[4:]).table.Acks() == level


@coroutine
@pytest.mark.parametrize(("window_ms", "warnings"), [("0", 1), ("60000", 0)])
async def test_ignored_message_ids_cause_one_warning(server, topic, caplog, window_ms, warnings):
    async with connect(server) as client:
        info = await client.admin.create_topic(topic)
        await client.admin.scopes.set_settings(info.topic, {"dedup-window-ms": window_ms})
        async with client.producer(topic) as producer:
            await producer.send(b"", key=b"without an id")
            assert not caplog.records
            for _ in range(3):
                await producer.send(b"", message_id="order-1")
    assert [record.code for record in caplog.records] == ["message_id_ignored"] * warnings
