"""Supervises the handlers of `Client.work`: slots, extensions, outcomes and the shutdown."""

from __future__ import annotations

import asyncio
import contextlib
import dataclasses
import logging
import time
from collections.abc import Callable, Coroutine
from typing import Any, Protocol

from . import checks
from .consumer import reason_of
from .errors import Error, closed, counted
from .handlers import Handlers
from .inbox import JobNews
from .job import Job, Reject, Retry, job_of
from .subscription_settings import MAX_SPAN_MS, Span
from .tasks import Tasks
from .values import AnswerKind, Message
from .work_consumer import WorkConsumer

_MAX_CONCURRENCY = 10_000
_CHECK_SECONDS = 0.05  # the period of the checks of `stop` and of the time limit
_EXTEND_SECONDS = 1.0
_EXTENSIONS_PER_ACK_TIMEOUT = 4
_GRACE_SECONDS = 3.0  # for cancelled handlers, and for the flush after an interruption
# From the shutdown timeout to the end of the flush. The margin covers the delay in noticing `stop`.
_CLOSE_SECONDS = 4.0 - 2 * _CHECK_SECONDS

_log = logging.getLogger("andyx")


class Stop(Protocol):
    """An event of `threading`, `asyncio` or `multiprocessing`."""

    def is_set(self) -> bool:
        """Returns whether the worker should shut down. It is called on another thread."""


@dataclasses.dataclass
class WorkOptions:
    """The arguments of `Client.work` that do not apply to its consumer."""

    concurrency: int
    time_limit_ms: int
    shutdown_timeout_ms: int
    stop: Stop | None

    @classmethod
    def of(
        cls, concurrency: int, time_limit_ms: Span, shutdown_timeout_ms: Span, stop: Stop | None
    ) -> WorkOptions:
        """Returns the checked options, or raises ``bad_argument``."""
        if stop is not None and not callable(getattr(stop, "is_set", None)):
            raise Error("bad_argument", f"stop must be an event, not {stop!r}")
        return cls(
            checks.whole("concurrency", concurrency, 1, _MAX_CONCURRENCY),
            checks.milliseconds("time_limit_ms", time_limit_ms, MAX_SPAN_MS, 1),
            checks.milliseconds("shutdown_timeout_ms", shutdown_timeout_ms, MAX_SPAN_MS),
            stop,
        )


@dataclasses.dataclass(slots=True)
class _Run:
    message: Message  # The handler could change the fields of its job.
    started: float
    is_overdue: bool = False  # It has exceeded the time limit.
    is_unwanted: bool = False  # It was cancelled through no fault of the job.
    is_void: bool = False  # Its offset may belong to another job now.
    is_in_doubt: bool = False  # Its extensions have been unconfirmed for too long.


