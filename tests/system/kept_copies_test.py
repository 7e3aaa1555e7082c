"""Commands that accept a loss affect only what they name, and keep what they replace."""

from collections.abc import Callable
from pathlib import Path

import pytest

from disks_test import note, replicas, restart, stored, write
from support.faulty_disk import FaultyDisk
from support.nodes import Cluster, Node
from support.problems import await_cleared, await_problem
from support.waiting import wait_for

DISK = "cluster", "disk"


def copies(node: Node) -> list[tuple[str, int]]:
    listed = node.cli_json(*DISK, "copies", str(node.id))["partitions"]
    return [(Path(each["directory"]).name, each["end_offset"]) for each in listed]


def is_writable(node: Node) -> bool:
    return node.try_cli("cluster", "status", "--check").returncode == 0


def with_kept_copy(node: Node, first: Path) -> list[str]:
    """Gives up a disk with 200 messages, which are returned. The topic continues empty on --data-dir."""
    written: list[str] = []
    first.mkdir()
    restart(node, "--disks", first, "--drain-disks", node.data)
    node.create_topic("t")
    write(node, written)
    restart(node, "--accept-data-loss")
    wait_for(lambda: is_writable(node))
    return written


def test_giving_up_a_disk_leaves_the_others_alone(start_node: Callable[..., Node], tmp_path: Path) -> None:
    node, first, second = start_node(), tmp_path / "first", tmp_path / "second"
    old = with_kept_copy(node, first)
    node.cli("produce", "t", "new")
    second.mkdir()
    node.cli("cluster", "balance", "--pause")
    restart(node, "--disks", f"{first},{second}", "--drain-disks", first)
    node.create_topic("other")
    assert replicas(node) == [1, 0, 1]
    restart(node, "--disks", first, "--accept-data-loss")
    assert stored(node) == ["new"]
    given_up = [line for line in node.log().splitlines() if "giving up a replica" in line]
    assert ["/other partition 0" in line for line in given_up] == [False, True]
    wait_for(lambda: f"t partition 0 (offsets 0 to 199) on {first}" in note(node))

    go_back = *DISK, "return-to-copy", "1", "t", "0"
    listed = node.try_cli(*go_back)
    assert (listed.returncode, stored(node)) == (3, ["new"])
    assert "offsets 0 to 199" in listed.stdout
    assert "offsets 0 to 0" in listed.stdout
    epoch = node.partitions("t")[0]["main_epoch"]
    node.cli(*go_back, "--accept-data-loss")
    assert (stored(node), copies(node)) == (old, [(node.data.name, 1)])
    assert node.partitions("t")[0]["main_epoch"] > epoch
    restart(node, "--disks", first)
    assert (stored(node), copies(node)) == (old, [(node.data.name, 1)])
    node.cli(*go_back, "--accept-data-loss")
    assert (stored(node), copies(node)) == (["new"], [("first", 200)])


def test_a_shorter_copy_is_kept_until_it_is_deleted(start_node: Callable[..., Node], tmp_path: Path) -> None:
    node, first = start_node(), tmp_path / "first"
    with_kept_copy(node, first)
    node.cli("produce", "t", stdin="new\n" * 300)
    node.cli(*DISK, "add", "1", first)
    assert copies(node) == [("first", 200)]
    await_problem(node, "copies_kept", nodes=[1])
    erased = node.try_cli("cluster", "erase", "--yes")
    assert erased.returncode == 3
    assert "kept copies" in erased.stdout + erased.stderr
    delete = *DISK, "delete-copy", "1", "t"
    assert node.try_cli(*delete, "1", "--accept-data-loss").returncode != 0
    assert (node.try_cli(*delete, "0").returncode, copies(node)) == (3, [("first", 200)])
    node.cli(*delete, "0", "--accept-data-loss")
    assert (copies(node), stored(node)) == ([], ["new"] * 300)
    await_cleared(node, "copies_kept")


def test_a_copy_is_erased_with_its_topic(start_node: Callable[..., Node], tmp_path: Path) -> None:
    node, first = start_node(), tmp_path / "first"
    secret = with_kept_copy(node, first)[123].encode()
    restart(node, "--disks", first)
    assert copies(node) == [("first", 200)]
    node.cli("topic", "delete", "t", "--yes")
    node.cli("cluster", "erase", "--yes")
    assert copies(node) == []
    node.stop()
    assert not any(secret in path.read_bytes() for path in first.rglob("*") if path.is_file() and path.name != "reserve")


def test_a_second_failure_does_not_overwrite_a_copy(start_node: Callable[..., Node], tmp_path: Path) -> None:
    node, first, second = start_node(), tmp_path / "first", tmp_path / "second"
    old = with_kept_copy(node, first)
    node.cli("produce", "t", "new")
    second.mkdir()
    restart(node, "--disks", second, "--drain-disks", node.data)
    wait_for(lambda: replicas(node) == [0, 1])
    # The disk with the copy would be the preferred one for the replica.
    restart(node, "--disks", first, "--drain-disks", node.data)
    give_up = *DISK, "give-up", "1", str(second)
    assert node.try_cli(*DISK, "give-up", "1", first, "--accept-data-loss").returncode != 0
    listed = node.try_cli(*give_up)
    assert listed.returncode == 3
    assert "t partition 0" in listed.stdout
    assert not is_writable(node)
    node.cli(*give_up, "--accept-data-loss")
    wait_for(lambda: is_writable(node))
    assert (replicas(node), stored(node), copies(node)) == ([1, 0, 0], [], [("first", 200)])
    node.cli(*DISK, "add", "1", second)
    assert copies(node) == [("first", 200), ("second", 1)]
    go_back = *DISK, "return-to-copy", "1", "t", "0", "--accept-data-loss"
    assert "several disks" in node.try_cli(*go_back).stderr
    node.cli(*go_back, "--disk", first)
    assert stored(node) == old


@pytest.mark.failover
def test_the_other_replicas_follow_a_return_to_a_copy(new_cluster: Callable[..., Cluster], tmp_path: Path) -> None:
    cluster = new_cluster()
    old: list[str] = []
    for node in cluster:
        disk = FaultyDisk(node, tmp_path / f"disk-{node.id}")
        node.options += ["--disks", str(disk.path), "--drain-disks", str(node.data)]
    cluster.start()
    cluster.create_topic("t", 1, "--replication-factor", "1")
    node = cluster.main_of("t")
    other = cluster[node.id % 3 + 1]
    disk = FaultyDisk(node, tmp_path / f"disk-{node.id}")
    other.cli("cluster", "balance", "--pause")
    write(node, old)
    disk.fail()
    wait_for(lambda: node.try_cli("--timeout", "1s", "produce", "t", "fails") and "is offline" in note(other))
    assert "offsets 0 to 199" in other.cli(*DISK, "give-up", str(node.id), disk.path, "--accept-data-loss")
    wait_for(lambda: is_writable(other))
    other.cli("topic", "alter", "t", "--replication-factor", "3")
    other.cli("produce", "t", stdin="new\n" * 300)
    wait_for(lambda: len(other.partitions("t")[0]["in_sync"]) == 3)
    disk.repair()
    other.cli(*DISK, "add", str(node.id), disk.path)
    other.cli(*DISK, "return-to-copy", str(node.id), "t", "0", "--accept-data-loss")
    cluster.settle()
    assert "has all committed messages" in other.cli("cluster", "elect", "t", "0", "--to", str(other.id), "--accept-data-loss")
    assert [each for each in stored(other) if each != "fails"] == old
