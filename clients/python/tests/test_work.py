"""What is specific to `work` in Python. The conformance suite covers its common behavior."""

import asyncio
import contextvars
import logging
import os
import random
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from typing import Any

import pytest
from conftest import ENVIRONMENT, HERE, Server, condition, connect, coroutine

import andyx
from andyx import blocking

PATIENCE_SECONDS = 20
LOCK_LIMIT_SECONDS = 15


class Deadline(threading.Event):
    """Also stops a worker whose test has failed to."""

    def __init__(self, extra_seconds: float = 0) -> None:
        super().__init__()
        self._end = time.monotonic() + PATIENCE_SECONDS + extra_seconds

    def is_set(self) -> bool:
        return super().is_set() or time.monotonic() > self._end


def send(server: Server, topic: str, messages: list[Any]) -> None:
    with blocking.connect(server.address) as client, client.producer(topic) as producer:
        producer.send_many(messages)


def lag(server: Server, topic: str, queue: str = "q") -> int:
    with blocking.connect(server.address) as client:
        return client.admin.describe_subscription(topic, queue).lag_messages


def codes(caplog: pytest.LogCaptureFixture) -> list[str]:
    return [getattr(record, "code", "") for record in caplog.records]


def test_a_handler_can_be_tested_without_a_server() -> None:
    job = andyx.Job(b"a", headers=[("h", b"1")], delivery_count=3)
    job.cancelled.set()
    job.outputs.append(andyx.Output("t", andyx.OutMessage(b"")))
    assert (job.payload, job.key, job.header("h"), job.header("x")) == (b"a", None, b"1", None)
    assert not andyx.Job().cancelled.is_set() and not andyx.Job().outputs
    assert all(hasattr(job, field) for field in andyx.Message._fields)
    with pytest.raises(andyx.Error):
        andyx.Retry(delay_ms=-1)


def test_threads_keep_the_order_of_each_key(server: Server, topic: str) -> None:
    keys = [b"account-%d" % i for i in range(20)]
    send(server, topic, [andyx.OutMessage(b"%d" % step, key) for key in keys for step in range(5)])
    stop = Deadline()
    events: list[tuple[bytes | None, str, int]] = []
    all_busy = threading.Barrier(8, timeout=PATIENCE_SECONDS)
    arrivals = iter(range(1_000))

    def handle(job: andyx.Job) -> None:
        step = int(job.payload)
        events.append((job.key, "start", step))
        if next(arrivals) < 8:
            all_busy.wait()
        time.sleep(random.uniform(0, 0.01))  # so that the threads overtake each other
        if step == 1 and job.delivery_count == 1:
            events.append((job.key, "failure", step))
            raise andyx.Retry(delay_ms=10)
        events.append((job.key, "success", step))
        if sum(kind == "success" for _, kind, _ in events) == 100:
            stop.set()

    with blocking.connect(server.address) as client:
        client.work(topic, "q", handle, concurrency=8, key_ordered=True, stop=stop)
    expected = [(kind, step) for step in range(5) for kind in ("start", "success")]
    expected[2:2] = [("start", 1), ("failure", 1)]
    for key in keys:
        assert [event[1:] for event in events if event[0] == key] == expected
    assert lag(server, topic) == 0


@coroutine
async def test_functions_run_on_threads_and_coroutines_on_the_loop(
    server: Server, topic: str
) -> None:
    await asyncio.to_thread(send, server, topic, [b"a"])
    tenant = contextvars.ContextVar("tenant", default="")
    tenant.set("shop")
    seen = []

    def function(job: andyx.Job) -> None:
        seen.append((threading.current_thread() is threading.main_thread(), tenant.get()))
        stop.set()

    async def task(job: andyx.Job) -> None:
        function(job)

    async with connect(server) as client:
        for number, handler in enumerate([function, task, lambda job: task(job)]):
            stop = Deadline()
            await client.work(topic, f"q{number}", handler, stop=stop)
    assert seen == [(False, "shop"), (True, "shop"), (True, "shop")]


