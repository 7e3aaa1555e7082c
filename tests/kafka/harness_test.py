"""The harness notices crashes, and keeps tests from disturbing each other."""

import signal
from collections.abc import Callable
from pathlib import Path

import pytest
from harness.ports import free_port
from harness.process import ServerFailed, ServerProcess

from support.nodes import Node
from support.servers import Servers


def test_a_shared_node_cannot_be_ended(node: Node) -> None:
    for end in (node.kill, node.stop, node.restart):
        with pytest.raises(AssertionError, match="shared"):
            end()
    assert node.is_running()


def test_a_cluster_cannot_avoid_its_marker(servers: Servers) -> None:
    with pytest.raises(AssertionError, match="fixture"):
        servers.new_cluster()


def test_a_restart_does_not_hide_a_crash(start_node: Callable[..., Node]) -> None:
    node = start_node()
    assert node.process
    node.process.send_signal(signal.SIGKILL)
    node.process.wait()
    with pytest.raises(ServerFailed, match="unexpectedly"):
        node.restart()


def test_a_sanitized_server_must_shut_down_cleanly(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("ANDYX_SANITIZED", "1")
    script = "trap 'exit 23' TERM; echo 'andyx-server ready on nothing'; while sleep 0.05; do :; done"
    process = ServerProcess(["sh", "-c", script], tmp_path / "log")
    process.wait_until_ready()
    with pytest.raises(ServerFailed, match="status 23"):
        process.close()


def test_a_reserved_port_is_not_given_out_again(monkeypatch: pytest.MonkeyPatch) -> None:
    port = free_port()
    monkeypatch.setenv("ANDYX_TEST_PORTS", f"{port}-{port}")
    with pytest.raises(AssertionError, match="no free port"):
        free_port()
