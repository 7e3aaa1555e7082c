"""Framing, versions, the order of responses, back-pressure and the options of the listener."""

import random
import re
import socket
import struct
import subprocess
import tomllib
import urllib.error
import urllib.request
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from harness.seeds import seed
from kafka.protocol import admin, consumer, metadata, producer
from kafka.protocol.metadata import ApiVersionsRequest, ApiVersionsResponse, MetadataRequest
from kafka.protocol.producer import ProduceRequest

from support.nodes import ENVIRONMENT, Node, free_address, run_program
from support.packages import CLI, SERVER
from support.raw import Connection, record_batch, records_of
from support.records import fetch_request, produce_request
from support.servers import Servers
from support.waiting import PATIENCE_S, wait_for
from wire_table_test import read_table

UNSUPPORTED_VERSION = 35
REBOOTSTRAP_REQUIRED = 129
PRODUCE, METADATA, SASL_HANDSHAKE, API_VERSIONS = 0, 3, 17, 18
DELEGATION_TOKEN_KEYS = (38, 39, 40, 41)
DELEGATION_TOKEN_AUTH_DISABLED = 61


def frame(key: int, version: int, body: bytes = b"") -> bytes:
    """Returns a request with the correlation id 7 and the client id "raw"."""
    request = struct.pack(">hhih3s", key, version, 7, 3, b"raw") + body
    return struct.pack(">i", len(request)) + request


def produce(topic: str, *values: bytes, acks: int = -1, partitions: int = 1) -> Any:
    return produce_request(topic, dict.fromkeys(range(partitions), record_batch(values)), acks, timeout_ms=60_000)


def fetch(topic: str, offset: int = 0, wait_ms: int = 0) -> Any:
    return fetch_request(topic, {0: offset}, partition_max_bytes=2**22, max_wait_ms=wait_ms)


def stored(response: Any) -> Any:
    (partition,) = response.responses[0].partition_responses
    assert partition.error_code == 0
    return partition


def brokers(address: str) -> list[str]:
    with Connection(address) as connection:
        return [f"{each.host}:{each.port}" for each in connection.request(MetadataRequest(topics=[]), 12).brokers]


def metric(node: Node, sample: str) -> int:
    found = re.search(rf"^{re.escape(sample)} (\d+)$", node.http("GET", "/metrics"), re.MULTILINE)
    return int(found[1]) if found else 0


def test_api_versions_offers_what_old_clients_look_for(node: Node) -> None:
    ranges = {each.api_key: each for each in node.request(ApiVersionsRequest(), 0).api_keys}
    # librdkafka turns off compression, groups or SASL unless these start at 0.
    assert [ranges[key].min_version for key in (PRODUCE, 10, 11, SASL_HANDSHAKE)] == [0, 0, 0, 0]
    # Transactions, ConsumerGroupDescribe and share groups are served, but streams groups are not.
    assert ranges.keys() & {24, 25, 26, 28, 69, 76, 88} == {24, 25, 26, 28, 69, 76}


def test_api_versions_of_a_future_version_is_answered_in_version_0(node: Node) -> None:
    with node.connect() as connection:
        connection.socket.sendall(frame(API_VERSIONS, 99, b"a future format"))
        response = ApiVersionsResponse.decode(connection.receive_frame()[4:], version=0)
        assert response.error_code == UNSUPPORTED_VERSION
        assert API_VERSIONS in [each.api_key for each in response.api_keys]
        assert connection.request(ApiVersionsRequest(), 3).error_code == 0


def test_a_client_that_expects_another_node_is_told_to_bootstrap_again(node: Node) -> None:
    cluster_id = node.request(MetadataRequest(topics=[]), 12).cluster_id.encode()
    for named, node_id, error in (
        (cluster_id, node.id, 0),
        (cluster_id, node.id + 1, REBOOTSTRAP_REQUIRED),
        (b"other", node.id, REBOOTSTRAP_REQUIRED),
    ):
        with node.connect() as connection:
            body = b"\0\2a\0021" + bytes([len(named) + 1]) + named + struct.pack(">ib", node_id, 0)
            connection.socket.sendall(frame(API_VERSIONS, 5, body))
            assert struct.unpack_from(">ih", connection.receive_frame()) == (7, error)


