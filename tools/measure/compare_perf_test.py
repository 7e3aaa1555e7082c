"""How tools/compare runs kafka-producer-perf-test, and what that reports. Pure; standard library only."""

import re
import typing

TOTALS = re.compile(r"^(\d+) records sent, ([\d.]+) records/sec .* (\d+) ms 50th, .* (\d+) ms 99th,", re.MULTILINE)


def arguments(address: str, topic: str, messages: int, size: int) -> list[str]:
    """Returns the arguments for java. The producer keeps its default settings, and the output has no locale."""
    return ["-Duser.language=en", "org.apache.kafka.tools.ProducerPerformance", "--bootstrap-server", address,
            "--topic", topic, "--num-records", str(messages), "--record-size", str(size), "--throughput", "-1"]


def result(output: str) -> dict[str, typing.Any] | None:
    """Returns the totals, or None if the output has only progress reports."""
    found = TOTALS.search(output)
    if not found:
        return None
    messages = int(found[1])
    return {"messages": messages, "elapsed_s": messages / float(found[2]),
            "latency_ms": {"p50": float(found[3]), "p99": float(found[4])}}
