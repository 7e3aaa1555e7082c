"""The stream of one partition that a consumer has: messages come, credit and answers go."""

from __future__ import annotations

import asyncio
import struct
import time
from collections.abc import Callable, Sequence
from typing import Any, Protocol

from . import frames
from .connection import Connection
from .errors import Error
from .expiries import Expiries
from .frames import Reply
from .inbox import FINAL_KINDS, RETRY_KINDS, Answers, Inbox, JobNews, Received
from .offsets import Range, count_of, join
from .values import AnswerKind

_RANGE = frames.RANGE
_REDELIVERY = struct.Struct("<QqI4x")
_EXPIRY = struct.Struct("<QII")
_U64 = struct.Struct("<Q")
_MOST_UNCONFIRMED = 4  # requests; more answers gather meanwhile
_ANSWER_AGAIN_SECONDS = 0.05
_LOST = ("unknown_stream", "stale_attach", "not_main")


class Owner(Protocol):
    """The consumer."""

    def received(self, inbox: Inbox) -> None:
        """There are messages for the application."""

    def work_due(self, inbox: Inbox) -> None:
        """There are answers to send, or credit to grant."""

    def answers_settled(self, inbox: Inbox) -> None:
        """Somebody may wait for that."""

    def outputs_rejected(self, reason: Error) -> None:
        """Reports that the outputs of an acknowledgement were not written."""

    def outputs_dropped(self, partition: int, answers: Answers) -> None:
        """Reports that the message of these outputs had already been answered."""

    def jobs_changed(self, news: JobNews, inbox: Inbox, offsets: list[int]) -> None:
        """Reports news about jobs of a queue that the application holds."""

    def pause_changed(self, inbox: Inbox, is_paused: bool) -> None:
        """Reports that a pause of the subscription has started or ended."""

    def stream_opened(self, partition: int) -> None:
        """The server has confirmed it."""

    def stream_paused(self, reason: Error) -> None:
        """Reports that the partition has too few replicas in sync."""

    def stream_refused(self, partition: int, reason: Error) -> None:
        """The server does not accept the epoch of the partition (any more)."""

    def stream_lost(self, partition: int, reason: Error) -> None:
        """It may go on elsewhere."""

    def stream_failed(self, reason: Error, partition: int | None = None) -> None:
        """For good."""

    def stream_retired(self, partition: int) -> None:
        """The partition was taken away, and the stream has ended."""


