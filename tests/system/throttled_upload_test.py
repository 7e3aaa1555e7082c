"""Uploads wait for a store that throttles, and keep their progress if it rejects a write."""

import itertools
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from support.backups import SMALL_CHUNKS, TIERED, Store, back_up, evict, fill, read
from support.nodes import Node
from support.served_store import Response, ServedStore, s3_error

StartNode = Callable[..., Node]
DENIED = s3_error(403, "AccessDenied")


@pytest.fixture
def s3(tmp_path: Path) -> Iterator[ServedStore]:
    with ServedStore(Store(tmp_path)) as served:
        yield served


def chunk_ends(s3: ServedStore) -> list[str]:
    """Returns the partition and the end offset of each chunk that was accepted."""
    return [key.split("-")[0] for key in s3.keys("PUT") if key.startswith("chunks/")]


@pytest.fixture
def source(start_node: StartNode, s3: ServedStore) -> Node:
    node = start_node(*s3.options, *SMALL_CHUNKS, "--backup-interval-ms", "1h")
    node.create_topic("t")
    back_up(node)
    return node


def restored(node: Node, topic: str, backup: str) -> list[str]:
    node.cli("backup", "restore-topic", topic, "--as", f"{topic}-{backup}", "--backup", backup)
    return read(node, f"{topic}-{backup}")


def test_a_throttled_backup_completes_and_writes_nothing_twice(source: Node, s3: ServedStore) -> None:
    values = fill(source, "t", 100)
    accepted, closed_until = itertools.count(1), 0.0

    def throttle(method: str, key: str) -> Response | None:
        nonlocal closed_until
        if method != "PUT" or not key.startswith(("chunks/", "indexes/", "bundles/")):
            return None
        if time.monotonic() < closed_until:
            return s3_error(503, "SlowDown")
        if next(accepted) % 20 == 0:
            closed_until = time.monotonic() + 4  # longer than a plain request is repeated
        return None

    s3.rule = throttle
    backup = back_up(source)
    assert len(set(chunk_ends(s3))) == len(chunk_ends(s3)) > 15
    assert restored(source, "t", backup) == values


def test_rejected_bundles_do_not_discard_the_chunks(source: Node, s3: ServedStore) -> None:
    source.cli("subscription", "create", "t", "s", "--from", "earliest")
    values = fill(source, "t", 2, "early")
    source.cli("consume", "t", "-s", "s", "-n", "1")
    back_up(source)
    values += fill(source, "t", 50)
    source.cli("consume", "t", "-s", "s", "-n", "1")
    s3.rule = lambda method, key: DENIED if method == "PUT" and key.startswith("bundles/") else None
    assert source.try_cli("backup", "create").returncode != 0
    uploaded = source.partitions("t")[0]["uploaded_offset"]
    assert uploaded > 40
    s3.rule = lambda _method, _key: None
    backup = back_up(source)
    assert len(set(chunk_ends(s3))) == len(chunk_ends(s3))
    assert restored(source, "t", backup) == values
    assert restored(source, "t", str(int(backup) - 1)) == values[:uploaded]


def test_a_rejected_chunk_does_not_discard_those_before_it(source: Node, s3: ServedStore) -> None:
    values = fill(source, "t", 100)

    def reject_later_chunks(method: str, key: str) -> Response | None:
        is_later = method == "PUT" and key.startswith("chunks/") and int(key.split("/")[2].split("-")[0]) > 90
        return DENIED if is_later else None

    s3.rule = reject_later_chunks
    assert source.try_cli("backup", "create").returncode != 0
    assert 80 < source.partitions("t")[0]["uploaded_offset"] <= 90
    s3.rule = lambda _method, _key: None
    backup = back_up(source)
    assert len(set(chunk_ends(s3))) == len(chunk_ends(s3))
    assert restored(source, "t", backup) == values


def test_messages_stay_on_the_disk_while_their_chunks_cannot_be_read(source: Node, s3: ServedStore) -> None:
    values = fill(source, "t", 30)
    source.cli("topic", "settings", "t", *TIERED)
    s3.rule = lambda method, key: DENIED if method == "GET" and key.startswith("chunks/") else None
    assert source.try_cli("backup", "create").returncode != 0
    assert [source.partitions("t")[0][key] for key in ("local_start_offset", "uploaded_offset")] == [0, 30]
    s3.rule = lambda _method, _key: None
    evict(source, "t")
    assert read(source, "t") == values


@pytest.mark.parametrize("folder", ["chunks/", "indexes/"])
def test_an_unreadable_object_is_written_again_before_an_eviction(source: Node, s3: ServedStore, folder: str) -> None:
    values = fill(source, "t", 30)
    back_up(source)
    broken = min(key for key in s3.keys("PUT") if key.startswith(folder))

    def fail_until_rewritten(method: str, key: str) -> Response | None:
        is_broken = method == "GET" and key == broken and s3.keys("PUT").count(broken) == 1
        return s3_error(500, "InternalError") if is_broken else None

    s3.rule = fail_until_rewritten
    source.cli("topic", "settings", "t", *TIERED)
    evict(source, "t")
    assert s3.keys("PUT").count(broken) > 1
    assert read(source, "t") == values
