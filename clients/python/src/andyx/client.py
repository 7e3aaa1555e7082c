"""The connection of a program to Andy X."""

from __future__ import annotations

import dataclasses
import logging
import ssl
from collections.abc import Callable, Sequence
from types import TracebackType

from . import auth, checks, process
from .admin import Admin
from .cluster import Cluster, ClusterOptions
from .connection import Address, ConnectionOptions, Slowed
from .consumer import Consumer, ConsumerOptions
from .errors import Error, closed, counted
from .opening import Opening
from .out_batch import BatchOutcome
from .producer import Producer, ProducerOptions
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

_log = logging.getLogger("andyx")


@dataclasses.dataclass
class Tls:
    """Encrypted connections, to nodes that have a certificate. Files are PEM."""

    ca_file: str = ""
    """Who signs the nodes' certificates; empty: the system's."""
    certificate_file: str = ""
    """The client's own, where nodes want to see one, with its key."""
    key_file: str = ""
    verify: bool = True
    """False: takes whoever answers for the node; for tests."""

    def context(self) -> ssl.SSLContext:
        """As the standard library has it."""
        try:
            context = ssl.create_default_context(cafile=self.ca_file or None)
            if self.certificate_file:
                context.load_cert_chain(self.certificate_file, self.key_file or None)
        except (OSError, ssl.SSLError) as reason:
            named = self.certificate_file or self.ca_file
            raise Error("bad_argument", f"{named} cannot be used: {reason}") from None
        if not self.verify:
            context.check_hostname = False
            context.verify_mode = ssl.CERT_NONE
        return context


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
    """Connects to Andy X: ``async with andyx.connect("HOST:6540") as client``, or ``await``.

    Args:
        servers: HOST:PORT, or several, as a sequence or separated by commas; any that answers will
            do. The other nodes of the cluster are learned from it, and each can take its place.
            DATA_DIR/admin.sock of a node on this machine: its owner may do everything there.
        name: Shown by the server.
        cluster_id: Refuses every other cluster; empty: all but that of the first connection.
        connect_timeout_ms: Of this call, over all servers.
        request_timeout_ms: Of one call, reconnects and redirects included.
        ping_timeout_ms: A node that has something to answer and sends nothing for so long, pings in
            vain, is lost: what it was asked goes to another one where that is safe.
        doubt_ms: Before that, after so long, others are asked whether its partitions have moved.
        backoff_min_ms: Of the pause after a failure; doubles with each, with jitter.
        backoff_max_ms: The longest pause.
        front_door: Only ``servers`` can be reached, not the nodes that they name: everything goes
            through the one that answers, which passes it on (a balancer, or any node).
        tls: True, `Tls` with the names of files, or an `ssl.SSLContext` of your own.
        user: Who speaks, where servers ask for it, with its password. That does not travel.
        password: See ``user``.
        password_file: In place of ``password``; read again for each connection.
        token: In place of a user: KEY:SECRET as it was shown when it was made, or that of an
            identity provider (a JWT), which is sent with TLS only.
        token_file: A file with one, read again for each connection.
        on_slowed: Called about twice a second while a quota makes this client wait.

    Raises:
        Unavailable: No server answers.
        Unauthorized: The user or token is not taken, or TLS is needed.
        Error: ``bad_argument``, ``wrong_cluster``, ``unsupported_version``.
    """
    texts = [servers] if isinstance(servers, str) else list(servers)
    addresses = [Address.parse(part.strip()) for text in texts for part in text.split(",")]
    if not addresses:
        raise Error("bad_argument", "no server is named")
    speaks = {
        "user": user,
        "password": password,
        "password_file": password_file,
        "token": token,
        "token_file": token_file,
    }
    for argument, value in speaks.items():
        if not isinstance(value, str):
            raise Error("bad_argument", f"{argument} must be a text, not {type(value).__name__}")
    if tls is True:
        tls = Tls()
    if isinstance(tls, Tls):
        tls = tls.context()
    if tls:
        tls.set_alpn_protocols(["andyx"])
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
            tls=tls or None,
            credentials=auth.reader_of(user, password, password_file, token, token_file),
            on_slowed=on_slowed,
        ),
        request_timeout_ms,
        backoff_min_ms,
        backoff_max_ms,
    )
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
    """Made by `connect`. Producers, consumers and administration share its connections.

    Lost connections come back by themselves. To be used on the event loop that it was made on.
    """

    def __init__(self, options: ClusterOptions) -> None:
        self._options = options
        self._cluster = Cluster(options)
        self.admin = Admin(self._cluster)
        """Topics, subscriptions, settings, the cluster; and reading without a subscription."""
        self._parts: set[Producer | Consumer] = set()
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
        linger_ms: float = 2,
        batch_bytes: int = 64 * 1024,
        max_in_flight_batches: int = 10,
        buffer_bytes: int = 32 * 1024 * 1024,
        delivery_timeout_ms: int = 30_000,
        idempotent: bool = True,
        on_batch: Callable[[BatchOutcome], object] | None = None,
    ) -> Opening[Producer]:
        """Opens a producer: ``async with client.producer("orders") as producer``, or ``await``.

        The server creates the topic where its settings allow that.

        Args:
            topic: ``andyx://tenant/product/component/topic``, or a bare name.
            name: Empty: anonymous. With one the topic keeps a record of the producer.
            instance: Of a producer with a name: ``"multiple"`` at a time, or a ``"single"`` one.
            session: Of a producer with a name: who says the same session again takes its own place.
                0: a random one.
            acks: When a message counts as stored: ``"main"``, ``"quorum"``, or ``"none"``.
            compression: ``"none"``, ``"lz4"`` or ``"zstd"``.
            linger_ms: How long a batch waits for more messages that nobody waits for.
            batch_bytes: A batch of this size is sent at once.
            max_in_flight_batches: For each partition, 1 to 10.
            buffer_bytes: Not yet answered; over it `Producer.send` waits.
            delivery_timeout_ms: Messages fail after so long without any progress of the partition.
            idempotent: False: after a lost connection messages fail as maybe stored.
            on_batch: Called with each answered batch, on the event loop; must not block.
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
        type: SubscriptionTypeLike = SubscriptionType.UNIQUE,
        mode: SubscriptionModeLike = SubscriptionMode.RESILIENT,
        start: StartLike = "latest",
        create: bool = True,
        key_ordered: bool = False,
        priority: int = 0,
        take_over: bool = False,
        ack_timeout_ms: int = 0,
        max_deliveries: int = 0,
        credit_bytes: int = 16 * 1024 * 1024,
        credit_messages: int = 1_000_000,
        answer_timeout_ms: int = 30_000,
        on_assigned: Callable[[list[int]], object] | None = None,
    ) -> Opening[Consumer]:
        """Attaches to a subscription: ``async with client.subscribe("orders", "billing")``.

        Args:
            topic: ``andyx://tenant/product/component/topic``, or a bare name.
            subscription: Its name.
            name: Of this consumer, unique among those attached; empty: a random one.
            type: ``"unique"``, ``"failover"`` or ``"shared"``: see `SubscriptionType`.
            mode: ``"resilient"``: one message of each partition at a time; ``"nonresilient"``: as
                many as the credit allows, which is much faster.
            start: Where a subscription begins that this call creates: ``"earliest"``,
                ``"latest"``, a datetime, or a `Start`.
            create: Whether a missing one is created; else that is ``unknown_subscription``.
            key_ordered: Of a shared one: messages of one key stay in order.
            priority: Of a failover one: partitions go to the highest.
            take_over: Detaches who is in the way: the consumer of a unique subscription, or the one
                of the same name.
            ack_timeout_ms: Unanswered for so long since the application got it, a message is
                delivered again; 0: never.
            max_deliveries: A message that failed so often goes to the dead-letter topic; 0: never.
            credit_bytes: Received and not yet taken, over all partitions.
            credit_messages: The same in messages.
            answer_timeout_ms: Of `Consumer.flush_answers`, without any progress.
            on_assigned: Called with the partitions that this consumer has from now on, at first and
                after each change; must not block.

        Raises:
            Busy: Another consumer is attached to the unique subscription, or has this name.
            NotFound: There is no such topic, or no such subscription and ``create`` is false.
        """
        timing = self._options
        options = ConsumerOptions(
            topic=topic,
            subscription=subscription,
            name=name,
            type=SubscriptionType.of(type),
            mode=SubscriptionMode.of(mode),
            start=Start.of(start),
            create=create,
            key_ordered=key_ordered,
            priority=priority,
            take_over=take_over,
            ack_timeout_ms=ack_timeout_ms,
            max_deliveries=max_deliveries,
            credit_bytes=credit_bytes,
            credit_messages=credit_messages,
            answer_timeout_ms=answer_timeout_ms,
            on_assigned=on_assigned,
            backoff_min_ms=timing.backoff_min_ms,
            backoff_max_ms=timing.backoff_max_ms,
            request_timeout_ms=timing.request_timeout_ms,
        )
        return Opening(self._open_consumer(options))

    async def _open_consumer(self, options: ConsumerOptions) -> Consumer:
        self._check_open()
        consumer = Consumer(self._cluster, options)
        self._parts.add(consumer)
        consumer.on_end = lambda: self._parts.discard(consumer)
        try:
            await consumer.open()
        except BaseException:
            await consumer.abandon(closed("consumer"))
            raise
        return consumer

    def _check_open(self) -> None:
        self._cluster.check_loop()
        if self._closed:
            raise closed("client")

    async def close(self) -> None:
        """Ends everything at once, without flushing: close producers and consumers before.

        Idempotent. No task and no socket is left behind.
        """
        if self._cluster.is_inherited:
            return
        process.untrack(self)
        self._closed = True
        reason = closed("client")
        for part in tuple(self._parts):
            await part.abandon(reason)
        await self._cluster.close()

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
