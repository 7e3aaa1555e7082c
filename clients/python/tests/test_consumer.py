"""Consumers, against a real server."""

import asyncio
import random

import pytest
from conftest import condition, connect, coroutine, opened, when_free
from test_inbox import compressed_batch

import andyx
from andyx.inbox import Received

FAST = {"start": "earliest", "mode": "nonresilient"}


async def fill(client, topic, count, partitions=1):
    await client.admin.create_topic(topic, partitions)
    async with client.producer(topic) as producer:
        await producer.send_many([b"%d" % i for i in range(count)])


async def lag(client, topic, name):
    return (await client.admin.describe_subscription(topic, name)).lag_messages


@coroutine
@pytest.mark.parametrize("mode", ["resilient", "nonresilient"])
async def test_messages_come_in_order_until_they_are_acknowledged(server, topic, mode):
    async with connect(server) as client:
        await fill(client, topic, 50)
        async with client.subscribe(topic, "s", start="earliest", mode=mode) as consumer:
            async for message in consumer:
                consumer.acknowledge(message)
                if message.payload == b"29":
                    break
        assert await lag(client, topic, "s") == 20
        async with client.subscribe(topic, "s", start="earliest", mode=mode) as consumer:
            got = [await consumer.receive() for _ in range(1 if mode == "resilient" else 20)]
            assert got[0].payload == b"30"
            consumer.acknowledge(got)
        assert await lag(client, topic, "s") == 20 - len(got)


@coroutine
async def test_whole_batches_are_acknowledged_together(server, topic):
    async with connect(server) as client:
        await fill(client, topic, 20_000, partitions=3)
        async with client.subscribe(topic, "s", **FAST) as consumer:
            assert consumer.assigned == [0, 1, 2]
            got = set()
            async for batch in consumer.batches():
                assert {message.partition for message in batch} == {batch.partition}
                got |= {message.payload for message in batch}
                consumer.acknowledge(batch)
                if len(got) == 20_000:
                    break
            await consumer.flush_answers()
            assert consumer.stats.answers_confirmed == 20_000
        assert await lag(client, topic, "s") == 0


@coroutine
async def test_a_partitions_only_consumer_that_pauses_keeps_what_waits(server, topic):
    """Given back, it would be passed by later messages."""
    async with connect(server) as client:
        await fill(client, topic, 4)
        async with client.subscribe(topic, "s", ack_timeout_ms=60_000, **FAST) as consumer:
            inbox = consumer._inboxes[0]
            await condition(lambda: inbox.queue)
            consumer._active, consumer._active_at = False, float("-inf")
            consumer._look_after_unseen()
            assert inbox.queue
            assert not inbox.answers


@coroutine
async def test_each_kind_of_answer_does_what_it_says(server, topic):
    async with connect(server) as client:
        await fill(client, topic, 4)
        async with client.subscribe(topic, "s", **FAST) as consumer:
            first = [await consumer.receive() for _ in range(4)]
            consumer.acknowledge(first[0])
            consumer.skip(first[1])
            consumer.unacknowledge(first[2], delay_ms=50)
            consumer.give_back(first[3])
            again = sorted([await consumer.receive(), await consumer.receive()], key=lambda m: m[1])
            assert [message.offset for message in again] == [2, 3]
            assert [message.delivery_count for message in again] == [2, 1]
            assert again[0].first_delivered_us > 0
            consumer.answer("acknowledge", 0, 2, 3)
            await consumer.flush_answers()
            assert await consumer.receive(10) is None
        info = await client.admin.describe_subscription(topic, "s")
        assert (info.lag_messages, info.partitions[0].skipped) == (0, 1)


@coroutine
async def test_whoever_waits_may_be_cancelled_without_losing_a_message(server, topic):
    async with connect(server) as client, client.producer(topic) as producer:
        async with client.subscribe(topic, "s", **FAST) as consumer:
            got = []
            for i in range(100):
                waiting = asyncio.ensure_future(consumer.receive())
                sending = asyncio.ensure_future(producer.send(b"%d" % i))
                await asyncio.sleep(0.0005 * (i % 5))
                waiting.cancel()
                await asyncio.wait({waiting})
                if not waiting.cancelled():
                    got.append(waiting.result())
                await sending
            while len(got) < 100:
                got.append(await consumer.receive(5_000))
            assert [int(message.payload) for message in got] == list(range(100))
            consumer.acknowledge(got)


