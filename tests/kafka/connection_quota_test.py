"""A user's connection quota delays Kafka clients, but gives them no fatal error."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from typing import Any

import pytest
from confluent_kafka import Producer
from kafka.protocol.admin import DeleteTopicsRequest, DescribeClusterRequest
from kafka.protocol.producer import EndTxnRequest, InitProducerIdRequest

from security_test import PASSWORD, add_user, is_served, sign_in
from support.nodes import Node
from support.raw import Connection
from support.servers import Servers
from support.waiting import PATIENCE_S, wait_for


@pytest.fixture(scope="module")
def secured(module_servers: Servers) -> Node:
    return module_servers.start_node("--require-auth")


def connect(node: Node, user: str) -> Connection:
    connection = node.connect()
    assert sign_in(connection, "PLAIN", user).error_code == 0
    return connection


@pytest.mark.parametrize(
    "message",
    [
        InitProducerIdRequest(transactional_id="t", transaction_timeout_ms=60_000),
        EndTxnRequest(transactional_id="t", producer_id=1, producer_epoch=0, committed=True),
        DeleteTopicsRequest(topic_names=["t"], timeout_ms=60_000),
        DescribeClusterRequest(),
    ],
)
def test_a_connection_over_the_quota_is_closed(secured: Node, topic: str, message: Any) -> None:
    add_user(secured, topic, "--set", "quota-connections=1")
    with connect(secured, topic) as first, connect(secured, topic) as second:
        assert is_served(first)
        second.send(message, 1)
        assert second.is_closed_by_server()
        assert is_served(first)


def test_a_transactional_producer_waits_for_a_connection(secured: Node, topic: str) -> None:
    add_user(secured, topic, "--set", "quota-connections=3")
    secured.create_topic(topic)
    options = {"bootstrap.servers": secured.kafka, "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN"}
    with ThreadPoolExecutor() as executor, ExitStack() as others:
        for _ in range(2):
            assert is_served(others.enter_context(connect(secured, topic)))
        producer = Producer({**options, "sasl.username": topic, "sasl.password": PASSWORD, "transactional.id": topic})
        initialized = executor.submit(producer.init_transactions, PATIENCE_S)
        wait_for(lambda: f"quota-connections=3 of user {topic}" in secured.log(), "a rejection")
    initialized.result()
    producer.begin_transaction()
    producer.produce(topic, b"paid")
    producer.commit_transaction(PATIENCE_S)
    assert wait_for(lambda: secured.cli("read", topic), "the commit marker") == "paid\n"
