"""Estimates the cluster's time, to which a client adds delays and TTLs."""

from __future__ import annotations

import time
from typing import NamedTuple

_TOLERANCE_US = 1_000_000


class Reading(NamedTuple):
    """This machine's clocks at one instant."""

    wall_us: int
    steady_us: int


def read_clocks() -> Reading:
    """Returns the present reading."""
    return Reading(time.time_ns() // 1000, time.monotonic_ns() // 1000)


class ClusterClock:
    """This machine's own clock, unless a node has shown that to be wrong. It is thread-safe."""

    def __init__(self) -> None:
        self._offsets: Reading | None = None  # of the cluster's time from each clock

    def now_us(self) -> int:
        """Returns the cluster's time in microseconds since 1970."""
        return self.estimate(read_clocks())

    def estimate(self, now: Reading) -> int:
        """Returns the cluster's time at a reading."""
        offsets = self._offsets
        if offsets is None:
            return now.wall_us
        expected_us = now.steady_us + offsets.steady_us
        if abs(now.wall_us - expected_us) <= _TOLERANCE_US:
            return now.wall_us
        # If the two clocks have diverged since the last response, either the wall clock was set or
        # the machine was suspended. The later time makes nothing due or expire early.
        return max(expected_us, now.wall_us + offsets.wall_us)

    def learn(self, cluster_us: int, sent: Reading, now: Reading) -> None:
        """Takes the time in a node's response to a request that was sent at ``sent``.

        It ignores 0. A slow response only bounds the time, so the estimate moves no further than
        those bounds require.
        """
        if cluster_us <= 0:
            return
        latest_us = cluster_us + now.steady_us - sent.steady_us
        time_us = now.wall_us
        if not cluster_us - _TOLERANCE_US <= time_us <= latest_us + _TOLERANCE_US:
            time_us = min(max(self.estimate(now), cluster_us), latest_us)
        self._offsets = Reading(time_us - now.wall_us, time_us - now.steady_us)
