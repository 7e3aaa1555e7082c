"""What one protocol writes, the others read: Kafka clients, native clients, HTTP and andyx-cli."""

import functools
import json
import subprocess
import urllib.error
import urllib.request
from collections.abc import Callable, Iterable, Sequence
from pathlib import Path
from typing import Any, NamedTuple

import andyx
import confluent_kafka
import kafka
import pytest

from native_readers_test import receive
from support import packages
from support.nodes import ENVIRONMENT, Cluster, Node
from support.waiting import PATIENCE_S, wait_for

PATIENCE_MS = int(PATIENCE_S * 1000)
TIME_MS = 1_700_000_000_123


class Record(NamedTuple):
    """A message in a form that does not depend on the protocol. None is null."""

    key: bytes | None
    value: bytes | None
    headers: Sequence[tuple[str, bytes | None]] = ()
    time_ms: int = TIME_MS


RECORDS = [
    Record(b"order-1", b"compressible " * 100, (("z", b"1"), ("a", b"2"))),
    Record(None, b"no key", time_ms=TIME_MS - 5_000),
    Record(b"", b"", (("empty", b""),), TIME_MS + 1),
    Record(b"tombstone", None),
    Record(b"\xff", b"\0\xfe", (("b", b"\xff"), ("null", None), ("b", b"again"), ("é", b"text"))),
    Record(b"k" * 70_000, None, (("null", None),)),
]

# RECORDS as HTTP and andyx-cli print them, without the fields that the server sets.
AS_JSON: list[dict[str, Any]] = [
    {"key": "order-1", "headers": {"z": "1", "a": "2"}, "payload": "compressible " * 100},
    {"time": "2023-11-14T22:13:15.123000Z", "payload": "no key"},
    {"time": "2023-11-14T22:13:20.124000Z", "key": "", "headers": {"empty": ""}, "payload": ""},
    {"key": "tombstone", "payload": None},
    {
        "key_base64": "/w==",
        "headers": {"null": None, "b": "again", "é": "text"},
        "header_list": [
            {"name": "b", "value_base64": "/w=="},
            {"name": "null", "value": None},
            {"name": "b", "value": "again"},
            {"name": "é", "value": "text"},
        ],
        "payload_base64": "AP4=",
    },
    {"key": "k" * 70_000, "headers": {"null": None}, "payload": None},
]
AS_JSON = [{"time": "2023-11-14T22:13:20.123000Z", **each} for each in AS_JSON]


def kafka_write(node: Node, topic: str, records: Iterable[Record], **settings: Any) -> list[int]:
    """Produces with librdkafka, in as few batches as it allows, and returns the partitions."""
    producer = confluent_kafka.Producer({"bootstrap.servers": node.kafka, "linger.ms": 10_000, **settings})
    producer.list_topics(topic, PATIENCE_S)
    reports: dict[int, Any] = {}

    def delivered(index: int, _error: object, message: object) -> None:
        reports[index] = message

    for index, record in enumerate(records):
        producer.produce(
            topic,
            record.value,
            record.key,
            headers=list(record.headers),
            timestamp=record.time_ms,
            on_delivery=functools.partial(delivered, index),
        )
    assert producer.flush(PATIENCE_S) == 0
    assert [message.error() for message in reports.values() if message.error()] == []
    return [reports[index].partition() for index in sorted(reports)]


def kafka_read(node: Node, topic: str, count: int) -> list[Record]:
    settings = {"bootstrap.servers": node.kafka, "group.id": topic, "enable.auto.commit": False}
    consumer = confluent_kafka.Consumer({**settings, "check.crcs": True, "fetch.wait.max.ms": 50})
    try:
        consumer.assign([confluent_kafka.TopicPartition(topic, 0, 0)])
        messages: list[Any] = consumer.consume(count, PATIENCE_S)
    finally:
        consumer.close()
    assert [message.error() for message in messages if message.error()] == []
    return [Record(each.key(), each.value(), tuple(each.headers() or ()), each.timestamp()[1]) for each in messages]


