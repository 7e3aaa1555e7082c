"""The application's side of a consumer: what it has received of each partition, and its answers.

Knows what the application has and has not answered, has not looked at, or has answered too late.
Works on ranges: nothing here is done for each message, but where its answer is noted. No I/O.
"""

from __future__ import annotations

import dataclasses
import enum
import time
from bisect import bisect_left
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import accumulate, compress, repeat
from operator import length_hint
from typing import Any

from .batch import Columns, read_run
from .claims import Claims, JobTable, select
from .errors import Error
from .expiries import Expiries, ExpiryFilter
from .frames import Table
from .offsets import OffsetSet, Range, count_of, join, ranges_of
from .values import AnswerKind, Message

MOST_RANGES = 10_000  # of one request
FINAL_KINDS = AnswerKind.ACKNOWLEDGE, AnswerKind.SKIP, AnswerKind.DEAD_LETTER
RETRY_KINDS = AnswerKind.UNACKNOWLEDGE, AnswerKind.GIVE_BACK
_LOCK_KINDS = *RETRY_KINDS, AnswerKind.EXTEND  # these require the lock of a job
_UNSEEN_KINDS = AnswerKind.GIVE_BACK, AnswerKind.EXPIRED
_MOST_READ_BYTES = 4 * 1024 * 1024


_make_message: Any = Message  # of its values, in order


class MessageBatch(Sequence[Message]):
    """A sequence of messages from one partition that were received together.

    Message objects are created on access. While you iterate, the consumer can withdraw messages
    that you have not reached yet, and the batch then becomes shorter. That happens during a pause,
    for example. Iteration also skips messages that have expired meanwhile. If you do not iterate,
    the whole batch counts as handed to you.
    """

    __slots__ = (
        "_columns",
        "_expiry",
        "_is_outdated",
        "_looked",
        "_reached",
        "_seen",
        "partition",
    )

    def __init__(self, partition: int, columns: Columns | None = None) -> None:
        self.partition = partition
        """The partition that all the messages belong to."""
        self._columns = columns or Columns()
        self._reached: Iterator[int] | None = None
        self._looked = 0
        self._seen = -1  # the last offset that the application got before the present iteration
        self._expiry: ExpiryFilter | None = None
        self._is_outdated = False  # the stream that delivered it has ended

    @property
    def payloads(self) -> list[bytes]:
        """The payloads of all messages. This is the fastest way to access them."""
        if self._reached is None and self:
            self._seen = self.offsets[-1]
            if self._expiry is not None:
                self._expiry.checked = self._seen
        return self._columns.payloads

    @property
    def offsets(self) -> list[int]:
        """The offsets of all messages."""
        return self._columns.offsets

    def __len__(self) -> int:
        return len(self._columns.offsets)

    def __getitem__(self, index: Any) -> Any:
        if isinstance(index, slice):
            return list(self._made([column[index] for column in self._columns.all()]))
        values = [column[index] for column in self._columns.all()]
        return _make_message((self.partition, *values))

    def __iter__(self) -> Iterator[Message]:
        offsets, *others = self._columns.all()
        if self._reached is not None and (reached := self.reached()):
            self._seen = max([self._seen, *offsets[reached - 1 : reached]])
        self._reached = iter(offsets)
        messages = self._made([self._reached, *others])
        return messages if self._expiry is None else filter(self._expiry.passes, messages)

    def _is_repeating(self) -> bool:
        reached = self.reached()
        return reached < len(self) and self.offsets[reached] <= self._seen

    def _answerable(self) -> list[Range]:
        if self._expiry is None or not self._expiry.skipped:
            return ranges_of(self.offsets)
        return ranges_of([one for one in self.offsets if one not in self._expiry.skipped])

    def _made(self, columns: Iterable[Iterable[Any]]) -> Iterator[Message]:
        return map(_make_message, zip(repeat(self.partition), *columns))

    def __repr__(self) -> str:
        return f"<{len(self)} messages of partition {self.partition}>"

    def reached(self) -> int:
        """For internal use. Returns how many messages were handed to the application."""
        if self._reached is None:  # it has the whole batch
            return len(self)
        return len(self) - length_hint(self._reached)

    def rest(self) -> MessageBatch:
        """For internal use. Returns the unread messages as a new batch."""
        reached = self.reached()
        columns = Columns()
        for column, ours in zip(columns.all(), self._columns.all()):
            column += ours[reached:]
        self._reached = None
        rest = MessageBatch(self.partition, columns)
        rest._expiry, rest._is_outdated = self._expiry, self._is_outdated
        return rest

    def cut(self) -> list[int]:
        """For internal use. Removes the unread messages and returns their offsets."""
        reached = self.reached()
        gone = self.offsets[reached:]
        for column in self._columns.all():
            del column[reached:]
        return gone

    def split(self) -> MessageBatch:
        """For internal use. Moves the unread messages to a new batch that counts as unread."""
        # This ends the iteration in one step, because another thread may be reading.
        reached = len(self) - len(list(self._reached or ()))
        rest = MessageBatch(self.partition)
        rest._expiry = self._expiry
        for column, ours in zip(rest._columns.all(), self._columns.all()):
            column += ours[reached:]
            del ours[reached:]
        rest._reached = iter(rest.offsets)
        return rest

    def drop(self, offsets: OffsetSet) -> None:
        """For internal use. Removes these offsets if they are unread."""
        reached = self.reached()
        keep = [offset not in offsets for offset in self.offsets[reached:]]
        for column in self._columns.all():
            column[reached:] = compress(column[reached:], keep)


