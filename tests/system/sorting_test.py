"""Real nodes sort the small batches of many partitions, and consumers notice nothing but the speed."""

import shutil
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from support.aging import metrics
from support.nodes import Node, run_program
from support.problems import await_cleared, await_problem
from support.raw import record_batch
from support.records import PRODUCE_VERSION, fetch, produce_request, produced, values_of
from support.waiting import wait_for

PARTITIONS, ROUNDS = 20, 150
SMALL_GENERATIONS = ("--generation-bytes", "1MiB")


def value(partition: int, offset: int) -> bytes:
    return f"{partition}-{offset}-".encode().ljust(1_000, b"x")


def append(node: Node, offsets: range) -> None:
    for offset in offsets:
        batches = {partition: record_batch([value(partition, offset)]) for partition in range(PARTITIONS)}
        results = produced(node.request(produce_request("t", batches), PRODUCE_VERSION))
        assert [result.error_code for result in results] == [0] * PARTITIONS


def sorted_bytes(node: Node) -> float:
    wait_for(lambda: metrics(node, "andyx_storage_unsorted_generations") == [0])
    return metrics(node, "andyx_storage_sorted_bytes_total")[0]


def test_kafka_consumers_get_every_record_after_sorting_and_kill_9(start_node: Callable[..., Node]) -> None:
    node = start_node(*SMALL_GENERATIONS)
    node.create_topic("t", PARTITIONS)
    append(node, range(ROUNDS))
    assert sorted_bytes(node) > 1_000_000
    append(node, range(ROUNDS, 2 * ROUNDS))
    node.kill()
    node.start()
    assert sorted_bytes(node) > 0
    for partition in range(PARTITIONS):
        values: list[bytes | None] = []
        while more := values_of(fetch(node, "t", len(values), partition)):
            values += more
        assert values == [value(partition, offset) for offset in range(2 * ROUNDS)]


def test_sorting_can_be_turned_off(start_node: Callable[..., Node]) -> None:
    node = start_node(*SMALL_GENERATIONS, "--sort-batches", "false")
    node.create_topic("t", PARTITIONS)
    append(node, range(ROUNDS))
    assert metrics(node, "andyx_storage_sealed_generations")[0] >= 2
    assert sorted_bytes(node) == 0


def test_a_disk_that_is_added_at_run_time_gets_the_format_for_sorting(
    start_node: Callable[..., Node], tmp_path: Path
) -> None:
    node, disk = start_node(), tmp_path / "disk"
    disk.mkdir()
    node.cli("cluster", "disk", "add", "1", disk)
    wait_for(lambda: (disk / "FORMAT").read_text().startswith("andyx storage format 9\n"))


@pytest.fixture
def small_node(start_node: Callable[..., Node]) -> Iterator[Node]:
    """A node whose data directory is a dedicated file system, so that nothing else changes its free space."""
    node = start_node("--generation-bytes", "64MiB", "--min-free-bytes", "1MiB")
    node.stop()
    if run_program("mount", "-t", "tmpfs", "-o", "size=256m,mode=700", "tmpfs", node.data).returncode != 0:
        pytest.skip("cannot mount a small file system")
    try:
        node.start()
        yield node
    finally:
        run_program("umount", "--lazy", node.data)


def test_a_stalled_sorter_is_a_warning_until_it_resumes(small_node: Node) -> None:
    node, cause = small_node, "too little free space for sorting"

    def problems() -> list[str]:
        return [each["severity"] for each in node.http("GET", "/api/v3/activities/problems")["problems"] if cause in each["summary"]]

    node.create_topic("t", PARTITIONS)
    append(node, range(ROUNDS))
    wait_for(lambda: (node.data / "reserve").stat().st_size >= 96 << 20, "the whole reserve")
    node.stop()
    node.options[node.options.index("--min-free-bytes") + 1] = str(shutil.disk_usage(node.data).free - (32 << 20))
    node.start()
    wait_for(lambda: cause in node.cli("cluster", "status"), "the warning")
    wait_for(lambda: cause in node.log(), "the log line")
    assert "--min-free-bytes" in node.cli("cluster", "status", "--check")
    assert cause in node.cli("node", "status")
    assert problems() == ["warning"]
    await_problem(node, "sorting_behind", nodes=[1])
    assert metrics(node, "andyx_disk_sorting_stalled") == [1]
    assert node.http("GET", "/readyz") == node.http("GET", "/readyz/in-sync") == "ready\n"
    append(node, range(ROUNDS, ROUNDS + 1))

    assert run_program("mount", "-o", "remount,size=512m", node.data).returncode == 0
    assert sorted_bytes(node) > 0
    wait_for(lambda: "sorting has resumed" in node.log() and cause not in node.cli("cluster", "status"), "the end of the warning")
    assert cause not in node.cli("node", "status")
    assert problems() == []
    await_cleared(node, "sorting_behind")
    assert metrics(node, "andyx_disk_sorting_stalled") == [0]
    assert node.log().count(cause) == 1

    await_problem(node, "low_disk")
    assert run_program("mount", "-o", "remount,size=8g", node.data).returncode == 0
    await_cleared(node, "low_disk")
