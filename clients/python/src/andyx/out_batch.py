"""A batch on its way to the server, from its first message to the outcome of each."""

from __future__ import annotations

import asyncio
import dataclasses
import time
from collections.abc import Callable, Generator, Iterator, Sequence
from itertools import repeat
from typing import TYPE_CHECKING, Any, NamedTuple

from .batch import Extras
from .errors import Error, send_error
from .send_window import Flight
from .tasks import call_back
from .values import Delivered, quickly_made

NO_OFFSET = 2**64 - 1

QUEUED, IN_FLIGHT, DONE = range(3)

_make_delivered: Any = Delivered  # of its values, in order


@dataclasses.dataclass(frozen=True)
class BatchOutcome:
    """The outcome of one batch. Handling it is cheaper than handling each message."""

    partition: int
    count: int
    """The number of messages in the batch."""
    size_bytes: int
    base_offset: int | None
    """The offset of the first message, or None if it is unknown; see `Delivered`."""
    append_time_us: int
    copies: int
    error: Error | None
    """Why the batch failed, or None if it was stored."""


class OutBatch:
    """Messages of one partition. Filled by the producer, sealed, and answered as one."""

    __slots__ = (
        "_odd",
        "_ranks",
        "_seen",
        "append_time_us",
        "base_offset",
        "callbacks",
        "charged_bytes",
        "copies",
        "count",
        "data",
        "error",
        "extras",
        "flight",
        "maybe_stored",
        "opened_us",
        "partition",
        "payloads",
        "sent_before",
        "sequence",
        "state",
        "total",
        "urgent",
        "waiters",
    )

    def __init__(self, partition: int) -> None:
        self.partition = partition
        self.payloads: list[bytes] = []
        self.extras: dict[int, Extras] = {}
        self.charged_bytes = 0
        self.opened_us = time.time_ns() // 1000  # the time of messages that have none
        self.urgent = False  # somebody waits for it
        self.total = 0  # of messages, once it is sealed
        self.count = 0  # of those that are still in it
        self.data = bytearray()

        self.flight: Flight | None = None  # in the producer's window
        self.state = QUEUED
        self.sequence = -1  # none yet
        self.sent_before = False
        self.maybe_stored = False

        self.error: Error | None = None
        self.base_offset = NO_OFFSET
        self.append_time_us = 0
        self.copies = 0
        # Messages that were refused or known alone, and where the others are since then.
        self._odd: dict[int, Delivered | Error | int] = {}
        self._ranks: dict[int, int] | None = None

        self._seen: set[int] = set()  # messages whose outcome somebody has asked for
        self.waiters: list[asyncio.Future[None]] = []
        self.callbacks: list[Callable[[], object]] = []

    # ---- Without some of its messages ----

    def remove(self, outcomes: dict[int, Delivered | Error]) -> None:
        """These, by their place in the batch as it was sent, have their outcome already."""
        ranks = self._ranks or {i: i for i in range(len(self.payloads))}
        first_of: dict[int, int] = {}  # message id -> the message that has it
        left = []
        for original, rank in ranks.items():
            id_hash = self.extras[original].message_id_hash if original in self.extras else 0
            if rank not in outcomes:
                left.append(original)
                if id_hash:
                    first_of.setdefault(id_hash, original)
                continue
            outcome = outcomes[rank]
            repeats = isinstance(outcome, Delivered) and outcome.offset == NO_OFFSET
            if repeats and id_hash in first_of:
                self._odd[original] = first_of[id_hash]
            elif repeats:
                self._odd[original] = Delivered.of(self.partition, None, duplicate=True)
            else:
                self._odd[original] = outcome
        self._ranks = {original: rank for rank, original in enumerate(left)}
        self.count = len(left)

    def left(self) -> tuple[list[bytes], dict[int, Extras]]:
        """What is to be encoded now."""
        if self._ranks is None:
            return self.payloads, self.extras
        payloads = [self.payloads[original] for original in self._ranks]
        found = ((rank, self.extras.get(original)) for original, rank in self._ranks.items())
        return payloads, {rank: extras for rank, extras in found if extras is not None}

    def sizes(self) -> list[int]:
        """How long the messages are that are still in it: keys, headers and payloads."""
        payloads, extras = self.left()
        sizes = [len(payload) for payload in payloads]
        for i, one in extras.items():
            sizes[i] += one.size_bytes()
        return sizes

    # ---- The end ----

    @property
    def is_sealed(self) -> bool:
        """Whether nothing is added any more."""
        return self.total > 0

    @property
    def is_done(self) -> bool:
        """Whether the outcome is known."""
        return self.state == DONE

    @property
    def has_failures(self) -> bool:
        """Of any message."""
        return self.error is not None or bool(self._odd)

    def seal(self) -> None:
        """Nothing is added any more."""
        self.total = self.count = len(self.payloads)

    async def wait(self) -> None:
        """Until the outcome is known. Who is cancelled here cancels nobody else."""
        if self.state != DONE:
            waiter: asyncio.Future[None] = asyncio.get_running_loop().create_future()
            self.waiters.append(waiter)
            await waiter

    def as_outcome(self, size_bytes: int) -> BatchOutcome:
        """For those who look at whole batches."""
        offset = None if self.base_offset == NO_OFFSET else self.base_offset
        return BatchOutcome(
            self.partition,
            self.count,
            size_bytes,
            offset,
            self.append_time_us,
            self.copies,
            self.error,
        )

    def resolve(self) -> None:
        """It is stored, or ``error`` says why not."""
        self.state = DONE
        self.data = bytearray()
        self.payloads = []
        self.extras = {}
        if self.error is not None and self.waiters:
            self.error.__traceback__ = None
        waiters, self.waiters = self.waiters, []
        for waiter in waiters:
            if not waiter.done():
                waiter.set_result(None)
        callbacks, self.callbacks = self.callbacks, []
        for callback in callbacks:
            call_back(callback)

    def failure(self) -> Error | None:
        """An error that nobody has asked for."""
        if self.error is not None and len(self._seen) < self.total:
            return self.error
        for original, outcome in self._odd.items():
            if isinstance(outcome, Error) and original not in self._seen:
                return outcome
        return None

    def outcome(self, index: int) -> Delivered:
        """Of one message, by its place when it was added; raises what it failed with."""
        if self.error is None and not self._odd and self.base_offset != NO_OFFSET:
            values = (
                self.partition, self.base_offset + index, self.append_time_us, self.copies, False
            )  # fmt: skip
            made: Delivered = _make_delivered(values)
            return made
        self._seen.add(index)
        found = self._odd.get(index)
        if isinstance(found, int):  # it repeats another one of this batch
            return Delivered.of(*self.outcome(found)[:4], True)
        if isinstance(found, Error):
            raise _copy(found)
        if found is not None:
            return found
        if self.error is not None:
            raise _copy(self.error)
        rank = index if self._ranks is None else self._ranks[index]
        offset = None if self.base_offset == NO_OFFSET else self.base_offset + rank
        return Delivered.of(self.partition, offset, self.append_time_us, self.copies)

    def outcomes(self, first: int, count: int) -> list[Any]:
        """Of ``count`` messages from ``first`` on; errors among them are returned."""
        if self.error is None and not self._odd and self.base_offset != NO_OFFSET:
            begin = self.base_offset + first
            rows = zip(
                repeat(self.partition),
                range(begin, begin + count),
                repeat(self.append_time_us),
                repeat(self.copies),
                repeat(False),
            )
            return list(map(_make_delivered, rows))
        found: list[Any] = []
        for index in range(first, first + count):
            try:
                found.append(self.outcome(index))
            except Error as reason:
                found.append(reason)
        return found


