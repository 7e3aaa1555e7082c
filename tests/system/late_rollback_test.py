"""After an upgrade has become final, every released server refuses the data directory before it changes anything."""

import hashlib
import time
from collections.abc import Callable
from pathlib import Path

import pytest
from confluent_kafka import Producer

from support.backups import read
from support.nodes import Node, run_program
from support.packages import REPOSITORY, released_program
from support.waiting import PATIENCE_S, wait_for

# The server of the first release is not available.
RELEASES = sorted(path.parent.name for path in (REPOSITORY / "tests/released").glob("*/client.py"))


def contents_of(directory: Path) -> dict[Path, bytes]:
    """Leaves out the file that only reserves space, whose size depends on the options."""
    files = [path for path in directory.rglob("*") if path.is_file() and path.name != "reserve"]
    return {path: hashlib.sha256(path.read_bytes()).digest() for path in files}


@pytest.fixture(scope="module")
def released_servers(tmp_path_factory: pytest.TempPathFactory) -> list[Path]:
    return [released_program(release, "andyx-server", tmp_path_factory.mktemp(release)) for release in RELEASES]


@pytest.mark.parametrize("end", [Node.stop, Node.kill], ids=["stopped", "killed"])
def test_an_older_server_changes_no_byte(start_node: Callable[..., Node], released_servers: list[Path], end: Callable[[Node], None]) -> None:
    node = start_node()
    node.create_topic("jobs", 4)
    producer = Producer({"bootstrap.servers": node.kafka})
    for number in range(40):
        producer.produce("jobs", str(number), partition=number % 4, headers={"andyx-deliver-at": str(int(time.time() + 3_600) * 1_000)})
        assert producer.flush(PATIENCE_S) == 0
    end(node)
    before = contents_of(node.data)
    assert len(released_servers) >= 5
    for server in released_servers:
        listeners = [word for option in ("--listen", "--http-listen", "--peer-listen") for word in (option, node.defaults[option])]
        result = run_program(server, "--data-dir", node.data, *listeners)
        assert (result.returncode != 0, "data_dir_version" in result.stdout + result.stderr) == (True, True), (server, result)
        assert contents_of(node.data) == before, server
    node.start()
    assert sorted(map(int, read(node, "jobs"))) == list(range(40))


def test_an_idle_node_gets_the_format_when_its_upgrade_is_finished(start_node: Callable[..., Node], tmp_path: Path) -> None:
    node = start_node()
    node.stop()  # A new directory gets the newest format only a moment after the start.
    newest, current = (node.data / "FORMAT").read_text(), node.program
    node.data, node.program = tmp_path / "data", released_program("79562cb5", "andyx-server", tmp_path)
    node.start()
    node.stop()
    node.program, node.options = current, ["--hold-upgrade"]
    node.start()
    assert (node.data / "FORMAT").read_text().startswith("andyx storage format 7\n")
    node.cli("cluster", "upgrade", "finish")
    wait_for(lambda: (node.data / "FORMAT").read_text() == newest, "the newest format")
