"""Values that producers, consumers and administration share."""

from __future__ import annotations

import datetime
from collections.abc import Iterable, Mapping, Sequence
from enum import IntEnum
from typing import TYPE_CHECKING, Any, Literal, NamedTuple, Self

from .carrier import HeaderCarrier
from .checks import MOST_TIME_US, microseconds, whole
from .delays import Delay, checked_delay
from .errors import Error


class Words(IntEnum):
    """An enumeration whose members can also be specified by their lowercase names."""

    @classmethod
    def of(cls, value: Self | str | int) -> Self:
        """Returns the member for ``value``, or raises ``bad_argument``."""
        try:
            return cls[value.upper()] if isinstance(value, str) else cls(value)
        except KeyError, ValueError:
            words = ", ".join(repr(one.word) for one in cls)
            raise Error("bad_argument", f"{value!r} is not one of {words}") from None

    @property
    def word(self) -> str:
        """The lowercase name of the member."""
        return self.name.lower()


class Acks(Words):
    """When the server acknowledges a message. A topic's min-acks setting can raise the level."""

    NONE = 0
    """When the server has received the message, which can still be lost."""
    MAIN = 1
    """When the message is durable on the partition's main (leader). A failover can discard it."""
    QUORUM = 2
    """When the message is durable on every in-sync replica. This is the default."""


class Compression(Words):
    """The compression algorithm for a producer's batches."""

    NONE = 0
    LZ4 = 1
    ZSTD = 2


class ProducerInstance(Words):
    """How many producers with the same name can be open at a time."""

    MULTIPLE = 0
    """Any number of instances."""
    SINGLE = 1
    """One instance, which fences the earlier ones."""


class SubscriptionType(Words):
    """How a subscription distributes messages among its consumers."""

    UNIQUE = 0
    """One consumer at a time receives all partitions."""
    FAILOVER = 1
    """Each partition has one active consumer, and the others stand by."""
    SHARED = 2
    """All consumers share all partitions, and each message goes to one of them."""
    QUEUE = 3
    """A work queue: a shared, nonresilient subscription that by default has an ack timeout, retries
    with back-off and a delivery limit. Its prefetch adapts to the speed of each consumer.
    """


class SubscriptionMode(Words):
    """How many messages a subscription keeps in flight."""

    RESILIENT = 0
    """One per partition. The next message is delivered after the previous one is acknowledged."""
    NONRESILIENT = 1
    """As many as the consumer's prefetch limits allow."""


class AnswerKind(Words):
    """A consumer's response to a message."""

    ACKNOWLEDGE = 0
    """The message was processed."""
    SKIP = 1
    """The message is acknowledged and counted as skipped."""
    UNACKNOWLEDGE = 2
    """The message must be redelivered. This counts as a failed delivery."""
    EXTEND = 3
    """The message is still being processed, and its ack timeout restarts."""
    GIVE_BACK = 4
    """The message was not processed and must be redelivered. This does not count as a failure."""
    DEAD_LETTER = 5
    """The message moves to the dead-letter topic without further retries."""
    EXPIRED = 6
    """The message expired before you received it. Only the client gives this answer."""


class StartKind(Words):
    """The kind of position that a `Start` describes."""

    EARLIEST = 0
    LATEST = 1
    OFFSET = 2
    TIME = 3


class Start(NamedTuple):
    """A position in a topic.

    Arguments that take a position also accept ``"earliest"``, ``"latest"`` or a `datetime`, which
    selects the first message appended at or after that time.
    """

    kind: StartKind
    value: int = 0

    @classmethod
    def earliest(cls) -> Start:
        """Returns the position of the oldest stored message."""
        return cls(StartKind.EARLIEST)

    @classmethod
    def latest(cls) -> Start:
        """Returns the position after the newest message."""
        return cls(StartKind.LATEST)

    @classmethod
    def offset(cls, offset: int) -> Start:
        """Returns the position of this offset in each partition."""
        return cls(StartKind.OFFSET, offset)

    @classmethod
    def time(cls, at: datetime.datetime | int) -> Start:
        """Returns the position of the first message appended at or after a time.

        ``at`` is a datetime, or microseconds since the Unix epoch.
        """
        return cls(StartKind.TIME, microseconds("the time", at))

    @classmethod
    def of(cls, value: StartLike) -> Start:
        """Converts ``value`` to a position, or raises ``bad_argument``."""
        if isinstance(value, Start):
            return value._replace(value=whole("the position", value.value, 0, MOST_TIME_US))
        if isinstance(value, datetime.datetime):
            return cls.time(value)
        if value == "earliest":
            return cls.earliest()
        if value == "latest":
            return cls.latest()
        raise Error(
            "bad_argument",
            f"{value!r} is not a position; use 'earliest', 'latest', a datetime, "
            "Start.offset() or Start.time()",
        )


# A member, or its word.
AcksLike = Acks | Literal["none", "main", "quorum"]
AnswerKindLike = (
    AnswerKind
    | Literal["acknowledge", "skip", "unacknowledge", "extend", "give_back", "dead_letter"]
)
CompressionLike = Compression | Literal["none", "lz4", "zstd"]
ProducerInstanceLike = ProducerInstance | Literal["multiple", "single"]
StartLike = Start | Literal["earliest", "latest"] | datetime.datetime
SubscriptionModeLike = SubscriptionMode | Literal["resilient", "nonresilient"]
SubscriptionTypeLike = SubscriptionType | Literal["unique", "failover", "shared", "queue"]


Time = float | datetime.datetime
"""A time in microseconds since the Unix epoch, or a datetime."""

