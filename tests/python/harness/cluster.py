"""Starts a cluster, and waits until a cluster has settled."""

import contextlib
import time
from pathlib import Path
from typing import Any

from harness.node import Node
from harness.process import PATIENCE_S, ServerFailed

# On a busy machine, the default can cause a failover that the test does not expect.
LONG_FAILURE_TIMEOUT = ("--failure-timeout-ms", "10000")


def settle(node: Node, size: int) -> None:
    """Waits for `size` nodes with equal metadata versions, all voters, all mains and full in-sync sets."""
    deadline = time.monotonic() + PATIENCE_S
    while True:
        status = node.poll_json("clusters", "cluster", "status")
        if status and _is_settled(status, size):
            return
        if time.monotonic() > deadline:
            raise ServerFailed(f"the cluster did not settle:\n{status or 'the node did not report a status'}")
        time.sleep(0.1)


def _is_settled(status: dict[str, Any], size: int) -> bool:
    alive = [node for node in status["nodes"] if node["alive"]]
    voters = 3 if sum("metadata" in node["roles"] for node in alive) >= 3 else 1
    return bool(
        status["status"] == "online"
        and [node["version"] for node in alive] == [status["version"]] * size
        and (len(status["voters"]) >= voters or not status["metadata_store"].startswith("Raft"))
        and status["without_main"] == status["under_replicated"] == 0
    )


class Cluster:
    """Three running nodes with the ids 1, 2 and 3. With `failover`, they keep the default failure timeout."""

    def __init__(self, directory: Path, *flags: str, failover: bool) -> None:
        self.nodes = [Node(directory / f"node-{each}", "--node-id", str(each), *flags) for each in (1, 2, 3)]
        self.addresses = [node.address for node in self.nodes]
        with contextlib.ExitStack() as launched:
            for node in self.nodes:
                node.options += ("--join", ",".join(self.addresses), *(() if failover else LONG_FAILURE_TIMEOUT))
                node.launch()
                launched.callback(node.close)
            for node in self.nodes:
                node.wait_until_ready()
            self._settle()
            self._launched = launched.pop_all()

    def kill(self, node: int) -> None:
        self.nodes[node - 1].kill()

    def start(self, node: int) -> None:
        """Starts the one node that was killed, and waits until it has caught up."""
        self.nodes[node - 1].start()
        self._settle()

    def close(self) -> None:
        self._launched.close()

    def _settle(self) -> None:
        settle(self.nodes[0], len(self.nodes))
