"""The prefetching resilient consumer: one message per partition at a time, in order."""

import asyncio

import pytest
from conftest import Server, connect, coroutine
from test_consumer import fill
from test_inbox import received, sent

import andyx
from andyx import blocking
from andyx.inbox import Inbox, Received
from andyx.values import AnswerKind

LIMIT = 4_096


def pipelined(frame: Received) -> Inbox:
    inbox = Inbox(0)
    inbox.pipelined = inbox.one_at_a_time = True
    inbox.add(frame)
    return inbox


def joined(*frames: Received) -> Received:
    """Returns one frame with the record batches of all of them."""
    batches = memoryview(b"".join(one.batches for one in frames))
    first, last = frames[0].ranges[0][0], frames[-1].ranges[0][1]
    return Received(batches, [(first, last)], [], 100, last - first + 1)


def test_only_an_answer_to_the_current_message_releases_the_next() -> None:
    inbox = pipelined(joined(received(0, 1), received(2, 3), received(4, 6)))
    assert inbox.take_one(0).payloads == [b"0"]
    inbox.answer(AnswerKind.ACKNOWLEDGE, [(1, 4)], 0)
    assert not inbox.can_take_one(LIMIT)
    inbox.answer(AnswerKind.DEAD_LETTER, [(0, 0)], 0, "invalid")
    assert not inbox.can_take_one(5)
    assert inbox.can_take_one(6)
    assert inbox.take_one(0).payloads == [b"5"]


def test_nothing_is_handed_out_until_a_retry_is_confirmed() -> None:
    inbox = pipelined(received(0, 9))
    inbox.take_one(0)
    inbox.answer(AnswerKind.UNACKNOWLEDGE, [(0, 0)], 0)
    inbox.taken_back([(1, 9)])
    assert (inbox.credit_bytes, inbox.credit_messages) == (100, 10)
    inbox.add(received(0, 0))
    assert not inbox.can_take_one(LIMIT)
    assert sent(inbox) == [(AnswerKind.UNACKNOWLEDGE, [(0, 0)])]
    assert inbox.can_take_one(LIMIT)


def test_an_unacknowledgement_after_the_ack_timeout_is_no_second_failure() -> None:
    inbox = pipelined(received(0, 9))
    inbox.take_one(0)
    inbox.answer(AnswerKind.UNACKNOWLEDGE, [(0, 0)], 0)  # as the ack timeout does
    assert sent(inbox) == [(AnswerKind.UNACKNOWLEDGE, [(0, 0)])]
    inbox.answer(AnswerKind.UNACKNOWLEDGE, [(0, 0)], 0)
    assert sent(inbox) == []


def test_a_revocation_drops_prefetched_messages_without_an_answer() -> None:
    inbox = pipelined(received(0, 9))
    inbox.take_one(0)
    inbox.give_back_unseen()
    inbox.answer(AnswerKind.ACKNOWLEDGE, [(0, 0)], 0)
    assert not inbox.can_take_one(LIMIT)
    assert sent(inbox) == [(AnswerKind.ACKNOWLEDGE, [(0, 0)])]


def test_no_message_overtakes_one_that_is_corrupt() -> None:
    corrupt = received(1, 1)
    corrupt.batches = memoryview(bytes(corrupt.batches[:-1]) + b"?")
    inbox = pipelined(joined(received(0, 0), corrupt))
    inbox.add(received(2, 2))
    assert inbox.take_one(0).payloads == [b"0"]
    inbox.answer(AnswerKind.ACKNOWLEDGE, [(0, 0)], 0)
    with pytest.raises(andyx.Error) as raised:
        inbox.take_one(0)
    assert raised.value.code == "bad_checksum"
    assert not inbox.can_take_one(LIMIT)


@coroutine
async def test_retries_keep_each_partition_in_order(server: Server, topic: str) -> None:
    async with connect(server) as client:
        await fill(client, topic, 3_000, partitions=3)
        expected = [0, 0, 0]
        async with client.subscribe(topic, "s", start="earliest") as consumer:
            most_buffered = 0
            while sum(expected) < 3_000:
                message = await consumer.receive()
                assert message.offset == expected[message.partition]
                if message.offset % 300 == 100 and message.delivery_count == 1:
                    most_buffered = max(most_buffered, consumer.stats.buffered_messages)
                    consumer.unacknowledge(message)
                else:
                    consumer.acknowledge(message)
                    expected[message.partition] += 1
        assert most_buffered > 3
        assert (await client.admin.describe_subscription(topic, "s")).lag_messages == 0


@coroutine
async def test_acknowledgements_are_settled_if_the_partition_leaves_before_its_stream_opens(
    server: Server, topic: str
) -> None:
    async with connect(server) as client:
        await fill(client, topic, 1, partitions=1)
        consumer = await client.subscribe(topic, "s", start="earliest", answer_timeout_ms=1_000)
        message = await consumer.receive()
        # This is the state after a reconnect: the partition is assigned, but has no stream yet.
        consumer._streams.pop(0).close(keep=True)
        consumer.acknowledge(message)
        await asyncio.sleep(0)  # The consumer finds no stream, and keeps the acknowledgement.
        assert not consumer._inboxes[0].is_due
        assert consumer._inboxes[0].unconfirmed == 1

        consumer.assigned_now({})
        with pytest.raises(andyx.Error) as raised:
            await consumer.flush_answers()
        assert raised.value.code == "not_yours"
        await consumer.close()


def test_the_blocking_consumer_keeps_the_order(server: Server, topic: str) -> None:
    with blocking.connect(server.address) as client:
        with client.producer(topic) as producer:
            producer.send_many([b""] * 100)
        offsets = []
        with client.subscribe(topic, "s", start="earliest") as consumer:
            for message in consumer:
                offsets.append(message.offset)
                if message.offset == 50 and message.delivery_count == 1:
                    consumer.unacknowledge(message)
                else:
                    consumer.acknowledge(message)
                if message.offset == 99:
                    break
        assert offsets == [*range(51), *range(50, 100)]
