"""Connects to Andy X, and creates producers and consumers."""

from __future__ import annotations

import asyncio
import logging
import ssl
from collections.abc import Callable, Sequence
from types import TracebackType
from typing import Any

from . import auth, checks, process
from .admin import Admin
from .cluster import Cluster, ClusterOptions
from .connection import Address, ConnectionOptions, Slowed
from .consumer import Consumer, ConsumerOptions
from .dead_letters import DeadLetters
from .errors import Error, closed, counted
from .handlers import Handlers
from .job import Job
from .keys import Keys
from .opening import Opening
from .out_batch import BatchOutcome
from .producer import Producer, ProducerOptions
from .subscription_settings import Span
from .tls import Tls, context_source
from .values import (
    Acks,
    AcksLike,
    Compression,
    CompressionLike,
    ProducerInstance,
    ProducerInstanceLike,
    Start,
    StartLike,
    SubscriptionMode,
    SubscriptionModeLike,
    SubscriptionType,
    SubscriptionTypeLike,
)
from .work_call import WorkCall
from .worker import Stop, WorkOptions

_log = logging.getLogger("andyx")


def connect(
    servers: str | Sequence[str] = "127.0.0.1:6540",
    *,
    name: str = "andyx-python",
    cluster_id: str = "",
    connect_timeout_ms: int = 5_000,
    request_timeout_ms: int = 30_000,
    ping_timeout_ms: int = 3_000,
    doubt_ms: int = 1_000,
    backoff_min_ms: int = 20,
    backoff_max_ms: int = 1_000,
    front_door: bool = False,
    tls: bool | Tls | ssl.SSLContext = False,
    user: str = "",
    password: str = "",
    password_file: str = "",
    token: str = "",
    token_file: str = "",
    on_slowed: Callable[[Slowed], object] | None = None,
) -> Opening[Client]:
    """Connects to Andy X: ``async with andyx.connect("HOST:6540") as client``.

    In the asyncio API, you can also ``await`` the result and call `Client.close` yourself.

    Args:
        servers: One or more HOST:PORT addresses, as a sequence or separated by commas. The client
            discovers the rest of the cluster from the first server that responds. The path
            DATA_DIR/admin.sock connects to a local node with full admin permissions.
        name: The client name that the server displays.
        cluster_id: Skips servers of any other cluster. If empty, all ``servers`` must belong to
            one cluster: this call waits up to a quarter of ``doubt_ms`` for them, and raises
            ``wrong_cluster`` if they do not.
        connect_timeout_ms: The time limit for this call, across all servers.
        request_timeout_ms: The time limit for one request, including reconnects and redirects.
        ping_timeout_ms: If a node owes a response and sends nothing for this long, even when
            pinged, the client disconnects. It retries requests on another node if that is safe.
        doubt_ms: If a node is silent for this long, the client asks other nodes whether its
            partitions have moved.
        backoff_min_ms: The delay after the first failure. It doubles with each failure, with
            jitter.
        backoff_max_ms: The maximum delay between retries.
        front_door: Sends all requests through ``servers`` as a proxy (a load balancer or any node).
            Use this if the other nodes are not directly reachable.
        tls: True to use the system's CAs, a `Tls` object, or your own `ssl.SSLContext`, which
            the client neither modifies nor reloads.
        user: The user to authenticate as.
        password: The user's password. It is never sent to the server.
        password_file: A file whose first line is the password. It is read for each connection.
        token: A token to use instead of a user: either KEY:SECRET, or a JWT from an identity
            provider. A JWT is sent only over TLS or to the local machine.
        token_file: A file whose first line is the token. It is read for each connection.
        on_slowed: Called about twice per second while a quota throttles this client.

    Raises:
        Unavailable: No server responded in time.
        Unauthorized: The credentials were rejected, or TLS is required or failed.
        Error: The code is ``bad_argument``, ``wrong_cluster`` or ``unsupported_version``.
    """
    texts = [servers] if isinstance(servers, str) else list(servers)
    addresses = [Address.parse(part.strip()) for text in texts for part in text.split(",")]
    if not addresses:
        raise Error(
            "bad_argument", "no server was specified", remedy="Pass at least one HOST:PORT."
        )
    speaks = {
        "user": user,
        "password": password,
        "password_file": password_file,
        "token": token,
        "token_file": token_file,
    }
    for argument, value in speaks.items():
        if not isinstance(value, str):
            raise Error("bad_argument", f"{argument} must be a string, not {type(value).__name__}")
    by_path = any(address.is_path for address in addresses)
    options = ClusterOptions(
        addresses,
        ConnectionOptions(
            name=name,
            cluster_id=cluster_id,
            connect_timeout_ms=connect_timeout_ms,
            ping_timeout_ms=ping_timeout_ms,
            doubt_ms=doubt_ms,
            front_door=front_door or by_path,  # other nodes would ask who speaks
            tls=context_source(tls),
            credentials=auth.reader_of(user, password, password_file, token, token_file),
            on_slowed=on_slowed,
        ),
        request_timeout_ms,
        backoff_min_ms,
        backoff_max_ms,
    )
    if token_file and options.connection.credentials is not None:
        options.has_jwt_file = options.connection.credentials().mechanism == "OAUTHBEARER"
    at_least_one = (1, checks.MOST_MS)
    names = ("connect_timeout_ms", "request_timeout_ms", "ping_timeout_ms", "doubt_ms")
    limits = dict.fromkeys((*names, "backoff_min_ms", "backoff_max_ms"), at_least_one)
    checks.options(options.connection, limits)
    checks.options(options, limits)
    return Opening(_connect(options, options.connection.connect_timeout_ms))


