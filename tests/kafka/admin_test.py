"""Metadata, topics and configurations, through confluent-kafka's admin client and raw requests."""

import uuid
from collections.abc import Callable
from concurrent.futures import Future
from typing import Any

import pytest
from confluent_kafka import KafkaError, KafkaException, Producer
from confluent_kafka.admin import (
    AdminClient,
    AlterConfigOpType,
    ConfigEntry,
    ConfigResource,
    ConfigSource,
    NewPartitions,
    NewTopic,
)
from kafka.protocol.admin import CreateTopicsRequest, DeleteTopicsRequest
from kafka.protocol.metadata import MetadataRequest
from kafka.protocol.producer import ProduceRequest

from support.nodes import Cluster, Node
from support.raw import record_batch
from support.waiting import PATIENCE_S, wait_for

UNKNOWN_TOPIC_ID = 100
OWN = ConfigSource.DYNAMIC_TOPIC_CONFIG.value
INHERITED = ConfigSource.DYNAMIC_DEFAULT_BROKER_CONFIG.value
DEFAULT = ConfigSource.DEFAULT_CONFIG.value
DAY_MS = 86_400_000


def outcome(futures: dict[Any, Future[Any]]) -> int:
    """Returns the error code of a call about one resource."""
    (future,) = futures.values()
    try:
        future.result(PATIENCE_S)
    except KafkaException as error:
        return int(error.args[0].code())
    return 0


class Admin:
    def __init__(self, servers: str) -> None:
        self.client = AdminClient({"bootstrap.servers": servers})

    def create(self, topic: str, partitions: int = -1, *, validate_only: bool = False, **options: Any) -> int:
        return outcome(self.client.create_topics([NewTopic(topic, partitions, **options)], validate_only=validate_only))

    def entries(self, name: str, kind: str = "topic") -> dict[str, ConfigEntry]:
        (future,) = self.client.describe_configs([ConfigResource(kind, name)]).values()
        return dict(future.result(PATIENCE_S))

    def config(self, topic: str, key: str) -> tuple[str | None, int]:
        entry = self.entries(topic)[key]
        return entry.value, ConfigSource(entry.source).value

    def own(self, topic: str) -> dict[str, str | None]:
        entries = self.entries(topic).items()
        return {key: entry.value for key, entry in entries if ConfigSource(entry.source).value == OWN}

    def edit(self, topic: str, key: str, value: str | None, operation: str = "SET", **options: bool) -> int:
        entry = ConfigEntry(key, value, incremental_operation=AlterConfigOpType[operation])
        resource = ConfigResource("topic", topic, incremental_configs=[entry])
        return outcome(self.client.incremental_alter_configs([resource], **options))


@pytest.fixture(scope="module")
def admin(node: Node) -> Admin:
    return Admin(node.kafka)


def metadata(node: Node, *topics: str | uuid.UUID, create: bool = False, version: int = 12) -> Any:
    wanted = MetadataRequest.MetadataRequestTopic
    listed = [wanted(name=each) if isinstance(each, str) else wanted(name=None, topic_id=each) for each in topics]
    return node.request(MetadataRequest(topics=listed or None, allow_auto_topic_creation=create), version)


def described(node: Node, topic: str | uuid.UUID, create: bool = False) -> Any:
    (only,) = metadata(node, topic, create=create).topics
    return only


def setting(node: Node, topic: str, key: str) -> str:
    return str(next(s["value"] for s in node.cli_json("topic", "settings", topic)["settings"] if s["key"] == key))


def retention(node: Node, topic: str) -> Any:
    return node.cli_json("retention", "describe", topic)["retention"]


def produce_once(node: Node, topic: str, partition: int) -> int:
    """Returns the error code of one Produce request, without a retry."""
    data = ProduceRequest.TopicProduceData
    partitions = [data.PartitionProduceData(index=partition, records=record_batch([b"value"]))]
    request = ProduceRequest(acks=-1, timeout_ms=30_000, topic_data=[data(name=topic, partition_data=partitions)])
    return int(node.request(request, 9).responses[0].partition_responses[0].error_code)


@pytest.mark.parametrize("version", range(14))
def test_every_metadata_version_describes_the_node_and_a_topic(
    version: int, admin: Admin, node: Node, topic: str
) -> None:
    assert admin.create(topic, 2) == 0
    response = metadata(node, topic, topic, version=version)
    assert [(each.node_id, f"{each.host}:{each.port}") for each in response.brokers] == [(1, node.kafka)]
    (only,) = response.topics
    assert [(p.partition_index, p.leader_id, p.replica_nodes, p.isr_nodes) for p in only.partitions] == [
        (0, 1, [1], [1]),
        (1, 1, [1], [1]),
    ]


