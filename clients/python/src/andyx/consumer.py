"""Receives the messages of one subscription."""

from __future__ import annotations

import asyncio
import dataclasses
import functools
import logging
import math
import random
import secrets
import time
from collections import deque
from collections.abc import AsyncIterator, Callable, Collection, Iterable, Iterator
from types import TracebackType

from . import checks
from .cluster import Cluster, TopicMetadata
from .connection import Connection, assignment_in
from .counted_warning import CountedWarning
from .errors import Closed, Error, again, closed, counted, error, forked
from .frames import Reply, StreamOpenWriter, Struct, Table
from .inbox import RETRY_KINDS, Answers, Inbox, JobNews, MessageBatch
from .offsets import Range, ranges_of
from .outputs import MAX_PENDING_BYTES, Output, encode_outputs, size_of
from .routes import PartitionRoute
from .stream import PartitionStream
from .subscription_settings import (
    MAX_IDLE_MS,
    MOST_ACK_TIMEOUT_MS,
    MOST_DELAY_MS,
    type_fields,
)
from .subscription_settings import Span as Span
from .tasks import Tasks, backoff_seconds, call_back, within
from .topics import topic_path
from .values import AnswerKind, AnswerKindLike, Message, Start, SubscriptionMode, SubscriptionType

MOST_CREDIT_BYTES = 256 * 1024 * 1024
MOST_CREDIT_MESSAGES = 10_000_000

_LEAST_CREDIT_BYTES = 1_024  # of a partition
_SIGNS_OF_LIFE = 3  # in each session time-out, so that one may be late
_LOOKS_PER_ACK_TIMEOUT = 4
_SHARED_TYPES = SubscriptionType.SHARED, SubscriptionType.QUEUE
_REOPEN_SECONDS = 0.02
_TURN_SECONDS = 0.001  # of an application that never waits, until others have theirs
_BATCH_TURN_SECONDS = 0.2  # the same within a batch, so that the loop can receive a pause
_REFUSALS_BEFORE_ATTACHING = 3  # of one partition, in a row
_DEFAULT_UNCONFIRMED_ACKS = 4_096
_DEFAULT_CREDIT_MESSAGES = 1_000_000
_MAX_REASON_BYTES = 512
_MAX_BUFFERED_SECONDS = 0.2  # until a prefetched message of a queue returns for another consumer
_MAX_IDLE_SECONDS = 10  # since the last attempt to receive, for a consumer that holds a job
_DETACH_SECONDS = 5
_CLAIM_STREAMS_SECONDS = 1  # how long `close` waits for streams with claims to reopen
_LIST_SECONDS = 1  # for a request that only serves a warning
_CONTROL_SECONDS = 0.5  # the period of `_apply_controls`
_PAUSE_WARNING_SECONDS = 30
_OUTPUT_WARNING_SECONDS = 60

_log = logging.getLogger("andyx")


@dataclasses.dataclass
class ConsumerOptions:
    """The arguments of `Client.subscribe`, which explains them."""

    topic: str
    subscription: str
    name: str
    type: SubscriptionType | None
    mode: SubscriptionMode | None
    start: Start
    create: bool
    key_ordered: bool
    priority: int
    take_over: bool
    ack_timeout_ms: int
    max_deliveries: int
    credit_bytes: int
    credit_messages: int | None
    max_unconfirmed_acks: int
    answer_timeout_ms: int
    on_assigned: Callable[[list[int]], object] | None
    backoff_min_ms: int
    backoff_max_ms: int
    request_timeout_ms: int
    delete_after_idle_ms: int = 0
    wait_for_topic_ms: int = 0

    def check(self) -> None:
        """`bad_argument` for what is impossible."""
        limits = {
            "ack_timeout_ms": (0, MOST_ACK_TIMEOUT_MS),
            "answer_timeout_ms": (1, checks.MOST_MS),
            "credit_bytes": (1, MOST_CREDIT_BYTES),
            "max_deliveries": (0, 2**32 - 1),
            "max_unconfirmed_acks": (0, checks.MOST_MS),
            "delete_after_idle_ms": (0, MAX_IDLE_MS),
            "wait_for_topic_ms": (0, checks.MOST_MS),
            "priority": (-(2**31), 2**31 - 1),
        }
        checks.options(self, limits)
        if self.credit_messages is not None:
            self.credit_messages = checks.whole(
                "credit_messages", self.credit_messages, 1, MOST_CREDIT_MESSAGES
            )
        if self.key_ordered and self.type not in _SHARED_TYPES:
            raise Error(
                "bad_argument",
                "key_ordered requires a shared subscription",
                remedy='Pass type="shared" or type="queue", or remove key_ordered.',
            )
        if self.type is SubscriptionType.QUEUE and self.mode is SubscriptionMode.RESILIENT:
            raise Error(
                "bad_argument",
                "a queue is always nonresilient",
                remedy='Remove mode, or pass type="shared".',
            )


@dataclasses.dataclass
class ConsumerStats:
    """The counters of a consumer since it was opened."""

    messages_received: int = 0
    bytes_received: int = 0
    answers_confirmed: int = 0
    """The number of messages whose answer the server has confirmed."""
    answers_refused: int = 0
    """The number of messages whose answer did not count, for example because they had moved to
    another consumer. These messages may be redelivered.
    """
    reconnects: int = 0
    """How often the consumer has reopened all its partitions after losing one."""
    buffered_messages: int = 0
    """The number of prefetched messages that are waiting in the client."""
    outputs_dropped: int = 0
    """The number of acknowledgements whose outputs were not written, because the message had
    already been answered or their topic was deleted.
    """
    outputs_in_doubt: int = 0
    """The same for those that were sent repeatedly. An earlier attempt may have written them."""


@dataclasses.dataclass
class _Retry:
    failures: int = 0
    not_before: float = 0.0


