"""A busy TLS connection keeps OpenSSL's buffers for a moment. Freeing them must not lose a part of a record."""

import contextlib
import ssl
import struct
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

from security_test import tls_options
from support.nodes import Node
from support.packages import SERVER
from support.raw import Connection, record_batch
from support.records import fetch, produce_request, values_of

RECORD_BYTES = 5 + 16_384 + 17  # a full record of TLS 1.3, with its header, type and tag
STALL_S = 0.4  # longer than the buffers are kept


class StallingClient:
    """Encrypts in memory, so that it can stop sending at any byte."""

    def __init__(self, connection: Connection, authority: Path) -> None:
        self.socket, self.incoming, self.outgoing = connection.socket, ssl.MemoryBIO(), ssl.MemoryBIO()
        context = ssl.create_default_context(cafile=authority)
        self.tls = context.wrap_bio(self.incoming, self.outgoing, server_hostname="127.0.0.1")
        self.complete(self.tls.do_handshake)

    def complete(self, step: Callable[[], Any]) -> Any:
        while True:
            with contextlib.suppress(ssl.SSLWantReadError):
                return step()
            self.socket.sendall(self.outgoing.read())
            received = self.socket.recv(65_536)
            assert received, "the server has closed the connection"
            self.incoming.write(received)

    def request(self, frame: bytes, stall_at: int) -> None:
        self.socket.sendall(self.outgoing.read())
        self.tls.write(frame)
        encrypted = self.outgoing.read()
        self.socket.sendall(encrypted[:stall_at])
        time.sleep(STALL_S)
        self.socket.sendall(encrypted[stall_at:])
        response = self.complete(self.tls.read)
        assert struct.unpack_from(">i", response) == (len(response) - 4,)


def test_a_client_may_stall_anywhere_in_a_record(start_node: Callable[..., Node], tmp_path: Path) -> None:
    subprocess.run([SERVER, "certs", tmp_path], check=True, capture_output=True)
    node = start_node(*tls_options(tmp_path))
    node.create_topic("orders")
    stalls = [RECORD_BYTES + extra for extra in (-100, 0, 2, 5, 100)]
    values = [str(stall_at).encode() * 8_000 for stall_at in stalls]
    with node.connect() as connection:
        client = StallingClient(connection, tmp_path / "ca.pem")
        for stall_at, value in zip(stalls, values, strict=True):
            client.request(connection.encode(produce_request("orders", {0: record_batch([value])}), 9), stall_at)
    assert values_of(fetch(node, "orders")) == values
