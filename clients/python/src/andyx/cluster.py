"""The nodes as a client sees them: whom to ask, where the mains are, and requests that go on to the
node that answers them. Used on the event loop only.
"""

from __future__ import annotations

import asyncio
import dataclasses
import logging
from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

from . import connection as connections
from .cluster_check import compare_cluster
from .connection import Address, Connection, ConnectionOptions
from .errors import Error, again, closed, error, forked
from .frames import Reply, error_of, numbers_of
from .tasks import Tasks, backoff_seconds, retrieve_exception, start_attempt, within

_log = logging.getLogger("andyx")

OnTaken = Callable[[Reply, Connection], None]

_NEXT_SERVER_SECONDS = 0.05  # what a server that does not answer costs
_ELSEWHERE = ("connection_lost", "shutting_down", "unreachable", "wrong_cluster")


@dataclasses.dataclass
class ClusterOptions:
    """Of the whole client."""

    servers: list[Address]
    connection: ConnectionOptions
    request_timeout_ms: int
    backoff_min_ms: int
    backoff_max_ms: int
    has_jwt_file: bool = False
    was_connected: bool = False


class PartitionMain(NamedTuple):
    """Where the main of a partition is, as one node knows it."""

    main: int
    main_epoch: int
    version: int


@dataclasses.dataclass
class TopicMetadata:
    """What producers and consumers need to know of a topic."""

    topic_id: int
    partitions: list[PartitionMain]
    max_message_bytes: int
    partitioner: int = 0
    key_index: bool = False


class Link:
    """The way to one address: one connection for all who need it, made when somebody does."""

    def __init__(self, address: Address, options: ClusterOptions) -> None:
        self.address = address
        self.failure: Error | None = None
        """Of the last attempt."""
        self._options = options
        self._connection: Connection | None = None
        self._tasks = Tasks()
        self._attempt: asyncio.Task[Connection] | None = None
        self._waiting = 0  # for it
        self.closed: Error | None = None
        self._failures = 0
        self._warned_of_cluster = False
        self._not_before = 0.0  # whoever gives up meanwhile does not prolong it for the next one

    @property
    def connection(self) -> Connection | None:
        """The present one, if it is up."""
        if self._connection is not None and self._connection.up:
            return self._connection
        return None

    async def connected(self) -> Connection:
        """The connection; makes it, after a pause where that has failed before."""
        present = self.connection
        if present is not None:
            return present
        if self.closed is not None:
            raise again(self.closed)
        if self._attempt is None or self._attempt.done():
            self._attempt = self._tasks.start(self._connect())
            self._attempt.add_done_callback(retrieve_exception)
            self._waiting = 0
        attempt = self._attempt
        self._waiting += 1
        try:
            await asyncio.wait({attempt})
            if attempt.cancelled():
                raise closed("client")
            return attempt.result()
        finally:
            if attempt is self._attempt:
                self._waiting -= 1
                if self._waiting == 0 and not attempt.done():
                    attempt.cancel()  # nobody wants it any more; the next one begins anew
                    self._attempt = None

    async def _connect(self) -> Connection:
        options = self._options
        loop = asyncio.get_running_loop()
        await asyncio.sleep(self._not_before - loop.time())
        try:
            self._connection = await connections.connect(self.address, options.connection)
        except Error as reason:
            if reason.code in ("wrong_cluster", "bad_argument") and options.was_connected:
                # Somebody else has the address now, or a file with a password is being written.
                reason.retriable = True
            self._failures += 1
            self._not_before = loop.time() + backoff_seconds(
                self._failures, options.backoff_min_ms, options.backoff_max_ms
            )
            self.failure = reason
            if options.was_connected:
                self.warn_of_other_cluster(reason)
            if reason.code == "unauthorized" and options.has_jwt_file and options.was_connected:
                # This counts as an outage, because the file may still be renewed.
                text = f"waiting for a new token in the token file: {reason.message}"
                self.failure = error("unreachable", text, remedy=reason.remedy)
                raise self.failure from reason
            raise
        self._failures = 0
        self.failure = None
        return self._connection

    def warn_of_other_cluster(self, reason: Error | None) -> None:
        """Logs a warning, once, if ``reason`` is ``wrong_cluster``."""
        if reason is None or reason.code != "wrong_cluster" or self._warned_of_cluster:
            return
        self._warned_of_cluster = True
        _log.warning(
            "this client stays with its cluster and does not use %s: %s",
            self.address,
            reason.message,
            extra={"code": "wrong_cluster"},
        )

    async def close(self, reason: Error) -> None:
        """Ends the connection, and attempts to make one."""
        self.closed = reason
        await self._tasks.close()
        if self._connection is not None:
            await self._connection.close(reason)


