"""How much a producer has under way: enough to keep the server busy, and not more.

That is what is stored within a short time, the aim, at the highest rate of late. Where even a
single batch takes long (nodes far away, a slow disk), the aim is a few times that.

How long a single batch takes can only be seen while little is under way: for a moment every few
seconds the window is small. All producers take the same moments of the wall clock: else each would
take the queue of the others for the server's own time, and add to it.

What is stuck does not count as under way: the main of one partition may be away, and the others go
on. Where connections hold and later batches are not answered either, the server is more likely busy
than away.

Pure; times are seconds of a steady clock.
"""

from __future__ import annotations

import dataclasses
from collections import deque

SHORTEST_AIM_SECONDS = 0.012  # of waiting that is no harm
SMALLEST_COUNTED_BYTES = 4 * 1024  # with smaller batches it is the client that is behind
_AIM_IN_SINGLES = 3  # times as long as a single batch takes
_MOST_UNPROBED_SECONDS = 0.05  # of waiting beyond a single batch's time
_PATIENCE_IN_AIMS = 8
_LONGEST_PATIENCE_SECONDS = 2.0
_MEASURE_SECONDS = 0.05  # several syncs of the server
_PROBE_EVERY_SECONDS = 8.0  # it costs two round trips
_PROBED_BATCHES = 4
_DISTANT_SECONDS = 0.02
# More for each partition that waits for answers: over many, batches would be too small.
_WORTHWHILE_BYTES = 32 * 1024


@dataclasses.dataclass
class Flight:
    """Of a batch, from when it is sealed until it is answered."""

    partition: int
    size: int
    sealed_at: float
    counts: bool


class SendWindow:
    """Of one producer."""

    def __init__(self, batch_bytes: int, wall_ahead: float = 0.0) -> None:
        """`wall_ahead`: the wall clock less the steady one."""
        self._wall_ahead = wall_ahead
        self.has_room = True  # no property: it is read for each message
        self._least_bytes = 2 * batch_bytes
        self._grown_bytes = 0
        self._flights: deque[Flight] = deque()  # that may still count, the oldest first
        self._under_way_bytes = 0
        # By partition: its batches, and since when none was answered.
        self._waiting: dict[int, tuple[int, float]] = {}
        self._overtaken = 0.0  # what is older and unanswered is not just in a queue

        self._measured_from = 0.0
        self._measured_bytes = self._most_under_way_bytes = 0  # since then
        self._met_aim = False  # any batch since then
        self._rates = deque([0.0], maxlen=8)  # bytes/s of the last measurements

        self._probe_at = 0.0  # when the next one begins, or from when this one counts; 0: not yet
        self._to_probe = 0  # batches that are still to be seen
        self._probed = 0.0  # the least that these have taken
        self._set_single(0.0)

    def sealed(self, partition: int, size: int, now: float) -> Flight:
        """A batch of so many bytes is under way."""
        batches, since = self._waiting.get(partition, (0, now))
        self._waiting[partition] = batches + 1, since
        flight = Flight(partition, size, now, not self._is_stuck(since, now))
        if flight.counts:
            self._flights.append(flight)
            self._under_way_bytes += size
            self._most_under_way_bytes = max(self._most_under_way_bytes, self._under_way_bytes)
        self.tick(now)
        return flight

    def answered(self, flight: Flight, stored: bool, now: float) -> None:
        """A batch that is not stored says nothing about the speed of the server."""
        batches, _ = self._waiting.pop(flight.partition)
        if batches > 1:
            self._waiting[flight.partition] = batches - 1, now
        if stored:
            self._learn(flight, now)
        self._forget(flight)
        self.tick(now)

    def main_is_away(self, now: float) -> None:
        """Of something that is under way."""
        self._overtaken = now + SHORTEST_AIM_SECONDS

    def tick(self, now: float) -> None:
        """From time to time, while it has no room."""
        flights = self._flights
        while flights and (not flights[0].counts or self._is_stuck(flights[0].sealed_at, now)):
            self._forget(flights.popleft())
        size = self._grown_bytes
        if not self._to_probe:
            size += self._least_bytes + len(self._waiting) * _WORTHWHILE_BYTES
        self.has_room = self._under_way_bytes <= size

    def _is_stuck(self, since: float, now: float) -> bool:
        """During a probe too little is sent for anything to overtake it."""
        if now - since < self._patience:
            return False
        may_be_busy = since >= self._overtaken and not self._to_probe
        return not may_be_busy or now - since >= _LONGEST_PATIENCE_SECONDS

    def _forget(self, flight: Flight) -> None:
        if flight.counts:
            flight.counts = False
            self._under_way_bytes -= flight.size

    def _set_single(self, seconds: float) -> None:
        self._single = seconds  # the least that a batch has taken
        # A round trip is so long that the limit on batches in flight limits the rate.
        self.is_distant = seconds >= _DISTANT_SECONDS
        self._aim = max(SHORTEST_AIM_SECONDS, _AIM_IN_SINGLES * seconds)
        if not self._probed:  # most of that time may have been the queue of other producers
            self._aim = min(self._aim, seconds + _MOST_UNPROBED_SECONDS)
        self._patience = min(_PATIENCE_IN_AIMS * self._aim, _LONGEST_PATIENCE_SECONDS)

    def _learn(self, flight: Flight, now: float) -> None:
        took = now - flight.sealed_at
        if not self._probe_at:
            self._measured_from = flight.sealed_at
            self._plan_probe(now)
            self._set_single(took)
        elif took < self._single:
            self._set_single(took)
        self._overtaken = max(self._overtaken, flight.sealed_at)
        self._met_aim |= took <= self._aim
        hardly_queued = 2 * took < _AIM_IN_SINGLES * self._single and took < self._aim
        if self._to_probe or now >= self._probe_at:
            self._probe(flight.sealed_at, took, now)
        elif 2 * took < self._aim or hardly_queued:
            # slow start: a burst would be over before its rate is known
            grown = min(self._grown_bytes + flight.size, 2 * self._most_under_way_bytes)
            self._grown_bytes = max(self._grown_bytes, grown)
        self._measured_bytes += flight.size
        if now - self._measured_from >= _MEASURE_SECONDS:
            if not self._met_aim and not self._to_probe:
                self._rates.clear()  # a higher one was only a lucky turn among other producers
            self._met_aim = False
            self._rates.append(self._measured_bytes / (now - self._measured_from))
            self._measured_from, self._measured_bytes = now, 0
            self._most_under_way_bytes = self._under_way_bytes
            self._resize()

    def _probe(self, sealed_at: float, took: float, now: float) -> None:
        """What all producers had under way at its begin is gone after as long as a batch took then.

        What is sealed later has little before it.
        """
        if not self._to_probe:
            if sealed_at > self._probe_at:  # it was idle, and is too late
                self._plan_probe(now)
                return
            self._probe_at, self._to_probe, self._probed = now + took, _PROBED_BATCHES, took
        self._probed = min(self._probed, took)
        if sealed_at > self._probe_at:
            self._to_probe -= 1
            if not self._to_probe:
                self._set_single(self._probed)
                self._plan_probe(now)
        self._resize()

    def _plan_probe(self, now: float) -> None:
        late = (now + self._wall_ahead) % _PROBE_EVERY_SECONDS
        self._probe_at = now + _PROBE_EVERY_SECONDS - late

    def _resize(self) -> None:
        within = SHORTEST_AIM_SECONDS / 4 if self._to_probe else self._aim
        self._grown_bytes = int(max(self._rates) * within)
