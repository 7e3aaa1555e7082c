"""The Andy X client without asyncio. Calls block, and any thread can make them.

    with andyx.blocking.connect("127.0.0.1:6540") as client:
        with client.producer("orders") as producer:
            producer.send(b"hello", key=b"k-1")
        with client.subscribe("orders", "billing", start="earliest") as consumer:
            for message in consumer:
                print(message.payload)
                consumer.acknowledge(message)

Each client runs on a dedicated thread until you call `Client.close`. Names, arguments and errors
match those of the asyncio classes. A client cannot be used after fork; connect in the child.

When the program exits, producers and consumers that are still open get five seconds to flush. A
warning on the ``andyx`` logger names each of them and reports messages that may not be stored.
"""

from __future__ import annotations

import asyncio
import concurrent.futures
import functools
import logging
import threading
from collections import deque
from collections.abc import Callable, Coroutine, Iterable, Iterator
from types import TracebackType
from typing import Any, Concatenate

from . import admin as asking
from . import client as clients
from . import consumer as consumers
from . import dead_letters as letters
from . import keys as lookups
from . import out_batch as batches
from . import process
from . import producer as producers
from .consumer import Span
from .errors import Closed, Error, NotStored, closed, counted, forked, send_error
from .handlers import Handlers
from .inbox import MessageBatch
from .job import Job
from .key_writes import KeyWritten
from .opening import Opening
from .tasks import call_back, start_attempt
from .values import (
    NULL,
    AnswerKind,
    AnswerKindLike,
    Delivered,
    DeliveryTime,
    Headers,
    Message,
    StartLike,
    Time,
)
from .work_call import WorkCall
from .worker import Stop, WorkOptions

_log = logging.getLogger("andyx")

_MOST_WAITING_BYTES = 8 * 1024 * 1024  # of messages that the client's thread has not taken
_DRAINED_BYTES = 128 * 1024  # of them: from here on drain() waits for it
_MESSAGE_BYTES = 200  # what each costs beside its payload


class _Thread:
    """The event loop of a client."""

    def __init__(self) -> None:
        self.loop = asyncio.new_event_loop()
        self._lock = threading.Lock()
        self._ending = False
        self.is_inherited = False  # through fork: the thread exists only in the parent process
        self._thread = threading.Thread(target=self._run, name="andyx", daemon=True)
        self._thread.start()

    def _run(self) -> None:
        asyncio.set_event_loop(self.loop)
        try:
            self.loop.run_forever()
        finally:
            with self._lock:
                self._ending = True
            self.loop.run_until_complete(self._end_work())
            self.loop.run_until_complete(self.loop.shutdown_asyncgens())
            self.loop.close()

    async def _end_work(self) -> None:
        """What other threads have handed over meanwhile: they wait for it."""
        await asyncio.sleep(0)
        tasks = asyncio.all_tasks() - {asyncio.current_task()}
        for task in tasks:
            task.cancel()
        await asyncio.gather(*tasks, return_exceptions=True)

    @property
    def is_alive(self) -> bool:
        """Not in a process that was forked from its own."""
        return not self.loop.is_closed() and self._thread.is_alive()

    @property
    def is_current(self) -> bool:
        """Whether the caller runs on this thread, as callbacks do."""
        return threading.current_thread() is self._thread

    def gone(self) -> Error:
        """Returns the error that explains why the thread is not running."""
        return forked() if self.is_inherited else closed("client")

    def wait_for[T](self, work: Coroutine[Any, Any, T], seconds: float | None = None) -> T:
        """Runs it there; interrupted, it is cancelled."""
        if not self.is_alive:
            work.close()
            raise self.gone()
        if self.is_current:
            work.close()
            raise Error(
                "bad_argument",
                "a blocking call in a callback would deadlock the client's thread",
                remedy="Use send_nowait() in callbacks, or make the call on another thread.",
            )
        with self._lock:
            if self._ending:
                work.close()
                raise closed("client")
            outcome = asyncio.run_coroutine_threadsafe(work, self.loop)
        try:
            return outcome.result(seconds)
        except concurrent.futures.CancelledError:
            raise closed("client") from None
        except BaseException:
            outcome.cancel()
            raise

    def post(self, function: Callable[[], object]) -> None:
        """Calls it there, soon. Behind the end of the client nothing is done any more."""
        if self.is_inherited:
            raise forked()
        try:
            self.loop.call_soon_threadsafe(function)
        except RuntimeError:
            if not self.loop.is_closed():
                raise

    def end(self) -> None:
        """Stops it and waits until it has ended."""
        if self._thread.is_alive():
            self.loop.call_soon_threadsafe(self.loop.stop)
            self._thread.join()