class Cluster:
    """See above."""

    def __init__(self, options: ClusterOptions) -> None:
        self.options = options
        self.front_door = options.connection.front_door
        self._loop = asyncio.get_running_loop()
        self._links: dict[str, Link] = {}
        self._nodes: dict[int, Address] = {}
        self._nodes_version = -1
        self._control: Connection | None = None  # where any question goes
        self._avoided: Connection | None = None  # it is stopping, silent, or no help
        self._refreshes: dict[str, _Refresh] = {}
        self.key_routers: dict[str, Any] = {}  # by topic path, least recently used first
        self.waiting_watches = 0
        self._tasks = Tasks()
        self._closed: Error | None = None
        self.is_inherited = False  # from the parent process, through fork
        self._without_deduplication: set[str] = set()  # topics
        self._warned_of_message_ids: set[str] = set()  # topics
        self.warned_of_time_unit = False  # in an output or a write of keys

    async def start(self, timeout_ms: int) -> None:
        """Connects to the first server that responds.

        Unless a cluster id is configured, it then checks that the other servers belong to the same
        cluster.
        """
        pinned = bool(self.options.connection.cluster_id)
        deadline = self._loop.time() + timeout_ms / 1000
        try:
            connection = await within(timeout_ms / 1000, self._start())
        except TimeoutError:
            told = []
            for server in self.options.servers:
                failure = self._link_at(server).failure
                told.append(failure.message if failure else f"{server}: no response yet")
            raise error("unreachable", "; ".join(told)) from None
        if pinned:
            for link in self._links.values():
                link.warn_of_other_cluster(link.failure)
        else:
            await self._check_other_servers(connection, deadline)

    async def _check_other_servers(self, connection: Connection, deadline: float) -> None:
        """A silent server delays the start by at most a quarter of ``doubt_ms``."""
        others = {str(one): one for one in self.options.servers}
        others.pop(str(connection.address), None)
        if not others:
            return
        verdict: asyncio.Future[Error | None] = self._loop.create_future()

        async def check(address: Address) -> None:
            mixed = await compare_cluster(connection, address)
            del others[str(address)]
            if verdict.done():
                self._link_at(address).warn_of_other_cluster(mixed)
            elif mixed is not None or not others:
                verdict.set_result(mixed)

        for address in others.values():
            self._tasks.start(check(address))
        seconds = min(self.options.connection.doubt_ms / 4000, deadline - self._loop.time())
        await asyncio.wait({verdict}, timeout=max(seconds, 0))
        if not verdict.done():
            verdict.set_result(None)
        if (reason := verdict.result()) is not None:
            raise reason

    async def _start(self) -> Connection:
        failures = 0
        while True:
            try:
                return await self._any_connection()
            except Error as reason:
                if not reason.retriable:
                    raise
                failures += 1
                await self._pause(failures)

    def options_for_copy(self) -> ClusterOptions:
        """Returns options with which another event loop can connect to any node that is known."""
        return dataclasses.replace(
            self.options,
            servers=[link.address for link in self._candidates()],
            connection=dataclasses.replace(self.options.connection),
        )

    def check_loop(self) -> None:
        """Raises ``bad_argument`` if the caller is in another process or on another event loop."""
        if self.is_inherited:
            raise forked()
        if asyncio.get_running_loop() is not self._loop:
            raise Error(
                "bad_argument",
                "the client belongs to another event loop",
                remedy="Connect inside each asyncio.run(), or use andyx.blocking.",
            )

    def check_not_replaced(self) -> None:
        """Raises ``wrong_cluster`` if only another cluster responds, as it does after a restore."""
        nodes = () if self.front_door else self._nodes.values()
        failures = [self._link_at(one).failure for one in (*self.options.servers, *nodes)]
        for failure in failures:
            if failure is not None and failure.code == "wrong_cluster" and all(failures):
                remedy = "If the cluster was replaced on purpose, connect a new client."
                raise error("wrong_cluster", failure.message, remedy=remedy)

    def warn_if_message_ids_are_ignored(self, path: str) -> None:
        """Logs a warning if the topic has no deduplication window, once for each topic."""
        if path in self._without_deduplication and path not in self._warned_of_message_ids:
            self._warned_of_message_ids.add(path)
            _log.warning(
                "message ids have no effect on topic %s because it has no deduplication window, "
                "so repeated messages are stored again. To enable deduplication, set the topic's "
                "dedup-window-ms setting.",
                path,
                extra={"code": "message_id_ignored"},
            )

    # ---- Requests ----

    async def call(
        self,
        body: str,
        fields: Mapping[str, Any],
        *,
        node: int = 0,
        repeat: bool = True,
        extra_ms: int = 0,
        taken: OnTaken | None = None,
        late: OnTaken | None = None,
    ) -> Reply:
        """Asks ``node``, or any with 0; goes on to the one that is responsible.

        With ``repeat`` false it is not sent again once it may have been received. ``taken`` gets
        the answer before anything that comes behind it on the connection, ``late`` one for which
        nobody waits any more.
        """
        self.check_loop()
        timeout_ms = self.options.request_timeout_ms + extra_ms
        attempt = _Call(self, body, fields, node, repeat, taken, late)
        try:
            return await within(timeout_ms / 1000, attempt.run())
        except TimeoutError:
            last = attempt.last_error
            told = f"; last error: {last.code}: {last.message}" if last else ""
            raise error(
                "timed_out",
                f"no response within {timeout_ms} ms{told}",
                stored="maybe_stored" if attempt.sent else "not_stored",
            ) from None

    async def done(self, body: str, fields: Mapping[str, Any], *, repeat: bool = True) -> None:
        """A request that is answered by Done."""
        reply = await self.call(body, fields, repeat=repeat)
        if reply.body != "Done":
            raise error("internal", f"unexpected response to {body}: {reply.body}")

    async def topic(self, path: str, for_produce: bool = False) -> TopicMetadata:
        """Where the mains of a topic are."""
        fields = {"topics": [path], "for_produce": for_produce}
        failures = 0
        while True:
            reply = await self.call("MetadataRequest", fields)
            table = reply.table
            if reply.body != "MetadataReply" or table.TopicsLength() != 1:
                raise error("internal", "invalid response to a metadata request")
            self._learn_nodes(table)
            topic = table.Topics(0)
            if topic.Error() is None:
                if topic.DedupWindowMs() == 0:
                    self._without_deduplication.add(path)
                else:
                    self._without_deduplication.discard(path)
                return _topic_of(topic)
            reason = error_of(topic.Error())
            failures += 1
            if not reason.retriable or failures > 20:
                raise reason
            await self._pause(failures)

    async def refresh(self, path: str) -> TopicMetadata:
        """Once more, since something has changed: one request for all who ask meanwhile, with a
        back-off between one and the next."""
        refresh = self._refreshes.setdefault(path, _Refresh())
        if refresh.task is None or refresh.task.done():
            now = self._loop.time()
            if now - refresh.answered > self.options.backoff_max_ms / 1000:
                refresh.in_a_row = 0
            pause = 0.0
            if refresh.in_a_row:
                least_ms, most_ms = self.options.backoff_min_ms, self.options.backoff_max_ms
                pause = backoff_seconds(refresh.in_a_row, least_ms, most_ms)
            refresh.in_a_row += 1
            refresh.task = self._tasks.start(self._refresh(path, refresh, pause))
        task = refresh.task
        await asyncio.wait({task})
        if task.cancelled():
            raise closed("client")
        outcome: TopicMetadata | Error = task.result()
        if isinstance(outcome, Error):
            raise outcome
        return outcome

    async def _refresh(self, path: str, refresh: _Refresh, pause: float) -> TopicMetadata | Error:
        await asyncio.sleep(pause)
        try:
            topic = await self.topic(path)
            # A node that was cut off from the cluster during an election never learns its result.
            if self._control is not None and any(one.main == 0 for one in topic.partitions):
                self.avoid(self._control)
            return topic
        except Error as reason:
            return reason
        finally:
            refresh.answered = self._loop.time()

    async def _pause(self, failures: int, at_least_ms: int = 0) -> None:
        options = self.options
        seconds = backoff_seconds(failures, options.backoff_min_ms, options.backoff_max_ms)
        await asyncio.sleep(max(seconds, at_least_ms / 1000))

    # ---- The nodes ----

    def _link_at(self, address: Address) -> Link:
        link = self._links.get(str(address))
        if link is None:
            link = self._links[str(address)] = Link(address, self.options)
            link.closed = self._closed
        return link

    def knows(self, node: int) -> bool:
        """Whether the address of the node is known."""
        return self.front_door or node in self._nodes

    def connection_of(self, node: int) -> Connection | None:
        """The connection that leads to a node, if it is up."""
        if self.front_door:
            return self._control if self._control is not None and self._control.up else None
        address = self._nodes.get(node)
        return None if address is None else self._link_at(address).connection

    def why_away(self, node: int) -> Error | None:
        """Why the last attempt to reach a node has failed, if it has; 0: or any of them."""
        known = node in self._nodes and not self.front_door
        links = [self._link_at(self._nodes[node])] if known else self._candidates()
        return next((link.failure for link in links if link.failure is not None), None)

    async def connect_to(self, node: int) -> Connection:
        """The connection that leads to a node; 0: to any."""
        if self._closed is not None:
            raise again(self._closed)
        if node == 0 or self.front_door:
            return await self._any_connection()
        if node not in self._nodes:
            await self._ask_for_nodes()
        if node not in self._nodes:
            if self._control is not None:  # It may have been cut off before the node joined.
                self.avoid(self._control)
            raise error("unreachable", f"the address of node {node} is not known yet")
        return await self._link_at(self._nodes[node]).connected()

    async def _ask_for_nodes(self) -> None:
        connection = await self._any_connection()
        reply = await connection.ask("MetadataRequest", {})
        if reply.body == "MetadataReply":
            self._learn_nodes(reply.table)

    def _learn_nodes(self, table: Any) -> None:
        if table.Version() < self._nodes_version:
            return
        self._nodes_version = table.Version()
        nodes = [table.Nodes(i) for i in range(table.NodesLength())]
        self._nodes = {node.NodeId(): self._address_of(node) for node in nodes}

    def _address_of(self, node: Any) -> Address:
        advertised = Address((node.Host() or b"").decode(), node.Port())
        if advertised.host not in ("0.0.0.0", "::"):
            return advertised
        # The node does not know its address, such as behind a mapped port. Use the one that works.
        for link in self._links.values():
            if link.connection is not None and link.connection.hello.node_id == node.NodeId():
                return link.address
        return self._nodes.get(node.NodeId(), advertised)

    def _candidates(self) -> list[Link]:
        """The configured servers, then every node that metadata has named."""
        links = {str(address): self._link_at(address) for address in self.options.servers}
        if not self.front_door:
            for address in self._nodes.values():
                links.setdefault(str(address), self._link_at(address))
        return list(links.values())

    def has_others(self, connection: Connection) -> bool:
        """Whether there is another node to ask."""
        return any(str(link.address) != str(connection.address) for link in self._candidates())

    def avoid(self, connection: Connection) -> None:
        """What is asked of any node next goes to another one than this, where there is one."""
        if self.front_door or not self.has_others(connection):
            return
        self._avoided = connection
        if self._control is connection:
            self._control = None

    async def _any_connection(self) -> Connection:
        if self._closed is not None:
            raise again(self._closed)
        if self._control is not None and self._control.up:
            return self._control
        links = self._candidates()
        avoided = self._avoided
        good = [one for one in links if avoided is None or one.connection is not avoided]
        for link in good:
            if link.connection is not None and not link.connection.silent:
                return self._use(link.connection)
        try:
            return self._use(await self._first_of(good or links))
        except Error:
            if avoided is not None and avoided.up:  # better than none
                self._avoided = None
                return self._use(avoided)
            raise

    async def _first_of(self, links: list[Link]) -> Connection:
        """Tries one beside the other; the first that says hello."""
        waiting = list(links)
        running: set[asyncio.Task[Connection]] = set()
        refusal: Error | None = None
        failure: Error | None = None
        try:
            while waiting or running:
                if waiting:
                    running.add(start_attempt(waiting.pop(0).connected()))
                done, running = await asyncio.wait(
                    running,
                    timeout=_NEXT_SERVER_SECONDS if waiting else None,
                    return_when=asyncio.FIRST_COMPLETED,
                )
                for task in done:
                    reason = task.exception()
                    if reason is None:
                        return task.result()
                    if not isinstance(reason, Error):
                        raise reason
                    if failure is None or failure.code == "unreachable":  # that says the least
                        failure = reason
                    if not reason.retriable:
                        refusal = reason
        finally:
            for task in running:
                task.cancel()
            if running:
                await asyncio.wait(running)
        raise refusal or failure or error("unreachable", "no server address is known")

    def _use(self, connection: Connection) -> Connection:
        self._control = connection
        if self._avoided is not None and not self._avoided.up:
            self._avoided = None
        hello = connection.hello
        self.options.was_connected = True
        self.front_door = self.front_door or hello.front_door
        if not self.options.connection.cluster_id:
            self.options.connection.cluster_id = hello.cluster_id
            for link in self._links.values():  # handshakes that completed at the same moment
                other = link.connection
                if other is not None and other.hello.cluster_id != hello.cluster_id:
                    other.abort(closed("connection"))
        if not self._nodes and not self.front_door:
            # So that any of them can take over when this one is gone.
            self._tasks.start(self._learn_others())
        return connection

    async def _learn_others(self) -> None:
        try:
            await self._ask_for_nodes()
        except Error:  # asked again when they are needed
            pass

    async def close(self) -> None:
        """Ends everything; what is still asked fails."""
        self._closed = closed("client")
        await self._tasks.close()
        links = self._links.values()
        await asyncio.gather(*[link.close(self._closed) for link in links])


