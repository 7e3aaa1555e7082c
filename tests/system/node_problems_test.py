"""The problems of nodes: who sees their details, and how they work during an upgrade."""

import json
import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from harness.cluster import LONG_FAILURE_TIMEOUT

from compaction_settings_test import REJECTED
from disks_test import restart
from held_upgrade_test import install
from support.backups import fill
from support.nodes import Cluster, Node, basic_auth, run_program
from support.packages import CLI, SERVER, released_program
from support.problems import PROBLEMS, await_cleared, await_problem, problem_gauge, with_code
from support.servers import Servers
from support.waiting import wait_for

PASSWORD, STATUS = "a long password", "/api/v3/clusters"
VOLATILE = ("note", "version", "bytes_in", "bytes_out", "in_rate", "out_rate", "disk_bytes", "disk_free_bytes", "stored_bytes")


@pytest.fixture(scope="module")
def released(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return released_program("andyx-server", tmp_path_factory.mktemp("released"))


def stable_fields(status: Any) -> list[Any]:
    nodes = [{key: value for key, value in node.items() if key not in VOLATILE} for node in status["nodes"]]
    return [nodes, *(status[key] for key in ("cluster_id", "status", "controller", "partitions", "feature_level", "metadata_store"))]


def test_a_blocked_drain_neither_shows_nor_alerts_another_tenant(start_cluster: Callable[..., Cluster], tmp_path: Path) -> None:
    secret = tmp_path / "secret"
    secret.write_text("a secret that only the nodes of this cluster know")
    secret.chmod(0o600)
    cluster = start_cluster("--require-auth", "--cluster-secret-file", secret)
    admin = cluster[1]
    cluster.create_topic("bank/p/c/ledger", 1, "--replication-factor", "3")
    admin.cli("tenant", "create", "shop")
    for user, *grant in ("alice", "--admin", "shop"), ("watcher", "--monitor", "*"):
        admin.cli("user", "create", user, *grant, stdin=f"{PASSWORD}\n")
    password = tmp_path / "password"
    password.write_text(PASSWORD)

    def run(node: Node, user: str, *words: str) -> tuple[int, str]:
        result = run_program(CLI, "--server", node.native, "--user", user, "--password-file", password, *words)
        return result.returncode, result.stdout + result.stderr

    admin.cli("topic", "create", "bank/p/c/single", "--replication-factor", "1")
    holder = str(cluster.main_of("bank/p/c/single").id)
    drained = str(int(holder) % 3 + 1)
    assert admin.try_cli("cluster", "drain", drained, "--wait").returncode == REJECTED
    cluster.settle()
    alice, watcher = basic_auth("alice", PASSWORD), basic_auth("watcher", PASSWORD)
    for node in cluster:  # One responds as the controller, and the others relay its response.
        assert "bank" in await_problem(node, "drain_blocked", watcher)["summary"]
        for words in ("cluster", "status"), ("--output", "json", "cluster", "nodes"), ("problems",), ("cluster", "safe-to-stop", holder):
            assert ["bank" in run(node, user, *words)[1] for user in ("alice", "watcher")] == [False, True], words
        for path in STATUS, PROBLEMS, f"{STATUS}/nodes/{holder}/stop-advice":
            assert ["bank" in json.dumps(node.http("GET", path, headers=user)) for user in (alice, watcher)] == [False, True], path
        assert stable_fields(node.http("GET", STATUS, headers=alice)) == stable_fields(node.http("GET", STATUS, headers=watcher))
    admin.cli("problems", "mute", "low_disk", "--for", "1h")
    wait_for(lambda: [run(admin, user, "problems", "--check")[0] for user in ("alice", "watcher")] == [0, REJECTED], "the checks")
    admin.cli("cluster", "drain", drained, "--off")
    wait_for(lambda: run(admin, "watcher", "problems", "--check")[0] == 0, "the end of the problem")


def test_a_tenant_learns_of_a_full_data_directory_without_its_path(start_node: Callable[..., Node]) -> None:
    node = start_node("--require-auth")
    for user, *grant in ("alice", "--admin", "shop"), ("watcher", "--monitor", "*"):
        node.cli("user", "create", user, *grant, stdin=f"{PASSWORD}\n")
    alice, watcher = basic_auth("alice", PASSWORD), basic_auth("watcher", PASSWORD)
    restart(node, "--require-auth", "--min-free-bytes", str(2 * shutil.disk_usage(node.data).total))
    assert str(node.data) in await_problem(node, "storage_stopped", watcher, nodes=[1])["summary"]
    assert str(node.data) not in json.dumps(await_problem(node, "storage_stopped", alice, severity="error"))
    status = node.http("GET", STATUS, headers=alice)
    assert (len(status["notes"]), bool(status["nodes"][0]["note"]), str(node.data) in json.dumps(status)) == (1, True, False)
    restart(node)
    await_cleared(node, "storage_stopped")


@pytest.mark.failover
def test_nodes_without_their_expected_zone_are_listed_once_placement_depends_on_it(new_cluster: Callable[..., Cluster]) -> None:
    cluster = new_cluster("--expect-zone", size=4)
    cluster[1].options += ["--zone", "a"]
    cluster[2].options += ["--zone", "b"]
    cluster.start()
    await_problem(cluster[1], "zone_missing", nodes=[3, 4])
    cluster[3].stop()
    cluster[3].options += ["--zone", "c"]
    cluster[3].start()
    await_problem(cluster[1], "zone_missing", nodes=[4])
    cluster[1].cli("cluster", "drain", "4", "--wait")
    cluster[1].cli("cluster", "remove", "4", "--yes")
    await_cleared(cluster[1], "zone_missing")


def test_a_disk_is_draining_until_another_one_takes_its_replicas(start_node: Callable[..., Node], tmp_path: Path) -> None:
    disk, unmounted = tmp_path / "disk", tmp_path / "unmounted"
    disk.mkdir()
    node = start_node("--disks", disk, "--drain-disks", disk)
    node.create_topic("t")
    node.stop()
    disk.rename(unmounted)
    restart(node, "--disks", disk, "--drain-disks", node.data)
    await_problem(node, "disk_draining", nodes=[1])
    assert with_code(node.http("GET", f"{PROBLEMS}?topic=t"), "disk_failed")
    unmounted.rename(disk)
    node.cli("cluster", "disk", "add", "1", disk)
    await_cleared(node, "disk_draining", "disk_failed")


@pytest.mark.failover
def test_corrupt_data_is_listed_until_the_other_replica_returns(new_cluster: Callable[..., Cluster], tmp_path: Path) -> None:
    cluster = new_cluster("--sort-batches", "false")
    for node in cluster:
        (tmp_path / str(node.id)).mkdir()
        node.options += ["--disks", str(tmp_path / str(node.id)), "--drain-disks", str(node.data)]
    cluster.start()
    cluster[1].cli("cluster", "balance", "--pause")
    cluster.create_topic("t", 1, "--replication-factor", "2", "--set", "min-in-sync=1")
    damaged = cluster.main_of("t")
    fill(damaged, "t", 3)
    intact = next(cluster[each] for each in damaged.partitions("t")[0]["replicas"] if each != damaged.id)
    intact.stop()
    damaged.stop()
    for path in (tmp_path / str(damaged.id)).rglob("*.log"):
        path.write_bytes(path.read_bytes().replace(b"value-1-", b"VALUE-1-"))
    damaged.start()
    damaged.try_cli("--timeout", "2s", "read", "t")
    for code in "disk_corrupt", "replicas_damaged":
        await_problem(damaged, code, nodes=[damaged.id])
    intact.start()
    await_cleared(damaged, "disk_corrupt", "replicas_damaged")


def test_what_a_restore_has_kept_is_listed_until_it_is_deleted(start_node: Callable[..., Node], tmp_path: Path) -> None:
    node, backup = start_node(), tmp_path / "backup"

    def run_stopped(*command: str | Path) -> None:
        node.stop()
        result = run_program(SERVER, "metadata", *command, "--data-dir", node.data, "--node-id", "1")
        assert result.returncode == 0, result.stderr
        node.start()

    node.cli("metadata", "backup", backup)
    node.cli("produce", "later", "a message")
    run_stopped("restore", backup, "--force")
    await_problem(node, "logs_kept", nodes=[1])
    await_problem(node, "metadata_kept", nodes=[1])
    shutil.rmtree(node.data / "raft.replaced")
    run_stopped("free-kept-logs")
    await_cleared(node, "logs_kept", "metadata_kept")


def test_only_mutes_of_specific_codes_apply_after_an_upgrade(servers: Servers, released: Path, tmp_path: Path) -> None:
    disk = tmp_path / "disk"
    disk.mkdir()
    node = servers.new_node("--disks", disk, "--drain-disks", disk)
    install(node, released)
    node.start()
    node.cli("cluster", "drain", "1")
    for code in "node_note", "cluster_note", "disk_drained":
        node.cli("problems", "mute", code, "--for", "1h")
    node.stop()
    install(node, SERVER)
    node.start()
    assert await_problem(node, "disk_drained")["muted_until"]
    for code in "node_drained", "upgrade_held":
        await_problem(node, code, muted_until=None)
    wait_for(lambda: problem_gauge(node, "upgrade_held") == 1 and problem_gauge(node, "disk_drained") == 0, "the gauges")
    for code in "node_note", "cluster_note":
        node.cli("problems", "unmute", code)
        assert "bad_argument" in node.try_cli("problems", "mute", code, "--for", "1h").stderr

    node.cli("cluster", "drain", "1", "--off")
    node.cli("cluster", "upgrade", "finish")
    await_cleared(node, "node_drained", "upgrade_held")


@pytest.mark.failover
@pytest.mark.parametrize("old_id", [1, 2])
def test_a_failed_disk_is_listed_in_a_mixed_cluster(new_cluster: Callable[..., Cluster], released: Path, tmp_path: Path, old_id: int) -> None:
    """Node 1 is the only voter, and therefore the controller."""
    cluster = new_cluster(*LONG_FAILURE_TIMEOUT, size=2)
    disk = tmp_path / "disk"
    disk.mkdir()
    cluster[2].options += ["--disks", str(disk)]
    for node in cluster:
        install(node, released)
    cluster.start()
    upgraded = cluster[3 - old_id]
    upgraded.stop()
    install(upgraded, SERVER)
    cluster.start()
    shutil.rmtree(disk, ignore_errors=True)  # The node may be creating a file.
    for node in cluster:
        wait_for(lambda node=node: str(disk) in await_problem(node, "disk_failed", nodes=[2])["summary"], "the failed disk")
    if old_id == 2:  # The released controller knows no higher level.
        await_problem(upgraded, "upgrade_incomplete")
        cluster[2].stop()
        install(cluster[2], SERVER)
        cluster[2].start()
        await_cleared(upgraded, "upgrade_incomplete")