class _Face[Inner]:
    """Stands before an object of a client's thread."""

    def __init__(self, thread: _Thread, inner: Inner) -> None:
        self._thread = thread
        self._inner = inner


def _waits[**P, R](
    method: Callable[Concatenate[Any, P], Coroutine[Any, Any, R]],
) -> Callable[Concatenate[Any, P], R]:
    """The method of a face that does what ``method`` does, and waits for it."""

    @functools.wraps(method)
    def call(self: Any, /, *args: P.args, **kwargs: P.kwargs) -> R:
        result: R = self._thread.wait_for(method(self._inner, *args, **kwargs))
        return result

    return call


class _Mailbox[T]:
    """Hands things over to the client's thread, many at a time."""

    def __init__(self, thread: _Thread, take: Callable[[T], None]) -> None:
        self._thread = thread
        self._take = take
        self._things: deque[T] = deque()
        self._told = False

    def put(self, thing: T) -> None:
        """From any thread."""
        self._things.append(thing)
        if not self._told:
            self._told = True
            self._thread.post(self.empty)

    def empty(self) -> None:
        """On the client's thread."""
        self._told = False
        while self._things:
            call_back(self._take, self._things.popleft())


# ---- Producing ----


class Sent:
    """A message that `Producer.send_nowait` has accepted; see `andyx.Sent`."""

    __slots__ = ("_message", "_outcome", "_seen", "_thread")

    def __init__(self, thread: _Thread, message: tuple[Any, ...]) -> None:
        self._thread = thread
        self._message = message
        self._seen = False  # somebody asks for the outcome
        self._outcome: batches.Sent | Error | None = None

    def done(self) -> bool:
        """Returns whether the outcome is known."""
        outcome = self._outcome
        if outcome is None:
            return not self._thread.is_alive  # it was never taken
        return isinstance(outcome, Error) or outcome.done()

    def result(self) -> Delivered:
        """Waits and returns where the message is stored, or raises the error of the send."""
        self._seen = True
        if not self.done():
            return self._thread.wait_for(self._wait())
        if isinstance(self._outcome, batches.Sent):
            return self._outcome.result()
        raise self._outcome or self._thread.gone()

    def exception(self) -> Error | None:
        """Waits and returns the error, or None if the message was stored."""
        try:
            self.result()
        except Error as reason:
            return reason
        return None

    def add_done_callback(self, callback: Callable[[Sent], object]) -> None:
        """Calls ``callback(sent)`` when the outcome is known.

        If it is already known, the callback runs immediately. Otherwise it runs on the client's
        thread and must not block.
        """
        self._seen = True
        if self.done():
            callback(self)
        else:
            self._thread.post(functools.partial(self._call_back, callback))

    def _call_back(self, callback: Callable[[Sent], object]) -> None:
        if isinstance(self._outcome, batches.Sent):
            self._outcome.add_done_callback(lambda _: callback(self))
        else:
            callback(self)

    async def _wait(self) -> Delivered:
        # What was handed over before this has been taken.
        if isinstance(self._outcome, batches.Sent):
            return await self._outcome
        raise self._outcome or closed("producer")