@coroutine
async def test_a_poll_without_messages_ends_in_time(server, topic):
    async with connect(server) as client:
        await fill(client, topic, 0)
        async with client.subscribe(topic, "s", **FAST) as consumer:
            assert len(await consumer.poll(20)) == 0
            assert await consumer.receive(0) is None


@coroutine
async def test_all_who_wait_get_their_part_of_a_large_frame(server, topic):
    async with connect(server) as client:
        await fill(client, topic, 0)
        async with client.subscribe(topic, "s", **FAST) as consumer:
            waiting = [asyncio.ensure_future(consumer.poll()) for _ in range(2)]
            await asyncio.sleep(0)
            frame = b"".join(compressed_batch(4 * i, bytes(2_000_000)) for i in range(2))
            inbox = consumer._inboxes[0]
            inbox.add(Received(memoryview(frame), [(0, 7)], [], 0, 0))
            consumer.received(inbox)
            got = await asyncio.wait_for(asyncio.gather(*waiting), 10)
            assert [len(batch) for batch in got] == [4, 4]


@coroutine
async def test_only_one_consumer_has_a_unique_subscription(server, topic):
    async with connect(server) as client, connect(server) as other:
        await fill(client, topic, 10)
        first = await client.subscribe(topic, "s", **FAST)
        message = await first.receive()
        with pytest.raises(andyx.Busy) as caught:
            await other.subscribe(topic, "s", **FAST)
        assert caught.value.code == "subscription_busy" and caught.value.remedy
        async with other.subscribe(topic, "s", take_over=True, **FAST) as second:
            assert (await second.receive()).offset == message.offset
            with pytest.raises(andyx.Closed, match="stale_attach"):
                async for _ in first:
                    pass
        await first.close()


@coroutine
async def test_workers_with_the_same_random_seed_do_not_replace_each_other(server, topic):
    async with connect(server) as client, connect(server) as other:
        await fill(client, topic, 1)
        for open_with in [
            lambda worker: worker.subscribe(topic, "s"),
            lambda worker: worker.producer(topic, name="p", instance="single"),
        ]:
            random.seed(42)
            async with open_with(client):
                random.seed(42)
                with pytest.raises(andyx.Busy):
                    await open_with(other)


@coroutine
async def test_closing_gives_back_at_once_what_nobody_got(server, topic):
    async with connect(server) as client, connect(server) as other:
        await fill(client, topic, 1_000)
        shared = {"type": "shared", **FAST}
        async with client.subscribe(topic, "s", **shared) as first:
            for _ in range(10):
                first.acknowledge(await first.receive())
            async with other.subscribe(topic, "s", **shared) as second:
                await first.close()
                got = set()
                while len(got) < 990:
                    message = await second.receive(5_000)
                    assert message is not None and message.delivery_count == 1
                    second.acknowledge(message)
                    got.add(message.offset)
                assert got == set(range(10, 1_000))


@coroutine
async def test_the_iteration_ends_when_the_consumer_is_closed(server, topic):
    async with connect(server) as client:
        await fill(client, topic, 0)
        consumer = await client.subscribe(topic, "s", **FAST)

        async def take():
            return [message async for message in consumer]

        taking = asyncio.ensure_future(take())
        await asyncio.sleep(0.01)
        await consumer.close()
        assert await taking == []


@coroutine
async def test_failover_moves_partitions_and_loses_nothing(server, topic):
    async with connect(server) as client, connect(server) as other:
        await fill(client, topic, 4_000, partitions=4)
        failover = {"type": "failover", **FAST}
        got = []

        async def take(consumer):
            async for message in consumer:
                got.append(message.payload)
                consumer.acknowledge(message)
                if len(got) % 100 == 0:
                    await asyncio.sleep(0.001)

        first = await client.subscribe(topic, "s", name="a", **failover)
        tasks = [asyncio.ensure_future(take(first))]
        second = await other.subscribe(topic, "s", name="b", **failover)
        tasks.append(asyncio.ensure_future(take(second)))
        await condition(lambda: len(second.assigned) == 2)
        assert len(first.assigned) == 2
        await first.close()
        await condition(lambda: len(set(got)) == 4_000)
        assert second.assigned == [0, 1, 2, 3]
        await second.close()
        await asyncio.gather(*tasks)
        assert await lag(client, topic, "s") == 0


