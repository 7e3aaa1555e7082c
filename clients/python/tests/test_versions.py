"""A client and a server tell each other in the handshake which of them must be upgraded."""

import dataclasses
import socket
import time

import pytest
from conftest import connect, coroutine
from harness.node import Node

import andyx
from andyx import frames
from andyx.connection import Hello


def rejection_of_hello(node: Node, **fields: object) -> andyx.Error:
    deadline = time.monotonic() + 30
    while True:
        try:
            connection = socket.create_connection(("127.0.0.1", node.port), timeout=30)
            break
        except ConnectionRefusedError:
            assert time.monotonic() < deadline
            time.sleep(0.02)
    with connection, connection.makefile("rb") as received:
        connection.sendall(frames.write(1, "Hello", fields))
        reply = frames.Reply(received.read(int.from_bytes(received.read(4), "little")))
    assert reply.body == "ErrorReply"
    return frames.error_of(reply.table)


def check_client_must_upgrade(reason: andyx.Error) -> None:
    assert reason.code == "unsupported_version"
    assert not reason.retriable
    # Old clients do not show the server's remedy.
    assert "upgrade the client to version 0.7.0" in reason.message


@pytest.mark.parametrize("front_door", [False, True])
@pytest.mark.parametrize("version", [1, 2])
def test_a_client_of_an_old_protocol_is_told_to_upgrade(server, version, front_door):
    check_client_must_upgrade(
        rejection_of_hello(server, max_version=version, front_door=front_door)
    )


def test_a_node_that_is_starting_tells_an_old_client_to_upgrade(tmp_path):
    with socket.socket() as closed:  # The node waits for a second one at this address.
        closed.bind(("127.0.0.1", 0))
        node = Node(tmp_path)
        node.options = ["--join", f"{node.address},127.0.0.1:{closed.getsockname()[1]}"]
        try:
            node.launch()
            assert rejection_of_hello(node, max_version=3).code == "unreachable"
            check_client_must_upgrade(rejection_of_hello(node, max_version=2))
        finally:
            node.close()


def test_a_client_of_a_later_protocol_is_told_to_upgrade_the_server(server):
    reason = rejection_of_hello(server, min_version=4, max_version=4)
    assert (reason.code, reason.remedy) == ("unsupported_version", "Upgrade the server.")


@pytest.mark.parametrize("version", ["0.6.0", ""])
@coroutine
async def test_a_server_before_the_oldest_release_is_rejected_without_retries(
    server, monkeypatch, version
):
    read, hellos = frames.Reply.read, []

    def read_as_older(reply, kind):
        value = read(reply, kind)
        if kind is not Hello:
            return value
        hellos.append(value)
        return dataclasses.replace(value, server_version=version)

    monkeypatch.setattr(frames.Reply, "read", read_as_older)
    with pytest.raises(andyx.Error) as raised:
        await connect(server)
    assert raised.value.code == "unsupported_version"
    assert "Upgrade the server" in raised.value.remedy
    assert len(hellos) == 1
