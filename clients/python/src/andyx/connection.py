"""One connection to one node: requests and their answers, what is pushed, and whether it lives.

Not connected again when it is lost: that is for `cluster`. Used on the event loop only.
"""

from __future__ import annotations

import asyncio
import dataclasses
import ipaddress
import logging
import re
import ssl
import struct
import time
from collections import deque
from collections.abc import Callable, Mapping
from typing import Any, Protocol, cast

from . import frames
from .auth import Credentials, Proof
from .cluster_clock import ClusterClock, read_clocks
from .errors import Closed, Error, again, error
from .frames import Reply
from .tasks import call_back, start_attempt, within
from .version import __version__

_PROTOCOL_VERSION = 3
_OLDEST_SERVER = "0.7.0"
# Under the server's bounds for a connection, at which it stops reading: pings have to pass.
_MOST_IN_FLIGHT = 1_024 - 64
_MOST_IN_FLIGHT_BYTES = 12 * 1024 * 1024
_LOOKS_PER_DOUBT = 4
_PINGS_PER_DOUBT = 2
_CLOSING_SECONDS = 0.5
_ADDRESS_HEAD_START = 0.25  # of each address of a name before the next one is tried beside it

_log = logging.getLogger("andyx")

_U32 = struct.Struct("<I")

OnReply = Callable[["Reply | None", "Error | None"], None]
"""Called once, with one of them."""


@dataclasses.dataclass
class Slowed:
    """Reports that a node throttles the client because of a quota. No messages are lost."""

    node: str
    """The HOST:PORT address of the node."""
    by: str
    """The exceeded quota, such as ``quota-bytes-in=1000000 of tenant shop``."""
    for_ms: int
    """How long the client is throttled."""


@dataclasses.dataclass
class ConnectionOptions:
    """What all connections of a client share."""

    name: str
    cluster_id: str
    connect_timeout_ms: int
    ping_timeout_ms: int
    doubt_ms: int
    front_door: bool
    tls: Callable[[], ssl.SSLContext] | None
    credentials: Callable[[], Credentials] | None
    on_slowed: Callable[[Slowed], object] | None
    clock: ClusterClock = dataclasses.field(default_factory=ClusterClock)


def _major_and_minor(version: str) -> tuple[int, ...]:
    found = re.match(r"(\d+)\.(\d+)", version)
    return tuple(map(int, found.groups())) if found else (0, 0)


@dataclasses.dataclass
class Hello:
    """What the node said of itself."""

    version: int
    server_version: str
    cluster_id: str
    node_id: int
    max_frame_bytes: int
    max_message_bytes: int
    idle_timeout_ms: int
    front_door: bool


class StreamSink(Protocol):
    """The stream of a partition."""

    def deliver(self, reply: Reply) -> None:
        """Messages, or that some are taken back."""

    def closed(self, reason: Error) -> None:
        """The server has ended it."""


class AttachmentSink(Protocol):
    """The attachment of a consumer."""

    def assigned_now(self, partitions: dict[int, int]) -> None:
        """These, each with its epoch, from now on."""

    def detached(self, reason: Error) -> None:
        """It has ended."""


class User(Protocol):
    """Whoever wants to know what becomes of a connection."""

    def connection_lost(self, connection: Connection, reason: Error) -> None:
        """It is gone; requests have been answered by ``connection_lost`` before."""

    def connection_silent(self, connection: Connection) -> None:
        """It owes an answer, and nothing has come for `doubt_ms`; told again while that goes on."""

    def connection_slowed(self, connection: Connection) -> None:
        """A quota makes it wait."""


