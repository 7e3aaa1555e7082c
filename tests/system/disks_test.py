"""Nodes with several disks. The simulation covers crashes during moves."""

import errno
import os
import shutil
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from harness.loop_disk import LoopDisk

from support.nodes import Cluster, Node, run_program
from support.problems import await_cleared, await_problem
from support.waiting import wait_for


@pytest.fixture
def disk(tmp_path: Path) -> Iterator[LoopDisk]:
    made = LoopDisk(tmp_path / "disk")
    if not made.mount():
        pytest.skip("mounting a loop device needs root")
    yield made
    made.unmount()


def replicas(node: Node) -> list[int]:
    return [each["replicas"] for each in node.cli_json("node", "status")["storage"]]


def note(node: Node) -> str:
    return node.try_cli("cluster", "status").stdout.replace("\n", " ")


def write(node: Node, written: list[str]) -> None:
    lines = [f"{len(written) + index:08}" for index in range(200)]
    rows = [f'{{"key": "{line}", "payload": "{line}"}}' for line in lines]
    node.cli("produce", "t", "--input", "json", stdin="\n".join(rows))
    written += lines


def replicas_after_writing(node: Node, written: list[str]) -> list[int]:
    write(node, written)
    return replicas(node)


def stored(node: Node) -> list[str]:
    return sorted(node.cli("read", "t").split())


def restart(node: Node, *options: str | Path) -> None:
    node.kill()
    node.options = [str(option) for option in options]
    node.start()


def test_a_disk_is_added_and_drained_while_clients_write(start_node: Callable[..., Node], tmp_path: Path) -> None:
    node, added = start_node(), tmp_path / "added"
    written: list[str] = []
    node.create_topic("t", 8)
    write(node, written)
    consume = "consume", "t", "-s", "s", "--from", "earliest", "--count"
    consumed = node.cli(*consume, "100").split()
    added.mkdir()
    restart(node, "--disks", added)
    wait_for(lambda: replicas_after_writing(node, written) == [4, 4])
    assert node.try_cli("cluster", "erase", "--yes").returncode == 0
    restart(node, "--disks", added, "--drain-disks", added)
    wait_for(lambda: replicas_after_writing(node, written) == [8, 0])
    await_problem(node, "disk_drained", nodes=[1])
    restart(node)
    assert replicas(node) == [8]
    await_cleared(node, "disk_drained", "disk_draining")
    assert sorted(consumed + node.cli(*consume, str(len(written) - 100)).split()) == written


def test_a_disk_whose_files_are_deleted_goes_offline(start_node: Callable[..., Node], tmp_path: Path) -> None:
    added = tmp_path / "added"
    added.mkdir()
    node = start_node("--disks", added)
    node.create_topic("t", 8)
    write(node, [])
    shutil.rmtree(added, ignore_errors=True)  # The node may be creating a file.
    wait_for(lambda: "4 without a main" in note(node))
    wait_for(lambda: "have been deleted" in " ".join(node.try_cli("problems").stdout.split()))


def test_a_last_replica_waits_for_its_disk(start_node: Callable[..., Node], tmp_path: Path) -> None:
    added = tmp_path / "added"
    written: list[str] = []
    added.mkdir()
    node = start_node("--disks", added)
    node.create_topic("t", 8)
    write(node, written)
    node.stop()
    added.rename(tmp_path / "unmounted")
    added.mkdir()
    for options in ("--disks", added), ():
        restart(node, *options)
        wait_for(lambda: "4 without a main" in note(node))
        node.cli("problems", "mute", await_problem(node, "disk_failed", nodes=[1])["id"], "--for", "1h")
        await_problem(node, "replicas_offline", nodes=[1], muted_until=None)
        results = [node.try_cli("--timeout", "2s", "read", "t", "-p", str(index)) for index in range(8)]
        assert sorted(each.returncode == 0 for each in results) == [False] * 4 + [True] * 4
    assert not list(added.iterdir())
    restart(node, "--disks", tmp_path / "unmounted")
    assert stored(node) == written
    await_cleared(node, "disk_failed", "replicas_offline")
    restart(node, "--accept-data-loss")
    wait_for(lambda: replicas(node) == [8, 0])
    wait_for(lambda: "the next start of the node forgets it" in note(node))
    write(node, written)
    restart(node)
    wait_for(lambda: "offline" not in note(node))


