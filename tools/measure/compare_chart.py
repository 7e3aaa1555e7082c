"""The bars of the README's chart, and the run of tools/compare that measures all of them. Pure."""

import typing

from compare_report import KAFKA_REFERENCE, REFERENCE, shown
from compare_workloads import Kind, Work
from reporting import markdown, short

KAFKA = "Apache Kafka"
RATE = "messages_per_s"
UNITS = {RATE: "messages/s", "p99_ms": "ms", "cpu_cores": "cores", "write_factor": "bytes per payload byte"}
MEMORY_SHARE = 1 / 3  # of the machine's memory, at most, for a backlog that is then read from the page cache
SHORT_SECONDS = 10  # at most, for the workloads that write too little to cause writeback or sorting
# The options that --chart stands for. A measurement is as long as Linux keeps a dirty page by default.
OPTIONS = {"workloads": ["one-at-a-time", "consume-100", "consume-wide", "publish-steady", "steady"],
           "contestants": ["andyx", "andyx-kafka", "kafka"],
           "nodes": ["1"], "disks": ["local", "cloud"], "seconds": 30, "warm_up": 5, "repeat": 5}


class Bar(typing.NamedTuple):
    label: str
    workload: str
    ours: str = KAFKA_REFERENCE
    theirs: str = KAFKA
    field: str = RATE


BARS = (
    Bar("Bulk publishing, native client", "publish-100", REFERENCE),
    Bar("Bulk publishing", "publish-100"),
    Bar("1,000 partitions, publishing in a burst", "publish-wide"),
    Bar("1,000 partitions, sustained publishing", "publish-steady"),
    Bar("Bulk consuming, native client", "consume-100", REFERENCE),
    Bar("One message at a time", "one-at-a-time"),
    Bar("Bulk consuming", "consume-100"),
    Bar("1,000 partitions, consuming after a burst", "consume-wide"),
    *(Bar(f"Ordinary load{where}, {what}", workload, field=field)
      for where, workload in (("", "steady"), (" on a cloud disk", "steady-cloud"))
      for what, field in (("p99", "p99_ms"), ("CPU", "cpu_cores"), ("disk writes", "write_factor"))),
)


def shortened(work: Work) -> Work:
    return work if work.kind in (Kind.PUBLISH, Kind.ORDINARY) else work.lasting(min(work.seconds, SHORT_SECONDS))


def table(summary: list[dict[str, typing.Any]]) -> str:
    """Returns a row of Markdown for each bar, also if it was not measured. A ratio above 1 favors Andy X."""
    found = {(row["workload"], row["contestant"]): row for row in summary}
    rows = []
    for bar in BARS:
        ours, theirs = (found.get((bar.workload, name), {}).get(bar.field) for name in (bar.ours, bar.theirs))
        ratio = None
        if ours and theirs:
            ratio = ours / theirs if bar.field == RATE else theirs / ours
        rows.append([bar.label, UNITS[bar.field], short(ours), bar.theirs, short(theirs), shown(ratio, ".2f", " ×")])
    return "\n" + markdown(["bar", "unit", "Andy X", "peer", "its result", "Andy X is better by"], rows)