class Address:
    """Where a server is: HOST:PORT, [IPv6]:PORT, or the path of a socket."""

    __slots__ = ("host", "port")

    def __init__(self, host: str, port: int) -> None:
        self.host = host
        self.port = port

    @classmethod
    def parse(cls, text: str) -> Address:
        """`bad_argument` for what is none."""
        if "/" in text and ":" not in text:
            return cls(text, 0)
        if "://" in text:
            raise Error(
                "bad_argument",
                f"{text!r} is a URL, but the client needs a HOST:PORT address",
                remedy="Remove the scheme and use the server's client port (6540 by default), not "
                "its HTTP port. To encrypt the connection, pass tls=True.",
            )
        host, colon, port = text.rpartition(":")
        bracketed = host.startswith("[") and host.endswith("]")
        if bracketed:
            host = host[1:-1]
        good = colon and port.isdecimal() and int(port) < 65536 and 0 < len(host) < 256
        if not good or (":" in host) != bracketed or any(c in " \t\r\n/[]" for c in host):
            raise Error(
                "bad_argument",
                f"{text!r} is not a valid server address",
                remedy="Use HOST:PORT, or [ADDRESS]:PORT for IPv6. The default port is 6540.",
            )
        return cls(host, int(port))

    @property
    def is_path(self) -> bool:
        """The owner of the socket there may do everything."""
        return "/" in self.host

    @property
    def is_local(self) -> bool:
        """Nobody else can listen on the way."""
        return self.is_path or self.host in ("localhost", "::1") or self.host.startswith("127.")

    def __str__(self) -> str:
        if self.is_path:
            return self.host
        return f"[{self.host}]:{self.port}" if ":" in self.host else f"{self.host}:{self.port}"


