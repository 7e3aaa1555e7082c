"""A main that restarts compares its logs with another replica before it serves."""

import os
import zlib
from collections.abc import Callable
from typing import Any

import pytest
from harness.process import ServerFailed

from support.nodes import Cluster, Node
from support.raw import record_batch
from support.records import fetch, on_main, produce, values_of
from support.snapshots import await_pulses, restore_snapshot, take_snapshot
from support.timed_messages import consume
from support.waiting import wait_for

pytestmark = pytest.mark.failover

TOPIC = "payments"


def start_with_main_on_node_1(start_cluster: Callable[..., Cluster], *options: str) -> Cluster:
    return put_main_on_node_1(start_cluster("--busy-poll-us", "0", *options))


def start_with_voter_on_node_4(new_cluster: Callable[..., Cluster], *options: str) -> Cluster:
    """Keeps the only voter apart from the replicas, so that no election waits for a missing node."""
    cluster = new_cluster("--busy-poll-us", "0", *options, size=4)
    join = cluster[4].options.index("--join")
    cluster[4].options[join : join + 2] = ["--roles", "metadata"]
    cluster[1].options += ["--join", cluster[4].address]
    for node in cluster.nodes[:3]:
        node.options += ["--roles", "broker"]
    cluster[4].start()
    cluster.start()
    return put_main_on_node_1(cluster)


def put_main_on_node_1(cluster: Cluster) -> Cluster:
    cluster[1].cli("cluster", "balance", "--pause")
    cluster.create_topic(TOPIC)
    cluster[1].cli("subscription", "create", TOPIC, "ledger")
    cluster.elect(TOPIC, cluster[1])
    write(cluster, b"first")
    return cluster


def write(cluster: Cluster, value: bytes) -> None:
    """Writes idempotently, because an attempt that fails while the in-sync set changes can be stored nevertheless."""
    batch = record_batch([value], producer_id=zlib.crc32(value), producer_epoch=0, sequence=0)
    on_main(cluster, TOPIC, lambda node: produce(node, TOPIC, batch))


def stored(cluster: Cluster) -> list[bytes | None]:
    return values_of(on_main(cluster, TOPIC, lambda node: fetch(node, TOPIC)))


def start_together(*nodes: Node) -> None:
    for node in nodes:
        node.launch()
    for node in nodes:
        node.wait_until_ready()


def await_in_sync(cluster: Cluster, *ids: int) -> None:
    wait_for(lambda: tuple(sorted(cluster[1].partitions(TOPIC)[0]["in_sync"])) == ids, f"the in-sync set {ids}")


def take_node_3_out_of_sync(cluster: Cluster) -> None:
    cluster[3].stop()
    await_in_sync(cluster, 1, 2)


def await_waiting_main(node: Node) -> None:
    def problem() -> Any:
        problems = (node.poll_json("problems", "problems") or {}).get("problems", [])
        return next((each for each in problems if each["code"] == "replica_awaited"), None)

    found, command = wait_for(problem, "the problem replica_awaited"), "cluster replace 2 --accept-data-loss"
    assert "node 2" in found["summary"]
    assert command in found["remedy"]
    wait_for(lambda: command in node.log(), "the command in the log")
    assert "waits for another replica" in produce(node, TOPIC, record_batch([b"too early"]), acks=1).error_message


def give_up_node_2(cluster: Cluster) -> None:
    await_waiting_main(cluster[1])
    replace = ("cluster", "replace", "2", "--accept-data-loss", "--yes")
    wait_for(lambda: cluster[1].try_cli(*replace).returncode == 0, "node 2 to be given up")


@pytest.mark.parametrize("returning", [(1, 2, 3), (4, 1, 3)])
def test_a_main_from_a_snapshot_truncates_no_other_replica(
    start_cluster: Callable[..., Cluster], new_cluster: Callable[..., Cluster], returning: tuple[int, ...]
) -> None:
    if 2 in returning:
        cluster = start_with_main_on_node_1(start_cluster, "--failure-timeout-ms", "4000")
    else:
        cluster = start_with_voter_on_node_4(new_cluster, "--failure-timeout-ms", "4000")
    snapshot = take_snapshot(cluster[1])
    write(cluster, b"second")
    assert consume(cluster[1], TOPIC, "ledger", 2) == ["first", "second"]
    for node in reversed(cluster.nodes):
        node.kill()
    restore_snapshot(cluster[1], snapshot)
    start_together(*(cluster[each] for each in returning))

    write(cluster, b"third")
    assert stored(cluster) == [b"first", b"second", b"third"]
    assert consume(cluster[1], TOPIC, "ledger", 1) == ["third"]


