"""Encrypted connections, users and tokens, against a server that wants all of them."""

import asyncio
import base64
import json
import subprocess
import time

import pytest
from conftest import Server, condition, coroutine
from harness.process import CLI, SERVER

import andyx


@pytest.fixture(scope="module")
def certificates(tmp_path_factory):
    directory = tmp_path_factory.mktemp("certificates")
    subprocess.run([SERVER, "certs", directory], check=True, capture_output=True)
    subprocess.run([SERVER, "certs", directory, "--user", "carol"], check=True, capture_output=True)
    return directory


@pytest.fixture(scope="module")
def secure(tmp_path_factory, certificates):
    flags = ["--require-tls", "--require-auth", "--tls-ca", certificates / "ca.pem"]
    flags += ["--tls-cert", certificates / "node.pem", "--tls-key", certificates / "node.key"]
    made = Server(tmp_path_factory.mktemp("secure"), *flags)
    yield made
    made.close()


def connect(server, certificates, **options):
    tls = andyx.Tls(ca_file=str(certificates / "ca.pem"))
    return andyx.connect(f"localhost:{server.port}", **{"tls": tls, **options})


@coroutine
async def test_who_may_do_what(secure, certificates):
    # The owner of the socket may do everything.
    async with andyx.connect(str(secure.directory / "data/admin.sock")) as owner:
        users = owner.admin.users
        await owner.admin.create_topic("orders")
        path = "default/default/default/orders"
        change = await users.create("alice", "secret", grants=[andyx.Grant(path, produce=True)])
        assert change.user.grants == (andyx.Grant(path, produce=True),)
        with pytest.raises(andyx.AlreadyExists):
            await users.create("alice", "other")
        token, _ = await users.create_token(andyx.Grant(path, consume=True), description="t")
        assert [one.name for one in await users.list_tokens()] == [token.split(":")[0]]

        async with connect(secure, certificates, user="alice", password="secret") as client:
            async with client.producer("orders") as producer:
                await producer.send(b"1")
            with pytest.raises(andyx.Unauthorized):
                await client.subscribe("orders", "s")
        async with connect(secure, certificates, token=token) as client:
            async with client.subscribe("orders", "s", start="earliest") as consumer:
                assert (await consumer.receive(5_000)).payload == b"1"
            with pytest.raises(andyx.Unauthorized):
                await client.producer("orders")

        await users.alter("alice", password="new", quotas={"quota-requests": "1000"})
        with pytest.raises(andyx.Unauthorized):
            await connect(secure, certificates, user="alice", password="secret")
        async with connect(secure, certificates, user="alice", password="new"):
            (alice,) = await users.list()
            assert alice.quotas == {"quota-requests": "1000"} and alice.has_secret
        watches = andyx.Grant(path, monitor=True)
        assert (await users.alter("alice", grants=[watches])).user.grants == (watches,)
        await users.remove("alice")
        assert await users.list() == []


def signed_token(directory, claims):
    """A JSON Web Token as an identity provider makes it, by openssl."""

    def text(data):
        return base64.urlsafe_b64encode(data).rstrip(b"=")

    head = text(json.dumps({"alg": "RS256", "typ": "JWT", "kid": "1"}).encode())
    signed = head + b"." + text(json.dumps(claims).encode())
    command = ["openssl", "dgst", "-sha256", "-sign", directory / "idp.key"]
    signature = subprocess.run(command, input=signed, check=True, capture_output=True).stdout
    return (signed + b"." + text(signature)).decode()


def make_identity_provider(directory):
    """Its key, and the public part as the server reads it."""
    key = directory / "idp.key"
    subprocess.run(["openssl", "genrsa", "-out", key, "2048"], check=True, capture_output=True)
    command = ["openssl", "rsa", "-in", key, "-noout", "-modulus"]
    told = subprocess.run(command, check=True, capture_output=True, text=True).stdout
    modulus = base64.urlsafe_b64encode(bytes.fromhex(told.strip().split("=")[1])).rstrip(b"=")
    known = {"kty": "RSA", "alg": "RS256", "kid": "1", "use": "sig", "e": "AQAB"}
    (directory / "keys").write_text(json.dumps({"keys": [{**known, "n": modulus.decode()}]}))


