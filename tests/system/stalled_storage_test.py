"""Background jobs of the storage that keep failing, and lost messages, are problems until the remedy is applied."""

import contextlib
from collections.abc import Callable, Iterator

from disks_test import replicas
from key_index_status_test import block_index
from object_repair_test import damage
from support.backups import SMALL_CHUNKS, TIERED, Store, back_up, evict, fill, read
from support.faulty_disk import FaultyDisk
from support.nodes import Node
from support.problems import PROBLEMS, await_cleared, await_problem, problem_gauge
from support.servers import Servers
from support.waiting import wait_for


def start_with_unreadable_topic(node: Node) -> FaultyDisk:
    # The node has no sealed generation, so no other job reads the disk and stops the storage.
    disk = FaultyDisk(node, node.data)
    node.start()
    node.create_topic("t", 4)
    for partition in "0123":
        node.cli("produce", "t", "-p", partition, "--key", "k", stdin="old\nnew\n")
    disk.fail_reads()
    return disk


@contextlib.contextmanager
def failing_move(node: Node) -> Iterator[None]:
    disk, added = start_with_unreadable_topic(node), node.directory / "added"
    added.mkdir()
    node.cli("cluster", "disk", "add", "1", added)
    yield
    await_problem(node, "disk_move_stalled", nodes=[1])
    disk.repair()
    await_cleared(node, "disk_move_stalled")
    wait_for(lambda: replicas(node) == [2, 2], "the moves")


@contextlib.contextmanager
def failing_compaction(node: Node) -> Iterator[None]:
    disk = start_with_unreadable_topic(node)
    node.cli("topic", "settings", "t", "--set", "cleanup-policy=compact")
    assert node.try_cli("topic", "compact", "t").returncode != 0
    yield
    await_problem(node, "compaction_stalled", topic="andyx://default/default/default/t", partitions=[0, 1, 2, 3])
    disk.repair()
    await_cleared(node, "compaction_stalled")
    wait_for(lambda: read(node, "t") == ["new"] * 4, "the compaction")


@contextlib.contextmanager
def unmounted_store_and_blocked_index(node: Node) -> Iterator[None]:
    store = Store(node.directory)
    node.options += [*store.options, *SMALL_CHUNKS]
    node.start()
    node.create_topic("t", 1, *TIERED)
    fill(node, "t", 14)
    evict(node, "t")
    node.stop()  # This empties its cache.
    obstacle, unmounted = block_index(node), store.path.rename(node.directory / "unmounted")
    node.start()
    node.cli("retention", "set", "t", "--retention", "1d")
    node.create_topic("indexed", 1, "--set", "key-index=true")
    node.cli("produce", "indexed", "--key", "k", "value")
    yield
    codes = "retention_stalled", "key_index_stalled", "backup_failing"
    for code in codes:
        await_problem(node, code)
    obstacle.unlink()
    unmounted.rename(store.path)
    back_up(node)
    await_cleared(node, *codes)


@contextlib.contextmanager
def corrupt_storage_index(node: Node) -> Iterator[None]:
    node.start()
    for topic in "kept", "purged":
        node.cli("produce", topic, topic)
    node.stop()
    # The properties of a table contain the name of its column family.
    tables = [path for path in node.data.rglob("*.sst") if b"nameindex" in path.read_bytes()]
    assert tables
    for table in tables:
        damage(table, "corrupt", 20)
    node.start()
    node.cli("topic", "purge", "purged", "--yes")
    yield
    assert "--accept-data-loss" in await_problem(node, "reclaim_stalled", nodes=[1])["remedy"]
    node.options += ["--accept-data-loss"]
    node.restart()
    node.cli("cluster", "erase")  # This needs a successful pass of the reclaimer.
    await_cleared(node, "reclaim_stalled")
    assert read(node, "kept") == ["kept"]


def test_failing_jobs_are_problems_until_their_storage_is_repaired(servers: Servers) -> None:
    """A job must fail for 30 seconds, so all faults begin before the first one is checked and repaired."""
    with contextlib.ExitStack() as faults:
        # They are checked in reverse order, so the move is repaired before its retries become rare.
        for fault in corrupt_storage_index, unmounted_store_and_blocked_index, failing_compaction, failing_move:
            faults.enter_context(fault(servers.new_node()))


def test_an_accepted_loss_stays_accepted_after_a_restart(start_node: Callable[..., Node]) -> None:
    node, code = start_node(), "messages_lost"
    for topic in "accepted", "other":
        node.cli("produce", topic, "doomed-message")
    node.stop()
    for segment in (node.data / "segments").iterdir():
        if b"doomed-message" in segment.read_bytes():
            segment.unlink()
    # With one core, both losses are reported together, so the other one shows when to expect the accepted one.
    node.options += ["--cores", "1", "--accept-data-loss"]
    node.start()
    accepted, other = (
        await_problem(node, code, topic=f"andyx://default/default/default/{topic}", severity="error")["id"]
        for topic in ("accepted", "other")
    )
    node.cli("problems", "accept", accepted)
    wait_for(lambda: problem_gauge(node, code) == 1, "the gauge")
    node.options.remove("--accept-data-loss")
    node.restart()
    await_problem(node, code, id=other)
    assert accepted not in node.cli("problems")
    assert node.partitions("accepted")[0]["lost"] == 1

    node.cli("problems", "unmute", accepted)
    await_problem(node, code, id=accepted)
    node.http("POST", f"{PROBLEMS}/mutes", {"problem": code, "accept": True})
    await_cleared(node, code)
