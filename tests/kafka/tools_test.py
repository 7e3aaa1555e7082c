"""Kafka's own command-line tools work. They have no error codes, so these tests match their output."""

import base64
import json
import re
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest

from support.clients import Clients, Process
from support.groups import commit, coordinator_of
from support.nodes import Cluster, Node
from support.waiting import wait_for

CLASSES = {
    "kafka-acls": "AclCommand",
    "kafka-configs": "ConfigCommand",
    "kafka-console-consumer": "consumer.ConsoleConsumer",
    "kafka-console-producer": "ConsoleProducer",
    "kafka-console-share-consumer": "consumer.ConsoleShareConsumer",
    "kafka-consumer-groups": "consumer.group.ConsumerGroupCommand",
    "kafka-delete-records": "DeleteRecordsCommand",
    "kafka-features": "FeatureCommand",
    "kafka-get-offsets": "GetOffsetShell",
    "kafka-leader-election": "LeaderElectionCommand",
    "kafka-log-dirs": "LogDirsCommand",
    "kafka-metadata-quorum": "MetadataQuorumCommand",
    "kafka-reassign-partitions": "reassign.ReassignPartitionsCommand",
    "kafka-share-groups": "consumer.group.ShareGroupCommand",
    "kafka-topics": "TopicCommand",
    "kafka-transactions": "TransactionsCommand",
}


class Tools:
    """Runs command lines against one node. Their words are separated by spaces."""

    def __init__(self, java: list[str], jvm: subprocess.Popen[str], node: Node) -> None:
        self._java = java
        self._jvm = jvm
        self._node = node

    def attempt(self, line: str) -> tuple[int, str]:
        """Returns the exit status, and the output with single spaces between the columns."""
        assert self._jvm.stdin and self._jvm.stdout
        print(*self._words(line), sep="\t", file=self._jvm.stdin, flush=True)
        status, output = self._jvm.stdout.readline().split(" ")
        return int(status), re.sub(r"[ \t]+", " ", base64.b64decode(output).decode())

    def run(self, line: str) -> str:
        status, output = self.attempt(line)
        # Some tools print an exception and still exit with 0.
        assert status == 0 and "Exception" not in output, output
        return output

    def start(self, line: str) -> Process:
        """Starts a tool in its own JVM, so that it can have an input or keep running."""
        return Process([*self._java, *self._words(line)])

    def _words(self, line: str) -> list[str]:
        tool, *arguments = line.split()
        return [f"org.apache.kafka.tools.{CLASSES[tool]}", "--bootstrap-server", self._node.kafka, *arguments]


