"""A client that needs a missing feature reports an error instead of retrying until it times out."""

import re

import pytest
from confluent_kafka import KafkaError, KafkaException
from confluent_kafka.admin import AdminClient, NewTopic

from support.clients import CLIENTS, Clients
from support.nodes import Node


@pytest.mark.parametrize("client", CLIENTS)
def test_transactions_are_rejected(client: str, clients: Clients, node: Node, topic: str) -> None:
    node.create_topic(topic)
    with clients.start(client, "transact", node.kafka, topic) as producer:
        assert producer.wait() == 1
        # Only some clients pass on the server's explanation.
        assert re.search("does not support transactions|cluster.?authorization", producer.errors(), re.IGNORECASE)
    assert node.partitions(topic)[0]["committed_offset"] == 0


@pytest.mark.parametrize(
    ("client", "error"), [("confluent-kafka", "_FATAL"), ("kafka-clients", "UnsupportedVersionException")]
)
def test_the_consumer_group_protocol_is_rejected(
    client: str, error: str, clients: Clients, node: Node, topic: str, group: str
) -> None:
    node.create_topic(topic)
    with clients.start(client, "consume", node.kafka, topic, group, "consumer") as consumer:
        assert consumer.wait() == 1
        assert error in consumer.errors()


def test_share_groups_are_rejected(clients: Clients, node: Node, topic: str, group: str) -> None:
    node.create_topic(topic)
    with clients.start("kafka-clients", "share", node.kafka, topic, group) as consumer:
        assert consumer.wait() == 1
        assert "UnsupportedVersionException" in consumer.errors()


@pytest.mark.parametrize("policy", ["compact", "compact,delete"])
def test_a_compacted_topic_is_rejected(policy: str, node: Node, topic: str) -> None:
    admin = AdminClient({"bootstrap.servers": node.kafka, "log_level": 0})
    with pytest.raises(KafkaException) as raised:
        admin.create_topics([NewTopic(topic, 1, config={"cleanup.policy": policy})])[topic].result()
    assert raised.value.args[0].code() == KafkaError.INVALID_CONFIG
    assert topic not in admin.list_topics().topics
