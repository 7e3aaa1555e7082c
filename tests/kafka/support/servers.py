"""Owns the nodes of a fixture."""

import contextlib
import shutil
from pathlib import Path

import pytest

from support.nodes import Cluster, Node
from support.packages import unpack_released

# Every node of a fixture that has not ended, with the length of its log when the current test began.
log_marks: dict[Node, int] = {}


class Servers:
    """Starts nodes, and ends them when its fixture ends. Keeps their files only if a test has failed meanwhile."""

    def __init__(self, directories: pytest.TempPathFactory, request: pytest.FixtureRequest) -> None:
        self._is_shared = request.scope != "function"
        self._markers = {marker.name for marker in request.node.iter_markers()}
        self._directories = directories
        self._session = request.session
        self._earlier_failures = request.session.testsfailed
        self._created: list[Path] = []
        self._nodes: list[Node] = []

    def new_node(self, *options: str | Path) -> Node:
        """Returns a node that has not been started."""
        node = Node(self._new_directory("node"), options)
        if self._is_shared:
            node.protection = "this node is shared with other tests; use start_node"
        self._adopt([node])
        return node

    def stored_node(self, release: str, archive: str, name: str, *options: str | Path) -> Node:
        """Returns a node that has not been started, whose data directory is `name` in an archive of a release."""
        node = self.new_node(*options)
        unpack_released(release, archive, node.directory)
        (node.directory / name).rename(node.data)
        return node

    def new_cluster(self, *options: str | Path, size: int = 3) -> Cluster:
        """Returns a cluster that has not been started, so that you can give each node its own options."""
        assert "cluster" in self._markers, "use the fixture cluster, start_cluster or new_cluster"
        failover = "failover" in self._markers
        cluster = Cluster(self._new_directory("cluster"), options, size, failover=failover)
        if not failover:
            for node in cluster:
                node.protection = "a test that ends or pauses a node of a cluster needs the marker failover"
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
        with contextlib.ExitStack() as closing:
            for node in self._nodes:
                closing.callback(node.close)
                del log_marks[node]
        if self._session.testsfailed == self._earlier_failures:
            for directory in self._created:
                shutil.rmtree(directory, ignore_errors=True)

    def _new_directory(self, name: str) -> Path:
        self._created.append(self._directories.mktemp(name))
        return self._created[-1]

    def _adopt(self, nodes: list[Node]) -> None:
        self._nodes += nodes
        log_marks.update(dict.fromkeys(nodes, 0))
