"""Logs a recurring event of jobs without flooding the log."""

from __future__ import annotations

import asyncio
import logging

from .errors import counted

_INTERVAL_SECONDS = 10

_log = logging.getLogger("andyx")


class CountedWarning:
    """Logs the first event immediately, and then the number of further events every 10 seconds.

    Use it only on its event loop.
    """

    def __init__(self, code: str, text: str) -> None:
        """``text`` is a format with the keys ``jobs``, ``partition`` and ``topic``."""
        self._code = code
        self._text = text
        self._count = 0
        self._latest: dict[str, object] = {}
        self._timer: asyncio.TimerHandle | None = None

    def add(self, count: int, topic: str, partition: int) -> None:
        """Records events of one partition."""
        self._count += count
        self._latest = {"topic": topic, "partition": partition}
        if self._timer is None:
            self._log_and_wait()

    def flush(self) -> None:
        """Logs the events that are still unreported, and stops the timer."""
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
        if self._count:
            jobs, self._count = counted(self._count, "job"), 0
            _log.warning(self._text, {"jobs": jobs, **self._latest}, extra={"code": self._code})

    def _log_and_wait(self) -> None:
        had_events = self._count > 0
        self.flush()
        if had_events:
            loop = asyncio.get_running_loop()
            self._timer = loop.call_later(_INTERVAL_SECONDS, self._log_and_wait)
