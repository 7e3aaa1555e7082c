"""Wrong clocks, long stops and restored backups do no lasting damage."""

import json
import shutil
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from kafka.protocol.admin import DescribeProducersRequest

from support.aging import DAY_S, HOUR_S, Clock, metrics
from support.groups import commit, committed, coordinator_of
from support.nodes import Cluster, Node
from support.problems import await_cleared, await_problem
from support.raw import record_batch
from support.records import new_producer, produce
from support.servers import Servers
from support.waiting import wait_for

Shifted = tuple[Node, Clock]


@pytest.fixture
def shifted(servers: Servers, tmp_path: Path) -> Shifted:
    node = servers.new_node()
    clock = Clock(tmp_path / "clock", node)
    node.start()
    return node, clock


def start_of(node: Node, topic: str) -> int:
    return int(node.partitions(topic)[0]["start_offset"])


def test_retention_recovers_from_a_write_in_the_future(shifted: Shifted, topic: str) -> None:
    node, clock = shifted
    clock.set_ahead(365 * DAY_S)
    node.cli("produce", topic, "future")
    wait_for(lambda: "the clock has jumped" in node.log(), "the warning")
    clock.set_ahead(0)
    node.cli("produce", topic, "old")
    node.restart()
    clock.set_ahead(2 * DAY_S)
    node.cli("produce", topic, "recent")
    node.cli("retention", "set", topic, "--retention", "1d")
    assert wait_for(lambda: start_of(node, topic), "retention") == 2


def test_a_write_in_the_past_does_not_expire_earlier_messages(shifted: Shifted, topic: str) -> None:
    node, clock = shifted
    for days, message in ((0, "old"), (2, "recent"), (-365, "past"), (2, "latest")):
        clock.set_ahead(days * DAY_S)
        node.cli("produce", topic, message)
    node.cli("retention", "set", topic, "--retention", "1d")
    assert wait_for(lambda: start_of(node, topic), "retention") == 1


def test_delays_work_again_after_the_clock_was_ahead(shifted: Shifted, topic: str) -> None:
    node, clock = shifted
    consume = ["consume", topic, "--subscription", "workers", "--from", "earliest", "--count", "1"]
    node.cli("produce", topic, "soon", "--deliver-at", "10m")
    clock.set_ahead(365 * DAY_S)
    assert node.cli(*consume).split() == ["soon"]
    clock.set_ahead(0)
    node.cli("produce", topic, "later", "--deliver-at", "1h")
    node.cli("produce", topic, "now")
    assert node.cli(*consume).split() == ["now"]
    clock.set_ahead(2 * HOUR_S)
    assert node.cli(*consume).split() == ["later"]


@pytest.mark.failover
def test_the_majority_outvotes_a_wrong_clock(new_cluster: Callable[..., Cluster], tmp_path: Path, topic: str) -> None:
    cluster = new_cluster()
    clocks = {node.id: Clock(tmp_path / f"clock-{node.id}", node) for node in cluster}
    cluster.start()
    cluster.create_topic(topic, 1, "--replication-factor", "1")
    main = cluster.main_of(topic)
    main.cli("retention", "set", topic, "--retention", "7d")
    main.cli("produce", topic, "before")
    clocks[main.id].set_ahead(30 * DAY_S)
    for restarts in (False, True):
        if restarts:
            main.restart()
            cluster.settle()
        error_s = wait_for(lambda: metrics(main, "andyx_clock_error_seconds")[0], "the metric")
        assert round(error_s / DAY_S) == 30
        main.cli("produce", topic, "during")
        assert start_of(main, topic) == 0
    wait_for(lambda: "problem=wrong_clock" in main.log(), "the log line")
    other = cluster[main.id % 3 + 1]
    await_problem(other, "wrong_clock", nodes=[main.id])
    for clock in clocks.values():
        clock.set_ahead(30 * DAY_S)
    wait_for(lambda: start_of(main, topic) == 3, "retention by the new time")
    wait_for(lambda: metrics(main, "andyx_clock_error_seconds") == [0], "the end of the warning")
    await_cleared(other, "wrong_clock")


@pytest.mark.failover
def test_two_nodes_whose_clocks_disagree_store_no_time(new_cluster: Callable[..., Cluster], tmp_path: Path, topic: str) -> None:
    cluster = new_cluster()
    wrong, right, late = cluster
    clock = Clock(tmp_path / "clock", wrong)
    cluster.start()
    cluster.create_topic(topic, 1, "--retention", "7d")
    right.cli("produce", topic, "before")
    for node in cluster:
        node.kill()
    clock.set_ahead(-365 * DAY_S)
    with ThreadPoolExecutor(2) as pool:
        list(pool.map(Node.start, (wrong, right)))
    for node in wrong, right:
        await_problem(right, "clock_unconfirmed", nodes=[node.id])
    assert "clock" in right.try_cli("--timeout", "15s", "topic", "create", "new").stderr
    assert right.try_cli("--timeout", "2s", "produce", topic, "rejected").returncode != 0
    late.start()
    await_cleared(right, "clock_unconfirmed")
    cluster.settle()
    cluster.elect(topic, wrong)
    wrong.cli("produce", topic, "after")
    assert right.cli("read", topic).split() == ["before", "after"]
    assert right.cli("read", topic, "--from", "-1d").split() == ["before", "after"]


