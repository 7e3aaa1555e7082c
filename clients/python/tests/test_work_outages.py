"""What `work` does and logs if its connection, its coordinator or its server fails."""

import asyncio
import contextlib
import math
import threading
import time
from collections.abc import AsyncIterator

import pytest
from conftest import Server, condition, connect, coroutine
from harness.ports import HOST, free_port
from test_work import LOCK_LIMIT_SECONDS, PATIENCE_SECONDS, Deadline, codes, lag, send

import andyx
from andyx import blocking, frames


class Proxy:
    """Forwards frames between clients and a server, except those of the types in `drops`."""

    def __init__(self, server: Server) -> None:
        self.drops: set[str] = set()
        self.dropped: list[str] = []
        self.forwarded: list[str] = []
        self.failing_opens = 0.0  # This many StreamOpen requests break their connection.
        self.address = ""
        self._server = server
        self._writers: list[asyncio.StreamWriter] = []
        self._pumps: list[asyncio.Task[None]] = []

    def cut(self) -> None:
        while self._writers:
            self._writers.pop().close()

    @contextlib.asynccontextmanager
    async def client(self) -> AsyncIterator[andyx.Client]:
        port = free_port()
        self.address = address = f"{HOST}:{port}"
        async with await asyncio.start_server(self._accept, HOST, port):
            try:
                async with andyx.connect(address, front_door=True, backoff_max_ms=50) as client:
                    yield client
            finally:
                self.cut()
                await asyncio.gather(*self._pumps)

    async def _accept(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        host, port = self._server.address.split(":")
        replies, requests = await asyncio.open_connection(host, int(port))
        self._writers += writer, requests
        for source, sink in (reader, requests), (replies, writer):
            self._pumps.append(asyncio.create_task(self._pump(source, sink)))

    async def _pump(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with contextlib.closing(writer), contextlib.suppress(EOFError, OSError):
            while size := await reader.readexactly(4):
                frame = await reader.readexactly(int.from_bytes(size, "little"))
                if (body := frames.Reply(frame).body) in self.drops:
                    self.dropped.append(body)
                elif body == "StreamOpen" and self.failing_opens:
                    self.failing_opens -= 1
                    self.dropped.append(body)
                    return
                else:
                    self.forwarded.append(body)
                    writer.write(size + frame)


class HeldJob:
    """A handler that succeeds when the test releases it."""

    def __init__(self) -> None:
        self.jobs: list[andyx.Job] = []
        self.release = asyncio.Event()

    async def __call__(self, job: andyx.Job) -> None:
        self.jobs.append(job)
        await self.release.wait()


async def until_finished(server: Server, topic: str) -> None:
    deadline = time.monotonic() + PATIENCE_SECONDS / 4
    while await asyncio.to_thread(lag, server, topic):
        assert time.monotonic() < deadline, "the job was not acknowledged"


@coroutine
async def test_a_job_is_claimed_while_the_coordinator_is_unavailable(
    server: Server, topic: str, caplog: pytest.LogCaptureFixture
) -> None:
    await asyncio.to_thread(send, server, topic, [b"a"])
    proxy, handler, stop = Proxy(server), HeldJob(), Deadline()
    async with proxy.client() as client:
        call = asyncio.create_task(client.work(topic, "q", handler, stop=stop))
        await condition(lambda: handler.jobs)
        proxy.drops = {"Subscribe"}
        proxy.cut()
        await condition(lambda: proxy.dropped)
        handler.release.set()
        await until_finished(server, topic)
        stop.set()
        await call
    assert len(handler.jobs) == 1 and "lock_lost" not in codes(caplog)


@pytest.mark.parametrize("state", ["running", "succeeded", "acknowledged"])
@coroutine
async def test_a_finished_claim_is_logged_unless_this_worker_may_have_finished_it(
    own_server: Server, caplog: pytest.LogCaptureFixture, state: str
) -> None:
    await asyncio.to_thread(send, own_server, "t", [b"a"])
    proxy, handler, stop = Proxy(own_server), HeldJob(), Deadline(LOCK_LIMIT_SECONDS)
    async with proxy.client() as client, connect(own_server) as direct:
        call = asyncio.create_task(client.work("t", "q", handler, stop=stop))
        await condition(lambda: handler.jobs)
        if state == "acknowledged":
            proxy.drops = {"Done"}
            handler.release.set()
        else:
            proxy.drops = {"StreamOpen"}
            proxy.cut()
            await condition(lambda: proxy.dropped)
            if state == "succeeded":
                handler.release.set()
            async with direct.subscribe("t", "q") as other:  # It gets the job after the limit.
                other.acknowledge(
                    await other.receive((LOCK_LIMIT_SECONDS + PATIENCE_SECONDS) * 1000)
                )
        await until_finished(own_server, "t")
        caplog.clear()  # The worker may have logged its unconfirmed extensions.
        proxy.drops = set()
        proxy.cut()
        if state == "running":
            await condition(handler.jobs[0].cancelled.is_set)
        stop.set()
        await call
    lost = [one for one in caplog.messages if "lost the lock" in one]
    assert len(lost) == (state != "acknowledged")


@coroutine
async def test_the_shutdown_timeout_logs_each_job_that_it_cancels(
    server: Server, topic: str, caplog: pytest.LogCaptureFixture
) -> None:
    await asyncio.to_thread(send, server, topic, [b"a", b"b"])
    handler, stop = HeldJob(), Deadline()
    async with connect(server) as client:
        work = client.work(topic, "q", handler, concurrency=2, shutdown_timeout_ms=1, stop=stop)
        call = asyncio.create_task(work)
        await condition(lambda: len(handler.jobs) == 2)
        stop.set()
        await call
    assert codes(caplog) == ["job_interrupted"] * 2


@coroutine
async def test_a_worker_whose_stream_close_is_lost_leaves_no_lock(
    server: Server, topic: str
) -> None:
    await asyncio.to_thread(send, server, topic, [b"a"])
    proxy, stop = Proxy(server), Deadline()
    jobs: list[andyx.Job] = []

    async def handle(job: andyx.Job) -> None:
        jobs.append(job)

    async with proxy.client() as client, connect(server) as direct:
        call = asyncio.create_task(client.work(topic, "q", handle, stop=stop))
        await condition(lambda: jobs)
        await until_finished(server, topic)
        proxy.drops = {"StreamClose"}
        stop.set()
        await call
        await asyncio.to_thread(send, server, topic, [b"b"])
        async with direct.subscribe(topic, "q") as other:
            assert (await other.receive(PATIENCE_SECONDS * 1000)).payload == b"b"
        assert proxy.dropped == ["StreamClose"]


@pytest.mark.bounds
@coroutine
async def test_the_final_flush_ends_4_seconds_after_the_shutdown_timeout(
    server: Server, topic: str
) -> None:
    await asyncio.to_thread(send, server, topic, [b"a"])
    proxy, handler, stop = Proxy(server), HeldJob(), Deadline()
    async with proxy.client() as client:
        work = client.work(topic, "q", handler, shutdown_timeout_ms=1, stop=stop)
        call = asyncio.create_task(work)
        await condition(lambda: handler.jobs)
        proxy.drops = {"Answer", "Unsubscribe"}
        handler.release.set()
        await condition(lambda: proxy.dropped)
        stop.set()
        stopped_at = time.monotonic()
        with pytest.raises(andyx.Unavailable, match="acknowledgements of 1 message"):
            await call
        assert 3 < time.monotonic() - stopped_at < 5


def test_a_job_that_succeeds_after_a_pause_of_the_worker_is_logged(
    server: Server, topic: str, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("andyx.work_consumer.WorkConsumer.lock_limit_seconds", lambda *_: 2)
    send(server, topic, [b"a"])
    started, resumed = threading.Event(), threading.Event()

    class PausingStop:
        def is_set(self) -> bool:
            if started.is_set() and not resumed.is_set():
                time.sleep(2)  # This suspends the worker's event loop.
                resumed.set()
            return resumed.is_set()

    def handle(job: andyx.Job) -> None:
        started.set()
        resumed.wait(PATIENCE_SECONDS)

    with blocking.connect(server.address) as client:
        client.work(topic, "q", handle, stop=PausingStop())
    assert codes(caplog) == ["lock_lost"]


async def close_during_outage(server: Server, topic: str, api: str, failures: float) -> None:
    """Closes a consumer that has lost its stream, and fails this many more attempts to reopen it.

    If the stream can reopen, the server must receive its StreamClose.
    """
    await asyncio.to_thread(send, server, topic, [b"a"])
    proxy, handler, stop = Proxy(server), HeldJob(), Deadline()
    handler.release.set()
    options = {"type": "queue", "ack_timeout_ms": 60_000}
    async with proxy.client() as client, contextlib.AsyncExitStack() as stack:
        if api == "work":
            call = asyncio.create_task(client.work(topic, "q", handler, stop=stop))
            await condition(lambda: handler.jobs)
            await until_finished(server, topic)
            await condition(lambda: "Done" in proxy.forwarded)
        elif api == "asyncio":
            consumer = await client.subscribe(topic, "q", **options)
            call = asyncio.create_task(consumer.poll())
        else:
            other = await asyncio.to_thread(
                blocking.connect, proxy.address, front_door=True, backoff_max_ms=50
            )
            stack.push_async_callback(asyncio.to_thread, other.close)
            consumer = await asyncio.to_thread(other.subscribe, topic, "q", **options)
            call = asyncio.create_task(asyncio.to_thread(consumer.poll))
        proxy.failing_opens = math.inf
        proxy.cut()
        await condition(lambda: proxy.dropped)
        await asyncio.to_thread(send, server, topic, [b"b"])
        proxy.forwarded.clear()
        proxy.failing_opens = failures
        async with asyncio.timeout(PATIENCE_SECONDS / 4):
            if api == "work":
                stop.set()
                await call
                assert len(handler.jobs) == 1
            else:
                await (consumer.close() if api == "asyncio" else asyncio.to_thread(consumer.close))
                with pytest.raises(andyx.Closed):
                    await call
        if failures < math.inf:
            assert "StreamOpenReply" in proxy.forwarded
            await condition(lambda: "StreamClose" in proxy.forwarded)


@pytest.mark.parametrize("api", ["asyncio", "blocking", "work"])
@coroutine
async def test_closing_waits_for_a_stream_with_claims_to_reopen(
    server: Server, topic: str, api: str
) -> None:
    await close_during_outage(server, topic, api, failures=2)


@pytest.mark.parametrize("api", ["asyncio", "blocking", "work"])
@coroutine
async def test_closing_returns_if_the_stream_never_reopens(
    server: Server, topic: str, api: str
) -> None:
    await close_during_outage(server, topic, api, failures=math.inf)