class Connection(asyncio.Protocol):
    """See above. Made by `connect`."""

    def __init__(self, address: Address, options: ConnectionOptions) -> None:
        self.address = address
        self.options = options
        self.hello: Hello = None  # type: ignore[assignment]  # until it is answered
        self.up = False
        self.silent = False
        self.refusal: Error | None = None  # why the server closes it
        self.streams: dict[int, StreamSink] = {}
        self.attachments: dict[tuple[int, int], AttachmentSink] = {}
        self.users: set[User] = set()

        self._loop = asyncio.get_running_loop()
        self._transport: asyncio.Transport = None  # type: ignore[assignment]
        self._gone = self._loop.create_future()
        self._reason: Error | None = None
        self._unsent: list[bytes] = []
        self._turn_ends = False
        self._buffer = bytearray()
        self._received = False
        self._last_received = self._loop.time()
        self._next_id = 1
        self._callbacks: dict[int, tuple[OnReply, int]] = {}
        self._in_flight_bytes = 0
        self._queue: deque[tuple[int, bytes, OnReply]] = deque()

        self._greeted = False  # before that nothing else may be said
        self._timer: asyncio.TimerHandle | None = None
        self._looks_often = False
        self._silent_ms = 0.0
        self._ping_every_ms = 1e9
        self._pinged = 0.0
        self._last_ping = 0, read_clocks()  # its id, and when it was sent
        self._proving: asyncio.Task[None] | None = None

    # ---- Requests ----

    def new_id(self) -> int:
        """For the frame of a request."""
        self._next_id += 1
        return self._next_id - 1

    def submit(self, correlation_id: int, frame: bytes, on_reply: OnReply) -> None:
        """Sends a request. Over the server's bound for a connection it waits for earlier ones."""
        if not self.up:
            reason = error("connection_lost", f"{self.address}: not connected", stored="not_stored")
            self._loop.call_soon(on_reply, None, reason)
            return
        if self._queue or not self._has_room(len(frame)):
            self._queue.append((correlation_id, frame, on_reply))
        else:
            self._write(correlation_id, frame, on_reply)
        if not self._looks_often and self._greeted:
            self._look_soon()

    @property
    def is_half_empty(self) -> bool:
        """Whether there is room for a request that can wait long, without blocking others."""
        return (
            len(self._callbacks) < _MOST_IN_FLIGHT // 2
            and self._in_flight_bytes < _MOST_IN_FLIGHT_BYTES // 2
        )

    def _has_room(self, size: int) -> bool:
        if not self._callbacks:
            return True
        return (
            len(self._callbacks) < _MOST_IN_FLIGHT
            and self._in_flight_bytes + size <= _MOST_IN_FLIGHT_BYTES
        )

    def _write(self, correlation_id: int, frame: bytes, on_reply: OnReply) -> None:
        self._callbacks[correlation_id] = on_reply, len(frame)
        self._in_flight_bytes += len(frame)
        self._put(frame)

    def request(self, body: str, fields: Mapping[str, Any], on_reply: OnReply) -> None:
        """The same for any request."""
        correlation_id = self.new_id()
        self.submit(correlation_id, bytes(frames.write(correlation_id, body, fields)), on_reply)

    def tell(self, frame: bytes) -> None:
        """Sends what is never answered."""
        if self.up:
            self._put(frame)

    def _put(self, frame: bytes) -> None:
        """The first frame of a turn of the loop leaves at once, the others behind it together."""
        if self._turn_ends:
            self._unsent.append(frame)
        else:
            self._turn_ends = True
            self._loop.call_soon(self._end_turn)
            self._transport.write(frame)

    def _end_turn(self) -> None:
        self._turn_ends = False
        if self._unsent:
            unsent, self._unsent = self._unsent, []
            if not self._transport.is_closing():
                self._transport.write(b"".join(unsent))

    async def ask(self, body: str, fields: Mapping[str, Any]) -> Reply:
        """Sends a request and waits for its answer."""
        answer: asyncio.Future[Reply] = self._loop.create_future()
        self.request(body, fields, into(answer))
        return await answer

    # ---- What is received ----

    def data_received(self, data: bytes) -> None:
        """Of asyncio."""
        self._received = True
        buffer = self._buffer
        buffer += data
        at = 0
        end = len(buffer)
        while end - at >= 4:
            size = _U32.unpack_from(buffer, at)[0]
            if not 8 <= size <= frames.MAX_FRAME_BYTES:
                return self._broken(error("bad_frame", f"invalid frame length {size}"))
            if end - at - 4 < size:
                break
            with memoryview(buffer) as view:
                frame = bytes(view[at + 4 : at + 4 + size])
            at += 4 + size
            try:
                self._frame_received(Reply(frame))
            except Error as reason:
                return self._broken(reason)
            except Exception as reason:  # the generated code checks nothing
                return self._broken(error("bad_frame", f"cannot decode a frame: {reason!r}"))
            if self._reason is not None:
                return None
        if at:
            del buffer[:at]
        return None

    def _broken(self, reason: Error) -> None:
        self.abort(error("connection_lost", f"{self.address}: {reason}"))

    def _frame_received(self, reply: Reply) -> None:
        if reply.correlation_id == 0:
            return self._pushed(reply)
        found = self._callbacks.pop(reply.correlation_id, None)
        if found is None:
            ping_id, sent = self._last_ping
            if reply.correlation_id == ping_id and reply.body == "Pong":
                self.options.clock.learn(reply.table.ClusterTimeUs(), sent, read_clocks())
            return None
        on_reply, size = found
        self._in_flight_bytes -= size
        if reply.body == "ErrorReply":
            on_reply(None, frames.error_of(reply.table))
        else:
            on_reply(reply, None)
        queue = self._queue
        while queue and self._has_room(len(queue[0][1])):
            self._write(*queue.popleft())
        return None

    def _pushed(self, reply: Reply) -> None:
        body = reply.body
        if body == "Deliver":
            stream = self.streams.get(reply.number(0, _U32))
            if stream is not None:
                stream.deliver(reply)
        elif body == "StreamClosed":
            stream = self.streams.pop(reply.number(0, _U32), None)
            if stream is not None:
                stream.closed(_reason_in(reply.table, "unknown_stream"))
        elif body == "Assigned":
            table = reply.table
            named = table.SubscriptionId(), table.AttachEpoch()
            if named in self.attachments:
                self.attachments[named].assigned_now(assignment_in(table))
        elif body == "Detached":
            table = reply.table
            attachment = self.attachments.pop((table.SubscriptionId(), table.AttachEpoch()), None)
            if attachment is not None:
                attachment.detached(_reason_in(table, "stale_attach"))
        elif body == "Pong":
            table = reply.table
            if table.SlowedBy() is not None:
                if self.options.on_slowed is not None:
                    by = table.SlowedBy().decode()
                    slowed = Slowed(str(self.address), by, table.SlowedMs())
                    call_back(self.options.on_slowed, slowed)
                for user in tuple(self.users):
                    user.connection_slowed(self)
        elif body == "ErrorReply":  # the server closes the connection
            self.refusal = reason = frames.error_of(reply.table)
            self.abort(
                error(
                    "shutting_down" if reason.code == "shutting_down" else "connection_lost",
                    f"{self.address}: {reason.code}: {reason.message}",
                )
            )

    # ---- Whether the other side lives ----

    def ping_at_least_every(self, milliseconds: float) -> None:
        """What the server wants of who has something open there."""
        if 0 < milliseconds < self._ping_every_ms:
            self._ping_every_ms = milliseconds
            self._look_soon()

    def _look_soon(self) -> None:
        if self.up:
            if self._timer is not None:
                self._timer.cancel()
            self._wait_for_look()

    def _wait_for_look(self) -> None:
        options = self.options
        self._looks_often = bool(self._callbacks or self.streams or self.attachments)
        every_ms = min(self.hello.idle_timeout_ms / 4, self._ping_every_ms)
        if self._looks_often:
            doubt_ms = min(options.doubt_ms, options.ping_timeout_ms)
            every_ms = min(every_ms, doubt_ms / _LOOKS_PER_DOUBT)
        every_ms = max(every_ms, 1)
        self._timer = self._loop.call_later(every_ms / 1000, self._look, every_ms)

    def _look(self, since_ms: float) -> None:
        """Counts looks without a sign of life, not time: this program may have been busy."""
        now = self._loop.time()
        options = self.options
        if self._received:
            self._received = False
            self._last_received = now
            self._silent_ms = 0
        elif self._looks_often:
            self._silent_ms += since_ms
        if self._silent_ms > options.ping_timeout_ms:
            self.abort(
                error(
                    "connection_lost",
                    f"{self.address}: nothing received for {options.ping_timeout_ms} ms",
                )
            )
            return
        every_ms = min(self.hello.idle_timeout_ms / 4, self._ping_every_ms)
        if self._silent_ms:
            doubt_ms = min(options.doubt_ms, options.ping_timeout_ms)
            every_ms = min(every_ms, doubt_ms / _PINGS_PER_DOUBT)
        if (now - self._pinged) * 1000 >= every_ms * 0.99:
            self.ping()
        self.silent = self._silent_ms >= options.doubt_ms
        self._wait_for_look()
        if self.silent:
            for user in tuple(self.users):
                user.connection_silent(self)

    def ping(self) -> None:
        """Shows that this side lives."""
        self._pinged = self._loop.time()
        self._last_ping = self.new_id(), read_clocks()
        self.tell(bytes(frames.write(self._last_ping[0], "Ping", {})))

    def probe(self, on_reply: OnReply) -> None:
        """Sends a ping that does not wait behind other requests, and reports its response."""
        if self.up:
            correlation_id = self.new_id()
            self._write(correlation_id, bytes(frames.write(correlation_id, "Ping", {})), on_reply)

    # ---- Its beginning and its end ----

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        """Of asyncio."""
        self._transport = cast(asyncio.Transport, transport)  # uvloop's are of another class

    async def greet(self) -> None:
        """Says hello, and who speaks."""
        if self._reason is not None:  # the server has already rejected or closed the connection
            raise self._reason
        options = self.options
        self.up = True
        self.hello = Hello(_PROTOCOL_VERSION, "", "", 0, 4096, 0, 60_000, False)
        fields = {
            "min_version": _PROTOCOL_VERSION,
            "max_version": _PROTOCOL_VERSION,
            "client_name": options.name,
            "client_version": __version__,
            "cluster_id": options.cluster_id,
            "front_door": options.front_door,
        }
        sent = read_clocks()
        reply = await self.ask("Hello", fields)
        if reply.body != "HelloReply":
            raise error("unsupported_version", f"{self.address}: invalid handshake response")
        self.hello = reply.read(Hello)
        if _major_and_minor(self.hello.server_version) < _major_and_minor(_OLDEST_SERVER):
            raise error(
                "unsupported_version",
                f"{self.address}: the server has version '{self.hello.server_version}', but this "
                f"client requires version {_OLDEST_SERVER} or later",
                remedy=f"Upgrade the server to version {_OLDEST_SERVER} or later.",
            )
        if options.cluster_id and self.hello.cluster_id != options.cluster_id:
            raise error(
                "wrong_cluster",
                f"{self.address} belongs to cluster {self.hello.cluster_id}, but the client "
                f"expects {options.cluster_id}",
            )
        options.clock.learn(reply.table.ClusterTimeUs(), sent, read_clocks())
        if options.credentials is not None and not self.address.is_path:
            await self._prove(options.credentials())
        self._greeted = True
        self._look_soon()

    async def _prove(self, credentials: Credentials) -> None:
        encrypted = self.options.tls is not None or self.address.is_local
        if credentials.mechanism == "OAUTHBEARER" and not encrypted:
            raise error(
                "not_encrypted",
                f"{self.address}: a JWT can only be sent over TLS",
                remedy="Pass tls=True or an andyx.Tls object to connect().",
            )
        proof = Proof(credentials)
        fields: dict[str, Any] = {"mechanism": proof.mechanism, "data": proof.first()}
        while True:
            reply = await self.ask("Authenticate", fields)
            if reply.body != "AuthenticateReply":
                raise error("unauthorized", f"{self.address}: invalid authentication response")
            table = reply.table
            data = proof.answer(bytes(reply.bytes(0)), table.Done())
            if data is None:
                break
            fields = {"data": data}
        expires_us = table.ExpiresUs()
        if expires_us:
            self._prove_again(expires_us / 1e6)

    def _prove_again(self, expires: float) -> None:
        """Before the connection ends: what is read from a file may have been renewed."""
        left = expires - time.time()

        async def renew() -> None:
            await asyncio.sleep(max(left * 0.8, 1))
            assert self.options.credentials is not None
            try:
                await self._prove(self.options.credentials())
            except Error:  # the server ends the connection when its time has come
                pass

        self._proving = self._loop.create_task(renew())

    def connection_lost(self, exc: Exception | None) -> None:
        """Of asyncio."""
        if isinstance(exc, ssl.SSLError) and self.refusal is None:
            self.refusal = _no_tls(self.address, exc)
        why = f": {exc}" if exc else ""
        self._end(error("connection_lost", f"{self.address}: the connection was closed{why}"))
        if not self._gone.done():
            self._gone.set_result(None)

    def _end(self, reason: Error) -> None:
        if self._reason is not None:
            return
        self._reason = reason
        self.up = False
        if self._greeted and not isinstance(reason, Closed):
            _log.warning("connection lost: %s", reason.message)
        if self._timer is not None:
            self._timer.cancel()
        if self._proving is not None and self._proving is not asyncio.current_task():
            self._proving.cancel()
        self._buffer.clear()
        unsent, self._queue = self._queue, deque()
        waiting, self._callbacks = self._callbacks, {}
        self.streams.clear()
        self.attachments.clear()
        for on_reply, _ in waiting.values():
            on_reply(None, _lost(reason, "maybe_stored"))
        for _, _, on_reply in unsent:
            on_reply(None, _lost(reason, "not_stored"))
        users, self.users = self.users, set()
        for user in users:
            user.connection_lost(self, reason)

    def abort(self, reason: Error) -> None:
        """Ends it at once."""
        self._end(reason)
        if self._transport is not None:
            self._transport.abort()

    async def close(self, reason: Error) -> None:
        """Ends it, once what was sent has left."""
        self._end(reason)
        if self._transport is None:
            return
        self._end_turn()
        self._transport.close()
        done, _ = await asyncio.wait({self._gone}, timeout=_CLOSING_SECONDS)
        if not done:
            self._transport.abort()
            await asyncio.wait({self._gone})


