"""andyx-cli mirror with a real Kafka broker, which the tests share."""

import json
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import (
    AdminClient,
    ScramCredentialInfo,
    ScramMechanism,
    UserScramCredentialUpsertion,
)

from support.apache_kafka import ApacheKafka
from support.engines import TEST_TIMEOUT_S
from support.mirror import Mirror, assert_same, contents, create_topic, fill, send
from support.nodes import Node, free_address
from support.packages import SERVER
from support.waiting import PATIENCE_S, wait_for

pytestmark = [pytest.mark.connect, pytest.mark.timeout(TEST_TIMEOUT_S)]

SESSION_MS = 1_500


@pytest.fixture(scope="module")
def files(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("kafka")
    subprocess.run([SERVER, "certs", folder], check=True, capture_output=True)
    (folder / "keys.pem").write_text((folder / "node.key").read_text() + (folder / "node.pem").read_text())
    return folder


@pytest.fixture(scope="module")
def secure_address() -> str:
    return free_address()


@pytest.fixture(scope="module")
def kafka(files: Path, secure_address: str) -> Iterator[ApacheKafka]:
    module = "org.apache.kafka.common.security.scram.ScramLoginModule required;"
    settings = {
        "ssl.keystore.type": "PEM",
        "ssl.keystore.location": files / "keys.pem",
        "sasl.enabled.mechanisms": "SCRAM-SHA-512",
        "listener.name.sasl_ssl.scram-sha-512.sasl.jaas.config": module,
        "connections.max.reauth.ms": SESSION_MS,
        "log.cleaner.backoff.ms": 200,
        "log.cleaner.dedupe.buffer.size": 2 << 20,
        "log.retention.hours": 100,
    }
    with ApacheKafka(files, settings, SASL_SSL=secure_address) as broker:
        broker.wait_until_ready()
        yield broker


def consume(servers: str, group: str, topic: str, count: int) -> list[tuple[Any, Any]]:
    """Consumes `count` records in a group, commits, and returns their positions."""
    # While it closes, librdkafka can commit the offsets of transaction markers that it has only prefetched.
    settings = {"group.id": group, "auto.offset.reset": "earliest", "enable.auto.commit": False}
    consumer = Consumer({"bootstrap.servers": servers, **settings})
    consumer.subscribe([topic])
    try:
        positions: list[tuple[Any, Any]] = [(each.partition(), each.offset()) for each in consumer.consume(count, PATIENCE_S)]
        offsets = [TopicPartition(topic, partition, offset + 1) for partition, offset in dict(positions).items()]
        consumer.commit(offsets=offsets, asynchronous=False)
        return positions
    finally:
        consumer.close()


def test_a_group_and_a_producer_continue_after_the_move(
    kafka: ApacheKafka, node: Node, topic: str, group: str, tmp_path: Path
) -> None:
    create_topic(kafka.address, topic, 2)
    fill(kafka.address, topic, 2)
    admin = AdminClient({"bootstrap.servers": kafka.address})
    for future in admin.delete_records([TopicPartition(topic, 0, 7)]).values():
        future.result()
    before = consume(kafka.address, group, topic, 300)
    mirror = Mirror(tmp_path, kafka.address, node.native, topic)
    with mirror.running():
        mirror.await_copy()
        assert mirror.result("verify") == mirror.result("promote") == []
    assert_same(kafka.address, node.kafka, topic, 2)
    assert str(100 * 3_600_000) in node.cli("--output", "json", "retention", "describe", f"default/default/default/{topic}")
    send(node.kafka, topic, range(10), 2)
    everything = [record[:2] for record in contents(node.kafka, topic, 2)]
    assert len(everything) == 520 - 7 + 10
    assert sorted(before + consume(node.kafka, group, topic, len(everything) - 300)) == everything


def test_compacted_batches_keep_their_offsets(kafka: ApacheKafka, node: Node, topic: str, tmp_path: Path) -> None:
    configs = {"cleanup.policy": "compact", "segment.ms": "100", "min.cleanable.dirty.ratio": "0.0001"}
    create_topic(kafka.address, topic, 1, configs | {"message.timestamp.type": "LogAppendTime"})
    fill(kafka.address, topic, 1)
    producer = Producer({"bootstrap.servers": kafka.address})
    producer.produce(topic, None, "key-3")

    def is_compacted() -> bool:
        producer.produce(topic, "rolls the segment", "last")
        producer.flush(PATIENCE_S)
        found = contents(kafka.address, topic)
        return [value for _, _, _, key, value, _ in found if key == b"key-3"] == [None]

    wait_for(is_compacted, "compaction", pause_s=0.5)
    mirror = Mirror(tmp_path, kafka.address, node.native, topic)
    with mirror.running():
        mirror.await_copy()
    original, copy = ({record[3]: record for record in contents(each, topic)} for each in (kafka.address, node.kafka))
    assert (copy, len(copy)) == (original, 11)
    assert mirror.result("verify") == []


def test_an_unsupported_batch_is_skipped_only_on_request(kafka: ApacheKafka, node: Node, topic: str, tmp_path: Path) -> None:
    create_topic(kafka.address, topic, 2)
    send(kafka.address, topic, range(10), 2)
    producer = Producer({"bootstrap.servers": kafka.address})
    producer.produce(topic, "many headers", partition=0, headers=[("name", b"")] * 1001)
    assert producer.flush(PATIENCE_S) == 0
    send(kafka.address, topic, range(10), 2)
    mirror = Mirror(tmp_path, kafka.address, node.native, topic)
    with mirror.running() as process:
        process.wait_for(lambda: "unsupported_batch: the batch at offset 5" in process.log(), "the problem")
        assert mirror.states() == [("stopped", "unsupported_batch"), ("mirroring", None)]
        wait_for(lambda: [each["mirrored_offset"] for each in mirror.result("status")] == [5, 10], "the other batches")
        mirror.assert_refused("unsupported_batch")
    with mirror.running("--skip", f"{topic}:0:5") as process:
        mirror.await_copy()
    assert ("skipping the batch" in process.log(), "unsupported_batch" in process.log()) == (True, False)
    assert mirror.states() == [("mirroring", "gap"), ("mirroring", None)]
    differences = json.loads(mirror.attempt("verify").stdout)["differences"]
    assert [(each["partition"], each["offset"], each["reason"]) for each in differences] == [(0, 5, "missing")]


def test_scram_sessions_are_renewed_and_a_crash_is_outlasted(
    kafka: ApacheKafka, secure_address: str, files: Path, node: Node, topic: str, tmp_path: Path
) -> None:
    admin = AdminClient({"bootstrap.servers": kafka.address, "log_level": 0})
    user = UserScramCredentialUpsertion("alice", ScramCredentialInfo(ScramMechanism.SCRAM_SHA_512, 4096), b"secret")
    admin.alter_user_scram_credentials([user])["alice"].result()
    create_topic(kafka.address, topic)
    config = tmp_path / "source.properties"
    config.write_text(
        f"security.protocol=sasl_ssl\nssl.ca.location={files}/ca.pem\n"
        "sasl.mechanism=SCRAM-SHA-512\nsasl.username=alice\nsasl.password=secret\n"
    )
    mirror = Mirror(tmp_path, secure_address, node.native, topic, "--source-config", config)
    wait_for(lambda: mirror.attempt("status").returncode == 0, "the user")
    with mirror.running() as process:
        started = time.monotonic()
        while time.monotonic() - started < 3 * SESSION_MS / 1000:
            send(kafka.address, topic, range(10))
            mirror.await_copy()
        assert "retrying" not in process.log()
        kafka.kill()
        kafka.start()
        kafka.wait_for(lambda: kafka.log().count("Kafka Server started") == 2, "the restart")
        send(kafka.address, topic, range(10))
        mirror.await_copy()
        assert mirror.states() == [("mirroring", None)]
    assert_same(kafka.address, node.kafka, topic)
