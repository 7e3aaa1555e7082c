"""A configuration that is accepted has its effect."""

import time
from collections.abc import Callable

import pytest
from confluent_kafka import KafkaError

from support.nodes import Node
from support.operating import BROKER, configs, configure
from support.problems import await_cleared, await_problem
from support.raw import CODECS, batches_of, record_batch, records_of
from support.records import fetch, produce, values_of
from support.servers import Servers
from support.waiting import wait_for

AFTER, BEFORE = "message.timestamp.after.max.ms", "message.timestamp.before.max.ms"
HOUR_MS = 3_600_000


def produce_at(node: Node, topic: str, hours: int) -> int:
    now_ms = time.time_ns() // 1_000_000
    return int(produce(node, topic, record_batch([b"x"] * 2, timestamps_ms=[now_ms, now_ms + hours * HOUR_MS])).error_code)


@pytest.mark.parametrize("codec", CODECS)
def test_batches_are_stored_in_the_codec_of_the_topic(node: Node, topic: str, codec: str) -> None:
    node.create_topic(topic)
    assert configure(node, topic, {"compression.type": codec.replace("none", "uncompressed")}) == 0
    for sent in CODECS:
        produce(node, topic, record_batch([b"order" * 100], codec=sent))
    result = fetch(node, topic)
    assert {(batch.compression_type, batch.validate_crc()) for batch in batches_of(result.records)} == {(CODECS[codec], True)}
    assert values_of(result) == node.cli("read", topic).encode().split() == [b"order" * 100] * len(CODECS)


def test_timestamps_are_limited_only_on_request(node: Node, topic: str) -> None:
    node.create_topic(topic)
    assert produce_at(node, topic, 10_000) == 0
    assert configure(node, topic, {AFTER: 2 * HOUR_MS, BEFORE: 4 * HOUR_MS}) == 0
    invalid = KafkaError.INVALID_TIMESTAMP
    assert [produce_at(node, topic, hours) for hours in (-5, -3, 1, 3)] == [invalid, 0, 0, invalid]


def test_size_limits(node: Node, topic: str) -> None:
    def send(size: int, codec: str) -> int:
        return int(produce(node, topic, record_batch([bytes(size)], codec=codec)).error_code)

    node.create_topic(topic)
    assert configure(node, topic, {"max.message.bytes": 10_000, "max.decompressed.message.bytes": 50_000}) == 0
    assert [send(20_000, "gzip"), send(20_000, "none")] == [0, KafkaError.MSG_SIZE_TOO_LARGE]
    assert send(60_000, "gzip") == KafkaError.INVALID_RECORD
    assert configure(node, topic, {"max.message.bytes": 10 << 20, "max.decompressed.message.bytes": None}) == 0
    assert configs(node, topic)["max.message.bytes"] == str(10 << 20)
    assert [send(8 << 20, "gzip"), send(9 << 20, "gzip")] == [0, KafkaError.MSG_SIZE_TOO_LARGE]


def test_retention_bytes_is_a_floor_and_a_native_limit_a_ceiling(node: Node, topic: str) -> None:
    node.create_topic(topic)
    for _ in range(5):
        produce(node, topic, record_batch([bytes(10_000)]))
    assert configure(node, topic, {"retention.bytes": 25_000}) == 0
    assert wait_for(lambda: node.partitions(topic)[0]["start_offset"]) == 2
    node.cli("retention", "set", topic, "--retention-size", "24000B")
    wait_for(lambda: node.partitions(topic)[0]["start_offset"] == 3)


def test_empty_header_names_are_left_out_for_native_readers(node: Node, topic: str) -> None:
    node.create_topic(topic)
    headers = [("", b"hidden"), ("trace", b"shown")]
    assert produce(node, topic, record_batch([b"order"], headers=headers)).error_code == 0
    assert records_of(fetch(node, topic).records)[0].headers == headers
    node.cli("subscription", "create", topic, "workers", "--from", "earliest", "--max-deliveries", "1")
    node.try_cli("consume", topic, "--subscription", "workers", "--count", "1", "--exec", "false")
    wait_for(lambda: node.try_cli("read", f"{topic}.dead").stdout, "the dead letter")
    for name in (topic, f"{topic}.dead"):
        printed = node.cli("read", name, "--print", "json")
        assert ("shown" in printed, "hidden" in printed) == (True, False)


def test_topics_inherit_the_defaults_of_the_brokers(start_node: Callable[..., Node], topic: str) -> None:
    node = start_node()
    node.create_topic(topic)
    defaults = {f"log.{AFTER}": "1000", "log.retention.ms": "86400000", "message.max.bytes": "5000"}
    assert configure(node, "", defaults, BROKER) == 0
    assert configure(node, "1", defaults, BROKER) == KafkaError.INVALID_REQUEST
    node.restart()
    assert configs(node, "", BROKER) == defaults
    assert configs(node, topic)["retention.ms"] == "86400000"
    assert produce_at(node, topic, 1) == KafkaError.INVALID_TIMESTAMP
    assert configure(node, "", dict.fromkeys(defaults), BROKER) == 0
    assert (configs(node, "", BROKER), configs(node, topic)["retention.ms"]) == ({}, "-1")


def test_an_ignored_value_takes_effect_only_when_it_is_changed(servers: Servers) -> None:
    node, topic = servers.stored_node("5b45825", "extra", "ignored-configs"), "t"
    stored = {AFTER: "1000", "remote.storage.enable": "true", "unclean.leader.election.enable": "true"}
    node.start()
    wait_for(lambda: f"has no effect: {AFTER}=1000" in node.log())
    assert configure(node, topic, stored) == 0
    assert stored.items() <= configs(node, topic).items()
    assert produce_at(node, topic, 1) == 0
    assert configure(node, topic, {AFTER: 2_000, "remote.storage.enable": None}) == 0
    assert produce_at(node, topic, 1) == KafkaError.INVALID_TIMESTAMP
    assert configure(node, topic, {"remote.storage.enable": "true"}) == KafkaError.INVALID_CONFIG
    await_problem(node, "ignored_configuration")
    assert configure(node, topic, dict.fromkeys(stored)) == 0
    await_cleared(node, "ignored_configuration")
