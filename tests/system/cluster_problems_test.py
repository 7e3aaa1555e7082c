"""The problems of the cluster: what a mute hides, which tenants they concern, and how they end."""

import os
import shutil
import signal
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from disks_test import restart, write
from support.faulty_disk import Call, FaultyDisk
from support.nodes import Cluster, Node, basic_auth
from support.problems import PROBLEMS, await_cleared, await_problem, problem_gauge, with_code
from support.waiting import wait_for

PASSWORD = "a long password"


def sign_in(node: Node, user: str, *grant: str) -> dict[str, str]:
    node.cli("user", "create", user, *grant, stdin=f"{PASSWORD}\n")
    return basic_auth(user, PASSWORD)


def unmuted(node: Node, user: dict[str, str] | None = None) -> list[str]:
    """Returns the codes that fail `problems --check`, apart from the state of this machine's disk."""
    listed = node.http("GET", PROBLEMS, headers=user)["problems"]
    return sorted(each["code"] for each in listed if not each["muted_until"] and each["code"] != "low_disk")


@pytest.mark.failover
def test_the_loss_of_a_node_concerns_only_the_tenants_with_replicas_on_it(start_cluster: Callable[..., Cluster], tmp_path: Path) -> None:
    secret = tmp_path / "secret"
    secret.write_text("a secret that only the nodes of this cluster know")
    secret.chmod(0o600)
    cluster = start_cluster("--require-auth", "--cluster-secret-file", secret)
    cluster[1].cli("cluster", "balance", "--pause")
    cluster.create_topic("bank/p/c/triple", 1, "--replication-factor", "3")
    cluster.create_topic("bank/p/c/single", 1, "--replication-factor", "1")
    cluster.create_topic("shop/p/c/single", 1, "--replication-factor", "1")
    lost, node = cluster.main_of("bank/p/c/single"), cluster.main_of("shop/p/c/single")
    assert lost is not node
    bank, shop = sign_in(node, "bob", "--admin", "bank"), sign_in(node, "alice", "--admin", "shop")
    watcher = sign_in(node, "watcher", "--monitor", "*")
    cluster.settle()

    def await_codes(of_bank: list[str], of_watcher: list[str]) -> None:
        wait_for(lambda: [unmuted(node, user) for user in (shop, bank, watcher)] == [[], of_bank, of_watcher], f"only {of_watcher}")

    lost.kill()
    await_codes(["node_offline"], ["node_offline"])
    node.cli("problems", "mute", "node_offline", "--for", "1h")
    await_codes(["partitions_unavailable"], ["partitions_unavailable"])
    assert "bank/p/c/single" in await_problem(node, "partitions_unavailable", bank)["effects"][0]

    node.cli("cluster", "replace", str(lost.id), "--accept-data-loss", "--yes")
    await_problem(node, "replacement_awaited", watcher, nodes=[lost.id])
    shutil.rmtree(lost.data)
    if lost.id == 1:
        lost.options += ["--join", node.native]
    lost.start()
    await_codes(["messages_given_up"], ["messages_given_up"])
    loss = await_problem(node, "messages_given_up", bank, topic="andyx://bank/p/c/single")
    node.http("POST", f"{PROBLEMS}/mutes", {"problem": loss["id"], "accept": True}, bank)
    await_codes([], [])


def test_a_removed_disk_is_one_problem_and_giving_it_up_is_a_loss(start_node: Callable[..., Node], tmp_path: Path) -> None:
    node = start_node()
    accepted: list[str] = []
    node.create_topic("t")
    node.create_topic("spared")
    node.cli("cluster", "balance", "--pause")
    for disk in tmp_path / "first", tmp_path / "second":
        disk.mkdir()
        restart(node, "--disks", disk)
        node.cli("topic", "alter", "t", "--partitions", str(4 + 4 * len(accepted)))
        write(node, [])
        shutil.rmtree(disk, ignore_errors=True)  # The node may be creating a file.
        wait_for(lambda: unmuted(node) == ["disk_failed", "partitions_unavailable"], "the disk and its topic")
        wait_for(lambda: await_problem(node, "disk_failed")["effects"], "the effects of the disk")
        node.cli("cluster", "disk", "give-up", "1", disk, "--accept-data-loss")
        await_cleared(node, "partitions_unavailable")
        restart(node)
        (loss,) = wait_for(lambda: with_code(node.http("GET", PROBLEMS), "messages_given_up"), "the loss")
        assert (loss["topic"], loss["severity"], loss["id"] in accepted) == ("andyx://default/default/default/t", "error", False)
        assert problem_gauge(node, "messages_given_up") == 1
        node.cli("problems", "accept", loss["id"])
        await_cleared(node, "messages_given_up")
        accepted.append(loss["id"])


def test_a_slow_disk_is_listed_until_it_is_fast_again(start_node: Callable[..., Node], tmp_path: Path) -> None:
    node = start_node()
    disk = FaultyDisk(node, tmp_path / "disk")
    restart(node, "--disks", disk.path, "--drain-disks", node.data)
    node.create_topic("t")
    node.cli("produce", "t", "fast")
    disk.delay(Call.SYNC, 6_000)  # The disk would go offline after 10 s.

    def find() -> Any:
        node.try_cli("--timeout", "300ms", "produce", "t", "slow")
        return with_code(node.http("GET", PROBLEMS), "disk_slow")

    assert str(disk.path) in wait_for(find, "the slow disk")[0]["summary"]
    disk.repair()
    await_cleared(node, "disk_slow", "disk_failed")


@pytest.mark.failover
def test_zones_are_uneven_until_the_node_in_the_unused_zone_returns(new_cluster: Callable[..., Cluster]) -> None:
    cluster, codes = new_cluster(size=4), ("replica_zones_uneven", "voter_zones_uneven")
    for node in cluster:
        node.options += ["--zone", f"zone-{node.id}", "--cores", "1"]
    for node in cluster:
        node.start()
        wait_for(lambda node=node: node.id < 3 or len(node.cli_json("cluster", "status")["voters"]) == 3, "three voters")
    first, _, moved, spare = cluster
    spare.stop()
    first.create_topic("t", 1, "--replication-factor", "3")
    moved.stop()
    moved.options[moved.options.index("--zone") + 1] = "zone-1"
    moved.start()
    for code in codes:
        await_problem(first, code)
    spare.start()
    await_cleared(first, *codes)


@pytest.mark.failover
@pytest.mark.parametrize("code", ["voters_joining", "node_unreported"])
def test_a_paused_node_neither_becomes_a_voter_nor_reports_to_a_new_controller(new_cluster: Callable[..., Cluster], code: str) -> None:
    first, paused, third = new_cluster("--failure-timeout-ms", "30000")
    first.start()
    paused.start()
    os.kill(paused.pid, signal.SIGSTOP)
    try:
        if code == "voters_joining":
            third.start()
        else:
            first.restart()
        await_problem(first, code)
    finally:
        os.kill(paused.pid, signal.SIGCONT)
    await_cleared(first, code)


@pytest.mark.failover
def test_a_node_that_cannot_store_metadata_is_listed_until_it_restarts(cluster: Cluster) -> None:
    first, _, faulty = cluster
    disk = FaultyDisk(faulty, faulty.data)
    faulty.restart()
    cluster.settle()
    disk.fail()
    first.try_cli("topic", "create", "t")
    await_problem(first, "metadata_stopped", nodes=[faulty.id])
    faulty.kill()
    disk.repair()
    cluster.start()
    await_cleared(first, "metadata_stopped")
