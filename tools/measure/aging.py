"""Grows one node through several sizes for tools/growth, and measures it at each. Standard library only."""

import argparse
import contextlib
import shutil
import time
from collections.abc import Iterator

import aging_report as report
from aging_load import Load
from aging_node import DEFAULT_GENERATION_BYTES, MIB, Node
from aging_rows import Figures, Rows, idle_with_tiny_batches
from nodes import Programs
from reporting import Failed, save, say
from servers import machine

AGED_ROWS = ("start", "idle", "lookups", "replay", "mixed", "churn", "erasure")  # methods of Rows, in running order
ROWS = (*AGED_ROWS, "tiny")
PARTITIONS, SHORT_PARTITIONS = 5000, 100
STEP_BYTES = 256 * MIB  # at most, between two checks of the size
SPARE_BYTES = 3 * 10**9


@contextlib.contextmanager
def fresh_node(tools: Programs, name: str, generation_bytes: int) -> Iterator[Node]:
    """Yields a running node. Afterwards, only its log remains."""
    node = Node(tools, tools.directory / name, generation_bytes)
    shutil.rmtree(node.data, ignore_errors=True)
    node.log_file.unlink(missing_ok=True)
    node.launch()
    try:
        node.wait_serving()
        yield node
    finally:
        node.kill()
        shutil.rmtree(node.data, ignore_errors=True)


class Aging:
    def __init__(self, tools: Programs, arguments: argparse.Namespace) -> None:
        self.tools, self.arguments = tools, arguments
        self.axis = report.GENERATIONS if arguments.generations else report.GIGABYTES
        self.columns: dict[str, report.Column] = {}
        self.not_done: list[str] = []
        self.started = time.monotonic()

    def grow(self, load: Load, size: float) -> Figures:
        node, started, cpu_s = load.node, time.monotonic(), load.node.use()[0]
        unit_bytes = node.generation_bytes if self.arguments.generations else 10**9
        while True:
            status = node.status()
            reached = {report.GIGABYTES: status["disk_bytes"] / 1e9, report.GENERATIONS: status["generation"]}
            if reached[self.axis] >= size:
                break
            if status["free_bytes"] < SPARE_BYTES or time.monotonic() - started > self.arguments.fill_seconds:
                self.not_done.append(f"growing to {size:,g} {self.axis}: out of disk space or --fill-seconds")
                break
            load.write(min(int((size - reached[self.axis]) * unit_bytes * 0.8), STEP_BYTES))
        yield from reached.items()
        yield "writing: seconds", time.monotonic() - started
        yield "writing: CPU seconds", node.use()[0] - cpu_s

    def record(self, title: str, row: str, figures: Figures) -> None:
        try:
            for name, value in figures:
                self.columns.setdefault(title, {})[name] = value
                self.say(f"{title}: {name}: {report.shown(value)}")
        except (Failed, OSError) as error:
            self.not_done.append(f"{title}, {row}: {error}")
            self.say(f"{title}: {row} failed: {error}")

    def say(self, line: str) -> None:
        say(f"[{time.monotonic() - self.started:3.0f} s] {line}")

    def measure(self) -> None:
        arguments = self.arguments
        with fresh_node(self.tools, "aged", MIB if arguments.generations else DEFAULT_GENERATION_BYTES) as node:
            load = Load(node, SHORT_PARTITIONS if arguments.short else PARTITIONS)
            rows, aged_topics = Rows(load, arguments.short), set(node.topics)
            for size in arguments.generations or arguments.gigabytes:
                title = f"{size:,g} {'generations' if arguments.generations else 'GB'}"
                self.record(title, "writing", self.grow(load, size))
                for row in ("size", *(row for row in AGED_ROWS if row in arguments.rows)):
                    self.record(title, row, getattr(rows, row)())
                    node.wait_serving()  # reconnects, because a failed row may have left requests in flight
                    for topic in set(node.topics) - aged_topics:
                        node.delete(topic)
        if "tiny" in arguments.rows:
            with fresh_node(self.tools, "tiny", MIB) as node:
                self.record(title, "tiny", idle_with_tiny_batches(node))

    def run(self) -> int:
        about = machine()
        try:
            self.measure()
        except (Failed, OSError, KeyboardInterrupt) as error:
            self.not_done.append(str(error) or "interrupted")
        columns = self.columns | {"10 TB, extrapolated": report.extrapolate(list(self.columns.values()), self.axis)}
        save(self.tools.directory / "aging.json", {"machine": about, "columns": columns, "not_done": self.not_done})
        print(report.table(columns) + "".join(f"\nnot done: {why}\n" for why in self.not_done), end="")
        return 1 if self.not_done else 0
