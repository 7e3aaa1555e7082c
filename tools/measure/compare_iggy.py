"""What Apache Iggy's own load generator, iggy-bench, is asked and what it reports. Pure; standard library only.

Each of its producers has a connection, a stream of one partition and one batch without acknowledgement. It
knows no end by time."""

import math
import typing

BATCH_BYTES = 1024 * 1024  # It has only one batch in flight, while a producer of Andy X has ten of 64 KiB.
PACED_BATCHES_PER_S = 250  # of a producer at a fixed rate; it waits for each


def batches(messages: int, size_bytes: int, producers: int, rate: int = 0) -> tuple[int, int]:
    """Messages in a batch, and batches of each producer: `messages` in all, or a little fewer."""
    each = max(min(BATCH_BYTES // size_bytes, messages // producers), 1)
    if rate:
        each = min(each, math.ceil(rate / producers / PACED_BATCHES_PER_S))
    return each, max(messages // producers // each, 1)


def result(report: dict[str, typing.Any]) -> dict[str, typing.Any]:
    """Its report.json as the load generators of other systems say it. `stored` is the server's own count."""
    actors = [actor["summary"] for actor in report["individual_metrics"]]
    latency = report["group_metrics"][0]["latency_distribution"]["percentiles"]
    return {"messages": sum(actor["total_messages"] for actor in actors),
            "payload_bytes": sum(actor["total_user_data_bytes"] for actor in actors),
            "elapsed_s": max(actor["total_time_secs"] for actor in actors),
            "latency_ms": {"p50": latency["p50_ms"], "p99": latency["p99_ms"]},
            "stored": report["server_stats"]["messages_count"]}
