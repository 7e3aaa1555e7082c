"""The Kafka state that a released version stored is complete in this version. See tests/released/README.md."""

import hashlib
import json
import subprocess
from typing import Any

import confluent_kafka as kafka
import pytest
from confluent_kafka import admin

from support.nodes import Node
from support.packages import REPOSITORY
from support.servers import Servers
from support.waiting import PATIENCE_S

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


@pytest.mark.parametrize("release", ["5b45825", "92ecf9c", "4c318a91"])
def test_records_transactions_offsets_and_acls_survive_the_upgrade(servers: Servers, release: str) -> None:
    node = servers.new_node("--kafka-offsets-retention-ms", str(CENTURY_MS))
    folder = node.data.parent
    for archive in ("data.tar.xz", "expected.tar.xz"):
        subprocess.run(["tar", "-xf", REPOSITORY / "tests/released" / release / archive, "-C", folder], check=True)
    (folder / "kafka").rename(node.data)
    expected = json.loads((folder / "exp/kafka.json").read_text())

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