def _copy(reason: Error) -> Error:
    """Each message raises an exception of its own: tracebacks would grow together."""
    made = send_error(reason, reason.stored)
    made.__cause__ = reason.__cause__
    return made


class _SentFields(NamedTuple):
    batch: OutBatch
    place: int


if TYPE_CHECKING:
    _SentBase = _SentFields
else:
    _SentBase = quickly_made(_SentFields)


class Sent(_SentBase):
    """A message that `Producer.send_nowait` has accepted. You can ``await`` it for its outcome."""

    __slots__ = ()
    __hash__ = object.__hash__

    def __eq__(self, other: object) -> bool:
        return self is other

    def __await__(self) -> Generator[Any, None, Delivered]:
        batch = self.batch
        if batch.state != DONE:
            # One for each who waits: who is cancelled cancels nobody else.
            waiter: asyncio.Future[None] = asyncio.get_running_loop().create_future()
            batch.waiters.append(waiter)
            batch._seen.add(self.place)
            yield from waiter
        return batch.outcome(self.place)

    def done(self) -> bool:
        """Returns whether the outcome is known."""
        return self.batch.state == DONE

    def result(self) -> Delivered:
        """Returns where the message is stored, or raises `NotStored` or `MaybeStored`.

        Raises `asyncio.InvalidStateError` if the outcome is not known yet.
        """
        if self.batch.state != DONE:
            raise asyncio.InvalidStateError("the outcome of the message is not known yet")
        return self.batch.outcome(self.place)

    def exception(self) -> Error | None:
        """Returns the error, or None if the message was stored. The outcome must be known."""
        try:
            self.result()
        except Error as reason:
            return reason
        return None

    def add_done_callback(self, callback: Callable[[Sent], object]) -> None:
        """Calls ``callback(sent)`` on the event loop when the outcome is known.

        The callback must not block.
        """
        if self.done():
            asyncio.get_running_loop().call_soon(callback, self)
        else:
            self.batch._seen.add(self.place)
            self.batch.callbacks.append(lambda: callback(self))


class Outcomes(Sequence[Any]):
    """Of many messages, in their order. Made when somebody looks: most programs never do."""

    def __init__(self, count: int) -> None:
        self.runs: list[tuple[OutBatch, int, slice]] = []
        """Messages that follow each other in a batch, from which on, and whose they are."""
        self.refused: dict[int, Error] = {}
        """Those that never were in a batch."""
        self._count = count
        self._made: list[Any] | None = None

    def raise_first(self) -> None:
        """Raises the first failure, if there is one."""
        if self.refused or any(batch.has_failures for batch, _, _ in self.runs):
            for outcome in self:
                if isinstance(outcome, Error):
                    raise outcome

    def _all(self) -> list[Any]:
        if self._made is None:
            made: list[Any] = [None] * self._count
            for batch, first, where in self.runs:
                made[where] = batch.outcomes(first, len(range(*where.indices(self._count))))
            for at, reason in self.refused.items():
                made[at] = reason
            self.runs.clear()
            self._made = made
        return self._made

    def __len__(self) -> int:
        return self._count

    def __getitem__(self, index: Any) -> Any:
        return self._all()[index]

    def __iter__(self) -> Iterator[Any]:
        return iter(self._all())

    def __repr__(self) -> str:
        return f"<outcomes of {self._count} messages>"
