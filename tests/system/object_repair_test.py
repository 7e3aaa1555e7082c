"""A running cluster finds damaged objects, and uploads them again while it has their data."""

import json
import os
import random
import threading
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from harness.seeds import seed

from support.aging import metrics
from support.backups import SHORT_RETENTION, SMALL_CHUNKS, TIERED, Store, back_up, evict, fill, read, restore
from support.nodes import Cluster, Node
from support.problems import await_cleared
from support.served_store import ServedStore, s3_error
from support.servers import Servers
from support.waiting import PATIENCE_S, wait_for

VERIFY_OFTEN = ("--backup-verify-interval-ms", "200")
WAYS = ("missing", "truncated", "corrupt")


@pytest.fixture
def store(tmp_path: Path) -> Store:
    return Store(tmp_path)


def damage(path: Path, way: str, position: int) -> None:
    content = bytearray(path.read_bytes())
    if way == "missing":
        path.unlink()
    elif way == "truncated":
        os.truncate(path, position)
    else:
        with path.open("r+b") as file:
            file.seek(position)
            file.write(bytes([content[position] ^ 1]))


def problem(node: Node) -> str:
    found = node.cli_json("backup", "status")["problem"]
    return found["message"] if found else ""


def has_content(path: Path, content: bytes) -> bool:
    return path.exists() and path.read_bytes() == content


def is_replaced(node: Node, path: Path) -> bool:
    return any("no longer need" in line and path.name in line for line in node.log().splitlines())


def wait_for_older_damage(node: Node, path: Path) -> None:
    wait_for(lambda: path.name in (text := problem(node)) and "but no backup after" in text, f"the report of {path}")


def back_up_and_verify(servers: Servers, store: Store, *options: str) -> tuple[Node, Path]:
    """Returns a node whose first pass has ended before its topic was written, and a chunk of that topic."""
    node = servers.start_node(*store.options, *SMALL_CHUNKS, *options)
    wait_for(lambda: node.cli_json("backup", "status")["verified_age_ms"] is not None, "the first pass")
    node.create_topic("t")
    fill(node, "t", 14)
    back_up(node)
    return node, store.objects("chunks")[0]


def test_the_chunks_of_a_small_store_are_compared_with_every_check(servers: Servers, store: Store) -> None:
    # The checks are then 3.6 seconds apart, and the comparisons of a large store over two minutes.
    node, chunk = back_up_and_verify(servers, store, "--backup-verify-interval-ms", "1h")
    content = chunk.read_bytes()
    chunk.unlink()
    wait_for(lambda: has_content(chunk, content) or is_replaced(node, chunk), "the repair")


def test_damage_that_the_restore_of_a_topic_finds_is_repaired(servers: Servers, store: Store) -> None:
    node, chunk = back_up_and_verify(servers, store)
    content = chunk.read_bytes()
    damage(chunk, "corrupt", 200)
    assert node.try_cli("backup", "restore-topic", "t", "--as", "copy").returncode == 3
    wait_for(lambda: has_content(chunk, content) or is_replaced(node, chunk), "the repair")


def test_each_damaged_object_is_repaired(servers: Servers, store: Store) -> None:
    """The nightly run damages each object in all three ways, and other runs in one that the seed selects."""
    rng = random.Random(seed())
    node = servers.start_node(*store.options, *SMALL_CHUNKS, *VERIFY_OFTEN)
    drill = servers.new_node(*store.options)
    node.create_topic("t")
    values = fill(node, "t", 14)
    back_up(node)
    permanent = store.objects("chunks") + store.objects("indexes")
    assert len(permanent) >= 4
    targets: list[Path | str] = [*permanent, "bundles", "metadata", "backups", "owner"]
    first = rng.randrange(3)
    cases = [
        (target, way)
        for index, target in enumerate(targets)
        for way in (WAYS if os.environ.get("ANDYX_NIGHTLY") == "1" else [WAYS[(first + index) % 3]])
    ]
    rng.shuffle(cases)

    def wait_for_repair(path: Path, content: bytes) -> None:
        wait_for(lambda: has_content(path, content) or is_replaced(node, path), "the repair")

    for target, way in cases:
        path = target if isinstance(target, Path) else store.objects(target)[-1]
        content = path.read_bytes()
        print(path.relative_to(store.path), way)
        damage(path, way, rng.randrange(len(content)))
        if target != "owner":  # which each backup checks
            wait_for_repair(path, content)
        assert all(each.exists() for each in permanent)
        assert not isinstance(target, Path) or has_content(path, content)
        backup = back_up(node)
        is_left = target != "owner" and not has_content(path, content)  # older backups still need it
        assert is_left or problem(node) == ""
        restore(drill, *store.options, "--read-only", "--backup", backup)
        assert read(drill, "t") == values
        drill.kill()
        if target == "bundles":
            wait_for_older_damage(node, path)
        if is_left:
            path.write_bytes(content)
            wait_for(lambda: not problem(node), "the end of the problem")


