"""Sends key requests to the mains of a topic, and retries them. Used on the event loop only."""

from __future__ import annotations

import asyncio
import time
from collections import defaultdict
from collections.abc import Callable, Coroutine, Mapping
from typing import Any

from .batch import hash_key
from .cluster import Cluster, TopicMetadata
from .connection import Connection, into
from .errors import Error, again, error
from .frames import Reply, write
from .partitioner import KAFKA_HASHES
from .routes import PartitionRoute
from .tasks import within
from .topics import topic_path

_MAX_ROUTERS = 1024
_REFRESH_SECONDS = 1.0
_OUTDATED = ("bad_argument", "message_too_large", "unknown_partition")


def partition_of_key(topic: TopicMetadata, key: bytes) -> int:
    """Returns the partition that the topic's partitioner chooses."""
    return KAFKA_HASHES.get(topic.partitioner, hash_key)(key) % len(topic.partitions)


def router_of(cluster: Cluster, topic: str) -> KeyRouter:
    """Returns the router that all users of the topic share."""
    path = topic_path(topic)
    routers = cluster.key_routers
    router: KeyRouter = routers.pop(path, None) or KeyRouter(cluster, path)
    routers[path] = router
    if len(routers) > _MAX_ROUTERS:
        # It keeps working for its users. The blocking client calls this from any thread.
        routers.pop(next(iter(routers.copy())), None)
    return router


class KeyRouter:
    """Caches the metadata, the mains and the idle producers of one topic."""

    def __init__(self, cluster: Cluster, path: str) -> None:
        self.cluster = cluster
        self.path = path
        self.metadata: TopicMetadata | None = None
        self.idle_producers: list[Any] = []
        self.routes: defaultdict[int, PartitionRoute] = defaultdict(PartitionRoute)
        self._topic_id = 0
        self._refreshed = 0.0
        self._is_refreshing = False

    def cached(self) -> TopicMetadata | None:
        """Returns the known metadata, and discovers new partitions while the topic is in use."""
        if self.metadata is not None and time.monotonic() >= self._refreshed + _REFRESH_SECONDS:
            self.refresh_soon()
        return self.metadata

    async def load(self, creates: bool = False) -> TopicMetadata:
        """Requests the metadata. ``creates`` creates a missing topic as a producer would."""
        return await self._learn(self.cluster.topic(self.path, creates))

    def refresh_soon(self) -> None:
        """Requests the metadata in the background."""
        if not self._is_refreshing and self.cluster._closed is None:
            self._is_refreshing = True
            self.cluster._tasks.start(self._refresh())

    async def _refresh(self) -> None:
        try:
            await self._learn(self.cluster.refresh(self.path))
        except Error:  # The requests report their own errors.
            pass
        finally:
            self._is_refreshing = False

    async def _learn(self, request: Coroutine[Any, Any, TopicMetadata]) -> TopicMetadata:
        try:
            topic = await request
        except Error as reason:
            if reason.code == "unknown_topic":
                self.metadata = None
            raise
        finally:
            self._refreshed = time.monotonic()
        if topic.topic_id > self._topic_id:
            self._topic_id = topic.topic_id
            self.routes.clear()
        if topic.topic_id == self._topic_id:
            self.metadata = topic
            for partition, main in enumerate(topic.partitions):
                self.routes[partition].learned(*main)
        return topic


