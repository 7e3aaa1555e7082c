"""The application's side of a consumer: what it has received of each partition, and its answers.

Knows what the application has and has not answered, has not looked at, or has answered too late.
Works on ranges: nothing here is done for each message, but where its answer is noted. No I/O.
"""

from __future__ import annotations

import dataclasses
from bisect import bisect_left
from collections import deque
from collections.abc import Iterable, Iterator, Sequence
from itertools import compress, repeat
from operator import length_hint
from typing import Any

from .batch import Columns, read_run
from .offsets import OffsetSet, Range, count_of, join, ranges_of
from .values import AnswerKind, Message

MOST_RANGES = 10_000  # of one request
_FINAL_KINDS = AnswerKind.ACKNOWLEDGE, AnswerKind.SKIP
RETRY_KINDS = AnswerKind.UNACKNOWLEDGE, AnswerKind.GIVE_BACK
_MOST_READ_BYTES = 4 * 1024 * 1024


_make_message: Any = Message  # of its values, in order


class MessageBatch(Sequence[Message]):
    """A sequence of messages from one partition that were received together.

    Message objects are created on access. While you iterate, the consumer can withdraw messages
    that you have not reached yet, and the batch then becomes shorter. If you do not iterate, the
    whole batch counts as handed to you.
    """

    __slots__ = ("_columns", "_is_outdated", "_looked", "_reached", "partition")

    def __init__(self, partition: int, columns: Columns | None = None) -> None:
        self.partition = partition
        """The partition that all the messages belong to."""
        self._columns = columns or Columns()
        self._reached: Iterator[int] | None = None
        self._looked = 0
        self._is_outdated = False  # the stream that delivered it has ended

    @property
    def payloads(self) -> list[bytes]:
        """The payloads of all messages. This is the fastest way to access them."""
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
        self._reached = iter(offsets)
        return self._made([self._reached, *others])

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
        return MessageBatch(self.partition, columns)

    def cut(self) -> list[int]:
        """For internal use. Removes the unread messages and returns their offsets."""
        reached = self.reached()
        gone = self.offsets[reached:]
        for column in self._columns.all():
            del column[reached:]
        return gone

    def split(self) -> MessageBatch:
        """For internal use. Moves the unread messages to a new batch that counts as unread."""
        reached = self.reached()
        rest = MessageBatch(self.partition)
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

    def read(self) -> tuple[Columns, list[Range], Received | None]:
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
            if body_bytes >= _MOST_READ_BYTES and at < len(ranges) and size < len(self.batches):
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