@coroutine
async def test_tokens_of_an_identity_provider_are_sent_and_renewed_from_their_file(tmp_path):
    make_identity_provider(tmp_path)
    flags = ["--jwt-keys", tmp_path / "keys", "--jwt-issuer", "i"]
    server = Server(tmp_path, "--require-auth", *flags)
    file = tmp_path / "token"

    def write_token(seconds):
        expires = int(time.time()) + seconds
        claims = {"sub": "ann", "iss": "i", "exp": expires}
        file.write_text(signed_token(tmp_path, claims))
        return expires

    try:
        async with andyx.connect(str(tmp_path / "data/admin.sock")) as owner:
            await owner.admin.users.create("ann", grants=[andyx.Grant("*", administer=True)])
        write_token(-100)
        with pytest.raises(andyx.Unauthorized):
            await andyx.connect(server.address, token_file=str(file))
        first_expires = write_token(-56) + 60  # the server allows 60 s for clock skew
        async with andyx.connect(server.address, token_file=str(file)) as client:
            write_token(1_000)
            async with client.producer("t") as producer:
                connection = client._cluster._control
                await condition(lambda: time.time() > first_expires + 0.5)
                await producer.send(b"1")
                assert client._cluster._control is connection and connection.up
    finally:
        server.close()


@coroutine
async def test_clients_continue_when_their_token_file_is_renewed_late(tmp_path):
    """andyx-cli represents the C++ client."""
    make_identity_provider(tmp_path)
    flags = ["--jwt-keys", tmp_path / "keys", "--jwt-issuer", "i"]
    server = Server(tmp_path, "--require-auth", *flags)
    file, admin = tmp_path / "token", str(tmp_path / "data/admin.sock")

    def write_token(seconds):
        claims = {"sub": "ann", "iss": "i", "exp": int(time.time()) + seconds}
        (tmp_path / "next").write_text(signed_token(tmp_path, claims))
        (tmp_path / "next").replace(file)

    cli = None
    try:
        async with andyx.connect(admin) as owner:
            await owner.admin.users.create("ann", grants=[andyx.Grant("*", administer=True)])
        write_token(1_000)
        async with andyx.connect(server.address, token_file=str(file)) as client:
            async with client.producer("t") as producer:
                await producer.send(b"before")
                consume = "consume", "t", "-s", "cli", "--from", "earliest", "--count", "2"
                cli = await asyncio.create_subprocess_exec(
                    CLI, "--server", server.address, "--token-file", file, *consume, stdout=-1
                )
                assert await cli.stdout.readline() == b"before\n"
                consumer = await client.subscribe("t", "python", start="latest")
                write_token(-100)
                server.stop()
                server.start()
                sent = asyncio.ensure_future(producer.send(b"after"))
                links = client._cluster._links.values()
                await condition(lambda: any("expired" in str(each.failure) for each in links))
                # Both clients must outlast several rejections.
                assert not (await asyncio.wait([sent], timeout=3))[0]
                write_token(1_000)
                await sent
                assert (await consumer.receive()).payload == b"after"
                await consumer.close()
                assert await cli.stdout.read() == b"after\n"
                assert await cli.wait() == 0
    finally:
        if cli is not None and cli.returncode is None:
            cli.kill()
            await cli.wait()
        server.close()


@coroutine
async def test_a_connection_that_is_not_as_it_should_be_is_refused(secure, server, certificates):
    with pytest.raises(andyx.Unauthorized, match="not_encrypted"):
        await andyx.connect(secure.address)
    with pytest.raises(andyx.Unauthorized, match=r"not_encrypted.*certificate"):
        await andyx.connect(f"localhost:{secure.port}", tls=True)
    with pytest.raises(andyx.Unauthorized, match="not_encrypted"):
        await connect(server, certificates)
    with pytest.raises(andyx.Unauthorized):
        async with connect(secure, certificates) as client:  # nobody
            await client.admin.list_topics()
    with pytest.raises(andyx.Error, match="bad_argument"):
        await andyx.connect(tls=andyx.Tls(ca_file="/does/not/exist"))


@coroutine
async def test_a_whole_token_response_is_not_sent_as_a_token(server: Server) -> None:
    with pytest.raises(andyx.Error, match="bad_argument"):
        await andyx.connect(server.address, token='{"access_token":"a.b.c"}')