@coroutine
async def test_a_reset_delivers_from_the_new_position(server, topic):
    async with connect(server) as client:
        await fill(client, topic, 100)
        async with client.subscribe(topic, "s", **FAST) as consumer:
            for _ in range(100):
                consumer.acknowledge(await consumer.receive())
            await consumer.flush_answers()
            await client.admin.reset_subscription(topic, "s", andyx.Start.offset(90))
            assert (await consumer.receive(5_000)).offset == 90


@coroutine
async def test_messages_come_on_after_a_restart_of_the_server(own_server, topic):
    async with connect(own_server) as client:
        await fill(client, topic, 5_000)
        async with client.subscribe(topic, "s", credit_messages=500, **FAST) as consumer:
            got = set()
            restarts = [1_000, 3_000]
            while len(got) < 5_000:
                message = await consumer.receive(20_000)
                got.add(message.offset)
                consumer.acknowledge(message)
                if restarts and len(got) == restarts[0]:
                    restarts.pop(0)
                    own_server.kill()
                    await asyncio.to_thread(own_server.start)
            await consumer.flush_answers()
            assert consumer.stats.reconnects >= 1
        assert await lag(client, topic, "s") == 0


@coroutine
async def test_a_consumer_outlives_servers_that_are_away_for_longer_than_a_request(
    own_server, topic
):
    async with connect(own_server, request_timeout_ms=200) as client:
        await fill(client, topic, 100)
        async with client.subscribe(topic, "s", credit_messages=10, **FAST) as consumer:
            got = [await consumer.receive()]
            own_server.kill()
            for _ in range(4):  # so long that even a second try to attach would have ended
                with pytest.raises(andyx.Unavailable, match="timed_out"):
                    await client.admin.list_topics()
            await asyncio.to_thread(own_server.start)
            while len({message.offset for message in got}) < 100:
                got.append(await consumer.receive(20_000))
                consumer.acknowledge(got[-1])
            consumer.acknowledge(got)


@coroutine
async def test_the_first_attach_ends_in_time(own_server, topic):
    async with connect(own_server, request_timeout_ms=200) as client:
        own_server.kill()
        with pytest.raises(andyx.Unavailable, match="timed_out"):
            await client.subscribe(topic, "s")


@coroutine
async def test_a_subscribe_that_is_cancelled_leaves_nothing_behind(server, topic):
    async with connect(server) as client, connect(server) as other:
        await fill(client, topic, 1)
        for turns in range(1, 30):
            name = f"s{turns}"
            opening = asyncio.ensure_future(opened(client.subscribe(topic, name, **FAST)))
            for _ in range(turns):
                await asyncio.sleep(0)
            opening.cancel()
            await asyncio.wait({opening})
            if not opening.cancelled():
                await opening.result().close()
            await (await when_free(lambda name=name: other.subscribe(topic, name, **FAST))).close()


@coroutine
async def test_an_acknowledgement_of_another_consumers_message_is_reported(server, topic):
    async with connect(server) as client, connect(server) as other:
        await fill(client, topic, 1)
        shared = {"type": "shared", **FAST}
        slow = await client.subscribe(topic, "s", **shared)
        message = await slow.receive()
        async with other.subscribe(topic, "s", **shared) as second:
            slow._coordinator._transport.abort()  # as after a session timeout
            assert (await second.receive(20_000)).offset == message.offset
            slow.acknowledge(message)
            with pytest.raises(andyx.Error) as caught:
                await slow.close()
            assert caught.value.code == "not_yours"
            info = await client.admin.describe_subscription(topic, "s")
            assert info.lag_messages == 1
            assert info.partitions[0].blocked_code != "unavailable"
