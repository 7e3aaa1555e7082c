"""What tools/compare found: medians and ratios, one table, one plot. Pure; standard library only."""

import re
import statistics
import typing
import xml.sax.saxutils

from reporting import markdown, short, svg

COLORS = {"andyx": "#0072b2", "andyx-kafka": "#0072b2", "nats": "#d55e00", "redis": "#009e73", "kafka": "#cc79a7",
          "rabbitmq": "#e69f00", "iggy": "#56b4e9"}
REFERENCE = "Andy X"
KAFKA_REFERENCE = "Andy X, Kafka protocol"
COLD_COLUMNS = {"read_factor": "read from disk / payload", "device_mb_per_s": "device, MB/s",
                "device_share": "of the device's rate", "replay_mb_per_s": "replay, MB/s",
                "undisturbed_share": "of the undisturbed rate"}
ORDINARY_COLUMNS = {"messages_per_s": "events/s", "p50_ms": "p50, ms", "p99_ms": "p99, ms", "cpu_cores": "CPU, cores",
                    "write_factor": "device bytes / payload", "device_writes_per_s": "writes/s",
                    "device_flushes_per_s": "flushes/s", "device_written_mb_per_s": "written, MB/s",
                    "device_reads_per_s": "reads/s", "replay_mb_per_s": "replay, MB/s"}
PRODUCTION_FIELDS = ("memory_bytes", "warm_up_rates", "steady")


def median(values):
    values = [value for value in values if value is not None]
    return statistics.median(values) if values else None


def reference_of(rows: list[dict[str, typing.Any]], workload: str) -> str:
    """Returns the contestant that ratios refer to: Andy X through its own protocol if that ran, else through Kafka's."""
    native = any(row["workload"] == workload and row["contestant"] == REFERENCE for row in rows)
    return REFERENCE if native else KAFKA_REFERENCE


def summarize(runs, limit_reports=None):
    """One row for each contestant and workload, in the order in which they first ran.

    `limit_reports` has the reports of `andyx-bench limit` for each bulk publishing workload.
    """
    rows = {}
    for run in runs:
        rows.setdefault((run["workload"], run["contestant"]), []).append(run)
    summary = []
    for (workload, contestant), those in rows.items():
        rates = [run["messages_per_s"] for run in those]
        summary.append({
            "workload": workload, "contestant": contestant, "system": those[0]["system"],
            "fsync": those[0]["fsync"], "runs": len(those), "rate": those[0].get("rate", 0),
            "messages_per_s": median(rates),
            "least": min(rates), "most": max(rates),
            "p99_of_rounds_ms": [run["p99_ms"] for run in those if run.get("p99_ms") is not None],
            "disk_limit": disk_limit(those[0], (limit_reports or {}).get(workload, [])),
            **{field: median([run.get(field) for run in those])
               for field in ("p50_ms", "p99_ms", "cpu_us", "write_factor", "bytes_per_sync", *COLD_COLUMNS,
                             *ORDINARY_COLUMNS)}})
    reference = {row["workload"]: row for row in summary
                 if row["contestant"] == reference_of(summary, row["workload"])}
    for row in summary:
        ours = reference.get(row["workload"])
        # At a fixed rate the latencies are what is compared.
        row["andyx_ratio"] = ours["messages_per_s"] / row["messages_per_s"] if ours and not row["rate"] else None
    return summary


def disk_ways(limit_reports: list[dict[str, typing.Any]]) -> dict[str, float]:
    """Bytes a second of each way to write to the disk, medians."""
    ways = {found[1]: key for each in limit_reports for key in each
            if (found := re.fullmatch(r"disk_(\w+)_bytes_per_s", key))}
    return {way: median(each.get(key) for each in limit_reports) for way, key in ways.items()}


def disk_limit(run: dict[str, typing.Any], limit_reports: list[dict[str, typing.Any]]) -> float | None:
    """Returns the messages per second at which the disk alone can write and sync the payload of all replicas."""
    ways = disk_ways(limit_reports)
    return max(ways.values()) / (run["message_bytes"] * run["nodes"]) if ways else None


def disk_shares(messages_per_s: float, limit: dict[str, typing.Any]) -> dict[str, float]:
    """What Andy X wrote, of what each way can; the fastest way first."""
    ways = sorted(limit.get("disk_ways", {}).items(), key=lambda way: -way[1])
    return {way: messages_per_s * limit["message_bytes"] * max(limit["write_factor"], 1) / bytes_per_s
            for way, bytes_per_s in ways}


def shares(summary, limits):
    """Andy X beside the bare machine: shares of `limit`, and of one that writes as much as it does."""
    found = []
    for row in summary:
        limit = limits.get(row["workload"])
        if row["contestant"] != reference_of(summary, row["workload"]) or not limit:
            continue
        writing = limit.get("writing")
        found.append({"workload": row["workload"], "limit_share": row["messages_per_s"] / limit["bare"],
                      "write_factor": limit.get("write_factor"),
                      "disk_shares": disk_shares(row["messages_per_s"], limit),
                      "limit_of_writes_share": row["messages_per_s"] / writing if writing else None})
    return found


def shown(number: float | None, style: str, unit: str = "") -> str:
    return "-" if number is None else f"{number:{style}}{unit}"


