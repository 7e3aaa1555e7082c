"""Lets three nodes, whose wall clocks advance together, live through a year in about 15 minutes.

One tenant abandons state until it reaches its limit, and the results of another are checked exactly. Nodes 2 and 3
are restarted or killed in turn. Node 1 keeps running, so that a leak shows. The run fails if a figure of month 12
exceeds 1.1 times that of month 3. Build the programs first, and use an idle machine.
"""

import argparse
import collections
import contextlib
import json
import shutil
import signal
import statistics
import sys
import tempfile
import time
from pathlib import Path

from harness.seeds import seed

from soak.chart import draw
from soak.ordinary import live_ordinarily
from soak.tenants import CheckedTenant, NoisyTenant
from support.aging import DAY_S, Clock, add_noisy_listener, metrics, process_counter
from support.nodes import Cluster, Node
from support.packages import BUILD

STEADY_MONTH, LAST_MONTH, MAX_GROWTH = 3, 12, 1.1
MEMORY, DISK, FILES = "Memory of all nodes (MB)", "Disk space (MB)", "Files"
IDLE_CPU, START = "Idle CPU (% of a core per node)", "Read at a start (MB)"

Samples = dict[str, list[float]]


def sample_sizes(cluster: Cluster, samples: Samples) -> None:
    sizes = []
    for path in (path for node in cluster for path in node.data.rglob("*") if path.name != "reserve"):
        with contextlib.suppress(FileNotFoundError):
            sizes.append(path.stat().st_blocks * 512)
    samples[MEMORY].append(sum(process_counter(node, "status", "VmRSS") for node in cluster) / 1e3)
    samples[DISK].append(sum(sizes) / 1e6)
    samples[FILES].append(len(sizes))


def idle_cpu_percent(cluster: Cluster) -> float:
    """Measures for 10 seconds, which is the period of the slowest frequent timer."""
    time.sleep(3)
    before_s, began = sum(metrics(node, "andyx_cpu_seconds_total")[0] for node in cluster), time.monotonic()
    time.sleep(10)
    used_s = sum(metrics(node, "andyx_cpu_seconds_total")[0] for node in cluster) - before_s
    return 100 * used_s / (time.monotonic() - began) / len(cluster.nodes)


def restart(cluster: Cluster, node: Node) -> float:
    """Returns the megabytes that the node reads until it serves."""
    if node.id == 2:
        node.stop()
    node.restart()
    read_bytes = process_counter(node, "io", "rchar")
    cluster.settle()
    return read_bytes / 1e6


def live(directory: Path, cluster: Cluster, *, is_short: bool) -> dict[str, dict[int, float]]:
    """Returns the mean of each figure by month."""
    clock = Clock(directory / "clock", *cluster)
    addresses = {node.id: add_noisy_listener(node) for node in cluster}
    cluster.start()
    checked, noisy = CheckedTenant(cluster), NoisyTenant(cluster, addresses, seed())
    days, restart_days = (5, 15) if is_short else (1, 5)
    figures: dict[str, dict[int, float]] = collections.defaultdict(dict)
    for month in range(1, (STEADY_MONTH + 1 if is_short else LAST_MONTH) + 1):
        samples: Samples = collections.defaultdict(list)
        for day in range(30 * (month - 1) + days, 30 * month + 1, days):
            clock.set_ahead(day * DAY_S)
            noisy.step(day, days)
            checked.step(day)
            sample_sizes(cluster, samples)
            # A single measurement varies by more than the permitted growth.
            if day % (restart_days if month in (STEADY_MONTH, LAST_MONTH) else 30) == 0:
                samples[IDLE_CPU].append(idle_cpu_percent(cluster))
            if day % restart_days == 0:
                samples[START].append(restart(cluster, cluster[2 + day // restart_days % 2]))
        for name, values in samples.items():
            figures[name][month] = statistics.mean(values)
        print(f"month {month}:", "; ".join(f"{name} {each[month]:.1f}" for name, each in figures.items()), flush=True)
        # After a kill, the figure depends mostly on how full the open generation was.
        print("  MB read by each start:", *(f"{each:.1f}" for each in samples[START]), flush=True)
    print(f"{checked.checked} deliveries were exact; {noisy.rejected_groups} groups of the other tenant were rejected")
    assert noisy.rejected_groups, "the noisy tenant has not reached its limit"
    for text in ("tenant noisy uses", "offsets of an idle Kafka group have expired", "transactional ids have expired"):
        assert any(text in node.log() for node in cluster), f"no node has logged: {text}"
    return figures


def main() -> int:
    parser = argparse.ArgumentParser("tools/soak", description=__doc__)
    parser.add_argument("--short", action="store_true", help="run four months, and check the results but not growth")
    parser.add_argument("--ordinary", action="store_true", help="run ten ordinary applications instead, which must raise no alert")
    parser.add_argument("--dir", type=Path, default=BUILD / "soak", help="for the data, soak.json and soak.svg")
    arguments = parser.parse_args()
    arguments.dir.mkdir(parents=True, exist_ok=True)
    directory = Path(tempfile.mkdtemp(dir=arguments.dir))
    print(f"the data and the logs are in {directory}, which is kept after a failure", flush=True)
    cluster = Cluster(directory, [] if arguments.ordinary else ["--memory-limit", "128MB"])
    with contextlib.ExitStack() as stack:
        for node in cluster:
            stack.callback(node.close)
        if arguments.ordinary:
            live_ordinarily(directory, cluster, STEADY_MONTH + 1 if arguments.short else LAST_MONTH)
            stack.close()
            shutil.rmtree(directory)
            return 0
        figures = live(directory, cluster, is_short=arguments.short)
    limits = {name: MAX_GROWTH * months[STEADY_MONTH] for name, months in figures.items()}
    (arguments.dir / "soak.json").write_text(json.dumps(figures, indent=2))
    (arguments.dir / "soak.svg").write_text(draw(figures, limits))
    growth = {} if arguments.short else {name: each[LAST_MONTH] / each[STEADY_MONTH] for name, each in figures.items()}
    for name, ratio in growth.items():
        print(f"{'FAILED' if ratio > MAX_GROWTH else 'ok':6} {name}: {ratio:.2f} times month {STEADY_MONTH}")
    if any(ratio > MAX_GROWTH for ratio in growth.values()):
        return 1
    shutil.rmtree(directory)
    return 0


signal.signal(signal.SIGTERM, signal.default_int_handler)  # so that the nodes are ended too
sys.exit(main())
