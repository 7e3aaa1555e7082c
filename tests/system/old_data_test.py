"""A node does not end an upgrade that the last release holds at an older level. tests/released has the other refusals."""

from pathlib import Path

import pytest

from support.nodes import Node, run_program
from support.packages import SERVER, released_program
from support.servers import Servers

RELEASE_AT_LEVEL_4, HOLD = "79562cb5", "--hold-upgrade"


@pytest.fixture(scope="module")
def released(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return released_program("andyx-server", tmp_path_factory.mktemp("released"))


def check_refuses(node: Node, *options: str) -> None:
    listeners = [word for option in node.defaults.items() for word in option]
    result = run_program(SERVER, "--data-dir", node.data, *listeners, *options)
    assert result.returncode == 1, result
    assert "unsupported_version" in result.stderr
    assert "cluster upgrade finish" in result.stderr


def test_a_new_node_joins_only_after_the_older_upgrade_is_finished(servers: Servers, released: Path) -> None:
    held = servers.stored_node(RELEASE_AT_LEVEL_4, "data", "one", HOLD)
    held.program = released
    held.start()
    new = servers.new_node("--node-id", "2", "--join", held.address)
    check_refuses(new, *new.options)
    assert not new.data.exists()
    assert len(held.cli_json("cluster", "status")["nodes"]) == 1

    held.cli("cluster", "upgrade", "finish")
    new.start()
    assert new.cli_json("cluster", "status")["feature_level"] == 5


def test_a_command_that_has_raised_the_format_does_not_end_the_hold(servers: Servers, released: Path) -> None:
    node = servers.stored_node(RELEASE_AT_LEVEL_4, "data", "one", HOLD)
    assert "data_loss" in run_program(SERVER, "metadata", "force-recover", "--data-dir", node.data).stderr
    check_refuses(node, HOLD)
    node.program = released
    node.start()
    assert node.cli_json("cluster", "status")["feature_level"] == 4
