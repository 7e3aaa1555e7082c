"""Kafka Connect and Debezium lose no record if the worker or a node is killed."""

import json
import re
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from support import packages
from support.clients import Process
from support.connect import INTERNAL_TOPICS, PAGE, Worker
from support.engines import TEST_TIMEOUT_S, Engine, Feeder, compact_all, kill_each_node, recipe
from support.nodes import HOST, Cluster, free_address
from support.tail import Tail

pytestmark = [pytest.mark.connect, pytest.mark.failover, pytest.mark.timeout(TEST_TIMEOUT_S)]


def kill_worker_and_nodes(
    cluster: Cluster, worker: Worker, source: str, feeder: Feeder, last: Callable[[], int]
) -> None:
    """Kills each process once while records flow. `last` returns the highest number that has been delivered."""

    def await_progress() -> None:
        fed = feeder.count
        worker.wait_for(lambda: last() >= fed, f"record {fed}")

    await_progress()
    worker.wait_for_stored_offset(source)
    await_progress()
    worker.kill()
    assert compact_all(cluster) == INTERNAL_TOPICS
    worker.start()
    await_progress()
    kill_each_node(cluster, await_progress)
    worker.wait_until_running(source)


@pytest.mark.parametrize("exactly_once", ["disabled", "enabled"])
def test_the_file_connectors_copy_every_line(
    exactly_once: str, start_cluster: Callable[..., Cluster], tmp_path: Path
) -> None:
    cluster = start_cluster()
    source, sink = tmp_path / "lines.txt", tmp_path / "copy.txt"
    source.touch()
    sink.touch()

    def append(number: int) -> None:
        with source.open("a") as file:
            file.write(f"<{number}>\n")

    def copied() -> list[int]:
        # A killed sink can leave a line without its line break.
        return [int(number) for number in re.findall(r"<(\d+)>", sink.read_text())]

    with Worker(tmp_path, cluster.kafka, {"exactly.once.source.support": exactly_once}) as worker:
        reader = {"connector.class": "FileStreamSource", "file": str(source), "topic": "lines"}
        writer = {"connector.class": "FileStreamSink", "file": str(sink), "topics": "lines"}
        worker.create_connector("reader", reader)
        worker.create_connector("writer", writer | {"consumer.override.isolation.level": "read_committed"})
        with Feeder(append) as feeder:
            kill_worker_and_nodes(cluster, worker, "reader", feeder, lambda: max(copied(), default=-1))
        lines = list(range(feeder.count))
        worker.wait_for(lambda: lines[-1] in copied(), "the last line")
        assert list(dict.fromkeys(copied())) == lines
        assert copied().count(0) == 1, "the connectors did not resume from their stored offsets"

        if exactly_once == "enabled":
            with Tail(cluster.kafka, "lines", 1) as tail:
                expected = [f'"<{number}>"'.encode() for number in lines]
                worker.wait_for(lambda: expected[-1] in (each.value() for each in tail.records()), "the last record")
                assert [record.value() for record in tail.records()] == expected


class PostgreSQL(Engine):
    def __init__(self, directory: Path) -> None:
        self.port = free_address().rpartition(":")[2]
        self.psql = [
            packages.program("psql"),
            "-XqAt",
            "-vON_ERROR_STOP=1",
            "-h",
            HOST,
            "-p",
            self.port,
            "-U",
            "postgres",
        ]
        super().__init__("postgres", directory, [packages.REPOSITORY / "tools/support/scratch-postgres", self.port])

    def query(self, sql: str) -> list[str]:
        return subprocess.check_output([*self.psql, "-c", sql], text=True).splitlines()

    def _end(self) -> None:
        self.stop()


@pytest.fixture
def database(tmp_path: Path) -> Iterator[PostgreSQL]:
    with PostgreSQL(tmp_path) as server:
        server.wait_for(lambda: "ready to accept connections" in server.log(), "PostgreSQL to be ready")
        yield server


def change_of(number: int) -> tuple[int, str | None]:
    """Returns the id of a row and its new state. Each row is inserted and updated, and every second one is deleted."""
    row = number // 5 * 2 + (number % 5 >= 2)
    return row, None if number % 5 == 4 else str(number)


def statement_of(row: int, state: str | None) -> str:
    if state is None:
        return f"DELETE FROM orders WHERE id = {row};\n"
    return f"INSERT INTO orders VALUES ({row}, '{state}') ON CONFLICT (id) DO UPDATE SET state = excluded.state;\n"


def test_a_native_subscription_receives_every_change_from_debezium(
    start_cluster: Callable[..., Cluster], database: PostgreSQL, tmp_path: Path
) -> None:
    cluster = start_cluster()
    topic = "shop.public.orders"
    cluster.create_topic(topic)
    cluster.running().cli("subscription", "create", topic, "billing")
    database.query("CREATE TABLE orders (id int PRIMARY KEY, state text); INSERT INTO orders VALUES (-1, '-1')")
    servers = ",".join(node.native for node in cluster)
    consume: list[str | Path] = [packages.CLI, "--server", servers, "consume", topic, "-s", "billing", "--print", "tsv"]

    with Worker(tmp_path, cluster.kafka, {}) as worker, Process(consume) as consumer, Process(database.psql) as psql:

        def changes() -> list[tuple[int, str | None]]:
            lines = (line.split("\t") for line in consumer.output().split("\n")[:-1])
            return [(json.loads(key)["id"], None if row == r"\N" else json.loads(row)["state"]) for key, row in lines]

        def last() -> int:
            return max(int(state) for _, state in changes() if state)

        worker.create_connector("orders", json.loads(recipe(PAGE, "orders.json")) | {"database.port": database.port})
        worker.wait_for(changes, "the snapshot")
        with Feeder(lambda number: psql.write(statement_of(*change_of(number)))) as feeder:
            kill_worker_and_nodes(cluster, worker, "orders", feeder, last)
        psql.finish()
        expected = [(-1, "-1"), *map(change_of, range(feeder.count))]
        worker.wait_for(lambda: expected[-1] in changes(), "the last change")

        assert list(dict.fromkeys(changes())) == expected
        rows = {f"{row}|{state}" for row, state in dict(changes()).items() if state}
        assert rows == set(database.query("SELECT id, state FROM orders"))