class Inbox:
    """Of one partition."""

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
        self.given_back = OffsetSet()  # and not received since: answers to them are too late

        self.credit_bytes = 0  # taken, not yet granted back
        self.credit_messages = 0
        self.withheld = (0, 0)  # granted when the application takes messages again

        self.answers: deque[Answers] = deque()
        self.unconfirmed = 0  # messages answered
        self.unconfirmed_retries = 0  # of these: unacknowledged or given back
        self.confirmed = 0
        self.refused = 0
        self.late_acknowledgements = 0  # refused, and not yet reported to the application

    # ---- Messages ----

    def add(self, received: Received) -> bool:
        """What came. False: nothing of it is for the application."""
        if self.in_hand:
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
            batch._reached = None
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
        for first, last in ranges:
            if self.given_back:
                self.given_back.remove(first, last)
            self.in_hand.add(first, last)
        self.taken = [one for one in self.taken if one.reached() < len(one)]
        self.taken.append(batch)
        return batch

    @property
    def is_paused(self) -> bool:
        """Whether nothing may be handed out because the server has yet to take messages back."""
        return self.key_ordered and self.unconfirmed_retries > 0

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
        self._put(AnswerKind.GIVE_BACK, 0, [(first, last)])

    def resume(self) -> None:
        """The application takes messages."""
        size, messages = self.withheld
        self.withheld = 0, 0
        self.credit_bytes += size
        self.credit_messages += messages

    # ---- Answers of the application ----

    def note(self) -> None:
        """Makes ranges of what was acknowledged one by one."""
        if self.acknowledged:
            offsets, self.acknowledged = self.acknowledged, []
            self._give(AnswerKind.ACKNOWLEDGE, 0, ranges_of(offsets))

    def answer(self, kind: AnswerKind, ranges: list[Range], delay_ms: int) -> None:
        """All answers but those."""
        self.note()
        self._give(kind, delay_ms, ranges)
        if kind in RETRY_KINDS and self.key_ordered:
            self._hold_unread()

    def _give(self, kind: AnswerKind, delay_ms: int, ranges: list[Range]) -> None:
        if self.given_back:
            asked = count_of(ranges)
            ranges = [ours for one in ranges for ours in self.given_back.others(*one)]
            self.count_refused(kind, asked - count_of(ranges))
        if not ranges:
            return
        if kind is not AnswerKind.EXTEND:
            for first, last in ranges:
                self.in_hand.remove(first, last)
            if self.copies:
                gone = [copy for one in ranges for copy in self.copies.common(*one)]
                for copy in gone:
                    self.copies.remove(*copy)
                self._drop_unseen(gone)
        self._put(kind, delay_ms, ranges)

    def _put(self, kind: AnswerKind, delay_ms: int, ranges: list[Range]) -> None:
        count = count_of(ranges)
        self.unconfirmed += count
        if kind in RETRY_KINDS:
            self.unconfirmed_retries += count
        last = self.answers[-1] if self.answers else None
        if last is not None and last.kind is kind and last.delay_ms == delay_ms:
            last.ranges += ranges
            last.given += count
        else:
            self.answers.append(Answers(kind, delay_ms, list(ranges), count))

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
                    Answers(answers.kind, answers.delay_ms, rest, answers.given - given)
                )
                answers = Answers(answers.kind, answers.delay_ms, part, given)
            if answers.kind is not AnswerKind.GIVE_BACK:
                self._drop_late(answers)
            if answers.ranges:
                return answers
        return None

    def _drop_late(self, answers: Answers) -> None:
        """Answers to what went back meanwhile: the server knows that they are too late."""
        if not self.given_back:
            return
        ours = [other for one in answers.ranges for other in self.given_back.others(*one)]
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
        if answers.kind is not AnswerKind.GIVE_BACK:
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
        kind, delay_ms = answers.kind, answers.delay_ms
        self.answers.appendleft(Answers(kind, delay_ms, right, answers.given - given))
        self.answers.appendleft(Answers(kind, delay_ms, left, given))

    def answers_again(self, answers: Answers) -> None:
        """They are to be sent once more."""
        self._forget_answered(answers)
        self.answers.appendleft(answers)

    def _settle(self, kind: AnswerKind, messages: int) -> None:
        self.unconfirmed -= messages
        if kind in RETRY_KINDS:
            self.unconfirmed_retries -= messages

    def count_refused(self, kind: AnswerKind, messages: int) -> None:
        """Records answers that came too late to count."""
        self.refused += messages
        if kind in _FINAL_KINDS:
            self.late_acknowledgements += messages

    def refuse(self, kind: AnswerKind, messages: int) -> None:
        """They will not be confirmed."""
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
        for answers in self.answers:
            if answers.kind in _FINAL_KINDS:
                for first, last in answers.ranges:
                    self.answered.add(first, last)

    def stream_ended(self, unconfirmed: Iterable[Answers], keep: bool) -> None:
        """What was received and not taken comes again, here or elsewhere.

        ``keep``: answers that are not confirmed are given again on the next stream.
        """
        self.note()
        for answers in unconfirmed:
            if keep and answers.kind in _FINAL_KINDS:
                self.answers.appendleft(answers)
            else:
                self.refuse(answers.kind, answers.given)  # the message is delivered again by itself
        if self.key_ordered:
            # No stream is left that could take these back after an unacknowledgement.
            self._forget_unread(self._cut_taken())
            for batch in self.taken:
                batch._is_outdated = True
        if not keep:
            self._cut_taken()
            self.drop_answers()
            for first, last in self.in_hand:
                self.given_back.add(first, last)
            self.in_hand.clear()
        self.answered.clear()
        self.copies.clear()
        self.queue.clear()
        self.credit_bytes = self.credit_messages = 0
        self.withheld = 0, 0