@coroutine
async def test_a_coroutine_that_blocks_the_loop_keeps_its_job(
    server: Server, topic: str, caplog: pytest.LogCaptureFixture
) -> None:
    await asyncio.to_thread(send, server, topic, [b"a"])
    stop, logged = asyncio.Event(), threading.Event()
    watcher = logging.Handler()
    watcher.emit = lambda record: (
        getattr(record, "code", "") == "event_loop_blocked" and logged.set()
    )

    async def handle(job: andyx.Job) -> None:
        logged.wait(PATIENCE_SECONDS)  # for at least a second, which exceeds the ack timeout
        stop.set()

    logging.getLogger("andyx").addHandler(watcher)
    try:
        async with connect(server) as client:
            await client.work(topic, "q", handle, concurrency=2, ack_timeout_ms=800, stop=stop)
    finally:
        logging.getLogger("andyx").removeHandler(watcher)
    assert codes(caplog) == ["event_loop_blocked"]
    assert await asyncio.to_thread(lag, server, topic) == 0


@coroutine
async def test_cancelling_the_call_gives_its_jobs_back(server: Server, topic: str) -> None:
    await asyncio.to_thread(send, server, topic, [b"a"])
    jobs: list[andyx.Job] = []

    async def handle(job: andyx.Job) -> None:
        jobs.append(job)
        await asyncio.Event().wait()

    async with connect(server) as client:
        call = asyncio.create_task(client.work(topic, "q", handle))
        await condition(lambda: jobs)
        call.cancel()
        with pytest.raises(asyncio.CancelledError):
            await call
        assert jobs[0].cancelled.is_set()
        async with client.subscribe(topic, "q") as consumer:
            again = await consumer.receive(10_000)
            assert again is not None and again.delivery_count == 1
    assert signal.getsignal(signal.SIGTERM) is signal.SIG_DFL


@coroutine
async def test_the_time_limit_cancels_a_task(server: Server, topic: str) -> None:
    await asyncio.to_thread(send, server, topic, [b"a"])
    stop = Deadline()

    async def handle(job: andyx.Job) -> None:
        try:
            await asyncio.Event().wait()
        finally:
            stop.set()

    async with connect(server) as client:
        await client.work(topic, "q", handle, time_limit_ms=50, max_deliveries=1, stop=stop)
        letters: list[andyx.DeadLetter] = []
        while not letters:  # It is copied in the background.
            letters = [one async for one in client.dead_letters(topic).list()]
        assert letters[0].reason == "max-deliveries: the job exceeded its time limit"


def test_a_silent_server_cancels_a_job_with_key_order(
    own_server: Server, caplog: pytest.LogCaptureFixture
) -> None:
    send(own_server, "t", [andyx.OutMessage(b"a", b"key")])
    stop = Deadline(LOCK_LIMIT_SECONDS)
    waits: list[float] = []

    def handle(job: andyx.Job) -> None:
        os.kill(own_server.pid, signal.SIGSTOP)
        silent_since = time.monotonic()
        if job.cancelled.wait(LOCK_LIMIT_SECONDS + PATIENCE_SECONDS / 2):
            waits.append(time.monotonic() - silent_since)
        os.kill(own_server.pid, signal.SIGCONT)
        stop.set()

    with blocking.connect(own_server.address) as client:
        client.work("t", "q", handle, key_ordered=True, stop=stop)
    # The lock limit starts at the last extension, which is up to a second before the silence.
    assert len(waits) == 1 and waits[0] > LOCK_LIMIT_SECONDS - 1.5
    assert "lock_lost" in codes(caplog)
    assert lag(own_server, "t") == 0


def test_closing_the_client_ends_the_call(server: Server, topic: str) -> None:
    send(server, topic, [b"a"])
    client = blocking.connect(server.address)
    closing = threading.Thread(target=client.close)
    was_cancelled = []

    def handle(job: andyx.Job) -> None:
        closing.start()
        was_cancelled.append(job.cancelled.wait(PATIENCE_SECONDS))

    with pytest.raises(andyx.Closed):
        client.work(topic, "q", handle, stop=Deadline())
    closing.join()
    assert was_cancelled == [True]