@dataclasses.dataclass
class Received:
    """What one frame has brought."""

    batches: memoryview
    ranges: list[Range]
    redeliveries: list[tuple[int, ...]]
    credit_bytes: int
    credit_messages: int
    arrived: float = 0.0
    _decoded: Columns | None = None  # the record batch that `take_first` is working through
    expiries: Expiries | None = None

    def take_first(self) -> Columns:
        """Removes the first message and returns it. The errors are those of `read`."""
        offset, last = self.ranges[0]
        try:
            while self._decoded is None or offset > self._decoded.offsets[-1]:
                if not self.batches:
                    raise Error("bad_batch", f"the frame has no message at offset {offset}")
                columns, _, rest = self.read(0)
                self._decoded = columns if columns.offsets else None
                self.batches = memoryview(b"") if rest is None else rest.batches
        finally:
            self.ranges[:1] = [(offset + 1, last)] if offset < last else []
        at = bisect_left(self._decoded.offsets, offset)
        one = Columns()
        for column, ours in zip(one.all(), self._decoded.all()):
            column.append(ours[at])
        return one

    def read(
        self, max_bytes: int = _MOST_READ_BYTES
    ) -> tuple[Columns, list[Range], Received | None]:
        """Decodes them, but no more than a few MB at a time: compressed, a frame may hold a hundred
        times its size. Returns the messages, their ranges, and the rest, if there is one.

        Raises `bad_batch`, `bad_checksum`, `decompression_failed`.
        """
        columns = Columns()
        ranges = self.ranges
        rest: Received | None = None
        at = size = body_bytes = 0
        for batch in read_run(self.batches):
            end = batch.base_offset + batch.count - 1
            while at < len(ranges) and ranges[at][0] <= end:
                batch.read(columns, *ranges[at])
                if ranges[at][1] > end:
                    break
                at += 1
            size += batch.size_bytes
            body_bytes += batch.body_bytes
            if body_bytes >= max_bytes and at < len(ranges) and size < len(self.batches):
                left = [(max(first, end + 1), last) for first, last in ranges[at:]]
                rest = dataclasses.replace(self, batches=self.batches[size:], ranges=left)
                begun = [(first, end) for first, _ in ranges[at : at + 1] if first <= end]
                ranges = ranges[:at] + begun
                break
        for offset, first_us, count in self.redeliveries:
            at = bisect_left(columns.offsets, offset)
            if at < len(columns.offsets) and columns.offsets[at] == offset:
                columns.delivery_counts[at] = count + 1
                columns.first_delivered_us[at] = first_us
        return columns, ranges, rest


@dataclasses.dataclass
class Answers:
    """Some that are alike, and go together."""

    kind: AnswerKind
    delay_ms: int
    ranges: list[Range]
    given: int
    """So many messages; fewer than in ``ranges`` where the rest was answered before."""
    reason: str = ""
    outputs: Sequence[Table] = ()
    """These belong to an acknowledgement of one message, which is never merged with others."""
    attempts: int = 0
    """How often they were sent."""
    claims: Claims = dataclasses.field(default_factory=dict)
    """The jobs that a new stream claims for these answers. Only those in ``ranges`` count."""