class Producer(_Face[producers.Producer]):
    """Sends messages to one topic; see `andyx.Producer`. It is thread-safe."""

    def __init__(self, thread: _Thread, inner: producers.Producer) -> None:
        super().__init__(thread, inner)
        self._mailbox: _Mailbox[Sent] = _Mailbox(thread, self._take)
        self._lock = threading.Lock()
        self._waiting_bytes = 0  # in the mailbox
        self._refused: deque[Sent] = deque(maxlen=1_000)  # until flush() looks at them

    send = _waits(producers.Producer.send)
    send_many = _waits(producers.Producer.send_many)

    @property
    def topic_id(self) -> int:
        """The id of the topic. It changes if the topic is deleted and created again."""
        return self._inner.topic_id

    @property
    def has_room(self) -> bool:
        """Whether `drain` would return immediately and without an error."""
        return self._waiting_bytes < _DRAINED_BYTES and self._inner.has_room

    def drain(self) -> None:
        """Waits until the buffer has space and the server is ready for more messages."""
        # Asking the client's thread would cost each message two wake-ups.
        if not self.has_room or self._thread.loop.is_closed():
            self._thread.wait_for(self._inner.drain())

    def flush(self) -> None:
        """Sends all buffered messages and waits until each is acknowledged or has failed.

        Raises the first failure since the previous flush that you have not already seen.
        """
        self._thread.wait_for(self._inner.flush())
        self._raise_refused()

    def close(self) -> None:
        """Calls `flush` and closes the producer. Further calls have no effect."""
        if not self._thread.is_inherited:
            self._thread.wait_for(self._inner.close())
            self._raise_refused()

    def _raise_refused(self) -> None:
        while self._refused:
            sent = self._refused.popleft()
            if not sent._seen and isinstance(sent._outcome, Error):
                raise sent._outcome

    def send_nowait(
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
    ) -> Sent:
        """Queues a message and returns immediately. Raises ``overloaded`` if the buffer is full."""
        if self._thread.is_inherited:
            raise send_error(forked(), "not_stored")
        if self._thread.loop.is_closed():
            raise closed("client")
        if type(payload) is not bytes:
            payload = producers.bytes_of("payload", payload)
        due = self._inner.due_time(deliver_at_us, delay_ms) if deliver_at_us or delay_ms else 0
        if ttl_ms:
            headers = self._inner.headers_with_ttl(headers, ttl_ms, due)
        elif headers is not None:  # The caller may change them before the other thread reads them.
            headers = producers.pairs_of(headers)
        is_null = payload is NULL
        if key is not None or headers or time_us or due or message_id or is_null:
            # What is wrong is said here, not to the client's thread.
            extras = producers.extras_of(key, headers, time_us, due, message_id, is_null)
            key = extras.key
            self._inner.check_size(len(payload) + extras.size_bytes())
        else:
            self._inner.check_size(len(payload))
        if partition is not None:
            self._inner.check_partition(partition)
        size = len(payload)
        with self._lock:
            full = self._inner.is_full or self._waiting_bytes >= _MOST_WAITING_BYTES
            if not full:
                self._waiting_bytes += size + _MESSAGE_BYTES
        if full:
            raise NotStored(
                "overloaded",
                "the producer's buffer is full",
                remedy="Call producer.drain() before you send, or increase buffer_bytes.",
            )
        options = (time_us, due, message_id, partition)
        sent = Sent(self._thread, (payload, key, headers, *options))
        self._mailbox.put(sent)
        return sent

    def _take(self, sent: Sent) -> None:
        payload, key, headers, time_us, deliver_at_us, message_id, partition = sent._message
        sent._message = ()
        with self._lock:
            self._waiting_bytes -= len(payload) + _MESSAGE_BYTES
        try:
            sent._outcome = self._inner.send_nowait(
                payload,
                key,
                headers,
                time_us=time_us,
                deliver_at_us=deliver_at_us,
                message_id=message_id,
                partition=partition,
                over_limit=True,
            )
        except Exception as reason:
            wrong = reason if isinstance(reason, Error) else NotStored("bad_argument", str(reason))
            sent._outcome = wrong
            self._refused.append(sent)

    @property
    def topic(self) -> str:
        """The full path of the topic."""
        return self._inner.topic

    @property
    def partitions(self) -> int:
        """The number of partitions."""
        return self._inner.partitions

    @property
    def stats(self) -> producers.ProducerStats:
        """A snapshot of the producer's counters."""
        return self._inner.stats

    def __enter__(self) -> Producer:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        failure: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        try:
            self.close()
        except Error:
            if failure is None:
                raise


