"""Faults of object stores that the operators of other backup programs have reported."""

import os
import re
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from object_repair_test import problem
from support.backups import (
    SHORT_RETENTION,
    SMALL_CHUNKS,
    TIERED,
    Store,
    back_up,
    evict,
    fill,
    read,
    restore,
    run_server,
    try_restore,
)
from support.nodes import Node
from support.served_store import Response, ServedStore, s3_error
from support.waiting import wait_for

StartNode = Callable[..., Node]
# Names and sizes are then compared every second, but the contents are read only after the first backup.
COMPARE_OFTEN = ("--backup-retention-ms", "4s")


@pytest.fixture
def store(tmp_path: Path) -> Store:
    return Store(tmp_path)


@pytest.fixture
def s3(store: Store) -> Iterator[ServedStore]:
    with ServedStore(store) as served:
        yield served


def keys_in(store: Store, folder: str) -> list[str]:
    return [str(path.relative_to(store.path)) for path in store.objects(folder)]


def is_healthy(node: Node) -> bool:
    return node.try_cli("cluster", "status", "--check").returncode == 0


def wait_for_first_pass(node: Node) -> None:
    wait_for(lambda: node.cli_json("backup", "status")["verified_age_ms"] is not None, "the first pass")


def spoil(response: Response, way: str) -> Response:
    status, content, headers = response
    if way == "missing":
        return s3_error(404, "NoSuchKey")
    if way == "disconnected":
        return status, content[: len(content) // 2], {**headers, "Content-Length": str(len(content))}
    return status, content[:-1] + bytes([content[-1] ^ 1]), headers


def spoil_first_downloads(s3: ServedStore, way: str, prefix: str | tuple[str, ...]) -> set[tuple[str, str]]:
    """Spoils the first download of each range of each object, and returns the set that collects them."""
    spoiled: set[tuple[str, str]] = set()

    def alter(method: str, key: str, response: Response) -> Response:
        download = key, response[2].get("Content-Range", "")
        if method != "GET" or not key.startswith(prefix) or response[0] >= 300 or download in spoiled:
            return response
        spoiled.add(download)
        return spoil(response, way)

    s3.alter = alter
    return spoiled


def test_a_cluster_that_has_lost_tiered_messages_is_not_healthy(start_node: StartNode, store: Store) -> None:
    node = start_node(*store.options, *SMALL_CHUNKS, *COMPARE_OFTEN)
    node.create_topic("t", 1, *TIERED)
    fill(node, "t", 14)
    evict(node, "t")
    assert is_healthy(node)
    chunk = store.objects("chunks")[0]
    chunk.unlink()
    wait_for(lambda: "cannot be uploaded again" in problem(node), "the loss")
    created = node.try_cli("backup", "create")
    assert (is_healthy(node), created.returncode) == (False, 3)
    assert chunk.name in created.stderr
    node.cli("topic", "purge", "t", "--yes")
    back_up(node)
    assert is_healthy(node)


def test_a_full_store_is_swept(start_node: StartNode, store: Store, s3: ServedStore) -> None:
    node = start_node(*s3.options, *SMALL_CHUNKS, "--backup-interval-ms", "200", "--backup-retention-ms", "3s")
    node.create_topic("old")
    fill(node, "old", 14, "obsolete")
    back_up(node)
    node.cli("topic", "delete", "old", "--yes")
    back_up(node)
    s3.rule = lambda method, _: (
        s3_error(507, "XMinioStorageFull") if method == "PUT" and store.contains(b"obsolete") else None
    )
    node.create_topic("t")
    values = fill(node, "t", 14)
    wait_for(lambda: not store.contains(b"obsolete"), "the sweep")
    back_up(node)
    restore(node, *s3.options, "--take-over")
    assert read(node, "t") == values


def test_a_cluster_whose_store_rejects_its_backups_is_not_healthy(start_node: StartNode, s3: ServedStore) -> None:
    node = start_node(*s3.options)
    back_up(node)
    s3.rule = lambda _method, _key: s3_error(403, "InvalidAccessKeyId")
    assert node.try_cli("backup", "create").returncode != 0
    assert not is_healthy(node)
    s3.rule = lambda _method, _key: None
    back_up(node)
    assert is_healthy(node)


def test_verify_notices_archived_chunks(start_node: StartNode, store: Store, s3: ServedStore) -> None:
    node = start_node(*s3.options, *SMALL_CHUNKS)
    node.create_topic("t")
    fill(node, "t", 14)
    back_up(node)
    node.stop()
    s3.archived.update(keys_in(store, "chunks"))
    result = run_server("backup", "verify", *s3.options)
    assert (result.returncode, "InvalidObjectState" in result.stderr) == (3, True)


def test_an_archived_chunk_is_uploaded_again(start_node: StartNode, store: Store, s3: ServedStore) -> None:
    node = start_node(*s3.options, *SMALL_CHUNKS, *COMPARE_OFTEN)
    wait_for_first_pass(node)
    node.create_topic("t")
    values = fill(node, "t", 14)
    back_up(node)
    s3.archived.add(keys_in(store, "chunks")[0])
    wait_for(lambda: not s3.archived, "the repair")
    back_up(node)
    restore(node, *s3.options, "--take-over")
    assert read(node, "t") == values


@pytest.mark.parametrize("way", ["missing", "truncated"])
@pytest.mark.parametrize("folder", ["chunks/", "bundles/"])
def test_a_write_that_was_only_acknowledged_is_repeated(
    start_node: StartNode, store: Store, s3: ServedStore, folder: str, way: str
) -> None:
    node = start_node(*s3.options, *SMALL_CHUNKS, *COMPARE_OFTEN)
    wait_for_first_pass(node)
    node.create_topic("t")
    values = fill(node, "t", 14)
    damaged: list[str] = []

    def alter(method: str, key: str, response: Response) -> Response:
        if method == "PUT" and key.startswith(folder) and not damaged:
            damaged.append(key)
            if way == "missing":
                (store.path / key).unlink()
            else:
                os.truncate(store.path / key, 100)
        return response

    s3.alter = alter
    back_up(node)
    wait_for(lambda: damaged[0] in node.log(), "the report")
    back_up(node)
    restore(node, *s3.options, "--take-over")
    assert read(node, "t") == values


@pytest.mark.parametrize("way", ["corrupt", "missing", "disconnected"])
def test_a_bad_download_costs_no_messages(start_node: StartNode, s3: ServedStore, way: str) -> None:
    node = start_node(*s3.options, *SMALL_CHUNKS)
    node.create_topic("t")
    values = fill(node, "t", 14)
    backup = back_up(node)
    node.stop()
    # An index has a second copy, which is its second attempt.
    spoiled = spoil_first_downloads(s3, way, ("backups/", "metadata/", "bundles/", "chunks/", "owner/"))
    verified = run_server("backup", "verify", "--contents", *s3.options)
    assert (verified.returncode, verified.stderr.count("incomplete")) == (0, 0), verified.stderr
    spoiled.clear()
    restored = try_restore(node, *s3.options, "--read-only", "--allow-missing-chunks")
    assert (f"restored backup {backup} " in restored.stdout, "lost" in restored.stdout) == (True, False), (
        restored.stderr
    )
    s3.alter = lambda _method, _key, response: response
    node.start()
    assert read(node, "t") == values


@pytest.mark.parametrize("way", ["corrupt", "missing"])
def test_a_bad_download_of_a_manifest_deletes_nothing(
    start_node: StartNode, store: Store, s3: ServedStore, way: str
) -> None:
    node = start_node(*s3.options, *SMALL_CHUNKS)
    node.create_topic("t")
    values = fill(node, "t", 14)
    back_up(node)
    backup = back_up(node)  # which needs the objects of the previous one
    # The others have expired, so this backup is the oldest one, which the sweep reads.
    *others, manifest = keys_in(store, "backups")
    node.cli("topic", "delete", "t", "--yes")
    back_up(node)
    node.stop()
    for key in others:
        (store.path / key).unlink()
    stray = store.path / "metadata" / "000000000000-1"  # deleted after the bundles
    stray.touch()
    spoiled = spoil_first_downloads(s3, way, manifest)
    node.start()
    wait_for(lambda: not stray.exists(), "the sweep")
    assert spoiled
    node.stop()
    restore(node, *s3.options, "--read-only", "--backup", backup)
    assert read(node, "t") == values


@pytest.mark.parametrize("way", ["corrupt", "disconnected"])
def test_a_bad_download_is_not_cached(start_node: StartNode, s3: ServedStore, way: str) -> None:
    node = start_node(*s3.options, *SMALL_CHUNKS)
    node.create_topic("t", 1, *TIERED)
    values = fill(node, "t", 8)
    evict(node, "t")
    wait_for_first_pass(node)
    back_up(node)
    node.restart()
    spoiled = spoil_first_downloads(s3, way, "chunks/")
    wait_for(lambda: node.try_cli("read", "t").stdout.splitlines() == values, "the messages")
    assert spoiled


def test_writes_whose_responses_are_lost_keep_their_objects(start_node: StartNode, s3: ServedStore) -> None:
    written: set[str] = set()

    def alter(method: str, key: str, response: Response) -> Response:
        if method != "PUT" or key in written:
            return response
        written.add(key)
        return s3_error(500, "InternalError")

    s3.alter = alter
    node = start_node(*s3.options, *SMALL_CHUNKS, *SHORT_RETENTION)
    node.create_topic("t", 1, *TIERED)
    values = fill(node, "t", 14)
    evict(node, "t")
    wait_for(lambda: any(key.startswith(("bundles/", "metadata/")) for key in s3.keys("DELETE")), "a sweep")
    restore(node, *s3.options, "--take-over")
    assert read(node, "t") == values


def test_a_listing_without_the_newest_backups_loses_no_tiered_messages(
    start_node: StartNode, store: Store, s3: ServedStore
) -> None:
    node = start_node(*s3.options, *SMALL_CHUNKS, *COMPARE_OFTEN, "--backup-interval-ms", "1s")
    node.create_topic("t", 1, *TIERED)
    values = fill(node, "t", 8)
    evict(node, "t")
    listed = keys_in(store, "backups")
    s3.rule = lambda method, _: s3_error(403, "AccessDenied") if method == "DELETE" else None  # keeps those listed
    values += fill(node, "t", 8, "later")
    evict(node, "t")
    node.stop()
    s3.rule = lambda _method, _key: None
    hidden = "|".join(key for key in keys_in(store, "backups") if key not in listed)
    entry = re.compile(f"<Contents><Key>({hidden})<.*?</Contents>".encode())
    s3.alter = lambda _, key, response: response if key else (response[0], entry.sub(b"", response[1]), response[2])
    node.start()
    values += fill(node, "t", 8, "last")
    evict(node, "t")
    wait_for(lambda: not set(listed) & set(keys_in(store, "backups")), "the expiry")
    back_up(node)
    restore(node, *s3.options, "--take-over")
    assert read(node, "t") == values


def test_retention_continues_after_empty_responses(start_node: StartNode, store: Store, s3: ServedStore) -> None:
    node = start_node(*s3.options, *SMALL_CHUNKS, *SHORT_RETENTION)
    node.create_topic("t", 1, *TIERED)
    values = fill(node, "t", 14, "expiring")
    evict(node, "t")
    s3.rule = lambda method, _: (204, b"", {}) if method == "GET" else None
    # A backup that is about to write its manifest retries for two minutes before it reports a problem.
    wait_for(lambda: sum((each.method, each.status) == ("GET", 204) for each in s3.exchanges) > 15, "several failures")
    s3.rule = lambda _method, _key: None
    wait_for(lambda: not problem(node), "the end of the problem")
    assert read(node, "t") == values
    node.cli("retention", "set", "t", "--retention", "1s")
    wait_for(lambda: not store.contains(b"expiring"), "the sweep")


def test_a_lifecycle_rule_deletes_all_old_objects(start_node: StartNode, store: Store, s3: ServedStore) -> None:
    node = start_node(*s3.options, *SMALL_CHUNKS, *COMPARE_OFTEN)
    node.create_topic("t")
    values = fill(node, "t", 14)
    back_up(node)
    old = store.objects()
    values += fill(node, "t", 14, "later")
    back_up(node)
    for path in old:
        path.unlink(missing_ok=True)
    node.try_cli("backup", "create")
    wait_for(lambda: run_server("backup", "verify", *s3.options).returncode == 0, "the repair", pause_s=0.5)
    back_up(node)
    restore(node, *s3.options, "--take-over")
    assert read(node, "t") == values
