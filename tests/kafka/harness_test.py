"""The harness notices crashes, and keeps tests from disturbing each other."""

import signal
from collections.abc import Callable
from pathlib import Path

import pytest
from harness.ports import free_port
from harness.process import ServerFailed, ServerProcess

from support.clients import Record
from support.ledger import Ledger, key_of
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


@pytest.mark.parametrize("has_failed", [False, True])
def test_data_is_kept_only_after_a_failure(
    tmp_path_factory: pytest.TempPathFactory, request: pytest.FixtureRequest, has_failed: bool
) -> None:
    servers = Servers(tmp_path_factory, request)
    directory = servers.new_node().data.parent
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(request.session, "testsfailed", request.session.testsfailed + has_failed)
        servers.close()
    assert directory.exists() == has_failed


@pytest.mark.parametrize(("offset", "problem"), [(0, "reread"), (1, "duplicates in the log")])
def test_the_ledger_shows_repeated_records(offset: int, problem: str) -> None:
    ledger = Ledger()
    ledger.sent = 1
    with pytest.raises(AssertionError, match=f"{problem}.*offset={offset}"):
        ledger.check([], [Record(0, 0, key_of(0), "0"), Record(0, offset, key_of(0), "0")])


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