def _lost(reason: Error, stored: str) -> Error:
    if isinstance(reason, Closed):  # by the program itself
        closed = again(reason)
        closed.stored = stored
        return closed
    return error("connection_lost", reason.message, stored=stored)


def _reason_in(table: Any, code: str) -> Error:
    found = table.Error()
    return error(code, "closed by the server") if found is None else frames.error_of(found)


def assignment_in(table: Any) -> dict[int, int]:
    """The partitions of a SubscribeReply or Assigned, each with its epoch."""
    count = min(table.PartitionsLength(), table.PartitionEpochsLength())
    return {table.Partitions(i): table.PartitionEpochs(i) for i in range(count)}


def into(answer: asyncio.Future[Reply]) -> OnReply:
    """Puts a reply into a future, unless its waiter has gone."""

    def take(reply: Reply | None, reason: Error | None) -> None:
        if answer.done():
            return
        if reply is not None:
            answer.set_result(reply)
        else:
            assert reason is not None
            answer.set_exception(reason)

    return take


# ---- Connecting ----


async def connect(address: Address, options: ConnectionOptions) -> Connection:
    """Connects and says hello. The errors are those of the server, or ``unreachable``."""
    seconds = min(options.connect_timeout_ms, options.ping_timeout_ms) / 1000
    connection: Connection | None = None
    try:
        connection = await within(seconds, _dial(address, options), _drop)
        await within(seconds, connection.greet())
        return connection
    except TimeoutError:
        reason = error("unreachable", f"{address}: no response within {seconds:g} s")
    except ssl.SSLError as why:
        reason = _no_tls(address, why)
    except OSError as why:
        reason = error("unreachable", f"{address}: {why.strerror or why}")
    except Error as why:
        reason = (connection and connection.refusal) or why
    except BaseException:
        if connection is not None:
            connection.abort(error("connection_lost", f"{address}: the attempt was cancelled"))
        raise
    if connection is not None:
        connection.abort(reason)
    if str(address) not in reason.message:
        reason.message = f"{address}: {reason.message}"
    raise reason from None