class Consumer:
    """Receives the messages of one subscription. Create it with `Client.subscribe`.

    Call `acknowledge`, `skip` or `unacknowledge` for every message. The API calls these responses
    "answers". They are queued and sent in batches; `flush_answers` waits for their confirmation.
    Delivery is at least once: a message whose acknowledgement was not confirmed may be redelivered.

    Use a consumer only on its event loop. Cancelling a task that waits for a message loses nothing.
    To process the jobs of a queue, use `Client.work`. Tasks that share a consumer would break the
    order of a key.
    """

    _is_worker = False  # it belongs to `Client.work`

    def __init__(self, cluster: Cluster, options: ConsumerOptions) -> None:
        options.check()
        self.topic = topic_path(options.topic)
        """The full path of the topic."""
        self.on_end: Callable[[], object] = lambda: None
        self._peers: Collection[object] = ()  # the producers and consumers of the same client
        self._cluster = cluster
        self._options = options
        self._loop = asyncio.get_running_loop()
        self._tasks = Tasks()
        self._stats = ConsumerStats()

        # What the application gets.
        self._inboxes: list[Inbox] = []
        self._ready: deque[Inbox] = deque()  # with something to take, once for each frame
        self._waiters: deque[asyncio.Future[None]] = deque()
        self._messages: Iterator[Message] = iter(())
        self._iterated: MessageBatch | None = None  # whose they are
        self._ended: Error | None = None
        self._due: list[Inbox] = []
        self._settle_waiters: list[asyncio.Future[None]] = []
        self._paused: set[Inbox] = set()  # return to `_ready` when they are no longer paused
        self._turn_until = self._batch_turn_until = 0.0
        self._active = False
        self._withholds = False  # credit, since the application stands still
        self._active_at = self._loop.time()
        self._is_starved = False  # the latest attempt to receive found no message
        self._polled_at = 0.0  # when that attempt ended
        self._look_seconds = 0.0  # the period of `_look_after_unseen`; 0 until it has started
        self._ack_timeout_ms = options.ack_timeout_ms  # of the stream that was opened last
        self._timers: dict[Callable[[], None], asyncio.TimerHandle] = {}
        self._unreported: Error | None = None  # for the next `flush_answers`
        self._is_draining = False  # Every message that arrives is given back.
        self._close_by = math.inf  # No flush or detachment waits beyond this monotonic time.
        self._output_bytes = 0  # an upper bound on the unconfirmed outputs
        self._next_pause_warning = 0.0
        self._next_output_warning = 0.0
        self._next_drop_warning = 0.0
        self._lost_locks = CountedWarning(
            "lock_lost",
            "%(jobs)s of %(topic)s lost the lock and may run again, most recently in partition "
            "%(partition)d",
        )
        self._late_acks = CountedWarning(
            "ack_too_late",
            "the acknowledgement came too late for %(jobs)s of %(topic)s, which may run again, "
            "most recently in partition %(partition)d",
        )
        self._creates_at_latest = False  # a queue, until the skipped jobs have been reported
        # These have unconfirmed outputs to keys, which the next message of any partition may need.
        self._changing_keys: set[Inbox] = set()

        # The attachment.
        # These must differ between two processes that have called random.seed().
        self._name = options.name or f"consumer-{secrets.randbits(64):016x}"
        self._session = secrets.randbits(64) | 1
        self._take_over = options.take_over
        self._coordinator: Connection | None = None
        self._coordinator_node = 0
        self._subscription_id = 0
        self._attach_epoch = 0
        self._attaching = False
        self._attach_failures = 0
        # Until the application has it: why it could not be attached, or None.
        self._attached: asyncio.Future[Error | None] | None = self._loop.create_future()
        self._attach_until = self._loop.time() + options.request_timeout_ms / 1000
        self._complete = False
        self._session_ms = 10_000
        self._lease_until = 0.0  # see "Pipelined streams" in docs/protocol.md
        self._subscribe_sent = 0.0
        self._type = options.type or SubscriptionType.UNIQUE  # until the server has reported them
        self._mode = options.mode or SubscriptionMode.RESILIENT
        self._key_ordered = options.key_ordered

        # The partitions that are ours.
        self._topic_id = 0
        self._routes: list[PartitionRoute] = []
        self._assignment: dict[int, int] = {}
        self._missing: set[int] = set()  # of these, without an open stream
        self._stream_opens: StreamOpenWriter | None = None
        self._opens_soon = False
        self._streams: dict[int, PartitionStream] = {}
        self._next_stream = random.getrandbits(20) << 10 | 1
        self._refused: dict[int, int] = {}
        self._retries: dict[int, _Retry] = {}
        self._reopen_timer: asyncio.TimerHandle | None = None
        self._connecting: set[int] = set()
        self._refreshing = False
        self._last_error = error("timed_out", "could not open a partition")

    # ---- Receiving ----

    def __aiter__(self) -> AsyncIterator[Message]:
        return self

    async def __anext__(self) -> Message:
        """Returns the next message. Iteration ends when the consumer is closed."""
        if time.monotonic() >= self._batch_turn_until:
            await self._end_turn()
        for message in self._messages:
            return message
        while True:
            try:
                batch = await self._next_batch(None)
            except Closed as reason:
                if reason.code == "shutting_down":
                    raise StopAsyncIteration from None
                raise
            self._begin(batch)
            for message in self._messages:
                return message

    async def receive(self, timeout_ms: float | None = None) -> Message | None:
        """Returns the next message, or None if none arrives within ``timeout_ms``."""
        if time.monotonic() >= self._batch_turn_until:
            await self._end_turn()
        for message in self._messages:
            return message
        while batch := await self._next_batch(timeout_ms):
            self._begin(batch)
            for message in self._messages:  # All of them can have expired just now.
                return message
        return None

    def _begin(self, batch: MessageBatch) -> None:
        self._iterated = batch
        self._messages = iter(batch)

    async def poll(self, timeout_ms: float | None = None) -> MessageBatch:
        """Returns a batch of messages from one partition. The batch is empty after a timeout.

        This is the fastest way to consume, because `acknowledge` also accepts a whole batch. In a
        resilient subscription and in a queue, each batch has one message. Raises `Error` if the
        consumer cannot continue, for example because another consumer has taken over or the topic
        was deleted.
        """
        begun, self._iterated = self._iterated, None
        if begun is not None and begun.reached() < len(begun):
            self._messages = iter(())
            rest = begun.rest()
            self._inboxes[rest.partition].taken.append(rest)
            return rest
        return await self._next_batch(timeout_ms)

    async def batches(self) -> AsyncIterator[MessageBatch]:
        """Yields non-empty batches from `poll` until the consumer is closed."""
        while True:
            try:
                batch = await self.poll()
            except Closed as reason:
                if reason.code == "shutting_down":
                    return
                raise
            if batch:
                yield batch

    async def _end_turn(self) -> None:
        await asyncio.sleep(0)  # answers are sent, and others have their turn
        await asyncio.sleep(0)  # the loop reads a revocation only after this task
        now = time.monotonic()
        self._turn_until, self._batch_turn_until = now + _TURN_SECONDS, now + _BATCH_TURN_SECONDS

    async def _next_batch(self, timeout_ms: float | None) -> MessageBatch:
        self._cluster.check_loop()
        if self._ready and time.monotonic() >= self._turn_until:
            await self._end_turn()
        deadline = None if timeout_ms is None else self._loop.time() + timeout_ms / 1000
        while True:
            self._active = True
            self._resume()
            while self._ready and not self._changing_keys:
                inbox = self._ready.popleft()
                inbox.is_offered = False
                if inbox.queue and inbox.queue[0].expiries is not None:
                    inbox.expire_next()
                    self.work_due(inbox)
                if inbox.one_at_a_time:
                    only = self._take_one(inbox)
                    if only is not None:
                        return only
                    continue
                if inbox.is_paused:
                    self._paused.add(inbox)
                    continue
                if not inbox.queue and not inbox.held:  # it went back meanwhile
                    continue
                batch = inbox.take()
                if inbox.is_begun:
                    self._ready.appendleft(inbox)
                    self._wake_next()
                if not self._can_wait_for_credit(inbox):
                    self.work_due(inbox)
                if batch:
                    return batch
            if self._ended is not None:
                raise again(self._ended)
            self._is_starved = True
            if not await self._wait_for_messages(deadline):
                return MessageBatch(0)

    def _take_one(self, inbox: Inbox) -> MessageBatch | None:
        if not inbox.can_take_one(inbox.max_unconfirmed):
            return None
        now = time.monotonic()  # uvloop's clock stands still while the application blocks the loop
        if inbox.pipelined and now >= min(self._lease_until, inbox.lease_until):
            return None
        self._is_starved = False
        try:
            return inbox.take_one(now)
        finally:
            if not self._can_wait_for_credit(inbox):
                self.work_due(inbox)
            self._offer(inbox)

    def _offer(self, inbox: Inbox) -> None:
        """Wakes a waiter if a partition that hands out single messages has one ready."""
        if not inbox.one_at_a_time or inbox.is_offered:
            return
        if inbox.can_take_one(inbox.max_unconfirmed):
            inbox.is_offered = True
            self._ready.append(inbox)
            self._wake_next()
        elif inbox.current is None and inbox.pipelined and inbox.queue:
            stream = self._streams.get(inbox.partition)
            is_at_limit = not inbox.unconfirmed_retries and not inbox.is_subscription_paused
            if stream is not None and is_at_limit:
                stream.report_pause()

    def _own_unconfirmed_acks(self) -> int:
        """Returns the application's limit, or 0 if the subscription's applies."""
        limit = self._options.max_unconfirmed_acks
        return 0 if limit == _DEFAULT_UNCONFIRMED_ACKS else limit

    async def _wait_for_messages(self, deadline: float | None) -> bool:
        waiter: asyncio.Future[None] = self._loop.create_future()
        self._waiters.append(waiter)
        timer = None
        if deadline is not None:
            timer = self._loop.call_at(deadline, _wake, waiter)
        try:
            await waiter
        except asyncio.CancelledError:
            if waiter.done() and not waiter.cancelled():
                self._wake_next()  # the messages are for somebody else
            raise
        finally:
            self._polled_at = time.monotonic()
            if timer is not None:
                timer.cancel()
            if waiter in self._waiters:
                self._waiters.remove(waiter)
        can_take = bool(self._ready) and not self._changing_keys
        return can_take or deadline is None or self._loop.time() < deadline

    def _wake_next(self) -> None:
        while self._waiters:
            waiter = self._waiters.popleft()
            if not waiter.done():
                waiter.set_result(None)
                if self._ended is None:
                    return

    def _can_wait_for_credit(self, inbox: Inbox) -> bool:
        """Small grants wait for more, as long as the server cannot run out of it meanwhile."""
        size, messages = self._credit()
        if inbox.credit_bytes >= size // 4 or inbox.credit_messages >= messages // 4:
            return False
        if self._type is SubscriptionType.QUEUE:  # the server derives the prefetch from the grants
            return inbox.buffers_more_than(inbox.credit_messages)
        return inbox.pipelined or len(inbox.queue) > 0

    def _credit(self) -> tuple[int, int]:
        share = max(len(self._routes), 1)
        return (
            max(self._options.credit_bytes // share, _LEAST_CREDIT_BYTES),
            max((self._options.credit_messages or _DEFAULT_CREDIT_MESSAGES) // share, 1),
        )

    def _resume(self) -> None:
        """The application takes messages again."""
        if not self._withholds:
            return
        self._withholds = False
        for inbox in self._inboxes:
            if inbox.withheld != (0, 0):
                inbox.resume()
                self.work_due(inbox)

    # ---- Answering ----

    def acknowledge(self, messages: Message | Iterable[Message]) -> None:
        """Marks a message, a batch or any iterable of messages as processed.

        Raises an error if the consumer is closed or has stopped. In a queue, it raises
        ``bad_argument`` for a job that this client has received from a queue of another topic.
        """
        if self._ended is not None:
            raise again(self._ended)
        if type(messages) is Message:
            if self._type is SubscriptionType.QUEUE:
                self._check_origin(messages)
            inbox = self._inboxes[messages.partition]
            if inbox.pipelined and inbox.current != messages.offset:
                self._answer(AnswerKind.ACKNOWLEDGE, messages, 0)
                return
            inbox.acknowledged.append(messages.offset)
            if inbox.pipelined:
                inbox.current = None
                self._offer(inbox)
            if not inbox.is_due:
                self.work_due(inbox)
        else:
            self._answer(AnswerKind.ACKNOWLEDGE, messages, 0)

    async def acknowledge_with_outputs(self, message: Message, outputs: Iterable[Output]) -> None:
        """Acknowledges a message and writes up to 1 MiB of outputs, exactly once.

        If the message has already been answered, the outputs are dropped. Like the other answers,
        this one is only queued, but it waits to look up a new topic, and while 8 MiB of outputs
        are unconfirmed. If it raises an error, nothing was queued, and you still have to answer the
        message. If the server rejects an output, nothing is written, the message is redelivered as
        after `unacknowledge`, and `flush_answers` raises that error.

        Dropped outputs are not an error; they cause a warning, and count in `stats`. In resilient
        mode, the next message waits for outputs to a topic with a key index.
        """
        self._cluster.check_loop()
        self.check_open()
        self._check_origin(message)
        self._queue_outputs(message, *await self._prepare_outputs(message, outputs))

    async def _prepare_outputs(
        self, message: Message, outputs: Iterable[Output]
    ) -> tuple[list[Table], bool]:
        prepared = await encode_outputs(self._cluster, message.partition, outputs)
        await self._wait_for_output_room()
        return prepared

    def _queue_outputs(self, message: Message, encoded: list[Table], changes_keys: bool) -> None:
        self.check_open()
        self._output_bytes += size_of(encoded)
        inbox = self._inboxes[message.partition]
        inbox.answer(AnswerKind.ACKNOWLEDGE, [(message.offset, message.offset)], 0, "", encoded)
        if changes_keys and inbox.unconfirmed and self._mode is SubscriptionMode.RESILIENT:
            self._changing_keys.add(inbox)
        self._offer(inbox)
        self.work_due(inbox)

    async def _wait_for_output_room(self) -> None:
        deadline = time.monotonic() + self._options.answer_timeout_ms / 1000
        while self._output_bytes >= MAX_PENDING_BYTES and self._ended is None:
            pending = [one for inbox in self._inboxes for one in inbox.answers]
            pending += [one for stream in self._streams.values() for one in stream.unconfirmed]
            self._output_bytes = sum(size_of(one.outputs) for one in pending)
            if self._output_bytes < MAX_PENDING_BYTES:
                return
            if time.monotonic() >= deadline:
                raise error(
                    "timed_out",
                    "the server has not confirmed the earlier outputs",
                    remedy="Check that their topics accept messages, then repeat the call.",
                    stored="not_stored",
                )
            await asyncio.sleep(0.02)  # Counting again after each confirmation would be quadratic.

    def outputs_rejected(self, reason: Error) -> None:
        """For internal use."""
        self._unreported = self._unreported or reason
        if self._loop.time() >= self._next_output_warning:
            self._next_output_warning = self._loop.time() + _OUTPUT_WARNING_SECONDS
            _log.warning(
                "an output was rejected, so its input is redelivered: %s",
                reason.message,
                extra={"code": "outputs_rejected"},
            )
        for router in list(self._cluster.key_routers.values()):
            if reason.code in ("unknown_topic", "unknown_partition", "bad_argument"):
                router.metadata = None  # The next attempt must not use an outdated topic.

    def outputs_dropped(self, partition: int, answers: Answers) -> None:
        """For internal use."""
        if answers.attempts > 1:
            self._stats.outputs_in_doubt += 1
            return
        self._stats.outputs_dropped += 1
        if self._loop.time() >= self._next_drop_warning:
            self._next_drop_warning = self._loop.time() + _OUTPUT_WARNING_SECONDS
            _log.warning(
                "the outputs for partition %d, offset %d were not written, because the message had "
                "already been answered or their topic was deleted",
                partition,
                answers.ranges[0][0],
                extra={"code": "outputs_dropped"},
            )

    def skip(self, messages: Message | Iterable[Message]) -> None:
        """Acknowledges messages and counts them as skipped."""
        self._answer(AnswerKind.SKIP, messages, 0)

    def unacknowledge(self, messages: Message | Iterable[Message], delay_ms: Span = 0) -> None:
        """Requests redelivery (a nack) after ``delay_ms``, which can be up to 7 days.

        With a delay of 0, the subscription's back-off applies. This counts as a failed delivery.

        In a key-ordered subscription, later messages with the same key are not handed out before
        the retry, even during an outage. A batch of that partition that you are iterating over ends
        here; its remaining messages arrive in later batches.
        """
        self._answer(AnswerKind.UNACKNOWLEDGE, messages, delay_of(delay_ms))

    def extend(self, messages: Message | Iterable[Message]) -> None:
        """Restarts the ack timeout of messages that you are still processing."""
        self._answer(AnswerKind.EXTEND, messages, 0)

    def give_back(self, messages: Message | Iterable[Message]) -> None:
        """Returns unprocessed messages for redelivery without counting a failed delivery.

        Key order is preserved in the same way as by `unacknowledge`.
        """
        self._answer(AnswerKind.GIVE_BACK, messages, 0)

    def dead_letter(self, messages: Message | Iterable[Message], reason: str = "") -> None:
        """Moves messages to the dead-letter topic without further retries.

        The first 512 bytes of ``reason`` are stored with them.
        """
        self._answer(AnswerKind.DEAD_LETTER, messages, 0, reason_of(reason))

    def answer(
        self,
        kind: AnswerKindLike,
        partition: int,
        first: int,
        last: int,
        delay_ms: Span = 0,
        reason: str = "",
    ) -> None:
        """Applies an `AnswerKind` to the offsets ``first`` to ``last``, inclusive."""
        self.check_open()
        first = checks.whole("first", first, 0, checks.MOST_TIME_US)
        last = checks.whole("last", last, 0, checks.MOST_TIME_US)
        partition = checks.whole("partition", partition, 0, len(self._inboxes) - 1)
        kind, delay = AnswerKind.of(kind), delay_of(delay_ms)
        if kind is AnswerKind.EXPIRED:
            raise Error("bad_argument", "only the client gives this answer", remedy="Use skip.")
        reason = reason_of(reason) if kind is AnswerKind.DEAD_LETTER else ""
        if last >= first:
            self._answer_ranges(kind, partition, [(first, last)], delay, reason)

    def check_open(self) -> None:
        """For internal use."""
        if self._ended is not None:
            raise again(self._ended)

    def _answer(
        self,
        kind: AnswerKind,
        messages: Message | Iterable[Message],
        delay_ms: int,
        reason: str = "",
    ) -> None:
        self.check_open()
        if isinstance(messages, MessageBatch):
            self._check_origin(messages)
            if ranges := messages._answerable():
                self._answer_ranges(kind, messages.partition, ranges, delay_ms, reason)
            return
        if isinstance(messages, Message):
            messages = [messages]
        offsets: dict[int, list[int]] = {}
        is_queue = self._type is SubscriptionType.QUEUE
        for message in messages:
            if is_queue:
                self._check_origin(message)
            offsets.setdefault(message.partition, []).append(message.offset)
        for partition, found in offsets.items():
            self._answer_ranges(kind, partition, ranges_of(found), delay_ms, reason)

    def _check_origin(self, messages: Message | Iterable[Message]) -> None:
        """Rejects the jobs of another topic, whose offsets would finish jobs of this queue.

        It is thread-safe, and does not affect the iteration of a batch.
        """
        if self._type is not SubscriptionType.QUEUE or len(self._peers) < 2:
            return
        if isinstance(messages, MessageBatch):
            messages = messages[:1]
        for message in [messages] if isinstance(messages, Message) else messages:
            if self._holds(message):
                continue
            for other in tuple(self._peers):
                if isinstance(other, Consumer) and other.topic != self.topic:
                    if other._holds(message):
                        raise Error(
                            "bad_argument",
                            f"the message is from {other.topic}, but this consumer is for "
                            f"{self.topic}",
                            remedy="Respond on the consumer that has received the message.",
                        )

    def _holds(self, message: Message) -> bool:
        if message.partition >= len(self._inboxes):
            return False
        return self._inboxes[message.partition].jobs.holds(message.offset, message.append_time_us)

    def jobs_changed(self, news: JobNews, inbox: Inbox, offsets: list[int]) -> None:
        """For internal use."""
        if news is not JobNews.FINISHED and inbox.takes_claims:
            self._lost_locks.add(len(offsets), self.topic, inbox.partition)

    def _note_late(self, partition: int, count: int) -> None:
        if self._type is SubscriptionType.QUEUE and self._ended is None:
            self._late_acks.add(count, self.topic, partition)

    def _answer_ranges(
        self, kind: AnswerKind, partition: int, ranges: list[Range], delay_ms: int, reason: str = ""
    ) -> None:
        inbox = self._inboxes[partition]
        if kind is AnswerKind.EXTEND and inbox.pipelined:  # the server runs no timeout
            if inbox.covers_current(ranges):
                inbox.deadline = time.monotonic() + inbox.ack_timeout_ms / 1000
            return
        inbox.answer(kind, ranges, delay_ms, reason)
        self._offer(inbox)
        if kind in RETRY_KINDS and self._key_ordered:
            self._paused.add(inbox)
            self._unpause()  # if the answer came too late, there is nothing to wait for
        self.work_due(inbox)

    def _unpause(self) -> None:
        """Hands out messages again from the partitions whose unacknowledgements have settled."""
        for inbox in [one for one in self._paused if not one.is_paused]:
            self._paused.remove(inbox)
            # At least one waiter wakes up, because it may have to grant withheld credit.
            for _ in range(max(len(inbox.held) + len(inbox.queue), 1)):
                self._ready.append(inbox)
                self._wake_next()

    async def _answers_settle(self, seconds: float) -> None:
        """Waits until some may be, or until the time has passed."""
        waiter: asyncio.Future[None] = self._loop.create_future()
        self._settle_waiters.append(waiter)
        try:
            await asyncio.wait({waiter}, timeout=seconds)
        finally:
            if waiter in self._settle_waiters:
                self._settle_waiters.remove(waiter)

    def answers_settled(self, inbox: Inbox | None = None) -> None:
        """For internal use."""
        if inbox is not None:
            self._offer(inbox)
        if self._paused:
            self._unpause()
        if self._changing_keys:
            self._changing_keys = {one for one in self._changing_keys if one.unconfirmed}
            for _ in range(0 if self._changing_keys else len(self._ready)):
                self._wake_next()
        if self._settle_waiters:
            waiters, self._settle_waiters = self._settle_waiters, []
            for waiter in waiters:
                _wake(waiter)

    async def flush_answers(self) -> None:
        """Waits until the server has durably stored all answers given so far.

        Raises:
            Error: The code is ``not_yours`` if an acknowledgement or skip since the previous flush
                came too late to count. The message may be redelivered, and the consumer remains
                usable.
            Unavailable: The server confirmed nothing for ``answer_timeout_ms``.
        """
        self._cluster.check_loop()
        for inbox in self._inboxes:
            inbox.note()
            if inbox.answers:
                self.work_due(inbox)
        self._do_work()
        seconds = self._options.answer_timeout_ms / 1000
        left = [inbox for inbox in self._inboxes if inbox.unconfirmed]
        since = time.monotonic()
        while left:
            if left[-1].unconfirmed == 0:
                left.pop()
            elif self._ended is not None:
                raise again(self._ended)
            elif time.monotonic() < (until := min(since + seconds, self._close_by)):
                await self._answers_settle(until - time.monotonic())
            elif (settled_at := max(inbox.settled_at for inbox in self._inboxes)) > since:
                since = settled_at  # Retries also end the wait above, but they are not progress.
            else:
                count = sum(inbox.unconfirmed for inbox in left)
                seconds = min(seconds, round(time.monotonic() - since, 1))
                last = self._cluster.why_away(0) or self._last_error
                away = "" if self._complete else f"; last error: {last.code}: {last.message}"
                for stream in self._streams.values():
                    if stream.pause_reason is not None:
                        away = f": {stream.pause_reason.message}"
                raise error(
                    "timed_out",
                    f"the server did not confirm the acknowledgements of "
                    f"{counted(count, 'message')} within {seconds:g} s{away}",
                    remedy="These messages may be redelivered. Call flush_answers() again to "
                    "wait longer.",
                )
        unreported, self._unreported = self._unreported, None
        if unreported is not None:
            raise unreported
        self._report_late_acknowledgements()

    def _report_late_acknowledgements(self) -> None:
        late = 0
        for inbox in self._inboxes:
            late += inbox.late_acknowledgements
            inbox.late_acknowledgements = 0
        if late:
            raise error(
                "not_yours",
                f"{counted(late, 'acknowledgement')} came too late to count: this consumer no "
                "longer held the message",
                remedy="Expect these messages to be redelivered, possibly to another consumer. If "
                "processing is slow, raise ack_timeout_ms and do not block the event loop.",
            )

    def work_due(self, inbox: Inbox) -> None:
        """For internal use."""
        if not inbox.is_due:
            inbox.is_due = True
            self._due.append(inbox)
            if len(self._due) == 1:
                self._loop.call_soon(self._do_work)

    def _do_work(self) -> None:
        """Answers and credit leave once in a turn of the loop, for each partition together."""
        due, self._due = self._due, []
        if due:
            self._active = True
        for inbox in due:
            inbox.is_due = False
            inbox.note()
            stream = self._streams.get(inbox.partition)
            if stream is not None:
                if not self._can_wait_for_credit(inbox):
                    stream.grant_credit()
                stream.send_answers()
                stream._retire_if_answered()
            elif self._coordinator is not None and inbox.partition not in self._assignment:
                # Answered too late: the partition is somebody else's, who gets the messages again.
                inbox.drop_answers()
                self.answers_settled()

    # ---- Pauses and expiry ----

    def pause_changed(self, inbox: Inbox, is_paused: bool) -> None:
        """For internal use."""
        inbox.is_subscription_paused = is_paused
        if is_paused:
            self._paused.add(inbox)
            inbox.hold_for_pause()
            self._start_controls()
        else:
            self._unpause()

    def _start_controls(self) -> None:
        if self._apply_controls not in self._timers:
            self._call_later(_CONTROL_SECONDS, self._apply_controls)

    def _apply_controls(self) -> None:
        """Expires unread messages, and ends iterations that started during a pause."""
        self._call_later(_CONTROL_SECONDS, self._apply_controls)
        for inbox in self._inboxes:
            if inbox.is_subscription_paused:
                inbox.hold_for_pause()
            inbox.expire_all()
            if inbox.answers:
                self.work_due(inbox)

    # ---- Ack timeouts: they run from when the application got a message ----

    def _call_later(self, seconds: float, function: Callable[[], None]) -> None:
        """Schedules a call of ``function``, and cancels the previous one."""
        if function in self._timers:
            self._timers[function].cancel()
        self._timers[function] = self._loop.call_later(seconds, function)

    def _watch_ack_timeout(self, inbox: Inbox) -> None:
        """Starts the timer that a new stream needs for its ack timeout."""
        changed = inbox.ack_timeout_ms != self._ack_timeout_ms
        self._ack_timeout_ms = inbox.ack_timeout_ms
        if not inbox.ack_timeout_ms:
            return
        seconds = max(inbox.ack_timeout_ms / 1000 / _LOOKS_PER_ACK_TIMEOUT, 0.001)
        if inbox.pipelined:
            if changed or self._fail_overdue not in self._timers:
                self._call_later(0, self._fail_overdue)
        elif not self._look_seconds or seconds < self._look_seconds:
            self._look_seconds = seconds
            self._call_later(seconds, self._look_after_unseen)

    def _fail_overdue(self) -> None:
        """Unacknowledges the messages of pipelined streams whose ack timeout has expired."""
        del self._timers[self._fail_overdue]
        now = time.monotonic()
        waits = []
        for inbox in self._inboxes:
            if not inbox.pipelined or not inbox.ack_timeout_ms:
                continue
            if inbox.current is not None and inbox.deadline <= now:
                only = inbox.current, inbox.current
                self._answer_ranges(AnswerKind.UNACKNOWLEDGE, inbox.partition, [only], 0)
            idle = inbox.current is None
            waits.append(inbox.ack_timeout_ms / 1000 if idle else inbox.deadline - now)
        if waits:
            self._call_later(min(waits), self._fail_overdue)

    def _give_back_stale(self) -> None:
        """Returns the prefetched messages of a queue that have waited too long for this worker."""
        del self._timers[self._give_back_stale]
        now = time.monotonic()
        waits = []
        for inbox in self._inboxes:
            if not inbox.queue or not self._is_adaptive:
                continue
            left = inbox.queue[0].arrived + _MAX_BUFFERED_SECONDS - now
            if left > 0:
                waits.append(left)
            elif self._waiters or self._is_idle(now):
                # A worker that polls briefly and then sleeps would never get a message.
                waits.append(_MAX_BUFFERED_SECONDS)
            else:
                self._give_back_unseen(inbox)
        if waits:
            self._call_later(min(waits), self._give_back_stale)

    def _is_idle(self, now: float) -> bool:
        """Returns false for a worker that has stopped receiving, and only finishes its jobs."""
        if not self._is_starved or self._is_worker:  # A worker with a free slot always waits.
            return False
        if now < self._polled_at + _MAX_IDLE_SECONDS:
            return True
        return not any(inbox.in_hand for inbox in self._inboxes)

    def _give_back_unseen(self, inbox: Inbox) -> None:
        self._withholds = True
        inbox.give_back_unseen()
        self.work_due(inbox)

    def _look_after_unseen(self) -> None:
        self._call_later(self._look_seconds, self._look_after_unseen)
        now = self._loop.time()
        active, self._active = self._active, False
        unseen: dict[int, list[Range]] = {}
        for inbox in self._inboxes:
            if inbox.pipelined or not inbox.ack_timeout_ms:  # the server runs no timeout
                continue
            ranges, moved = inbox.recent_and_unseen()
            is_held = inbox.is_subscription_paused and bool(inbox.queue or inbox.held)
            active = active or moved or is_held
            if ranges:
                unseen[inbox.partition] = ranges
        if active or not unseen:
            self._active_at = now
        for partition, ranges in unseen.items():
            inbox = self._inboxes[partition]
            stands_still = now - self._active_at >= inbox.ack_timeout_ms / 1000
            # A partition's only consumer keeps it unless it owes an answer: what is on its way
            # would pass it.
            if stands_still and (self._type in _SHARED_TYPES or inbox.in_hand):
                self._give_back_unseen(inbox)
            elif partition in self._streams:
                self._streams[partition].answer_apart(AnswerKind.EXTEND, ranges)

    # ---- Opening and ending ----

    async def _wait_for_topic(self) -> None:
        deadline = time.monotonic() + self._options.wait_for_topic_ms / 1000
        while time.monotonic() < deadline:
            try:
                await self._cluster.topic(self.topic)
                return
            except Error as failure:
                if failure.code != "unknown_topic":
                    raise
            # The first message usually creates the topic, and must not be skipped.
            if self._options.start == Start.of("latest"):
                self._options.start = Start.of("earliest")
            await asyncio.sleep(0.25)

    async def _would_create_at_latest(self) -> bool:
        """Returns whether the subscription is a new queue that skips the topic's earlier jobs."""
        options = self._options
        is_latest = options.start == Start.latest()
        if options.type is not SubscriptionType.QUEUE or not options.create or not is_latest:
            return False
        try:
            listing = self._cluster.call("SubscriptionList", {"topic": self.topic})
            table = (await within(_LIST_SECONDS, listing)).table
        except TimeoutError, Error:
            return False
        names = [table.Subscriptions(i).Name() for i in range(table.SubscriptionsLength())]
        return options.subscription.encode(errors="replace") not in names

    async def open(self) -> None:
        """For internal use. Attaches to the subscription and opens the assigned partitions."""
        await self._wait_for_topic()
        self._creates_at_latest = await self._would_create_at_latest()
        self._attach()
        assert self._attached is not None
        reason = await self._attached
        self._attached = None
        if reason is not None:
            raise reason

    async def close(self) -> None:
        """Calls `flush_answers` and disconnects from the subscription, even if the flush fails.

        Prefetched messages become available to other consumers immediately. Further calls have no
        effect. If a partition of a queue is reconnecting, the call waits up to 1 second for it.
        """
        if self._ended is not None and self._ended.code == "shutting_down":
            return
        if self._cluster.is_inherited:
            return
        try:
            await self.flush_answers()
        finally:
            try:
                await self._wait_for_claim_streams()
            finally:
                await self._detach()
                await self.abandon(closed("consumer"))

    async def _wait_for_claim_streams(self) -> None:
        """A new main that receives no StreamClose stalls the queue to wait for this session."""
        task = asyncio.current_task()
        if self._type is not SubscriptionType.QUEUE or (task is not None and task.cancelling()):
            return
        until = min(time.monotonic() + _CLAIM_STREAMS_SECONDS, self._close_by)
        while (left := until - time.monotonic()) > 0 and any(
            inbox.takes_claims and inbox.partition in self._missing for inbox in self._inboxes
        ):
            self._is_draining = True
            for inbox in self._inboxes:
                self._give_back_unseen(inbox)
            await self._answers_settle(min(left, _REOPEN_SECONDS))

    def _after_fork(self) -> None:
        self._ended = forked()
        for inbox in self._inboxes:
            inbox.take_unseen()  # prefetched messages belong to the parent

    async def _detach(self) -> None:
        """So that the next consumer finds the subscription free."""
        seconds = min(_DETACH_SECONDS, self._close_by - time.monotonic())
        if seconds <= 0:
            return  # `abandon` does the same without waiting.
        self._drop_streams()
        coordinator = self._coordinator
        if coordinator is None or not coordinator.up:
            return
        fields = self._attachment_fields()
        self._forget_coordinator()
        try:
            await asyncio.wait_for(coordinator.ask("Unsubscribe", fields), seconds)
        except TimeoutError, Error:  # it ends with the connection
            pass

    def _attachment_fields(self) -> dict[str, int]:
        return {
            "topic_id": self._topic_id,
            "subscription_id": self._subscription_id,
            "attach_epoch": self._attach_epoch,
        }

    async def abandon(self, reason: Error) -> None:
        """For internal use. Closes the consumer without waiting for confirmations."""
        if self._ended is None:
            coordinator = self._coordinator
            self._drop_streams()
            if coordinator is not None:
                coordinator.request("Unsubscribe", self._attachment_fields(), lambda *_: None)
        self._stop(reason)
        self._ended = reason
        await self._tasks.close()

    async def __aenter__(self) -> Consumer:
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

    def _stop(self, reason: Error) -> None:
        """It cannot go on."""
        if self._ended is not None:
            return
        self._ended = reason
        self._drop_streams()
        self._forget_coordinator()
        for connection in self._connections():
            connection.users.discard(self)
        for timer in (*self._timers.values(), self._reopen_timer):
            if timer is not None:
                timer.cancel()
        self._lost_locks.flush()
        self._late_acks.flush()
        self._tasks.cancel()
        if self._attached is not None and not self._attached.done():
            self._attached.set_result(reason)
        self._wake_next()
        self.answers_settled()
        self.on_end()

    def _connections(self) -> set[Connection]:
        found = {stream.connection for stream in self._streams.values()}
        for route in self._routes:
            connection = self._cluster.connection_of(route.node)
            if connection is not None:
                found.add(connection)
        return found if self._coordinator is None else found | {self._coordinator}

    def _drop_streams(self) -> None:
        streams, self._streams = self._streams, {}
        for partition, stream in streams.items():
            stream.close(keep=True, unseen=self._inboxes[partition].take_unseen())
        for inbox in self._ready:
            inbox.is_offered = False
        self._ready.clear()
        self._assignment = {}
        self._missing.clear()
        self._refused.clear()
        self._retries.clear()

    @property
    def is_key_ordered(self) -> bool:
        """Whether the messages of each key are delivered in order."""
        return self._key_ordered

    @property
    def ack_timeout_ms(self) -> int:
        """The ack timeout that applies: the consumer's own or the subscription's, or 0 for none.

        The subscription's value is known only after the consumer has been assigned a partition.
        """
        return self._ack_timeout_ms

    @property
    def _is_adaptive(self) -> bool:
        return self._type is SubscriptionType.QUEUE and self._options.credit_messages is None

    @property
    def assigned(self) -> list[int]:
        """The partitions that are currently assigned to this consumer."""
        return sorted(self._assignment)

    @property
    def name(self) -> str:
        """The consumer's name, as shown in subscription descriptions."""
        return self._name

    @property
    def stats(self) -> ConsumerStats:
        """A snapshot of the consumer's counters."""
        # The blocking client reads this on another thread, so it iterates only over copies.
        inboxes = list(self._inboxes)
        return dataclasses.replace(
            self._stats,
            answers_confirmed=sum(inbox.confirmed for inbox in inboxes),
            answers_refused=sum(inbox.refused for inbox in inboxes),
            buffered_messages=sum(
                received.credit_messages for inbox in inboxes for received in list(inbox.queue)
            ),
        )

    # ---- The attachment ----

    def _attach(self, pause: float = 0) -> None:
        if not self._attaching and self._ended is None:
            self._attaching = True
            self._tasks.start(self._attach_again(pause))

    async def _attach_again(self, pause: float) -> None:
        """Metadata, Subscribe to the coordinator, then what it assigns."""
        options = self._options
        try:
            while self._ended is None:
                await asyncio.sleep(pause)
                try:
                    self._learned(await self._cluster.topic(self.topic))
                    self._subscribe_sent = time.monotonic()
                    await self._cluster.call(
                        "Subscribe",
                        {
                            "topic": self.topic,
                            "subscription": options.subscription,
                            **type_fields(options.type, options.mode),
                            "adopt_type": options.type is None or self._is_worker,
                            "adopt_mode": options.mode is None
                            and options.type is not SubscriptionType.QUEUE,
                            "start": Struct("Start", options.start),
                            "create": options.create,
                            "delete_after_idle_ms": options.delete_after_idle_ms,
                            "consumer": self._name,
                            "session": self._session,
                            "priority": options.priority,
                            "key_ordered": options.key_ordered,
                            "take_over": self._take_over,
                        },
                        node=self._coordinator_node,
                        taken=self._subscribed,
                        late=self._subscribed_late,
                    )
                    return
                except Error as reason:
                    self._last_error = reason
                    self._coordinator_node = 0
                    lost = reason.code in ("connection_lost", "timed_out")
                    if not (reason.retriable or lost) or self._is_overdue():
                        self._stop(reason)
                        return
                    pause = self._pause()
                except Exception as reason:  # whoever opens it would wait for ever
                    failure = error("internal", f"could not attach the consumer: {reason!r}")
                    failure.__cause__ = reason
                    self._stop(failure)
        finally:
            self._attaching = False

    def _pause(self) -> float:
        self._attach_failures += 1
        options = self._options
        return backoff_seconds(
            self._attach_failures, options.backoff_min_ms, options.backoff_max_ms
        )

    def _is_overdue(self) -> bool:
        """Whoever opens it has waited as long as a request may take. Once the application has it,
        it comes back however long the servers are away."""
        return self._attached is not None and self._loop.time() >= self._attach_until

    def _subscribed(self, reply: Reply, connection: Connection) -> None:
        if self._ended is not None:  # in this turn of the loop
            self._subscribed_late(reply, connection)
            return
        table = reply.table
        if reply.body != "SubscribeReply":
            self._stop(error("internal", f"unexpected response to Subscribe: {reply.body}"))
            return
        if table.NoRecreate():
            self._options.create = False
        kind = SubscriptionType.QUEUE if table.Queue() else SubscriptionType(table.Type())
        self._adopt(kind, table.KeyOrdered())
        self._mode = SubscriptionMode(table.Mode())
        if table.TopicId() != self._topic_id:  # it was made anew
            self._routes = [PartitionRoute() for _ in self._routes]
        self._topic_id = table.TopicId()
        self._subscription_id = table.SubscriptionId()
        self._attach_epoch = table.AttachEpoch()
        self._coordinator = connection
        self._coordinator_node = connection.hello.node_id
        self._attaching = False
        connection.attachments[self._subscription_id, self._attach_epoch] = self
        self._session_ms = table.SessionTimeoutMs() or 10_000
        self._watch(connection)
        if self._options.max_unconfirmed_acks != 0 and self._type not in _SHARED_TYPES:
            self._extend_lease(self._subscribe_sent + self._lease_seconds)
            renew_at = self._subscribe_sent + self._session_ms / 1000 / _SIGNS_OF_LIFE
            self._call_later(max(renew_at - time.monotonic(), 0), self._renew_leases)
        self._retries.clear()
        self.assigned_now(assignment_in(table))

    def _adopt(self, kind: SubscriptionType, key_ordered: bool) -> None:
        if (kind, key_ordered) != (self._type, self._key_ordered):
            self._drop_streams()  # they follow the previous rules
            self._type, self._key_ordered = kind, key_ordered
            for inbox in self._inboxes:
                inbox.key_ordered = key_ordered

    @property
    def _lease_seconds(self) -> float:
        """How long after sending a request the consumer can rely on the response to it."""
        return self._session_ms / 1000 / 2

    def _extend_lease(self, until: float) -> None:
        self._lease_until = max(self._lease_until, until)
        for inbox in self._inboxes:
            self._offer(inbox)

    def _renew_leases(self) -> None:
        if self._coordinator is None:  # the next attachment starts this again
            return
        self._call_later(self._session_ms / 1000 / _SIGNS_OF_LIFE, self._renew_leases)
        until = time.monotonic() + self._lease_seconds
        for connection in {self._coordinator, *(one.connection for one in self._streams.values())}:
            connection.probe(functools.partial(self._lease_renewed, connection, until))

    def _lease_renewed(
        self, connection: Connection, until: float, reply: Reply | None, reason: Error | None
    ) -> None:
        if reply is None:
            return
        for partition, stream in self._streams.items():
            if stream.connection is connection:
                inbox = self._inboxes[partition]
                inbox.lease_until = max(inbox.lease_until, until)
        self._extend_lease(until if connection is self._coordinator else 0)

    def _subscribed_late(self, reply: Reply, connection: Connection) -> None:
        """Nobody waits for it any more."""
        if reply.body == "SubscribeReply":
            table = reply.table
            fields = {
                "topic_id": table.TopicId(),
                "subscription_id": table.SubscriptionId(),
                "attach_epoch": table.AttachEpoch(),
            }
            connection.request("Unsubscribe", fields, lambda *_: None)

    def _watch(self, connection: Connection) -> None:
        connection.users.add(self)
        connection.ping_at_least_every(self._session_ms / _SIGNS_OF_LIFE)

    def _forget_coordinator(self) -> None:
        if self._coordinator is None:
            return
        self._coordinator.attachments.pop((self._subscription_id, self._attach_epoch), None)
        self._coordinator = None
        self._lease_until = 0.0
        self._complete = False

    def _lost(self, reason: Error) -> None:
        """The coordinator is gone, or is another node now."""
        if self._ended is None and self._coordinator is not None:
            self._forget_coordinator()
            self._coordinator_node = reason.node
            self._attach(self._pause())

    def detached(self, reason: Error) -> None:
        """For internal use."""
        if reason.code in ("not_main", "shutting_down"):
            self._lost(reason)
        else:
            self._stop(reason)

    def _start_over(self, reason: Error, retriable: bool) -> None:
        """What the server and we know of the streams does not fit together."""
        if self._ended is not None:
            return
        retriable = retriable and not self._is_overdue()
        if retriable and any(inbox.takes_claims for inbox in self._inboxes):
            self._refused.clear()  # Closing the other streams would release their jobs.
        else:
            self._drop_streams()
        self._forget_coordinator()
        if retriable:
            self._attach(self._pause())
        else:
            self._stop(reason)

    # ---- The partitions that are ours ----

    def assigned_now(self, partitions: dict[int, int]) -> None:
        """For internal use."""
        self._assignment = partitions
        for inbox in self._inboxes:  # those of partitions that are not ours any more are dropped
            if inbox.answers:
                self.work_due(inbox)
        self._stream_opens = None
        streams = self._streams
        self._missing = {
            partition
            for partition, epoch in partitions.items()
            if partition not in streams or not streams[partition].serves(epoch)
        }
        if self._options.on_assigned is not None:
            call_back(self._options.on_assigned, sorted(partitions))
        self._apply_assignment()

    def _apply_assignment(self) -> None:
        if self._ended is not None or self._coordinator is None:
            return
        for partition, stream in tuple(self._streams.items()):
            epoch = self._assignment.get(partition)
            if epoch is None:
                stream.retire()
            elif not stream.outlasts(epoch) or stream.retiring:
                del self._streams[partition]
                stream.close(keep=True)
        if self._assignment and max(self._assignment) >= len(self._routes):
            self._refresh()  # the topic has grown
            return
        self._open_missing()

    def _open_missing(self) -> None:
        """Each partition that is ours, as soon as its main is known and connected."""
        if self._ended is not None:
            return
        if self._coordinator is not None and self._is_overdue():
            self._stop(self._last_error)
            return
        now = self._loop.time()
        wake_at = None
        unknown = False
        for partition, epoch in self._assignment.items():
            if partition >= len(self._routes) or partition in self._streams:
                continue
            # Only a stream with claims cannot wait for the coordinator.
            if self._coordinator is None and not self._inboxes[partition].takes_claims:
                continue
            retry = self._retries.get(partition)
            if retry is not None and retry.not_before > now:
                wake_at = min(wake_at or retry.not_before, retry.not_before)
                continue
            node = self._routes[partition].node
            connection = self._cluster.connection_of(node)
            if connection is not None:
                self._watch(connection)
                self._open_stream(partition, epoch, connection, node)
            elif node == 0:
                unknown = True
            elif node not in self._connecting:
                self._connecting.add(node)
                self._tasks.start(self._connect(node))
        if wake_at is not None:
            self._open_later(wake_at)
        if unknown:
            self._refresh()
        self._check_complete()

    def _open_soon(self) -> None:
        """Once, for all that are lost together."""
        if not self._opens_soon:
            self._opens_soon = True
            self._loop.call_soon(self._open_lost)

    def _open_lost(self) -> None:
        self._opens_soon = False
        self._open_missing()

    def _open_later(self, at: float) -> None:
        if self._reopen_timer is not None:
            self._reopen_timer.cancel()
        self._reopen_timer = self._loop.call_at(at, self._open_missing)

    async def _connect(self, node: int) -> None:
        try:
            await self._cluster.connect_to(node)
        except Error as reason:
            self._last_error = reason
            for route in self._routes:
                route.unreachable(node)
            self._connecting.discard(node)
            self._refresh()
            return
        self._connecting.discard(node)
        self._open_missing()

    def _open_stream(self, partition: int, epoch: int, connection: Connection, node: int) -> None:
        self._next_stream = self._next_stream % 0xFFFFFFFF + 1
        inbox = self._inboxes[partition]
        stream = PartitionStream(self, inbox, epoch, connection, node, self._next_stream)
        self._streams[partition] = stream
        # No message can be handed out before the response to this request has arrived.
        inbox.lease_until = time.monotonic() + self._lease_seconds
        inbox.note()
        # With credit, the messages of these answers would be redelivered.
        if inbox.answers and (inbox.pipelined or any(one.outputs for one in inbox.answers)):
            stream.open(self._stream_writer(0, 0), held_credit=self._credit())
            return
        if self._stream_opens is None:
            self._stream_opens = self._stream_writer(*self._credit())
        stream.open(self._stream_opens)

    def _stream_writer(self, credit_bytes: int, credit_messages: int) -> StreamOpenWriter:
        return StreamOpenWriter(
            {
                "topic_id": self._topic_id,
                "subscription_id": self._subscription_id,
                "credit_bytes": credit_bytes,
                "credit_messages": credit_messages,
                "ack_timeout_ms": self._options.ack_timeout_ms,
                "max_deliveries": self._options.max_deliveries,
                "inherit": True,
                "pipelined": self._options.max_unconfirmed_acks != 0,
                "adaptive": self._is_adaptive,
                "max_unconfirmed_acks": self._own_unconfirmed_acks(),
                "session": self._session if self._type is SubscriptionType.QUEUE else 0,
                "worker": self._is_worker,
                "takes_lock_limit": self._is_worker,
            }
        )

    def _check_complete(self) -> None:
        if self._complete or self._coordinator is None or self._missing:
            return
        self._complete = True
        self._attach_failures = 0
        self._take_over = False  # whoever was in the way is detached
        if self._attached is None:
            self._stats.reconnects += 1
        elif not self._attached.done():
            self._attached.set_result(None)

    def received(self, inbox: Inbox) -> None:
        """For internal use."""
        if self._is_draining:
            self._give_back_unseen(inbox)
            return
        newest = inbox.queue[-1]
        self._stats.messages_received += newest.credit_messages
        self._stats.bytes_received += len(newest.batches)
        if newest.expiries is not None:
            self._start_controls()
        if inbox.one_at_a_time:
            newest.arrived = time.monotonic()
            if self._is_adaptive and self._give_back_stale not in self._timers:
                self._call_later(_MAX_BUFFERED_SECONDS, self._give_back_stale)
            self._offer(inbox)
            return
        self._ready.append(inbox)
        if self._waiters:
            self._wake_next()

    def stream_opened(self, partition: int) -> None:
        """For internal use."""
        inbox = self._inboxes[partition]
        inbox.ack_timeout_ms = inbox.ack_timeout_ms or self._options.ack_timeout_ms
        inbox.max_unconfirmed = (
            self._own_unconfirmed_acks() or inbox.max_unconfirmed or _DEFAULT_UNCONFIRMED_ACKS
        )
        inbox.one_at_a_time = inbox.pipelined or self._type is SubscriptionType.QUEUE
        inbox.lockstep = (
            self._options.max_unconfirmed_acks == 0
            and self._mode is SubscriptionMode.RESILIENT
            and self._type not in _SHARED_TYPES
        )
        self._watch_ack_timeout(inbox)
        if self._creates_at_latest and self._streams[partition].floor:
            self._creates_at_latest = False
            _log.warning(
                "the new queue %s starts after the jobs that were already sent to %s. To run them, "
                'reset it, or create a queue with start="earliest" or work().',
                self._options.subscription,
                self.topic,
                extra={"code": "jobs_skipped"},
            )
        self._refused.pop(partition, None)
        self._retries.pop(partition, None)
        if self._streams[partition].serves(self._assignment.get(partition)):
            self._missing.discard(partition)
            self._check_complete()
        elif not self._streams[partition].retiring:  # It has no claims, unlike its predecessor.
            self._loop.call_soon(self._apply_assignment)

    def _take_stream(self, partition: int) -> PartitionStream:
        if partition in self._assignment:
            self._missing.add(partition)
        return self._streams.pop(partition)

    def stream_refused(self, partition: int, reason: Error) -> None:
        """For internal use.

        The subscription was reset, or the partition is being taken away and Assigned says so soon:
        the same again, if it is still ours then. Who is refused again and again attaches anew.
        """
        stream = self._take_stream(partition)
        keep = self._coordinator is None
        if self._inboxes[partition].takes_claims:  # Only a reset ends it with this code.
            keep = reason.code != "stale_attach"
        # What was given speaks of the past: after a reset these messages come again.
        stream.end(keep)
        if self._coordinator is None:  # the next attachment will say what is ours
            return
        self._refused[partition] = self._refused.get(partition, 0) + 1
        if self._refused[partition] > _REFUSALS_BEFORE_ATTACHING:
            self._start_over(reason, True)
            return
        self._retries[partition] = _Retry(0, self._loop.time() + _REOPEN_SECONDS)
        self._open_soon()

    def stream_lost(self, partition: int, reason: Error) -> None:
        """For internal use.

        The partition is still ours: it goes on where its main is now, the others are not disturbed.
        A first redirect is followed at once, later ones with a back-off.
        """
        stream = self._take_stream(partition)
        if stream.retiring:
            stream.end(keep=False)
            return
        route = self._routes[partition]
        if reason.code == "not_main":
            route.redirected(stream.node, reason.node)
        elif reason.code == "connection_lost":
            route.unreachable(stream.node)
        stream.end(keep=True)
        self._complete = False
        self._last_error = reason
        retry = self._retries.setdefault(partition, _Retry())
        retry.failures += 1
        pause = 0.0
        if retry.failures > 1 or not reason.node:
            options = self._options
            pause = backoff_seconds(retry.failures, options.backoff_min_ms, options.backoff_max_ms)
        if reason.code == "object_store_unavailable":
            # The stream opens even while the store is down, which resets the count of failures.
            pause += self._options.backoff_max_ms / 1000
            self.stream_paused(reason)
        retry.not_before = self._loop.time() + pause
        self._refresh()
        self._open_soon()

    def stream_paused(self, reason: Error) -> None:
        """For internal use."""
        if self._loop.time() >= self._next_pause_warning:
            self._next_pause_warning = self._loop.time() + _PAUSE_WARNING_SECONDS
            _log.warning("the consumer is paused and will resume automatically: %s", reason.message)

    def stream_failed(self, reason: Error, partition: int | None = None) -> None:
        """For internal use."""
        is_detached = self._coordinator is None
        if is_detached and partition is not None and self._inboxes[partition].takes_claims:
            # The next attachment shows whether the subscription still exists.
            self.stream_lost(partition, reason)
        else:
            self._start_over(reason, False)

    def stream_retired(self, partition: int) -> None:
        """For internal use."""
        self._streams.pop(partition, None)
        self._open_soon()

    # ---- Where their mains are ----

    def _refresh(self) -> None:
        if self._ended is None and not self._refreshing:
            self._refreshing = True
            self._tasks.start(self._refresh_now())

    async def _refresh_now(self) -> None:
        before = len(self._routes)
        try:
            self._learned(await self._cluster.refresh(self.topic))
        except Error as reason:
            self._refreshing = False
            self._last_error = reason
            self._open_later(self._loop.time() + self._options.backoff_max_ms / 1000)
            return
        self._refreshing = False
        self._leave_replaced()
        if len(self._routes) > before:
            self._apply_assignment()
        elif self._assignment and max(self._assignment) >= len(self._routes):
            self._start_over(
                error("unknown_partition", "the server assigned an unknown partition"), True
            )
        else:
            self._open_missing()

    def _learned(self, topic: TopicMetadata) -> None:
        if topic.topic_id < self._topic_id:
            return  # from before it was made anew
        if topic.topic_id > self._topic_id:
            self._routes = []
        self._topic_id = topic.topic_id
        while len(self._routes) < len(topic.partitions):
            self._routes.append(PartitionRoute())
        while len(self._inboxes) < len(topic.partitions):
            inbox = self._new_inbox(len(self._inboxes))
            inbox.on_late = functools.partial(self._note_late, inbox.partition)
            self._inboxes.append(inbox)
        for route, main in zip(self._routes, topic.partitions):
            route.learned(main.main, main.main_epoch, main.version)

    def _new_inbox(self, partition: int) -> Inbox:
        return Inbox(partition, self._key_ordered)

    def _leave_replaced(self) -> None:
        """What silent nodes had and others have now.

        Of a node that is heard, its own word is waited for: it may still confirm answers.
        """
        for partition, stream in tuple(self._streams.items()):
            node = self._routes[partition].node
            if stream.connection.silent and node and node != stream.node:
                moved = error("not_main", "the main has moved")
                moved.node = node
                self.stream_lost(partition, moved)
        coordinator = self._coordinator
        if coordinator is not None and coordinator.silent:
            # It is the main of one of the partitions.
            if all(route.node != self._coordinator_node for route in self._routes):
                self._lost(error("not_main", "the coordinator has moved"))

    def connection_silent(self, connection: Connection) -> None:
        """For internal use."""
        if not self._refreshing:
            self._cluster.avoid(connection)
            self._refresh()

    def connection_lost(self, connection: Connection, reason: Error) -> None:
        """For internal use."""
        if self._ended is not None:
            return
        if connection is self._coordinator:
            self._lost(error(reason.code, reason.message))
        gone = error("connection_lost", reason.message)
        for partition, stream in tuple(self._streams.items()):
            if stream.connection is connection and partition in self._streams:
                self.stream_lost(partition, gone)

    def connection_slowed(self, connection: Connection) -> None:
        """For internal use."""


def delay_of(delay_ms: Span) -> int:
    """Until a message is delivered again."""
    return checks.milliseconds("delay_ms", delay_ms, MOST_DELAY_MS)


def reason_of(reason: str) -> str:
    """Returns as much of the reason for a dead letter as the server stores."""
    if not isinstance(reason, str):
        raise Error("bad_argument", f"reason must be a string, not {type(reason).__name__}")
    return reason.encode("utf-8", "replace")[:_MAX_REASON_BYTES].decode("utf-8", "ignore")


def _wake(waiter: asyncio.Future[None]) -> None:
    if not waiter.done():
        waiter.set_result(None)
