"""The Kafka state that a released version stored is complete in this version. See tests/released/README.md."""

import hashlib
import json
from typing import Any

import confluent_kafka as kafka
import pytest
from confluent_kafka import admin

from support.nodes import Node
from support.packages import unpack_released
from support.servers import Servers
from support.timed_messages import wait_for_counts
from support.waiting import PATIENCE_S, wait_for

CENTURY_MS = 100 * 365 * 24 * 3_600_000


def options_for(node: Node) -> dict[str, Any]:
    return {
        "bootstrap.servers": node.kafka,
        "security.protocol": "sasl_plaintext",
        "sasl.mechanism": "SCRAM-SHA-512",
        "sasl.username": "alice",
        "sasl.password": "a good password",
    }


def count_and_digest(node: Node, topic: str, isolation: str = "read_committed") -> list[int | str]:
    options = {"group.id": "reader", "enable.auto.commit": False, "enable.partition.eof": True}
    consumer = kafka.Consumer({**options_for(node), **options, "isolation.level": isolation})
    consumer.assign([kafka.TopicPartition(topic, 0, kafka.OFFSET_BEGINNING)])
    records = []
    while (record := consumer.poll(PATIENCE_S)) is not None and not record.error():
        records.append((record.offset(), record.key(), record.value(), record.headers(), record.timestamp()))
    consumer.close()
    return [len(records), hashlib.sha256(repr(records).encode()).hexdigest()]


def state_of(node: Node) -> dict[str, Any]:
    client = admin.AdminClient(options_for(node))
    state: dict[str, Any] = {name: count_and_digest(node, name) for name in ("k.codecs", "k.table", "k.transactions")}
    state["uncommitted"] = count_and_digest(node, "k.transactions", "read_uncommitted")
    state["offsets"] = {}
    for group in ("billing", "copier"):
        listed = client.list_consumer_group_offsets([kafka.ConsumerGroupTopicPartitions(group)])[group]
        state["offsets"][group] = [[each.topic, each.offset] for each in listed.result(PATIENCE_S).topic_partitions]
    any_acl: list[Any] = ["ANY", None, "ANY", None, None, "ANY", "ANY"]
    acls = client.describe_acls(admin.AclBindingFilter(*any_acl)).result(PATIENCE_S)
    state["acls"] = [[acl.name, acl.principal, acl.operation.name] for acl in acls]
    (configs,) = client.describe_configs([admin.ConfigResource("topic", "k.table")]).values()
    state["policy"] = configs.result(PATIENCE_S)["cleanup.policy"].value
    return state


def released_node(servers: Servers, release: str, directory: str) -> Node:
    """Returns a stopped node with that data directory. The expected files are in the folder `exp` next to it."""
    node = servers.stored_node(release, "data", directory, "--kafka-offsets-retention-ms", str(CENTURY_MS))
    unpack_released(release, "expected", node.directory)
    return node


@pytest.mark.parametrize("release", ["5b45825", "92ecf9c", "4c318a91", "79562cb5", "718cc256"])
def test_records_transactions_offsets_and_acls_survive_the_upgrade(servers: Servers, release: str) -> None:
    node = released_node(servers, release, "kafka")
    expected = json.loads((node.data.parent / "exp/kafka.json").read_text())

    node.start()
    assert state_of(node) == expected
    node.restart()
    assert state_of(node) == expected

    producer = kafka.Producer({**options_for(node), "transactional.id": "copier-1"})
    producer.init_transactions(PATIENCE_S)
    producer.begin_transaction()
    producer.produce("k.transactions", b"new")
    producer.commit_transaction(PATIENCE_S)
    assert count_and_digest(node, "k.transactions")[0] == expected["k.transactions"][0] + 1


@pytest.mark.parametrize("restarts", [False, True], ids=["first-start", "second-start"])
@pytest.mark.parametrize("release", ["79562cb5", "718cc256"])
def test_a_share_group_keeps_its_key_order_back_off_and_delays(servers: Servers, release: str, restarts: bool) -> None:
    """Of a1, b1, a2, b2, a3 and a delayed record, the group has accepted b1 and b2, and has released a1."""
    node = released_node(servers, release, "queues")
    node.start()
    if restarts:
        node.restart()
    node.cli("apply", node.data.parent / "exp/queues.toml", "--dry-run", "--check")

    received: list[tuple[str, int]] = []
    options = {"bootstrap.servers": node.kafka, "group.id": "workers", "share.acknowledgement.mode": "explicit"}
    with kafka.ShareConsumer(options) as worker:
        worker.subscribe(["jobs"])

        def has_received_all() -> bool:
            records = list(worker.poll(0.1))
            assert len({record.key() for record in records}) == len(records), "a key has several records in flight"
            for record in records:
                received.append((record.value().decode(), record.delivery_count()))
                worker.acknowledge(record, kafka.AcknowledgeType.ACCEPT)
            return len(received) >= 4

        wait_for(has_received_all, "the remaining records")
    assert [each for each in received if each != ("delayed", 1)] == [("a1", 2), ("a2", 1), ("a3", 1)]
    assert len(received) == 4
    wait_for_counts(node, "jobs", "share:workers", lag_messages=0, in_flight=0, delayed=0, dead_lettered=0)
