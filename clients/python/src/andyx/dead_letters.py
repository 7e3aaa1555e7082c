"""Lists, redrives and discards the dead letters of a topic."""

from __future__ import annotations

import dataclasses
import hashlib
import re
from collections.abc import AsyncIterator, Iterable
from typing import NamedTuple

from . import checks
from .admin import Admin
from .cluster import Cluster
from .errors import Error, counted, error
from .frames import RANGE
from .offsets import OffsetSet, Range, count_of, join
from .topics import topic_path
from .values import Message

_LIST, _REDRIVE, _DISCARD = 0, 1, 2  # DeadLetterAction
_MAX_PER_REQUEST = 1_000

Ids = Iterable[tuple[int, int]]
"""`DeadLetterId` objects, or (partition, offset) pairs."""


class DeadLetterId(NamedTuple):
    """The position of a dead letter in the dead-letter topic."""

    partition: int
    offset: int


@dataclasses.dataclass(frozen=True)
class DeadLetter:
    """A message that failed too often, or that a consumer rejected.

    If the message was too large to gain the headers that describe its failure, the fields after
    ``message`` are empty or 0.
    """

    id: DeadLetterId
    message: Message
    subscription: str
    """The subscription in which it failed."""
    reason: str
    """The consumer's reason, or ``"max-deliveries"``."""
    source_partition: int
    source_offset: int
    deliveries: int


class DeadLetters:
    """The dead letters of one topic, returned by `Client.dead_letters`.

    A dead letter is pending until it is redriven or discarded. The methods select the pending ones
    that match all their arguments: ``ids``, the ``subscription`` in which they failed, and at most
    ``count``.
    """

    def __init__(self, cluster: Cluster, topic: str) -> None:
        self._cluster = cluster
        self._admin = Admin(cluster)
        self._topic = topic_path(topic)
        self._dead_topic = dead_letter_topic(self._topic)

    async def list(
        self, ids: Ids | None = None, *, subscription: str = "", count: int | None = None
    ) -> AsyncIterator[DeadLetter]:
        """Yields the selected dead letters, partition by partition.

        If some are corrupt, it yields the others and then raises ``corrupt``.
        """
        corrupt: Error | None = None
        async for partition, pending in self._resolve(_LIST, _checked(ids), subscription, count):
            while pending:
                offset = next(iter(pending))[0]
                try:
                    found = await self._admin.read(self._dead_topic, partition, offset)
                except Error as reason:
                    if reason.go_on_at <= offset:
                        raise
                    corrupt = reason
                    pending.remove(offset, reason.go_on_at - 1)
                    continue
                for message in found.messages:
                    if message.offset in pending:
                        yield _dead_letter(message)
                pending.remove(offset, max(found.next_offset - 1, offset))
        if corrupt is not None:
            raise corrupt

    async def redrive(
        self,
        ids: Ids | None = None,
        *,
        subscription: str = "",
        count: int | None = None,
        only_failed_subscription: bool = False,
    ) -> int:
        """Appends the selected dead letters to their topic again, and returns their number.

        With ``only_failed_subscription``, each message is delivered only to the subscription in
        which it failed. After an error, another call can append a message a second time.

        Raises:
            Busy: Another redrive or discard is running.
            Error: The code is ``offset_out_of_range`` if one of ``ids`` is not a pending dead
                letter. The others have been redriven.
        """
        selected = _checked(ids)
        return await self._handle(_REDRIVE, selected, subscription, count, only_failed_subscription)

    async def discard(self, ids: Ids) -> int:
        """Marks dead letters as handled without redelivering them, and returns their number.

        The errors are those of `redrive`.
        """
        if ids is None:
            raise Error("bad_argument", "discard() requires the ids of the dead letters")
        return await self._handle(_DISCARD, _checked(ids), "", None, False)

    async def _handle(
        self,
        action: int,
        ids: set[DeadLetterId] | None,
        subscription: str,
        count: int | None,
        only_failed: bool,
    ) -> int:
        handled = 0
        missing = set(ids or ())
        async for partition, done in self._resolve(action, ids, subscription, count, only_failed):
            handled += count_of(done)
            if missing:
                missing -= {(partition, at) for a, b in done for at in range(a, b + 1)}
        if missing and handled != count:
            partition, offset = min(missing)
            raise error(
                "offset_out_of_range",
                f"{self._topic} has no pending dead letter {partition}:{offset}; "
                f"this call handled {counted(handled, 'dead letter')}",
                remedy="List the dead letters to see which ones are pending. It may have been "
                "redriven or discarded already.",
            )
        return handled

    async def _resolve(
        self,
        action: int,
        ids: set[DeadLetterId] | None,
        subscription: str,
        count: int | None,
        only_failed: bool = False,
    ) -> AsyncIterator[tuple[int, OffsetSet]]:
        """Applies an action, and yields the partition and the offsets of each response."""
        left = checks.MOST_TIME_US
        if count is not None:
            left = checks.whole("count", count, 0, left)
        async for partition, (first, last) in self._select(ids):
            while left > 0 and first <= last:
                fields = {
                    "topic": self._topic,
                    "partition": partition,
                    "first": first,
                    "last": last,
                    "action": action,
                    "subscription": subscription,
                    "only_failed_subscription": only_failed,
                    "limit": min(left, _MAX_PER_REQUEST),
                }
                reply = await self._cluster.call(
                    "DeadLetterResolve", fields, repeat=action == _LIST
                )
                if reply.body != "DeadLetterReply":
                    raise error(
                        "internal", f"unexpected response to DeadLetterResolve: {reply.body}"
                    )
                offsets = OffsetSet()
                for one in reply.structs(0, RANGE):
                    offsets.add(*one)
                left -= count_of(offsets)
                yield partition, offsets
                table = reply.table
                if not table.More():
                    break
                if table.Next() <= first:
                    raise error("internal", "the response to DeadLetterResolve makes no progress")
                first = table.Next()

    async def _select(self, ids: set[DeadLetterId] | None) -> AsyncIterator[tuple[int, Range]]:
        """Yields the offsets to examine in each partition of the dead-letter topic.

        They end at its current end, so that messages that fail again are not redriven forever.
        """
        try:
            partitions = (await self._admin.describe_topic(self._dead_topic)).partitions
        except Error as reason:
            if reason.code != "unknown_topic":
                raise
            await self._admin.describe_topic(self._topic)  # if it exists, it has no dead letters
            return
        for one in partitions:
            index, first, end = one.partition, one.start_offset, one.committed_offset
            if ids is not None:
                for offsets in join((at, at) for partition, at in ids if partition == index):
                    yield index, offsets
                continue
            if one.note:  # its main did not respond, so the offsets are missing
                bounds = await self._admin.lookup_offset(self._dead_topic, index, "latest")
                first, end = bounds.start_offset, bounds.committed_offset
            yield index, (first, end - 1)


