"""Runs a `Worker` on another thread than the caller of `Client.work`, and waits for it.

A handler that blocks the application's event loop then delays neither pings nor extensions.
"""

from __future__ import annotations

import asyncio
import concurrent.futures
import contextlib
import dataclasses
import functools
import logging
import threading
import time
from collections.abc import Callable, Iterator

from .cluster import Cluster, ClusterOptions
from .connection import Slowed
from .consumer import ConsumerOptions
from .errors import Error, closed
from .handlers import Handlers, post
from .stop_signals import stop_on_signals
from .work_consumer import WorkConsumer
from .worker import Worker, WorkOptions

_POLL_SECONDS = 0.1  # Not every system interrupts a wait for a signal.
_BLOCKED_SECONDS = 1.0
_BLOCKED_WARNING_SECONDS = 60

_log = logging.getLogger("andyx")


class WorkCall:
    """One call of `Client.work`. Its public methods are thread-safe, except for `start`."""

    def __init__(self, consumer: ConsumerOptions, handlers: Handlers, options: WorkOptions) -> None:
        """Raises ``bad_argument``."""
        consumer.check()
        self._consumer_options = consumer
        self._handlers = handlers
        self._options = options
        self.outcome: concurrent.futures.Future[None] = concurrent.futures.Future()
        self.outcome.set_running_or_notify_cancel()  # A waiter that leaves must not cancel it.
        self._task: asyncio.Task[None] | None = None  # in the blocking API
        self._lock = threading.Lock()
        self._running: tuple[asyncio.AbstractEventLoop, Worker, WorkConsumer] | None = None
        self._early: list[Callable[[Worker, WorkConsumer], None]] = []  # until it is running

    def interrupt(self) -> None:
        """Cancels the handlers, and shuts down."""
        self._tell(lambda worker, _: worker.interrupt())

    def abandon(self, reason: Error) -> None:
        """Cancels the handlers, and makes the call fail without a flush."""
        self._tell(lambda _, consumer: consumer.stream_failed(reason))

    def _tell(self, act: Callable[[Worker, WorkConsumer], None]) -> None:
        with self._lock:
            if self._running is None:
                self._early.append(act)
            else:
                loop, worker, consumer = self._running
                post(loop, functools.partial(act, worker, consumer))

    @contextlib.contextmanager
    def _stoppable(self) -> Iterator[None]:
        if self._options.stop is not None:
            yield
            return
        with stop_on_signals() as self._options.stop:
            yield

    async def _run(self, cluster: Cluster) -> None:
        """Runs the worker on the current event loop, which must be that of ``cluster``."""
        consumer = WorkConsumer(cluster, self._consumer_options)
        worker = Worker(consumer, self._handlers, self._options)
        consumer.on_end = worker.consumer_ended
        with self._lock:
            self._running = asyncio.get_running_loop(), worker, consumer
        for act in self._early:
            act(worker, consumer)
        await worker.run()

    # ---- The blocking API, whose client has a dedicated thread ----

    def wait(self, begin: Callable[[], object]) -> None:
        """Calls ``begin``, which must call `start`, and waits until the worker has ended."""
        with self._stoppable():
            try:
                begin()
                while not concurrent.futures.wait([self.outcome], _POLL_SECONDS).done:
                    pass
            except BaseException:  # such as KeyboardInterrupt
                self.interrupt()
                if self._task is not None:
                    concurrent.futures.wait([self.outcome])
                raise
        self.outcome.result()

    def start(self, cluster: Cluster) -> None:
        """Starts the worker. Call it on the event loop of ``cluster``."""
        self._task = asyncio.create_task(self._run(cluster))
        self._task.add_done_callback(self._set_outcome)

    def _set_outcome(self, task: asyncio.Task[None]) -> None:
        failure = closed("client") if task.cancelled() else task.exception()
        if failure is not None:
            self.outcome.set_exception(failure)
        else:
            self.outcome.set_result(None)

    # ---- The asyncio API ----

    async def run_on_thread(self, parent: Cluster) -> None:
        """Runs the worker on a new thread, with its own connections to the same cluster."""
        loop = asyncio.get_running_loop()
        arguments = parent.options_for_copy(), loop
        thread = threading.Thread(
            target=self._run_thread, args=arguments, name="andyx", daemon=True
        )
        with self._stoppable():
            try:
                thread.start()
            except RuntimeError as failure:  # `Client.close` waits for the outcome.
                self.outcome.set_exception(failure)
            try:
                await self.ended()
            except asyncio.CancelledError:
                self.interrupt()
                await self.ended()
                raise
        self.outcome.result()

    async def ended(self) -> None:
        """Waits until the worker has ended, with or without an error."""
        loop, has_ended = asyncio.get_running_loop(), asyncio.Event()
        self.outcome.add_done_callback(lambda _: post(loop, has_ended.set))
        await has_ended.wait()

    def _run_thread(self, options: ClusterOptions, task_loop: asyncio.AbstractEventLoop) -> None:
        async def main() -> None:
            cluster = Cluster(_with_callbacks_on(task_loop, options))
            watch = asyncio.create_task(self._watch_loop(task_loop))
            try:
                await self._run(cluster)
            finally:
                watch.cancel()
                await cluster.close()

        try:
            asyncio.run(main())
        except BaseException as failure:
            self.outcome.set_exception(failure)
        else:
            self.outcome.set_result(None)

    async def _watch_loop(self, task_loop: asyncio.AbstractEventLoop) -> None:
        """Logs if the application's loop is blocked, and ends the worker if it is closed."""
        next_warning = 0.0
        responded = threading.Event()
        responded.set()
        while not task_loop.is_closed():
            if responded.is_set():
                responded.clear()
                post(task_loop, responded.set)
            elif time.monotonic() >= next_warning:
                next_warning = time.monotonic() + _BLOCKED_WARNING_SECONDS
                _log.warning(
                    "the event loop has been blocked for more than a second, which delays the jobs "
                    "of %s. Make a handler that blocks a plain function, which runs on a thread.",
                    self._consumer_options.topic,
                    extra={"code": "event_loop_blocked"},
                )
            await asyncio.sleep(_BLOCKED_SECONDS)
        self.abandon(closed("client"))


def _with_callbacks_on(loop: asyncio.AbstractEventLoop, options: ClusterOptions) -> ClusterOptions:
    on_slowed = options.connection.on_slowed
    if on_slowed is None:
        return options

    def forward(slowed: Slowed) -> None:
        post(loop, functools.partial(on_slowed, slowed))

    connection = dataclasses.replace(options.connection, on_slowed=forward)
    return dataclasses.replace(options, connection=connection)