class Worker:
    """One call of `Client.work`. Use it only on the event loop of its consumer."""

    def __init__(self, consumer: WorkConsumer, handlers: Handlers, options: WorkOptions) -> None:
        assert options.stop is not None
        self._consumer = consumer
        self._handlers = handlers
        self._options = options
        self._stop = options.stop
        self._tasks = Tasks()
        # Each takes a slot. They are in the order of their start.
        self._runs: dict[Job, _Run] = {}
        self._has_slot = asyncio.Event()
        self._changed = asyncio.Event()  # A condition of `_wait_until` may hold.
        self._has_ended = False  # The consumer cannot continue.
        self._is_interrupted = False
        self._extended_at = time.monotonic()
        self._failure: BaseException | None = None
        consumer.on_news = self._apply_news

    def interrupt(self) -> None:
        """Shuts down without waiting for the shutdown timeout."""
        self._is_interrupted = True
        self._changed.set()

    def consumer_ended(self) -> None:
        """Makes `run` cancel the handlers and raise the consumer's error."""
        self._has_ended = True
        self.interrupt()

    async def run(self) -> None:
        """Processes jobs until the shutdown is complete, and closes the consumer."""
        try:
            self._start(self._consumer.open())
            self._start(self._supervise())
            intake = self._start(self._take_jobs())
            await self._wait_until(lambda: self._is_interrupted or self._stop.is_set())
            intake.cancel()
            await self._shut_down()
        finally:
            for job in self._runs:
                self._handlers.cancel(job)
            self._runs.clear()
            self._handlers.close()
            await self._consumer.abandon(closed("consumer"))
            await self._tasks.close()
        if self._failure is not None:
            raise self._failure

    def _start(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        def check(task: asyncio.Task[None]) -> None:
            if not task.cancelled() and task.exception() is not None:
                self._failure = self._failure or task.exception()
                self.interrupt()

        task = self._tasks.start(work)
        task.add_done_callback(check)
        return task

    async def _wait_until(self, holds: Callable[[], bool], seconds: float | None = None) -> None:
        deadline = None if seconds is None else time.monotonic() + seconds
        loop = asyncio.get_running_loop()
        while not holds() and (deadline is None or time.monotonic() < deadline):
            self._changed.clear()
            timer = loop.call_later(_CHECK_SECONDS, self._changed.set)
            try:
                await self._changed.wait()
            finally:
                timer.cancel()

    async def _shut_down(self) -> None:
        consumer, seconds = self._consumer, self._options.shutdown_timeout_ms / 1000
        if not self._has_ended:
            consumer.drain(seconds + _CLOSE_SECONDS)
        await self._wait_until(lambda: self._is_interrupted or not self._runs, seconds)
        for job, run in self._runs.items():
            run.is_unwanted = run.is_unwanted or not run.is_overdue
            if not job.cancelled.is_set():
                self._warn("job_interrupted", run, "was cancelled by the shutdown")
            self._handlers.cancel(job)
        await self._wait_until(lambda: not self._runs, _GRACE_SECONDS)
        if self._runs:
            _log.warning(
                "the worker of %s is stopping with %s still running, whose jobs are redelivered",
                consumer.topic,
                counted(len(self._runs), "cancelled handler"),
                extra={"code": "jobs_abandoned"},
            )
        consumer.check_open()
        closing = self._start(consumer.close())
        closing.add_done_callback(lambda _: self._changed.set())
        await self._wait_until(lambda: closing.done() or self._is_interrupted)
        await self._wait_until(closing.done, _GRACE_SECONDS)
        if closing.done():
            closing.result()
        else:
            _log.warning(
                "the worker of %s was interrupted before the server confirmed its "
                "acknowledgements, so their jobs may run again",
                consumer.topic,
            )

    # ---- Running jobs ----

    async def _take_jobs(self) -> None:
        while True:
            while len(self._runs) >= self._options.concurrency:
                self._has_slot.clear()
                await self._has_slot.wait()
            if self._stop.is_set():
                return
            message = await self._consumer.receive()
            assert message is not None
            if self._stop.is_set():
                self._consumer.respond(AnswerKind.GIVE_BACK, message.partition, message.offset)
                return
            job = job_of(message)
            self._handlers.start(job, self._returned)
            self._runs[job] = _Run(message, time.monotonic())

    def _returned(self, job: Job, failure: BaseException | None) -> None:
        run = self._runs.get(job)
        if run is None:  # The worker has stopped without it.
            return
        if not run.is_void:
            self._warn_if_paused(run, time.monotonic())
            if failure is not None:
                self._failed(run, failure)
            elif job.outputs:
                self._start(self._acknowledge_with_outputs(job, run))
                return
            else:
                self._respond(run, AnswerKind.ACKNOWLEDGE)
        self._free_slot(job)

    def _free_slot(self, job: Job) -> None:
        self._runs.pop(job, None)
        self._has_slot.set()
        if not self._runs and (self._is_interrupted or self._stop.is_set()):
            self._changed.set()

    def _respond(self, run: _Run, kind: AnswerKind, delay_ms: int = 0, reason: str = "") -> None:
        self._consumer.respond(kind, run.message.partition, run.message.offset, delay_ms, reason)

    async def _acknowledge_with_outputs(self, job: Job, run: _Run) -> None:
        """An outage must not repeat a job that has succeeded, so this waits until it is over."""
        consumer = self._consumer
        while not run.is_void and not self._has_ended:
            try:
                encoded = await consumer._prepare_outputs(run.message, job.outputs)
                if not run.is_void:
                    consumer._queue_outputs(run.message, *encoded)
            except Exception as failure:
                if isinstance(failure, Error) and failure.retriable and not run.is_overdue:
                    await asyncio.sleep(_CHECK_SECONDS)
                    continue
                if not run.is_void:
                    self._failed(run, failure)
            break
        self._free_slot(job)

    def _failed(self, run: _Run, failure: BaseException) -> None:
        if isinstance(failure, Reject):
            self._warn("job_rejected", run, f"was rejected: {failure.reason or 'no reason'}")
            self._respond(run, AnswerKind.DEAD_LETTER, 0, failure.reason)
        elif run.is_unwanted:
            self._respond(run, AnswerKind.GIVE_BACK)
        elif isinstance(failure, Retry):
            self._warn("job_failed", run, f"requested a retry: {failure.reason or 'no reason'}")
            self._respond(run, AnswerKind.UNACKNOWLEDGE, failure.delay_ms, failure.reason)
        else:
            text = _text_of(failure)
            if run.is_overdue and isinstance(failure, asyncio.CancelledError):
                text = "the job exceeded its time limit"
            self._warn("job_failed", run, f"failed: {text}", failure)
            self._respond(run, AnswerKind.UNACKNOWLEDGE, 0, text)

    def _warn(self, code: str, run: _Run, what: str, cause: BaseException | None = None) -> None:
        message = run.message
        _log.warning(
            "the job at offset %d of %s, partition %d (attempt %d) %s",
            message.offset,
            self._consumer.topic,
            message.partition,
            message.delivery_count,
            what,
            exc_info=cause,
            extra={"code": code},
        )

    # ---- Locks ----

    async def _supervise(self) -> None:
        while True:
            period = self._consumer.ack_timeout_ms / 1000 / _EXTENSIONS_PER_ACK_TIMEOUT
            period = min(period or _EXTEND_SECONDS, _EXTEND_SECONDS)
            due = self._extended_at + period
            await asyncio.sleep(min(due - time.monotonic(), _CHECK_SECONDS))
            now = time.monotonic()
            self._cancel_overdue(now)
            if now >= due:
                self._extend(now, period)
                self._extended_at = now

    def _cancel_overdue(self, now: float) -> None:
        limit = self._options.time_limit_ms / 1000
        for job, run in self._runs.items():
            if now < run.started + limit:
                return
            if not run.is_overdue:
                run.is_overdue = True
                what = f"has exceeded its time limit of {limit:g} s"
                self._warn("time_limit_exceeded", run, what)
                self._handlers.cancel(job)

    def _extend(self, now: float, period: float) -> None:
        """Visits every run, at most four times per ack timeout or once per second."""
        by_partition: dict[int, dict[int, Job]] = {}
        for job, run in self._runs.items():
            if not run.is_overdue and not run.is_void:
                self._warn_if_paused(run, now)
                by_partition.setdefault(run.message.partition, {})[run.message.offset] = job
        for partition, jobs in by_partition.items():
            unconfirmed_seconds = self._consumer.extend_running(partition, list(jobs))
            limit = self._consumer.lock_limit_seconds(partition)
            # The last confirmation was one period before the first unconfirmed extension.
            if unconfirmed_seconds + period >= limit:
                for job in jobs.values():
                    if now - self._runs[job].started + period >= limit:
                        self._lock_in_doubt(job, self._runs[job])

    def _warn_if_paused(self, run: _Run, now: float) -> None:
        """After a pause, an acknowledgement can be sent on a connection that has already ended.

        A finished claim then no longer shows whether the job has also run elsewhere.
        """
        seconds = now - max(run.started, self._extended_at)
        limit = self._consumer.lock_limit_seconds(run.message.partition)
        if seconds >= limit and not run.is_in_doubt:
            run.is_in_doubt = True
            what = f"may have lost its lock: the worker was paused for {seconds:.0f} s"
            self._warn("lock_lost", run, what)

    def _lock_in_doubt(self, job: Job, run: _Run) -> None:
        if not run.is_in_doubt:
            run.is_in_doubt = True
            self._warn("lock_lost", run, "may have lost its lock: the server is not responding")
        if self._consumer.is_key_ordered:
            self._handlers.cancel(job)

    def _apply_news(self, news: JobNews, partition: int, offsets: list[int]) -> None:
        if news is JobNews.LOST and not self._consumer.is_key_ordered:
            return  # The handler continues, and the first success counts.
        affected = set(offsets)
        is_finished = news in (JobNews.FINISHED, JobNews.OVERTAKEN)
        for job, run in self._runs.items():
            if run.message.partition == partition and run.message.offset in affected:
                run.is_void = run.is_void or news is JobNews.VOID
                run.is_unwanted = run.is_unwanted or is_finished
                self._handlers.cancel(job)


def _text_of(failure: BaseException) -> str:
    with contextlib.suppress(Exception):  # The application's __str__ can fail.
        if text := reason_of(str(failure)):
            return text
    return type(failure).__name__
