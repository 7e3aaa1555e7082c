"""Looks up, watches and writes the keys of one topic."""

from __future__ import annotations

import asyncio
import dataclasses
import inspect
import random
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable
from typing import NamedTuple

from . import checks
from .batch import Columns, read_run
from .cluster import Cluster
from .errors import ConditionFailed, Error, error
from .frames import KEY_ABSENT
from .inbox import MessageBatch
from .key_router import KeyCall, KeyRouter, partition_of_key, router_of
from .key_writes import IfOffset, KeyWrite, KeyWritten, Write
from .producer import bytes_of
from .subscription_settings import Span
from .tasks import within
from .values import NULL, Headers, Message, OutMessage

_LATEST, _CHANGED, _HISTORY = range(3)  # KeyReadKind
# A request stays on the server after it is cancelled, so only an idle watch waits for long.
_FIRST_WAIT_MS, _IDLE_WAIT_MS = 5_000, 20_000
_MIN_WATCH_INTERVAL_SECONDS = 0.1
_MAX_POLLS_PER_SECOND = 1_000  # of all watches that find no room to wait on their connections


@dataclasses.dataclass(frozen=True)
class KeyEntry:
    """The state of a key, or one message of its history."""

    message: Message | None
    """None if the key is absent."""
    topic_id: int
    """A topic that is deleted and created again gets another id."""
    history: int = dataclasses.field(default=0, compare=False)
    """Distinguishes messages that had the same offset before and after a restore or an unclean
    election, or in two topics of one name. It is 0 for an absent key, and in `Keys.history`.
    """

    @property
    def offset(self) -> int | None:
        """The version, or None if the key is absent. You can pass either as ``if_offset``."""
        return None if self.message is None else self.message.offset

    @property
    def value(self) -> bytes | None:
        """The payload, or None for an absent key and for a tombstone."""
        payload = NULL if self.message is None else self.message.payload
        return None if payload is NULL else payload

    @property
    def exists(self) -> bool:
        """Whether the entry has a value."""
        return self.value is not None


class _Found(NamedTuple):
    entries: list[KeyEntry]
    offset: int
    has_more: bool
    topic_id: int

    @property
    def state(self) -> KeyEntry:
        return self.entries[0] if self.entries else KeyEntry(None, self.topic_id)


def _key_bytes(key: bytes | str) -> bytes:
    return key.encode() if isinstance(key, str) else bytes_of("key", key)


async def _read(
    call: KeyCall,
    key: bytes,
    kind: int = _LATEST,
    offset: int = 0,
    topic_id: int = 0,
    history: int = 0,
    wait_ms: int = 0,
) -> _Found:
    """If ``topic_id`` is not 0, a topic with another id returns its latest message instead."""
    if not key:
        raise error("bad_argument", "the key is empty", remedy="Specify at least one byte.")

    async def attempt() -> _Found:
        topic = call.topic
        fields: dict[str, object] = {"key": key}
        if topic_id in (0, topic.topic_id):
            fields.update(kind=kind, offset=offset, max_wait_ms=wait_ms, history=history)
        partition = partition_of_key(topic, key)
        reply = await call.exchange(partition, "KeyRead", fields)
        columns, table = Columns(), reply.table
        for batch in read_run(reply.bytes(2)):
            batch.read(columns, 0, KEY_ABSENT)
        messages = MessageBatch(partition, columns)
        entries = [KeyEntry(one, topic.topic_id, table.History()) for one in messages]
        return _Found(entries, table.Offset(), table.More(), topic.topic_id)

    return await call.run(attempt, wait_ms)


class KeyWatch:
    """Follows one key: ``async for entry in keys.watch("k")``. It needs no closing.

    It returns the present state first, and then each change. It can skip states, but never repeats
    one or skips the last. While the partition is unavailable, it keeps trying. After a restore,
    which creates another cluster, it raises ``wrong_cluster``. Use it from one task at a time.
    """

    def __init__(self, router: KeyRouter, key: bytes) -> None:
        self._router = router
        self._key = key
        self._offset = self._topic_id = self._history = 0  # of the state that was returned last

    def __aiter__(self) -> AsyncIterator[KeyEntry]:
        return self

    async def __anext__(self) -> KeyEntry:
        return self._remember(await self._wait_for_change())

    def _remember(self, found: _Found) -> KeyEntry:
        self._offset, self._topic_id = found.offset, found.topic_id
        self._history = found.state.history
        return found.state

    async def next(self, timeout_ms: Span | None = None) -> KeyEntry | None:
        """Returns the next state, or None if there is none within ``timeout_ms``."""
        if timeout_ms is None:
            return await anext(self)
        seconds = checks.milliseconds("timeout_ms", timeout_ms) / 1000
        try:
            found = await within(seconds, self._wait_for_change())
        except TimeoutError:
            return None
        return self._remember(found)

    async def _wait_for_change(self) -> _Found:
        self._router.cluster.waiting_watches += 1
        try:
            return await self._poll()
        finally:
            self._router.cluster.waiting_watches -= 1

    async def _poll(self) -> _Found:
        loop = asyncio.get_running_loop()
        wait_ms = _FIRST_WAIT_MS if self._topic_id else 0
        while True:
            start, kind = loop.time(), _CHANGED if self._topic_id else _LATEST
            try:
                call = KeyCall(self._router)
                found = await _read(
                    call, self._key, kind, self._offset, self._topic_id, self._history, wait_ms
                )
                wait_ms = _IDLE_WAIT_MS
            except Error as reason:
                if not reason.retriable:
                    raise
                self._router.cluster.check_not_replaced()
            else:
                if found.offset == self._offset == KEY_ABSENT:
                    self._topic_id = found.topic_id
                if (found.offset, found.topic_id) != (self._offset, self._topic_id):
                    return found
                if self._history and found.state.history not in (0, self._history):
                    return found
            interval = self._router.cluster.waiting_watches / _MAX_POLLS_PER_SECOND
            await asyncio.sleep(start + max(interval, _MIN_WATCH_INTERVAL_SECONDS) - loop.time())


