"""Outputs, dead letters, transactions, subscriptions and followers that make no progress are problems until the remedy is applied."""

import contextlib
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness.cluster import LONG_FAILURE_TIMEOUT

from compaction_settings_test import REJECTED
from reassignment_test import place
from support.backups import read
from support.faulty_disk import FaultyDisk
from support.nodes import Cluster
from support.problems import await_cleared, await_problem, logged_levels, problem_gauge, with_code
from support.raw_worker import RawWorker, output
from support.waiting import PATIENCE_S, wait_for
from transactions_test import transactional, write

pytestmark = pytest.mark.failover


def create_on_nodes(cluster: Cluster, nodes: dict[str, int]) -> None:
    """Creates topics that have their only replica on the specified node."""
    cluster[1].cli("cluster", "balance", "--pause")
    for topic, node in nodes.items():
        cluster.create_topic(topic, 1, "--replication-factor", "1")
        place(cluster, topic, [node])
    cluster.settle()


def test_stalled_outputs_are_shown_everywhere_but_do_not_block_an_upgrade(start_cluster: Callable[..., Cluster]) -> None:
    cluster, code = start_cluster(*LONG_FAILURE_TIMEOUT, size=2), "outputs_stalled"
    source, target = cluster
    create_on_nodes(cluster, {"in": source.id, "out": target.id})
    source.cli("subscription", "create", "in", "s", "--type", "queue")
    source.cli("produce", "in", "payment")
    receipt = output(source.cli_json("topic", "describe", "out")["topic_id"], "receipt")
    target.stop()
    with contextlib.closing(RawWorker(source, "in")) as worker:
        worker.read_until(lambda: worker.delivered)
        worker.acknowledge(0, receipt)
        problem = await_problem(source, code, severity="error")
    assert (problem["topic"], problem["partitions"], problem["nodes"]) == ("andyx://default/default/default/in", [0], [1])
    assert problem_gauge(source, code, "error") == 1

    wait_for(lambda: not source.partitions("out")[0]["main"], "the target to lose its main")
    # The change is stored, although the target cannot confirm it.
    source.try_cli("topic", "settings", "out", "--set", "read-only=true", "--timeout", "3s")
    wait_for(lambda: source.http("GET", "/api/v3/topics/out")["read_only"], "the setting")
    cluster.start()
    await_problem(target, code, severity="warning", id=problem["id"], since=problem["since"])
    wait_for(lambda: source.try_cli("cluster", "status", "--check").returncode == 0, "a healthy cluster")
    assert source.try_cli("problems", "--topic", "in", "--check").returncode == REJECTED
    assert source.cli_json("subscription", "describe", "in", "s")["blocked_code"] == "awaiting_outputs"
    for command in "problems", "cluster status", "node status", "topic describe in", "subscription describe in s":
        assert problem["id"] in source.cli(*command.split()), command
    for route in "in", "in/subscriptions/s":
        assert with_code(source.http("GET", f"/api/v3/topics/{route}"), code), route
    assert not with_code(target.cli_json("node", "status"), code)
    assert [problem_gauge(node, code) for node in cluster] == [1, 0]

    source.cli("topic", "settings", "out", "--set", "read-only=false")
    await_cleared(source, code)
    assert (read(source, "out"), problem_gauge(source, code)) == (["receipt"], 0)
    wait_for(lambda: "info" in logged_levels(source, code), "the log line")
    assert [logged_levels(node, code) for node in cluster] == [["error", "info"], []]


def test_dead_letters_and_markers_wait_for_an_offline_node(start_cluster: Callable[..., Cluster]) -> None:
    cluster = start_cluster(*LONG_FAILURE_TIMEOUT)
    node = cluster[1]
    create_on_nodes(cluster, {"jobs": 1, "jobs.dead": 3, "ledger": 3})
    node.cli("produce", "jobs", "poison")
    producer = transactional(node.kafka, "payer", **{"transaction.timeout.ms": 900_000})
    write(producer, "ledger", b"entry")
    cluster.settle()
    cluster[3].stop()
    with ThreadPoolExecutor() as pool:
        commit = pool.submit(producer.commit_transaction, 3 * PATIENCE_S)
        node.cli("consume", "jobs", "-s", "s", "--from", "earliest", "-n", "1", "--answer", "dead")
        await_problem(node, "dead_letters_stalled", subscription="s")
        await_problem(node, "transaction_stalled", topic="andyx://default/default/default/ledger", severity="error")
        await_problem(node, "node_offline", nodes=[3])
        cluster.start()
        commit.result()
    await_cleared(node, "dead_letters_stalled", "transaction_stalled", "node_offline")
    wait_for(lambda: (read(node, "jobs.dead"), read(node, "ledger")) == (["poison"], ["entry"]), "the messages")


def test_unreadable_subscriptions_continue_on_another_main(new_cluster: Callable[..., Cluster]) -> None:
    cluster = new_cluster(*LONG_FAILURE_TIMEOUT, size=2)
    healthy, faulty = cluster
    disk = FaultyDisk(faulty, faulty.data)
    cluster.start()
    consume = "consume", "t", "-s", "s", "--from", "earliest", "-n", "1"
    healthy.cli("cluster", "balance", "--pause")
    cluster.create_topic("t", 1, "--replication-factor", "2")
    cluster.elect("t", healthy)
    healthy.cli("produce", "t", stdin="first\nsecond\n")
    healthy.cli(*consume)
    disk.fail_reads()
    cluster.elect("t", faulty)
    await_problem(healthy, "subscriptions_stalled", nodes=[faulty.id], severity="error")
    cluster.elect("t", healthy)
    await_cleared(healthy, "subscriptions_stalled")
    assert healthy.cli(*consume) == "second\n"
    disk.repair()


def test_a_follower_that_cannot_write_is_out_of_sync_until_it_catches_up(new_cluster: Callable[..., Cluster]) -> None:
    cluster = new_cluster(size=2)
    healthy, faulty = cluster
    disk = FaultyDisk(faulty, faulty.data)
    cluster.start()
    cluster.create_topic("t", 1, "--replication-factor", "2")
    cluster.elect("t", healthy)
    disk.fail()
    healthy.try_cli("--timeout", "2s", "produce", "t", "missed")
    await_problem(healthy, "under_replicated")
    disk.repair()
    faulty.restart()
    await_cleared(healthy, "under_replicated", "node_offline")
