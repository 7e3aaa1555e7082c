"""Uploads wait for a store that throttles, and keep their progress if it rejects a write."""

import http.client
import http.server
import itertools
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from harness.ports import HOST

from support.backups import SMALL_CHUNKS, TIERED, back_up, evict, fill, read
from support.minio import Minio
from support.nodes import Node

StartNode = Callable[..., Node]
ERROR_CODES = {403: "AccessDenied", 503: "SlowDown"}


class Gate(http.server.ThreadingHTTPServer):
    """Forwards requests to MinIO, unless `rule(method, key)` returns the status with which to reject them."""

    request_queue_size = 64

    def __init__(self, minio: Minio) -> None:
        super().__init__((HOST, 0), Forwarder)
        self.target = minio.endpoint.removeprefix("http://")
        self.options = [f"http://{HOST}:{self.server_port}" if word == minio.endpoint else word for word in minio.options]
        self.rule: Callable[[str, str], int | None] = lambda _method, _key: None
        self.written: list[str] = []
        self.lock = threading.Lock()

    def chunk_ends(self) -> list[str]:
        """Returns the partition and the end offset of each chunk that was accepted."""
        return [key.split("-")[0] for key in self.written if key.startswith("chunks/")]


class Forwarder(http.server.BaseHTTPRequestHandler):
    protocol_version, disable_nagle_algorithm = "HTTP/1.1", True
    server: Gate

    def forward(self) -> None:
        body = self.rfile.read(int(self.headers.get("content-length", 0)))
        key = self.path.partition("/cluster/")[2]
        with self.server.lock:
            status = self.server.rule(self.command, key)
            if not status and self.command == "PUT":
                self.server.written.append(key)
        if status:
            headers, content = {}, f"<Error><Code>{ERROR_CODES[status]}</Code></Error>".encode()
        else:
            connection = http.client.HTTPConnection(self.server.target)
            connection.request(self.command, self.path, body, dict(self.headers))
            response = connection.getresponse()
            status, content = response.status, response.read()
            headers = {name: value for name, value in response.getheaders() if name == "Content-Range"}
            connection.close()
        self.send_response(status)
        for name, value in {**headers, "Content-Length": str(len(content))}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(content)

    do_GET = do_PUT = do_DELETE = forward  # noqa: N815

    def log_message(self, *_: object) -> None:
        pass


@pytest.fixture
def gate(tmp_path: Path) -> Iterator[Gate]:
    with Minio(tmp_path / "minio") as minio, Gate(minio) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield server
        server.shutdown()


@pytest.fixture
def source(start_node: StartNode, gate: Gate) -> Node:
    node = start_node(*gate.options, *SMALL_CHUNKS, "--backup-interval-ms", "1h")
    node.create_topic("t")
    back_up(node)
    return node


def restored(node: Node, topic: str, backup: str) -> list[str]:
    node.cli("backup", "restore-topic", topic, "--as", f"{topic}-{backup}", "--backup", backup)
    return read(node, f"{topic}-{backup}")


def test_a_throttled_backup_completes_and_writes_nothing_twice(source: Node, gate: Gate) -> None:
    values = fill(source, "t", 100)
    accepted, closed_until = itertools.count(1), 0.0

    def throttle(method: str, key: str) -> int | None:
        nonlocal closed_until
        if method != "PUT" or not key.startswith(("chunks/", "indexes/", "bundles/")):
            return None
        if time.monotonic() < closed_until:
            return 503
        if next(accepted) % 20 == 0:
            closed_until = time.monotonic() + 4  # longer than a plain request is repeated
        return None

    gate.rule = throttle
    backup = back_up(source)
    assert len(set(gate.chunk_ends())) == len(gate.chunk_ends()) > 15
    assert restored(source, "t", backup) == values


def test_rejected_bundles_do_not_discard_the_chunks(source: Node, gate: Gate) -> None:
    source.cli("subscription", "create", "t", "s", "--from", "earliest")
    values = fill(source, "t", 2, "early")
    source.cli("consume", "t", "-s", "s", "-n", "1")
    back_up(source)
    values += fill(source, "t", 50)
    source.cli("consume", "t", "-s", "s", "-n", "1")
    gate.rule = lambda method, key: 403 if method == "PUT" and key.startswith("bundles/") else None
    assert source.try_cli("backup", "create").returncode != 0
    uploaded = source.partitions("t")[0]["uploaded_offset"]
    assert uploaded > 40
    gate.rule = lambda _method, _key: None
    backup = back_up(source)
    assert len(set(gate.chunk_ends())) == len(gate.chunk_ends())
    assert restored(source, "t", backup) == values
    assert restored(source, "t", str(int(backup) - 1)) == values[:uploaded]


def test_a_rejected_chunk_does_not_discard_those_before_it(source: Node, gate: Gate) -> None:
    values = fill(source, "t", 100)

    def reject_later_chunks(method: str, key: str) -> int | None:
        is_later = method == "PUT" and key.startswith("chunks/") and int(key.split("/")[2].split("-")[0]) > 90
        return 403 if is_later else None

    gate.rule = reject_later_chunks
    assert source.try_cli("backup", "create").returncode != 0
    assert 80 < source.partitions("t")[0]["uploaded_offset"] <= 90
    gate.rule = lambda _method, _key: None
    backup = back_up(source)
    assert len(set(gate.chunk_ends())) == len(gate.chunk_ends())
    assert restored(source, "t", backup) == values


def test_messages_stay_on_the_disk_while_their_chunks_cannot_be_read(source: Node, gate: Gate) -> None:
    values = fill(source, "t", 30)
    source.cli("topic", "settings", "t", *TIERED)
    gate.rule = lambda method, key: 403 if method == "GET" and key.startswith("chunks/") else None
    assert source.try_cli("backup", "create").returncode != 0
    assert [source.partitions("t")[0][key] for key in ("local_start_offset", "uploaded_offset")] == [0, 30]
    gate.rule = lambda _method, _key: None
    evict(source, "t")
    assert read(source, "t") == values