def _checked(ids: Ids | None) -> set[DeadLetterId] | None:
    if ids is None:
        return None
    try:
        return {
            DeadLetterId(
                checks.whole("partition", partition, 0, 2**32 - 1),
                checks.whole("offset", offset, 0, checks.MOST_TIME_US),
            )
            for partition, offset in ids
        }
    except TypeError, ValueError:
        raise Error(
            "bad_argument",
            "ids must be a list of (partition, offset) pairs",
            remedy="For a single dead letter, pass [letter.id].",
        ) from None


def _dead_letter(message: Message) -> DeadLetter:
    headers = dict(message.headers)  # if it has failed in several topics, the last ones apply

    def text(name: str) -> str:
        return headers.get("andyx-dead-" + name, b"").decode("utf-8", "replace")

    def number(name: str) -> int:
        return int(text(name)) if re.fullmatch(r"[0-9]{1,20}", text(name)) else 0

    return DeadLetter(
        DeadLetterId(message.partition, message.offset),
        message,
        text("subscription"),
        text("reason"),
        number("partition"),
        number("offset"),
        number("deliveries"),
    )


def dead_letter_topic(path: str) -> str:
    """Returns the path of a topic's dead-letter topic; see "Dead letters" in docs/protocol.md."""
    scope, slash, name = path.rpartition("/")
    if len(name) > 123 or re.fullmatch(r".{89}\.\.[0-9a-f]{32}", name):
        name = f"{name[:89]}..{hashlib.sha256(name.encode()).hexdigest()[:32]}"
    return f"{scope}{slash}{name}.dead"