@pytest.mark.failover
def test_a_node_is_replaced_after_its_clock_was_ahead(new_cluster: Callable[..., Cluster], tmp_path: Path, topic: str) -> None:
    cluster = new_cluster()
    node = cluster[3]
    clock = Clock(tmp_path / "clock", node)
    clock.set_ahead(8 * HOUR_S)
    cluster.start()
    cluster.create_topic(topic, 1)
    node.stop()
    shutil.rmtree(node.data)
    clock.set_ahead(0)
    node.start()
    cluster.settle()
    assert "higher incarnation" in node.log()


@pytest.mark.parametrize("server_ahead_s", [-HOUR_S, HOUR_S])
def test_durations_are_added_to_the_time_of_the_server(shifted: Shifted, topic: str, server_ahead_s: int) -> None:
    node, clock = shifted
    clock.set_ahead(server_ahead_s)
    node.cli("produce", topic, "option", "--deliver-at", "+30m", "--ttl", "10m")
    node.cli("produce", topic, "--input", "json", stdin='{"payload": "line", "deliver_at": "+30m", "ttl_ms": 600000}')
    node.cli("produce", topic, "undelayed", "--ttl", "40m")
    with node.client() as client, client.producer(topic) as producer:
        producer.send(b"delayed", delay_ms=1_800_000, ttl_ms=600_000)
        producer.send(b"expiring", ttl_ms=2_400_000)
    messages = [json.loads(line) for line in node.cli("--output", "json", "read", topic).splitlines()]
    assert len(messages) == 5
    for message in messages:
        left_s = int(message["headers"]["andyx-expires"]) / 1000 - time.time() - server_ahead_s
        assert 30 * 60 < left_s <= 40 * 60, message


def test_offsets_get_a_grace_period_after_a_long_stop(shifted: Shifted, topic: str, group: str) -> None:
    node, clock = shifted
    for _ in range(5):
        node.cli("produce", topic, "order")
    node.cli("retention", "set", topic, "--retention-soft", "1d")
    assert commit(coordinator_of(node, group), group, topic, {0: 2}) == [0]
    node.stop()
    clock.set_ahead(8 * DAY_S)
    node.start()
    assert wait_for(lambda: start_of(node, topic), "retention") == 2
    node.restart()
    assert wait_for(lambda: node.partitions(topic)[0]["held_back_by"], "retention") == f"kafka:{group}"
    assert committed(node, group) == {(topic, 0): 2}
    clock.set_ahead(9 * DAY_S + HOUR_S)
    wait_for(lambda: start_of(node, topic) == 5, "the expiry")
    assert any("expired" in line and group in line for line in node.log().splitlines())


def test_producers_expire_on_a_partition_without_writes(shifted: Shifted, topic: str) -> None:
    node, clock = shifted
    node.create_topic(topic)
    assert produce(node, topic, record_batch([b"x"], sequence=0, **new_producer(node))).error_code == 0
    request = DescribeProducersRequest(topics=[DescribeProducersRequest.TopicRequest(name=topic, partition_indexes=[0])])
    began = time.monotonic()

    def has_producers() -> bool:
        return bool(node.request(request, 0).topics[0].partitions[0].active_producers)

    def expires_as_days_pass() -> bool:
        clock.set_ahead(int((time.monotonic() - began) * DAY_S))
        return not has_producers()

    assert has_producers()
    wait_for(expires_as_days_pass)


def test_producers_expire_while_a_node_is_stopped_and_do_not_return(shifted: Shifted, topic: str) -> None:
    node, clock = shifted
    node.create_topic(topic)
    assert produce(node, topic, record_batch([b"x"], sequence=0, **new_producer(node))).error_code == 0
    request = DescribeProducersRequest(topics=[DescribeProducersRequest.TopicRequest(name=topic, partition_indexes=[0])])
    node.stop()
    clock.set_ahead(2 * DAY_S)
    node.start()
    wait_for(lambda: not node.request(request, 0).topics[0].partitions[0].active_producers, "the expiry")
    node.stop()
    clock.set_ahead(0)  # They would not expire again.
    node.start()
    partition = node.request(request, 0).topics[0].partitions[0]
    assert (partition.error_code, partition.active_producers) == (0, [])


def test_a_restored_directory_reuses_no_producer_id(start_node: Callable[..., Node], tmp_path: Path) -> None:
    node = start_node()
    ids = [new_producer(node)["producer_id"]]
    node.stop()
    shutil.copytree(node.data, tmp_path / "backup", ignore=shutil.ignore_patterns("*.sock", "reserve"))
    for _ in range(3):
        node.start()
        ids.append(new_producer(node)["producer_id"])
        node.stop()
        shutil.rmtree(node.data)
        shutil.copytree(tmp_path / "backup", node.data)
    assert ids == sorted(set(ids))
