"""Messages leave the disks only after their chunks have been verified, and not in costly small pieces."""

from collections.abc import Callable
from pathlib import Path

import pytest

from support.backups import SMALL_CHUNKS, TIERED, Store, back_up, evict, fill, read
from support.nodes import Cluster, Node
from support.waiting import wait_for

StartNode = Callable[..., Node]


def flip_a_byte(path: Path) -> None:
    content = bytearray(path.read_bytes())
    content[len(content) // 3] ^= 1
    path.write_bytes(content)


DAMAGES: dict[str, Callable[[Path], object]] = {
    "missing": Path.unlink,
    "truncated": lambda path: path.write_bytes(b""),
    "corrupt": flip_a_byte,
}


@pytest.fixture
def store(tmp_path: Path) -> Store:
    return Store(tmp_path)


def objects_of(store: Store, folder: str, node: Node, topic: str) -> list[Path]:
    return store.objects(f"{folder}/{node.partitions(topic)[0]['partition_id']:010}")


def test_a_damaged_object_is_written_again_before_the_eviction(start_node: StartNode, store: Store) -> None:
    node = start_node(*store.options, *SMALL_CHUNKS)
    cases = {f"{folder}-{name}": (folder, damage) for folder in ("chunks", "indexes") for name, damage in DAMAGES.items()}
    values, intact = {}, {}
    for topic in cases:
        node.create_topic(topic)
        values[topic] = fill(node, topic, 30)
    back_up(node)
    for topic, (folder, damage) in cases.items():
        path = objects_of(store, folder, node, topic)[1]
        intact[path] = path.read_bytes()
        damage(path)
        node.cli("topic", "settings", topic, *TIERED)
    for topic in cases:
        evict(node, topic)
    node.restart()
    # The keys and bytes are the same, so the older backups are intact too.
    assert [path for path, content in intact.items() if not path.exists() or path.read_bytes() != content] == []
    assert {topic: read(node, topic) for topic in cases} == values


# The index of the 16th chunk leads to the 15 before it, and that of the last one to all.
@pytest.mark.parametrize("position", [1, 15, -1])
def test_chunks_that_no_index_leads_to_are_uploaded_again(start_node: StartNode, store: Store, position: int) -> None:
    node = start_node(*store.options, *SMALL_CHUNKS)
    node.create_topic("t")
    values = fill(node, "t", 120)
    back_up(node)
    for folder in "chunks", "indexes":
        objects_of(store, folder, node, "t")[position].write_bytes(b"")
    node.restart()  # which empties the cache
    node.cli("topic", "settings", "t", *TIERED)
    evict(node, "t")
    node.restart()
    assert read(node, "t") == values


def test_a_damaged_chunk_whose_first_message_was_purged_is_replaced(start_node: StartNode, store: Store) -> None:
    node = start_node(*store.options, *SMALL_CHUNKS)
    node.create_topic("t")
    values = fill(node, "t", 30)
    back_up(node)
    node.cli("topic", "purge", "t", "--before", "offset:1", "--yes")
    flip_a_byte(objects_of(store, "chunks", node, "t")[0])
    node.cli("topic", "settings", "t", *TIERED)
    evict(node, "t")
    node.restart()
    assert read(node, "t") == values[1:]


@pytest.mark.failover
def test_followers_keep_their_messages_until_the_chunk_is_repaired(start_cluster: Callable[..., Cluster], store: Store) -> None:
    cluster = start_cluster(*store.options, *SMALL_CHUNKS)
    cluster.create_topic("t", 1, "--replication-factor", "3")
    first = cluster.main_of("t")
    values = fill(first, "t", 30)
    back_up(first)
    flip_a_byte(objects_of(store, "chunks", first, "t")[1])
    first.cli("topic", "settings", "t", *TIERED)
    evict(first, "t")
    values += fill(first, "t", 1, "local")  # its fetch carries the remote range
    first.kill()
    second = cluster.main_of("t")
    assert (read(second, "t"), second.partitions("t")[0]["local_start_offset"]) == (values, 30)


def test_a_short_local_retention_waits_for_a_chunk_that_is_worth_its_requests(start_node: StartNode, store: Store) -> None:
    node = start_node(*store.options, "--chunk-bytes", "64KiB", "--backup-interval-ms", "100")
    node.create_topic("t", 1, *TIERED)
    values = []
    for turn in range(40):
        values += fill(node, "t", 1, f"turn-{turn}")
        wait_for(lambda: node.cli_json("backup", "status")["pending_bytes"] == 0, "the next backup")
    # One chunk for the first eviction, one for every 16 KiB, and one if an hour has ended.
    assert len(store.objects("chunks")) <= 4
    assert node.partitions("t")[0]["local_start_offset"] >= 40 - 16
    assert read(node, "t") == values
