"""Deleted messages leave all files of all nodes, on `cluster erase` and within `erase-within`."""

import contextlib
import json
import subprocess
from collections.abc import Callable, Iterable
from pathlib import Path

import pytest
from harness.cluster import LONG_FAILURE_TIMEOUT

from compaction_settings_test import REJECTED, cli_error, metric
from support.nodes import ENVIRONMENT, Cluster, Node, run_program
from support.packages import SERVER
from support.raw import record_batch
from support.records import fetch, on_main, produce, values_of
from support.waiting import PATIENCE_S, wait_for

SMALL_GENERATIONS = ("--generation-bytes", "1MiB")
ROUTE = "/api/v3/clusters/erasure"
DOOMED = ("deleted", "purged", "expired", "compacted")
# The large values fill a generation, so that the markers are in a sealed one and in the open one.
KEPT = [b"before", b"a" * 600_000, b"b" * 600_000, b"after"]


def marker(topic: str) -> bytes:
    return f"personal-data-of-{topic}".encode()


def files_with(nodes: Iterable[Node], topic: str) -> list[Path]:
    """Returns the files that contain the topic's marker. It starts again if a file is moved meanwhile."""
    while True:
        paths = [path for node in nodes for path in node.data.rglob("*") if path.name != "reserve"]
        with contextlib.suppress(FileNotFoundError):
            files = [path for path in paths if not path.is_dir() and not path.is_socket()]
            return [path for path in files if marker(topic) in path.read_bytes()]


def send(cluster: Cluster, topic: str, value: bytes) -> None:
    batch = record_batch([value], key=b"customer", headers=[("copy", value[:100])])
    on_main(cluster, topic, lambda main: produce(main, topic, batch))


def stored(cluster: Cluster, topic: str) -> list[bytes | None]:
    return values_of(on_main(cluster, topic, lambda main: fetch(main, topic, partition_max_bytes=10_000_000)))


def fill(cluster: Cluster) -> None:
    """Stores markers that share a page with their neighbors, and markers that span many pages."""
    for topic in ("kept", *DOOMED):
        cluster[1].create_topic(topic, 1, *(["--compacted"] if topic == "compacted" else []))
    cluster.settle()
    for value, repeats in zip(KEPT, (1, 1_000, 1_000, 1), strict=True):
        for topic in DOOMED:
            send(cluster, topic, marker(topic) * repeats)
        send(cluster, "kept", value)
    wait_for(lambda: all(files_with([node], topic) for node in cluster for topic in DOOMED), "the markers")


def delete(cluster: Cluster, topic: str) -> None:
    """Deletes the markers in the way that the topic is named after."""
    node = cluster[1]
    if topic == "expired":
        node.cli("retention", "set", topic, "--retention", "1s")
        wait_for(lambda: node.partitions(topic)[0]["start_offset"] >= len(KEPT), "retention")
    elif topic == "compacted":
        send(cluster, topic, b"anonymous")

        def is_compacted() -> bool:
            # A follower compacts only what it knows to be committed.
            replicas = node.cli_json("topic", "compact", topic)["replicas"]
            return all(each["clean_offset"] > len(KEPT) for each in replicas)

        wait_for(is_compacted, "compaction")
    else:
        node.cli("topic", {"deleted": "delete", "purged": "purge"}[topic], topic)


def check_survivors(cluster: Cluster) -> None:
    assert stored(cluster, "kept") == KEPT
    assert stored(cluster, "compacted") == [b"anonymous"]


@pytest.mark.failover
def test_the_command_erases_what_was_deleted_just_before(start_cluster: Callable[..., Cluster]) -> None:
    cluster = start_cluster(*SMALL_GENERATIONS, *LONG_FAILURE_TIMEOUT)
    fill(cluster)
    for topic in DOOMED:
        delete(cluster, topic)
        nodes = cluster[2].cli_json("cluster", "erase")["nodes"]
        assert files_with(cluster, topic) == []
        assert [each["node_id"] for each in nodes] == [1, 2, 3]
        assert all(each["ended_passes"] >= each["requested_pass"] > 0 for each in nodes)
    check_survivors(cluster)
    for node in cluster:
        assert metric(node, "andyx_storage_erasure_written_bytes_total") > 0
    # The reads above may have come from the cache.
    for node in cluster:
        node.kill()
    for node in cluster:
        subprocess.run([SERVER, "check", node.data], check=True, timeout=PATIENCE_S, env=ENVIRONMENT)


def test_erase_within_needs_no_command(start_cluster: Callable[..., Cluster]) -> None:
    cluster = start_cluster(*SMALL_GENERATIONS, "--erase-within", "2s")
    fill(cluster)
    for topic in DOOMED:
        delete(cluster, topic)
    wait_for(lambda: not any(files_with(cluster, topic) for topic in DOOMED), "erasure", pause_s=0.3)
    check_survivors(cluster)


@pytest.mark.failover
def test_the_command_fails_until_an_offline_node_has_returned(cluster: Cluster, topic: str) -> None:
    cluster.create_topic(topic)
    send(cluster, topic, marker(topic))
    wait_for(lambda: files_with([cluster[3]], topic), "the marker")
    cluster[3].stop()
    send(cluster, topic, b"missed")
    cluster[1].cli("topic", "purge", topic)

    result = cluster[1].try_cli("--output", "json", "cluster", "erase")
    assert result.returncode == REJECTED
    offline = json.loads(result.stdout)["nodes"][2]
    assert offline["note"]
    assert offline["requested_pass"] == 0

    # The node saves its outdated log in cut/ when it learns of the purge.
    cluster.start()
    assert [each["node_id"] for each in cluster[1].cli_json("cluster", "erase", "--node", "3")["nodes"]] == [3]
    assert files_with([cluster[3]], topic) == []


def test_erasure_over_http_is_audited_and_keeps_neighbors(start_node: Callable[..., Node], tmp_path: Path) -> None:
    audit = tmp_path / "audit.log"
    node = start_node("--audit-log", audit)
    for topic in ("kept", "deleted", "kept"):
        node.cli("produce", topic, stdin=marker(topic).decode() + "\n")
    assert files_with([node], "deleted")
    node.cli("topic", "delete", "deleted")

    (started,) = node.http("POST", ROUTE, {})["nodes"]
    assert started["note"] == ""
    wait_for(lambda: node.http("GET", ROUTE)["nodes"][0]["ended_passes"] >= started["requested_pass"], "the pass")
    assert files_with([node], "deleted") == []
    assert node.cli_json("cluster", "erase", "--status")["nodes"][0]["erased_until"]
    assert metric(node, "andyx_storage_erasure_failed") == 0
    wait_for(lambda: '"cluster erase"' in audit.read_text(), "the audit log")

    node.restart()
    assert node.cli("read", "kept").split() == [marker("kept").decode()] * 2


def test_an_unknown_node_is_rejected(node: Node) -> None:
    assert cli_error(node, "cluster", "erase", "--node", "9") == "unknown_node"
    assert node.http_error("POST", ROUTE, {"node": 9}).status == 404
    assert node.http_error("POST", ROUTE, {"node": 0}).status == 400


@pytest.mark.parametrize(("value", "valid"), [("1s", True), ("90d", True), ("999ms", False), ("30", False)])
def test_erase_within_is_at_least_a_second(value: str, valid: bool) -> None:
    result = run_program(SERVER, "--erase-within", value, "--print-config")
    assert (result.returncode == 0) == valid
