"""A node that keeps sending heartbeats cannot slow down the cluster, and nodes can always connect to each other."""

import contextlib
from collections.abc import Callable
from typing import Any

import andyx
import pytest

from support.faulty_disk import Call, FaultyDisk
from support.nodes import Cluster, Node
from support.problems import await_cleared, await_problem
from support.waiting import wait_for

pytestmark = pytest.mark.failover


def status_of(asked: Node, node: Node) -> dict[str, Any]:
    return dict(next(each for each in asked.cli_json("cluster", "status")["nodes"] if each["node_id"] == node.id))


def make_slow(cluster: Cluster, node: Node) -> FaultyDisk:
    disk = FaultyDisk(node, node.data)
    node.restart()
    cluster.create_topic("orders", 6)
    disk.delay(Call.SYNC, 400)
    return disk


def write_until(node: Node, condition: Callable[[], object], what: str) -> None:
    wait_for(lambda: node.cli("produce", "orders", "paid") is not None and condition(), what, seconds=90, pause_s=0.5)


def test_commits_stop_waiting_for_a_slow_disk_unless_another_replica_fails(cluster: Cluster) -> None:
    healthy, other, slow = cluster
    disk = make_slow(cluster, slow)
    write_until(healthy, lambda: all(slow.id not in each["in_sync"] for each in healthy.partitions("orders")), "the demotion")
    assert await_problem(healthy, "node_slow")["nodes"] == [slow.id]
    assert {key: status_of(healthy, slow)[key] for key in ("status", "verdict")} == {"status": "demoted", "verdict": "slow"}
    assert f'andyx_node_demoted{{node="{slow.id}"}} 1' in healthy.http("GET", "/metrics")
    assert slow.http_error("GET", "/readyz/in-sync").status == 503
    assert healthy.try_cli("cluster", "safe-to-stop", str(other.id)).returncode == 3

    other.stop()
    write_until(healthy, lambda: all(slow.id in each["in_sync"] for each in healthy.partitions("orders")), "the slow replica")
    other.start()
    disk.repair()
    write_until(healthy, lambda: status_of(healthy, slow)["verdict"] == "healthy", "the recovery")
    cluster.settle()


def test_no_other_node_is_safe_to_stop_while_a_disk_hangs(cluster: Cluster) -> None:
    first, other, _ = cluster
    disk = FaultyDisk(first, first.data)
    first.restart()
    cluster.create_topic("orders", 3)
    disk.hang("w")
    first.try_cli("--timeout", "1s", "produce", "orders", "paid")
    wait_for(lambda: "cannot store messages" in other.try_cli("cluster", "status").stdout or status_of(other, first)["mains"] == 0, "the hang")
    assert other.try_cli("cluster", "safe-to-stop", str(other.id)).returncode == 3
    disk.repair()


def test_an_operator_can_demote_the_controller_until_further_notice(cluster: Cluster) -> None:
    cluster.create_topic("orders", 6)
    node = cluster[cluster.running().cli_json("cluster", "status")["controller"]]
    other = next(each for each in cluster if each is not node)
    node.cli("cluster", "demote", str(node.id))
    wait_for(lambda: not status_of(other, node)["controller"] and status_of(other, node)["mains"] == 0, "the mains to move")
    node.restart()
    cluster.settle()
    assert (status_of(other, node)["status"], status_of(other, node)["copies"]) == ("demoted", status_of(other, other)["copies"])
    assert "is demoted" in other.try_cli("cluster", "elect", "orders", "0", "--to", str(node.id)).stderr
    await_problem(other, "node_demoted", nodes=[node.id])
    other.http("PUT", f"/api/v3/clusters/nodes/{node.id}/demotion", {"demoted": False})
    await_cleared(other, "node_demoted")
    wait_for(lambda: status_of(other, node)["mains"] > 0, "the mains to return")

    other.cli("cluster", "demote", "--automatic", "off")
    assert "automatic demotion is off" in other.cli("cluster", "status")
    assert other.http("PUT", "/api/v3/clusters/demotion", {"automatic": True})["automatic_demotion"]
    assert "unknown_node" in other.try_cli("cluster", "demote", "9").stderr


def test_a_node_returns_although_clients_have_used_up_the_connections(start_cluster: Callable[..., Cluster]) -> None:
    cluster = start_cluster("--max-connections", "60")
    cluster.create_topic("orders", 3)
    *full, restarted = cluster
    restarted.stop()
    with contextlib.ExitStack() as leaked:

        def is_full(node: Node) -> bool:
            try:
                leaked.enter_context(node.client()).admin.cluster_status()
            except andyx.Error as error:
                assert "the server is full" in str(error)
                return True
            return False

        for node in full:
            wait_for(lambda node=node: is_full(node), "the limit", pause_s=0)
        assert "so it rejects new clients" in full[0].cli("problems")
        assert "andyx_connections" in full[0].http("GET", "/metrics")
        restarted.start()
        wait_for(lambda: all(restarted.id in each["in_sync"] for each in full[0].partitions("orders")), "the restarted node")
