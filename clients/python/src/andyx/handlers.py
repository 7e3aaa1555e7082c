"""Runs the handler of `Client.work` on threads or as tasks, away from the worker's event loop."""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import functools
import inspect
import queue
import threading
from collections.abc import Callable

from .errors import Error
from .job import Job

Handler = Callable[[Job], object]
OnReturn = Callable[[Job, BaseException | None], None]


class Handlers:
    """Calls a plain function on a thread, and a coroutine function on the application's loop.

    Create it on the application's thread. Call its methods on the worker's event loop.
    """

    def __init__(self, handler: Handler, task_loop: asyncio.AbstractEventLoop | None) -> None:
        """``task_loop`` is None in the blocking API. Raises ``bad_argument``."""
        if not callable(handler):
            raise Error("bad_argument", f"handler must be callable, not {handler!r}")
        functions = handler, type(handler).__call__
        if any(map(inspect.isgeneratorfunction, functions)) or any(
            map(inspect.isasyncgenfunction, functions)
        ):
            raise Error("bad_argument", "handler must not be a generator", remedy="Remove yield.")
        self._is_coroutine = any(map(inspect.iscoroutinefunction, functions))
        if self._is_coroutine and task_loop is None:
            raise _needs_asyncio()
        self._handler = handler
        self._task_loop = task_loop
        self._context = contextvars.copy_context()
        # Both are bounded by the concurrency. Only the application's loop uses the first.
        self._tasks: dict[Job, asyncio.Future[object]] = {}
        self._waiting: queue.SimpleQueue[Callable[[], None] | None] = queue.SimpleQueue()
        self._threads = 0
        self._running = 0

    def start(self, job: Job, on_return: OnReturn) -> None:
        """Starts a run. ``on_return`` gets its exception, or None, on the caller's event loop."""
        loop = asyncio.get_running_loop()

        def returned(failure: BaseException | None) -> None:
            self._running -= 1
            on_return(job, failure)

        def report(failure: BaseException | None) -> None:
            post(loop, functools.partial(returned, failure))

        self._running += 1
        call = functools.partial(self._context.copy().run, self._call, job, report)
        if self._is_coroutine:
            assert self._task_loop is not None
            post(self._task_loop, call)
            return
        if self._threads < self._running:
            # As daemons, handlers that ignore their cancellation do not keep the program alive.
            threading.Thread(target=self._serve, name="andyx-job", daemon=True).start()
            self._threads += 1
        self._waiting.put(call)

    def cancel(self, job: Job) -> None:
        """Asks a handler to stop. Further calls have no effect."""
        if not job.cancelled.is_set():
            job.cancelled.set()
            if self._task_loop is not None:
                post(self._task_loop, functools.partial(self._cancel_task, job))

    def close(self) -> None:
        """Ends each thread as soon as it has no job."""
        for _ in range(self._threads):
            self._waiting.put(None)

    def _serve(self) -> None:
        while call := self._waiting.get():
            call()
            del call  # An idle thread must not keep its last job in memory.

    def _call(self, job: Job, report: Callable[[BaseException | None], None]) -> None:
        try:
            result = self._handler(job)
        except BaseException as failure:
            report(failure)
            return
        if not inspect.isawaitable(result):
            report(None)
        elif self._task_loop is None:
            if inspect.iscoroutine(result):
                result.close()
            report(_needs_asyncio())
        else:

            def start_task() -> None:
                task = self._tasks[job] = asyncio.ensure_future(result)
                task.add_done_callback(lambda _: report(_failure_of(self._tasks.pop(job))))
                if job.cancelled.is_set():
                    task.cancel()

            if self._is_coroutine:
                start_task()
            else:  # For example, a lambda has returned a coroutine.
                post(self._task_loop, start_task)

    def _cancel_task(self, job: Job) -> None:
        if job in self._tasks:
            self._tasks[job].cancel()


def post(loop: asyncio.AbstractEventLoop, function: Callable[[], object]) -> None:
    """Calls a function on a loop, from any thread. It has no effect if that loop is closed."""
    with contextlib.suppress(RuntimeError):
        loop.call_soon_threadsafe(function)


def _failure_of(task: asyncio.Future[object]) -> BaseException | None:
    try:
        return task.exception()
    except asyncio.CancelledError as cancellation:
        return cancellation


def _needs_asyncio() -> Error:
    return Error(
        "bad_argument",
        "the blocking client cannot run a coroutine as a handler",
        remedy="Pass a plain function, or use andyx.connect() with asyncio.",
    )