@pytest.mark.basic
def test_a_topic_id_survives_a_restart_but_not_a_deletion(start_node: Callable[..., Node]) -> None:
    node = start_node()
    assert Admin(node.kafka).create("t", config={"segment.ms": "5", "retention.ms": "-1"}) == 0
    first = described(node, "t")
    cluster_id = metadata(node).cluster_id
    node.restart()
    again = described(node, first.topic_id)
    assert (again.name, metadata(node).cluster_id) == ("t", cluster_id)
    assert again.partitions[0].leader_epoch > first.partitions[0].leader_epoch
    assert Admin(node.kafka).own("t") == {"segment.ms": "5", "retention.ms": "-1"}

    by_id = DeleteTopicsRequest(topics=[DeleteTopicsRequest.DeleteTopicState(name=None, topic_id=first.topic_id)])
    assert [(each.name, each.error_code) for each in node.request(by_id, 6).responses] == [("t", 0)]
    assert described(node, "t", create=True).topic_id != first.topic_id
    assert described(node, first.topic_id).error_code == UNKNOWN_TOPIC_ID
    assert node.request(by_id, 6).responses[0].error_code == UNKNOWN_TOPIC_ID


def test_metadata_creates_a_topic_only_if_the_client_and_the_settings_allow_it(node: Node, topic: str) -> None:
    assert described(node, topic).error_code == KafkaError.UNKNOWN_TOPIC_OR_PART
    assert len(described(node, topic, create=True).partitions) == 1
    assert setting(node, topic, "partitioner") == "murmur2"
    assert described(node, "no spaces", create=True).error_code == KafkaError.TOPIC_EXCEPTION
    assert described(node, "__consumer_offsets", create=True).is_internal
    assert "__consumer_offsets" not in node.cli("topic", "list")

    node.cli("tenant", "create", topic)
    node.cli("tenant", "settings", topic, "--set", "default-partitions=3", "--set", "partitioner=crc32")
    assert len(described(node, f"{topic}/p/c/first", create=True).partitions) == 3
    assert setting(node, f"{topic}/p/c/first", "partitioner") == "crc32"
    node.cli("tenant", "settings", topic, "--set", "topic-auto-create=false")
    assert described(node, f"{topic}/p/c/second", create=True).error_code == KafkaError.UNKNOWN_TOPIC_OR_PART
    listed = [each.name for each in metadata(node).topics]
    assert topic in listed and not any(name.endswith("first") for name in listed)


@pytest.mark.parametrize(
    ("options", "code"),
    [
        ({"partitions": 10_001}, KafkaError.INVALID_PARTITIONS),
        ({"replication_factor": 2}, KafkaError.INVALID_REPLICATION_FACTOR),
        ({"partitions": 1, "replica_assignment": [[7]]}, KafkaError.INVALID_REPLICA_ASSIGNMENT),
        ({"partitions": 1, "replica_assignment": [[1, 1]]}, KafkaError.INVALID_REPLICA_ASSIGNMENT),
        ({"config": {"cleanup.policy": "shred"}}, KafkaError.INVALID_CONFIG),
        ({"config": {"no.such.key": "1"}}, KafkaError.INVALID_CONFIG),
        ({"config": {"retention.ms": "soon"}}, KafkaError.INVALID_CONFIG),
        ({"config": {"max.message.bytes": "3000000000"}}, KafkaError.INVALID_CONFIG),
        ({"config": {"min.insync.replicas": "8"}}, KafkaError.INVALID_CONFIG),
        ({"validate_only": True}, 0),
    ],
)
def test_a_rejected_or_validated_topic_is_not_created(
    options: dict[str, Any], code: int, admin: Admin, node: Node, topic: str
) -> None:
    assert admin.create(topic, **options) == code
    assert described(node, topic).error_code == KafkaError.UNKNOWN_TOPIC_OR_PART


