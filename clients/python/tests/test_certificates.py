"""Renewed certificates, intermediate CAs and interrupted handshakes, against a real server."""

import asyncio
import shutil
import socket
import ssl
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from conftest import Server, coroutine

import andyx
from andyx.connection import Connection

CA = ("basicConstraints=critical,CA:TRUE", "keyUsage=critical,keyCertSign")
LEAF = ("subjectAltName=IP:127.0.0.1",)

Start = Callable[[str], Server]


def issue(name: str, issuer: str, extensions: tuple[str, ...], key_type: str = "ec") -> None:
    """Creates NAME.pem and NAME.key in the working directory."""
    command = ["openssl", "req", "-x509", "-config", "/dev/null", "-nodes", "-days", "90"]
    command += ["-subj", f"/CN={name}", "-out", f"{name}.pem", "-keyout", f"{name}.key"]
    command += ["-newkey", key_type]
    if key_type == "ec":
        command += ["-pkeyopt", "ec_paramgen_curve:P-256"]
    if issuer:
        command += ["-CA", f"{issuer}.pem", "-CAkey", f"{issuer}.key"]
    for extension in extensions:
        command += ["-addext", extension]
    subprocess.run(command, check=True, capture_output=True)


def flags(ca: str) -> tuple[str, ...]:
    """Returns the options of a server that uses only this CA, and requires client certificates."""
    issue("node", ca, LEAF)
    return ("--tls-cert", "node.pem", "--tls-key", "node.key", "--tls-client-ca", f"{ca}.pem")


@pytest.fixture
def start(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Start]:
    """Creates the CA "root", and returns a function that starts a server for a CA."""
    monkeypatch.chdir(tmp_path)
    issue("root", "", CA)
    servers: list[Server] = []

    def start_server(ca: str) -> Server:
        servers.append(Server(tmp_path, *flags(ca)))
        return servers[-1]

    yield start_server
    for server in servers:
        server.close()


async def restart(server: Server, client: andyx.Client, ca: str) -> None:
    """Restarts the server for a CA, and waits until the client has reconnected."""
    server.kill()
    server.options = list(flags(ca))
    await asyncio.to_thread(server.start)
    await client.admin.list_topics()


@pytest.mark.parametrize("key_type", ["ec", "rsa"])
@coroutine
async def test_renewed_files_are_used_as_soon_as_they_match(
    start: Start, caplog: pytest.LogCaptureFixture, key_type: str
) -> None:
    issue("next-root", "", CA)
    issue("client", "root", LEAF)
    issue("renewed", "next-root", LEAF, key_type)
    shutil.copy("root.pem", "ca.pem")
    server = start("root")
    tls = andyx.Tls("ca.pem", "client.pem", "client.key")
    async with andyx.connect(server.address, tls=tls) as client:
        shutil.copy("renewed.key", "client.key")
        await restart(server, client, "root")
        await restart(server, client, "root")
        codes = [getattr(record, "code", "") for record in caplog.records]
        assert codes.count("tls_reload_failed") == 1

        shutil.move("client.pem", "previous.pem")
        await restart(server, client, "root")

        shutil.copy("renewed.pem", "client.pem")
        shutil.copy("next-root.pem", "ca.pem")
        await restart(server, client, "next-root")


@coroutine
async def test_a_renewed_key_with_a_passphrase_causes_no_prompt(
    start: Start, caplog: pytest.LogCaptureFixture, capfd: pytest.CaptureFixture[str]
) -> None:
    issue("client", "root", LEAF)
    server = start("root")
    tls = andyx.Tls("root.pem", "client.pem", "client.key")
    async with andyx.connect(server.address, tls=tls) as client:
        encrypt = ["openssl", "pkey", "-in", "client.key", "-aes128", "-passout", "pass:secret"]
        await asyncio.to_thread(subprocess.run, [*encrypt, "-out", "renewed.key"], check=True)
        shutil.move("renewed.key", "client.key")
        await restart(server, client, "root")
    assert "tls_reload_failed" in [getattr(record, "code", "") for record in caplog.records]
    assert "pass phrase" not in capfd.readouterr().err


@coroutine
async def test_a_rejected_client_recovers_when_its_files_are_renewed(start: Start) -> None:
    issue("next-root", "", CA)
    issue("client", "root", LEAF)
    shutil.copy("root.pem", "ca.pem")
    server = start("root")
    tls = andyx.Tls("ca.pem", "client.pem", "client.key")
    async with (
        andyx.connect(server.address, tls=tls, request_timeout_ms=5_000) as client,
        client.producer("orders") as producer,
    ):
        with pytest.raises(andyx.Error):
            await restart(server, client, "next-root")
        issue("client", "next-root", LEAF)
        shutil.copy("next-root.pem", "ca.pem")
        await producer.send(b"1")


@coroutine
async def test_an_intermediate_ca_is_a_trust_anchor(start: Start) -> None:
    issue("issuing", "root", CA)
    issue("sibling", "root", CA)
    issue("client", "issuing", LEAF)
    address = start("issuing").address
    async with andyx.connect(address, tls=andyx.Tls("issuing.pem", "client.pem", "client.key")):
        pass
    with pytest.raises(andyx.Unauthorized, match="not_encrypted"):
        await andyx.connect(address, tls=andyx.Tls("sibling.pem", "client.pem", "client.key"))


@coroutine
async def test_a_missing_client_certificate_is_reported(start: Start) -> None:
    with pytest.raises(andyx.Unauthorized, match="not_encrypted"):
        await andyx.connect(start("root").address, tls=andyx.Tls("root.pem"))


@coroutine
async def test_a_rejection_that_arrives_before_the_first_request_is_reported(
    start: Start, monkeypatch: pytest.MonkeyPatch
) -> None:
    greet = Connection.greet

    async def greet_after_rejection(connection: Connection) -> None:
        await connection._gone
        await greet(connection)

    monkeypatch.setattr(Connection, "greet", greet_after_rejection)
    with pytest.raises(andyx.Unauthorized, match="not_encrypted"):
        await andyx.connect(start("root").address, tls=andyx.Tls("root.pem"))


@pytest.mark.parametrize("last_bytes", [b"", b"\x15\x03\x03\x00\x02\x01\x00"], ids=["eof", "alert"])
@coroutine
async def test_a_connection_that_closes_during_the_handshake_is_retried(last_bytes: bytes) -> None:
    attempts = 0

    async def close(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        nonlocal attempts
        attempts += 1
        await reader.read(65_536)
        writer.write(last_bytes)  # nothing, or the alert close_notify
        writer.close()

    async with await asyncio.start_server(close, "127.0.0.1", 0) as listener:
        address = f"127.0.0.1:{listener.sockets[0].getsockname()[1]}"
        with pytest.raises(andyx.Unavailable):
            await andyx.connect(address, tls=andyx.Tls(verify=False), connect_timeout_ms=2_000)
    assert attempts > 1


@coroutine
async def test_the_programs_own_context_is_not_modified(start: Start) -> None:
    issue("client", "root", LEAF)
    server = start("root")
    context = ssl.create_default_context(cafile="root.pem")
    context.load_cert_chain("client.pem", "client.key")
    context.set_alpn_protocols(["http/1.1"])
    async with andyx.connect(server.address, tls=context) as client:
        await client.admin.list_topics()
    # The server selects its own protocol if the context offers it.
    with (
        socket.create_connection(("127.0.0.1", server.port)) as plain,
        context.wrap_socket(plain, server_hostname="127.0.0.1") as encrypted,
    ):
        assert encrypted.selected_alpn_protocol() is None
