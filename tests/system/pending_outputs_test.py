"""Deleting a topic drops pending outputs only if the user asks for that."""

import contextlib
from collections.abc import Callable

import pytest
from harness.cluster import LONG_FAILURE_TIMEOUT
from kafka.protocol.admin import DeleteTopicsRequest

from stalled_delivery_test import create_on_nodes
from support.backups import read
from support.nodes import Cluster
from support.raw_worker import RawWorker, output
from support.waiting import wait_for

POLICY_VIOLATION = 44


@pytest.mark.failover
def test_neither_a_source_nor_a_target_is_deleted_silently(start_cluster: Callable[..., Cluster]) -> None:
    cluster = start_cluster(*LONG_FAILURE_TIMEOUT)
    source, other, target = cluster
    sources = ("in", "by-cli", "by-http", "kept")
    for node in (other, target):  # This places the topics faster than moving each one.
        source.cli("cluster", "drain", str(node.id))
    for name in (*sources, "unrelated"):
        source.create_topic(name, 1, "--replication-factor", "1")
    source.cli("cluster", "balance", "--pause")
    source.cli("cluster", "drain", str(target.id), "--off")
    create_on_nodes(cluster, {"out": target.id})
    target_id = source.cli_json("topic", "describe", "out")["topic_id"]
    for name in sources:
        source.cli("subscription", "create", name, "s", "--type", "queue")
        source.cli("produce", name, stdin="a\nb\n")
    target.stop()
    for name in sources:
        with contextlib.closing(RawWorker(source, name)) as worker:
            worker.read_until(lambda: len(worker.delivered) == 2)
            worker.acknowledge(0, output(target_id, name))
            assert worker.outcome(worker.acknowledge(1)) == "done"  # The earlier one is stored too.

    rejected = other.try_cli("topic", "delete", "in", "--yes")
    assert (rejected.returncode, "not_empty" in rejected.stderr) == (3, True), rejected.stderr
    assert source.http_error("DELETE", "/api/v3/topics/out").status == 409
    request = DeleteTopicsRequest(topic_names=["out"], timeout_ms=30_000)
    assert other.request(request, 5).responses[0].error_code == POLICY_VIOLATION
    other.cli("topic", "delete", "unrelated")
    other.cli("topic", "delete", "by-cli", "--drop-outputs")
    other.http("DELETE", "/api/v3/topics/by-http?drop_outputs=true")

    cluster.start()
    wait_for(lambda: other.try_cli("topic", "delete", "in").returncode == 0, "written outputs")
    assert "in" in read(other, "out")

    other.cli("subscription", "create", "out", "s")
    target.stop()
    assert other.request(request, 5).responses[0].error_code == 0  # It has never been a source of outputs.
    cluster.start()
    source.stop()
    unchecked = other.try_cli("topic", "delete", "kept")
    assert (unchecked.returncode, "pending outputs" in unchecked.stderr) == (3, True), unchecked.stderr
    other.cli("topic", "delete", "kept", "--drop-outputs")
