"""Copies of data directories, as a snapshot of a volume would make them."""

import os
import shutil
import signal
import subprocess
import time
from pathlib import Path

from support.nodes import Node
from support.waiting import wait_for


def _copy(source: Path, target: Path) -> None:
    subprocess.run(["cp", "--archive", "--sparse=always", source, target], check=True)


def _is_paused(pid: int) -> bool:
    states = [stat.read_text().rpartition(")")[2].split()[0] for stat in Path(f"/proc/{pid}/task").glob("*/stat")]
    return set(states) == {"T"}


def await_pulses(node: Node, interval_s: float = 0.5) -> None:
    """Waits until a voter that has stopped before the call lags behind this one by more than a power cut could explain.

    The interval grows with --failure-timeout-ms. Every pulse rewrites the watermark, but so does a change of the metadata.
    """
    watermark = node.data / "raft" / "watermark"

    def await_write() -> None:
        before = watermark.read_bytes()
        wait_for(lambda: watermark.read_bytes() != before, "a pulse")

    for _ in range(3):
        time.sleep(interval_s)
        await_write()


def take_snapshot(node: Node) -> Path:
    """Copies the node's data directory. A running node is paused meanwhile."""
    snapshot = node.data.with_suffix(".snapshot")
    if not node.is_running():
        _copy(node.data, snapshot)
        return snapshot
    os.kill(node.pid, signal.SIGSTOP)
    try:
        wait_for(lambda: _is_paused(node.pid), "the node to pause", pause_s=0.005)
        _copy(node.data, snapshot)
    finally:
        os.kill(node.pid, signal.SIGCONT)
    return snapshot


def restore_snapshot(node: Node, snapshot: Path) -> None:
    assert not node.is_running()
    shutil.rmtree(node.data)
    _copy(snapshot, node.data)