# ---- Consuming ----


class Consumer(_Face[consumers.Consumer]):
    """Receives the messages of one subscription; see `andyx.Consumer`.

    Threads can share a consumer, and one thread can acknowledge messages that another received.
    With key order, however, only one thread may process the messages. To run the jobs of a queue on
    several threads, use `Client.work`.
    """

    def __init__(self, thread: _Thread, inner: consumers.Consumer) -> None:
        super().__init__(thread, inner)
        self._acknowledged: _Mailbox[Message | Iterable[Message]] = _Mailbox(
            thread, functools.partial(self._finish, inner.acknowledge)
        )
        self._messages: Iterator[Message] = iter(())
        self._iterated: MessageBatch | None = None  # whose they are

    def poll(self, timeout_ms: float | None = None) -> MessageBatch:
        """Returns a batch of messages from one partition. The batch is empty after a timeout."""
        begun, self._iterated = self._iterated, None
        if begun is not None and begun.reached() < len(begun):
            self._messages = iter(())
            return begun.rest()
        return self._thread.wait_for(self._inner.poll(timeout_ms))

    def receive(self, timeout_ms: float | None = None) -> Message | None:
        """Returns the next message, or None if none arrives within ``timeout_ms``."""
        for message in self._messages:
            return message
        return self._thread.wait_for(self._inner.receive(timeout_ms))

    def __iter__(self) -> Iterator[Message]:
        return self

    def __next__(self) -> Message:
        """Returns the next message. Iteration ends when the consumer is closed."""
        for message in self._messages:
            return message
        while True:
            try:
                if self._inner.is_key_ordered:  # each message waits for answers before it
                    only = self.receive()
                    if only is not None:
                        return only
                    continue
                self._iterated = self.poll()
                self._messages = iter(self._iterated)
            except Closed as reason:
                if reason.code == "shutting_down":
                    raise StopIteration from None
                raise
            for message in self._messages:
                return message

    def batches(self) -> Iterator[MessageBatch]:
        """Yields non-empty batches from `poll` until the consumer is closed."""
        while True:
            try:
                batch = self.poll()
            except Closed as reason:
                if reason.code == "shutting_down":
                    return
                raise
            if batch:
                yield batch

    def acknowledge(self, messages: Message | Iterable[Message]) -> None:
        """Marks a message, a batch or any iterable of messages as processed."""
        self._acknowledged.put(self._checked(messages))

    def _finish(self, answer: Callable[[Any], None], messages: Any) -> None:
        """Runs on the client's thread, where the consumer may have ended since the call."""
        try:
            answer(messages)
        except Error:
            for message in [messages] if isinstance(messages, Message) else messages:
                self._inner._inboxes[message.partition].count_refused(AnswerKind.ACKNOWLEDGE, 1)

    def _checked(self, messages: Message | Iterable[Message]) -> Message | Iterable[Message]:
        """What is wrong is said here, not to the client's thread."""
        self._inner.check_open()
        if not isinstance(messages, (Message, MessageBatch)):
            messages = list(messages)
            for one in messages:
                if not isinstance(one, Message):
                    raise TypeError(f"expected a Message, not {type(one).__name__}")
        self._inner._check_origin(messages)
        return messages

    def skip(self, messages: Message | Iterable[Message]) -> None:
        """Acknowledges messages and counts them as skipped."""
        self._on_thread(self._finish, self._inner.skip, self._checked(messages))

    def unacknowledge(self, messages: Message | Iterable[Message], delay_ms: Span = 0) -> None:
        """Requests redelivery after ``delay_ms``; see `andyx.Consumer.unacknowledge`."""
        delay = consumers.delay_of(delay_ms)
        self._retry(functools.partial(self._inner.unacknowledge, self._checked(messages), delay))

    def _retry(self, answer: Callable[[], None]) -> None:
        """With key order, the batch that the caller is reading must end before this returns."""

        async def run() -> None:
            answer()

        if not self._inner.is_key_ordered:
            self._thread.post(answer)
        elif self._thread.is_current:
            answer()
        else:
            self._thread.wait_for(run())

    def extend(self, messages: Message | Iterable[Message]) -> None:
        """Restarts the ack timeout of messages that you are still processing."""
        self._on_thread(self._inner.extend, self._checked(messages))

    def give_back(self, messages: Message | Iterable[Message]) -> None:
        """Returns unprocessed messages for redelivery without counting a failed delivery."""
        self._retry(functools.partial(self._inner.give_back, self._checked(messages)))

    def dead_letter(self, messages: Message | Iterable[Message], reason: str = "") -> None:
        """Moves messages to the dead-letter topic; see `andyx.Consumer.dead_letter`."""
        answer = functools.partial(self._inner.dead_letter, reason=consumers.reason_of(reason))
        self._retry(functools.partial(self._finish, answer, self._checked(messages)))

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

        async def answer() -> None:
            self._inner.answer(kind, partition, first, last, delay_ms, reason)

        self._thread.wait_for(answer())

    def _on_thread[**P](
        self, function: Callable[P, None], *args: P.args, **kwargs: P.kwargs
    ) -> None:
        self._thread.post(functools.partial(function, *args, **kwargs))

    acknowledge_with_outputs = _waits(consumers.Consumer.acknowledge_with_outputs)
    flush_answers = _waits(consumers.Consumer.flush_answers)

    def close(self) -> None:
        """Calls `flush_answers` and detaches; see `andyx.Consumer.close`."""
        if not self._thread.is_inherited:
            self._thread.wait_for(self._inner.close())

    @property
    def topic(self) -> str:
        """The full path of the topic."""
        return self._inner.topic

    @property
    def name(self) -> str:
        """The consumer's name, as shown in subscription descriptions."""
        return self._inner.name

    @property
    def assigned(self) -> list[int]:
        """The partitions that are currently assigned to this consumer."""
        return self._inner.assigned

    @property
    def ack_timeout_ms(self) -> int:
        """The ack timeout that applies; see `andyx.Consumer.ack_timeout_ms`."""
        return self._inner.ack_timeout_ms

    @property
    def stats(self) -> consumers.ConsumerStats:
        """A snapshot of the consumer's counters."""
        return self._inner.stats

    def __enter__(self) -> Consumer:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        failure: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        if not self._thread.is_inherited:
            self._thread.wait_for(self._inner.__aexit__(kind, failure, traceback))