@pytest.mark.failover
def test_the_replicas_of_a_failed_disk_are_restored(disk: LoopDisk, new_cluster: Callable[..., Cluster]) -> None:
    cluster = new_cluster()
    written: list[str] = []
    node = cluster[2]
    node.options += ["--disks", str(disk.path), "--drain-disks", str(node.data)]
    cluster.start()
    cluster.create_topic("t", 6)
    write(node, written)
    assert replicas(node) == [0, 6]
    disk.fail()
    write(node, written)
    wait_for(lambda: replicas(node) == [6, 0])
    cluster.settle()
    assert f'andyx_disk_writable{{directory="{disk.path}"}} 0' in node.http("GET", "/metrics")

    node.stop()
    disk.unmount()
    disk.format()
    assert disk.mount()
    cluster.start()
    wait_for(lambda: replicas(node) == [0, 6])
    node.cli("cluster", "balance", "--pause")
    for index in range(6):
        node.cli("cluster", "elect", "t", str(index), "--to", "2")
    assert stored(node) == written


def fill(directory: Path) -> None:
    """Leaves at most 1 MiB free. The node can allocate space between the measurement and the allocation."""
    with open(directory / "other", "wb") as other:
        try:
            os.posix_fallocate(other.fileno(), 0, shutil.disk_usage(directory).free - 2**20)
        except OSError as error:
            assert error.errno == errno.ENOSPC  # ext4 keeps the blocks that it could allocate.
            other.truncate(os.fstat(other.fileno()).st_size - 2**20)


def test_replicas_leave_a_full_disk(disk: LoopDisk, start_node: Callable[..., Node]) -> None:
    node = start_node()
    written: list[str] = []
    restart(node, "--disks", disk.path, "--drain-disks", node.data)
    node.create_topic("t", 4)
    write(node, written)
    node.cli("cluster", "balance", "--pause")
    restart(node, "--disks", disk.path)
    assert replicas(node) == [0, 4]
    fill(disk.path)
    wait_for(lambda: replicas(node) == [4, 0])
    write(node, written)
    assert stored(node) == written
    await_problem(node, "disk_full", nodes=[1])
    (disk.path / "other").unlink()
    await_cleared(node, "disk_full")


def test_an_earlier_copy_is_not_overwritten_by_a_move(start_node: Callable[..., Node], tmp_path: Path) -> None:
    node, added = start_node(), tmp_path / "added"
    written: list[str] = []
    added.mkdir()
    restart(node, "--disks", added, "--drain-disks", node.data)
    node.create_topic("t")
    write(node, written)
    restart(node, "--accept-data-loss")
    node.cli("produce", "t", "one message")
    node.create_topic("empty")  # The smallest replica moves last.
    restart(node, "--disks", added, "--drain-disks", node.data)
    wait_for(lambda: replicas(node)[1] > 0)
    node.cli("cluster", "disk", "return-to-copy", "1", "t", "0", "--accept-data-loss")
    assert stored(node) == written


def test_confused_directories_are_refused(start_node: Callable[..., Node], tmp_path: Path) -> None:
    first, second, link = tmp_path / "first", tmp_path / "second", tmp_path / "link"
    first.mkdir()
    second.mkdir()
    link.symlink_to(first)
    node = start_node("--disks", f"{first},{second}")
    node.stop()

    def refusal(data: Path, disks: str) -> str:
        listeners = ("--listen", node.native, "--kafka-listen", "off", "--http-listen", "off")
        return run_program(node.program, *listeners, "--data-dir", data, "--disks", disks).stderr

    assert "must be separate" in refusal(node.data, f"{first},{link}")
    assert "does not belong" in refusal(tmp_path / "new", str(first))
    assert "is an additional disk" in refusal(first, "")
    shutil.rmtree(first)
    second.rename(first)
    second.mkdir()
    for _ in range(2):
        assert "has moved" in refusal(node.data, f"{first},{second}")
    assert not list(second.iterdir())


def test_a_drain_shows_what_remains_and_follows_the_rate(cluster: Cluster) -> None:
    cluster.create_topic("t", 1, "--replication-factor", "1")
    node = cluster.main_of("t")
    node.cli("produce", "t", stdin=("x" * 500_000 + "\n") * 200)
    assert "bad_argument" in node.try_cli("cluster", "balance", "--rate", "100").stderr
    assert node.cli_json("cluster", "balance", "--rate", "1MiB")["move_rate"] == 2**20
    node.cli("cluster", "drain", str(node.id))
    wait_for(lambda: node.cli_json("cluster", "balance")["remaining"]["seconds"])
    assert "remaining: 1 replica" in node.cli("cluster", "balance")
    assert node.http("PUT", "/api/v3/clusters/balancing", {"move_rate": 0})["move_rate"] == 0
    wait_for(lambda: node.cli_json("cluster", "balance")["remaining"]["replicas"] == 0)