def empty_struct(fields: list[Any], version: int, is_flexible: bool) -> bytes:
    """Encodes fields of the server's table of messages as zeros, and as empty strings and arrays."""
    sizes = {"bool": 1, "int8": 1, "int16": 2, "int32": 4, "int64": 8, "uuid": 16}
    encoded = b""
    for field in fields:
        if field["tag"] is not None or not field["versions"]["first"] <= version <= field["versions"]["last"]:
            continue
        if not field["is_array"] and field["type"] in sizes:
            encoded += bytes(sizes[field["type"]])
        elif is_flexible:
            encoded += b"\1"
        else:
            encoded += bytes(2 if field["type"] == "string" and not field["is_array"] else 4)
    return encoded + b"\0" * is_flexible


def test_every_advertised_version_of_every_request_is_answered(node: Node) -> None:
    classes = {
        each.API_KEY: each
        for module in (admin, consumer, metadata, producer)
        for name, each in vars(module).items()
        if name.endswith("Request")
    }
    table = {api["key"]: api for api in read_table()}
    unanswered = []
    for api in node.request(ApiVersionsRequest(), 0).api_keys:
        kind = classes.get(api.api_key)
        for version in range(api.min_version, api.max_version + 1):
            with node.connect() as connection:
                try:
                    if kind and kind.min_version <= version <= kind.max_version:
                        connection.request(kind(acks=1) if kind is ProduceRequest else kind(), version)
                    else:  # kafka-python lacks this version.
                        is_flexible = version >= table[api.api_key]["first_flexible"]
                        body = empty_struct(table[api.api_key]["request"], version, is_flexible)
                        connection.socket.sendall(frame(api.api_key, version, b"\0" * is_flexible + body))
                        assert connection.receive_frame().startswith(struct.pack(">i", 7))
                except ConnectionError:
                    unanswered.append((api.api_key, version))
    # These are advertised only because older versions of librdkafka would otherwise not compress.
    assert unanswered == [(PRODUCE, 0), (PRODUCE, 1), (PRODUCE, 2)]


def test_delegation_tokens_are_reported_as_disabled(node: Node) -> None:
    with node.connect() as connection:
        for key in DELEGATION_TOKEN_KEYS:
            connection.socket.sendall(frame(key, 1, bytes(12)))
            assert struct.unpack_from(">ih", connection.receive_frame()) == (7, DELEGATION_TOKEN_AUTH_DISABLED)


def test_unknown_tagged_fields_and_trailing_bytes_are_ignored(node: Node) -> None:
    tags = b"\2\5\3abc\x81\1\0"
    with node.connect() as connection:
        connection.socket.sendall(frame(METADATA, 12, tags + b"\1\0\0" + tags + b"\0\0\0"))
        assert connection.receive_frame().startswith(struct.pack(">i", 7))


MALFORMED = {
    "empty": struct.pack(">i", 0),
    "negative size": struct.pack(">i", -1),
    "too large": struct.pack(">i", 100 * 2**20 + 1),
    "short header": struct.pack(">ihh", 4, METADATA, 1),
    "client id too long": struct.pack(">ihhih", 10, METADATA, 1, 7, 5),
    "unknown key": frame(200, 0),
    "negative key": frame(-1, 0),
    "unsupported version": frame(METADATA, 99),
    "negative version": frame(METADATA, -1),
    "produce version 2": frame(PRODUCE, 2, struct.pack(">hii", 1, 0, 0)),
    "truncated": frame(METADATA, 1, b"\0\0"),
    "count beyond the frame": frame(METADATA, 1, struct.pack(">i", 2**31 - 1)),
    "string beyond the frame": frame(METADATA, 1, struct.pack(">ih", 1, 9) + b"x"),
    "null name": frame(METADATA, 1, struct.pack(">ih", 1, -1)),
    "too many elements": frame(METADATA, 1, struct.pack(">i", 120_001) + bytes(240_002)),
    "endless varint": frame(METADATA, 12, b"\0" + b"\xff" * 9),
    "tag beyond the frame": frame(METADATA, 12, b"\1\0\x7f"),
    "records beyond the frame": frame(PRODUCE, 3, struct.pack(">hhiih1siii", -1, 1, 0, 1, 1, b"t", 1, 0, 99)),
}