# ---- Keys ----


class KeyWatch(_Face[lookups.KeyWatch]):
    """Follows one key; see `andyx.KeyWatch`. Use it from one thread at a time."""

    next = _waits(lookups.KeyWatch.next)

    def __iter__(self) -> Iterator[lookups.KeyEntry]:
        return iter(self.next, None)


class Keys(_Face[lookups.Keys]):
    """Looks up and writes the keys of one topic; see `andyx.Keys`. It is thread-safe."""

    get = _waits(lookups.Keys.get)
    put = _waits(lookups.Keys.put)
    delete = _waits(lookups.Keys.delete)
    write = _waits(lookups.Keys.write)

    def history(self, key: bytes | str, start: int = 0) -> Iterator[lookups.KeyEntry]:
        """Yields the key's messages from the offset ``start`` on, including tombstones."""
        found = self._inner.history(key, start)

        async def step() -> lookups.KeyEntry | None:
            return await anext(found, None)

        while (entry := self._thread.wait_for(step())) is not None:
            yield entry

    def watch(self, key: bytes | str) -> KeyWatch:
        """Returns a watch of the key: ``for entry in keys.watch("k")``."""
        return KeyWatch(self._thread, self._inner.watch(key))

    def update(
        self, key: bytes | str, change: Callable[[lookups.KeyEntry], bytes | None]
    ) -> KeyWritten:
        """Changes a key atomically; see `andyx.Keys.update`. ``change`` runs on your thread."""
        conflicts = 0
        while True:
            current = self._thread.wait_for(self._inner._read_for_update(key, conflicts))
            written = self._thread.wait_for(self._inner._replace(key, current, change(current)))
            if written is not None:
                return written
            conflicts += 1


