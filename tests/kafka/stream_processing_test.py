"""The results of Kafka Streams, Flink and Quix Streams are exact if the application or a node is killed."""

import shutil
import sys
import time
from collections import Counter, defaultdict
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any

import pytest
from confluent_kafka import Producer

from support import compiled, packages
from support.compiled import PROGRAMS
from support.engines import PATIENCE_S, TEST_TIMEOUT_S, Engine, Feeder, compact_all, java, kill_each_node
from support.nodes import Cluster
from support.tail import Tail

pytestmark = [pytest.mark.engines, pytest.mark.failover, pytest.mark.timeout(TEST_TIMEOUT_S)]

PARTITIONS = 3
ACCOUNTS = 7
WINDOW_MS = 5000
MAX_APPLICATION_KILLS = 8


class Payments:
    """Produces numbered payments, whose amount is their number, and knows their totals."""

    def __init__(self, servers: str, *, windows: bool) -> None:
        self._producer = Producer({"bootstrap.servers": servers, "enable.idempotence": True, "log_level": 0})
        self._windows = windows
        self._errors: list[Any] = []
        self.counts: Counter[str] = Counter()
        self.sums: Counter[str] = Counter()

    def send(self, number: int) -> None:
        account, now = f"account-{number % ACCOUNTS}", time.time_ns() // 1_000_000
        self._producer.produce(
            "payments", f"{account} {number}", str(number), timestamp=now, on_delivery=self._on_delivery
        )
        self._producer.poll(0)
        for key in [account, f"{account}@{now - now % WINDOW_MS}"] if self._windows else [account]:
            self.counts[key] += 1
            self.sums[key] += number

    def flush(self) -> None:
        assert self._producer.flush(PATIENCE_S) == 0
        assert not self._errors

    def check(self, results: Iterable[tuple[str, str]]) -> None:
        """Checks that each payment has led to exactly one update of its totals, and that the final sums are correct."""
        counts: dict[str, list[int]] = defaultdict(list)
        sums: dict[str, int] = {}
        for key, value in results:
            count, sums[key] = map(int, value.split())
            counts[key].append(count)
        assert counts == {key: list(range(1, count + 1)) for key, count in self.counts.items()}
        assert sums == dict(self.sums)

    def _on_delivery(self, error: Any, _: Any) -> None:
        if error:
            self._errors.append(error)


def results_of(tail: Tail) -> list[tuple[str, str]]:
    return [(record.key().decode(), record.value().decode()) for record in tail.records()]


def count_aborted(committed: Tail, written: Tail) -> int:
    """Returns the number of written records that the reader of committed records has skipped."""
    seen = {(record.partition(), record.offset()) for record in committed.records()}
    ends = {record.partition(): record.offset() for record in committed.records()}
    positions = ((record.partition(), record.offset()) for record in written.records())
    return sum(offset < ends.get(partition, 0) and (partition, offset) not in seen for partition, offset in positions)


def check_exactly_once(cluster: Cluster, application: Engine, state: Path | None, *, windows: bool = False) -> None:
    """Runs the application through all kills. If `state` is given, each restart must restore it from a changelog."""
    cluster.create_topic("payments", PARTITIONS)
    cluster.create_topic("totals", PARTITIONS)
    payments = Payments(cluster.kafka, windows=windows)
    with (
        application,
        Tail(cluster.kafka, "totals", PARTITIONS) as committed,
        Tail(cluster.kafka, "totals", PARTITIONS, "read_uncommitted") as written,
    ):

        def await_results(counts: dict[str, int]) -> None:
            def have_arrived() -> bool:
                reached = {key: int(value.split()[0]) for key, value in results_of(committed)}
                return all(reached.get(key, 0) >= count for key, count in counts.items())

            application.wait_for(have_arrived, f"the results of {sum(counts.values())} updates")

        def await_progress() -> None:
            await_results({key: count + 1 for key, count in payments.counts.copy().items() if "@" not in key})

        with Feeder(payments.send) as feeder:
            application.wait_for(committed.records, "the first result")
            for _ in range(MAX_APPLICATION_KILLS):
                await_progress()
                application.wait_for(lambda: len(written.records()) > len(committed.records()), "an open transaction")
                application.kill()
                if state:
                    assert compact_all(cluster), "the application has no changelog"
                    shutil.rmtree(state)
                application.start()
                await_progress()
                if count_aborted(committed, written):
                    break
            else:
                pytest.fail("no kill has interrupted a transaction")
            kill_each_node(cluster, await_progress)
        payments.flush()
        await_results(payments.counts)
        print(f"{feeder.count} payments, {count_aborted(committed, written)} aborted results")
        payments.check(results_of(committed))

    native = cluster.running().cli("read", "totals", "--print", "key-value").splitlines()
    payments.check((key, value) for key, value in (line.split("\t") for line in native))


def java_application(program: str, directory: Path, *arguments: str | Path) -> Engine:
    path = compiled.java_application(program)
    # A killed process leaves its temporary files behind.
    return Engine(program, directory, java(path, f"-Djava.io.tmpdir={directory}", "Totals", *arguments))


def test_kafka_streams(start_cluster: Callable[..., Cluster], tmp_path: Path) -> None:
    cluster, state = start_cluster(), tmp_path / "state"
    application = java_application("streams", tmp_path, cluster.kafka, state)
    check_exactly_once(cluster, application, state, windows=True)


@pytest.mark.parametrize("naming", ["POOLING", "INCREMENTING"])
def test_flink(naming: str, start_cluster: Callable[..., Cluster], tmp_path: Path) -> None:
    cluster = start_cluster()
    application = java_application("flink", tmp_path, cluster.kafka, tmp_path / "checkpoints", naming)
    check_exactly_once(cluster, application, None)


def test_quix_streams(start_cluster: Callable[..., Cluster], tmp_path: Path) -> None:
    cluster, state = start_cluster(), tmp_path / "state"
    command: list[str | Path] = [sys.executable, PROGRAMS / "quix/totals.py", cluster.kafka, state]
    check_exactly_once(cluster, Engine("quix", tmp_path, command, PYTHONPATH=str(packages.engine("quix"))), state)
