"""Which servers a client talks to, while they come and go."""

import asyncio
import functools
import os
import signal
import socket
from types import SimpleNamespace

import pytest
from conftest import condition, connect, coroutine

import andyx


@coroutine
async def test_a_client_waits_for_its_cluster_where_another_one_has_the_address(
    own_server, topic, tmp_path
):
    options = {"backoff_max_ms": 50, "request_timeout_ms": 1_000}
    async with connect(own_server, **options) as client:
        producer = await client.producer(topic, delivery_timeout_ms=500)
        await producer.send(b"0")
        consumer = await client.subscribe(topic, "s", start="earliest", answer_timeout_ms=200)
        first = await consumer.receive()
        ours = own_server.data
        await asyncio.to_thread(own_server.replace, tmp_path / "other")
        for _ in range(2):
            with pytest.raises(andyx.NotStored, match=r"timed_out: .*wrong_cluster"):
                await producer.send(b"lost")
        consumer.acknowledge(first)
        with pytest.raises(andyx.Unavailable, match=r"timed_out: .*wrong_cluster"):
            await consumer.flush_answers()
        await asyncio.to_thread(own_server.replace, ours)

        async def send():
            while True:
                try:
                    return await producer.send(b"1")
                except andyx.NotStored:
                    pass

        assert (await send()).offset == 1
        while (message := await consumer.receive(10_000)).offset == 0:
            consumer.acknowledge(message)
        assert message.payload == b"1"
        consumer.acknowledge(message)
        await consumer.close()
        await producer.close()


@coroutine
async def test_other_addresses_are_tried_where_another_cluster_has_the_first(
    own_server, topic, tmp_path
):
    moved = type(own_server)(tmp_path / "second")
    moved.kill()  # only its port is wanted
    addresses = [own_server.address, moved.address]
    async with andyx.connect(addresses, backoff_max_ms=50) as client:
        async with client.producer(topic) as producer:
            await producer.send(b"0")
            ours = own_server.data
            await asyncio.to_thread(own_server.replace, tmp_path / "other")
            moved.data = ours
            await asyncio.to_thread(moved.start)
            assert (await producer.send(b"1")).offset == 1
            await condition(lambda: producer.stats.messages_acked == 2)
    moved.close()


async def cluster_id_of(server) -> str:
    async with connect(server) as client:
        return (await client.admin.node_status()).cluster_id


@coroutine
async def test_addresses_of_different_clusters_are_rejected(server, own_server):
    addresses = [server.address, own_server.address]
    with pytest.raises(andyx.Error) as raised:
        await andyx.connect(addresses, doubt_ms=60_000, connect_timeout_ms=60_000)
    assert raised.value.code == "wrong_cluster"
    for named in (*addresses, await cluster_id_of(server), await cluster_id_of(own_server)):
        assert named in raised.value.message


@coroutine
async def test_a_pinned_client_skips_another_cluster_with_a_warning(server, own_server, caplog):
    ours = await cluster_id_of(server)
    async with andyx.connect([own_server.address, server.address], cluster_id=ours) as client:
        assert (await client.admin.node_status()).cluster_id == ours
        with pytest.raises(andyx.Error, match="wrong_cluster"):
            await client._cluster._link_at(client._options.servers[0]).connected()
    assert [record.code for record in caplog.records] == ["wrong_cluster"]


@coroutine
async def test_a_silent_address_does_not_hold_up_the_start(server):
    with socket.create_server(("127.0.0.1", 0)) as silent:
        addresses = [server.address, f"127.0.0.1:{silent.getsockname()[1]}"]
        patient = {"connect_timeout_ms": 600_000, "ping_timeout_ms": 600_000}
        async with andyx.connect(addresses, **patient) as client:
            await client.admin.list_topics()


@coroutine
async def test_another_cluster_that_responds_late_causes_only_a_warning(server, own_server, caplog):
    ours = await cluster_id_of(server)
    own_server.process.send_signal(signal.SIGSTOP)
    await asyncio.to_thread(os.waitpid, own_server.process.pid, os.WUNTRACED)
    patient = {"connect_timeout_ms": 600_000, "ping_timeout_ms": 600_000}
    async with andyx.connect([server.address, own_server.address], **patient) as client:
        own_server.process.send_signal(signal.SIGCONT)
        await condition(lambda: caplog.records)
        assert [record.code for record in caplog.records] == ["wrong_cluster"]
        assert (await client.admin.node_status()).cluster_id == ours


