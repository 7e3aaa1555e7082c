"""Keys and outputs: lost attempts, recreated topics, and the blocking API."""

import asyncio
import concurrent.futures
from typing import Any

import pytest
from conftest import Server, connect, coroutine

import andyx
from andyx import blocking, cluster
from andyx.connection import Address, Connection, OnReply
from andyx.errors import error
from andyx.frames import Reply


async def create_indexed(client: andyx.Client, topic: str) -> andyx.Keys:
    info = await client.admin.create_topic(topic)
    await client.admin.scopes.set_settings(info.topic, {"key-index": "true"})
    return client.keys(topic)


async def history_of(keys: andyx.Keys, key: str) -> list[bytes | None]:
    return [entry.value async for entry in keys.history(key)]


def increment(current: andyx.KeyEntry) -> bytes:
    return b"%d" % (int(current.value or 0) + 1)


class Network:
    """Records the requests of all connections, and can lose one or its response."""

    def __init__(self) -> None:
        self.requests: list[Reply] = []
        self.loses_request = self.loses_response = self.withholds = ""

    def count(self, body: str) -> int:
        return sum(one.body == body for one in self.requests)


@pytest.fixture
def network(monkeypatch: pytest.MonkeyPatch) -> Network:
    made, submit = Network(), Connection.submit

    def intercept(self: Connection, number: int, frame: bytes, on_reply: OnReply) -> None:
        request = Reply(frame[4:])
        made.requests.append(request)

        def disconnect(*_: Any) -> None:
            self.abort(error("connection_lost", "the test has closed the connection"))
            on_reply(None, error("connection_lost", "the test has closed the connection"))

        if request.body == made.loses_request:
            made.loses_request = ""
            asyncio.get_running_loop().call_soon(disconnect)
        elif request.body == made.loses_response:
            made.loses_response = ""
            submit(self, number, frame, disconnect)
        elif request.body == made.withholds:
            submit(self, number, frame, lambda *_: None)
        else:
            submit(self, number, frame, on_reply)

    monkeypatch.setattr(Connection, "submit", intercept)
    return made


@coroutine
async def test_a_lost_attempt_stays_maybe_stored_unless_the_rejection_is_final(
    server: Server, topic: str, network: Network
) -> None:
    async with connect(server) as client:
        keys = await create_indexed(client, topic)
        network.loses_response = "Produce"
        first = await keys.put("k", b"a", if_absent=True)
        second = await keys.put("k", b"b", if_offset=first.offset)
        with pytest.raises(andyx.ConditionFailed) as failed:
            await keys.put("k", b"x", if_offset=None)
        assert (failed.value.offset, failed.value.index) == (second.offset, 0)
        assert network.count("ProducerOpen") == 1

        network.loses_request = "Produce"
        with pytest.raises(andyx.MaybeStored, match="condition_failed"):
            await keys.put("k", b"x", if_absent=True)
        network.loses_request = "Produce"
        with pytest.raises(andyx.ConditionFailed):
            await keys.put("k", b"x", if_offset=first.offset)
        assert network.count("ProducerOpen") == 2

        async def interfere(_: andyx.KeyEntry) -> bytes:
            await keys.put("new", b"other")
            network.loses_request = "Produce"
            return b"x"

        with pytest.raises(andyx.MaybeStored):
            await keys.update("new", interfere)
        assert (await keys.get("k")).offset == 1
        assert (await keys.get("new")).offset == 2


@coroutine
async def test_the_producer_of_an_abandoned_write_is_not_reused(
    server: Server, topic: str, network: Network
) -> None:
    async with connect(server) as client:
        keys = await create_indexed(client, topic)
        await keys.put("k", b"a")
        network.withholds = "Produce"
        abandoned = asyncio.ensure_future(keys.put("k", b"b"))
        async for entry in keys.watch("k"):
            if entry.value == b"b":
                break
        abandoned.cancel()
        await asyncio.wait({abandoned})
        network.withholds = ""
        assert (await keys.put("k", b"c")).offset == 2
        assert network.count("Produce") == 3  # A reused sequence would be rejected first.