def test_each_topic_of_a_request_has_its_own_outcome(node: Node, topic: str) -> None:
    names = [topic, f"{topic}-twice", f"{topic}-twice", "..", "x" * 250]
    topics = [CreateTopicsRequest.CreatableTopic(name=n, num_partitions=-1, replication_factor=-1) for n in names]
    results = node.request(CreateTopicsRequest(topics=topics), 7).topics
    invalid = KafkaError.TOPIC_EXCEPTION
    assert [each.error_code for each in results] == [0, KafkaError.INVALID_REQUEST, invalid, invalid]
    assert (results[0].num_partitions, results[0].replication_factor) == (1, 1)
    assert results[0].topic_id == described(node, topic).topic_id
    assert {each.name: each.value for each in results[0].configs}["cleanup.policy"] == "delete"
    assert node.request(CreateTopicsRequest(topics=topics[:1]), 2).topics[0].error_code == (
        KafkaError.TOPIC_ALREADY_EXISTS
    )


@pytest.mark.parametrize("name", ["a.b.c.d", ".dot", "...", "own.dead", "n" * 249], ids=lambda name: name[:8])
def test_every_kafka_name_works_with_every_protocol(name: str, admin: Admin, node: Node) -> None:
    assert admin.create(name) == 0
    producer = Producer({"bootstrap.servers": node.kafka})
    producer.produce(name, b"from-kafka")
    assert producer.flush(PATIENCE_S) == 0
    path = f"/api/v3/tenants/default/products/default/components/default/topics/{name}"
    node.http("POST", f"{path}/messages", b"from-http")
    node.cli("produce", name, stdin="from-cli\n")
    assert node.cli("read", name).split() == ["from-kafka", "from-http", "from-cli"]

    with node.client() as client, client.subscribe(name, "rejecting", start="earliest") as consumer:
        message = consumer.receive(PATIENCE_S * 1000)
        assert message
        consumer.dead_letter(message)
        wait_for(lambda: "from-kafka" in node.cli("dead", "list", name), "the dead letter")
    assert outcome(admin.client.delete_topics([name])) == 0
    assert outcome(admin.client.delete_topics([name])) == KafkaError.UNKNOWN_TOPIC_OR_PART


@pytest.mark.basic
def test_partitions_can_only_be_added(admin: Admin, node: Node, topic: str) -> None:
    def grow(count: int, **options: bool) -> int:
        return outcome(admin.client.create_partitions([NewPartitions(topic, count)], **options))

    assert grow(2) == KafkaError.UNKNOWN_TOPIC_OR_PART
    assert admin.create(topic, 2) == 0
    assert [grow(1), grow(2), grow(10_001)] == [KafkaError.INVALID_PARTITIONS] * 3
    assert grow(9, validate_only=True) == 0
    assert grow(3) == 0
    assert len(described(node, topic).partitions) == 3
    assert produce_once(node, topic, 2) == 0


@pytest.mark.basic
def test_configurations_are_the_native_settings(admin: Admin, node: Node, topic: str) -> None:
    config = {
        "retention.ms": "60000",
        "retention.bytes": "1000000",
        "max.message.bytes": "5000",
        "min.insync.replicas": "1",
        "message.timestamp.type": "LogAppendTime",
        "segment.bytes": "1048576",
    }
    assert admin.create(topic, config=config) == 0
    assert admin.own(topic) == config
    assert retention(node, topic) == {"soft_ms": None, "hard_ms": 60_000, "size_bytes": 1_000_000}
    assert [setting(node, topic, key) for key in ("max-message-bytes", "timestamp-type")] == ["5000", "append"]
    node.cli("topic", "settings", topic, "--set", "max-message-bytes=7000")
    assert admin.config(topic, "max.message.bytes") == ("7000", OWN)

    replacement = ConfigResource("topic", topic, set_config={"flush.ms": "9"})
    with pytest.warns(DeprecationWarning):
        assert outcome(admin.client.alter_configs([replacement])) == 0
    assert admin.own(topic) == {"flush.ms": "9"}
    assert retention(node, topic) is None


def test_retention_is_reported_as_it_applies(admin: Admin, node: Node, topic: str) -> None:
    assert admin.create(topic) == 0
    assert admin.own(topic) == {}
    assert admin.config(topic, "retention.ms") == ("-1", DEFAULT)

    path = f"{topic}/p/c/t"
    assert admin.create(path) == 0
    node.cli("retention", "set", topic + "/p", "--retention", "1d", "--yes")
    assert admin.config(path, "retention.ms") == (str(DAY_MS), INHERITED)
    assert admin.edit(path, "retention.ms", "-1") == 0
    assert retention(node, path) == {"soft_ms": None, "hard_ms": None, "size_bytes": None}
    assert admin.own(path) == {"retention.ms": "-1"}
    assert admin.edit(path, "retention.ms", None, "DELETE") == 0
    node.cli("retention", "set", topic + "/p", "--retention", "2d", "--yes")
    assert admin.config(path, "retention.ms") == (str(2 * DAY_MS), INHERITED)