@pytest.mark.parametrize("fault", MALFORMED)
def test_a_malformed_request_closes_only_its_own_connection(fault: str, node: Node) -> None:
    with node.connect() as bystander, node.connect() as connection:
        connection.socket.sendall(frame(API_VERSIONS, 0) + MALFORMED[fault] + frame(API_VERSIONS, 0))
        connection.receive_frame()
        assert connection.is_closed_by_server()
        assert bystander.request(ApiVersionsRequest(), 0).error_code == 0
        peer = "{}:{}".format(*connection.socket.getsockname())
        wait_for(lambda: re.search(f"Kafka connection rejected.*{peer}.*message=", node.log()), "the log line")


def test_requests_may_be_split_anywhere(node: Node, topic: str) -> None:
    chance = random.Random(seed())
    node.create_topic(topic)
    values = [chance.randbytes(chance.choice([0, 1, 100, 5_000, 70_000])) for _ in range(40)]
    with node.connect() as connection:
        stream = b"".join(connection.encode(produce(topic, value, acks=0), 9) for value in values)
        while stream:
            size = chance.choice([1, 2, 3, 5, 50, 9_000, 80_000])
            connection.socket.sendall(stream[:size])
            stream = stream[size:]
    wait_for(lambda: node.partitions(topic)[0]["committed_offset"] == len(values), "the records")
    records = records_of(node.request(fetch(topic), 11).responses[0].partitions[0].records)
    assert [record.value for record in records] == values


def test_responses_keep_the_order_of_requests(node: Node, topic: str) -> None:
    node.create_topic(topic)
    with node.connect() as connection:
        for _ in range(20):
            connection.send(produce(topic, b"synced"), 9)
            connection.send(produce(topic, b"not acknowledged", acks=0), 9)
            connection.send(produce(topic, b"rejected immediately", acks=5), 9)
            connection.send(produce(topic, b"synced"), 9)
            connection.send(fetch(topic), 11)
        for first in range(0, 60, 3):
            assert stored(connection.receive()).base_offset == first
            assert connection.receive().responses[0].partition_responses[0].error_code != 0
            assert stored(connection.receive()).base_offset == first + 2
            # The Fetch ran after the requests before it, and before those after it.
            assert connection.receive().responses[0].partitions[0].high_watermark == first + 3


def test_nothing_overtakes_a_waiting_fetch(node: Node, topic: str) -> None:
    node.create_topic(topic)
    with node.connect() as connection:
        connection.send(fetch(topic, wait_ms=60_000), 11)
        connection.send(produce(topic, b"second" * 6_000), 9)
        assert stored(node.request(produce(topic, b"first"), 9)).base_offset == 0
        assert [each.value for each in records_of(connection.receive().responses[0].partitions[0].records)] == [
            b"first"
        ]
        assert stored(connection.receive()).base_offset == 1


def test_more_requests_than_may_be_in_flight_are_all_answered(node: Node, topic: str) -> None:
    node.create_topic(topic)
    with node.connect() as connection, ThreadPoolExecutor(1) as sender:
        sending = sender.submit(connection.socket.sendall, connection.encode(produce(topic, b"x"), 3) * 3_000)
        offsets = [struct.unpack(">hq", connection.receive_frame()[-22:-12]) for _ in range(3_000)]
        sending.result()
    assert offsets == [(0, offset) for offset in range(3_000)]


def test_a_request_may_be_larger_than_a_native_frame(node: Node, topic: str) -> None:
    node.create_topic(topic, 12)
    response = node.request(produce(topic, bytes(1_000_000), partitions=12), 9)
    assert [each.error_code for each in response.responses[0].partition_responses] == [0] * 12