DeliveryTime = Time | Delay
"""A time, or the delay that `OutMessage.delayed` has set."""

Header = tuple[str, bytes]
Headers = Mapping[str, bytes] | Iterable[Header] | HeaderCarrier


class _Null(bytes):
    __slots__ = ()

    def __repr__(self) -> str:
        return "andyx.NULL"

    def __reduce__(self) -> str:
        return "NULL"  # so that copying and pickling return the same object


NULL: bytes = _Null()
"""A null payload or header value, as Kafka has them. Test for it with ``is``.

It equals ``b""``, so code that does not test for it treats it as empty.
"""


def quickly_made(fields: Any) -> Any:
    """A class with the fields of a named tuple, made of a tuple of its values.

    Without the constructor of a named tuple, which is written in Python, that takes half the time.
    """
    getters = {name: vars(fields)[name] for name in fields._fields}
    methods = {name: vars(fields)[name] for name in ("_fields", "_asdict", "_make", "_replace")}
    more = {"__slots__": (), "__match_args__": fields._fields}
    return type("Base", (tuple,), {**more, **methods, **getters})


class _MessageFields(NamedTuple):
    partition: int
    offset: int
    """The position in the partition, counted from 0."""
    payload: bytes
    """A null payload is `NULL`, as is a null header value."""
    key: bytes | None = None
    headers: Sequence[Header] = ()
    """The (name, value) pairs in the order in which they were sent. Names can repeat."""
    time_us: int = 0
    """The producer's timestamp, in microseconds since the Unix epoch."""
    append_time_us: int = 0
    """When the server appended the message, by the server's clock."""
    deliver_at_us: int = 0
    """The earliest delivery time, or 0 if the message was not delayed."""
    delivery_count: int = 1
    """1 plus the number of failed deliveries."""
    first_delivered_us: int = 0
    """For a redelivered message, the server's time of the first delivery; otherwise 0."""


if TYPE_CHECKING:
    _MessageBase = _MessageFields
else:
    _MessageBase = quickly_made(_MessageFields)


class Message(_MessageBase):
    """A received message. It behaves like a named tuple.

    Its fields are partition, offset, payload, key, headers, time_us (the producer's timestamp),
    append_time_us (the server's timestamp), deliver_at_us, delivery_count (1 plus the number of
    failed deliveries) and first_delivered_us (0 unless redelivered).
    """

    __slots__ = ()

    @classmethod
    def of(cls, *values: Any, **named: Any) -> Message:
        """Creates a message from field values, for example to test your message handlers."""
        made: Message = _new_message(_MessageFields(*values, **named))
        return made

    def header(self, name: str, default: Any = None) -> Any:
        """Returns the value of the first header with this name, or ``default``."""
        return next((value for key, value in self.headers if key == name), default)

    def __repr__(self) -> str:
        return repr(_MessageFields(*self)).replace("_MessageFields", "Message", 1)


_new_message: Any = Message


class _DeliveredFields(NamedTuple):
    partition: int
    offset: int | None
    """None with ``acks="none"``, or for a retried batch whose offset is no longer known."""
    append_time_us: int = 0
    copies: int = 0
    """The number of replicas that are known to hold the message, or 0 if unknown."""
    duplicate: bool = False
    """Whether the message id was already stored. If so, ``offset`` is that of the original."""


if TYPE_CHECKING:
    _DeliveredBase = _DeliveredFields
else:
    _DeliveredBase = quickly_made(_DeliveredFields)


class Delivered(_DeliveredBase):
    """The location of a stored message. It behaves like a named tuple.

    Its fields are partition, offset (None if unknown, as with ``acks="none"``), append_time_us,
    copies (the replicas known to hold it) and duplicate (its message id was already stored).
    """

    __slots__ = ()

    @classmethod
    def of(cls, *values: Any, **named: Any) -> Delivered:
        """Creates an instance from field values."""
        made: Delivered = _new_delivered(_DeliveredFields(*values, **named))
        return made

    def __repr__(self) -> str:
        return repr(_DeliveredFields(*self)).replace("_DeliveredFields", "Delivered", 1)


_new_delivered: Any = Delivered


class OutMessage(NamedTuple):
    """A message to send with `Producer.send_many`. The other send methods take the same fields."""

    payload: bytes
    key: bytes | None = None
    """Messages with the same key go to the same partition, in order."""
    headers: Headers | None = None
    """A mapping from names to bytes, or a sequence of pairs if names repeat."""
    time_us: Time = 0
    """The timestamp, as a datetime or in microseconds since the Unix epoch. 0 means now."""
    deliver_at_us: DeliveryTime = 0
    """The earliest delivery time, at most 366 days ahead. 0 means no delay.

    To specify a duration instead, use `delayed`, or ``delay_ms`` of a send method.
    """
    message_id: bytes | str | None = None
    """The server stores each id only once within the topic's deduplication window.

    If the topic has no window, the id is ignored and the client logs a warning.
    """
    partition: int | None = None
    """The target partition. By default it is chosen by key, or round-robin if there is no key."""
    ttl_ms: float | datetime.timedelta = 0
    """Subscriptions skip the message after this time, counted from when it is sent or due.

    It replaces the header ``andyx-expires``. 0 means no TTL.
    """

    def delayed(self, delay_ms: float | datetime.timedelta) -> OutMessage:
        """Returns a copy that is delivered this long after it is sent.

        Raises ``bad_argument`` if the delay is negative, or if ``deliver_at_us`` is set too.
        """
        return self._replace(deliver_at_us=checked_delay(self.deliver_at_us, delay_ms))