class PartitionStream:
    """See above. Used on the event loop only."""

    def __init__(
        self,
        owner: Owner,
        inbox: Inbox,
        epoch: int,
        connection: Connection,
        node: int,
        number: int,
    ) -> None:
        self.epoch = epoch
        self.connection = connection
        self.node = node
        self.is_open = False
        self.retiring = False
        self.floor = 0  # the ack floor when it opened
        self.requested_at = time.monotonic()
        self.pause_reason: Error | None = None  # until the next confirmation
        self._owner = owner
        self._inbox = inbox
        self._number = number  # unique on the connection
        self._held_credit: tuple[int, int] | None = None
        self._ended = False
        self._pause_reported = False  # since the last confirmation
        self._unconfirmed: dict[int, Answers] = {}
        self._timer: asyncio.TimerHandle | None = None

    def serves(self, epoch: int | None) -> bool:
        """Whether it is open, with this epoch of the partition."""
        return self.is_open and epoch is not None and self.outlasts(epoch) and not self.retiring

    def outlasts(self, epoch: int) -> bool:
        """Returns whether the stream can continue when the partition has this attach epoch."""
        return self.epoch == epoch or self._inbox.takes_claims

    # ---- Opening and ending ----

    def open(
        self, writer: frames.StreamOpenWriter, held_credit: tuple[int, int] | None = None
    ) -> None:
        """Asks for it. ``held_credit`` is granted when the waiting answers have been sent."""
        self._held_credit = held_credit
        connection = self.connection
        connection.streams[self._number] = self
        correlation_id = connection.new_id()
        partition, claims = self._inbox.partition, self._inbox.claims()
        frame = writer.write(correlation_id, partition, self.epoch, self._number, claims)
        connection.submit(correlation_id, frame, self._opened)

    def _opened(self, reply: Reply | None, reason: Error | None) -> None:
        if self._ended:
            return
        if reply is None:
            assert reason is not None
            self._note_pause(reason)
            if reason.code != "connection_lost":  # else connection_lost() follows
                self._ended_by_server(
                    reason, refused=reason.code == "unknown_partition", retriable=reason.retriable
                )
            return
        self.is_open = True
        if reply.body == "StreamOpenReply":
            table = reply.table
            self._inbox.pipelined = table.Pipelined()
            self._inbox.ack_timeout_ms = table.AckTimeoutMs()
            self._inbox.max_unconfirmed = table.MaxUnconfirmedAcks()
            self._inbox.takes_claims = table.TakesClaims()
            self._inbox.lock_limit_ms = table.LockLimitMs()
            self.floor = table.Floor()
            if self._inbox.takes_claims:
                self._apply_rejected_claims(reply)
        self._inbox.stream_opened()
        self._owner.stream_opened(self._inbox.partition)
        self.send_answers()
        self._retire_if_answered()

    def _apply_rejected_claims(self, reply: Reply) -> None:
        inbox = self._inbox
        lost, finished, invalid = (_ranges_in(reply, field) for field in (8, 9, 10))
        if lost:
            self._report(JobNews.LOST, inbox.locks_lost(lost))
        if finished:
            overtaken = inbox.never_acknowledged(finished)
            inbox.locks_lost(finished)
            self._report(JobNews.OVERTAKEN, overtaken)
        if invalid:
            self._report(JobNews.VOID, inbox.claims_invalid(invalid))

    def _report(self, news: JobNews, offsets: list[int]) -> None:
        if offsets:
            self._owner.jobs_changed(news, self._inbox, offsets)

    def _note_pause(self, reason: Error | None) -> None:
        self.pause_reason = reason if reason is not None and reason.code == "not_in_sync" else None
        if self.pause_reason is not None:
            self._owner.stream_paused(self.pause_reason)

    def closed(self, reason: Error) -> None:
        """Of `connection.StreamSink`."""
        self._ended_by_server(reason, refused=False, retriable=reason.retriable)

    def _ended_by_server(self, reason: Error, refused: bool, retriable: bool) -> None:
        partition = self._inbox.partition
        if self.retiring:
            self.end(keep=False)
            self._owner.stream_retired(partition)
        elif refused or reason.code == "stale_attach":
            self._owner.stream_refused(partition, reason)
        elif retriable:
            self._owner.stream_lost(partition, reason)
        else:
            self._owner.stream_failed(reason, partition)

    def retire(self) -> None:
        """The partition was taken away: nothing more of it is handed out; what the application has
        is answered here, then the stream ends."""
        if not self.retiring:
            self.retiring = True
            self._inbox.give_back_unseen()
            self.send_answers()
            self._retire_if_answered()

    def _retire_if_answered(self) -> None:
        if self.retiring and not self._ended and not self._unconfirmed:
            if self._inbox.all_answered():
                self.close(keep=False)
                self._owner.stream_retired(self._inbox.partition)

    def close(self, keep: bool, unseen: list[Range] | None = None) -> None:
        """Ends it and tells the server, also what the application never got."""
        if unseen and self.is_open and not self._inbox.pipelined:  # see `Inbox.give_back`
            self.answer_apart(AnswerKind.GIVE_BACK, unseen)
        if not self._ended:
            fields: dict[str, Any] = {"stream": self._number}
            seen = self._inbox.seen(unseen or [])
            if len(seen) <= frames.MAX_RANGES:
                fields["in_hand"] = [frames.Struct("OffsetRange", one) for one in seen]
            connection = self.connection
            connection.tell(bytes(frames.write(connection.new_id(), "StreamClose", fields)))
        self.end(keep)

    def end(self, keep: bool) -> None:
        """It is over. ``keep``: answers that are not confirmed are for the next stream."""
        if self._ended:
            return
        self._ended = True
        if self._timer is not None:
            self._timer.cancel()
        self.connection.streams.pop(self._number, None)
        unconfirmed, self._unconfirmed = self._unconfirmed, {}
        if not keep:
            self._inbox.note()
            self._report(JobNews.VOID, [*self._inbox.jobs.locked, *self._inbox.jobs.lost])
        self._inbox.stream_ended(unconfirmed.values(), keep)
        self._owner.answers_settled(self._inbox)

    # ---- Messages and credit ----

    def deliver(self, reply: Reply) -> None:
        """Of `connection.StreamSink`."""
        inbox = self._inbox
        taken_back = reply.structs(5, _RANGE)
        if taken_back:
            inbox.taken_back(taken_back)  # type: ignore[arg-type]
            self._owner.work_due(inbox)
            return
        ranges: list[Any] = [one for one in reply.structs(1, _RANGE) if one[0] <= one[1]]
        if not ranges:
            table = reply.table
            if table.Paused() or table.Resumed():
                self._owner.pause_changed(inbox, table.Paused())
            elif inbox.takes_claims:
                self._apply_job_news(reply)
            return
        if inbox.is_subscription_paused:
            self._owner.pause_changed(inbox, False)
        if self.retiring:  # it is another's soon
            for first, last in ranges:
                inbox.give_back(first, last)
            self.send_answers()
            return
        count = sum([last - first + 1 for first, last in ranges])
        received = Received(
            reply.bytes(3),
            ranges,
            reply.structs(2, _REDELIVERY),
            reply.number(4, _U64),
            count,
        )
        if expiries := reply.structs(6, _EXPIRY):
            received.expiries = Expiries(expiries, time.monotonic())
        if inbox.add(received):
            self._owner.received(inbox)
        else:
            self._owner.work_due(inbox)

    def _apply_job_news(self, reply: Reply) -> None:
        inbox = self._inbox
        if finished := _ranges_in(reply, 9):
            self._report(JobNews.FINISHED, inbox.finished_elsewhere(finished))
        if lost := _ranges_in(reply, 10):
            self._report(JobNews.LOST, inbox.locks_lost(lost))
        self._owner.work_due(inbox)

    def grant_credit(self) -> None:
        """For what the application has taken."""
        inbox = self._inbox
        size, messages = inbox.credit_bytes, inbox.credit_messages
        if self._ended or not (size or messages):
            return
        inbox.credit_bytes = inbox.credit_messages = 0
        self._grant(size, messages)

    def report_pause(self) -> None:
        """Notifies the server that messages are waiting at the limit of unconfirmed answers."""
        if self.is_open and not self._ended and not self._pause_reported:
            self._pause_reported = True
            self.connection.tell(frames.write_pause(self.connection.new_id(), self._number))

    def _grant(self, size: int, messages: int) -> None:
        connection = self.connection
        connection.tell(frames.write_credit(connection.new_id(), self._number, size, messages))

    # ---- Answers ----

    def send_answers(self) -> None:
        """As many as may be on their way."""
        inbox = self._inbox
        while self.is_open and not self._ended and self._has_room():
            answers = inbox.next_answers()
            if answers is None:
                if self._held_credit is not None:
                    self._grant(*self._held_credit)
                    self._held_credit = None
                self._owner.answers_settled(inbox)  # late answers may have been dropped
                return
            answers.attempts += 1
            correlation_id = self._send(
                answers.kind, answers.ranges, answers.delay_ms, answers.reason, answers.outputs
            )
            self._unconfirmed[correlation_id] = answers

    def _has_room(self) -> bool:
        """Outputs cannot share a request, so more of them can be in flight."""
        if len(self._unconfirmed) < _MOST_UNCONFIRMED:
            return True
        waiting = self._inbox.answers
        if not waiting or not self.connection.is_half_empty:
            return False
        if waiting[0].outputs:
            return True
        # Outputs can wait long for their target, and must not delay other answers.
        return sum(not one.outputs for one in self._unconfirmed.values()) < _MOST_UNCONFIRMED

    @property
    def unconfirmed(self) -> list[Answers]:
        """The answers in flight."""
        return list(self._unconfirmed.values())

    def _restart(self, reason: Error) -> None:
        # StreamClose would release the jobs that the next stream claims.
        if self.retiring or not self._inbox.takes_claims:
            # A retiring stream has no successor that could repeat its answers.
            self.close(keep=not self.retiring, unseen=self._inbox.take_unseen())
        self._owner.stream_lost(self._inbox.partition, reason)

    def _send(
        self,
        kind: AnswerKind,
        ranges: list[Range],
        delay_ms: int,
        text: str = "",
        outputs: Sequence[frames.Table] = (),
        on_confirmed: Callable[[], object] | None = None,
    ) -> int:
        connection = self.connection
        correlation_id = connection.new_id()

        def replied(reply: Reply | None, reason: Error | None) -> None:
            if on_confirmed is not None and reply is not None and not self._ended:
                on_confirmed()
            if not self._ended and correlation_id in self._unconfirmed:
                if outputs and reply and reply.body == "Done" and reply.table.OutputsDropped():
                    answers = self._unconfirmed[correlation_id]
                    self._owner.outputs_dropped(self._inbox.partition, answers)
                self._answered(correlation_id, reason)

        frame = frames.write_answer(
            correlation_id, self._number, kind, ranges, delay_ms, text, outputs
        )
        connection.submit(correlation_id, frame, replied)
        return correlation_id

    def _answered(self, correlation_id: int, reason: Error | None) -> None:
        if reason is not None and reason.code == "connection_lost":
            return  # connection_lost() follows
        inbox = self._inbox
        self._note_pause(reason)
        if reason is not None and reason.code == "stale_attach" and inbox.takes_claims:
            self.closed(reason)  # The subscription was reset, so no answer is repeated.
            return
        if reason is not None and (reason.retriable or reason.code in _LOST):
            if any(one.outputs for one in self._unconfirmed.values()):
                self._restart(reason)  # The next stream repeats them in their original order.
                return
        answers = self._unconfirmed.pop(correlation_id)
        if reason is None:
            self._pause_reported = False
            inbox.answers_confirmed(answers)
        elif reason.code in _LOST:
            inbox.answers_again(answers)
            self._owner.stream_lost(inbox.partition, reason)
            return
        elif reason.retriable:
            inbox.answers_again(answers)
            loop = asyncio.get_running_loop()
            self._timer = loop.call_later(_ANSWER_AGAIN_SECONDS, self.send_answers)
            return
        elif answers.outputs and reason.code != "not_yours":
            # The server redelivers the message, which the inbox may already have dropped.
            restarts = inbox.drops_answered
            inbox.outputs_rejected(answers)
            self._owner.outputs_rejected(reason)
            if restarts:
                self._restart(reason)
        elif answers.kind in RETRY_KINDS and (
            inbox.pipelined or (inbox.key_ordered and reason.code != "not_yours")
        ):
            # The server took nothing back, so only a new stream restores the order.
            inbox.refuse(answers.kind, answers.given)
            self._restart(reason)
            return
        else:
            inbox.answers_refused(answers)
            is_rejected = answers.kind in FINAL_KINDS and count_of(answers.ranges) == 1
            if is_rejected and inbox.is_worker and inbox.drops_answered:
                self._restart(reason)  # The stream may hold a redelivery that was dropped.
                return
        self._owner.answers_settled(inbox)
        self.send_answers()
        self._retire_if_answered()

    def answer_apart(
        self,
        kind: AnswerKind,
        ranges: list[Range],
        on_confirmed: Callable[[], object] | None = None,
    ) -> None:
        """Beside the answers of the application. Refused, the messages come again."""
        if not self.is_open or self._ended:
            return
        ranges = join(ranges)
        for at in range(0, len(ranges), frames.MAX_RANGES):
            self._send(kind, ranges[at : at + frames.MAX_RANGES], 0, on_confirmed=on_confirmed)


def _ranges_in(reply: Reply, field: int) -> list[Range]:
    return [(first, last) for first, last in reply.structs(field, _RANGE) if first <= last]
