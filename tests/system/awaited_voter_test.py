"""Voters that restart without the third one continue only on evidence, or on an operator's command."""

import shutil
from collections.abc import Callable

import pytest

from support.nodes import Cluster, Node
from support.snapshots import await_pulses, restore_snapshot, take_snapshot
from support.waiting import wait_for

pytestmark = pytest.mark.failover

COMMAND = "andyx-cli cluster replace 2 --accept-data-loss"


def leave_node_3_behind(start_cluster: Callable[..., Cluster]) -> Cluster:
    cluster = start_cluster()
    cluster[3].kill()
    await_pulses(cluster[1])
    return cluster


def start_nodes_1_and_3(cluster: Cluster) -> None:
    nodes = [node for node in (cluster[1], cluster[3]) if not node.is_running()]
    for node in nodes:
        node.launch()
    for node in nodes:
        node.wait_until_ready()


def create_topic(node: Node, name: str) -> None:
    node.cli("topic", "create", name, "--replication-factor", "1")


def count_topics(node: Node) -> int:
    return len(wait_for(lambda: node.poll_json("topics", "topic", "list"), "a controller")["topics"])


@pytest.mark.parametrize("ending", ["return", "operator"])
def test_an_outdated_voter_and_a_lagging_one_wait_for_the_third(start_cluster: Callable[..., Cluster], ending: str) -> None:
    cluster = leave_node_3_behind(start_cluster)
    snapshot = take_snapshot(cluster[1])
    create_topic(cluster[1], "orders")
    cluster[1].kill()
    cluster[2].kill()
    restore_snapshot(cluster[1], snapshot)
    start_nodes_1_and_3(cluster)

    for node in (cluster[1], cluster[3]):
        wait_for(lambda node=node: COMMAND in node.log(), "the command in the log")
        (problem,) = (each for each in node.cli_json("problems")["problems"] if each["code"] == "no_controller")
        assert problem["nodes"] == [2]
        assert COMMAND in problem["remedy"]
        assert "force-recover" not in node.cli("problems")
    assert COMMAND in cluster[3].http("GET", "/readyz")
    assert "data_loss" in cluster[3].try_cli("cluster", "replace", "2").stderr
    assert COMMAND in cluster[3].try_cli("cluster", "replace", "7", "--accept-data-loss").stderr

    if ending == "return":
        cluster.start()
    else:
        cluster[3].cli(*COMMAND.split()[1:])
    assert count_topics(cluster[3]) == (1 if ending == "return" else 0)


@pytest.mark.parametrize("evidence", ["still runs", "clean stop", "new disk"])
def test_a_lagging_voter_needs_no_operator_if_there_is_evidence(start_cluster: Callable[..., Cluster], evidence: str) -> None:
    cluster = leave_node_3_behind(start_cluster)
    create_topic(cluster[1], "orders")
    cluster[2].kill()
    if evidence == "clean stop":
        cluster[1].stop()
    elif evidence == "new disk":
        cluster[1].kill()
        shutil.rmtree(cluster[2].data)
        cluster[2].launch()
    start_nodes_1_and_3(cluster)

    assert count_topics(cluster[3]) == 1