def _no_tls(address: Address, why: ssl.SSLError) -> Error:
    if isinstance(why, ssl.SSLEOFError | ssl.SSLZeroReturnError):
        return error("unreachable", f"{address}: the connection was closed during the handshake")
    if isinstance(why, ssl.SSLCertVerificationError):
        text = f"cannot verify the server's certificate: {why.verify_message}"
        remedy = "Check that Tls.ca_file has the CA of the certificate and that the host matches."
    elif why.reason == "WRONG_VERSION_NUMBER":
        text = "the server does not use TLS on this port"
        remedy = "Check the port, connect without tls, or enable TLS on the server."
    else:
        text, remedy = f"the TLS handshake failed: {why}", ""
    return error("not_encrypted", f"{address}: {text}", remedy=remedy)


def _drop(connection: Connection) -> None:
    connection.abort(
        error("connection_lost", f"{connection.address}: the connection is not needed")
    )


async def _dial(address: Address, options: ConnectionOptions) -> Connection:
    loop = asyncio.get_running_loop()

    def make() -> Connection:
        return Connection(address, options)

    if address.is_path:
        _, connection = await loop.create_unix_connection(make, address.host)
        return connection
    hosts = await _hosts_of(address)
    context = options.tls() if options.tls is not None else None
    server_hostname = address.host if context is not None else None

    async def dial_one(host: Any) -> Connection:
        _, connection = await loop.create_connection(
            make, host, address.port, ssl=context, server_hostname=server_hostname
        )
        return connection

    if len(hosts) == 1:
        return await dial_one(hosts[0])
    return await _first_of([dial_one(host) for host in hosts])