# ---- Administration ----


class DeadLetters(_Face[letters.DeadLetters]):
    """Lists, redrives and discards the dead letters of one topic; see `andyx.DeadLetters`."""

    redrive = _waits(letters.DeadLetters.redrive)
    discard = _waits(letters.DeadLetters.discard)

    def list(
        self, ids: letters.Ids | None = None, *, subscription: str = "", count: int | None = None
    ) -> Iterator[letters.DeadLetter]:
        """Yields the selected dead letters, partition by partition."""
        found = self._inner.list(ids, subscription=subscription, count=count)

        async def step() -> letters.DeadLetter | None:
            return await anext(found, None)

        while (letter := self._thread.wait_for(step())) is not None:
            yield letter


class Scopes(_Face[asking.Scopes]):
    """Manages tenants, products, components, settings and retention; see `andyx.Scopes`."""

    create = _waits(asking.Scopes.create)
    remove = _waits(asking.Scopes.remove)
    list = _waits(asking.Scopes.list)
    describe = _waits(asking.Scopes.describe)
    activate = _waits(asking.Scopes.activate)
    settings = _waits(asking.Scopes.settings)
    set_settings = _waits(asking.Scopes.set_settings)
    retention = _waits(asking.Scopes.retention)
    set_retention = _waits(asking.Scopes.set_retention)
    delete_retention = _waits(asking.Scopes.delete_retention)


class Users(_Face[asking.Users]):
    """Manages users and tokens; see `andyx.Users`."""

    create = _waits(asking.Users.create)
    create_token = _waits(asking.Users.create_token)
    alter = _waits(asking.Users.alter)
    remove = _waits(asking.Users.remove)
    list = _waits(asking.Users.list)
    list_tokens = _waits(asking.Users.list_tokens)