@coroutine
async def test_at_first_another_cluster_is_refused_at_once(server):
    with pytest.raises(andyx.Error, match="wrong_cluster"):
        await connect(
            server, cluster_id="0123456789abcdef0123456789abcdef", connect_timeout_ms=20_000
        )


@coroutine
async def test_a_call_that_is_cancelled_does_not_end_the_next_one(own_server):
    async with connect(own_server) as client:
        own_server.kill()
        await condition(lambda: client._cluster.connection_of(1) is None)
        for turns in range(8):
            first = asyncio.ensure_future(client.admin.list_topics())
            await asyncio.sleep(0.01)
            first.cancel()
            for _ in range(turns):
                await asyncio.sleep(0)
            second = asyncio.ensure_future(client.admin.list_topics())
            done, _ = await asyncio.wait({second}, timeout=0.02)
            assert not done  # it seeks a server
            second.cancel()
        await asyncio.to_thread(own_server.start)
        assert await client.admin.list_topics() == []


@coroutine
async def test_a_client_that_is_closed_while_it_seeks_a_server_leaves_nothing(own_server):
    client = await connect(own_server)
    own_server.kill()
    await condition(lambda: client._cluster.connection_of(1) is None)
    asking = asyncio.ensure_future(client.admin.list_topics())
    assert not (await asyncio.wait([asking], timeout=0.2))[0]
    own_server.start()  # This blocks the loop, so that no attempt succeeds before the close.
    await client.close()
    with pytest.raises(andyx.Closed):
        await asking
    assert client._cluster.connection_of(1) is None


@coroutine
async def test_a_password_that_cannot_be_read_for_a_moment_ends_nobody(own_server, topic):
    async with connect(own_server) as client, client.producer(topic) as producer:
        await producer.send(b"0")
        async with client.subscribe(topic, "s", start="earliest") as consumer:
            consumer.acknowledge(await consumer.receive())
            options = client._options.connection
            tries = []

            def unreadable():
                tries.append(1)
                if len(tries) == 3:
                    options.credentials = None
                raise andyx.Error("bad_argument", "the file cannot be read")

            options.credentials = unreadable
            own_server.kill()
            await asyncio.to_thread(own_server.start)
            await producer.send(b"1")
            assert (await consumer.receive(10_000)).payload in (b"0", b"1")
            assert len(tries) == 3


@coroutine
async def test_callbacks_that_raise_disturb_nobody(server, topic):
    raised = []
    asyncio.get_running_loop().set_exception_handler(lambda _, told: raised.append(told))

    def wrong(*_):
        raise ZeroDivisionError

    async with connect(server) as client, client.producer(topic, on_batch=wrong) as producer:
        producer.send_nowait(b"0").add_done_callback(wrong)
        await producer.flush()
        assert (await producer.send(b"1")).offset == 1
        options = {"start": "earliest", "on_assigned": wrong}
        async with client.subscribe(topic, "s", **options) as consumer:
            message = await consumer.receive()
            consumer.acknowledge(message)
        with pytest.raises(andyx.Closed):
            consumer.acknowledge(message)
        assert (await client.admin.list_subscriptions(topic))[0].lag_messages is None
    assert [type(told["exception"]) for told in raised] == [ZeroDivisionError] * 4


def test_a_client_says_when_it_is_used_on_another_event_loop(server):
    async def open_it():
        return await connect(server)

    first, second = asyncio.new_event_loop(), asyncio.new_event_loop()
    client = first.run_until_complete(open_it())
    with pytest.raises(andyx.Error, match="bad_argument"):
        second.run_until_complete(client.admin.list_topics())
    first.run_until_complete(client.close())
    first.close()
    second.close()


@coroutine
async def test_names_that_are_impossible_are_unreachable():
    with pytest.raises(andyx.Unavailable, match="unreachable"):
        await andyx.connect("a..b:1", connect_timeout_ms=100)


@coroutine
async def test_failed_attempts_that_finish_with_the_successful_one_are_not_logged(server):
    """`coroutine` fails the test if asyncio reports an exception that was never retrieved."""
    started = []
    all_started = asyncio.Event()

    async def connected(works):
        started.append(works)
        if len(started) == 8:
            all_started.set()
        await all_started.wait()
        if not works:
            raise andyx.Unavailable("unreachable", "")
        return "connection"

    links = [SimpleNamespace(connected=functools.partial(connected, i % 2)) for i in range(8)]
    async with connect(server) as client:
        assert await client._cluster._first_of(links) == "connection"
