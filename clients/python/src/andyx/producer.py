"""Sends messages to one topic."""

from __future__ import annotations

import asyncio
import dataclasses
import random
import secrets
import time
from collections import deque
from collections.abc import Callable, Iterable, Mapping, Sequence
from types import TracebackType
from typing import Any

from . import checks
from .batch import MAX_BATCH_BYTES, Extras, encode_headers, hash_key, hash_message_id
from .carrier import HeaderCarrier
from .checks import MOST_TIME_US
from .cluster import Cluster, TopicMetadata
from .connection import Connection
from .delays import Delay, delivery_time, warn_of_wrong_unit
from .errors import Closed, Error, NotStored, closed, error, forked, send_error
from .expiry import with_expiry
from .frames import Reply
from .out_batch import BatchOutcome, OutBatch, Outcomes, Sent
from .partitioner import KAFKA_HASHES
from .routes import PartitionTurns
from .send_window import SHORTEST_AIM_SECONDS, SMALLEST_COUNTED_BYTES, SendWindow
from .sender import MOST_IN_FLIGHT, Identity, PartitionSender
from .subscription_settings import Span
from .tasks import Tasks, call_back
from .topics import topic_path
from .values import (
    NULL,
    Acks,
    Compression,
    Delivered,
    DeliveryTime,
    Header,
    Headers,
    OutMessage,
    ProducerInstance,
    Time,
)

_MAX_AUTOMATIC_LINGER_MS = 2
_MAX_DISTANT_GROWTH = 16  # of a batch, in multiples of batch_bytes
_MAX_DISTANT_BYTES = 2**20  # ten such batches nearly fill a connection
_REFRESH_SECONDS = 1.0
_MESSAGE_BYTES = 16  # what a message costs beside its own bytes, of the buffer and of a batch
_EXTRAS_BYTES = 32  # and one with more than a payload
_MOST_CHARGED_BYTES = MAX_BATCH_BYTES - 64 * 1024
_LEAST_SHARE_BYTES = 64 * 1024
_MOST_PASSED_OVER = 32
_MOST_AT_ONCE = 4_096  # messages of send_many between two looks at the buffer
_EPOCHS_PER_OPEN = 256

_make_sent: Any = Sent  # of its values, in order


@dataclasses.dataclass
class ProducerOptions:
    """The arguments of `Client.producer`, which explains them."""

    topic: str
    name: str
    instance: ProducerInstance
    session: int
    acks: Acks
    compression: Compression
    linger_ms: float | None
    batch_bytes: int
    max_in_flight_batches: int
    buffer_bytes: int
    delivery_timeout_ms: int
    idempotent: bool
    on_batch: Callable[[BatchOutcome], object] | None
    backoff_min_ms: int
    backoff_max_ms: int
    doubt_ms: int

    def check(self) -> None:
        """`bad_argument` for what is impossible."""
        limits = {
            "max_in_flight_batches": (1, MOST_IN_FLIGHT),
            "batch_bytes": (1, MAX_BATCH_BYTES),
            "buffer_bytes": (1, 2**62),
            "delivery_timeout_ms": (1, checks.MOST_MS),
            "session": (0, 2**64 - 1),
        }
        checks.options(self, limits)
        if self.linger_ms is not None:
            checks.whole("linger_ms", self.linger_ms, 0, checks.MOST_MS)
        if self.name and not self.idempotent:
            raise Error(
                "bad_argument",
                "a named producer must be idempotent",
                remedy="Remove either name or idempotent=False.",
            )


@dataclasses.dataclass
class ProducerStats:
    """The counters of a producer since it was opened."""

    messages_sent: int = 0
    """The number of messages that the producer has accepted."""
    messages_acked: int = 0
    messages_failed: int = 0
    bytes_acked: int = 0
    """The total size of the acknowledged batches."""
    batches_acked: int = 0
    batches_resent: int = 0
    buffered_bytes: int = 0
    """The amount of buffer space that is currently in use."""