class Admin(_Face[asking.Admin]):
    """Manages topics, subscriptions and the cluster; see `andyx.Admin`."""

    def __init__(self, thread: _Thread, inner: asking.Admin) -> None:
        super().__init__(thread, inner)
        self.scopes = Scopes(thread, inner.scopes)
        """Tenants, products, components, settings and retention."""
        self.users = Users(thread, inner.users)
        """Users and tokens."""

    create_topic = _waits(asking.Admin.create_topic)
    alter_topic = _waits(asking.Admin.alter_topic)
    delete_topic = _waits(asking.Admin.delete_topic)
    purge_topic = _waits(asking.Admin.purge_topic)
    list_topics = _waits(asking.Admin.list_topics)
    describe_topic = _waits(asking.Admin.describe_topic)
    cancel_message = _waits(asking.Admin.cancel_message)
    create_subscription = _waits(asking.Admin.create_subscription)
    alter_subscription = _waits(asking.Admin.alter_subscription)
    pause_subscription = _waits(asking.Admin.pause_subscription)
    resume_subscription = _waits(asking.Admin.resume_subscription)
    delete_subscription = _waits(asking.Admin.delete_subscription)
    list_subscriptions = _waits(asking.Admin.list_subscriptions)
    describe_subscription = _waits(asking.Admin.describe_subscription)
    reset_subscription = _waits(asking.Admin.reset_subscription)
    create_producer = _waits(asking.Admin.create_producer)
    delete_producer = _waits(asking.Admin.delete_producer)
    list_producers = _waits(asking.Admin.list_producers)
    read = _waits(asking.Admin.read)

    def messages(
        self, topic: str, partition: int = 0, start: StartLike = "earliest", *, follow: bool = False
    ) -> Iterator[Message]:
        """Yields the messages of a partition from ``start``, without a subscription.

        Iteration stops at the end of the partition. With ``follow``, it waits for new messages.
        """
        offset = self.lookup_offset(topic, partition, start).offset
        while True:
            found = self.read(topic, partition, offset, max_wait_ms=10_000 if follow else 0)
            yield from found.messages
            offset = found.next_offset
            if not follow and offset >= found.committed_offset:
                return

    lookup_offset = _waits(asking.Admin.lookup_offset)
    node_status = _waits(asking.Admin.node_status)
    cluster_status = _waits(asking.Admin.cluster_status)
    node_remove = _waits(asking.Admin.node_remove)
    node_drain = _waits(asking.Admin.node_drain)
    balance_pause = _waits(asking.Admin.balance_pause)
    safe_to_stop = _waits(asking.Admin.safe_to_stop)
    metadata_backup = _waits(asking.Admin.metadata_backup)
    partition_move = _waits(asking.Admin.partition_move)
    partition_elect = _waits(asking.Admin.partition_elect)


# ---- The client ----


def _open[Face: _Face[Any]](
    kind: type[Face],
    open_inner: Callable[[], tuple[_Thread, Any]],
    is_open: Callable[[Any], bool] = lambda _: True,
) -> Face:
    """Opens an object. If the fork server opens it, each of its children opens it again."""
    thread, inner = open_inner()
    face = kind(thread, inner)

    # This closure keeps the inherited objects, so that no finalizer touches the parent's sockets.
    def open_again(inherited: Face) -> None:
        if inherited._thread is thread and thread.is_inherited and is_open(inner):
            kind.__init__(inherited, *open_inner())

    process.call_in_children_of_fork_server(face, open_again)
    return face


def _opens[**P, T: _Face[Any]](
    method: Callable[Concatenate[clients.Client, P], Opening[Any]], face: type[T]
) -> Callable[Concatenate[Any, P], T]:
    @functools.wraps(method)
    def call(self: Any, /, *args: P.args, **kwargs: P.kwargs) -> T:
        async def open_it() -> Any:
            return await method(self._inner, *args, **kwargs)

        parts = self._inner._parts
        return _open(
            face, lambda: (self._thread, self._thread.wait_for(open_it())), parts.__contains__
        )

    return call


