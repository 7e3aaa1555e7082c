"""Each client produces and consumes in a group, on one node with default settings."""

import pytest

from support.clients import CLIENTS, Clients
from support.coordinator import committed_offsets
from support.ledger import Ledger
from support.nodes import Node

RECORDS = 300


@pytest.mark.parametrize("client", CLIENTS)
def test_a_group_consumes_each_record_once_and_resumes_at_its_offsets(
    client: str, clients: Clients, node: Node, topic: str, group: str
) -> None:
    node.create_topic(topic, 3)
    ledger = Ledger()
    acknowledged, consumed = [], []
    for _ in range(2):
        with (
            clients.start(client, "produce", node.kafka, topic) as producer,
            clients.start(client, "consume", node.kafka, topic, group) as consumer,
        ):
            ledger.send(producer, RECORDS)
            producer.finish()
            consumer.wait_for_values(RECORDS)
            consumer.finish()
            acknowledged += producer.records()
            consumed += consumer.records()

        ends = ledger.check(acknowledged, consumed)
        assert len(acknowledged) == (0 if client == "kcat" else ledger.sent)
        assert ends == {each["partition"]: each["committed_offset"] for each in node.partitions(topic)}
        assert committed_offsets(node, group) == ends