@pytest.fixture(scope="module")
def jvm(clients: Clients) -> Iterator[subprocess.Popen[str]]:
    with subprocess.Popen(
        [*clients.java, "Tools"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
    ) as process:
        yield process
        process.kill()


@pytest.fixture
def tools(clients: Clients, jvm: subprocess.Popen[str], node: Node) -> Tools:
    return Tools(clients.java, jvm, node)


def test_kafka_topics_manages_a_topic(tools: Tools, topic: str) -> None:
    create = f"kafka-topics --create --topic {topic} --partitions 2 --config retention.ms=3600000"
    tools.run(create)
    assert topic in tools.run("kafka-topics --list").split()
    status, output = tools.attempt(create)
    assert status == 1 and "already exists" in output

    tools.run(f"kafka-topics --alter --topic {topic} --partitions 3")
    description = tools.run(f"kafka-topics --describe --topic {topic}")
    assert "PartitionCount: 3 ReplicationFactor: 1" in description
    assert "retention.ms=3600000" in description
    assert "Partition: 2 Leader: 1 Replicas: 1 Isr: 1" in description
    assert topic not in tools.run("kafka-topics --describe --under-replicated-partitions")

    tools.run(f"kafka-topics --delete --topic {topic}")
    assert topic not in tools.run("kafka-topics --list").split()


def test_kafka_configs_changes_and_describes_settings(tools: Tools, node: Node, topic: str) -> None:
    node.create_topic(topic)
    configs = f"kafka-configs --entity-type topics --entity-name {topic}"
    tools.run(f"{configs} --alter --add-config retention.ms=86400000,max.message.bytes=65536")
    description = tools.run(f"{configs} --describe")
    assert "retention.ms=86400000 " in description and "max.message.bytes=65536 " in description

    tools.run(f"{configs} --alter --delete-config retention.ms")
    assert "retention.ms" not in tools.run(f"{configs} --describe")
    assert "cleanup.policy=delete " in tools.run(f"{configs} --describe --all")
    assert "num.partitions=1 " in tools.run("kafka-configs --entity-type brokers --entity-name 1 --describe --all")

    status, output = tools.attempt(f"{configs} --alter --add-config cleanup.policy=shred")
    assert status == 1 and "InvalidConfigurationException" in output


def test_kafka_acls_adds_lists_and_removes_rules(
    clients: Clients, jvm: subprocess.Popen[str], start_node: Callable[..., Node], topic: str, group: str
) -> None:
    tools = Tools(clients.java, jvm, start_node("--authorization", "report"))
    rules = f"--allow-principal User:alice --consumer --topic {topic} --group {group}"
    tools.run(f"kafka-acls --add {rules}")
    rule = "(principal=User:alice, host=*, operation=READ, permissionType=ALLOW)"
    assert rule in tools.run(f"kafka-acls --list --topic {topic}")
    assert rule in tools.run(f"kafka-acls --list --group {group}")

    tools.run(f"kafka-acls --remove --force {rules}")
    assert topic not in tools.run("kafka-acls --list")


def test_the_console_tools_produce_and_consume_and_kafka_consumer_groups_manages_the_group(
    tools: Tools, topic: str, group: str
) -> None:
    with tools.start(f"kafka-console-producer --topic {topic}") as producer:
        producer.write("one\ntwo\nthree\n")
        producer.finish()
    consume = f"kafka-console-consumer --topic {topic} --group {group} --from-beginning --max-messages 2"
    with tools.start(consume) as consumer:
        assert consumer.wait() == 0
        assert consumer.output().split("\n")[-3:] == ["one", "two", ""]

    groups = f"kafka-consumer-groups --group {group}"
    assert group in tools.run("kafka-consumer-groups --list").split()
    assert f"{group} {topic} 0 2 3 1 " in tools.run(f"{groups} --describe")
    assert " Empty 0" in tools.run(f"{groups} --describe --state")

    tools.run(f"{groups} --topic {topic} --reset-offsets --to-earliest --execute")
    assert f"{group} {topic} 0 0 3 3 " in tools.run(f"{groups} --describe")

    tools.run(f"{groups} --delete")
    assert group not in tools.run("kafka-consumer-groups --list").split()


def test_kafka_consumer_groups_shows_members_and_keeps_an_active_group(
    tools: Tools, clients: Clients, node: Node, topic: str, group: str
) -> None:
    node.create_topic(topic)
    node.cli("produce", topic, "--key-separator", ":", stdin="key:value\n")
    with clients.start("confluent-kafka", "consume", node.kafka, topic, group) as consumer:
        consumer.wait_for_values(1)
        members = tools.run(f"kafka-consumer-groups --group {group} --describe --members --verbose")
        assert "127.0.0.1 rdkafka 1 " in members and f"{topic}:0" in members
        assert "GroupNotEmptyException" in tools.attempt(f"kafka-consumer-groups --group {group} --delete")[1]


def test_the_tools_for_offsets_and_sizes_see_deleted_records(
    tools: Tools, node: Node, topic: str, tmp_path: Path
) -> None:
    node.cli("produce", topic, stdin="one\ntwo\nthree\n")
    request = tmp_path / "offsets.json"
    request.write_text(json.dumps({"version": 1, "partitions": [{"topic": topic, "partition": 0, "offset": 2}]}))
    assert "low_watermark: 2" in tools.run(f"kafka-delete-records --offset-json-file {request}")
    assert tools.run(f"kafka-get-offsets --topic {topic} --time earliest").split() == [f"{topic}:0:2"]
    assert tools.run(f"kafka-get-offsets --topic {topic} --time latest").split() == [f"{topic}:0:3"]
    assert f'"partition":"{topic}-0"' in tools.run(f"kafka-log-dirs --describe --topic-list {topic}")


def test_kafka_share_groups_lists_describes_resets_and_deletes(
    tools: Tools, node: Node, topic: str, group: str
) -> None:
    node.create_topic(topic)
    node.cli("produce", topic, stdin="one\ntwo\nthree\n")
    tools.run(f"kafka-configs --alter --group {group} --add-config share.auto.offset.reset=earliest")
    with tools.start(f"kafka-console-share-consumer --topic {topic} --group {group} --max-messages 3") as consumer:
        assert consumer.wait() == 0
        assert consumer.output().split() == ["one", "two", "three"]

    command = f"kafka-share-groups --group {group}"
    assert group in tools.run("kafka-share-groups --list").split()
    assert " Empty " in tools.run(f"{command} --describe --state")
    assert f"{group} {topic} 0 3 0" in tools.run(f"{command} --describe --offsets")
    tools.run(f"{command} --reset-offsets --topic {topic} --to-earliest --execute")
    assert f"{group} {topic} 0 0 3" in tools.run(f"{command} --describe --offsets")
    assert "Successful" in tools.run(f"{command} --delete-offsets --topic {topic}")
    assert node.cli_json("subscription", "list", topic)["subscriptions"] == []
    assert "was successful" in tools.run(f"{command} --delete")
    assert group not in tools.run("kafka-share-groups --list").split()


def test_kafka_configs_manages_users_quotas_and_brokers(tools: Tools) -> None:
    for entity, config, shown in (
        ("--user ann", "SCRAM-SHA-512=[password=secret]", "SCRAM-SHA-512=iterations=4096"),
        ("--user-defaults --client batch", "request_percentage=12.5", "request_percentage=12.5"),
        ("--broker-defaults", "log.retention.ms=86400000", "log.retention.ms=86400000"),
    ):
        tools.run(f"kafka-configs {entity} --alter --add-config {config}")
        assert shown in tools.run(f"kafka-configs {entity} --describe")
        tools.run(f"kafka-configs {entity} --alter --delete-config {config.split('=')[0]}")
        assert shown not in tools.run(f"kafka-configs {entity} --describe")
    assert "FinalizedVersionLevel: 4.0-IV3" in tools.run("kafka-features describe")


def test_kafka_topics_describes_in_pages(tools: Tools, node: Node, topic: str) -> None:
    for suffix, partitions in (("a", 4), ("b", 3), ("c", 1)):
        node.create_topic(f"{topic}-{suffix}", partitions)
    output = tools.run(f"kafka-topics --describe --topic {topic}-.* --partition-size-limit-per-response 2")
    assert " ".join(sorted(map("".join, re.findall(r"-(.) Partition: (\d)", output)))) == "a0 a1 a2 a3 b0 b1 b2 c0"


def test_kafka_decodes_the_offsets_topic(clients: Clients, jvm: subprocess.Popen[str], start_node: Callable[..., Node]) -> None:
    node = start_node()
    tools = Tools(clients.java, jvm, node)
    node.create_topic("orders")
    assert commit(coordinator_of(node, "billing"), "billing", "orders", {0: 42}, "note") == [0]
    [index] = re.findall(r":(\d+):[1-9]", tools.run("kafka-get-offsets --topic __consumer_offsets"))
    read = f"kafka-console-consumer --topic __consumer_offsets --partition {index} --offset earliest --max-messages 2"
    output = tools.run(f"{read} --formatter org.apache.kafka.tools.consumer.OffsetsMessageFormatter")
    assert '"group":"billing","topic":"orders","partition":0' in output
    assert '"offset":42,"leaderEpoch":3,"metadata":"note"' in output
    assert "cleanup.policy=compact" in tools.run("kafka-topics --describe")


def test_the_tools_for_a_cluster(clients: Clients, jvm: subprocess.Popen[str], cluster: Cluster, tmp_path: Path) -> None:
    tools, plan = Tools(clients.java, jvm, cluster[2]), tmp_path / "plan.json"
    cluster[1].cli("cluster", "balance", "--pause")
    tools.run("kafka-topics --create --topic orders --replica-assignment 1:2")
    plan.write_text(json.dumps({"version": 1, "partitions": [{"topic": "orders", "partition": 0, "replicas": [3, 1]}]}))
    reassign = f"kafka-reassign-partitions --reassignment-json-file {plan}"
    tools.run(f"{reassign} --execute --throttle 1000000")
    assert "throttled.rate=1000000" in tools.run("kafka-configs --broker 1 --describe")
    wait_for(lambda: "is completed" in tools.run(f"{reassign} --verify"))
    assert "throttled" not in tools.run("kafka-configs --broker 1 --describe")
    tools.run("kafka-transactions find-hanging --broker-id 3")
    assert "orders-0" in tools.run("kafka-leader-election --election-type preferred --all-topic-partitions")
    wait_for(lambda: "Leader: 3 Replicas: 3,1 " in tools.run("kafka-topics --describe --topic orders"))
    assert tools.run("kafka-metadata-quorum describe --status").count('"id"') == 3
    assert tools.run("kafka-metadata-quorum describe --replication").count("Follower") == 2
