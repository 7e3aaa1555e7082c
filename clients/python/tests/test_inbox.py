"""The application's side of a consumer: which messages it gets, and which go back."""

import struct

import pytest

from andyx import batch
from andyx import batch as batches
from andyx.errors import Error
from andyx.inbox import Inbox, MessageBatch, Received
from andyx.offsets import ranges_of
from andyx.values import AnswerKind, Compression


def received(first, last):
    made = batch.encode([b"%d" % i for i in range(first, last + 1)], {}, 1)
    made[8:16] = first.to_bytes(8, "little")
    batch.stamp(made, 0, 0, 0)
    return Received(memoryview(bytes(made)), [(first, last)], [], 100, last - first + 1)


def taken(first, last):
    inbox = Inbox(0)
    assert inbox.add(received(first, last))
    return inbox, inbox.take()


def sent(inbox):
    answers = []
    while True:
        one = inbox.next_answers()
        if one is None:
            return answers
        answers.append((one.kind, one.ranges))
        inbox.answers_confirmed(one)


def test_a_batch_makes_each_message_when_it_is_reached():
    _, messages = taken(10, 19)
    assert (len(messages), messages[3].offset, messages[-1].payload) == (10, 13, b"19")
    assert [message.offset for message in messages[2:4]] == [12, 13]
    assert messages.reached() == 10  # who does not look through it has all of it
    iterator = iter(messages)
    next(iterator), next(iterator)
    assert messages.reached() == 2
    rest = messages.rest()
    assert [message.offset for message in rest] == list(range(12, 20))
    assert messages.payloads[0] == b"10"


def test_what_was_not_reached_goes_back_and_the_batch_ends():
    inbox, messages = taken(0, 9)
    iterator = iter(messages)
    assert [next(iterator).offset for _ in range(4)] == [0, 1, 2, 3]
    inbox.add(received(10, 12))
    inbox.give_back_unseen()
    assert list(iterator) == []
    assert sent(inbox) == [(AnswerKind.GIVE_BACK, [(4, 12)])]
    assert inbox.withheld == (100, 3)
    inbox.answer(AnswerKind.ACKNOWLEDGE, [(0, 9)], 0)  # too late, but for the first ones
    assert sent(inbox) == [(AnswerKind.ACKNOWLEDGE, [(0, 3)])]
    assert inbox.refused == 6


def test_what_the_server_takes_back_is_passed_over():
    inbox, messages = taken(0, 9)
    iterator = iter(messages)
    next(iterator)
    inbox.taken_back([(0, 0), (3, 5)])
    assert [message.offset for message in iterator] == [1, 2, 6, 7, 8, 9]


def test_answers_that_are_alike_go_together_in_ranges():
    inbox, _ = taken(0, 99)
    inbox.acknowledged += [3, 1, 2, 7]
    inbox.answer(AnswerKind.ACKNOWLEDGE, [(4, 5)], 0)
    inbox.answer(AnswerKind.SKIP, [(6, 6)], 0)
    inbox.acknowledged += [8]
    inbox.note()
    assert sent(inbox) == [
        (AnswerKind.ACKNOWLEDGE, [(1, 5), (7, 7)]),
        (AnswerKind.SKIP, [(6, 6)]),
        (AnswerKind.ACKNOWLEDGE, [(8, 8)]),
    ]
    assert inbox.unconfirmed == 0 and inbox.confirmed == 8


def test_refused_answers_go_in_halves_until_the_strange_message_is_alone():
    inbox, _ = taken(0, 7)
    inbox.answer(AnswerKind.ACKNOWLEDGE, [(0, 7)], 0)
    confirmed = []
    while (answers := inbox.next_answers()) is not None:
        if any(first <= 5 <= last for first, last in answers.ranges):
            inbox.answers_refused(answers)
        else:
            confirmed += answers.ranges
            inbox.answers_confirmed(answers)
    assert sorted(confirmed) == [(0, 3), (4, 4), (6, 7)]
    assert (inbox.refused, inbox.unconfirmed) == (1, 0)


def test_after_a_loss_nothing_answered_comes_again():
    inbox, _ = taken(0, 9)
    inbox.acknowledged += range(6)
    inbox.note()
    answers = inbox.next_answers()
    inbox.stream_ended([answers], keep=True)
    inbox.stream_opened()
    assert inbox.add(received(0, 9))
    assert inbox.queue[0].ranges == [(6, 9)]
    assert sent(inbox) == [(AnswerKind.ACKNOWLEDGE, [(0, 5)])]
    # The application answers its copies of these: the others are not for it any more.
    inbox.answer(AnswerKind.ACKNOWLEDGE, [(6, 9)], 0)
    assert not inbox.queue


def test_an_empty_batch_is_false():
    assert not MessageBatch(0)


def compressed_batch(base_offset, payload, count=4):
    batch = batches.encode([payload] * count, {}, 1_000, Compression.ZSTD)
    struct.pack_into("<Q", batch, 8, base_offset)
    batches.stamp(batch, 0, 0, 0)
    return bytes(batch)


def test_what_is_compressed_is_read_as_the_application_gets_there():
    zeros = bytes(2_000_000)
    frame = b"".join(compressed_batch(4 * i, zeros) for i in range(5))
    inbox = Inbox(0)
    inbox.add(Received(memoryview(frame), [(0, 9), (11, 19)], [(14, 7, 2)], 100, 19))
    got = []
    while inbox.queue:
        assert inbox.credit_messages == 0  # granted when all of it is taken
        batch = inbox.take()
        assert inbox.is_begun == bool(inbox.queue)
        assert len(batch) <= 4 and set(batch.payloads) == {zeros}
        got += [(one.offset, one.delivery_count) for one in batch]
        assert inbox.in_hand.common(0, 100) == ranges_of([offset for offset, _ in got])
    assert got == [(i, 3 if i == 14 else 1) for i in range(20) if i != 10]
    assert (inbox.credit_bytes, inbox.credit_messages) == (100, 19)


def test_a_frame_that_states_more_than_its_batch_is_not_decompressed():
    batch = bytearray(compressed_batch(0, bytes(1_000)))
    struct.pack_into("<I", batch, 44, 500)
    batches.stamp(batch, 0, 0, 0)
    with pytest.raises(Error, match=r"decompression_failed: .*4012.*500"):
        batches.RecordBatch(memoryview(batch))