def record_of(message: andyx.Message) -> Record:
    def nullable(value: bytes) -> bytes | None:
        return None if value is andyx.NULL else value

    headers = tuple((name, nullable(value)) for name, value in message.headers)
    return Record(message.key, nullable(message.payload), headers, message.time_us // 1000)


def native_write(node: Node, topic: str, records: Iterable[Record], **options: Any) -> list[int]:
    def marked(value: bytes | None) -> bytes:
        return andyx.NULL if value is None else value

    messages = [
        andyx.OutMessage(marked(value), key, [(name, marked(each)) for name, each in headers], time_ms * 1000)
        for key, value, headers, time_ms in records
    ]
    with node.client() as client, client.producer(topic, **options) as producer:
        return [each.partition for each in producer.send_many(messages)]


def native_read(node: Node, topic: str, start: int = 0) -> list[Record]:
    with node.client() as client:
        return [record_of(message) for message in client.admin.messages(topic, 0, andyx.Start.offset(start))]


def native_consume(node: Node, topic: str, count: int, name: str = "s", **options: Any) -> list[Record]:
    records = []
    with node.client() as client, client.subscribe(topic, name, **{"start": "earliest", **options}) as consumer:
        for _ in range(count):
            message = receive(consumer)
            records.append(record_of(message))
            consumer.acknowledge(message)
    return records


def content_of(messages: Iterable[dict[str, Any]]) -> list[dict[str, Any]]:
    set_by_server = ("partition", "offset", "append_time", "id")
    return [{name: value for name, value in each.items() if name not in set_by_server} for each in messages]


# ---- From Kafka clients ----


@pytest.mark.parametrize("codec", ["none", "gzip", "snappy", "lz4", "zstd"])
@pytest.mark.basic
def test_native_clients_read_kafka_records(node: Node, topic: str, codec: str) -> None:
    node.create_topic(topic)
    kafka_write(node, topic, RECORDS, **{"compression.codec": codec})
    assert native_read(node, topic) == RECORDS
    assert native_read(node, topic, 3) == RECORDS[3:]
    assert native_consume(node, topic, len(RECORDS)) == RECORDS
    assert native_consume(node, topic, 2, "late", start=andyx.Start.offset(4)) == RECORDS[4:]


@pytest.mark.basic
def test_http_and_the_cli_read_kafka_records(node: Node, topic: str) -> None:
    node.create_topic(topic)
    kafka_write(node, topic, RECORDS, **{"compression.codec": "gzip"})
    path = f"/api/v3/topics/{topic}"
    assert content_of(node.http("GET", f"{path}/messages")["messages"]) == AS_JSON
    assert content_of(map(json.loads, node.cli("read", topic, "--print", "json").splitlines())) == AS_JSON
    assert node.cli("read", topic, "--format", "%S ") == "1300 6 0 -1 2 -1 "
    node.cli("subscription", "create", topic, "web", "--type", "shared", "--from", "earliest")
    taken = node.http("POST", f"{path}/subscriptions/web/take?count={len(RECORDS)}&wait_ms=30000")["messages"]
    assert taken and content_of(taken) == AS_JSON[: len(taken)]

    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    for offset, marker in ((2, None), (3, "null")):
        with opener.open(f"http://{node.http_address}{path}/messages/0/{offset}", timeout=PATIENCE_S) as response:
            assert (response.read(), response.headers["Andyx-Payload"]) == (b"", marker)
    with opener.open(f"http://{node.http_address}{path}/messages/stream?from=earliest", timeout=PATIENCE_S) as stream:
        events = (json.loads(line[5:]) for line in stream if line.startswith(b"data:"))
        assert content_of(next(events) for _ in RECORDS) == AS_JSON


def test_large_and_mixed_batches_are_read_from_the_cache_and_from_disk(
    start_node: Callable[..., Node], topic: str
) -> None:
    node = start_node()
    node.create_topic(topic)
    one_batch = {"compression.codec": "zstd", "batch.size": 30_000_000, "message.max.bytes": 30_000_000}
    expected: list[Record] = []
    # The loop converts the first batch and the read pool the second. The third exceeds a native frame.
    for count in (3, 20, 240):
        records = [Record(b"%d" % i, b"%05d" % (len(expected) + i) * 10_000) for i in range(count)]
        kafka_write(node, topic, records, **one_batch)
        native_write(node, topic, RECORDS[3:4])
        expected += [*records, RECORDS[3]]
    with node.client() as client:
        assert len({each.append_time_us for each in client.admin.messages(topic, 0)}) == 6, "one batch for each write"

    def wait_for_dead_letters(offsets: str) -> None:
        wait_for(lambda: node.try_cli("read", f"{topic}.dead", "--format", "%o").stdout == offsets, "the dead letters")

    for name, dead_offsets in (("cache", "0"), ("disk", "01")):
        assert native_read(node, topic) == expected
        assert native_read(node, topic, 200) == expected[200:]
        assert native_consume(node, topic, len(expected), name) == expected
        with (
            node.client() as client,
            client.subscribe(topic, f"{name}-dead", start=andyx.Start.offset(250)) as consumer,
        ):
            consumer.dead_letter(receive(consumer))
        # After a crash, a move that had not started waits for the subscription's next consumer.
        wait_for_dead_letters(dead_offsets)
        node.restart()
    assert [each.value for each in native_read(node, f"{topic}.dead")] == [expected[250].value] * 2


def test_a_key_ordered_subscription_divides_a_kafka_batch_by_key(node: Node, topic: str) -> None:
    node.create_topic(topic)
    options: dict[str, Any] = {"type": "shared", "key_ordered": True, "start": "earliest"}
    with (
        node.client() as client,
        client.subscribe(topic, "s", **options) as first,
        client.subscribe(topic, "s", **options) as second,
    ):
        records = [Record(b"%d" % (i % 20), b"%d" % i) for i in range(200)]
        kafka_write(node, topic, records, **{"compression.codec": "snappy"})
        received: list[Record] = []

        def has_all() -> bool:
            for consumer in (first, second):
                batch = consumer.poll(20)
                received.extend(map(record_of, batch))
                consumer.acknowledge(batch)
            return len(received) >= len(records)

        wait_for(has_all, "all messages")
    assert sorted(received, key=lambda each: each.key or b"") == sorted(records, key=lambda each: each.key or b"")


@pytest.mark.basic
def test_dead_letters_and_redriven_messages_keep_their_content(node: Node, topic: str) -> None:
    def original(record: Record) -> Record:
        return record._replace(headers=tuple(each for each in record.headers if not each[0].startswith("andyx-")))

    node.create_topic(topic)
    kafka_write(node, topic, RECORDS, **{"compression.codec": "lz4"})
    with node.client() as client, client.subscribe(topic, "s", start="earliest") as consumer:
        for _ in RECORDS:
            consumer.dead_letter(receive(consumer))
    wait_for(lambda: node.try_cli("read", f"{topic}.dead", "--format", "%o").stdout == "012345", "the dead letters")
    assert list(map(original, kafka_read(node, f"{topic}.dead", len(RECORDS)))) == RECORDS
    node.cli("dead", "redrive", topic)
    assert list(map(original, kafka_read(node, topic, 2 * len(RECORDS)))) == 2 * RECORDS


# ---- To Kafka clients ----


@pytest.mark.parametrize("compression", ["none", "lz4", "zstd"])
@pytest.mark.basic
def test_kafka_clients_read_native_messages(node: Node, topic: str, compression: str) -> None:
    node.create_topic(topic)
    native_write(node, topic, RECORDS, compression=compression)
    assert kafka_read(node, topic, len(RECORDS)) == RECORDS


@pytest.mark.basic
def test_kafka_clients_read_what_http_and_the_cli_write(node: Node, topic: str) -> None:
    node.create_topic(topic)
    path = f"/api/v3/topics/{topic}/messages"
    node.http("POST", f"{path}?format=json", AS_JSON)
    node.cli("produce", topic, "--input", "json", stdin="\n".join(map(json.dumps, AS_JSON)))
    node.http("POST", path, b"", {"Andyx-Payload": "null"})
    node.http("POST", path, b"")
    node.cli("produce", topic, "--input", "tsv", stdin="k\t\\N\nk\t\n")
    records = kafka_read(node, topic, 2 * len(RECORDS) + 4)
    assert records[:-4] == 2 * RECORDS
    assert [each.value for each in records[-4:]] == [None, b"", None, b""]


@pytest.mark.parametrize(
    "header_list",
    [
        {},
        None,
        ["a"],
        [[]],
        [{"name": "a"}],
        [{"value": "1"}],
        [{"name": 1, "value": ""}],
        [{"name": "a", "value": {}}],
    ],
)
def test_an_invalid_header_list_is_rejected(node: Node, topic: str, header_list: Any) -> None:
    message = {"payload": "", "header_list": header_list}
    assert node.http_error("POST", f"/api/v3/topics/{topic}/messages?format=json", [message]).status == 400
    assert node.try_cli("produce", topic, "--input", "json", stdin=json.dumps(message)).returncode == 1


# ---- Partitioners and names ----

KEYS = [*(f"key-{'x' * i}{i}" for i in range(40)), "é", "€€", "a"]


def partitions_by_client(node: Node, topic: str) -> dict[str, list[int]]:
    """Produces KEYS with each kind of native producer, and returns the partitions that it chose."""
    over_http = node.http(
        "POST", f"/api/v3/topics/{topic}/messages?format=json", [{"key": key, "payload": ""} for key in KEYS]
    )
    node.cli("produce", topic, "--input", "tsv", stdin="".join(f"{key}\tcli\n" for key in KEYS))
    stored = map(json.loads, node.cli("read", topic, "--print", "json").splitlines())
    by_cli = {each["key"]: each["partition"] for each in stored if each["payload"] == "cli"}
    return {
        "python": native_write(node, topic, [Record(key.encode(), b"") for key in KEYS]),
        "http": [each["partition"] for each in over_http["messages"]],
        "cli": [by_cli[key] for key in KEYS],
    }


def test_a_topic_that_a_kafka_client_creates_places_keys_like_the_java_client(node: Node, topic: str) -> None:
    admin = kafka.KafkaAdminClient(bootstrap_servers=node.kafka)
    admin.create_topics([kafka.admin.NewTopic(topic, 7, 1)])
    admin.close()
    producer = kafka.KafkaProducer(bootstrap_servers=node.kafka)
    expected = [producer.send(topic, b"", key.encode()).get(PATIENCE_S).partition for key in KEYS]
    producer.close()
    assert partitions_by_client(node, topic) == {"python": expected, "http": expected, "cli": expected}


def test_the_crc32_partitioner_places_keys_like_librdkafka(node: Node, topic: str) -> None:
    node.create_topic(topic, 7)
    node.cli("topic", "settings", topic, "--set", "partitioner=crc32")
    expected = kafka_write(node, topic, [Record(key.encode(), b"kafka") for key in KEYS])
    with node.client() as client, client.subscribe(topic, "s", start="earliest") as consumer:
        for _ in KEYS:
            consumer.dead_letter(receive(consumer))
    wait_for(lambda: len(node.try_cli("read", f"{topic}.dead", "--format", ".").stdout) == len(KEYS), "dead letters")
    node.cli("dead", "redrive", topic)
    placed = node.cli("read", topic, "--format", "%k %p\\n").splitlines()
    assert sorted(placed) == sorted(2 * [f"{key} {partition}" for key, partition in zip(KEYS, expected, strict=True)])
    assert partitions_by_client(node, topic) == {"python": expected, "http": expected, "cli": expected}


@pytest.mark.parametrize("name", ["." + "x" * 248, ".....", "__a.b-c"], ids=["longest", "dots", "underscores"])
def test_native_clients_accept_every_kafka_topic_name(node: Node, name: str) -> None:
    node.create_topic(name)
    kafka_write(node, name, RECORDS[:1])
    native_write(node, name, RECORDS[1:2])
    assert content_of(node.http("GET", f"/api/v3/topics/{name}/messages")["messages"]) == AS_JSON[:2]
    assert node.cli("read", name, "--format", "%o") == "01"
    with node.client() as client:
        with client.subscribe(name, "s", start="earliest") as consumer:
            consumer.dead_letter(receive(consumer))
        letters = wait_for(lambda: list(client.dead_letters(name).list()), "the dead letter")
    assert [each.message.key for each in letters] == [RECORDS[0].key]


def test_the_released_cli_reads_nulls_directly_and_through_a_proxy(cluster: Cluster, topic: str, tmp_path: Path) -> None:
    released_cli = packages.released_program("andyx-cli", tmp_path)
    cluster.create_topic(topic)
    main = cluster.main_of(topic)
    proxy = next(each for each in cluster if each is not main)
    kafka_write(main, topic, RECORDS, **{"compression.codec": "snappy"})
    native_write(main, topic, RECORDS, compression="zstd")
    count = str(2 * len(RECORDS))
    for name, route in (("direct", ["--server", main.native]), ("proxied", ["--server", proxy.native, "--front-door"])):
        for words in (["read", topic], ["consume", topic, "-s", name, "--from", "earliest", "--count", count]):
            output = subprocess.check_output(
                [released_cli, *route, *words, "--print", "json"], env=ENVIRONMENT, timeout=PATIENCE_S
            )
            assert content_of(map(json.loads, output.splitlines())) == 2 * AS_JSON
    with proxy.client(front_door=True) as client:
        assert list(map(record_of, client.admin.messages(topic, 0))) == 2 * RECORDS