class Producer:
    """Sends messages to one topic. Create it with `Client.producer`.

    A producer is idempotent by default: retries never store a message twice, and the messages of a
    partition keep their order. Use it only on its event loop. Any number of tasks can send
    concurrently. If a task is cancelled, the messages that were already accepted are still sent.
    """

    _warned_of_time_unit = False

    def __init__(self, cluster: Cluster, options: ProducerOptions) -> None:
        # At most 29 attributes: with more, CPython reads each of them more slowly.
        options.check()
        self.topic = topic_path(options.topic)
        """The full path of the topic."""
        self._metadata = TopicMetadata(0, [], 0)
        self._cluster = cluster
        self._options = options
        self._loop = asyncio.get_running_loop()
        self._tasks = Tasks()
        self._senders: list[PartitionSender] = []
        self._turns = PartitionTurns()
        self._identity = Identity(0, 0)
        self._place: _Place | None = None
        self._stats = ProducerStats()

        # The batches that are being filled, by partition.
        self._open: list[OutBatch | None] = []
        self._begun: list[int] = []  # partitions that have had one since all were sealed
        self._most_message_bytes = 8 * 1024 * 1024 + _MESSAGE_BYTES
        self._buffered_bytes = 0
        self._buffer_bytes = options.buffer_bytes
        self._partition_bytes: list[int] = []  # of them, without those that are being filled
        self._room_waiters: deque[asyncio.Future[None]] = deque()
        self._linger_timer: asyncio.TimerHandle | None = None
        self._urgent: set[int] = set()
        self._max_grown_bytes = min(_MAX_DISTANT_GROWTH * options.batch_bytes, _MAX_DISTANT_BYTES)
        self._growing: set[int] = set()  # partitions whose open batch waits for a response
        self._unanswered: dict[int, OutBatch] = {}
        self._window = SendWindow(options.batch_bytes, time.time() - self._loop.time())
        self._failures: deque[OutBatch] = deque(maxlen=1_000)  # until flush() looks at them

        self._refreshing = False
        self._refreshed_at = 0.0
        self._refresh_timer: asyncio.TimerHandle | None = None
        self._connecting: set[int] = set()
        self._refusal: Error | None = None  # why nothing is accepted any more
        self.on_end: Callable[[], object] = lambda: None

    # ---- Sending ----

    async def send(
        self,
        payload: bytes,
        key: bytes | None = None,
        headers: Headers | None = None,
        *,
        time_us: Time = 0,
        deliver_at_us: DeliveryTime = 0,
        message_id: bytes | str | None = None,
        partition: int | None = None,
        ttl_ms: Span = 0,
        delay_ms: Span = 0,
    ) -> Delivered:
        """Sends a message, waits for its acknowledgement, and returns where it is stored.

        See `OutMessage` for the arguments. Raises `NotStored` or `MaybeStored` if the send fails.
        Instead of ``deliver_at_us``, you can pass ``delay_ms``, which counts from now.
        """
        self._cluster.check_loop()
        if self._buffered_bytes >= self._options.buffer_bytes:
            await self._wait_for_buffer()
        sent = self.send_nowait(
            payload,
            key,
            headers,
            time_us=time_us,
            deliver_at_us=deliver_at_us,
            message_id=message_id,
            partition=partition,
            ttl_ms=ttl_ms,
            delay_ms=delay_ms,
        )
        self._hurry(sent.batch)
        return await sent

    def send_nowait(
        self,
        payload: bytes,
        key: bytes | None = None,
        headers: Headers | None = None,
        time_us: Time = 0,
        deliver_at_us: DeliveryTime = 0,
        message_id: bytes | str | None = None,
        partition: int | None = None,
        over_limit: bool = False,
        ttl_ms: Span = 0,
        delay_ms: Span = 0,
    ) -> Sent:
        """Queues a message and returns immediately. This is the fast way to send a stream.

        You can ``await`` the result, add a callback to it, or ignore it; `flush` raises failures
        that you have not seen. If the buffer is full, this raises `NotStored` with the code
        ``overloaded`` unless ``over_limit`` is true. Call `drain` first to wait for space. See
        `OutMessage` for the other arguments.
        """
        if self._refusal is not None or (
            self._buffered_bytes >= self._buffer_bytes and not over_limit
        ):
            self._refuse()
        due = self.due_time(deliver_at_us, delay_ms) if deliver_at_us or delay_ms else 0
        if ttl_ms:
            headers = self.headers_with_ttl(headers, ttl_ms, due)
        if type(payload) is not bytes:
            payload = bytes_of("payload", payload)
            if payload is NULL and headers is None:
                headers = ()  # a null payload is recorded with the headers
        size = len(payload) + _MESSAGE_BYTES
        if (
            key is None
            and headers is None
            and partition is None
            and not time_us
            and not due
            and not message_id
        ):
            extras = None
            turns = self._turns
            number = turns.open[turns.turn]
            if self._open[number] is None or turns.is_in_series:
                number = self._take_turn(payload)
            else:
                turns.turn += 1
                if turns.turn == len(turns.open):
                    turns.turn = 0
        else:
            extras, number = self._extras(
                payload, key, headers, time_us, due, message_id, partition
            )
            size += extras.size_bytes()
        if size > self._most_message_bytes:
            raise _too_large(size - _MESSAGE_BYTES, self._most_message_bytes - _MESSAGE_BYTES)
        batch = self._open[number]
        if batch is None or batch.charged_bytes + size > _MOST_CHARGED_BYTES:
            batch = self._begin(number)
        payloads = batch.payloads
        index = len(payloads)
        payloads.append(payload)
        if extras is not None:
            batch.extras[index] = extras
            size += _EXTRAS_BYTES
        self._buffered_bytes += size
        batch.charged_bytes = size = batch.charged_bytes + size
        if size >= self._options.batch_bytes:
            self._seal_or_grow(number)
        sent: Sent = _make_sent((batch, index))
        return sent

    async def send_many(
        self, messages: Iterable[bytes | OutMessage], *, return_exceptions: bool = False
    ) -> Sequence[Delivered]:
        """Sends messages, waits for all of them, and returns their locations in the same order.

        This is the fastest way to send a list of messages. If some fail, the others are still
        stored, and the first failure is raised when all have finished. With ``return_exceptions``,
        failures appear in the result instead, so that you can resend exactly those messages.
        """
        items = messages if isinstance(messages, list) else list(messages)
        outcomes = Outcomes(len(items))
        at = 0
        while at < len(items):
            try:
                await asyncio.sleep(0)  # others have their turn, and answers come
                await self._wait_for_buffer()
            except Error as reason:  # nothing is accepted any more
                refused = send_error(reason, "not_stored")
                outcomes.refused.update(dict.fromkeys(range(at, len(items)), refused))
                break
            window = items[at : at + _MOST_AT_ONCE]
            taken = 0
            if set(map(type, window)) == {bytes}:
                taken = self._append_bare(window, at, outcomes.runs)
            at += taken or self._append_each(window, at, outcomes)
        for batch, _, _ in outcomes.runs:
            if not batch.is_done:
                self._hurry(batch)
                await batch.wait()
        if not return_exceptions:
            outcomes.raise_first()
        return outcomes

    def _append_each(self, messages: Sequence[Any], at: int, outcomes: Outcomes) -> int:
        """Takes them one by one, until the buffer is full; returns how many."""
        for i, message in enumerate(messages):
            if self._buffered_bytes >= self._buffer_bytes:
                return i
            try:
                if isinstance(message, OutMessage):
                    payload, key, headers, time_us, due_us, message_id, partition, ttl_ms = message
                    sent = self.send_nowait(
                        payload, key, headers, time_us, due_us, message_id, partition, False, ttl_ms
                    )
                else:
                    sent = self.send_nowait(message)
                outcomes.runs.append((sent.batch, sent.place, slice(at + i, at + i + 1)))
            except Error as reason:
                outcomes.refused[at + i] = send_error(reason, "not_stored")
        return len(messages)

    async def drain(self) -> None:
        """Waits until the buffer has space and the server is ready for more messages."""
        self._cluster.check_loop()
        while not self._window.has_room and self._refusal is None:
            waiter: asyncio.Future[None] = self._loop.create_future()
            self._room_waiters.append(waiter)
            await asyncio.wait([waiter], timeout=SHORTEST_AIM_SECONDS)  # no answer may come
            self._window.tick(self._loop.time())
        if self._buffered_bytes >= self._buffer_bytes or self._refusal is not None:
            await self._wait_for_buffer()

    async def _wait_for_buffer(self) -> None:
        """Enough for whoever waits for the answers anyway: the window would only move the wait."""
        self._cluster.check_loop()
        while self._buffered_bytes >= self._options.buffer_bytes and self._refusal is None:
            waiter: asyncio.Future[None] = self._loop.create_future()
            self._room_waiters.append(waiter)
            try:
                await waiter
            except asyncio.CancelledError:
                if waiter.done() and not waiter.cancelled():
                    self._wake_waiters()  # somebody else may use the room
                raise
        if self._refusal is not None:
            self._refuse()

    async def flush(self) -> None:
        """Sends all buffered messages and waits until each is acknowledged or has failed.

        Raises the first failure since the previous flush that you have not already seen.
        """
        self._cluster.check_loop()
        self._seal_all()
        for batch in tuple(self._unanswered.values()):
            await batch.wait()
        failures, self._failures = self._failures, deque(maxlen=1_000)
        for batch in failures:
            reason = batch.failure()
            if reason is not None:
                raise reason

    @property
    def has_room(self) -> bool:
        """Whether `drain` would return immediately and without an error."""
        return self._window.has_room and not self.is_full and self._refusal is None

    @property
    def is_full(self) -> bool:
        """Whether the buffer is full."""
        return self._buffered_bytes >= self._buffer_bytes

    @property
    def topic_id(self) -> int:
        """The id of the topic. It changes if the topic is deleted and created again."""
        return self._metadata.topic_id

    @property
    def partitions(self) -> int:
        """The number of partitions. The producer discovers new ones while it sends."""
        return len(self._senders)

    @property
    def stats(self) -> ProducerStats:
        """A snapshot of the producer's counters."""
        resent = sum(sender.resent for sender in self._senders)
        return dataclasses.replace(
            self._stats,
            messages_sent=self._stats.messages_sent
            + sum(len(batch.payloads) for batch in self._open if batch is not None),
            batches_resent=resent,
            buffered_bytes=self._buffered_bytes,
        )

    # ---- Filling batches ----

    def _refuse(self) -> None:
        if self._refusal is not None:
            if self._refusal.code == "shutting_down":
                raise closed("producer")
            raise send_error(self._refusal, "not_stored")
        raise NotStored(
            "overloaded",
            f"the producer's buffer is full: {self._buffered_bytes} bytes await acknowledgement",
            remedy="Call `await producer.drain()` before you send, or increase buffer_bytes.",
        )

    def _extras(
        self,
        payload: bytes,
        key: bytes | None,
        headers: Headers | None,
        time_us: Time,
        deliver_at_us: Time,
        message_id: bytes | str | None,
        partition: int | None,
    ) -> tuple[Extras, int]:
        """What a message has beside its payload, and its partition."""
        extras = extras_of(key, headers, time_us, deliver_at_us, message_id, payload is NULL)
        if deliver_at_us and not self._warned_of_time_unit:
            if warn_of_wrong_unit(extras.deliver_at_us):
                self._warned_of_time_unit = True
        if message_id:
            self._cluster.warn_if_message_ids_are_ignored(self.topic)
        if partition is not None:
            partition = self.check_partition(partition)
        elif key is not None:
            kafka_hash = KAFKA_HASHES.get(self._metadata.partitioner)
            key_hash = extras.key_hash if kafka_hash is None else kafka_hash(extras.key or b"")
            partition = key_hash % len(self._senders)
        elif message_id:  # only the partition that has stored an id recognizes it
            partition = extras.message_id_hash % len(self._senders)
        else:
            partition = self._take_turn(payload)
        return extras, partition

    def due_time(self, deliver_at_us: Time | Delay, delay_ms: Span) -> Time:
        """For internal use."""
        return delivery_time(self._cluster.options.connection.clock, deliver_at_us, delay_ms)

    def headers_with_ttl(
        self, headers: Headers | None, ttl_ms: Span, deliver_at_us: Time
    ) -> list[Header]:
        """For internal use."""
        clock = self._cluster.options.connection.clock
        return with_expiry(clock, pairs_of(headers or ()), ttl_ms, deliver_at_us)

    def check_size(self, size: int) -> None:
        """For internal use."""
        if size + _MESSAGE_BYTES > self._most_message_bytes:
            raise _too_large(size, self._most_message_bytes - _MESSAGE_BYTES)

    def check_partition(self, partition: int) -> int:
        """For internal use."""
        last = len(self._senders) - 1
        try:
            return checks.whole("partition", partition, 0, last)
        except Error:
            told = f"{self.topic} has no partition {partition!r}; the last one is {last}"
            raise NotStored("unknown_partition", told) from None

    def _take_turn(self, payload: bytes) -> int:
        """Returns the partition of a message without a key, and moves on."""
        number = self._next_in_turn()
        if self._buffered_bytes == 0 and len(payload) <= PartitionTurns.MAX_SINGLE_BYTES:
            self._turns.advance_after_single(self._loop.time())
        else:
            self._turns.advance()
        return number

    def _next_in_turn(self) -> int:
        """The partition of a message without a key.

        A batch that is open is filled. None is begun where a partition, whose main is away or slow,
        has its share of the buffer, so that something is left for the others. Where many in a row
        have theirs, so have all: it is the buffer that is full.
        """
        turns = self._turns
        number = turns.open[turns.turn]
        if self._open[number] is not None:
            return number
        options = self._options
        share = max(
            options.buffer_bytes // (2 * len(self._open)),
            min(_LEAST_SHARE_BYTES, options.batch_bytes),
        )
        for _ in range(_MOST_PASSED_OVER):
            number = turns.current()
            if self._open[number] is not None or self._partition_bytes[number] < share:
                break
            turns.release(number)
            turns.advance()
        return turns.current()

    def _begin(self, number: int) -> OutBatch:
        if self._open[number] is not None:
            self._seal(number)
        batch = self._open[number] = OutBatch(number)
        self._begun.append(number)
        if self._linger_timer is None:
            self._start_linger()
        return batch

    def _start_linger(self) -> None:
        linger_ms = self._options.linger_ms
        if linger_ms is None:
            linger_ms = _MAX_AUTOMATIC_LINGER_MS if self._unanswered else 0
        self._linger_timer = self._loop.call_later(linger_ms / 1000, self._linger_is_over)

    def _append_bare(
        self, payloads: Sequence[Any], at: int, runs: list[tuple[OutBatch, int, slice]]
    ) -> int:
        """Takes some of these in turn, many for each partition at once; returns how many."""
        if self._refusal is not None:
            self._refuse()
        longest = max(map(len, payloads)) + _MESSAGE_BYTES
        if longest > self._most_message_bytes:
            return 0  # one by one, so that each has its own outcome
        options = self._options
        partitions = len(self._turns.open)
        # No more than the buffer should take, nor than a batch.
        count = min(len(payloads), max(options.buffer_bytes // 8 // longest, 1))
        each = max(options.batch_bytes // 4 // longest, 1) * partitions
        for begin in range(0, count, each):
            self._spread(payloads[begin : min(begin + each, count)], at + begin, runs)
        return count

    def _spread(
        self, payloads: Sequence[bytes], at: int, runs: list[tuple[OutBatch, int, slice]]
    ) -> None:
        turns = self._turns
        partitions = len(turns.open)
        count = len(payloads)
        for i in range(min(partitions, count)):
            number = self._next_in_turn()
            turns.advance()
            part = payloads[i::partitions]
            size = sum(map(len, part)) + _MESSAGE_BYTES * len(part)
            batch = self._open[number]
            if batch is None or batch.charged_bytes + size > _MOST_CHARGED_BYTES:
                batch = self._begin(number)
            runs.append((batch, len(batch.payloads), slice(at + i, at + count, partitions)))
            batch.payloads += part
            batch.charged_bytes += size
            self._buffered_bytes += size
            if batch.charged_bytes >= self._options.batch_bytes:
                self._seal_or_grow(number)
        if count > partitions:
            turns.advance(count % partitions)

    def _hurry(self, batch: OutBatch) -> None:
        """Somebody waits for it: it goes when this turn of the loop is over, with what else is sent
        until then. Behind a batch that is under way it lingers: so many waiters make large ones."""
        if batch.is_sealed or batch.urgent:
            return
        batch.urgent = True
        if not self._urgent:
            self._loop.call_soon(self._seal_urgent)
        self._urgent.add(batch.partition)

    def _seal_urgent(self) -> None:
        urgent, self._urgent = self._urgent, set()
        for number in urgent:
            if self._senders[number].in_flight == 0:
                self._seal(number)

    def _linger_is_over(self) -> None:
        self._linger_timer = None
        begun, self._begun = self._begun, []
        for number in begun:
            self._seal_or_grow(number)

    def _seal_or_grow(self, number: int) -> None:
        """Seals a batch that is due, unless it would only queue for a distant server."""
        batch = self._open[number]
        if (
            self._window.is_distant
            and batch is not None
            and self._senders[number].in_flight >= self._options.max_in_flight_batches
            and batch.charged_bytes < self._max_grown_bytes
        ):
            self._growing.add(number)
        else:
            self._seal(number)

    def _seal_all(self) -> None:
        if self._linger_timer is not None:
            self._linger_timer.cancel()
            self._linger_timer = None
        begun, self._begun = self._begun, []
        for number in (*begun, *self._growing):
            self._seal(number)

    def _seal(self, number: int) -> None:
        batch = self._open[number]
        if batch is None:
            return
        self._open[number] = None
        self._growing.discard(number)
        self._turns.release(number)
        batch.seal()
        self._stats.messages_sent += batch.total
        self._partition_bytes[number] += batch.charged_bytes
        self._unanswered[id(batch)] = batch
        now = self._loop.time()
        if batch.charged_bytes >= SMALLEST_COUNTED_BYTES:
            batch.flight = self._window.sealed(number, batch.charged_bytes, now)
        self._senders[number].add(batch)
        if not self._senders[number].is_up:
            self._window.main_is_away(now)
        # Partitions may have been added: a look about once a second, while there is traffic.
        if now - self._refreshed_at > _REFRESH_SECONDS:
            self.refresh(None)

    # ---- Answers, for the senders ----

    def answered(self, batch: OutBatch) -> None:
        """For internal use."""
        del self._unanswered[id(batch)]
        if batch.flight is not None:
            self._window.answered(batch.flight, batch.error is None, self._loop.time())
        self._buffered_bytes -= batch.charged_bytes
        self._partition_bytes[batch.partition] -= batch.charged_bytes
        stats = self._stats
        size = len(batch.data)
        if batch.error is None:
            stats.messages_acked += batch.total
            stats.bytes_acked += size
            stats.batches_acked += 1
        else:
            stats.messages_failed += batch.total
        on_batch = self._options.on_batch
        if on_batch is not None:
            call_back(on_batch, batch.as_outcome(size))
        batch.resolve()
        if batch.has_failures:
            self._failures.append(batch)
        if batch.partition in self._growing:
            self._loop.call_soon(self._seal_or_grow, batch.partition)
        following = self._open[batch.partition]
        if following is not None and following.urgent:
            self._urgent.add(batch.partition)
            self._loop.call_soon(self._seal_urgent)
        if self._options.linger_ms is None and self._linger_timer and not self._unanswered:
            self._linger_timer.cancel()
            self._start_linger()
        if self._room_waiters:
            self._wake_waiters()

    def _wake_waiters(self) -> None:
        if self._buffered_bytes < self._options.buffer_bytes or self._refusal is not None:
            waiters, self._room_waiters = self._room_waiters, deque()
            for waiter in waiters:
                if not waiter.done():
                    waiter.set_result(None)

    # ---- Opening and ending ----

    async def open(self) -> None:
        """For internal use. Looks up the topic and obtains a producer id."""
        topic = await self._cluster.topic(self.topic, for_produce=True)
        if self._options.name:
            self._place = _Place(self._cluster, self._options, self.topic)
            self._identity = await self._place.take(topic.partitions[0].main)
            assert self._place.connection is not None
            self._place.connection.users.add(self)
        elif self._options.idempotent:
            self._identity = await self._new_identity()
        self._refreshed(topic)

    async def _new_identity(self) -> Identity:
        reply = await self._cluster.call("ProducerOpen", {})
        if reply.body != "ProducerOpenReply":
            raise error("internal", f"unexpected response to ProducerOpen: {reply.body}")
        return Identity(reply.table.ProducerId(), reply.table.ProducerEpoch())

    async def close(self) -> None:
        """Calls `flush` and closes the producer. Further calls have no effect."""
        if self._refusal is not None and self._refusal.code == "shutting_down":
            return
        if self._cluster.is_inherited:
            return
        try:
            await self.flush()
        finally:
            if self._place is not None:
                await self._place.leave()
            await self.abandon(closed("producer"))

    def _after_fork(self) -> None:
        self._refusal = forked()

    async def abandon(self, reason: Error) -> None:
        """For internal use. Closes the producer immediately; pending messages fail."""
        self._refusal = reason
        if self._place is not None:
            self._place.abandon()
        self._seal_all()
        for sender in self._senders:
            sender.give_up(reason, True)
            if sender.connection is not None:
                sender.connection.users.discard(self)
        if self._place is not None and self._place.connection is not None:
            self._place.connection.users.discard(self)
        if self._refresh_timer is not None:
            self._refresh_timer.cancel()
        self._wake_waiters()
        self.on_end()
        await self._tasks.close()

    async def __aenter__(self) -> Producer:
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        failure: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        try:
            await self.close()
        except Error:
            if failure is None:
                raise

    def fail_for_good(self, reason: Error) -> None:
        """For internal use."""
        if self._refusal is None:
            self._refusal = Closed(reason.code, reason.message, remedy=reason.remedy)
        for sender in self._senders:
            sender.give_up(reason, True)
        self._wake_waiters()

    def renew_identity(self, sender: PartitionSender, sequence_known: bool) -> None:
        """For internal use."""
        if self._place is not None:
            old = sender.identity
            following = Identity(old.producer_id, old.epoch, old.sequence)
            if not sequence_known:
                following = Identity(old.producer_id, old.epoch + 1)
            if following.epoch - self._identity.epoch >= _EPOCHS_PER_OPEN:
                self.fail_for_good(
                    error(
                        "limit_reached",
                        f"producer {self._options.name} has restarted its sequence numbers too "
                        "often since it was opened",
                        remedy="Close the producer and open it again.",
                    )
                )
                return
            self._loop.call_soon(sender.renewed, following)
            return

        async def renew() -> None:
            try:
                sender.renewed(await self._new_identity())
            except Error as reason:
                sender.renewed(reason)

        self._tasks.start(renew())

    # ---- The mains ----

    def refresh(self, doubted: Connection | None) -> None:
        """For internal use."""
        if self._refreshing or self._is_closed:
            return
        self._refreshing = True
        self._refreshed_at = self._loop.time()
        if doubted is not None:
            self._cluster.avoid(doubted)
        self._tasks.start(self._refresh())

    @property
    def _is_closed(self) -> bool:
        return self._refusal is not None

    async def _refresh(self) -> None:
        try:
            topic = await self._cluster.refresh(self.topic)
        except Error as reason:
            self._refreshing = False
            if reason.code == "unauthorized" or (self._place and reason.code == "unknown_topic"):
                self.fail_for_good(reason)
            elif reason.code == "unknown_topic":
                for sender in self._senders:
                    sender.give_up(reason, False)
            self._refresh_later()
            return
        self._refreshing = False
        if not self._is_closed:
            self._refreshed(topic)

    def _refresh_later(self) -> None:
        if self._is_closed:
            return
        if self._refresh_timer is not None:
            self._refresh_timer.cancel()
        seconds = self._options.backoff_max_ms / 1000
        self._refresh_timer = self._loop.call_later(seconds, self.refresh, None)

    def _refreshed(self, topic: TopicMetadata) -> None:
        if topic.topic_id < self.topic_id:
            return self._refresh_later()  # from before it was made anew
        is_new_topic = topic.topic_id > self.topic_id
        self._metadata = topic
        if is_new_topic:
            for sender in self._senders:
                sender.begin_topic()
        self._refreshed_at = self._loop.time()
        if topic.max_message_bytes:
            self._most_message_bytes = topic.max_message_bytes + _MESSAGE_BYTES
        while len(self._senders) < len(topic.partitions):
            self._senders.append(
                PartitionSender(self, self._options, len(self._senders), self._identity)
            )
            self._open.append(None)
            self._partition_bytes.append(0)
        self._turns.grow(len(self._senders), random.getrandbits(32))
        for sender, main in zip(self._senders, topic.partitions):
            sender.route.learned(main.main, main.main_epoch, main.version)
            self.follow(sender)
        place = self._place
        if place is not None and place.node != self._senders[0].route.node:
            self._retake_place()
        # Some main is away: soon again where something waits for it.
        away = [sender for sender in self._senders if sender.route.node == 0]
        if any(sender.unanswered for sender in away):
            self.refresh(None)
        elif away:
            self._refresh_later()
        return None

    def follow(self, sender: PartitionSender) -> None:
        """For internal use."""
        node = sender.route.node
        connection = sender.connection
        if connection is not None and connection.up and sender.node == node and sender.is_up:
            if sender.route.epoch:
                sender.use(connection, node)
            return
        if node == 0 or self._is_closed or (self._place is not None and not self._place.held):
            return
        connection = self._cluster.connection_of(node)
        if connection is None:
            if node not in self._connecting:
                self._connecting.add(node)
                self._tasks.start(self._connect(node))
            return
        connection.users.add(self)
        sender.use(connection, node)

    async def _connect(self, node: int) -> None:
        try:
            await self._cluster.connect_to(node)
        except Error as reason:
            self._connecting.discard(node)
            for sender in self._senders:
                if sender.route.node == node:
                    sender.route.unreachable(node)
            if not reason.retriable and reason.code == "unauthorized":
                self.fail_for_good(reason)
            self.refresh(None)
            return
        self._connecting.discard(node)
        for sender in self._senders:
            if sender.route.node == node:
                self.follow(sender)

    def why_away(self, sender: PartitionSender) -> Error | None:
        """For internal use."""
        return self._cluster.why_away(sender.route.node) if sender.connection is None else None

    def connection_lost(self, connection: Connection, reason: Error) -> None:
        """For internal use."""
        for sender in self._senders:
            if sender.connection is connection:
                sender.link_down(reason)
                self._window.main_is_away(self._loop.time())
        if self._place is not None and self._place.connection is connection:
            self._place.held = False
            self._retake_place()
        for sender in self._senders:
            if sender.connection is None:
                self.follow(sender)
        self.refresh(None)

    def connection_silent(self, connection: Connection) -> None:
        """For internal use."""

    def connection_slowed(self, connection: Connection) -> None:
        """For internal use."""
        for sender in self._senders:
            if sender.connection is connection:
                sender.wait_longer()

    # ---- The place of a producer with a name ----

    def _retake_place(self) -> None:
        """Nothing is sent before the same session has its place again."""
        place = self._place
        if place is None or place.left or place.taking or self._is_closed:
            return
        place.taking = True
        self._tasks.start(self._take_place_again(place))

    async def _take_place_again(self, place: _Place) -> None:
        try:
            while not self._is_closed:
                try:
                    await place.take(self._senders[0].route.node)
                except Error as reason:
                    if not reason.retriable:
                        self.fail_for_good(reason)
                        return
                    await asyncio.sleep(self._options.backoff_max_ms / 1000)
                    continue
                assert place.connection is not None
                place.connection.users.add(self)
                if place.connection.up:
                    break
        finally:
            place.taking = False
        for sender in self._senders:
            self.follow(sender)
        self.refresh(None)


class _Place:
    """The place that a producer with a name has at the main of the first partition."""

    def __init__(self, cluster: Cluster, options: ProducerOptions, topic: str) -> None:
        self.node = 0
        self.connection: Connection | None = None
        self.held = False
        self.taking = False
        self.left = False
        self._cluster = cluster
        self._single = options.instance is ProducerInstance.SINGLE
        self._fields = {
            "name": options.name,
            "topic": topic,
            "instance": options.instance,
            "session": options.session or secrets.randbits(64) | 1,
        }
        self._identity: tuple[int, int] = (0, 0)

    async def take(self, node: int) -> Identity:
        """Opens the producer, or says that it is the same as before."""
        self.node = node
        producer_id, epoch = self._identity
        fields = {**self._fields, "producer_id": producer_id, "producer_epoch": epoch}
        reply = await self._cluster.call(
            "ProducerOpen", fields, node=node, taken=self._given, late=self._given_late
        )
        if reply.body != "ProducerOpenReply":
            raise error("internal", f"unexpected response to ProducerOpen: {reply.body}")
        given = self._identity
        if producer_id and given != (producer_id, epoch):
            name = self._fields["name"]
            raise error("producer_fenced", f"producer {name} was deleted and created again")
        return Identity(*given)

    def _given(self, reply: Reply, connection: Connection) -> None:
        """At once, so that it can be given back even if whoever wanted it is cancelled now."""
        if reply.body != "ProducerOpenReply":
            return
        table = reply.table
        self._identity = table.ProducerId(), table.ProducerEpoch()
        self.connection = connection
        self.held = connection.up
        if self._single:
            connection.ping_at_least_every(table.SessionTimeoutMs() / 3)
        if self.left:
            self._give_back()

    def _given_late(self, reply: Reply, connection: Connection) -> None:
        """Nobody waits for this answer any more; a later one may have come before it."""
        if not self.held:
            self._given(reply, connection)

    def abandon(self) -> None:
        """Gives it back without waiting for the answer; also what is given after this."""
        if not self.left:
            self.left = True
            self._give_back()

    def _give_back(self) -> None:
        if self.held and self.connection is not None:
            self.held = False
            self.connection.request("ProducerClose", self._named(), lambda *_: None)

    def _named(self) -> dict[str, int]:
        producer_id, epoch = self._identity
        return {"producer_id": producer_id, "producer_epoch": epoch}

    async def leave(self) -> None:
        """Whoever opens the name after this finds the place free."""
        if self.left or not self.held or self.connection is None or not self.connection.up:
            return
        self.left = True
        self.held = False
        try:
            await self.connection.ask("ProducerClose", self._named())
        except Error:  # it is free with the end of the connection
            pass


def extras_of(
    key: bytes | None,
    headers: Headers | None,
    time_us: Time,
    deliver_at_us: Time,
    message_id: bytes | str | None,
    null_payload: bool = False,
) -> Extras:
    """What a message has beside its payload. `NotStored` or TypeError where that is impossible."""
    encoded = b"\0"
    id_hash = key_hash = 0
    has_nulls = null_payload
    try:
        if headers or null_payload:
            pairs = pairs_of(headers or ())
            encoded = encode_headers(pairs, null_payload)
            has_nulls = null_payload or any(value is NULL for _, value in pairs)
        if message_id:
            raw = message_id.encode() if isinstance(message_id, str) else message_id
            id_hash = hash_message_id(bytes_of("message_id", raw))
        if type(time_us) is not int or not 0 <= time_us <= MOST_TIME_US:
            time_us = checks.microseconds("time_us", time_us or 0)
        if type(deliver_at_us) is not int or not 0 <= deliver_at_us <= MOST_TIME_US:
            deliver_at_us = checks.microseconds("deliver_at_us", deliver_at_us or 0)
    except Error as reason:
        raise send_error(reason, "not_stored") from None
    if key is not None:
        if type(key) is not bytes:
            key = bytes_of("key", key)
        key_hash = hash_key(key)
    return Extras(key, key_hash, encoded, time_us, deliver_at_us, id_hash, has_nulls)


def pairs_of(headers: Headers) -> list[Header]:
    pairs = []
    if isinstance(headers, HeaderCarrier):
        headers = headers.headers
    for pair in headers.items() if isinstance(headers, Mapping) else headers:
        if not isinstance(pair, (tuple, list)) or len(pair) != 2 or not isinstance(pair[0], str):
            raise TypeError(f"each header must be a (str, bytes) pair, not {pair!r}")
        pairs.append((pair[0], bytes_of(f"header {pair[0]!r}", pair[1])))
    return pairs


def bytes_of(name: str, value: Any) -> bytes:
    """What a program gives as bytes; TypeError where it is something else."""
    if isinstance(value, (bytes, bytearray, memoryview)):
        return NULL if value is NULL else bytes(value)
    kind = type(value).__name__
    hint = "; call encode() on it" if isinstance(value, str) else ""
    if value is None:
        hint = "; use andyx.NULL to send a null"
    raise TypeError(f"{name} must be bytes, not {kind}{hint}")


def _too_large(size: int, most: int) -> Error:
    return NotStored(
        "message_too_large", f"the message has {size} bytes, but the topic's limit is {most}"
    )
