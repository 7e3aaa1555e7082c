"""The messages of a missing segment wait for the file, for another replica, or for the operator."""

from collections.abc import Callable
from pathlib import Path

import pytest

from support.backups import SMALL_CHUNKS, Store, fill, run_server
from support.nodes import Node
from support.records import fetch
from support.waiting import wait_for

ORDERS = [f"order-{index:04}" for index in range(1000)]


def is_healthy(node: Node) -> bool:
    return node.try_cli("cluster", "status", "--check").returncode == 0


def lost(node: Node) -> int:
    return sum(partition["lost"] for partition in node.partitions("orders"))


def consume(node: Node, count: int) -> list[str]:
    return node.cli("consume", "orders", "--subscription", "s", "--from", "earliest", "--count", str(count)).split()


def start_without_segment(node: Node, disk: Path, aside: Path, consumed: int = 0) -> Path:
    node.create_topic("orders", 2)
    for partition in (0, 1):
        node.cli("produce", "orders", "-p", str(partition), stdin="\n".join(ORDERS[partition::2]))
    if consumed:
        consume(node, consumed)
    node.stop()
    (segment,) = (path for path in (disk / "segments").iterdir() if b"order-0" in path.read_bytes())
    segment.rename(aside)
    node.start()
    wait_for(lambda: f"{segment} is missing" in node.log(), "the name of the file in the log")
    wait_for(lambda: not is_healthy(node), "the status to report it")
    assert "--accept-data-loss" in node.log()
    return segment


@pytest.mark.parametrize("is_additional", [False, True])
def test_a_segment_can_be_put_back_after_a_start(start_node: Callable[..., Node], tmp_path: Path, is_additional: bool) -> None:
    (tmp_path / "disk").mkdir()
    node = start_node("--disks", tmp_path / "disk") if is_additional else start_node()
    segment = start_without_segment(node, tmp_path / "disk" if is_additional else node.data, tmp_path / "aside")
    node.cli("produce", "orders", stdin="order-later")
    node.cli("cluster", "erase")
    node.kill()
    (tmp_path / "aside").rename(segment)
    node.start()
    wait_for(lambda: sorted(node.try_cli("read", "orders").stdout.split()) == [*ORDERS, "order-later"], "all messages")
    wait_for(lambda: is_healthy(node), "a clean status")
    assert lost(node) == 0


def test_acknowledgements_return_with_their_segment(start_node: Callable[..., Node], tmp_path: Path) -> None:
    node = start_node()
    segment = start_without_segment(node, node.data, tmp_path / "aside", len(ORDERS))
    node.stop()
    (tmp_path / "aside").rename(segment)
    node.start()
    node.cli("produce", "orders", stdin="order-later")
    assert consume(node, 1) == ["order-later"]


@pytest.mark.parametrize("consumed", [0, 10])
def test_only_the_operator_gives_up_a_missing_segment(start_node: Callable[..., Node], tmp_path: Path, consumed: int) -> None:
    node = start_node()
    start_without_segment(node, node.data, tmp_path / "aside", consumed)
    node.stop()
    node.options = [*node.options, "--accept-data-loss"]
    node.start()
    wait_for(lambda: lost(node) == len(ORDERS), "the loss")
    node.cli("produce", "orders", stdin="order-later")
    assert consume(node, 1) == ["order-later"]


def newest_with_orders(folder: Path) -> Path:
    return max(path for path in folder.glob("*.log") if b"order-0" in path.read_bytes())


@pytest.mark.parametrize("is_running", [False, True])
@pytest.mark.parametrize("is_empty", [False, True])
def test_an_incomplete_segment_can_be_completed(start_node: Callable[..., Node], is_empty: bool, is_running: bool) -> None:
    node = start_node()
    node.create_topic("orders", 1)
    node.cli("produce", "orders", stdin="\n".join(ORDERS))
    node.stop()
    if is_running:
        node.start()
    segment = newest_with_orders(node.data / "segments")
    content = segment.read_bytes()
    segment.write_bytes(b"" if is_empty else content[: content.index(b"order-0500")])
    if is_running:
        fetch(node, "orders", len(ORDERS) - 1)
        wait_for(lambda: "has become shorter" in node.log(), "storage to stop")
        node.kill()
    node.start()
    wait_for(lambda: f"{segment} is incomplete" in node.log(), "the name of the file in the log")
    node.stop()
    segment.write_bytes(content)
    node.start()
    wait_for(lambda: node.try_cli("read", "orders").stdout.split() == ORDERS, "all messages")
    assert lost(node) == 0


@pytest.mark.parametrize("is_first_run", [False, True])
def test_a_single_node_starts_after_its_live_wal_was_given_up(start_node: Callable[..., Node], is_first_run: bool) -> None:
    node = start_node()
    node.create_topic("orders", 1)
    if not is_first_run:
        node.stop()
        node.start()
    node.cli("produce", "orders", stdin="\n".join(ORDERS))
    node.kill()
    newest_with_orders(node.data / "db").unlink()
    options, node.options = node.options, [*node.options, "--accept-data-loss"]
    node.start()
    wait_for(lambda: lost(node) == len(ORDERS), "the loss")
    node.stop()
    node.options = options
    node.start()
    node.cli("produce", "orders", stdin="order-later")
    assert consume(node, 1) == ["order-later"]


@pytest.mark.parametrize("has_mirror", [False, True])
def test_an_unreadable_raft_store_does_not_cost_a_node_its_identity(start_node: Callable[..., Node], has_mirror: bool) -> None:
    node = start_node()
    node.create_topic("orders", 1)
    node.cli("produce", "orders", stdin="\n".join(ORDERS))
    node.kill()
    newest_with_orders(node.data / "db").unlink()
    file = node.data / "raft/FORMAT"
    content = file.read_bytes()
    file.write_bytes(b"")
    if has_mirror:
        node.options = [*node.options, "--accept-data-loss"]
    else:
        (node.data / "copy/raft/FORMAT").write_bytes(b"")
        defaults = [word for option in node.defaults.items() for word in option]
        failed = run_server("--data-dir", node.data, *defaults, "--accept-data-loss")
        assert failed.returncode != 0
        assert str(file) in failed.stderr
        assert str(file) in run_server("metadata", "force-recover", "--data-dir", node.data).stderr
        file.write_bytes(content)
    node.start()
    wait_for(lambda: lost(node) == len(ORDERS), "the loss")


def test_backups_that_wait_for_a_segment_do_not_fill_the_store(start_node: Callable[..., Node], tmp_path: Path) -> None:
    node, store = start_node(), Store(tmp_path)
    node.create_topic("orders", 1)
    fill(node, "orders", 14)
    node.stop()
    node.start()
    node.cli("produce", "orders", stdin="\n".join(ORDERS))
    node.stop()
    newest_with_orders(node.data / "segments").unlink()
    node.options = [*node.options, *store.options, *SMALL_CHUNKS]
    node.start()
    for _ in range(2):
        assert node.try_cli("backup", "create").returncode != 0
    assert store.objects("chunks") == []