def test_writing_back_a_reported_value_does_not_make_soft_retention_hard(admin: Admin, node: Node, topic: str) -> None:
    assert admin.create(topic) == 0
    node.cli("retention", "set", topic, "--retention-soft", "1d", "--yes")
    assert admin.own(topic) == {"retention.ms": str(DAY_MS)}
    assert admin.edit(topic, "retention.ms", str(DAY_MS)) == 0
    assert retention(node, topic) == {"soft_ms": DAY_MS, "hard_ms": None, "size_bytes": None}


def test_incremental_changes_edit_lists_and_are_validated(admin: Admin, topic: str) -> None:
    key = "leader.replication.throttled.replicas"
    assert admin.edit(topic, key, "0:1") == KafkaError.UNKNOWN_TOPIC_OR_PART
    assert admin.create(topic) == 0
    for value, operation in [("0:1", "SET"), ("1:1,0:1,2:1", "APPEND"), ("1:1", "SUBTRACT")]:
        assert admin.edit(topic, key, value, operation) == 0
    assert admin.edit(topic, "flush.ms", "1", validate_only=True) == 0
    assert admin.edit(topic, "flush.ms", "1", "APPEND") == KafkaError.INVALID_CONFIG
    assert admin.edit(topic, "cleanup.policy", "shred", "APPEND") == KafkaError.INVALID_CONFIG
    assert admin.own(topic) == {key: "0:1,2:1"}


def test_a_broker_reports_its_defaults(admin: Admin, node: Node) -> None:
    entries = admin.entries("1", "broker")
    keys = ("node.id", "num.partitions", "auto.create.topics.enable", "log.retention.ms")
    assert [entries[key].value for key in keys] == ["1", "1", "true", "-1"]
    assert entries["advertised.listeners"].value == f"default://{node.kafka}"
    assert [entries[key].is_read_only for key in keys] == [True, True, True, False]


@pytest.mark.failover
def test_a_cluster_reports_racks_assignments_and_a_failover(new_cluster: Callable[..., Cluster]) -> None:
    cluster: Cluster = new_cluster()
    for node in cluster:
        node.options += ["--zone", f"zone-{node.id}"]
    cluster.start()
    wait_for(lambda: all(len(metadata(node).brokers) == 3 for node in cluster), "all listeners")
    cluster[1].cli("cluster", "balance", "--pause")
    admin = Admin(cluster.kafka)
    description = admin.client.describe_cluster().result(PATIENCE_S)
    assert {each.id: each.rack for each in description.nodes} == {1: "zone-1", 2: "zone-2", 3: "zone-3"}
    assert description.cluster_id == metadata(cluster[3]).cluster_id

    assert admin.create("t", 2, replica_assignment=[[3, 1, 2], [2, 3, 1]]) == 0
    assert [produce_once(cluster[3], "t", 0), produce_once(cluster[2], "t", 1)] == [0, 0]
    before = described(cluster[1], "t").partitions[0]
    assert (before.leader_id, before.replica_nodes, before.offline_replicas) == (3, [3, 1, 2], [])

    cluster[3].kill()
    wait_for(lambda: described(cluster[1], "t").partitions[0].leader_id in (1, 2), "a new leader")
    wait_for(lambda: len(metadata(cluster[1]).brokers) == 2, "node 3 to be offline")
    after = described(cluster[1], "t").partitions[0]
    assert (sorted(after.isr_nodes), after.offline_replicas) == ([1, 2], [3])
    assert after.leader_epoch > before.leader_epoch
    assert metadata(cluster[1]).controller_id in (1, 2)


def test_deleting_an_unknown_key_does_not_prevent_the_other_changes(node: Node, topic: str) -> None:
    node.create_topic(topic)
    client = AdminClient({"bootstrap.servers": node.kafka})
    edits = [
        ConfigEntry("key.of.a.later.kafka", None, incremental_operation=AlterConfigOpType.DELETE),
        ConfigEntry("remote.copy.lag.ms", "5", incremental_operation=AlterConfigOpType.SET),
    ]
    assert outcome(client.incremental_alter_configs([ConfigResource("topic", topic, incremental_configs=edits)])) == 0
    (described_configs,) = client.describe_configs([ConfigResource("topic", topic)]).values()
    assert described_configs.result(PATIENCE_S)["remote.copy.lag.ms"].value == "5"