async def _connect(options: ClusterOptions, timeout_ms: int) -> Client:
    client = Client(options)
    try:
        await client._cluster.start(timeout_ms)
    except BaseException:
        await client.close()
        raise
    return client


class Client:
    """A connection to a cluster, returned by `connect`.

    Its producers, consumers and `admin` share its connections, which reconnect automatically. Use a
    client only on the event loop and in the process that created it.
    """

    def __init__(self, options: ClusterOptions) -> None:
        self._options = options
        self._cluster = Cluster(options)
        self.admin = Admin(self._cluster)
        """Manages topics, subscriptions and the cluster, and reads without a subscription."""
        self._parts: set[Producer | Consumer] = set()
        self._work_calls: set[WorkCall] = set()
        self._closed = False
        process.track(self)

    def producer(
        self,
        topic: str,
        *,
        name: str = "",
        instance: ProducerInstanceLike = ProducerInstance.MULTIPLE,
        session: int = 0,
        acks: AcksLike = Acks.QUORUM,
        compression: CompressionLike = Compression.NONE,
        linger_ms: float | None = None,
        batch_bytes: int = 64 * 1024,
        max_in_flight_batches: int = 10,
        buffer_bytes: int = 32 * 1024 * 1024,
        delivery_timeout_ms: int = 30_000,
        idempotent: bool = True,
        on_batch: Callable[[BatchOutcome], object] | None = None,
    ) -> Opening[Producer]:
        """Opens a producer: ``async with client.producer("orders") as producer``.

        The server creates the topic if it does not exist and its settings allow that.

        Args:
            topic: A topic name, or ``andyx://tenant/product/component/topic``.
            name: Registers the producer with the topic under this name. If empty, it is anonymous.
            instance: For a named producer, whether ``"multiple"`` instances or only a ``"single"``
                instance can be open at a time.
            session: For a named producer, an id that lets it replace its own earlier instance. If
                0, a random id is used.
            acks: When the server acknowledges a message: ``"quorum"``, ``"main"`` or ``"none"``.
                See `Acks`.
            compression: ``"none"``, ``"lz4"`` or ``"zstd"``.
            linger_ms: How long a batch from `Producer.send_nowait` waits for more messages. By
                default, it is sent immediately if no batch is in flight, and otherwise when those
                batches are acknowledged or after 2 ms.
            batch_bytes: A batch is sent immediately when it reaches this size.
            max_in_flight_batches: The maximum number of batches in flight per partition, from 1 to
                10.
            buffer_bytes: The limit on unacknowledged data. At the limit, `Producer.send` waits.
            delivery_timeout_ms: Messages fail if their partition makes no progress for this long.
            idempotent: If false, messages in flight on a lost connection fail with `MaybeStored`
                instead of being retried.
            on_batch: Called on the event loop with the outcome of each batch. It must not block.
        """
        timing = self._options
        options = ProducerOptions(
            topic=topic,
            name=name,
            instance=ProducerInstance.of(instance),
            session=session,
            acks=Acks.of(acks),
            compression=Compression.of(compression),
            linger_ms=linger_ms,
            batch_bytes=batch_bytes,
            max_in_flight_batches=max_in_flight_batches,
            buffer_bytes=buffer_bytes,
            delivery_timeout_ms=delivery_timeout_ms,
            idempotent=idempotent,
            on_batch=on_batch,
            backoff_min_ms=timing.backoff_min_ms,
            backoff_max_ms=timing.backoff_max_ms,
            doubt_ms=timing.connection.doubt_ms,
        )
        return Opening(self._open_producer(options))

    async def _open_producer(self, options: ProducerOptions) -> Producer:
        self._check_open()
        producer = Producer(self._cluster, options)
        self._parts.add(producer)
        producer.on_end = lambda: self._parts.discard(producer)
        try:
            await producer.open()
        except BaseException:
            await producer.abandon(closed("producer"))
            raise
        return producer

    def subscribe(
        self,
        topic: str,
        subscription: str,
        *,
        name: str = "",
        type: SubscriptionTypeLike | None = None,
        mode: SubscriptionModeLike | None = None,
        start: StartLike = "latest",
        create: bool = True,
        key_ordered: bool = False,
        priority: int = 0,
        take_over: bool = False,
        ack_timeout_ms: int = 0,
        max_deliveries: int = 0,
        credit_bytes: int = 16 * 1024 * 1024,
        credit_messages: int | None = None,
        max_unconfirmed_acks: int = 4_096,
        delete_after_idle_ms: int = 0,
        wait_for_topic_ms: int = 0,
        answer_timeout_ms: int = 30_000,
        on_assigned: Callable[[list[int]], object] | None = None,
    ) -> Opening[Consumer]:
        """Opens a consumer: ``async with client.subscribe("orders", "billing") as consumer``.

        Args:
            topic: A topic name, or ``andyx://tenant/product/component/topic``.
            subscription: The name of the subscription.
            name: The consumer's name, which must be unique within the subscription. If empty, a
                random name is used.
            type: ``"unique"``, ``"failover"``, ``"shared"`` or ``"queue"``; see `SubscriptionType`.
                If omitted, the consumer adopts the type and key ordering of an existing
                subscription, and a new one is unique.
            mode: ``"resilient"`` hands out a partition's next message after you have answered the
                previous one. ``"nonresilient"`` hands out messages without waiting. If omitted, the
                consumer adopts the mode of an existing subscription, and a new one is resilient
                unless it is a queue.
            start: Where the subscription starts if this call creates it: ``"earliest"``,
                ``"latest"``, a datetime or a `Start`.
            create: Whether to create the subscription if it does not exist.
            key_ordered: In a shared subscription or a queue, delivers each key in order.
            priority: In a failover subscription, the consumers with the highest priority get the
                partitions.
            take_over: Disconnects the current consumer of a unique subscription, or the consumer
                with the same name, instead of raising `Busy`.
            ack_timeout_ms: A message is redelivered if you do not acknowledge it within this time
                after it was handed to you. 0 means the subscription's value.
            max_deliveries: A message moves to the dead-letter topic after this many failed
                deliveries. 0 means the subscription's value.
            credit_bytes: The prefetch limit in bytes, across all partitions.
            credit_messages: The prefetch limit in messages, across all partitions. The default is
                1,000,000, except in a queue, where the prefetch adapts to your speed.
            max_unconfirmed_acks: In a resilient unique or failover subscription, the consumer
                prefetches, and hands out the next message as soon as you have acknowledged the
                previous one, unless this many of the partition's acknowledgements are not durable
                yet. A crash therefore repeats at most this many messages per partition, in order.
                With 0, each message waits until the previous acknowledgement is durable.
                If you leave it at 4,096, a limit of the subscription takes its place.
            delete_after_idle_ms: If this call creates the subscription, it is deleted after this
                long without a consumer. 0 means never.
            wait_for_topic_ms: How long to wait if the topic does not exist. After a wait, the start
                ``"latest"`` means the topic's first message.
            answer_timeout_ms: How long `Consumer.flush_answers` waits without progress.
            on_assigned: Called with this consumer's partitions, initially and after each change. It
                must not block.

        Raises:
            Busy: Another consumer is connected to the unique subscription, or has the same name.
            NotFound: The topic does not exist, or the subscription does not exist and ``create`` is
                false.
        """
        timing = self._options
        options = ConsumerOptions(
            topic=topic,
            subscription=subscription,
            name=name,
            type=None if type is None else SubscriptionType.of(type),
            mode=None if mode is None else SubscriptionMode.of(mode),
            start=Start.of(start),
            create=create,
            key_ordered=key_ordered,
            priority=priority,
            take_over=take_over,
            ack_timeout_ms=ack_timeout_ms,
            max_deliveries=max_deliveries,
            credit_bytes=credit_bytes,
            credit_messages=credit_messages,
            max_unconfirmed_acks=max_unconfirmed_acks,
            answer_timeout_ms=answer_timeout_ms,
            on_assigned=on_assigned,
            delete_after_idle_ms=delete_after_idle_ms,
            wait_for_topic_ms=wait_for_topic_ms,
            backoff_min_ms=timing.backoff_min_ms,
            backoff_max_ms=timing.backoff_max_ms,
            request_timeout_ms=timing.request_timeout_ms,
        )
        return Opening(self._open_consumer(options))

    async def _open_consumer(self, options: ConsumerOptions) -> Consumer:
        self._check_open()
        consumer = Consumer(self._cluster, options)
        self._parts.add(consumer)
        consumer._peers = self._parts
        consumer.on_end = lambda: self._parts.discard(consumer)
        try:
            await consumer.open()
        except BaseException:
            await consumer.abandon(closed("consumer"))
            raise
        return consumer

    async def work(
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

        If the handler returns, its job is acknowledged. If it raises an exception, that is logged,
        and the job is retried after the queue's back-off; see also `Retry` and `Reject`. The call
        extends the locks of running jobs, waits for the topic, and retries through outages. It
        creates a missing queue at the topic's first message.

        The worker has a dedicated thread and connections, so a blocked event loop loses no lock.
        Cancelling the call cancels the handlers without waiting for the shutdown timeout.

        Args:
            topic: A topic name, or ``andyx://tenant/product/component/topic``.
            subscription: The name of the queue.
            handler: Gets a `Job`. A coroutine function runs as a task on your event loop, and a
                plain function runs on a thread.
            concurrency: How many handlers can run at a time, from 1 to 10,000.
            time_limit_ms: After this time, a handler is cancelled, and its job is not extended
                anymore. Its slot stays taken until it returns.
            shutdown_timeout_ms: How long a shutdown waits for the running handlers. It then cancels
                them, waits 3 more seconds, and gives their jobs back.
            key_ordered: Runs the jobs of each key one at a time, in order. If false, the setting of
                an existing queue applies.
            stop: An event of `threading` or `asyncio` that starts the shutdown. Without it, a call
                on the main thread uses SIGTERM and SIGINT, unless your program handles them.
            name: The consumer's name, which must be unique within the queue.
            ack_timeout_ms: How long a job stays locked if this process freezes. 0 means the
                queue's value.
            max_deliveries: A job becomes a dead letter after this many failed deliveries. 0 means
                the queue's value.

        Raises:
            Error: The worker cannot continue, and has cancelled its handlers. For example, the
                topic was deleted, the subscription is not a queue (``subscription_conflict``), or
                the server is too old (``unsupported_version``).
            Unavailable: The server did not confirm the last acknowledgements of the shutdown.
        """
        self._check_open()
        call = WorkCall(
            self._queue_options(
                topic, subscription, key_ordered, name, ack_timeout_ms, max_deliveries
            ),
            Handlers(handler, asyncio.get_running_loop()),
            WorkOptions.of(concurrency, time_limit_ms, shutdown_timeout_ms, stop),
        )
        self._add_work_call(call)
        await call.run_on_thread(self._cluster)

    def _queue_options(
        self,
        topic: str,
        subscription: str,
        key_ordered: bool,
        name: str,
        ack_timeout_ms: Any,
        max_deliveries: int,
    ) -> ConsumerOptions:
        timing = self._options
        return ConsumerOptions(
            topic=topic,
            subscription=subscription,
            name=name,
            type=SubscriptionType.QUEUE,
            mode=None,
            start=Start.earliest(),
            create=True,
            key_ordered=key_ordered,
            priority=0,
            take_over=False,
            ack_timeout_ms=ack_timeout_ms,
            max_deliveries=max_deliveries,
            credit_bytes=16 * 1024 * 1024,
            credit_messages=None,
            max_unconfirmed_acks=0,
            answer_timeout_ms=timing.request_timeout_ms,
            on_assigned=None,
            backoff_min_ms=timing.backoff_min_ms,
            backoff_max_ms=timing.backoff_max_ms,
            request_timeout_ms=timing.request_timeout_ms,
        )

    def _add_work_call(self, call: WorkCall) -> None:
        self._work_calls.add(call)
        call.outcome.add_done_callback(lambda _: self._work_calls.discard(call))

    def dead_letters(self, topic: str) -> DeadLetters:
        """Returns the dead letters of a topic. Pass the source topic, not its dead-letter topic."""
        return DeadLetters(self._cluster, topic)

    def keys(self, topic: str) -> Keys:
        """Returns the keys of a topic. It sends no request, and the result needs no closing."""
        return Keys(self._cluster, topic)

    def _check_open(self) -> None:
        self._cluster.check_loop()
        if self._closed:
            raise closed("client")

    async def close(self) -> None:
        """Closes the client and all its producers and consumers, without flushing them.

        Close producers and consumers first. No task or socket remains afterwards. The call has no
        effect if the client is already closed or was inherited through fork.
        """
        if self._cluster.is_inherited:
            return
        process.untrack(self)
        self._closed = True
        reason = closed("client")
        calls = tuple(self._work_calls)
        for call in calls:
            call.abandon(reason)
        for part in tuple(self._parts):
            await part.abandon(reason)
        await self._cluster.close()
        for call in calls:
            await call.ended()

    def _is_orphaned(self) -> bool:
        return self._cluster._loop.is_closed()

    def _after_fork(self) -> None:
        self._cluster.is_inherited = True
        for part in self._parts:
            part._after_fork()

    def _at_exit(self, seconds: float) -> None:
        """The event loop has stopped, so nothing can be flushed."""
        for part in tuple(self._parts):
            if isinstance(part, Producer):
                stats = part.stats
                pending = stats.messages_sent - stats.messages_acked - stats.messages_failed
                if pending:
                    _log.warning(
                        "the event loop ended before the producer for %s was closed; %s may not "
                        "be stored. Use `async with`, or call close().",
                        part.topic,
                        counted(pending, "message"),
                    )

    async def __aenter__(self) -> Client:
        return self

    async def __aexit__(
        self,
        kind: type[BaseException] | None,
        failure: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        await self.close()
