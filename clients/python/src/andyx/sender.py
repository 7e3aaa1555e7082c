"""Sends the batches of one partition to its main until each of them is stored or has failed.

Nothing is stored twice or out of order: what is not answered is sent again with the same bytes, in
order, behind whatever is still in flight. A sequence is used again only where nothing was stored
under it; else the batches go on under a new identity.
"""

from __future__ import annotations

import asyncio
import itertools
import struct
from collections import deque
from enum import Enum
from typing import Protocol

from . import batch as batches
from .connection import Connection
from .errors import Error, error, send_error
from .frames import ProduceWriter, Reply
from .out_batch import DONE, IN_FLIGHT, NO_OFFSET, QUEUED, OutBatch
from .routes import PartitionRoute
from .tasks import backoff_seconds
from .values import Acks, Compression, Delivered

MOST_IN_FLIGHT = 10  # as many batches as a partition remembers of a producer

_LOOKS_PER_DOUBT = 4
# A partition forgets a producer after an idle day, and then cannot recognize a resent batch.
_RENEW_AFTER_IDLE_SECONDS = 20 * 3_600
_U8, _U32, _U64, _I64 = map(struct.Struct, ("<B", "<I", "<Q", "<q"))
_NOTHING_ACKED = 0, 0, 0
_NOT_MINE = ("unknown_producer", "sequence_reused", "out_of_sequence")


class Identity:
    """Who sends: what a batch is stamped with, and the sequence of the next one."""

    __slots__ = ("epoch", "producer_id", "sequence")

    def __init__(self, producer_id: int, epoch: int, sequence: int = 0) -> None:
        self.producer_id = producer_id
        self.epoch = epoch
        self.sequence = sequence


class SenderOptions(Protocol):
    """What a sender needs of the producer's options."""

    acks: Acks
    compression: Compression
    idempotent: bool
    max_in_flight_batches: int
    delivery_timeout_ms: int
    backoff_min_ms: int
    backoff_max_ms: int
    doubt_ms: int


class Owner(Protocol):
    """The producer."""

    @property
    def topic_id(self) -> int:
        """The id of the topic."""

    def answered(self, batch: OutBatch) -> None:
        """It is stored, or has failed."""

    def renew_identity(self, sender: PartitionSender, sequence_known: bool) -> None:
        """Calls `PartitionSender.renewed`, now or later."""

    def refresh(self, doubted: Connection | None) -> None:
        """The main may be another one; ``doubted``: it does not answer there."""

    def fail_for_good(self, reason: Error) -> None:
        """Another producer has taken over."""

    def follow(self, sender: PartitionSender) -> None:
        """Its main may be another one now."""

    def why_away(self, sender: PartitionSender) -> Error | None:
        """Why its main cannot be reached, if that is so."""


class _State(Enum):
    GOOD = 0
    RENEWAL_WANTED = 1
    RENEWAL_ASKED = 2


