"""After an upgrade has become final, the server of the last release refuses the data directory before it changes anything."""

import hashlib
import time
from collections.abc import Callable
from pathlib import Path

import pytest
from confluent_kafka import Producer

from support.backups import read
from support.nodes import Node, run_program
from support.packages import SERVER, released_program
from support.servers import Servers
from support.waiting import PATIENCE_S, wait_for

HELD_FORMAT, FINAL_FORMAT = 8, 9


def contents_of(directory: Path) -> dict[Path, bytes]:
    """Leaves out the file that only reserves space, whose size depends on the options."""
    files = [path for path in directory.rglob("*") if path.is_file() and path.name != "reserve"]
    return {path: hashlib.sha256(path.read_bytes()).digest() for path in files}


@pytest.fixture(scope="module")
def released(tmp_path_factory: pytest.TempPathFactory) -> Path:
    return released_program("andyx-server", tmp_path_factory.mktemp("released"))


def await_format(node: Node, version: int) -> None:
    wait_for(lambda: (node.data / "FORMAT").read_text().startswith(f"andyx storage format {version}\n"), f"format {version}")


@pytest.mark.parametrize("end", [Node.stop, Node.kill], ids=["stopped", "killed"])
def test_the_released_server_changes_no_byte(start_node: Callable[..., Node], released: Path, end: Callable[[Node], None]) -> None:
    node = start_node()
    node.create_topic("jobs", 4)
    producer = Producer({"bootstrap.servers": node.kafka})
    for number in range(40):
        producer.produce("jobs", str(number), partition=number % 4, headers={"andyx-deliver-at": str(int(time.time() + 3_600) * 1_000)})
        assert producer.flush(PATIENCE_S) == 0
    await_format(node, FINAL_FORMAT)
    end(node)
    before = contents_of(node.data)
    listeners = [word for option in ("--listen", "--http-listen", "--peer-listen") for word in (option, node.defaults[option])]
    result = run_program(released, "--data-dir", node.data, *listeners)
    assert (result.returncode != 0, "data_dir_version" in result.stdout + result.stderr) == (True, True), result
    assert contents_of(node.data) == before
    node.start()
    assert sorted(map(int, read(node, "jobs"))) == list(range(40))


def test_an_idle_node_gets_the_format_when_its_upgrade_is_finished(servers: Servers, released: Path) -> None:
    node = servers.new_node()
    node.program = released
    node.start()
    node.stop()
    node.program, node.options = SERVER, ["--hold-upgrade"]
    node.start()
    await_format(node, HELD_FORMAT)
    node.cli("cluster", "upgrade", "finish")
    await_format(node, FINAL_FORMAT)
