"""Which jobs a new stream claims, and what the server's news about locks changes. No server."""

import struct

from andyx import batch, frames
from andyx.inbox import Inbox, Received
from andyx.values import AnswerKind
from andyx.work_consumer import WorkerInbox


def delivery(first: int, last: int) -> Received:
    data = batch.encode([b""] * (last + 1), {}, 0)
    batch.stamp(data, 0, 0, 0)
    return Received(memoryview(data), [(first, last)], [], 100, last - first + 1)


def holding(count: int, inbox: Inbox) -> Inbox:
    """Hands out this many jobs, and leaves one more prefetched."""
    inbox.takes_claims = True
    inbox.add(delivery(0, count))
    for _ in range(count):
        inbox.take_one(0)
    return inbox


def claimed(inbox: Inbox) -> list[int]:
    return [offset for offset, _ in inbox.claims()]


def unsent(inbox: Inbox) -> list[tuple[str, list[tuple[int, int]]]]:
    return [(one.kind.word, one.ranges) for one in iter(inbox.next_answers, None)]


def test_running_jobs_and_unconfirmed_acknowledgements_are_claimed() -> None:
    inbox = holding(4, Inbox(0))
    inbox.answer(AnswerKind.ACKNOWLEDGE, [(0, 0)], 0)
    inbox.answers_confirmed(inbox.next_answers())
    inbox.answer(AnswerKind.ACKNOWLEDGE, [(1, 1), (100, 2**62)], 0)
    in_flight = inbox.next_answers()
    assert inbox.locks_lost([(2, 2)]) == [2]
    inbox.stream_ended([in_flight], keep=True)
    assert claimed(inbox) == [1, 3]
    inbox.stream_ended([], keep=False)
    assert claimed(inbox) == []


def test_a_nack_in_flight_is_repeated_if_its_claim_is_accepted() -> None:
    inbox = holding(3, Inbox(0))
    inbox.answer(AnswerKind.UNACKNOWLEDGE, [(0, 1)], 60_000, "offline")
    in_flight = inbox.next_answers()
    inbox.answer(AnswerKind.ACKNOWLEDGE, [(2, 2)], 0)
    inbox.stream_ended([in_flight], keep=True)
    assert claimed(inbox) == [0, 1, 2]
    inbox.locks_lost([(1, 1)])
    nack, ack = iter(inbox.next_answers, None)
    assert (nack.ranges, nack.delay_ms, nack.reason) == ([(0, 0)], 60_000, "offline")
    inbox.answers_confirmed(nack)
    inbox.answers_confirmed(ack)
    assert (inbox.unconfirmed, inbox.unconfirmed_retries) == (0, 0)


def test_a_nack_in_flight_is_not_repeated_without_claims() -> None:
    inbox = holding(1, Inbox(0))
    inbox.takes_claims = False
    inbox.answer(AnswerKind.UNACKNOWLEDGE, [(0, 0)], 0)
    inbox.stream_ended([inbox.next_answers()], keep=True)
    assert (unsent(inbox), inbox.unconfirmed) == ([], 0)


def test_a_lost_job_is_acknowledged_but_not_unacknowledged() -> None:
    inbox = holding(2, Inbox(0))
    inbox.locks_lost([(0, 2)])
    assert not inbox.queue
    inbox.answer(AnswerKind.UNACKNOWLEDGE, [(0, 0)], 0)
    inbox.answer(AnswerKind.EXTEND, [(1, 1)], 0)
    inbox.answer(AnswerKind.ACKNOWLEDGE, [(1, 1)], 0)
    assert unsent(inbox) == [("acknowledge", [(1, 1)])]
    assert not inbox.in_hand and not inbox.jobs.lost


def test_an_invalid_claim_gets_no_response_even_after_a_redelivery() -> None:
    inbox = holding(2, Inbox(0))
    inbox.stream_ended([], keep=True)
    inbox.answer(AnswerKind.ACKNOWLEDGE, [(0, 0)], 0)
    assert inbox.claims_invalid([(0, 1)]) == [1]
    inbox.add(delivery(0, 0))
    inbox.take_one(0)
    assert (unsent(inbox), inbox.unconfirmed) == ([], 0)


def test_the_next_stream_gives_back_only_what_it_claims() -> None:
    inbox = holding(1, Inbox(0))
    inbox.give_back_unseen()
    inbox.answer(AnswerKind.GIVE_BACK, [(0, 0)], 0)
    inbox.stream_ended([], keep=True)
    assert (claimed(inbox), inbox.unconfirmed) == ([0], 1)
    assert unsent(inbox) == [("give_back", [(0, 0)])]


def test_a_worker_does_not_run_a_redelivered_job_again() -> None:
    inbox = holding(2, WorkerInbox(0))
    inbox.locks_lost([(0, 2)])
    inbox.answer(AnswerKind.ACKNOWLEDGE, [(1, 1)], 0)
    inbox.credit_messages = 0
    assert not inbox.add(delivery(0, 1))
    assert (inbox.credit_messages, list(inbox.jobs.locked)) == (2, [0])


def test_claims_are_written_as_aligned_structs() -> None:
    claims = [(3, -1), (2**40, 2**62)]
    frame = frames.StreamOpenWriter({"session": 9, "worker": True}).write(1, 2, 3, 4, claims)
    reply = frames.Reply(frame[4:])
    assert struct.unpack_from("<I", frame)[0] == len(frame) - 4 and len(frame) % 8 == 0
    assert reply.structs(15, struct.Struct("<Qq")) == claims
    assert (reply.table.Session(), reply.table.Worker(), reply.table.Stream()) == (9, True, 4)
