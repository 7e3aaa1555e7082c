"""Nulls, partitioners and topic names, which the client shares with Kafka clients."""

import copy
import pickle

import pytest
from conftest import connect, coroutine

import andyx
import andyx.blocking
from andyx.partitioner import KAFKA_HASHES
from andyx.topics import topic_path

# librdkafka computed these partitions, out of 1,000, with "murmur2" and with "consistent".
PARTITIONS = {
    b"": (681, 0),
    b"a": (524, 907),
    b"ab": (434, 885),
    b"abc": (107, 578),
    b"abcd": (100, 369),
    b"order-17": (961, 420),
    "Zürich€".encode(): (900, 495),
    b"\xff\xfe\xfd": (92, 61),
}


def test_keys_go_to_the_same_partitions_as_with_kafka_clients():
    for key, expected in PARTITIONS.items():
        assert (KAFKA_HASHES[1](key) % 1000, KAFKA_HASHES[2](key) % 1000) == expected


def test_null_is_empty_and_stays_null_if_it_is_copied():
    assert andyx.NULL == b""
    assert copy.deepcopy(andyx.NULL) is andyx.NULL
    assert pickle.loads(pickle.dumps(andyx.NULL)) is andyx.NULL


@coroutine
async def test_nulls_and_empty_values_stay_distinct(server, topic):
    async with connect(server) as client, client.producer(topic) as producer:
        headers = [("n" * 1024, andyx.NULL), ("e", b"")]
        await producer.send_many([b"", andyx.NULL, andyx.OutMessage(b"", headers=headers)])
        await producer.send(andyx.NULL, headers=headers * 500)
        nulls = [
            (each.payload is andyx.NULL, [value is andyx.NULL for _, value in each.headers])
            async for each in client.admin.messages(topic, 0)
        ]
    assert nulls == [(False, []), (True, []), (False, [True, False]), (True, [True, False] * 500)]


def test_the_blocking_producer_sends_nulls(server, topic):
    with andyx.blocking.connect(server.address) as client, client.producer(topic) as producer:
        producer.send_nowait(andyx.NULL).result()
        assert next(iter(client.admin.messages(topic, 0))).payload is andyx.NULL


def test_the_last_part_of_a_topic_name_can_be_any_kafka_name():
    for name in (".hidden", "...", "x" * 249):
        assert topic_path(name) == f"default/default/default/{name}"
    for name in (".", "..", "x" * 250, ".a/b/c/d", "x" * 129 + "/b/c/d"):
        with pytest.raises(andyx.Error, match="bad_name"):
            topic_path(name)