async def _hosts_of(address: Address) -> list[Any]:
    """The addresses of a name, anew each time: it may lead elsewhere by now."""
    try:
        ipaddress.ip_address(address.host)
        return [address.host]
    except ValueError:
        pass
    loop = asyncio.get_running_loop()
    try:
        found = await loop.getaddrinfo(address.host, address.port, type=1)
    except (RuntimeError, UnicodeError) as reason:  # at the end of a program there are no threads
        raise OSError(str(reason)) from reason
    return list(dict.fromkeys(info[4][0] for info in found))


async def _first_of(attempts: list[Any]) -> Connection:
    """Begins one after the other, without waiting long for one; the first that succeeds."""
    waiting = deque(attempts)
    running: set[asyncio.Task[Connection]] = set()
    winner: Connection | None = None
    failure: BaseException = OSError("the host name has no address")
    try:
        while winner is None and (waiting or running):
            if waiting:
                running.add(start_attempt(waiting.popleft()))
            done, running = await asyncio.wait(
                running,
                timeout=_ADDRESS_HEAD_START if waiting else None,
                return_when=asyncio.FIRST_COMPLETED,
            )
            for task in done:
                reason = task.exception()
                if reason is not None:
                    failure = reason
                elif winner is None:
                    winner = task.result()
                else:
                    _drop(task.result())
    finally:
        for coroutine in waiting:
            coroutine.close()
        for task in running:
            task.cancel()
        for outcome in await asyncio.gather(*running, return_exceptions=True):
            if isinstance(outcome, Connection):
                _drop(outcome)
    if winner is None:
        raise failure
    return winner