def test_outputs_that_cannot_be_encoded_fail_the_job(server: Server, topic: str) -> None:
    send(server, topic, [b"a"])
    send(server, f"{topic}-out", [])
    stop = Deadline()

    def handle(job: andyx.Job) -> None:
        payload: Any = "text" if job.delivery_count == 1 else b"bytes"
        job.outputs.append(andyx.Output(f"{topic}-out", andyx.OutMessage(payload)))
        if job.delivery_count == 2:
            stop.set()

    with blocking.connect(server.address) as client:
        client.admin.create_subscription(topic, "q", type="queue", start="earliest", backoff_ms=1)
        client.work(topic, "q", handle, stop=stop)
        assert [one.payload for one in client.admin.messages(f"{topic}-out")] == [b"bytes"]


def test_invalid_arguments_of_work_are_rejected(server: Server, topic: str) -> None:
    async def task(job: andyx.Job) -> None:
        pass

    def generator(job: andyx.Job) -> Iterator[None]:
        yield

    stopped = threading.Event()
    stopped.set()
    cases: list[dict[str, Any]] = [{"handler": one} for one in (None, task, generator)]
    cases += [{"concurrency": 0}, {"concurrency": 10_001}, {"time_limit_ms": 0}, {"stop": True}]
    with blocking.connect(server.address) as client:
        for options in cases:
            with pytest.raises(andyx.Error) as raised:
                client.work(topic, "q", **{"handler": print, "stop": stopped, **options})
            assert raised.value.code == "bad_argument"


# ---- Signals ----

PRELUDE = """
import asyncio, signal, sys, andyx, andyx.blocking
address, topic = sys.argv[1:]
def handle(job):
    print("started", flush=True)
    sys.stdin.readline()
    print("cancelled" if job.cancelled.is_set() else "finished", flush=True)
"""
BLOCKING = """
with andyx.blocking.connect(address) as client:
    client.work(topic, "q", handle)
"""
ASYNCIO = """
async def main():
    async with andyx.connect(address) as client:
        await asyncio.gather(client.work(topic, "q", handle), client.work("absent", "q", handle))
asyncio.run(main())
"""


def start(*arguments: Any) -> subprocess.Popen[str]:
    return subprocess.Popen(
        [sys.executable, *arguments],
        env=ENVIRONMENT,
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        text=True,
    )


def output_after(number: int, program: subprocess.Popen[str], first_line: str) -> str:
    """Sends the signal after the first line, and then lets the handler continue."""
    timer = threading.Timer(PATIENCE_SECONDS, program.kill)
    timer.start()
    try:
        assert program.stdout is not None and program.stdout.readline() == first_line
        program.send_signal(number)
        return program.communicate("")[0]
    finally:
        timer.cancel()
        program.kill()


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT], ids=["term", "int"])
@pytest.mark.parametrize("main", [BLOCKING, ASYNCIO], ids=["blocking", "asyncio"])
def test_a_signal_lets_the_running_job_finish(
    server: Server, topic: str, main: str, number: int
) -> None:
    send(server, topic, [b"a"])
    default = "signal.signal(signal.SIGINT, signal.default_int_handler)\n"  # A shell may ignore it.
    program = start("-c", PRELUDE + default + main, server.address, topic)
    assert output_after(number, program, "started\n") == "finished\n"
    assert (program.returncode, lag(server, topic)) == (0, 0)


def test_a_signal_handler_of_the_program_stays(server: Server, topic: str) -> None:
    send(server, topic, [b"a"])
    own = "signal.signal(signal.SIGTERM, lambda *_: sys.exit(7))\n"
    program = start("-c", PRELUDE + own + BLOCKING, server.address, topic)
    output_after(signal.SIGTERM, program, "started\n")
    assert program.returncode == 7


def test_the_example_worker_runs_until_it_is_terminated(server: Server) -> None:
    send(server, "emails", [b"bob@example.com"])
    program = start(HERE / "examples/worker.py", server.address)
    assert output_after(signal.SIGTERM, program, "sent to bob@example.com\n") == ""
    assert (program.returncode, lag(server, "emails", "mailer")) == (0, 0)
