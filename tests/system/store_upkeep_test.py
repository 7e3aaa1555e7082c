"""Expiry with wrong clocks, sweeps that cannot delete, and empty clusters that find an owner late."""

import os
import time
from collections.abc import Callable
from pathlib import Path

import pytest

from compaction_settings_test import cli_error
from support.aging import DAY_S, Clock, metrics
from support.backups import SHORT_RETENTION, SMALL_CHUNKS, Store, back_up, fill, read, restore, wipe
from support.nodes import Cluster, Node
from support.problems import await_cleared, await_problem
from support.served_store import ServedStore, s3_error
from support.servers import Servers
from support.waiting import wait_for


@pytest.fixture
def store(tmp_path: Path) -> Store:
    return Store(tmp_path)


def backup_ids(node: Node) -> list[str]:
    return [str(each["backup"]) for each in node.cli_json("backup", "list")["backups"]]


def test_a_clock_that_is_ahead_expires_no_backup(servers: Servers, store: Store, tmp_path: Path) -> None:
    node = servers.new_node(*store.options)
    clock = Clock(tmp_path / "clock", node)
    node.start()
    taken = [back_up(node) for _ in range(3)]
    node.stop()
    # The sweep that follows the start deletes this, after the backups that it takes for expired.
    stray = store.path / "metadata" / "000000000000-1"
    stray.touch()
    clock.set_ahead(365 * DAY_S)
    node.start()
    wait_for(lambda: not stray.exists(), "the sweep")
    assert set(taken) <= set(backup_ids(node))


@pytest.mark.parametrize("days", [365, -365])
def test_backups_expire_after_a_wrong_clock(servers: Servers, store: Store, tmp_path: Path, days: int) -> None:
    node = servers.new_node(*store.options, "--backup-interval-ms", "200", "--backup-retention-ms", "3s")
    clock = Clock(tmp_path / "clock", node)
    clock.set_ahead(days * DAY_S)
    node.start()
    began = time.monotonic()
    wrong = back_up(node)
    back_up(node)
    clock.set_ahead(0)
    later = back_up(node)
    assert int(later) > int(wrong)
    wait_for(lambda: wrong not in backup_ids(node), "the expiry")
    assert time.monotonic() - began >= 3


def test_compacted_values_leave_the_store_after_a_clock_that_was_ahead(servers: Servers, store: Store, tmp_path: Path) -> None:
    node = servers.new_node(*store.options, *SMALL_CHUNKS, *SHORT_RETENTION)
    clock = Clock(tmp_path / "clock", node)
    node.start()
    node.create_topic("t", 1, "--compacted", "--set", "backup=false")
    node.cli("produce", "t", "--key-separator", ":", stdin=f"key:{'personal' * 1_000}\n")  # too large for a merge
    # Otherwise the jump makes a pass due, after which the log might be uploaded again with the correct time.
    node.cli("topic", "compact", "t")
    clock.set_ahead(365 * DAY_S)
    back_up(node)  # so that no backup from before the jump uploads the topic
    node.cli("topic", "settings", "t", "--set", "backup=true")
    back_up(node)
    clock.set_ahead(0)
    assert store.contains(b"personal")
    node.cli("produce", "t", "--key-separator", ":", stdin="key:anonymous\n")
    node.cli("topic", "compact", "t")
    wait_for(lambda: not store.contains(b"personal"), "the new upload and the sweep")


def test_a_sweep_skips_and_reports_a_protected_object(start_node: Callable[..., Node], store: Store) -> None:
    held = store.path / "bundles" / "000000000000-1"
    held.parent.mkdir()
    held.touch()
    with ServedStore(store) as s3:
        s3.rule = lambda method, key: s3_error(403, "AccessDenied") if method == "DELETE" and held.name in key else None
        node = start_node(*s3.options, *SMALL_CHUNKS, *SHORT_RETENTION)
        node.create_topic("t")
        fill(node, "t", 10, "personal")
        back_up(node)
        assert store.contains(b"personal")
        node.cli("topic", "delete", "t", "--yes")
        wait_for(lambda: not store.contains(b"personal"), "the sweep")
        assert held.name in node.cli_json("backup", "status")["problem"]["message"]
        assert held.name in node.log()
        assert "deleted data is not leaving" in node.cli("cluster", "status")
        await_problem(node, "sweep_stalled")
        assert metrics(node, "andyx_backup_problem", "sweep_stalled") == [1]
        assert metrics(node, "andyx_backup_failing") == [0]
        s3.rule = lambda _method, _key: None
        wait_for(lambda: node.cli_json("backup", "status")["problem"] is None, "the end of the problem")
        await_cleared(node, "sweep_stalled")
    assert not held.exists()


def test_a_damaged_manifest_does_not_stop_the_sweep(start_node: Callable[..., Node], store: Store) -> None:
    node = start_node(*store.options, *SMALL_CHUNKS)
    node.create_topic("t")
    values = fill(node, "t", 10)
    back_up(node)
    node.stop()
    for manifest in store.objects("backups"):
        os.truncate(manifest, 30)
    stray = store.path / "metadata" / "000000000000-1"
    stray.touch()
    node.start()
    wait_for(lambda: not stray.exists(), "the sweep")
    restore(node, *store.options, "--take-over")
    assert read(node, "t") == values


def test_an_empty_cluster_that_finds_the_owner_late_stops_writes(
    servers: Servers, new_cluster: Callable[..., Cluster], store: Store, tmp_path: Path
) -> None:
    lost = servers.start_node(*store.options)
    lost.create_topic("t")
    values = fill(lost, "t", 3)
    back_up(lost)
    wipe(lost)
    before = store.objects()
    store.path.rename(tmp_path / "unmounted")
    cluster = new_cluster(*store.options)
    cluster.start()
    cluster.create_topic("t", 3)
    (tmp_path / "unmounted").rename(store.path)
    wait_for(lambda: all("writes have stopped" in node.log() for node in cluster), "the check of the owner")
    for node in cluster:
        assert cli_error(node, "topic", "create", "other") == "wrong_cluster"
        assert "backup restore" in node.try_cli("produce", "t", "new").stderr
    assert store.objects() == before
    restore(lost, *store.options, "--take-over")
    assert read(lost, "t") == values
