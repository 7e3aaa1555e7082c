"""Native clients, HTTP and andyx-cli on logs with transactions and on compacted logs."""

import json
import re
import subprocess
import uuid
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import andyx
import confluent_kafka
import pytest

from support import compiled, packages
from support.nodes import ENVIRONMENT, Node
from support.raw import record_batch, records_of
from support.records import MEGABYTE, fetch, produce
from support.servers import Servers
from support.waiting import PATIENCE_S, wait_for

PATIENCE_MS = int(PATIENCE_S * 1000)
Seen = list[tuple[int, str]]  # offsets and payloads


@pytest.fixture(scope="module")
def cold_node(module_servers: Servers) -> Node:
    """A node whose cache is so small that evict() empties it."""
    return module_servers.start_node("--tail-cache-bytes", str(MEGABYTE), "--cores", "1")


def evict(node: Node) -> None:
    if "--tail-cache-bytes" in node.options:
        with node.client() as client, client.producer("filler") as producer:
            producer.send_many([andyx.OutMessage(bytes(MEGABYTE // 5))] * 6)


@pytest.fixture(params=["node", "cold_node"])
def any_node(request: pytest.FixtureRequest) -> Node:
    node: Node = request.getfixturevalue(request.param)
    return node


class Writer:
    """A transactional Kafka producer. Each value is written as KEY=VALUE, with that key."""

    def __init__(self, node: Node, topic: str) -> None:
        self.node, self.topic = node, topic
        settings = {"bootstrap.servers": node.kafka, "transactional.id": uuid.uuid4().hex, "retry.backoff.ms": 5}
        self.producer = confluent_kafka.Producer({**settings, "linger.ms": 1_000, "compression.codec": "lz4"})
        self.producer.list_topics(topic, PATIENCE_S)
        self.producer.init_transactions(PATIENCE_S)

    def begin(self, *values: str) -> Writer:
        self.producer.begin_transaction()
        for value in values:
            self.producer.produce(self.topic, value, value.split("=")[0], 0)
        assert self.producer.flush(PATIENCE_S) == 0
        return self

    def end(self, commit: bool) -> None:
        """Ends the transaction, and waits for its marker."""
        end = fetch(self.node, self.topic).high_watermark
        (self.producer.commit_transaction if commit else self.producer.abort_transaction)(PATIENCE_S)
        wait_for(lambda: fetch(self.node, self.topic).high_watermark > end, "the marker")


def write(node: Node, topic: str, *values: str) -> None:
    """Writes one native batch. A value without `=` is a tombstone for that key."""
    messages = [
        andyx.OutMessage(value.encode() if "=" in value else andyx.NULL, value.split("=")[0].encode())
        for value in values
    ]
    with node.client() as client, client.producer(topic) as producer:
        producer.send_many(messages)


def seen(messages: Iterable[andyx.Message]) -> Seen:
    return [(message.offset, message.payload.decode()) for message in messages]


def seen_in_json(messages: Iterable[dict[str, Any]]) -> Seen:
    return [(message["offset"], message["payload"]) for message in messages]


def read(node: Node, topic: str) -> Seen:
    with node.client() as client:
        return seen(client.admin.messages(topic, 0))


def receive(consumer: andyx.blocking.Consumer) -> andyx.Message:
    message = consumer.receive(PATIENCE_MS)
    assert message is not None
    return message


def take(consumer: andyx.blocking.Consumer, count: int) -> Seen:
    messages = []
    for _ in range(count):
        messages.append(receive(consumer))
        consumer.acknowledge(messages[-1])
    return seen(messages)


def progress(node: Node, topic: str, name: str) -> Any:
    with node.client() as client:
        return client.admin.describe_subscription(topic, name).partitions[0]


def await_floor(node: Node, topic: str, name: str, floor: int) -> None:
    wait_for(lambda: progress(node, topic, name).floor == floor, f"subscription {name} to reach offset {floor}")


def check_all_readers(node: Node, topic: str, expected: Seen) -> None:
    assert read(node, topic) == expected
    path = f"/api/v3/topics/{topic}/messages"
    assert seen_in_json(node.http("GET", path)["messages"]) == expected
    for words, part in (([], expected), (["--last", "2"], expected[-2:])):
        printed = node.cli("read", topic, "--print", "json", *words)
        assert seen_in_json(map(json.loads, printed.splitlines())) == part
    end = node.partitions(topic)[0]["committed_offset"]
    kinds: dict[str, dict[str, Any]] = {
        "unique": {},
        "failover": {"type": "failover", "mode": "nonresilient"},
        "shared": {"type": "shared", "mode": "nonresilient", "credit_messages": 1},
        "keys": {"type": "shared", "mode": "nonresilient", "key_ordered": True},
    }
    with node.client() as client:
        for name, options in kinds.items():
            with client.subscribe(topic, name, start="earliest", **options) as consumer:
                assert take(consumer, len(expected)) == expected
                await_floor(node, topic, name, end)
                assert consumer.receive(0) is None
            state = progress(node, topic, name)
            assert (state.lag_messages, state.lost, state.skipped, state.expired) == (0, 0, 0, 0)


def write_transactions(node: Node, topic: str) -> Seen:
    """Writes interleaved transactions, of which the first and the last are aborted."""
    one, other = Writer(node, topic), Writer(node, topic)
    one.begin("a=aborted", "b=aborted")  # 0, 1
    other.begin("a=1", "b=1")  # 2, 3
    write(node, topic, "c=1")  # 4
    one.end(commit=False)  # 5
    other.end(commit=True)  # 6
    one.begin("b=2").end(commit=True)  # 7, 8
    other.begin("c=aborted").end(commit=False)  # 9, 10
    return [(2, "a=1"), (3, "b=1"), (4, "c=1"), (7, "b=2")]


def test_every_reader_sees_only_committed_messages(any_node: Node, topic: str) -> None:
    any_node.create_topic(topic)
    any_node.cli("subscription", "create", topic, "idle", "--from", "earliest")
    expected = write_transactions(any_node, topic)
    evict(any_node)
    assert progress(any_node, topic, "idle").lag_messages == len(expected)
    metric = re.search(f'andyx_subscription_lag_messages{{.*{topic}.*"idle".*}} (.*)', any_node.http("GET", "/metrics"))
    assert metric
    assert int(metric[1]) == len(expected)
    check_all_readers(any_node, topic, expected)


def test_readers_wait_for_an_open_transaction_and_wake_when_it_ends(node: Node, topic: str) -> None:
    node.create_topic(topic)
    write(node, topic, "a=1")
    writer = Writer(node, topic).begin("b=aborted")
    write(node, topic, "c=1")
    assert read(node, topic) == [(0, "a=1")]
    with node.client() as client, ThreadPoolExecutor() as pool:
        with client.subscribe(topic, "latest") as consumer:
            polled = pool.submit(client.admin.read, topic, 0, 1, max_wait_ms=PATIENCE_MS)
            assert (consumer.receive(50), progress(node, topic, "latest").lag_messages) == (None, 0)
            writer.end(commit=False)
            assert seen(polled.result().messages) == take(consumer, 1) == [(2, "c=1")]

            # A poll that finds only markers and aborted messages keeps waiting.
            polled = pool.submit(client.admin.read, topic, 0, 3, max_wait_ms=PATIENCE_MS)
            writer.begin("d=aborted").end(commit=False)
            writer.begin("e=1").end(commit=True)
            assert seen(polled.result().messages) == take(consumer, 1) == [(6, "e=1")]


def test_a_log_with_only_aborted_messages_is_empty_and_has_no_lag(node: Node, topic: str) -> None:
    node.create_topic(topic)
    node.cli("subscription", "create", topic, "idle")
    Writer(node, topic).begin("a=aborted").end(commit=False)
    assert (read(node, topic), node.cli("read", topic)) == ([], "")
    state = progress(node, topic, "idle")
    assert (state.lag_messages, state.lag_ms) == (0, 0)


def write_and_compact(node: Node, topic: str) -> Seen:
    node.create_topic(topic, 1, "--compacted")
    write_transactions(node, topic)
    write(node, topic, "d=1", "e=1", "f=1", "g=1")  # 11 to 14
    Writer(node, topic).begin("h=1", "e=2", "h=2", "a=2").end(commit=True)  # 15 to 18, 19
    node.cli("topic", "compact", topic)
    return [(4, "c=1"), (7, "b=2"), (11, "d=1"), (13, "f=1"), (14, "g=1"), (16, "e=2"), (17, "h=2"), (18, "a=2")]


@pytest.fixture(scope="module")
def compacted(cold_node: Node) -> tuple[str, Seen]:
    return "compacted", write_and_compact(cold_node, "compacted")


def test_every_reader_sees_what_compaction_has_kept(cold_node: Node, compacted: tuple[str, Seen]) -> None:
    topic, expected = compacted
    check_all_readers(cold_node, topic, expected)
    with cold_node.client() as client:
        assert seen(client.admin.read(topic, 0, 0).messages) == expected
        assert seen(client.admin.read(topic, 0, 12, max_bytes=1).messages) == [(13, "f=1"), (14, "g=1")]
    consumer = confluent_kafka.Consumer(
        {"bootstrap.servers": cold_node.kafka, "group.id": topic, "check.crcs": True, "fetch.wait.max.ms": 50}
    )
    consumer.assign([confluent_kafka.TopicPartition(topic, 0, 0)])
    messages: list[Any] = consumer.consume(len(expected), PATIENCE_S)
    consumer.close()
    assert [(message.offset(), message.value().decode()) for message in messages] == expected


def test_an_expired_tombstone_stays_while_it_is_the_last_message(node: Node, topic: str) -> None:
    node.create_topic(topic, 1, "--compacted")
    node.cli("topic", "settings", topic, "--set", "tombstone-retention-ms=0", "--yes")
    write(node, topic, "a=1", "b=1", "c=1")
    write(node, topic, "b", "c")

    def offsets_after_a_pass() -> list[int]:
        node.cli("topic", "compact", topic)
        return [offset for offset, _ in read(node, topic)]

    wait_for(lambda: 3 not in offsets_after_a_pass(), "the first tombstone to be removed")
    assert offsets_after_a_pass() == [0, 4]
    consumer = confluent_kafka.Consumer({"bootstrap.servers": node.kafka, "group.id": topic, "fetch.wait.max.ms": 50})
    partition = confluent_kafka.TopicPartition(topic, 0, 0)
    consumer.assign([partition])
    messages: list[Any] = consumer.consume(2, PATIENCE_S)
    assert [(message.key(), message.value()) for message in messages] == [(b"a", b"a=1"), (b"c", None)]
    assert consumer.position([partition])[0].offset == fetch(node, topic).high_watermark == 5
    consumer.close()

    write(node, topic, "d=1")
    wait_for(lambda: offsets_after_a_pass() == [0, 5], "the second tombstone to be removed")


def test_messages_that_are_compacted_while_they_are_unacknowledged_are_settled(node: Node, topic: str) -> None:
    node.create_topic(topic, 1, "--compacted")
    write(node, topic, "returned=1", "dead=1", "held=1", "kept=1")
    with node.client() as client, client.subscribe(topic, "s", start="earliest", mode="nonresilient") as consumer:
        returned, dead, held, kept = (receive(consumer) for _ in range(4))
        write(node, topic, "returned=2", "dead=2", "held=2")
        assert take(consumer, 3) == [(4, "returned=2"), (5, "dead=2"), (6, "held=2")]
        node.cli("topic", "compact", topic)
        consumer.dead_letter(dead)
        consumer.unacknowledge([returned, kept])
        assert take(consumer, 1) == [(3, "kept=1")]
        consumer.acknowledge(held)
        await_floor(node, topic, "s", 7)
        assert (consumer.receive(0), progress(node, topic, "s").lost) == (None, 0)


def test_a_redrive_passes_the_transactions_in_a_dead_letter_topic(node: Node, topic: str) -> None:
    node.create_topic(topic)
    node.create_topic(f"{topic}.dead")
    write_transactions(node, f"{topic}.dead")
    node.cli("dead", "redrive", topic)
    assert [payload for _, payload in read(node, topic)] == ["a=1", "b=1", "c=1", "b=2"]


def test_the_released_cli_reads_and_consumes(cold_node: Node, compacted: tuple[str, Seen], tmp_path: Path) -> None:
    program = packages.released_program("andyx-cli", tmp_path)
    topic, expected = compacted
    subscription = ["--subscription", "released-cli", "--from", "earliest"]
    for words in (["read", topic], ["consume", topic, *subscription, "--count", str(len(expected))]):
        command: list[str | Path] = [program, "--server", cold_node.native, *words, "--print", "json"]
        printed = subprocess.check_output(command, env=ENVIRONMENT, timeout=PATIENCE_S)
        assert seen_in_json(map(json.loads, printed.splitlines())) == expected


@pytest.mark.parametrize("language", ["python", "go"])
def test_a_released_client_reads_and_consumes(cold_node: Node, compacted: tuple[str, Seen], language: str) -> None:
    topic, expected = compacted
    command: list[str | Path] = [compiled.released_client(language), cold_node.native, topic, "read"]
    printed = subprocess.check_output(command, env=ENVIRONMENT, timeout=PATIENCE_S, text=True)
    assert printed.splitlines() == [f"{offset} {payload}" for offset, payload in expected]


def test_kafka_consumers_at_different_offsets_of_a_backlog_get_their_own_records(cold_node: Node, topic: str) -> None:
    """There are more consumers than read-ahead windows, and some repeat or skip a part."""
    cold_node.create_topic(topic)
    count = 40
    for offset in range(count):
        assert produce(cold_node, topic, record_batch([b"%1000d" % offset])).error_code == 0
    evict(cold_node)
    positions = [0, 0, 5, 11, 20, 21, 33]
    for step in (3, 1, 4, 3, 2, 7):
        for index, position in enumerate(positions):
            records = records_of(fetch(cold_node, topic, position, partition_max_bytes=3_500).records)
            expected = range(position, min(position + max(len(records), 1), count))
            assert len(records) <= 3
            assert [(record.offset, int(record.value)) for record in records] == [(each, each) for each in expected]
            positions[index] = min(position + step, count)


def test_a_fetch_from_disk_starts_the_next_read(cold_node: Node, topic: str) -> None:
    cold_node.create_topic(topic)
    for _ in range(3):
        assert produce(cold_node, topic, record_batch([bytes(1_000)])).error_code == 0
    evict(cold_node)
    with cold_node.client() as client:

        def reads() -> int:
            return sum(each.reads for each in client.admin.node_status().storage)

        before = reads()
        assert len(records_of(fetch(cold_node, topic, partition_max_bytes=1_500).records)) == 1
        wait_for(lambda: reads() == before + 2, "the second batch to be read")
        for offset in (1, 2):
            assert records_of(fetch(cold_node, topic, offset, partition_max_bytes=1_500).records)[0].offset == offset
        assert reads() == before + 3