def test_an_outdated_main_waits_for_the_only_other_complete_replica(new_cluster: Callable[..., Cluster]) -> None:
    cluster = start_with_voter_on_node_4(new_cluster, "--failure-timeout-ms", "4000")
    take_node_3_out_of_sync(cluster)
    snapshot = take_snapshot(cluster[1])
    write(cluster, b"second")
    cluster[4].kill()
    cluster[1].kill()
    cluster[2].kill()
    restore_snapshot(cluster[1], snapshot)
    start_together(cluster[4], cluster[1], cluster[3])
    await_waiting_main(cluster[1])

    cluster.start()
    assert stored(cluster) == [b"first", b"second"]


@pytest.mark.parametrize("ending", ["replacement", "election", "clean stop"])
def test_a_partition_returns_although_its_other_complete_replica_never_does(
    new_cluster: Callable[..., Cluster], ending: str
) -> None:
    cluster = start_with_voter_on_node_4(new_cluster)
    take_node_3_out_of_sync(cluster)
    write(cluster, b"second")
    cluster[4].kill()
    cluster[2].kill()
    if ending == "clean stop":
        cluster[1].stop()
    else:
        cluster[1].kill()
    start_together(cluster[4], cluster[1], cluster[3])
    if ending == "replacement":
        give_up_node_2(cluster)
    if ending == "election":
        await_waiting_main(cluster[1])
        cluster[1].cli("cluster", "elect", TOPIC, "0", "--to", "1", "--accept-data-loss", "--yes")

    assert stored(cluster) == [b"first", b"second"]


@pytest.mark.parametrize("is_forced", [False, True])
def test_a_loss_is_reported_if_the_awaited_replica_returns_too_late(
    new_cluster: Callable[..., Cluster], is_forced: bool
) -> None:
    cluster = start_with_voter_on_node_4(new_cluster)
    take_node_3_out_of_sync(cluster)
    snapshot = take_snapshot(cluster[1])
    write(cluster, b"second")
    cluster[4].kill()
    cluster[1].kill()
    cluster[2].kill()
    restore_snapshot(cluster[1], snapshot)
    start_together(cluster[4], cluster[1], cluster[3])
    if is_forced:
        await_waiting_main(cluster[1])
        output = cluster[1].cli("cluster", "elect", TOPIC, "0", "--to", "1", "--accept-data-loss", "--yes")
        assert "node 2 may have more recent messages" in output
    else:
        give_up_node_2(cluster)
    assert stored(cluster) == [b"first"]

    cluster.start()
    wait_for(lambda: cluster[1].partitions(TOPIC)[0]["discarded"] == 1, "the report of the loss")


def test_two_old_disks_wait_for_the_voter_that_both_list_as_offline(start_cluster: Callable[..., Cluster]) -> None:
    cluster = start_with_main_on_node_1(start_cluster)
    cluster[2].stop()
    await_in_sync(cluster, 1, 3)
    cluster[3].restart()  # It now has metadata on its disk that lists node 2 as offline.
    await_in_sync(cluster, 1, 3)
    write(cluster, b"second")
    snapshot = take_snapshot(cluster[1])
    await_pulses(cluster[3])
    cluster[3].kill()
    cluster[2].start()
    await_in_sync(cluster, 1, 2)
    write(cluster, b"third")
    cluster[1].kill()
    cluster[2].kill()
    restore_snapshot(cluster[1], snapshot)
    earlier = cluster[3].log().count("no controller is reachable")
    start_together(cluster[1], cluster[3])
    assert cluster[3].log().count("no controller is reachable") == earlier + 1

    cluster[2].start()
    assert stored(cluster) == [b"first", b"second", b"third"]


def kill_and_shorten_wal(node: Node) -> None:
    node.kill()
    wal = max(path for path in (node.data / "db").glob("*.log") if b"second" in path.read_bytes())
    os.truncate(wal, wal.read_bytes().index(b"second"))


@pytest.mark.parametrize("others_crash", [False, True])
def test_a_node_with_a_short_wal_needs_no_operator(start_cluster: Callable[..., Cluster], others_crash: bool) -> None:
    cluster = start_with_main_on_node_1(start_cluster)
    write(cluster, b"second")
    kill_and_shorten_wal(cluster[1])
    if others_crash:
        cluster[2].kill()
        cluster[3].kill()
    start_together(*(node for node in cluster if not node.is_running()))

    cluster.elect(TOPIC, cluster[1])
    assert stored(cluster) == [b"first", b"second"]


def test_a_short_wal_with_the_only_replica_of_a_partition_is_not_given_up(start_cluster: Callable[..., Cluster]) -> None:
    cluster = start_with_main_on_node_1(start_cluster)
    cluster[1].cli("topic", "create", "unreplicated", "--partitions", "3", "--replication-factor", "1")
    write(cluster, b"second")
    (index,) = (each["partition"] for each in cluster[1].partitions("unreplicated") if each["main"] == 1)
    cluster[1].cli("produce", "unreplicated", "-p", str(index), stdin="only here")
    kill_and_shorten_wal(cluster[1])

    with pytest.raises(ServerFailed, match="--accept-data-loss"):
        cluster[1].start()
    assert not list(cluster[1].data.glob("wal-gap-*"))
