"""The messages of a missing segment wait for the file, for another replica, or for the operator."""

from collections.abc import Callable
from pathlib import Path

import pytest

from support.nodes import Node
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