def table(summary, share_rows, not_run):
    """Markdown."""
    rows = [[row["workload"], row["contestant"], short(row["messages_per_s"]),
             f"{short(row['least'])} … {short(row['most'])}", shown(row["andyx_ratio"], ".2f", " ×"),
             "-" if row["p50_ms"] is None else f"{row['p50_ms']:.3g}, {row['p99_ms']:.3g}", shown(row["cpu_us"], ".3g"),
             shown(row["write_factor"], ".2f"), shown(row["bytes_per_sync"] and row["bytes_per_sync"] / 1000, ".0f"),
             short(row["disk_limit"])]
            for row in sorted(summary, key=lambda row: row["workload"])]
    parts = [markdown(["workload", "", "messages/s", "least … most", "Andy X is", "p50, p99 ms", "server CPU, µs each",
                       "written / payload", "KB for each sync", "disk limit, messages/s"], rows)]
    if any(row["rate"] and row["system"] == "iggy" for row in summary):
        parts.append("Iggy's latencies leave out the up to 4 ms in which a batch fills. In fixed-bursts those of "
                     "Andy X count from the same moment.\n")
    if share_rows:
        rows = [[row["workload"], f"{row['limit_share']:.2f}", shown(row["limit_of_writes_share"], ".2f"),
                 f"{row['write_factor'] or 0:.2f}",
                 ", ".join(f"{share:.2f} {way}" for way, share in list(row["disk_shares"].items())[:2]) or "-"]
                for row in share_rows]
        parts.append(markdown(["workload", "Andy X of `limit`", "of `limit` that writes as much", "written / payload",
                               "of the disk alone, in its two fastest ways"], rows))
    return "\n".join([*parts, *(f"not run: {name}: {why}\n" for name, why in not_run.items())])


def cold_table(summary: list[dict[str, typing.Any]]) -> str:
    """Returns the additional figures of the workloads that read from the disk, as Markdown."""
    rows = [[row["workload"], row["contestant"], *(short(row[field]) for field in COLD_COLUMNS)]
            for row in sorted(summary, key=lambda row: row["workload"]) if row["read_factor"] is not None]
    return "\n" + markdown(["workload", "", *COLD_COLUMNS.values()], rows) if rows else ""


def ordinary_table(summary: list[dict[str, typing.Any]]) -> str:
    """Returns the figures of the ordinary loads as Markdown. A median would hide a round with a stall, so all are shown."""
    rows = [[row["workload"], row["contestant"], *(short(row[field]) for field in ORDINARY_COLUMNS),
             ", ".join(map(short, row["p99_of_rounds_ms"])) or "-"]
            for row in sorted(summary, key=lambda row: row["workload"]) if row["cpu_cores"] is not None]
    return "\n" + markdown(["workload", "", *ORDINARY_COLUMNS.values(), "p99 of each round"], rows) if rows else ""


def production_table(runs: list[dict[str, typing.Any]]) -> str:
    """Returns the memory and the warm-up of the workload `production`, as Markdown."""
    groups: dict[tuple[str, str], list[dict[str, typing.Any]]] = {}
    for run in runs:
        if "steady" in run:
            groups.setdefault((run["workload"], run["contestant"]), []).append(run)
    rows = [[*names, f"{median(run['memory_bytes'] for run in those) / 1e6:.0f}",
             ", ".join(f"{len(run['warm_up_rates'])}{'' if run['steady'] else ' (not steady)'}" for run in those)]
            for names, those in sorted(groups.items())]
    return "\n" + markdown(["workload", "", "memory of all nodes, MB", "warm-up passes in each round"], rows) if rows else ""


def start_table(starts: list[dict[str, typing.Any]]) -> str:
    """Returns the medians of the workload `start` as Markdown, each also as a multiple of Andy X's."""
    if not starts:
        return ""
    medians = {name: [median(each[field] for each in starts if each["contestant"] == name)
                      for field in ("start_s", "idle_bytes")]
               for name in dict.fromkeys(each["contestant"] for each in starts)}
    ours = medians.get(KAFKA_REFERENCE)
    rows = [[name, f"{start_s:.3f}", shown(start_s / ours[0] if ours else None, ".1f"), f"{idle_bytes / 1e6:.0f}",
             shown(idle_bytes / ours[1] if ours else None, ".1f")]
            for name, (start_s, idle_bytes) in medians.items()]
    return "\n" + markdown(["start", "seconds to the first acknowledgement", "times Andy X", "idle memory, MB",
                            "times Andy X"], rows)


def plot(summary):
    """SVG: a bar for each contestant, a block for each workload; a thin line from least to most. Without those
    of a fixed rate."""
    summary = [row for row in summary if not row["rate"]]
    text = xml.sax.saxutils.escape
    width, left, right, bar, block = 900, 220, 100, 20, 44
    out, y = [], 10
    for workload in sorted({row["workload"] for row in summary}):
        rows = [row for row in summary if row["workload"] == workload]
        most = max(row["most"] for row in rows) or 1
        out.append(f'<text x="10" y="{y + 18}" font-weight="bold">{text(workload)}, messages/s</text>')
        y += 28
        for row in rows:
            scale = (width - left - right) / most
            length = row["messages_per_s"] * scale
            color = COLORS.get(row["system"], "#999999")
            out.append(f'<text x="{left - 8}" y="{y + 14}" text-anchor="end">{text(row["contestant"])}</text>')
            out.append(f'<rect x="{left}" y="{y}" width="{length:.1f}" height="{bar - 4}" fill="{color}" '
                       f'fill-opacity="{1 if row["fsync"] else 0.5}"/>')
            out.append(f'<path d="M{left + row["least"] * scale:.1f} {y + 8}H{left + row["most"] * scale:.1f}" '
                       f'stroke="black"/>')
            out.append(f'<text x="{left + row["most"] * scale + 6:.1f}" y="{y + 14}">{short(row["messages_per_s"])}</text>')
            y += bar
        y += block - bar
    return svg(width, y, out)
