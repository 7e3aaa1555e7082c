"""A node's connection to its object store: its metrics, its options, and a mount that hangs."""

import os
from collections.abc import Callable
from pathlib import Path

from compaction_settings_test import metric
from support.backups import Store, back_up, fill, read, restore
from support.minio import Minio
from support.nodes import Node
from support.waiting import wait_for


def counted(node: Node, what: str, operation: str) -> float:
    return metric(node, f'andyx_object_store_{what}_total{{operation="{operation}"}}')


def test_the_metrics_count_what_a_backup_writes(start_node: Callable[..., Node], tmp_path: Path) -> None:
    store = Store(tmp_path)
    node = start_node(*store.options)
    node.create_topic("t")
    fill(node, "t", 20)
    back_up(node)

    def matches() -> bool:
        sizes = [len(path.read_bytes()) for path in store.objects()]
        # The owner's object is written twice, to check that the store refuses the second write.
        return (counted(node, "requests", "put"), counted(node, "bytes", "put")) == (len(sizes) + 1, sum(sizes))

    wait_for(matches, "the metrics to match the store")
    assert counted(node, "bytes", "put") > 20_000
    assert counted(node, "errors", "put") == 0


def test_a_hung_mount_is_reported_and_does_not_block_a_stop(start_node: Callable[..., Node], tmp_path: Path) -> None:
    store = Store(tmp_path)
    directory = store.path
    node = start_node(*store.options, "--object-store-timeout-ms", "2s")
    back_up(node)
    # Opening a FIFO hangs like a call to a mount whose server is gone.
    os.mkfifo(directory / "fifo")
    (directory / "fifo").replace(store.objects("owner")[-1])
    node.create_topic("t")
    assert "has not responded for 2000 ms" in node.try_cli("backup", "create").stderr
    assert counted(node, "errors", "get") > 0
    node.stop()


def test_the_options_for_writes_reach_the_store(start_node: Callable[..., Node], tmp_path: Path) -> None:
    with Minio(tmp_path / "minio", tls=True) as minio:
        node = start_node(*minio.options, "--object-store-encryption", "AES256")
        wait_for(lambda: "--object-store-encryption" in node.try_cli("backup", "create").stderr, "the refusal to encrypt")
        options = [*minio.options, "--object-store-storage-class", "REDUCED_REDUNDANCY", "--chunk-bytes", "4KiB"]
        node.stop()
        node = start_node(*options)
        node.create_topic("t")
        values = fill(node, "t", 20)
        back_up(node)
        stored = (minio.directory / "data").rglob("xl.meta")
        assert {path.parts[path.parts.index("cluster") + 1] for path in stored if b"REDUCED_REDUNDANCY" in path.read_bytes()} == {"chunks"}
        restore(node, *minio.options, "--take-over")
        assert read(node, "t") == values