@dataclasses.dataclass
class _Refresh:
    task: asyncio.Task[Any] | None = None
    in_a_row: int = 0
    answered: float = 0.0


class _Call:
    """A request until it is answered."""

    def __init__(
        self,
        cluster: Cluster,
        body: str,
        fields: Mapping[str, Any],
        node: int,
        repeat: bool,
        taken: OnTaken | None,
        late: OnTaken | None,
    ) -> None:
        self._cluster = cluster
        self._body = body
        self._fields = fields
        self._node = node
        self._repeat = repeat
        self._taken = taken
        self._late = late
        self.sent = False
        self.last_error: Error | None = None

    async def run(self) -> Reply:
        """Asks until there is an answer that counts."""
        cluster = self._cluster
        failures = 0
        redirected = False
        while True:
            connection: Connection | None = None
            try:
                connection = await cluster.connect_to(self._node)
                return await self._ask(connection)
            except Error as reason:
                if cluster._closed is not None:
                    raise
                # Somebody has to make room first, which the caller should hear now.
                may_help = reason.retriable and reason.code != "disk_full"
                harmless = self._repeat or connection is None or reason.stored == "not_stored"
                if not may_help or not harmless:
                    raise
                self.last_error = reason
                if reason.code in ("not_main", "not_controller"):
                    self._node = reason.node
                    if reason.node and not redirected:
                        redirected = True  # later ones with a back-off: two may point at each other
                        continue
                elif reason.code in _ELSEWHERE:
                    self._node = 0
                    if connection is not None:
                        cluster.avoid(connection)
                failures += 1
                await cluster._pause(failures, reason.retry_after_ms)

    async def _ask(self, connection: Connection) -> Reply:
        """Of a node that is silent, another one is asked the same, where that does no harm."""
        self.sent = True
        answer: asyncio.Future[Reply] = asyncio.get_running_loop().create_future()
        taken, late = self._taken, self._late

        def take(reply: Reply | None, reason: Error | None) -> None:
            if answer.done():
                if late is not None and reply is not None:
                    late(reply, connection)
                return
            if reply is None:
                assert reason is not None
                answer.set_exception(reason)
                return
            if taken is not None:
                taken(reply, connection)
            answer.set_result(reply)

        connection.request(self._body, self._fields, take)
        if not self._repeat or taken is not None:
            return await answer
        cluster = self._cluster
        doubt = cluster.options.connection.doubt_ms / 1000
        try:
            while True:
                done, _ = await asyncio.wait({answer}, timeout=doubt)
                if done:
                    return answer.result()
                if connection.silent and not cluster.front_door and cluster.has_others(connection):
                    raise error(
                        "connection_lost", f"{connection.address}: no response for {doubt} s"
                    )
        finally:
            answer.cancel()


def _topic_of(topic: Any) -> TopicMetadata:
    info = topic.Topic()
    partitions = [PartitionMain(*one) for one in numbers_of(info, 2, (2, 3, 4))]
    return TopicMetadata(
        info.TopicId(),
        partitions,
        topic.MaxMessageBytes(),
        topic.Partitioner(),
        topic.KeyIndex(),
    )