class PartitionSender:
    """See above. Used on the event loop only."""

    def __init__(
        self, owner: Owner, options: SenderOptions, partition: int, identity: Identity
    ) -> None:
        self.partition = partition
        self.route = PartitionRoute()
        self.node = 0  # that the connection leads to
        self.connection: Connection | None = None
        # Of the first batch that is not stored.
        self.identity = Identity(identity.producer_id, identity.epoch, identity.sequence)

        self._owner = owner
        self._options = options
        self._loop = asyncio.get_running_loop()
        self._writer: ProduceWriter | None = None  # None: nothing may be sent
        self._writer_epoch = 0
        self._entries: deque[OutBatch] = deque()
        self._in_flight = 0
        self._next_sequence = identity.sequence
        self._hold = False  # something is to be sent again: first all in flight is answered
        self._state = _State.GOOD
        self._unsure = False  # what the partition has seen of the present identity
        self._epoch = 0
        # The main epoch and the end offset of the newest acknowledgement. The main checks that its
        # log still holds it.
        self._acked = _NOTHING_ACKED
        self._not_before = 0.0
        self._last_progress = 0.0
        self._last_answer = 0.0
        self._failures = 0
        self._last_error = error("timed_out", "no response")
        self._dead: Error | None = None
        self._timer: asyncio.TimerHandle | None = None
        self.resent = 0

    @property
    def unanswered(self) -> int:
        """Batches that are not stored and have not failed."""
        return len(self._entries)

    @property
    def in_flight(self) -> int:
        """Batches that were sent and are not answered."""
        return self._in_flight

    @property
    def is_up(self) -> bool:
        """Whether it can send."""
        return self._writer is not None

    # ---- Batches ----

    def add(self, batch: OutBatch) -> None:
        """The next batch."""
        if not self._entries:
            now = self._loop.time()
            if self._last_progress and now >= self._last_progress + _RENEW_AFTER_IDLE_SECONDS:
                self._want_identity()
            self._last_progress = now
        self._entries.append(batch)
        if self._dead is not None:
            self._fail(batch, self._dead, False)
            self._drop_done()
            return
        try:
            self._encode(batch)
        except Exception as reason:  # of one message; the others must not wait behind it
            self._fail(batch, error("internal", f"cannot encode a batch: {reason!r}"), False)
            self._drop_done()
            return
        self._pump()
        if self._timer is None:
            self._wait()

    def _encode(self, batch: OutBatch) -> None:
        payloads, extras = batch.left()
        batch.data = batches.encode(payloads, extras, batch.opened_us, self._options.compression)
        batch.sequence = -1

    def _pump(self) -> None:
        if self._in_flight == 0:
            self._hold = False
        if self._writer is None or self._hold or not self._entries:
            return
        if self._not_before and self._loop.time() < self._not_before:
            return
        if self._state is _State.RENEWAL_WANTED and self._in_flight == 0:
            self._ask_for_identity()
        if self._state is not _State.GOOD:
            return
        room = self._options.max_in_flight_batches - self._in_flight
        if room <= 0:
            return
        for batch in tuple(self._entries):
            if batch.state == QUEUED:
                self._send(batch)
                room -= 1
                if room == 0:
                    break

    def _send(self, batch: OutBatch) -> None:
        connection = self.connection
        assert connection is not None and self._writer is not None
        if batch.sequence < 0:
            identity = self.identity
            batch.sequence = self._next_sequence
            batches.stamp(batch.data, identity.producer_id, identity.epoch, batch.sequence)
            if self._options.idempotent:
                self._next_sequence += 1
        if self._in_flight == 0:
            self._last_answer = self._loop.time()
        if batch.sent_before:
            self.resent += 1
        batch.sent_before = True
        batch.state = IN_FLIGHT
        self._in_flight += 1

        topic_id = self._owner.topic_id

        def replied(reply: Reply | None, reason: Error | None) -> None:
            if connection is self.connection and batch.state == IN_FLIGHT:
                self._replied(batch, reply, reason, topic_id)

        correlation_id = connection.new_id()
        frame = self._writer.write(correlation_id, batch.data, self._acked)
        connection.submit(correlation_id, frame, replied)

    # ---- Their answers ----

    def _replied(
        self, batch: OutBatch, reply: Reply | None, reason: Error | None, topic_id: int
    ) -> None:
        if reason is not None and reason.code == "connection_lost":
            return  # connection_lost() follows
        self._last_answer = self._loop.time()
        if reply is not None:
            if reply.body == "ProduceReply":
                main_epoch = reply.number(2, _U32)
                self.route.served(self.node, main_epoch)
                offset, time_us = reply.number(0, _U64), reply.number(1, _I64)
                if topic_id == self._owner.topic_id and main_epoch >= self._epoch:
                    duplicate = reply.number(3, _U8) != 0
                    self._remember_acknowledgement(main_epoch, offset, batch.count, duplicate)
                self._stored(batch, offset, time_us, main_epoch, reply.number(4, _U8))
            else:
                self._fail(
                    batch, error("internal", f"unexpected response to Produce: {reply.body}"), True
                )
                self._want_identity()
        else:
            assert reason is not None
            self._refused(batch, reason)
        self._drop_done()
        self._pump()
        self._owner.follow(self)

    def _remember_acknowledgement(
        self, main_epoch: int, base_offset: int, count: int, duplicate: bool
    ) -> None:
        acked_epoch, acked_end, span = self._acked
        end = base_offset + count
        if not main_epoch or base_offset == NO_OFFSET or end <= acked_end:
            return
        if span and acked_epoch == main_epoch:
            span += end - acked_end
        else:
            span = 0 if duplicate else count
        self._acked = main_epoch, end, span

    def _stored(
        self, batch: OutBatch, base_offset: int, append_time_us: int, main_epoch: int, copies: int
    ) -> None:
        if main_epoch and main_epoch < self._epoch:
            # From a main that has been replaced: what it stored may be gone.
            reason = error("not_main", "the response came from a main that has been replaced")
            if self._options.idempotent:
                batch.maybe_stored = True
                self._send_again(batch)
                self._back_off()
            else:
                self._fail(batch, reason, True)
            self._owner.refresh(None)
            return
        self._epoch = max(self._epoch, main_epoch)
        self._failures = 0
        self._last_progress = self._last_answer
        if self._options.idempotent:
            self.identity.sequence += 1
        batch.base_offset = NO_OFFSET if self._options.acks is Acks.NONE else base_offset
        batch.append_time_us = append_time_us
        batch.copies = copies
        self._resolve(batch)

    def _refused(self, batch: OutBatch, reason: Error) -> None:
        code = reason.code
        if code == "producer_fenced":
            self._fail(batch, reason, reason.stored == "maybe_stored")
            self._owner.fail_for_good(reason)
            return
        if code == "duplicate_message" and reason.duplicates:
            known: dict[int, Delivered | Error] = {
                index: Delivered.of(self.partition, offset, duplicate=True)
                for index, offset in reason.duplicates
            }
            self._remove(batch, known)
            return
        if code == "message_too_large" and reason.limit_bytes:
            refused = send_error(reason, "not_stored")
            sizes = batch.sizes()
            large = {i: refused for i, size in enumerate(sizes) if size > reason.limit_bytes}
            self._remove(batch, {**large} or dict.fromkeys(range(len(sizes)), refused))
            return
        if code == "bad_argument" and reason.duplicates:  # The list has the invalid messages.
            invalid = send_error(reason, "not_stored")
            self._remove(batch, {index: invalid for index, _ in reason.duplicates})
            return
        if code == "duplicate_unknown":
            self._stored(batch, NO_OFFSET, 0, 0, 0)
            return
        if code == "acknowledged_lost":  # reported once; later batches continue without it
            self._acked = _NOTHING_ACKED
            batch.maybe_stored = False  # a log that lacks an earlier batch lacks this one too
        if code == "not_main":
            self.route.redirected(self.node, reason.node)
        # A gap because of an earlier batch that waits to be sent again is filled by that.
        # If that batch is the producer's first, the partition reports an unknown producer instead.
        is_gap = code in ("out_of_sequence", "unknown_producer")
        gap_of_ours = is_gap and batch is not self._entries[0]
        if not gap_of_ours:
            self._last_error = reason
        if code in _NOT_MINE and self._options.idempotent:
            self._send_again(batch)
            if not gap_of_ours and self._state is _State.GOOD:
                self._unsure = True
                self._want_identity()
                self._back_off()
            return
        maybe = reason.stored == "maybe_stored"
        # A node may not have heard of the topic yet; metadata says whether it is gone.
        away = code in ("unknown_topic", "unknown_partition")
        if away or (reason.retriable and (self._options.idempotent or not maybe)):
            batch.maybe_stored = batch.maybe_stored or maybe
            self._try_later(batch, reason)
        else:
            self._fail(batch, reason, maybe)
            self._last_progress = self._last_answer
            self._want_identity()

    def _remove(self, batch: OutBatch, outcomes: dict[int, Delivered | Error]) -> None:
        """The batch goes on without these messages, under the same sequence.

        The partition looked at each message, so the sequence was the next one: neither this batch
        nor a later one is stored.
        """
        if self._options.idempotent:
            for one in itertools.dropwhile(lambda each: each is not batch, self._entries):
                one.maybe_stored = False
        self._failures = 0
        self._last_progress = self._last_answer
        batch.remove(outcomes)
        if batch.count:
            sequence = batch.sequence
            self._encode(batch)
            identity = self.identity
            batches.stamp(batch.data, identity.producer_id, identity.epoch, sequence)
            batch.sequence = sequence
            self._send_again(batch)
            return
        self._resolve(batch)
        self._want_identity()  # its sequence was not used

    def _try_later(self, batch: OutBatch, reason: Error) -> None:
        """What was in flight together and is refused together is one failure. Whoever cannot store
        may have been replaced, except when there is just too much to do."""
        if reason.code != "overloaded":
            self._owner.refresh(None)
        counted = self._hold
        self._send_again(batch)
        if not counted:
            self._back_off(reason.retry_after_ms)

    def _send_again(self, batch: OutBatch) -> None:
        batch.state = QUEUED
        self._in_flight -= 1
        self._hold = True

    def _fail(self, batch: OutBatch, reason: Error, maybe: bool) -> None:
        maybe = maybe or batch.maybe_stored
        self._unsure = self._unsure or maybe
        batch.error = send_error(reason, "maybe_stored" if maybe else "not_stored")
        self._resolve(batch)

    def _resolve(self, batch: OutBatch) -> None:
        if batch.state == IN_FLIGHT:
            self._in_flight -= 1
        batch.state = DONE
        self._owner.answered(batch)

    def _drop_done(self) -> None:
        entries = self._entries
        while entries and entries[0].state == DONE:
            entries.popleft()

    # ---- The identity ----

    def _want_identity(self) -> None:
        if self._options.idempotent:
            self._state = _State.RENEWAL_WANTED

    def _ask_for_identity(self) -> None:
        # What may be stored under the old identity must not be sent under another.
        for batch in tuple(self._entries):
            if batch.state == QUEUED and batch.maybe_stored:
                self._fail(batch, self._last_error, True)
        self._drop_done()
        if not self._entries:
            return  # asked when there is something to send
        self._state = _State.RENEWAL_ASKED
        self._owner.renew_identity(self, not self._unsure)

    def renewed(self, identity: Identity | Error) -> None:
        """The answer to `Owner.renew_identity`."""
        if self._state is not _State.RENEWAL_ASKED:
            return
        if isinstance(identity, Error):
            self._state = _State.RENEWAL_WANTED
            self._last_error = identity
            if identity.code == "disk_full":
                self.give_up(identity, False)
            self._back_off()
        else:
            self.identity = identity
            self._next_sequence = identity.sequence
            for batch in self._entries:
                batch.sequence = -1
            self._state = _State.GOOD
            self._unsure = False
        self._pump()
        self._wait()

    # ---- Time ----

    def _back_off(self, at_least_ms: int = 0) -> None:
        self._failures += 1
        options = self._options
        seconds = backoff_seconds(self._failures, options.backoff_min_ms, options.backoff_max_ms)
        at_least = min(at_least_ms, options.backoff_max_ms) / 1000
        self._not_before = self._loop.time() + max(seconds, at_least)
        self._wait()

    def _wait(self) -> None:
        """Until there is something to do without an answer."""
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        if not self._entries:
            return
        options = self._options
        at = self._last_progress + options.delivery_timeout_ms / 1000
        if self._in_flight:
            at = min(at, self._last_answer + options.doubt_ms / 1000)
        elif self._not_before > self._loop.time():
            at = min(at, self._not_before)
        at = max(at, self._loop.time() + 0.001)
        self._timer = self._loop.call_at(at, self._time_has_come)

    def _time_has_come(self) -> None:
        self._timer = None
        now = self._loop.time()
        options = self._options
        if self._entries and now >= self._last_progress + options.delivery_timeout_ms / 1000:
            last = self._owner.why_away(self) or self._last_error
            # A server that answers all the time, and has no room, is no matter of time.
            code = "disk_full" if last.code == "disk_full" else "timed_out"
            text = f"the message was not acknowledged within {options.delivery_timeout_ms} ms"
            self.give_up(error(code, f"{text}; last error: {last.code}: {last.message}"), False)
        elif self._in_flight and now >= self._last_answer + options.doubt_ms / 1000:
            self._last_answer += options.doubt_ms / 1000 / _LOOKS_PER_DOUBT
            self._owner.refresh(self.connection)
        self._pump()
        self._wait()

    def wait_longer(self) -> None:
        """What is under way is late, and not lost."""
        self._last_progress = self._last_answer = self._loop.time()

    def give_up(self, reason: Error, for_good: bool) -> None:
        """Everything unanswered fails; with ``for_good`` also what comes later."""
        for batch in tuple(self._entries):
            if batch.state != DONE:
                self._fail(batch, reason, batch.state == IN_FLIGHT)
        # The numbers start anew with the next batch.
        if self._entries:
            self._want_identity()
        self._drop_done()
        if for_good:
            self._dead = reason
            self.stop()

    def stop(self) -> None:
        """Nothing more is sent."""
        self._writer = None
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None

    # ---- The main ----

    def begin_topic(self) -> None:
        """It was made anew: what is known of its mains is outdated."""
        self.route = PartitionRoute()
        self._writer = None
        self._epoch = 0
        self._acked = _NOTHING_ACKED

    def use(self, connection: Connection | None, node: int) -> None:
        """Sends there from now on, if it is not None."""
        if connection is not self.connection or node != self.node:
            if self._in_flight and not self._options.idempotent and self.is_up:
                return  # who may not repeat it waits for the answers
            if self.connection is not None:
                self.link_down(error("not_main", "the main has moved"))
            self.connection = connection
            self.node = node
        if connection is None or self._dead is not None:
            return
        epoch = self.route.epoch
        if self._writer is None or epoch != self._writer_epoch:
            self._writer_epoch = epoch
            self._epoch = max(self._epoch, epoch)
            self._writer = ProduceWriter(
                self._owner.topic_id, self.partition, epoch, self._options.acks
            )
            self._pump()
            self._wait()

    def link_down(self, reason: Error) -> None:
        """The connection is lost, or is not to be used any more."""
        self._writer = None
        self.connection = None
        self._last_error = reason
        for batch in tuple(self._entries):
            if batch.state != IN_FLIGHT:
                continue
            if self._options.idempotent:
                batch.maybe_stored = True
                self._send_again(batch)
            else:
                self._fail(batch, reason, True)
        self._drop_done()
        self._pump()
        self._wait()
