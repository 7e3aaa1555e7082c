"""A removed node serves again only as a new node, and a node that starts without a controller lists no outdated metadata."""

import shutil
from collections.abc import Callable

import pytest
from confluent_kafka import KafkaError
from harness.process import ServerFailed
from kafka.protocol.metadata import MetadataRequest

from support.nodes import Cluster, Node
from support.records import topic_metadata
from support.waiting import wait_for

pytestmark = pytest.mark.failover


def members(node: Node) -> list[int]:
    return [each["node_id"] for each in node.cli_json("cluster", "nodes")["nodes"]]


def assert_does_not_start(node: Node) -> None:
    earlier = len(node.log())
    with pytest.raises(ServerFailed):
        node.start()
    node.process = None
    assert "node_conflict" in node.log()[earlier:]
    assert "empty its --data-dir" in node.log()[earlier:]


def start_with_fourth_node(new_cluster: Callable[..., Cluster], roles: str) -> Cluster:
    cluster = new_cluster(size=4)
    cluster[4].options += ["--roles", roles]
    cluster.start()
    return cluster


@pytest.mark.parametrize("roles", ["broker", "broker,metadata"])
def test_a_node_that_was_removed_while_it_was_stopped_stays_out_until_it_is_emptied(
    new_cluster: Callable[..., Cluster], roles: str
) -> None:
    cluster = start_with_fourth_node(new_cluster, roles)
    removed = cluster[4]
    removed.stop()
    assert "empty its data directories" in cluster[1].try_cli("cluster", "remove", "4", "--yes").stderr
    assert_does_not_start(removed)
    assert members(cluster[1]) == [1, 2, 3]

    for node in cluster.nodes[:3]:
        node.kill()
    assert_does_not_start(removed)

    shutil.rmtree(removed.data)
    cluster.start()
    assert members(cluster[1]) == [1, 2, 3, 4]


def test_a_drained_node_joins_again_only_when_it_is_deployed_again(new_cluster: Callable[..., Cluster]) -> None:
    cluster = new_cluster(size=4)
    first, removed = cluster[1], cluster[4]
    removed.options += ["--deployment-id", "first"]
    cluster.start()
    cluster.create_topic("orders", 4)
    first.cli("produce", "orders", stdin="".join(f"{number}\n" for number in range(100)))
    first.cli("cluster", "drain", "4", "--wait")
    first.cli("cluster", "remove", "4", "--yes")
    wait_for(lambda: "it was removed from the cluster" in removed.log(), "node 4 to learn of its removal")
    removed.stop()
    assert_does_not_start(removed)
    assert members(first) == [1, 2, 3]

    removed.options[-1] = "second"
    cluster.start()
    assert members(first) == [1, 2, 3, 4]
    assert len(list(removed.directory.glob("node-4.removed-*/FORMAT"))) == 1
    assert len(removed.cli("read", "orders").split()) == 100


def test_a_removed_node_with_messages_keeps_its_directory_when_it_is_deployed_again(new_cluster: Callable[..., Cluster]) -> None:
    cluster = start_with_fourth_node(new_cluster, "broker")
    first, removed = cluster[1], cluster[4]
    cluster.create_topic("orders")
    if 4 not in first.partitions("orders")[0]["in_sync"]:
        first.cli("cluster", "move", "orders", "0", "--to", "4")
        wait_for(lambda: 4 in first.partitions("orders")[0]["in_sync"], "a replica on node 4")
    first.cli("produce", "orders", "paid")
    removed.stop()
    first.cli("cluster", "drain", "4", "--wait")
    first.cli("cluster", "remove", "4", "--yes")
    removed.options += ["--deployment-id", "second"]
    assert_does_not_start(removed)
    assert "still holds replicas" in removed.log()
    assert "kubectl delete pvc" in removed.log()
    assert not list(removed.directory.glob("*.removed-*"))


def test_a_node_that_has_started_alone_stops_serving_when_it_reaches_a_member_without_a_quorum(
    new_cluster: Callable[..., Cluster],
) -> None:
    cluster = start_with_fourth_node(new_cluster, "broker")
    removed = cluster[4]
    removed.stop()
    cluster[1].cli("cluster", "remove", "4", "--yes")
    for node in cluster.nodes[:3]:
        node.stop()
    removed.start()
    cluster[1].start()
    wait_for(lambda: "it was removed from the cluster" in removed.log(), "node 4 to learn of its removal")
    assert removed.try_cli("--timeout", "1000", "topic", "list").returncode != 0
    removed.stop()
    cluster[1].kill()
    assert_does_not_start(removed)


def test_a_broker_does_not_start_under_another_node_id(new_cluster: Callable[..., Cluster]) -> None:
    cluster = start_with_fourth_node(new_cluster, "broker")
    broker = cluster[4]
    broker.stop()
    broker.options += ["--node-id", "44"]
    with pytest.raises(ServerFailed):
        broker.start()
    broker.process = None
    assert "--node-id 4" in broker.log()
    del broker.options[-2:]
    broker.start()
    assert members(cluster[1]) == [1, 2, 3, 4]


def test_a_node_that_starts_without_a_controller_lists_nothing_until_it_has_caught_up(
    start_cluster: Callable[..., Cluster],
) -> None:
    cluster = start_cluster()
    cluster.create_topic("old")
    late = cluster[3]
    late.stop()
    cluster[1].cli("topic", "create", "new", "--replication-factor", "1")
    cluster[1].cli("subscription", "create", "old", "new")
    cluster[1].kill()
    cluster[2].kill()
    late.start()

    for command in (
        ["topic", "list"],
        ["tenant", "list"],
        ["topic", "describe", "new"],
        ["subscription", "describe", "new", "any"],
        ["subscription", "describe", "old", "new"],
    ):
        assert "may be outdated" in late.try_cli("--timeout", "1000", *command).stderr
    assert late.cli_json("cluster", "status")["status"] == "offline"
    assert late.http_error("GET", "/api/v3/topics").status == 503
    assert topic_metadata(late, "new").error_code == KafkaError.LEADER_NOT_AVAILABLE
    assert topic_metadata(late, "old").error_code == 0
    with pytest.raises(ConnectionError):
        late.request(MetadataRequest(topics=None), 12)

    cluster.start()
    assert len(late.cli_json("topic", "list")["topics"]) == 2
    assert {"old", "new"} <= {each.name for each in late.request(MetadataRequest(topics=None), 12).topics}