class KeyCall:
    """One request and its retries, which end at the request timeout."""

    topic: TopicMetadata

    def __init__(self, router: KeyRouter) -> None:
        self.router = router
        self.maybe_stored = False
        self.creates = False  # A missing topic is created, as for a producer.
        self._is_fresh = False  # The metadata was requested during this call.
        self._last_error: Error | None = None

    async def run[T](self, attempt: Callable[[], Coroutine[Any, Any, T]], wait_ms: int = 0) -> T:
        """Calls ``attempt`` until it returns, or raises an error that a retry cannot resolve."""
        cluster = self.router.cluster
        cluster.check_loop()
        timeout_ms = cluster.options.request_timeout_ms + wait_ms
        try:
            return await within(timeout_ms / 1000, self._retry(attempt, wait_ms))
        except TimeoutError:
            last = self._last_error
            if last is not None and last.code not in ("connection_lost", "unreachable"):
                raise again(last) from None
            cause = f"; last error: {last.code}: {last.message}" if last else ""
            raise error(
                "timed_out", f"no response within {timeout_ms} ms{cause}", stored="not_stored"
            ) from None

    async def reload(self) -> None:
        """Replaces the call's metadata."""
        self._is_fresh = True
        self.topic = await self.router.load(self.creates and not self.maybe_stored)

    async def _retry[T](self, attempt: Callable[[], Coroutine[Any, Any, T]], wait_ms: int) -> T:
        if (cached := self.router.cached()) is not None:
            self.topic = cached
        else:
            await self.reload()
        failures = 0
        while True:
            try:
                return await attempt()
            except Error as reason:
                # A node can hear of a topic after the client, so only metadata shows it is gone.
                is_early = reason.code == "unknown_topic"
                may_be_outdated = not self._is_fresh and not self.maybe_stored
                if is_early or (reason.code in _OUTDATED and may_be_outdated):
                    before = self.topic
                    await self.reload()
                    if self.maybe_stored and self.topic.topic_id != before.topic_id:
                        raise
                    if self.topic != before:
                        continue
                if not is_early and (not reason.retriable or reason.code == "disk_full"):
                    raise
                if wait_ms:  # Otherwise, a watch would keep a value that a restore has lost.
                    self.router.cluster.check_not_replaced()
                self._last_error = reason
                failures += 1
                if failures > 1 or not reason.node:
                    await self.router.cluster._pause(failures, reason.retry_after_ms)

    async def exchange(self, partition: int, body: str, fields: Mapping[str, Any]) -> Reply:
        """Sends a KeyRead or a Produce once."""
        router, route = self.router, self.router.routes[partition]
        if self.topic.topic_id != router._topic_id:
            raise error("unknown_topic", f"topic {router.path} was deleted")
        node = route.node
        try:
            if node == 0:
                raise error("not_main", f"partition {partition} has no known main")
            connection = await router.cluster.connect_to(node)
            sent = {**fields, "partition": partition}
            answer, wait_ms = self._send(connection, body, sent), sent.get("max_wait_ms", 0)
            return await self._receive(
                answer, body, connection, wait_ms, lambda: route.node != node
            )
        except Error as reason:
            if reason.retriable and reason.code not in ("overloaded", "transaction_busy"):
                if reason.code == "not_main":
                    route.redirected(node, reason.node)
                else:
                    route.unreachable(node)
                router.refresh_soon()
            raise

    def _send(
        self, connection: Connection, body: str, fields: dict[str, Any]
    ) -> asyncio.Future[Reply]:
        if not connection.is_half_empty:  # Watches must not fill the connection's window.
            fields.pop("max_wait_ms", None)
        correlation_id = connection.new_id()
        frame = write(correlation_id, body, {**fields, "topic_id": self.topic.topic_id})
        if len(frame) > (limit := connection.hello.max_frame_bytes):
            text = f"the request has {len(frame)} bytes, but the node's frame limit is {limit}"
            raise error("frame_too_large", text)
        answer: asyncio.Future[Reply] = asyncio.get_running_loop().create_future()
        connection.submit(correlation_id, bytes(frame), into(answer))
        return answer

    async def _receive(
        self,
        answer: asyncio.Future[Reply],
        body: str,
        connection: Connection,
        wait_ms: int,
        has_moved: Callable[[], bool],
    ) -> Reply:
        cluster, was_maybe_stored = self.router.cluster, self.maybe_stored
        self.maybe_stored = body == "Produce"  # This remains if the call ends while it waits.
        doubt_ms = cluster.options.connection.doubt_ms
        overdue_at = time.monotonic() + (wait_ms + doubt_ms) / 1000
        try:
            while not answer.done():
                await asyncio.wait({answer}, timeout=doubt_ms / 4000)
                # A former main can respond to pings, but commit nothing.
                if not answer.done() and (connection.silent or time.monotonic() >= overdue_at):
                    if has_moved():
                        raise error("not_main", "the main has moved", stored="maybe_stored")
                    cluster.avoid(connection)
                    self.router.refresh_soon()
            reply = answer.result()
        except Error as reason:
            if reason.stored == "not_stored":
                self.maybe_stored = was_maybe_stored
            # A main that is cut off from the cluster still names itself in its metadata.
            if reason.code == "not_in_sync" or (reason.code == "not_main" and not reason.node):
                cluster.avoid(connection)
            raise
        finally:
            answer.cancel()
        if reply.body != body + "Reply":
            raise error("internal", f"unexpected response to {body}: {reply.body}")
        return reply
