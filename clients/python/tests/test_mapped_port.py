"""A node that listens on 0.0.0.0 behind a mapped port, as in a container."""

import pathlib
import socket

from conftest import Server, connect, coroutine


@coroutine
async def test_a_wildcard_address_is_replaced_with_the_one_that_works(
    tmp_path: pathlib.Path,
) -> None:
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        server = Server(tmp_path, "--advertise", f"0.0.0.0:{closed.getsockname()[1]}")
        try:
            async with connect(server) as client, client.producer("orders") as producer:
                assert (await producer.send(b"one")).offset == 0
        finally:
            server.close()
