"""What tools/growth measures on an aged node. Each row yields named figures. Standard library only."""

import os
import random
import time
from collections.abc import Callable, Iterator

import disk
import kafka_client as kafka
from aging_load import MEDIUM, PROBED, SMALL, Load
from aging_node import MIB, Counters, Node
from aging_report import CLEAN_START, FILES, KILLED_START, MEMORY, UNSUPPORTED, Value
from reporting import Failed

IDLE_S = 3
CATCH_UP_S = 15
MIN_PROBED_BATCHES = 8  # so that both retention checks have something to delete
RECLAIM_WITHIN_S = 20
REPLAY_PARTITIONS = 200
REPLAY_BYTES = 750_000  # in each partition
CHURN_PRODUCERS, CHURN_PARTITIONS, TRICKLE_REQUESTS = 7000, 24, 80

Figures = Iterator[tuple[str, Value]]


def share(counters: Counters, name: str, divisor: float) -> Value:
    return counters[name] / divisor if name in counters else UNSUPPORTED


class Rows:
    """The caller deletes the topics that a row leaves behind."""

    def __init__(self, load: Load, short: bool) -> None:
        self.load, self.node = load, load.node
        self.divisor = 10 if short else 1  # of the data that a row writes

    def size(self) -> Figures:
        metrics = self.node.metrics()
        yield "sealed generations", share(metrics, "sealed_generations", 1)
        yield FILES, len(disk.files(self.node.data))
        yield "RSS after writing, MB", self.node.rss_bytes() / 1e6
        yield "index on disk (1: yes)", share(metrics, "index_on_disk", 1)
        yield "index cache, MB", share(metrics, "index_cache_bytes", 1e6)

    def start(self) -> Figures:
        node = self.node
        for name, kill in ((KILLED_START, True), (CLEAN_START, False)):
            # Recovery reads the open generation, so it must be equally full at every size.
            self.load.roll_over()
            self.load.write(node.generation_bytes // 2)
            yield f"{name}: seconds", node.restart_cold(kill)
            used = node.process_counters()
            yield f"{name}: MB read", used["rchar"] / 1e6
            yield f"{name}: MB from disk", used["read_bytes"] / 1e6
        yield MEMORY, node.rss_bytes() / 1e6

    def idle(self) -> Figures:
        # After a start, retention catches up, and the reclaimer follows only once it has checked every log.
        # settle() would mistake the pause between them for the end.
        time.sleep(CATCH_UP_S / self.divisor)
        yield from idle_costs(self.node, "idle")

    def lookups(self) -> Figures:
        node, topic, times_ms = self.node, PROBED.name, self.load.round_times_ms
        count = len(node.topics[topic])
        start = max(node.offsets(topic, kafka.EARLIEST))
        end = max(len(times_ms), start + MIN_PROBED_BATCHES)
        node.produce(self.load.requests(end - len(times_ms)))
        node.settle()
        choice = random.Random(1)

        def costs(name: str, used: Counters) -> Figures:
            yield f"{name}: KB read", used["rchar"] / 1e3 / count
            yield f"{name}: index rows", share(used, "index_reads_total", count)

        def look_up(name: str, request: Callable[[int, int], object]) -> Figures:
            with node.measured() as used:
                for partition in node.topics[topic]:  # in the older half, because the newest batches are cached
                    request(partition, choice.randrange(start, (start + end) // 2))
            yield f"{name}: ms", used["elapsed_s"] * 1e3 / count
            yield from costs(name, used)

        def expire(name: str, key: str, limit: int) -> Figures:
            before = max(node.offsets(topic, kafka.EARLIEST))
            with node.measured() as used:
                node.client.configure(topic, key, limit)
                node.wait_until("retention has advanced", lambda: min(node.offsets(topic, kafka.EARLIEST)) > before, 0.1)
            node.client.configure(topic, key, -1)
            yield from costs(name, used)

        yield from look_up("lookup by offset", lambda partition, offset: node.client.fetch(topic, partition, offset, 1))
        yield from look_up("lookup by time",
                           lambda partition, offset: node.client.offsets(topic, [partition], times_ms[offset]))
        yield from expire("retention check by size", "retention.bytes", (end - start) * PROBED.value_bytes * 9 // 10)
        oldest_ms = times_ms[max(node.offsets(topic, kafka.EARLIEST)) + 1]
        yield from expire("retention check by time", "retention.ms", kafka.now_ms() - oldest_ms)

    def replay(self) -> Figures:
        node = self.node
        sizes = {f"replay-{size}": size for size in (SMALL.value_bytes, MEDIUM.value_bytes)}
        for topic, size in sizes.items():
            node.create(topic, REPLAY_PARTITIONS)
            node.produce(node.frames(topic, kafka.batch(os.urandom(size))) * (REPLAY_BYTES // self.divisor // size))
        node.restart_cold()  # empties the server's own caches
        node.settle()
        replays = [(f"1 of {REPLAY_PARTITIONS} partitions", topic, size) for topic, size in sizes.items()]
        replays += [("an aged partition", each.name, each.value_bytes) for each in (SMALL, MEDIUM)]
        for what, topic, size in replays:
            node.evict()
            with node.measured() as used:
                delivered = read_partition(node, topic, len(node.topics[topic]) // 3)
            name = f"cold replay of {what}, {size // 1000} KB"
            yield f"{name}: disk bytes per byte", used["read_bytes"] / delivered
            yield f"{name}: MB/s", delivered / 1e6 / used["elapsed_s"]

    def mixed(self) -> Figures:
        """Deletes three quarters of some generations, in ranges of 30 KB."""
        node, partitions = self.node, 500 // self.divisor
        batches = {"long-lived": kafka.batch(os.urandom(1000)), "short-lived": kafka.batch(os.urandom(3000))}
        for topic in batches:
            node.create(topic, partitions)
        requests = [request for first in range(0, partitions, 10) for topic, records in batches.items()
                    for request in kafka.produce_frames(topic, range(first, first + 10), records)]
        rounds = max(node.generation_bytes * 4 // 5, 32 * MIB // self.divisor) // sum(map(len, requests))
        kept_bytes = rounds * partitions * len(batches["long-lived"])
        self.load.roll_over()
        node.produce(requests * rounds)
        self.load.roll_over()
        node.settle()
        goal_bytes, deadline = node.metrics()["used_bytes"] - 2 * kept_bytes, time.monotonic() + RECLAIM_WITHIN_S
        with node.measured() as used:
            node.delete("short-lived")
            node.wait_until("the space is freed",
                            lambda: node.metrics()["used_bytes"] < goal_bytes or time.monotonic() > deadline, 0.5)
            node.settle()
        yield "mixed retention: MiB kept", kept_bytes / MIB
        yield "mixed retention: MiB freed", -used["used_bytes"] / MIB
        yield "mixed retention: MiB written", used["write_bytes"] / MIB
        yield "mixed retention: CPU seconds", used["cpu_s"]
        yield ("mixed retention: syncs per MiB kept",
               used["syncs_total"] * MIB / kept_bytes if -used["used_bytes"] > 2 * kept_bytes else "not freed in time")

    def churn(self) -> Figures:
        """Estimates the snapshots as the bytes that the same traffic does not write without idempotence."""
        count = CHURN_PRODUCERS // self.divisor
        plain, _ = self.write_churn([kafka.NO_PRODUCER] * count)
        used, trickle = self.write_churn(self.node.client.producer_ids(count))
        extra_bytes = (used["wchar"] - used["written_bytes_total"]) - (plain["wchar"] - plain["written_bytes_total"])
        yield "producer churn: MB written", used["wchar"] / 1e6
        yield "producer churn: share of snapshots", extra_bytes / used["wchar"]
        yield f"producer churn: MB for the last {TRICKLE_REQUESTS * CHURN_PARTITIONS:,} records", trickle["wchar"] / 1e6

    def write_churn(self, producers: list[int]) -> tuple[Counters, Counters]:
        """Writes once for each producer, then slowly for the last one. Returns the total cost and that of the latter."""
        node = self.node
        node.create("churn", CHURN_PARTITIONS)
        self.load.roll_over()
        node.settle()
        with node.measured() as used:
            node.client.produce((node.frames("churn", kafka.batch(b"value", each))[0] for each in producers), 100)
            self.load.roll_over()
            with node.measured() as trickle:
                for sequence in range(1, TRICKLE_REQUESTS + 1):
                    node.produce(node.frames("churn", kafka.batch(b"value", producers[-1], sequence)))
                    time.sleep(IDLE_S / TRICKLE_REQUESTS)
        node.delete("churn")
        return used, trickle

    def erasure(self) -> Figures:
        """Erases a marker that lies between live batches, and with it everything else that has been deleted."""
        node = self.node
        if "erasure_written_bytes_total" not in node.metrics():
            yield "erasure", UNSUPPORTED
            return
        older_segments = set(disk.files(node.data / "segments"))  # sealed before the marker existed
        marker = os.urandom(16).hex().encode()

        def marked_files() -> int:
            return sum(disk.contains(path, marker) for path in set(disk.files(node.data)) - older_segments)

        kept_bytes = self.write_markers(marker)
        if not marked_files():
            raise Failed("the marker is in no file even before its deletion")
        node.delete("deleted")
        node.cli("topic", "compact", "compacted")
        node.client.configure("expired", "retention.ms", 1)
        node.wait_until("the markers have expired",
                        lambda: node.offsets("expired", kafka.EARLIEST) == node.offsets("expired", kafka.LATEST))
        yield "erasure: files with the marker before", marked_files()
        with node.measured() as used:
            node.cli("cluster", "erase", "--yes")
        yield "erasure: seconds", used["elapsed_s"]
        yield "erasure: MB freed", used["erasure_freed_bytes_total"] / 1e6
        yield "erasure: MB written, as reported", used["erasure_written_bytes_total"] / 1e6
        yield "erasure: MB written to disk", used["write_bytes"] / 1e6
        remaining = marked_files()
        yield "erasure: files with the marker afterwards", remaining
        if remaining:
            raise Failed("the marker was not erased")
        node.restart_cold()  # so that the next read uses the files
        if read_partition(node, "neighbor", 0) != kept_bytes:
            raise Failed("erasure changed live batches")

    def write_markers(self, marker: bytes) -> int:
        """Writes markers to a sealed generation and the open one. Returns the size of the batches between them."""
        node, repeats = self.node, 20
        kept, marked = kafka.batch(os.urandom(4000)), kafka.batch(marker * 30)
        node.create("neighbor", 1)
        requests = []
        for topic, policy in (("deleted", "delete"), ("expired", "delete"), ("compacted", "compact")):
            node.create(topic, 1, {"cleanup.policy": policy})
            requests += node.frames(topic, marked) + node.frames("neighbor", kept)
        node.produce(requests * repeats)
        self.load.roll_over()
        node.produce(requests * repeats + node.frames("compacted", kept))
        return node.offsets("neighbor", kafka.LATEST)[0] * len(kept)


def read_partition(node: Node, topic: str, partition: int) -> int:
    """Reads a partition from offset 0 to its end, and returns the bytes delivered."""
    end, = node.client.offsets(topic, [partition], kafka.LATEST)
    offset = total = 0
    while offset < end:
        offset, delivered = node.client.fetch(topic, partition, offset)
        total += delivered
    return total


def idle_costs(node: Node, name: str) -> Figures:
    node.settle()
    with node.measured() as used:
        time.sleep(IDLE_S)
    yield f"{name}: MB written per minute", used["write_bytes"] / 1e6 * 60 / used["elapsed_s"]
    yield f"{name}: MB read per minute", used["rchar"] / 1e6 * 60 / used["elapsed_s"]
    yield f"{name}: CPU, %", used["cpu_s"] * 100 / used["elapsed_s"]


def idle_with_tiny_batches(node: Node) -> Figures:
    """Needs an empty node, because larger batches would hide the overhead of the tiny ones."""
    node.create("tiny", 50)
    node.produce(node.frames("tiny", kafka.batch(os.urandom(20))) * 2000)
    yield from idle_costs(node, "idle, a separate node with only tiny batches")
