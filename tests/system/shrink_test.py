"""Draining and removing nodes never leaves a cluster without a controller."""

import signal
from collections.abc import Callable
from pathlib import Path

import andyx.blocking
import pytest

from support.metadata_stores import controller_of, metadata_store, start_with_store
from support.nodes import Cluster
from support.waiting import wait_for

pytestmark = pytest.mark.failover


@pytest.mark.parametrize(("kind", "remove_controller"), [("raft", False), ("raft", True), ("redis", True)])
def test_a_cluster_shrinks_to_one_node(
    new_cluster: Callable[..., Cluster], tmp_path: Path, kind: str, remove_controller: bool
) -> None:
    with metadata_store(kind, tmp_path) as store:
        cluster = new_cluster()
        start_with_store(cluster, store)
        cluster.create_topic("orders")
        cluster[1].cli("produce", "orders", stdin="kept\n")
        for remaining in (2, 1):
            controller = controller_of(cluster)
            leaving = next(node for node in cluster if node.is_running() and (node is controller) == remove_controller)
            staying = next(node for node in cluster if node.is_running() and node is not leaving)
            staying.cli("topic", "alter", "orders", "--replication-factor", str(remaining), "--yes")
            staying.cli("cluster", "drain", str(leaving.id), "--wait")
            (leaving if remaining == 2 else staying).cli("cluster", "remove", str(leaving.id), "--yes")
            staying.cli("topic", "create", f"while-running-{remaining}", "--replication-factor", "1")
            leaving.kill()

        last = cluster.running()
        last.restart()
        last.create_topic("afterwards")
        assert last.cli("read", "orders") == "kept\n"


def test_a_removed_node_that_keeps_running_sends_clients_to_the_others(start_cluster: Callable[..., Cluster]) -> None:
    cluster = start_cluster()
    cluster[2].cli("cluster", "remove", "1", "--yes")
    wait_for(lambda: "does not serve clients" in cluster[1].log(), "node 1 to notice its removal")
    cluster[2].create_topic("afterwards")
    with andyx.blocking.connect([cluster[1].native, cluster[2].native]) as client:
        assert len(client.admin.list_topics()) == 1


def test_a_node_that_the_majority_needs_is_not_removed(start_cluster: Callable[..., Cluster]) -> None:
    cluster = start_cluster()
    controller = controller_of(cluster)
    silent, needed = (node for node in cluster if node is not controller)
    assert silent.process
    silent.process.send_signal(signal.SIGSTOP)  # it still counts as online when the removal arrives

    assert "not_in_sync" in controller.try_cli("cluster", "remove", str(needed.id), "--yes").stderr
    assert controller.cli_json("cluster", "status")["voters"] == [1, 2, 3]

    for node in (silent, needed):
        controller.cli("cluster", "remove", str(node.id), "--yes")
        node.kill()
    controller.create_topic("afterwards")


def test_the_only_voter_does_not_hand_over_to_a_node_that_has_just_failed(
    start_cluster: Callable[..., Cluster],
) -> None:
    voter, silent = start_cluster(size=2)
    assert silent.process
    silent.process.send_signal(signal.SIGSTOP)
    voter.cli("cluster", "drain", "1")
    assert "not_in_sync" in voter.try_cli("cluster", "remove", "1", "--yes").stderr
    voter.cli("cluster", "drain", "1", "--off")


@pytest.mark.parametrize("kind", ["raft", "redis"])
def test_the_last_metadata_node_is_not_removed(new_cluster: Callable[..., Cluster], tmp_path: Path, kind: str) -> None:
    with metadata_store(kind, tmp_path) as store:
        metadata, broker = new_cluster(size=2)
        metadata.options += ["--metadata-store", store]
        broker.options += ["--roles", "broker"]
        metadata.start()
        broker.start()
        assert "not_in_sync" in broker.try_cli("cluster", "remove", "1", "--yes").stderr
        broker.create_topic("afterwards")