class JobNews(enum.Enum):
    """What the server reports about jobs that the application holds."""

    LOST = enum.auto()
    """Their locks have ended, but an acknowledgement can still count."""
    FINISHED = enum.auto()
    """They have succeeded elsewhere."""
    OVERTAKEN = enum.auto()
    """They were finished elsewhere while this consumer had no stream, and may have run twice."""
    VOID = enum.auto()
    """Their offsets may belong to other jobs now, so they must get no response."""


class Inbox:
    """Of one partition."""

    is_worker = False  # its streams set StreamOpen.worker

    def __init__(self, partition: int, key_ordered: bool = False) -> None:
        self.partition = partition
        self.key_ordered = key_ordered
        self.acknowledged: list[int] = []  # one by one, and not looked at yet
        self.is_due = False  # there is something to tell the server

        self.queue: deque[Received] = deque()
        self.is_begun = False  # a part of the first one was taken
        self.taken: list[MessageBatch] = []  # which the application has not seen to their ends
        self.held: deque[MessageBatch] = deque()  # of these: not handed out, see `_hold_unread`
        self.in_hand = OffsetSet()  # taken, and neither answered nor given back
        self.copies = OffsetSet()  # of these: delivered once more meanwhile
        self.answered = OffsetSet()  # and not confirmed when the stream began: may come once more
        self.drops_answered = False  # `answered` has had an offset during this stream
        self.given_back = OffsetSet()  # and not received since: answers to them are too late
        self.expired: deque[int] = deque()  # skipped by an iteration, and not answered yet
        self.postponed = OffsetSet()  # removed from a batch by a pause, and not handed out since
        # This outlasts the stream, as the application's batches can.
        self.is_subscription_paused = False

        # The rules of the most recent stream.
        self.ack_timeout_ms = 0
        self.pipelined = False  # see "Pipelined streams" in docs/protocol.md
        self.max_unconfirmed = 0  # a pipelined stream pauses at this many unconfirmed answers
        self.lockstep = False  # each message waits until the previous answer is confirmed
        self.one_at_a_time = False  # the stream is pipelined, or belongs to a queue
        self.takes_claims = False  # see "Claims and workers" in docs/protocol.md
        self.lock_limit_ms = 0  # of a worker; 0 if the server has specified none

        self.jobs = JobTable()  # of a queue: the part of `in_hand` that a stream can claim
        self.on_late: Callable[[int], None] = lambda _: None  # gets the number of late acks

        # These apply if messages are handed out one at a time.
        self.is_offered = False  # it is in the consumer's list of ready partitions
        self.recent = OffsetSet()  # in hand, and not extended since they were handed out
        self.current: int | None = None  # pipelined: the message that the application must answer
        self.deadline = 0.0  # when the ack timeout of `current` expires
        self.lease_until = 0.0  # of the stream's connection

        self.credit_bytes = 0  # taken, not yet granted back
        self.credit_messages = 0
        self.withheld = (0, 0)  # granted when the application takes messages again

        self.answers: deque[Answers] = deque()
        self.settled_at = 0.0  # when an answer was last confirmed or refused
        self.unconfirmed = 0  # messages answered
        self.unconfirmed_retries = 0  # of these: unacknowledged or given back
        self.confirmed = 0
        self.refused = 0
        self.late_acknowledgements = 0  # refused, and not yet reported to the application

    # ---- Messages ----

    def add(self, received: Received) -> bool:
        """What came. False: nothing of it is for the application."""
        if self.in_hand:
            self.jobs.regain(received.ranges)
            for first, last in received.ranges:
                for copy in self.in_hand.common(first, last):
                    self.copies.add(*copy)
        self.queue.append(received)
        if self.answered:
            self._drop_unseen([r for one in received.ranges for r in self.answered.common(*one)])
        return bool(self.queue) and self.queue[-1] is received

    def take(self) -> MessageBatch:
        """The next ones for the application. The errors are those of `Received.read`."""
        if self.held:
            batch = self.held.popleft()
            self._expire_held(batch)
            batch._reached = None
            for first, last in ranges_of(batch.offsets):
                self.postponed.remove(first, last)
            return batch
        received = self.queue.popleft()
        rest: Received | None = None
        self.is_begun = False
        try:
            columns, ranges, rest = received.read()
        finally:
            if rest is None:
                self.credit_bytes += received.credit_bytes
                self.credit_messages += received.credit_messages
        if rest is not None:
            self.queue.appendleft(rest)
            self.is_begun = True
        batch = MessageBatch(self.partition, columns)
        if received.expiries is not None and len(batch) > 1:
            batch._expiry = ExpiryFilter(received.expiries, self.expired)
        for first, last in ranges:
            if self.given_back:
                self.given_back.remove(first, last)
            self.in_hand.add(first, last)
            self.postponed.remove(first, last)
        self.taken = [one for one in self.taken if one.reached() < len(one)]
        self.taken.append(batch)
        return batch

    def can_take_one(self, max_unconfirmed: int) -> bool:
        """Returns whether `take_one` may be called, provided that the lease is valid."""
        if not self.queue or self.is_subscription_paused:
            return False
        if not self.pipelined:
            return not self.is_paused
        return (
            self.current is None
            and not self.unconfirmed_retries
            and self.unconfirmed + len(self.acknowledged) < max_unconfirmed
        )

    def take_one(self, now: float) -> MessageBatch:
        """Returns the next message as a batch. The errors are those of `Received.read`.

        A message that cannot be read counts as handed out, so that no later one overtakes it.
        """
        received = self.queue[0]
        offset = received.ranges[0][0]
        if self.given_back:
            self.given_back.remove(offset, offset)
        if self.postponed:
            self.postponed.remove(offset, offset)
        self.in_hand.add(offset, offset)
        if self.pipelined:
            self.current = offset
            self.deadline = now + self.ack_timeout_ms / 1000
        elif self.ack_timeout_ms:
            self.recent.add(offset, offset)
        try:
            only = received.take_first()
            if not self.pipelined:
                self.jobs.add(offset, only.append_times_us[0])
            return MessageBatch(self.partition, only)
        finally:
            received.credit_messages -= 1
            self.credit_messages += 1
            if not received.ranges:
                self.queue.popleft()
                self.credit_bytes += received.credit_bytes
                self.credit_messages += received.credit_messages

    def buffers_more_than(self, messages: int) -> bool:
        """Returns whether more than this many messages are waiting."""
        return any(
            total > messages for total in accumulate(one.credit_messages for one in self.queue)
        )

    @property
    def is_paused(self) -> bool:
        """Whether nothing may be handed out until a confirmation or the end of a pause."""
        if self.is_subscription_paused:
            return True
        if self.lockstep:
            return bool(self.unconfirmed or self.acknowledged)
        return self.key_ordered and self.unconfirmed_retries > 0

    def hold_for_pause(self) -> None:
        """Ends the batches that the application is reading, until the pause is over."""
        self.note()
        reading = [one for one in self.taken if one not in self.held]
        if any(one._is_repeating() for one in reading):
            return  # The application may be acknowledging what it has processed.
        unread = [r for one in reading for r in ranges_of(one.offsets[one.reached() :])]
        # If the application has acknowledged messages in advance, nothing would deliver them again.
        if unread and not any(self.in_hand.others(*one) for one in unread):
            self._hold_unread()
            for batch in self.held:
                for first, last in ranges_of(batch.offsets):
                    self.postponed.add(first, last)

    def expire_next(self) -> None:
        """Answers expired messages until the first delivery of the queue has none."""
        while self.queue and self._expire(self.queue[0]):
            self.queue.popleft()

    def expire_all(self) -> None:
        """Answers all expired messages that are waiting."""
        if self.queue:
            self.queue = deque(one for one in self.queue if not self._expire(one))
        for batch in self.held:
            self._expire_held(batch)
        self.note()

    def _expire(self, received: Received) -> bool:
        """Returns whether the delivery has no messages left, in which case its credit is free."""
        if received.expiries is None or not (due := received.expiries.take_due(time.monotonic())):
            return False
        if expired := [r for one in received.ranges for r in due.common(*one)]:
            self._put(AnswerKind.EXPIRED, 0, expired)
        received.ranges = [r for one in received.ranges for r in due.others(*one)]
        if not received.ranges:
            self.credit_bytes += received.credit_bytes
            self.credit_messages += received.credit_messages
        return not received.ranges

    def _expire_held(self, batch: MessageBatch) -> None:
        if batch._expiry is None:
            return
        now, expiries, gone = time.monotonic(), batch._expiry.expiries, OffsetSet()
        expired = [one for one in batch.offsets if expiries.has_expired(one, now)]
        for first, last in ranges_of(expired):
            gone.add(first, last)
        if expired:
            batch.drop(gone)
            self.expired += expired

    def _hold_unread(self) -> None:
        """Ends the batches that the application is reading, and keeps the rest of each for later.

        After an unacknowledgement, only the server knows which of them must wait for the retry.
        """
        rests = []
        for batch in self.taken:
            if batch._is_outdated:  # the next stream delivers the rest again
                self._forget_unread(ranges_of(batch.cut()))
            elif batch.reached() < len(batch):
                rest = batch.split()
                answered = OffsetSet()
                for one in ranges_of(rest.offsets):
                    for first, last in self.in_hand.others(*one):
                        answered.add(first, last)
                if answered:
                    rest.drop(answered)
                rests.append(rest)
        self.held = deque(rests)
        self.taken = [one for one in self.taken if one._reached is None] + rests

    def _forget_unread(self, ranges: list[Range]) -> None:
        for first, last in ranges:
            for only in self.copies.others(first, last):
                self.in_hand.remove(*only)

    def taken_back(self, ranges: list[Range]) -> None:
        """The server delivers them again, behind an earlier message of their key."""
        for first, last in ranges:
            self.given_back.add(first, last)
            self.in_hand.remove(first, last)
            self.copies.remove(first, last)
        self.jobs.remove(ranges)
        self._drop_unseen(ranges)

    def _drop_unseen(self, ranges: list[Range]) -> None:
        """The application does not get these, if it hasn't yet."""
        if not ranges:
            return
        gone = OffsetSet()
        for first, last in ranges:
            gone.add(first, last)
        for batch in self.taken:
            batch.drop(gone)
        left: deque[Received] = deque()
        for received in self.queue:
            received.ranges = [r for one in received.ranges for r in gone.others(*one)]
            if received.ranges:
                left.append(received)
            else:
                self.credit_bytes += received.credit_bytes
                self.credit_messages += received.credit_messages
        self.queue = left

    # ---- The locks of a queue ----

    def claims(self) -> list[tuple[int, int]]:
        """Returns the offsets and append times that the next stream claims."""
        if not self.takes_claims:
            return []
        return self.jobs.claims(select(one.claims, one.ranges) for one in self.answers)

    def locks_lost(self, ranges: list[Range]) -> list[int]:
        """Drops the prefetched ones of these jobs, and returns those that the application holds."""
        self.note()
        for first, last in ranges:
            self.copies.remove(first, last)
            self.recent.remove(first, last)
        self._drop_unseen(ranges)
        self._drop_unsent(ranges, _LOCK_KINDS)
        return self.jobs.lose(ranges)

    def never_acknowledged(self, ranges: list[Range]) -> list[int]:
        """Returns those of these jobs that are in hand, or whose acknowledgement was never sent."""
        self.note()
        offsets = list(select(self.jobs.locked, ranges))
        for answers in self.answers:
            if answers.kind is AnswerKind.ACKNOWLEDGE and not answers.attempts:
                offsets += select(select(answers.claims, answers.ranges), ranges)
        return offsets

    def finished_elsewhere(self, ranges: list[Range]) -> list[int]:
        """Gives back the prefetched ones of these jobs, and returns those that are in hand."""
        self.note()
        prefetched = OffsetSet()
        for received in self.queue:
            for first, last in received.ranges:
                prefetched.add(first, last)
        unseen = [r for one in ranges for r in prefetched.common(*one)]
        self._drop_unseen(unseen)
        for first, last in unseen:
            self.give_back(first, last)
        return list(select(self.jobs.locked, ranges))

    def claims_invalid(self, ranges: list[Range]) -> list[int]:
        """Rejects all responses to these jobs, and returns those that the application holds."""
        self.note()
        held = list(select(self.jobs.locked, ranges))
        self.taken_back(ranges)
        self._drop_unsent(ranges, tuple(AnswerKind))
        return held

    def _drop_unsent(self, ranges: list[Range], kinds: tuple[AnswerKind, ...]) -> None:
        """Sent later, these answers could apply to the next delivery of the same offsets."""
        gone = OffsetSet()
        for first, last in ranges:
            gone.add(first, last)
        for answers in self.answers:
            if answers.kind in kinds:
                self._drop_from(answers, gone)
        self.answers = deque(one for one in self.answers if one.ranges)

    def _drop_unclaimed_retries(self) -> None:
        """The next stream can deliver these jobs again before it receives their answers."""
        for answers in self.answers:
            if answers.kind in RETRY_KINDS:
                answers.ranges = ranges_of(list(select(answers.claims, answers.ranges)))
                self._settle(answers.kind, answers.given - count_of(answers.ranges))
                answers.given = count_of(answers.ranges)
        self.answers = deque(one for one in self.answers if one.ranges)

    def _without_lost(self, kind: AnswerKind, ranges: list[Range]) -> list[Range]:
        """Returns the jobs that are not known to be lost. Another consumer may hold the others."""
        lost = OffsetSet()
        for offset in select(self.jobs.lost, ranges):
            lost.add(offset, offset)
            self.refused += 1
            if kind is not AnswerKind.EXTEND:
                self.in_hand.remove(offset, offset)
                del self.jobs.lost[offset]
        return [other for one in ranges for other in lost.others(*one)]

    # ---- Back to the server, unseen ----

    def recent_and_unseen(self) -> tuple[list[Range], bool]:
        """Whose ack timeout is to begin anew; and whether the application has got on."""
        moved = False
        offsets: list[int] = []
        for batch in self.taken:
            reached = batch.reached()
            moved = moved or reached > batch._looked
            offsets += batch.offsets[batch._looked :]
            batch._looked = reached
        ranges = ranges_of(offsets) + [one for received in self.queue for one in received.ranges]
        ranges += self.recent
        self.recent.clear()
        return join(ranges), moved

    def take_unseen(self) -> list[Range]:
        """What the application has not got; it does not get it any more."""
        ranges = self._cut_taken() + [r for received in self.queue for r in received.ranges]
        self.queue.clear()
        return join(ranges)

    def seen(self, unseen: list[Range]) -> list[Range]:
        """What the application got and has not answered; ``unseen`` is that of `take_unseen`."""
        gone = OffsetSet()
        for first, last in unseen:
            gone.add(first, last)
        return [other for one in self.in_hand for other in gone.others(*one)]

    def _cut_taken(self) -> list[Range]:
        offsets: list[int] = []
        for batch in self.taken:
            offsets += batch.cut()
        # With key order, a batch whose iteration has not started may still have to be ended.
        self.taken = [one for one in self.taken if self.key_ordered and one._reached is None]
        self.held.clear()
        return ranges_of(offsets)

    def give_back_unseen(self) -> None:
        """The same, and the server is told. The credit waits until messages are taken again."""
        unread = self._cut_taken()
        self._forget_unread(unread)
        for first, last in unread:
            self.give_back(first, last)
        for received in self.queue:
            for first, last in received.ranges:
                self.give_back(first, last)
            size, messages = self.withheld
            self.withheld = size + received.credit_bytes, messages + received.credit_messages
        self.queue.clear()

    def give_back(self, first: int, last: int) -> None:
        """What the application has of an earlier delivery it may still answer."""
        for unseen in self.in_hand.others(first, last):
            self.given_back.add(*unseen)
        self.copies.remove(first, last)
        # On a pipelined stream, this answer would also take back the current message. The stream is
        # about to end, and the server then redelivers these messages.
        if not self.pipelined:
            self._put(AnswerKind.GIVE_BACK, 0, [(first, last)])

    def resume(self) -> None:
        """The application takes messages."""
        size, messages = self.withheld
        self.withheld = 0, 0
        self.credit_bytes += size
        self.credit_messages += messages

    # ---- Answers of the application ----

    def note(self) -> None:
        """Makes ranges of what was acknowledged or has expired one by one."""
        if self.expired:
            expired = ranges_of([self.expired.popleft() for _ in range(len(self.expired))])
            self._forget_unread(expired)
            self._put(AnswerKind.EXPIRED, 0, expired)
        if self.acknowledged:
            offsets, self.acknowledged = self.acknowledged, []
            self._give(AnswerKind.ACKNOWLEDGE, 0, ranges_of(offsets))

    def answer(
        self,
        kind: AnswerKind,
        ranges: list[Range],
        delay_ms: int,
        reason: str = "",
        outputs: Sequence[Table] = (),
    ) -> None:
        """All answers but those."""
        self.note()
        if self.postponed:  # The ranges can be those of a batch that has ended early.
            ranges = [seen for one in ranges for seen in self.postponed.others(*one)]
        if self.pipelined:
            if kind in RETRY_KINDS:
                ranges = self._only_current(kind, ranges)
            self._release_current(kind, ranges)
        self._give(kind, delay_ms, ranges, reason, outputs)
        if kind in RETRY_KINDS and self.key_ordered:
            self._hold_unread()

    def covers_current(self, ranges: list[Range]) -> bool:
        """Returns whether the ranges contain the current message of a pipelined stream."""
        current = self.current
        return current is not None and any(first <= current <= last for first, last in ranges)

    def _only_current(self, kind: AnswerKind, ranges: list[Range]) -> list[Range]:
        """Returns the part of an unacknowledgement that is sent on a pipelined stream.

        Any other message is being redelivered already, such as one whose ack timeout has expired.
        To unacknowledge it again would count a second failure.
        """
        for first, last in ranges:
            self.in_hand.remove(first, last)
        current = self.current
        ours = [(current, current)] if current is not None and self.covers_current(ranges) else []
        self.count_refused(kind, count_of(ranges) - len(ours))
        return ours

    def _release_current(self, kind: AnswerKind, ranges: list[Range]) -> None:
        # Other messages may be waiting or in transit, such as one that is redelivered after a
        # timeout.
        if ranges != [(self.current, self.current)]:
            ours = [other for one in ranges for other in self.given_back.others(*one)]
            self._drop_unseen(ours)
            if kind in FINAL_KINDS:
                for first, last in ours:
                    self.answered.add(first, last)
                    self.drops_answered = True
        if self.covers_current(ranges):
            self.current = None

    def _give(
        self,
        kind: AnswerKind,
        delay_ms: int,
        ranges: list[Range],
        reason: str = "",
        outputs: Sequence[Table] = (),
    ) -> None:
        if self.given_back:
            asked = count_of(ranges)
            ranges = [ours for one in ranges for ours in self.given_back.others(*one)]
            self.count_refused(kind, asked - count_of(ranges))
        if self.jobs.lost and kind in _LOCK_KINDS:
            ranges = self._without_lost(kind, ranges)
        if not ranges:
            return
        if kind is not AnswerKind.EXTEND:
            for first, last in ranges:
                self.in_hand.remove(first, last)
                if self.recent:
                    self.recent.remove(first, last)
            if self.copies:
                gone = [copy for one in ranges for copy in self.copies.common(*one)]
                for copy in gone:
                    self.copies.remove(*copy)
                self._drop_unseen(gone)
        self._put(kind, delay_ms, ranges, reason, outputs)
        if kind is not AnswerKind.EXTEND and (self.jobs.locked or self.jobs.lost):
            self.answers[-1].claims.update(self.jobs.remove(ranges))

    def _put(
        self,
        kind: AnswerKind,
        delay_ms: int,
        ranges: list[Range],
        reason: str = "",
        outputs: Sequence[Table] = (),
    ) -> None:
        count = count_of(ranges)
        self.unconfirmed += count
        if kind in RETRY_KINDS:
            self.unconfirmed_retries += count
        last = (
            self.answers[-1]
            if self.answers
            and not (outputs or self.answers[-1].outputs or self.answers[-1].attempts)
            else None
        )
        if last is not None and (last.kind, last.delay_ms, last.reason) == (kind, delay_ms, reason):
            last.ranges += ranges
            last.given += count
        else:
            self.answers.append(Answers(kind, delay_ms, list(ranges), count, reason, outputs))

    # ---- Answers to the server ----

    def next_answers(self) -> Answers | None:
        """What to send next."""
        while self.answers:
            answers = self.answers.popleft()
            answers.ranges = join(answers.ranges)
            if len(answers.ranges) > MOST_RANGES:
                part, rest = answers.ranges[:MOST_RANGES], answers.ranges[MOST_RANGES:]
                given = min(count_of(part), answers.given)
                self.answers.appendleft(
                    dataclasses.replace(answers, ranges=rest, given=answers.given - given)
                )
                answers = dataclasses.replace(answers, ranges=part, given=given)
            if answers.kind not in _UNSEEN_KINDS:
                self._drop_late(answers)
            if answers.ranges:
                return answers
        return None

    def _drop_late(self, answers: Answers) -> None:
        """Answers to what went back meanwhile: the server knows that they are too late."""
        if self.given_back:
            self._drop_from(answers, self.given_back)

    def _drop_from(self, answers: Answers, gone: OffsetSet) -> None:
        ours = [other for one in answers.ranges for other in gone.others(*one)]
        late = min(count_of(answers.ranges) - count_of(ours), answers.given)
        answers.ranges = ours
        if not ours:
            late = answers.given
        answers.given -= late
        self.refuse(answers.kind, late)

    def _forget_answered(self, answers: Answers) -> None:
        if self.answered:
            for first, last in answers.ranges:
                self.answered.remove(first, last)

    def answers_confirmed(self, answers: Answers) -> None:
        """They are durable."""
        self._forget_answered(answers)
        if answers.kind not in _UNSEEN_KINDS:
            self._drop_late(answers)
            self.confirmed += answers.given
        self._settle(answers.kind, answers.given)

    def answers_refused(self, answers: Answers) -> None:
        """Some of the messages are not ours to answer (any more): the others go in two halves."""
        self._forget_answered(answers)
        total = count_of(answers.ranges)
        if total < 2:
            self.refuse(answers.kind, answers.given)
            return
        half = total // 2
        left, right = [], []
        for first, last in answers.ranges:
            count = last - first + 1
            before = min(half, count)
            half -= before
            if before:
                left.append((first, first + before - 1))
            if before < count:
                right.append((first + before, last))
        given = min(count_of(left), answers.given)
        self.answers.appendleft(
            dataclasses.replace(answers, ranges=right, given=answers.given - given)
        )
        self.answers.appendleft(dataclasses.replace(answers, ranges=left, given=given))

    def outputs_rejected(self, answers: Answers) -> None:
        """Settles an acknowledgement whose message is redelivered because of its outputs."""
        self._forget_answered(answers)
        self.refused += answers.given
        self._settle(answers.kind, answers.given)

    def answers_again(self, answers: Answers) -> None:
        """They are to be sent once more."""
        self._forget_answered(answers)
        self.answers.appendleft(answers)

    def _settle(self, kind: AnswerKind, messages: int) -> None:
        self.unconfirmed -= messages
        if messages:
            self.settled_at = time.monotonic()
        if kind in RETRY_KINDS:
            self.unconfirmed_retries -= messages

    def count_refused(self, kind: AnswerKind, messages: int) -> None:
        """Records answers that came too late to count."""
        self.refused += messages
        if kind in FINAL_KINDS:
            self.late_acknowledgements += messages
            if messages:
                self.on_late(messages)

    def refuse(self, kind: AnswerKind, messages: int) -> None:
        """They will not be confirmed."""
        if kind is not AnswerKind.EXPIRED:
            self.count_refused(kind, messages)
        self._settle(kind, messages)

    def drop_answers(self) -> None:
        """The partition has gone to somebody else."""
        self.note()
        while self.answers:
            answers = self.answers.popleft()
            self.refuse(answers.kind, answers.given)

    # ---- The stream ----

    def all_answered(self) -> bool:
        """Whether the application has answered all that it got."""
        self.note()
        return not self.in_hand and not self.answers

    def stream_opened(self) -> None:
        """What is answered and not confirmed may come once more."""
        self.note()
        self.answered.clear()
        self._remember_answered()
        self.drops_answered = bool(self.answered)

    def _remember_answered(self) -> None:
        for answers in self.answers:
            if answers.kind in FINAL_KINDS:
                for first, last in answers.ranges:
                    self.answered.add(first, last)

    def stream_ended(self, unconfirmed: Iterable[Answers], keep: bool) -> None:
        """What was received and not taken comes again, here or elsewhere.

        ``keep``: answers that are not confirmed are given again on the next stream.
        """
        self.note()
        self.current = None
        self.recent.clear()
        # Only the stream that delivered a message accepts its expiry.
        self.expired = deque()
        for answers in self.answers:
            if answers.kind is AnswerKind.EXPIRED:
                self._settle(answers.kind, answers.given)
        self.answers = deque(one for one in self.answers if one.kind is not AnswerKind.EXPIRED)
        for answers in reversed(list(unconfirmed)):
            is_claimed = self.takes_claims and answers.kind is AnswerKind.UNACKNOWLEDGE
            if keep and (answers.kind in FINAL_KINDS or is_claimed):
                self.answers.appendleft(answers)
            else:
                self.refuse(answers.kind, answers.given)  # the message is delivered again by itself
        if self.takes_claims:
            self._drop_unclaimed_retries()
        if self.key_ordered:
            # No stream is left that could take these back after an unacknowledgement.
            self._forget_unread(self._cut_taken())
        while self.held:
            self._forget_unread(ranges_of(self.held.pop().cut()))
        for batch in self.taken:
            batch._is_outdated = True
        if not keep:
            self._cut_taken()
            self.drop_answers()
            for first, last in (*self.in_hand, *self.postponed):
                self.given_back.add(first, last)
            self.in_hand.clear()
            self.jobs.clear()
            self.postponed.clear()
        self.answered.clear()
        self.copies.clear()
        self.queue.clear()
        self.credit_bytes = self.credit_messages = 0
        self.withheld = 0, 0