class Client(_Face[clients.Client]):
    """A connection to a cluster, returned by `connect`; see `andyx.Client`. It is thread-safe."""

    def __init__(self, thread: _Thread, inner: clients.Client) -> None:
        super().__init__(thread, inner)
        self.admin = Admin(thread, inner.admin)
        """Manages topics, subscriptions and the cluster, and reads without a subscription."""
        process.untrack(inner)
        process.track(self)

    producer = _opens(clients.Client.producer, Producer)
    subscribe = _opens(clients.Client.subscribe, Consumer)

    def work(
        self,
        topic: str,
        subscription: str,
        handler: Callable[[Job], object],
        *,
        concurrency: int = 1,
        time_limit_ms: Span = 3_600_000,
        shutdown_timeout_ms: Span = 25_000,
        key_ordered: bool = False,
        stop: Stop | None = None,
        name: str = "",
        ack_timeout_ms: Span = 0,
        max_deliveries: int = 0,
    ) -> None:
        """Calls ``handler`` for each job of a queue, until the worker is stopped.

        The handler must be a plain function, and runs on one of ``concurrency`` threads. See
        `andyx.Client.work` for the arguments and errors.
        """
        inner = self._inner
        call = WorkCall(
            inner._queue_options(
                topic, subscription, key_ordered, name, ack_timeout_ms, max_deliveries
            ),
            Handlers(handler, None),
            WorkOptions.of(concurrency, time_limit_ms, shutdown_timeout_ms, stop),
        )

        async def start() -> None:
            inner._check_open()
            inner._add_work_call(call)
            call.start(inner._cluster)

        call.wait(lambda: self._thread.wait_for(start()))

    def dead_letters(self, topic: str) -> DeadLetters:
        """Returns the dead letters of a topic. Pass the source topic, not its dead-letter topic."""
        return _open(DeadLetters, lambda: (self._thread, self._inner.dead_letters(topic)))

    def keys(self, topic: str) -> Keys:
        """Returns the keys of a topic. It sends no request, and the result needs no closing."""
        return _open(Keys, lambda: (self._thread, self._inner.keys(topic)))

    def close(self) -> None:
        """Closes the client without flushing and stops its thread. Further calls have no effect."""
        process.untrack(self)
        if not self._thread.is_inherited and not self._thread.loop.is_closed():
            self._thread.wait_for(self._inner.close())
            self._thread.end()

    def _is_orphaned(self) -> bool:
        return self._thread.loop.is_closed()

    def _after_fork(self) -> None:
        self._thread.is_inherited = True
        self._inner._after_fork()

    def _at_exit(self, seconds: float) -> None:
        try:
            self._thread.wait_for(_close_parts(self._inner, seconds), seconds + 1)
            self.close()
        except Exception as reason:
            _log.warning("could not close a client when the program exited: %r", reason)

    def __enter__(self) -> Client:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        failure: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        self.close()


async def _close_parts(client: clients.Client, seconds: float) -> None:
    """Flushes and closes producers and consumers, and says what the program has forgotten."""
    parts = tuple(client._parts)
    failed_before = [_failed(part) for part in parts]
    closing = [start_attempt(part.close()) for part in parts]
    if closing:
        await asyncio.wait(closing, timeout=seconds)
    for part, before, task in zip(parts, failed_before, closing):
        reason: object = f"the server did not respond within {seconds:.0f} s"
        if task.done():
            reason = task.exception()
        else:
            task.cancel()
            await part.abandon(closed("client"))
        what = "producer" if isinstance(part, producers.Producer) else "consumer"
        told = f"the program exited without closing its {what} for {part.topic}"
        lost = _failed(part) - before
        if lost:
            told += f"; {counted(lost, 'message')} may not be stored"
        told += f": {reason}" if reason else ""
        _log.warning("%s. Use `with`, or call close()", told.removesuffix("."))


def _failed(part: producers.Producer | consumers.Consumer) -> int:
    return part.stats.messages_failed if isinstance(part, producers.Producer) else 0


def _connects[**P](function: Callable[P, Opening[clients.Client]]) -> Callable[P, Client]:
    @functools.wraps(function)
    def connect(*args: P.args, **kwargs: P.kwargs) -> Client:
        async def open_it() -> clients.Client:
            return await function(*args, **kwargs)

        def start() -> tuple[_Thread, clients.Client]:
            thread = _Thread()
            try:
                return thread, thread.wait_for(open_it())
            except BaseException:
                thread.end()
                raise

        return _open(Client, start)

    return connect


connect = _connects(clients.connect)
"""Connects to Andy X: ``with andyx.blocking.connect("HOST:6540") as client``."""

__all__ = [
    "Admin",
    "Client",
    "Consumer",
    "DeadLetters",
    "KeyWatch",
    "Keys",
    "Producer",
    "Scopes",
    "Sent",
    "Users",
    "connect",
]