class Keys:
    """Looks up the keys of one topic, and writes them conditionally. Returned by `Client.keys`.

    The offset of a key's latest message is its version. Every result is linearizable, including a
    rejection. Lookups and conditions on keys need the topic setting ``key-index``. Only writes
    without a condition on a key create a missing topic, as a producer would. Calls retry through a
    failover for up to ``request_timeout_ms``. A key that is a string is encoded as UTF-8.
    """

    def __init__(self, cluster: Cluster, topic: str) -> None:
        self._router = router_of(cluster, topic)

    async def get(self, key: bytes | str) -> KeyEntry:
        """Returns the key's latest message, or raises `NotFound` with the code ``unknown_key``."""
        entry = (await _read(KeyCall(self._router), _key_bytes(key))).state
        if not entry.exists:
            raise error("unknown_key", f"key {key[:100]!r} has no value in {self._router.path}")
        return entry

    async def history(self, key: bytes | str, start: int = 0) -> AsyncIterator[KeyEntry]:
        """Yields the key's messages from the offset ``start`` on, including tombstones.

        A compacted topic has only the latest message.
        """
        offset, topic_id = checks.whole("start", start, 0, checks.MOST_TIME_US), 0
        while True:
            call = KeyCall(self._router)
            found = await _read(call, _key_bytes(key), _HISTORY, offset)
            if topic_id not in (0, found.topic_id):
                raise error("unknown_topic", f"topic {self._router.path} was deleted meanwhile")
            topic_id = found.topic_id
            for entry in found.entries:
                offset = (entry.offset or 0) + 1
                yield entry
            if not found.has_more:
                return

    def watch(self, key: bytes | str) -> KeyWatch:
        """Returns a watch of the key."""
        return KeyWatch(self._router, _key_bytes(key))

    async def put(
        self,
        key: bytes | str,
        value: bytes,
        headers: Headers | None = None,
        *,
        if_offset: IfOffset = ...,
        if_absent: bool = False,
        if_present: bool = False,
    ) -> KeyWritten:
        """Stores a value. With ``if_offset=None`` or ``if_absent``, the key must be absent.

        Raises:
            ConditionFailed: The condition does not hold. This is a subclass of `NotStored`.
            MaybeStored: An attempt may have succeeded, even if the code is ``condition_failed``.
        """
        message = OutMessage(value, _key_bytes(key), headers)
        return await self.write([KeyWrite(message, if_offset, if_absent, if_present)])

    async def delete(
        self,
        key: bytes | str,
        *,
        if_offset: IfOffset = ...,
        if_absent: bool = False,
        if_present: bool = False,
    ) -> KeyWritten:
        """Stores a tombstone. The conditions and errors are those of `put`."""
        message = OutMessage(NULL, _key_bytes(key))
        return await self.write([KeyWrite(message, if_offset, if_absent, if_present)])

    async def write(
        self,
        messages: Iterable[KeyWrite | OutMessage],
        *,
        partition: int | None = None,
        if_end: int | None = None,
        if_topic_id: int = 0,
        if_history: int = 0,
    ) -> KeyWritten:
        """Stores all messages or none. The errors are those of `put`.

        Args:
            messages: Their keys must belong to one partition.
            partition: If it is specified, messages need no key.
            if_end: The offset that the first message must get. It needs ``partition``.
            if_topic_id: If it is not 0, another topic of the same name fails the conditions.
            if_history: If it is not 0, the key of the first condition must also have this
                `KeyEntry.history`.
        """
        writes = [one if isinstance(one, KeyWrite) else KeyWrite(one) for one in messages]
        return await Write(self._router, writes, partition, if_end, if_topic_id, if_history).run()

    async def update(
        self, key: bytes | str, change: Callable[[KeyEntry], bytes | Awaitable[bytes | None] | None]
    ) -> KeyWritten:
        """Reads the key, and stores what ``change`` returns if the key has not changed meanwhile.

        Otherwise it starts again. ``change`` also receives an absent key, deletes the key by
        returning None, and ends the update by raising an exception. A write that may have been
        stored is not repeated.
        """
        conflicts = 0
        while True:
            current = await self._read_for_update(key, conflicts)
            changed = change(current)
            value = await changed if inspect.isawaitable(changed) else changed
            if (written := await self._replace(key, current, value)) is not None:
                return written
            conflicts += 1

    async def _read_for_update(self, key: bytes | str, conflicts: int) -> KeyEntry:
        if conflicts:  # A random pause keeps the same caller from losing every time.
            await asyncio.sleep(random.uniform(0, 2 ** min(conflicts, 6)) / 1000)
        return (await _read(KeyCall(self._router), _key_bytes(key))).state

    async def _replace(
        self, key: bytes | str, current: KeyEntry, value: bytes | None
    ) -> KeyWritten | None:
        message = OutMessage(NULL if value is None else value, _key_bytes(key))
        try:
            writes = [KeyWrite(message, current.offset)]
            return await self.write(
                writes, if_topic_id=current.topic_id, if_history=current.history
            )
        except ConditionFailed:
            return None
