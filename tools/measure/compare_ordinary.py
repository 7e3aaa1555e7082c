"""Runs the ordinary loads of tools/compare, and watches the servers and their disks. README.md describes the method."""

import collections
import contextlib
import dataclasses
import json
import pathlib
import subprocess
import tempfile
import time
import typing
from collections.abc import Sequence

import disk
from compare_workloads import Work
from reporting import Failed, say
from servers import TICKS_PER_S, Measured

LEAD_IN_SECONDS = 8   # at most, of each load before it is measured
WARM_UP_SECONDS = 10  # at most, for a new server; times the system's warm-up factor
REST_SECONDS = 2      # without disk traffic, after which the background work counts as finished
SCRUBBER_BYTES_PER_S = 4_000_000  # at most; an idle node of Andy X reads a little to verify its data


def lead_in_s(work: Work) -> float:
    return min(work.seconds, LEAD_IN_SECONDS)


def warm_up_of(work: Work, factor: int) -> Work:
    """Returns the load that warms up a new server. It uses every request of the ordinary loads, and writes little."""
    return dataclasses.replace(work, name="warm-up", size=100, rate=10_000, groups=2, commits=True, reads="",
                               seconds=min(work.seconds, WARM_UP_SECONDS) * factor)


@dataclasses.dataclass(frozen=True)
class Sample:
    """The counters of the servers and their devices at one moment."""

    time_s: float
    cpu_s: float
    compiler_s: dict[str, float]  # the part of cpu_s that each compiler thread of a JVM has used
    device: collections.Counter[str]


def figures(report: dict[str, typing.Any], size: int, first: Sample, last: Sample,
            written_bytes: int) -> dict[str, typing.Any]:
    """Adds the servers' costs to the client's report.

    The samples enclose the measured time. `written_bytes` is for all messages, including those of the lead-in.
    """
    seconds = last.time_s - first.time_s
    compiling_s = sum(used_s - first.compiler_s.get(thread, 0) for thread, used_s in last.compiler_s.items())
    cpu_s = last.cpu_s - first.cpu_s - compiling_s
    device = last.device - first.device
    return report | {"cpu_s": cpu_s, "cpu_cores": cpu_s / seconds,
                     "write_factor": written_bytes / (report["stored"] * size),
                     "device_writes_per_s": device["writes"] / seconds, "device_reads_per_s": device["reads"] / seconds,
                     "device_flushes_per_s": device["flushes"] / seconds,
                     "device_written_mb_per_s": device["written_bytes"] / 1e6 / seconds,
                     "replay_mb_per_s": report["replayed"] * size / 1e6 / seconds if "replayed" in report else None}


@dataclasses.dataclass
class Ordinary:
    """One running system, with the directories in which its nodes store their data."""

    server: Measured
    directories: Sequence[pathlib.Path]

    def measure(self, command: list[str], work: Work) -> dict[str, typing.Any]:
        """Runs the scenario `ordinary` of compare_kafka, and then waits for the background work that it has caused."""
        for directory in self.directories:
            disk.write_back(directory)
            if work.reads:
                disk.evict(disk.files(directory))
        before = disk.traffic(self.directories)
        report, first, last = self.watch(command)
        if not self.await_rest(max(2 * work.seconds, 2 * REST_SECONDS)):
            say(f"  {work.title}: the disk is still busy, so some background work counts for the next load")
        return figures(report, work.size, first, last, (disk.traffic(self.directories) - before)["written_bytes"])

    def watch(self, command: list[str]) -> tuple[dict[str, typing.Any], Sample, Sample]:
        """Returns the client's report, and the samples from when it began and ended its measurement."""
        with (tempfile.TemporaryFile("w+") as errors,
              subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=errors, text=True) as client):
            try:
                assert client.stdout
                lines = [(line, self.sample()) for line in client.stdout]
                if client.wait() != 0:
                    errors.seek(0)
                    raise Failed(f"compare-kafka failed: {errors.readline().strip() or client.returncode}")
            finally:
                client.kill()
        (_, first), (_, last), (report, _) = lines
        return json.loads(report), first, last

    def sample(self) -> Sample:
        compiler_s = {}
        for pid in self.server.pids():
            for thread in pathlib.Path(f"/proc/{pid}/task").iterdir():
                with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                    name, _, rest = (thread / "stat").read_text().rpartition(")")
                    if " CompilerThre" in name:
                        compiler_s[thread.name] = sum(map(int, rest.split()[11:13])) / TICKS_PER_S
        return Sample(time.monotonic(), self.server.use()[0], compiler_s, disk.traffic(self.directories))

    def await_rest(self, most_s: float) -> bool:
        """Writes back the page cache, and returns whether the devices have then become idle in time."""
        end = time.monotonic() + most_s
        while time.monotonic() < end:
            for directory in self.directories:
                disk.write_back(directory)
            before = disk.traffic(self.directories)
            time.sleep(REST_SECONDS)
            since = disk.traffic(self.directories) - before
            if since["written_bytes"] <= disk.AT_REST_BYTES and since["read_bytes"] <= SCRUBBER_BYTES_PER_S * REST_SECONDS:
                return True
        return False
