"""Owns the nodes of a fixture."""

from pathlib import Path

import pytest

from support.nodes import Cluster, Node

# Every node of a fixture that has not ended, with the length of its log when the current test began.
log_marks: dict[Node, int] = {}


class Servers:
    """Starts nodes, and kills them when its fixture ends."""

    def __init__(self, directories: pytest.TempPathFactory) -> None:
        self._directories = directories
        self._nodes: list[Node] = []

    def new_node(self, *options: str | Path) -> Node:
        """Returns a node that has not been started."""
        node = Node(self._directories.mktemp("node"), options)
        self._adopt([node])
        return node

    def new_cluster(self, *options: str | Path, size: int = 3) -> Cluster:
        """Returns a cluster that has not been started, so that you can give each node its own options."""
        cluster = Cluster(self._directories.mktemp("cluster"), options, size)
        self._adopt(cluster.nodes)
        return cluster

    def start_node(self, *options: str | Path) -> Node:
        node = self.new_node(*options)
        node.start()
        return node

    def start_cluster(self, *options: str | Path, size: int = 3) -> Cluster:
        cluster = self.new_cluster(*options, size=size)
        cluster.start()
        return cluster

    def close(self) -> None:
        for node in self._nodes:
            node.kill()
            del log_marks[node]

    def _adopt(self, nodes: list[Node]) -> None:
        self._nodes += nodes
        log_marks.update(dict.fromkeys(nodes, 0))