@pytest.mark.parametrize("rejection", ["", "not_main", "not_in_sync"])
@coroutine
async def test_a_write_leaves_a_former_main_that_still_responds_to_pings(
    server: Server, topic: str, rejection: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Two names of one server act as two nodes. Only the second one learns of the election."""
    former = Address.parse(server.address)
    nodes = {1: former, 2: Address("localhost", former.port)}
    submit, topic_of, is_replaced = Connection.submit, cluster._topic_of, False

    def intercept(self: Connection, number: int, frame: bytes, on_reply: OnReply) -> None:
        nonlocal is_replaced
        if Reply(frame[4:]).body != "Produce" or self.address.host != former.host:
            return submit(self, number, frame, on_reply)
        is_replaced = True
        if rejection:
            on_reply(None, error(rejection, "the node is isolated", stored="not_stored"))

    def announce_main(table: Any) -> cluster.TopicMetadata:
        found, asked = topic_of(table), client._cluster._control
        main = 2 if is_replaced and asked and asked.address.host != former.host else 1
        found.partitions = [cluster.PartitionMain(main, main, 0)]
        return found

    async with connect(server, doubt_ms=300, request_timeout_ms=10_000) as client:
        keys = await create_indexed(client, topic)
        monkeypatch.setattr(Connection, "submit", intercept)
        monkeypatch.setattr(cluster, "_topic_of", announce_main)
        monkeypatch.setattr(client._cluster, "_learn_nodes", lambda _: None)
        client._cluster._nodes = nodes
        assert (await keys.put("k", b"", if_absent=True)).offset == 0
        assert is_replaced


@coroutine
async def test_a_write_leaves_a_node_that_has_missed_an_election(
    server: Server, topic: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    isolated, topic_of = Address.parse(server.address), cluster._topic_of

    def announce_main(table: Any) -> cluster.TopicMetadata:
        found, asked = topic_of(table), client._cluster._control
        main = 2 if asked and asked.address.host != isolated.host else 0
        found.partitions = [cluster.PartitionMain(main, 1 + main, 0)]
        return found

    async with connect(server, request_timeout_ms=10_000) as client:
        keys = await create_indexed(client, topic)
        monkeypatch.setattr(cluster, "_topic_of", announce_main)
        monkeypatch.setattr(client._cluster, "_learn_nodes", lambda _: None)
        client._cluster._nodes = {1: isolated, 2: Address("localhost", isolated.port)}
        assert (await keys.put("k", b"")).offset == 0


@coroutine
async def test_a_write_leaves_a_node_that_does_not_know_the_address_of_the_main(
    server: Server, topic: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    stale, topic_of = Address.parse(server.address), cluster._topic_of
    current = Address("localhost", stale.port)

    def announce_main(table: Any) -> cluster.TopicMetadata:
        found = topic_of(table)
        found.partitions = [cluster.PartitionMain(3, 3, 0)]
        return found

    def learn_nodes(_: Any) -> None:
        asked = client._cluster._control
        if asked and asked.address.host == current.host:
            client._cluster._nodes[3] = current

    async with connect(server, request_timeout_ms=10_000) as client:
        keys = await create_indexed(client, topic)
        monkeypatch.setattr(cluster, "_topic_of", announce_main)
        monkeypatch.setattr(client._cluster, "_learn_nodes", learn_nodes)
        client._cluster._nodes = {1: stale, 2: current}
        assert (await keys.put("k", b"")).offset == 0


@coroutine
async def test_a_recreated_topic_does_not_satisfy_an_old_version(
    server: Server, topic: str
) -> None:
    async with connect(server) as client, connect(server) as other:

        async def recreate(value: bytes) -> None:
            await other.admin.delete_topic(topic)
            await (await create_indexed(other, topic)).put("k", value, if_absent=True)

        async def change(current: andyx.KeyEntry) -> bytes:
            if current.value == b"b":
                await recreate(b"c")
            return (current.value or b"") + b"!"

        keys = await create_indexed(client, topic)
        await keys.put("k", b"a")
        watch = keys.watch("k")
        assert (await anext(watch)).value == b"a"
        await recreate(b"b")
        entry = await anext(watch)
        assert (entry.offset > 0, entry.value) == (True, b"b")
        assert await watch.next(50) is None
        assert (await keys.update("k", change)).offset > entry.offset + 1
        assert (await keys.get("k")).value == b"c!"


@coroutine
async def test_a_long_history_is_complete(server: Server, topic: str) -> None:
    async with connect(server) as client:
        keys = await create_indexed(client, topic)
        values = [b"%d" % number for number in range(1100)]
        await keys.write(andyx.OutMessage(value, b"k") for value in values)
        await keys.delete("k", if_present=True)
        assert await history_of(keys, "k") == [*values, None]


@pytest.mark.parametrize("mode", ["resilient", "nonresilient"])
@coroutine
async def test_outputs_keep_their_order_and_are_written_once_across_reconnects(
    server: Server, topic: str, network: Network, mode: Any
) -> None:
    async with connect(server) as client:
        await client.admin.create_topic(topic + "-out")
        await client.keys(topic).write([andyx.OutMessage(b"")] * 60, partition=0)
        async with client.subscribe(topic, "s", start="earliest", mode=mode) as consumer:
            async for message in consumer:
                if message.offset in (7, 30):
                    network.loses_response = "Answer"
                output = andyx.Output(topic + "-out", andyx.OutMessage(b"%d" % message.offset))
                if message.offset % 3:
                    await consumer.acknowledge_with_outputs(message, [output])
                else:
                    consumer.acknowledge(message)
                if message.offset == 59:
                    break
        written = [int(one.payload) async for one in client.admin.messages(topic + "-out")]
        assert written == [offset for offset in range(60) if offset % 3]


@coroutine
async def test_unconfirmed_outputs_are_bounded(
    server: Server, topic: str, network: Network
) -> None:
    async with connect(server) as client:
        await client.admin.create_topic(topic + "-out")
        await client.keys(topic).write([andyx.OutMessage(b"")] * 20, partition=0)
        consumer = await client.subscribe(
            topic, "s", start="earliest", mode="nonresilient", answer_timeout_ms=100
        )
        network.withholds = "Answer"
        output = andyx.Output(topic + "-out", andyx.OutMessage(bytes(500_000)))
        batch = await consumer.poll()
        with pytest.raises(andyx.Error, match="message_too_large"):
            await consumer.acknowledge_with_outputs(batch[0], [output] * 3)
        for message in batch[:9]:
            await consumer.acknowledge_with_outputs(message, [output] * 2)
        with pytest.raises(andyx.Unavailable):
            await consumer.acknowledge_with_outputs(batch[9], [output] * 2)


@coroutine
async def test_rejected_outputs_cause_one_warning(
    server: Server, topic: str, caplog: pytest.LogCaptureFixture
) -> None:
    async with connect(server) as client:
        target = await client.admin.create_topic(topic + "-out")
        await client.admin.scopes.set_settings(target.topic, {"read-only": "true"})
        await client.keys(topic).put("k", b"v")
        consumer = await client.subscribe(topic, "s", start="earliest")
        output = andyx.Output(target.topic, andyx.OutMessage(b""))
        for _ in range(3):
            await consumer.acknowledge_with_outputs((await consumer.poll())[0], [output])
            with pytest.raises(andyx.Error, match="topic_read_only"):
                await consumer.flush_answers()
        assert caplog.text.count("an output was rejected") == 1


@coroutine
async def test_the_number_of_cached_topics_is_bounded(server: Server, topic: str) -> None:
    async with connect(server) as client:
        keys = await create_indexed(client, topic)
        for number in range(1100):
            client.keys(f"other-{number}")
        assert len(client._cluster.key_routers) == 1024
        assert (await keys.put("k", b"v", if_absent=True)).offset == 0


def test_threads_update_a_counter_through_the_blocking_client(server: Server, topic: str) -> None:
    with blocking.connect(server.address) as client:
        info, keys = client.admin.create_topic(topic), client.keys(topic)
        assert client.admin.describe_topic(topic).partitions[0].indexed_offset is None
        client.admin.scopes.set_settings(info.topic, {"key-index": "true"})
        watch = iter(keys.watch("k"))
        assert not next(watch).exists
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            list(pool.map(lambda _: keys.update("k", increment), range(20)))
        assert next(watch).value == keys.get("k").value == b"20"
        assert client.admin.describe_topic(topic).partitions[0].indexed_offset is not None
        keys.update("k", lambda current: None if keys.get("k") == current else b"changed")
        with pytest.raises(andyx.NotFound):
            keys.get("k")
        assert [entry.value for entry in keys.history("k", 19)] == [b"20", None]