def test_large_requests_take_turns_if_memory_is_short(start_node: Callable[..., Node]) -> None:
    node = start_node("--memory-limit", "128MB")
    node.create_topic("t", 4)
    node.create_topic("empty")
    with node.connect() as waiting, ThreadPoolExecutor(13) as threads:
        large = waiting.encode(produce("t", bytes(2_000_000), partitions=4), 3)
        # This request is stuck behind a long poll, and must not keep the others from being received.
        waiting.send(fetch("empty", wait_ms=60_000), 11)
        threads.submit(waiting.socket.sendall, large)

        def send_two(_: int) -> None:
            with node.connect() as connection:
                connection.socket.sendall(large * 2)
                connection.receive_frame()
                connection.receive_frame()

        list(threads.map(send_two, range(12)))
        assert [each["committed_offset"] for each in node.partitions("t")] == [24] * 4
        stored(node.request(produce("empty", b"x"), 9))
        waiting.receive()
        waiting.receive_frame()


def test_a_client_that_does_not_read_is_not_served_further(node: Node, topic: str) -> None:
    node.create_topic(topic)
    stored(node.request(produce(topic, bytes(3_000_000)), 9))
    sample = 'andyx_kafka_requests_total{request="Fetch"}'
    before = metric(node, sample)
    with node.connect() as connection:
        connection.socket.sendall(connection.encode(fetch(topic), 11) * 60)
        wait_for(lambda: metric(node, sample) >= before + 11, "the send queue to fill")
        for _ in range(40):
            stored(node.request(produce(topic, bytes(1)), 9))
        assert metric(node, sample) < before + 30
        for _ in range(60):
            assert len(connection.receive_frame()) > 3_000_000


def test_a_producer_may_close_its_side_before_the_responses(node: Node, topic: str) -> None:
    node.create_topic(topic)
    with node.connect() as connection:
        for _ in range(5):
            connection.send(produce(topic, b"x"), 9)
        connection.socket.shutdown(socket.SHUT_WR)
        assert [stored(connection.receive()).base_offset for _ in range(5)] == list(range(5))
        assert connection.is_closed_by_server()


def test_a_client_that_leaves_during_a_fetch_is_noticed(node: Node, topic: str) -> None:
    node.create_topic(topic)
    with node.connect() as connection:
        connection.send(fetch(topic, wait_ms=60_000), 11)
        connection.socket.shutdown(socket.SHUT_WR)
        assert connection.is_closed_by_server()


def test_errors_are_counted(node: Node, topic: str) -> None:
    errors = 'andyx_kafka_errors_total{request="Fetch",error="UNKNOWN_TOPIC_OR_PARTITION"}'
    rejected = 'andyx_kafka_rejected_connections_total{error="bad_frame"}'
    before = metric(node, errors), metric(node, rejected)
    node.request(fetch(topic), 11)
    with node.connect() as connection:
        connection.socket.sendall(MALFORMED["truncated"])
        assert connection.is_closed_by_server()
    assert (metric(node, errors), metric(node, rejected)) == (before[0] + 1, before[1] + 1)


def test_clients_on_the_wrong_port_are_told_the_right_one(node: Node) -> None:
    def cli(*options: str) -> str:
        return run_program(CLI, "--server", node.kafka, "--timeout", "2000", *options, "topic", "list").stderr

    assert node.native in cli()
    assert "TLS" in cli("--tls")
    with pytest.raises(urllib.error.HTTPError) as raised:
        urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{node.kafka}/", timeout=PATIENCE_S)
    assert b"--http-listen" in raised.value.read()
    with Connection(node.native) as connection:
        connection.send(ApiVersionsRequest(), 3)
        wait_for(lambda: "not the Kafka protocol" in node.log(), "the log line")
    assert re.search("not the Kafka protocol.*remedy=.*--kafka-listen", node.log())


def test_an_idle_connection_is_closed_but_a_waiting_one_is_not(start_node: Callable[..., Node]) -> None:
    node = start_node("--kafka-idle-timeout-ms", "1s")
    node.create_topic("t")
    with node.connect() as waiting:
        waiting.send(fetch("t", wait_ms=60_000), 11)
        for _ in range(2):
            with node.connect() as idle:
                assert idle.is_closed_by_server()
        stored(node.request(produce("t", b"x"), 9))
        assert waiting.receive().responses[0].partitions[0].high_watermark == 1
        # A waiting request does not delay the shutdown either.
        waiting.send(fetch("t", offset=1, wait_ms=60_000), 11)
        node.stop()
    assert "did not complete before shutdown" not in node.log()


