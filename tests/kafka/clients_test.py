"""Each client produces and consumes in a group, on one node with default settings.

The clients that cannot meet the stricter checks of failover_test.py also run on three nodes here.
"""

import pytest

from failover_test import PARTITIONS, send_until_every_partition_delivers
from support.clients import AT_LEAST_ONCE_CLIENTS, CLIENTS, Clients
from support.coordinator import committed_offsets, find_coordinator
from support.ledger import Ledger
from support.nodes import Cluster, Node
from support.waiting import wait_for

RECORDS = 300


@pytest.mark.parametrize("client", CLIENTS + AT_LEAST_ONCE_CLIENTS)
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


@pytest.mark.failover
@pytest.mark.parametrize("client", AT_LEAST_ONCE_CLIENTS)
def test_nothing_is_lost_if_the_main_and_coordinator_is_killed(
    client: str, clients: Clients, cluster: Cluster, topic: str, group: str
) -> None:
    cluster.create_topic(topic, PARTITIONS)
    ledger = Ledger()
    with (
        clients.start(client, "produce", cluster.kafka, topic) as producer,
        clients.start(client, "consume", cluster.kafka, topic, group) as consumer,
    ):
        send_until_every_partition_delivers(ledger, producer, consumer)
        cluster.settle()
        victim = cluster[find_coordinator(cluster[1], group).node_id]
        if victim.id not in {each["main"] for each in victim.partitions(topic)}:
            cluster.elect(topic, victim)
            send_until_every_partition_delivers(ledger, producer, consumer)

        ledger.send(producer, 50)
        victim.kill()
        send_until_every_partition_delivers(ledger, producer, consumer)
        producer.finish()
        acknowledged = sorted(producer.records())
        ends = {record.partition: record.offset + 1 for record in acknowledged}
        wait_for(lambda: committed_offsets(cluster.running(), group) == ends, "a commit of all records")
        consumer.finish()
        consumed = list(dict.fromkeys(consumer.records()))

    assert ends == {each["partition"]: each["committed_offset"] for each in cluster.running().partitions(topic)}
    assert sorted(int(record.value) for record in acknowledged) == list(range(ledger.sent))
    assert set(acknowledged) - set(consumed) == set(), "lost"
    for partition, end in ends.items():
        assert [record.offset for record in consumed if record.partition == partition] == list(range(end))
    if client == "sarama":
        ledger.check(acknowledged, consumed)