def test_a_bundle_is_read_without_waiting_for_a_pass(start_node: Callable[..., Node], store: Store) -> None:
    node = start_node(*store.options)
    wait_for(lambda: node.cli_json("backup", "status")["verified_age_ms"] is not None, "the first pass")
    node.create_topic("t")
    hour = time.time() // 3600  # at its end, the bundle is replaced anyway
    values = fill(node, "t", 3)
    back_up(node)
    node.stop()  # so that the next check is not ten minutes away
    bundle = store.objects("bundles")[-1]
    damage(bundle, "corrupt", 1_000)
    node.start()
    wait_for(lambda: is_replaced(node, bundle) or time.time() // 3600 > hour, "the new upload")
    back_up(node)
    restore(node, *store.options, "--take-over")
    assert read(node, "t") == values


def test_objects_that_only_older_backups_need_are_verified(start_node: Callable[..., Node], store: Store) -> None:
    node = start_node(*store.options, *SMALL_CHUNKS, *VERIFY_OFTEN)
    for topic in "purged", "deleted":
        node.create_topic(topic)
        fill(node, topic, 20)
    back_up(node)
    chunks, indexes = store.objects("chunks"), store.objects("indexes")
    targets = [chunks[0], indexes[1], chunks[-1], store.objects("metadata")[-1], store.objects("backups")[-1]]
    node.create_topic("tail")
    fill(node, "tail", 1)
    back_up(node)
    targets.append(store.objects("bundles")[-1])
    node.cli("topic", "purge", "purged", "--before", "offset:13", "--yes")
    for topic in "deleted", "tail":
        node.cli("topic", "delete", topic, "--yes")
    back_up(node)
    for path in targets:
        content = path.read_bytes()
        damage(path, "corrupt", len(content) // 2)
        wait_for_older_damage(node, path)
        path.write_bytes(content)
        wait_for(lambda: not problem(node), "the end of the problem")

    # New backups are consistent, and the problem lasts until the older ones expire.
    chunks[0].unlink()
    wait_for_older_damage(node, chunks[0])
    back_up(node)
    assert metrics(node, "andyx_backup_problem", "object_damaged") == [1]
    node.options += SHORT_RETENTION
    node.restart()
    wait_for(lambda: not chunks[-1].exists() and not problem(node), "the expiry")


def test_a_pass_reads_a_chunk_once_for_all_backups(start_node: Callable[..., Node], store: Store) -> None:
    with ServedStore(store) as s3:
        node = start_node(*s3.options, *SMALL_CHUNKS, *VERIFY_OFTEN)
        node.create_topic("t")
        for _ in range(5):
            fill(node, "t", 5)
            back_up(node)
        manifest, chunk = (str(store.objects(folder)[0].relative_to(store.path)) for folder in ("backups", "chunks"))
        s3.exchanges.clear()
        wait_for(lambda: s3.keys("GET").count(manifest) >= 3, "three passes")
        keys = s3.keys("GET")
        assert 0 < keys.count(chunk) <= 2 * (keys.count(manifest) + 1)  # its footer and its blocks
        node.stop()


def test_a_log_that_has_changed_is_uploaded_again(start_node: Callable[..., Node], store: Store) -> None:
    node = start_node(*store.options, *SMALL_CHUNKS, *VERIFY_OFTEN)
    node.create_topic("t")
    values = fill(node, "t", 14)
    back_up(node)
    chunk, index = store.objects("chunks")[0], store.objects("indexes")[0]
    node.stop()
    chunk.unlink()
    index.unlink()  # so nothing says what the chunk contained
    node.start()
    wait_for(lambda: is_replaced(node, chunk), "the new upload")
    back_up(node)
    restore(node, *store.options, "--take-over")
    assert read(node, "t") == values


def test_no_backup_is_consistent_until_the_repair(start_node: Callable[..., Node], store: Store) -> None:
    node = start_node(*store.options, *SMALL_CHUNKS, *VERIFY_OFTEN)
    node.create_topic("t")
    values = fill(node, "t", 14)
    back_up(node)
    node.stop()
    folder = store.objects("chunks")[0].parent
    hidden = folder.rename(store.path.parent / "hidden")
    folder.symlink_to("nowhere")  # its chunks are missing, and cannot be written
    node.start()
    wait_for(lambda: "cannot be written again" in problem(node), "the failed repair")
    assert node.try_cli("backup", "create").returncode != 0
    assert not node.cli_json("backup", "list")["backups"][-1]["consistent"]
    assert metrics(node, "andyx_backup_problem", "object_damaged") == [1]
    folder.unlink()
    back_up(node)
    assert [each.read_bytes() for each in sorted(folder.iterdir())] == [
        each.read_bytes() for each in sorted(hidden.iterdir())
    ]
    restore(node, *store.options, "--take-over")
    assert read(node, "t") == values


def test_a_lost_tiered_chunk_is_reported_everywhere(start_node: Callable[..., Node], store: Store) -> None:
    node = start_node(*store.options, *SMALL_CHUNKS)
    node.create_topic("t", 1, *TIERED)
    values = fill(node, "t", 14)
    evict(node, "t")
    node.restart()  # which empties its cache
    wait_for(lambda: node.cli_json("backup", "status")["problem"] is None, "the first backup")
    back_up(node)
    chunk = store.objects("chunks")[0]
    content = chunk.read_bytes()
    damage(chunk, "corrupt", 100)  # only a reader notices this before the next pass
    assert node.try_cli("--timeout", "1s", "read", "t").returncode != 0
    assert "consumers on node 1 cannot read the offsets 0 to" in problem(node)
    wait_for(lambda: "cannot be uploaded again" in problem(node), "the attempt to repair it")
    assert chunk.name in node.log()
    notes = " ".join(node.cli_json("cluster", "status")["notes"])
    overview = [each["code"] for each in node.http("GET", "/api/v3/activities/problems")["problems"]]
    for code, note in ("object_damaged", "damaged objects"), ("reader_stuck", "cannot read tiered messages"):
        assert (note in notes, code in overview, metrics(node, "andyx_backup_problem", code)) == (True, True, [1])

    # The other messages can still be restored, and the next controller knows of the damage.
    assert chunk.name in node.try_cli("backup", "create").stderr
    assert not any(each["consistent"] for each in node.cli_json("backup", "list")["backups"][-2:])
    node.options += VERIFY_OFTEN
    node.restart()
    wait_for(lambda: "cannot be uploaded again" in problem(node), "the report")
    assert node.log().count("an object of the newest backup is damaged") == 1
    chunk.write_bytes(content)
    wait_for(lambda: not problem(node), "the end of the problem")
    await_cleared(node, "object_damaged", "reader_stuck")
    assert node.cli_json("backup", "list")["backups"][-1]["consistent"]
    assert read(node, "t") == values


@pytest.mark.failover
def test_the_next_controller_continues(start_cluster: Callable[..., Cluster], store: Store) -> None:
    cluster = start_cluster(*store.options, *SMALL_CHUNKS)
    cluster.create_topic("t", 1, "--replication-factor", "3")
    fill(cluster.main_of("t"), "t", 14)
    wait_for(lambda: cluster[1].cli_json("backup", "status")["verified_age_ms"] is not None, "the first pass")
    back_up(cluster[1])
    verified_ms = cluster[1].cli_json("backup", "status")["verified_age_ms"]
    controller = cluster[cluster[1].cli_json("cluster", "status")["controller"]]
    chunk = store.objects("chunks")[0]
    content = chunk.read_bytes()
    controller.kill()
    chunk.unlink()
    wait_for(lambda: has_content(chunk, content), "the repair")
    assert cluster.running().cli_json("backup", "status")["verified_age_ms"] > verified_ms


def verify(node: Node) -> tuple[int, Any]:
    """Returns the exit status and the report of `backup verify`."""
    result = node.try_cli("backup", "verify", "--output", "json")
    assert result.stdout, result.stderr
    return result.returncode, json.loads(result.stdout)


def test_a_requested_verification_repairs_objects(servers: Servers, store: Store) -> None:
    node, chunk = back_up_and_verify(servers, store)
    originals = {path: path.read_bytes() for path in (chunk, store.objects("indexes")[1], store.objects("metadata")[-1])}
    for path, way in zip(originals, reversed(WAYS), strict=True):
        damage(path, way, 100)
    status, report = verify(node)
    assert (status, report["repaired"], report["damaged"]) == (0, 3, [])
    assert all(has_content(path, content) for path, content in originals.items())
    status, report = verify(node)
    assert (status, report["repaired"]) == (0, 0)
    assert report["objects"] >= 2 * len(store.objects("chunks"))
    assert report["bytes"] >= 14_000


def test_a_requested_verification_fails_while_older_backups_are_damaged(servers: Servers, store: Store) -> None:
    node, _ = back_up_and_verify(servers, store)
    node.create_topic("tail")
    values = fill(node, "tail", 1)
    back_up(node)
    bundle = store.objects("bundles")[-1]
    damage(bundle, "corrupt", 500)
    for field in "replaced", "damaged":
        status, report = verify(node)
        assert (status, [bundle.name in line for line in report[field]]) == (3, [True])
    restore(node, *store.options, "--take-over")
    assert read(node, "tail") == values


def test_a_requested_verification_fails_until_a_lost_chunk_is_back(start_node: Callable[..., Node], store: Store) -> None:
    node = start_node(*store.options, *SMALL_CHUNKS)
    node.create_topic("t", 1, *TIERED)
    fill(node, "t", 14)
    evict(node, "t")
    chunk = store.objects("chunks")[0]
    content = chunk.read_bytes()
    damage(chunk, "corrupt", 100)
    status, report = verify(node)
    assert (status, [chunk.name in line for line in report["damaged"]]) == (3, [True])
    chunk.write_bytes(content)
    assert (verify(node)[0], problem(node)) == (0, "")


def test_a_requested_verification_fails_with_the_store(start_node: Callable[..., Node], store: Store) -> None:
    with ServedStore(store) as s3:
        node = start_node(*s3.options, *SMALL_CHUNKS)
        node.create_topic("t")
        fill(node, "t", 14)
        back_up(node)
        s3.rule = lambda *_: s3_error(403, "AccessDenied")
        status, report = verify(node)
        assert (status, "AccessDenied" in report["failure"], report["damaged"]) == (3, True, [])
        s3.rule = lambda method, _: s3_error(403, "AccessDenied") if method == "PUT" else None
        damage(store.objects("chunks")[0], "corrupt", 200)
        status, report = verify(node)
        assert (status, report["failure"], len(report["damaged"])) == (3, None, 1)
        s3.rule = lambda *_: None
        assert verify(node)[0] == 0
        restore(node, *s3.options, "--read-only")
        assert "read_only" in node.try_cli("backup", "verify").stderr


def test_a_requested_verification_works_over_http(servers: Servers, store: Store) -> None:
    node, chunk = back_up_and_verify(servers, store)
    route = "/api/v3/clusters/backups"
    damage(chunk, "corrupt", 200)
    assert node.http_error("POST", route, {"verify": True, "take_over": True}).status == 400
    assert node.http("GET", f"{route}/status")["verification"] is None
    node.http("POST", route, {"verify": True})
    wait_for(lambda: node.http("GET", f"{route}/status")["verification"]["repaired"] == 1, "the repair")


@pytest.mark.failover
def test_a_requested_verification_outlasts_the_controller(start_cluster: Callable[..., Cluster], store: Store) -> None:
    with ServedStore(store) as s3, ThreadPoolExecutor() as pool:
        cluster = start_cluster(*s3.options, *SMALL_CHUNKS)
        cluster.create_topic("t", 1, "--replication-factor", "3")
        controller = cluster[cluster[1].cli_json("cluster", "status")["controller"]]
        other = cluster.elect("t", next(node for node in cluster if node is not controller))
        assert verify(other)[0] == 0
        fill(other, "t", 14)
        back_up(other)
        chunk = store.objects("chunks")[0]
        content = chunk.read_bytes()
        damage(chunk, "corrupt", 200)
        reached, released = threading.Event(), threading.Event()

        def hold(_method: str, key: str) -> None:
            if store.path / key == chunk:
                reached.set()
                released.wait(PATIENCE_S)

        s3.rule = hold
        waiting = pool.submit(verify, other)
        assert reached.wait(PATIENCE_S)
        assert other.try_cli("backup", "verify", "--wait-timeout", "300ms").returncode == 4
        controller.kill()
        released.set()
        assert (waiting.result()[0], has_content(chunk, content)) == (0, True)
