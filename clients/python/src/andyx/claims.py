"""Tracks the jobs of a queue that the application holds, so that a new stream can claim them.

See "Claims and workers" in docs/protocol.md. This module does no I/O.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from .offsets import Range, join

MAX_CLAIMS = 65_536  # of one StreamOpen

Claims = dict[int, int]
"""The append time of each job, by offset."""


class JobTable:
    """The jobs of one partition that the application has received and has not responded to.

    A response takes the claims of its jobs with it, and keeps them until it is settled.
    """

    def __init__(self) -> None:
        # Each has at most MAX_CLAIMS entries. Further jobs are not tracked.
        self.locked: Claims = {}
        self.lost: Claims = {}  # their locks have ended

    def add(self, offset: int, append_time_us: int) -> None:
        """Records that the application has received a job."""
        if self.lost:
            self.lost.pop(offset, None)
        if len(self.locked) < MAX_CLAIMS:
            self.locked[offset] = append_time_us

    def holds(self, offset: int, append_time_us: int) -> bool:
        """Returns whether this very message is in the table. It is thread-safe."""
        return append_time_us in (self.locked.get(offset), self.lost.get(offset))

    def remove(self, ranges: list[Range]) -> Claims:
        """Removes these jobs, and returns the claims of those that were locked."""
        if self.lost:
            _take(self.lost, ranges)
        return _take(self.locked, ranges)

    def lose(self, ranges: list[Range]) -> list[int]:
        """Ends the locks of these jobs, and returns the offsets of those that were locked."""
        jobs = _take(self.locked, ranges)
        if len(self.lost) + len(jobs) > MAX_CLAIMS:
            self.lost.clear()  # The application never responds to them.
        self.lost.update(jobs)
        return list(jobs)

    def regain(self, ranges: list[Range]) -> None:
        """Locks the lost jobs among these again, because the server has redelivered them."""
        if self.lost:
            self.locked.update(_take(self.lost, ranges))

    def claims(self, unsettled: Iterable[Mapping[int, int]]) -> list[tuple[int, int]]:
        """Returns the claims for a new stream, including those of the unsettled responses."""
        jobs: Claims = {}
        for more in (*unsettled, self.locked):
            jobs.update(more)
        return sorted(jobs.items())[:MAX_CLAIMS]

    def clear(self) -> None:
        """Forgets all jobs."""
        self.locked.clear()
        self.lost.clear()


def select(jobs: Claims, ranges: list[Range]) -> Claims:
    """Returns the jobs in these ranges. A wide range costs no more than one pass over ``jobs``."""
    found: Claims = {}
    for first, last in ranges if len(ranges) == 1 else join(ranges):
        for offset in range(first, last + 1) if last - first < len(jobs) else jobs:
            if first <= offset <= last and offset in jobs:
                found[offset] = jobs[offset]
    return found


def _take(jobs: Claims, ranges: list[Range]) -> Claims:
    found = select(jobs, ranges)
    for offset in found:
        del jobs[offset]
    return found