def test_each_listener_has_its_own_address_and_namespace(servers: Servers) -> None:
    inside = free_address()
    node = servers.start_node(
        *("--kafka-listen", f"{inside},outside=127.0.0.1:0"),
        *("--kafka-advertise", "outside=kafka.example.org:0"),
        *("--kafka-namespace", "outside=shop/orders/eu"),
    )
    outside = wait_for(lambda: re.search(r"name=outside listen=(127.0.0.1:(\d+))", node.log()), "the log line")
    assert brokers(inside) == [inside]
    assert brokers(outside[1]) == [f"kafka.example.org:{outside[2]}"]
    node.create_topic("shop/orders/eu/placed")
    for address, names in ((inside, []), (outside[1], ["placed"])):
        with Connection(address) as connection:
            assert [each.name for each in connection.request(MetadataRequest(topics=None), 12).topics] == names


def test_a_wildcard_listener_advertises_the_host_of_the_node(servers: Servers) -> None:
    node = servers.new_node()
    node.options += ["--kafka-listen", node.kafka.replace("127.0.0.1", "0.0.0.0"), "--require-auth"]
    node.start()
    assert f"advertise={node.kafka}" in node.log()


def test_an_address_that_is_in_use_fails_the_start(node: Node, tmp_path: Path) -> None:
    result = run_program(SERVER, "--data-dir", tmp_path, "--listen", "127.0.0.1:0", "--kafka-listen", node.kafka)
    assert result.returncode == 1
    assert "address_in_use: --kafka-listen" in result.stderr


def test_the_default_listener_is_left_out_if_its_port_is_in_use(tmp_path: Path) -> None:
    # The default ports are only certain to be free in a network namespace.
    if subprocess.run(["unshare", "-rn", "ip", "link", "set", "lo", "up"], check=False).returncode != 0:
        pytest.skip("network namespaces are not available")
    script = """
        ip link set lo up
        start() { "$0" --dev "${@:2}" >"$1" 2>&1 & until grep -qs "ready on" "$1"; do sleep 0.05; kill -0 $! || exit; done; }
        start alone; kill $!; wait
        start off --kafka-listen off; kill $!; wait
        start elsewhere --listen 127.0.0.1:7000; kill $!; wait
        start occupant --listen 127.0.0.1:9092; start second; kill $(jobs -p); wait
    """
    subprocess.run(["unshare", "-rn", "bash", "-c", script, SERVER], cwd=tmp_path, env=ENVIRONMENT, check=True)
    assert "listen=127.0.0.1:9092 advertise=127.0.0.1:9092" in (tmp_path / "alone").read_text()
    assert "running without a Kafka listener" in (tmp_path / "second").read_text()
    for name in ("off", "elsewhere", "second"):
        assert "serving Kafka clients" not in (tmp_path / name).read_text()
        assert "--kafka-listen" in (tmp_path / name).read_text()


@pytest.mark.parametrize(
    "options",
    [
        "--kafka-listen 9092",
        "--kafka-listen PLAINTEXT://localhost:9092",
        "--kafka-listen localhost:1,localhost:2",
        "--kafka-listen a.b=localhost:1",
        "--kafka-advertise other=localhost:1",
        "--kafka-advertise 0.0.0.0:9092",
        "--kafka-advertise localhost:9092 --listen 127.0.0.1:7000",
        "--kafka-namespace shop",
        "--kafka-require-tls other",
        "--kafka-require-tls default",
    ],
)
def test_a_wrong_option_is_named(options: str) -> None:
    result = run_program(SERVER, "--print-config", *options.split())
    assert result.returncode == 1
    assert result.stderr.startswith(options.split()[0])


def test_options_can_come_from_a_file_and_the_environment(tmp_path: Path) -> None:
    file = tmp_path / "andyx.toml"
    file.write_text('kafka-listen = ["a=localhost:1", "b=localhost:2"]\n')
    result = run_program(SERVER, "--print-config", "--config", file, ANDYX_KAFKA_ADVERTISE="b=example.org:3")
    printed = tomllib.loads(result.stdout)
    assert (printed["kafka-listen"], printed["kafka-advertise"]) == ("a=localhost:1,b=localhost:2", "b=example.org:3")
