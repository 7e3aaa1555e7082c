"""A rolling restart waits for a node that the others cannot reach yet, or that cannot catch up."""

import contextlib
import time
import urllib.error
from collections.abc import Callable
from pathlib import Path

import pytest
from harness.ports import HOST

from support.nodes import Cluster, Node
from support.packages import SERVER, released_program
from support.problems import await_cleared, await_problem
from support.relays import Relays
from support.waiting import wait_for

pytestmark = pytest.mark.failover


def is_in_sync(node: Node) -> bool:
    try:
        node.http("GET", "/readyz/in-sync")
    except urllib.error.HTTPError as error:
        error.close()
        return False
    return True


def mains(node: Node) -> list[int]:
    return [each["main"] for each in node.partitions("orders")]


def has_caught_up(node: Node, asked: Node) -> bool:
    return all(node.id in each["in_sync"] for each in asked.partitions("orders"))


def test_a_restarted_node_leads_nothing_until_all_others_reach_it(new_cluster: Callable[..., Cluster]) -> None:
    cluster = new_cluster()
    first, _, restarted = cluster
    with contextlib.closing(Relays(cluster)) as relays:
        cluster.start()
        cluster.create_topic("orders", 6)
        restarted.stop()
        relays.refused = {(2, 3)}
        restarted.start()
        wait_for(lambda: has_caught_up(restarted, first), "node 3 to fetch")
        assert await_problem(first, "node_unreachable")["nodes"] == [3]
        assert not is_in_sync(restarted)
        assert 3 not in mains(first)
        first.cli("produce", "orders", "paid")

        relays.refused = set()
        wait_for(lambda: is_in_sync(restarted), "the others to reach node 3")
        await_cleared(first, "node_unreachable")


def test_a_redeployed_node_leads_nothing_until_java_has_forgotten_its_address(new_cluster: Callable[..., Cluster]) -> None:
    cluster = new_cluster()
    first, _, redeployed = cluster
    redeployed.options += ["--deployment-id", "first"]
    cluster.start()
    cluster.create_topic("orders", 6)
    redeployed.stop()
    wait_for(lambda: 3 not in mains(first), "the mains to leave node 3")
    redeployed.options[-1] = "second"
    started = time.monotonic()
    redeployed.start()

    wait_for(lambda: is_in_sync(redeployed) or 3 in mains(first), "the start of node 3 to end", seconds=90)
    assert time.monotonic() - started >= 30
    wait_for(lambda: is_in_sync(redeployed) and 3 in mains(first), "node 3 to get mains")


def test_an_older_controller_gives_no_mains_to_a_node_that_lacks_the_metadata(
    new_cluster: Callable[..., Cluster], tmp_path: Path
) -> None:
    cluster = new_cluster(size=4)
    first, _, upgraded, broker = cluster
    broker.options += ["--roles", "broker"]
    released = released_program("andyx-server", tmp_path)
    for node in cluster:
        node.program = released
    cluster.start()
    cluster.create_topic("orders", 8, "--replication-factor", "4")
    upgraded.stop()
    upgraded.program = SERVER
    # The others keep connecting to its Raft port at the advertised host.
    upgraded.options += ["--peer-listen", upgraded.defaults["--peer-listen"].replace(HOST, "127.0.0.2")]
    upgraded.start()
    wait_for(lambda: has_caught_up(upgraded, first), "node 3 to fetch")
    assert broker.id in mains(first)
    broker.stop()
    assert set(mains(first)) == {1, 2}
    assert not is_in_sync(upgraded)

    upgraded.stop()
    del upgraded.options[-2:]
    cluster.start()
    wait_for(lambda: is_in_sync(upgraded), "the others to reach node 3")


def test_a_full_node_serves_clients_but_holds_up_the_restarts_until_it_has_room(cluster: Cluster) -> None:
    full = cluster[3]
    cluster.create_topic("orders")
    full.stop()
    cluster[1].cli("produce", "orders", "missed by node 3")
    full.options += ["--min-free-bytes", "100TiB"]
    full.start()
    assert "is full" in full.http("GET", "/readyz")
    assert full.cli("read", "orders") == "missed by node 3\n"
    # For its first 10 seconds, a node waits for every replica anyway.
    wait_for(lambda: full.cli_json("node", "status")["uptime_ms"] > 11_000, "the end of the start")
    assert not is_in_sync(full)

    full.stop()
    del full.options[-2:]
    full.start()
    wait_for(lambda: is_in_sync(full), "node 3 to catch up")
