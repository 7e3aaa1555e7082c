"""Kafka groups appear among the subscriptions of a topic, and soft retention respects them."""

import re
import urllib.parse
from typing import Any

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient

from support.nodes import Cluster, Node
from support.waiting import PATIENCE_S, wait_for


def fill(node: Node, topic: str, count: int) -> None:
    """Sends each message in a batch of its own, because retention deletes whole batches."""
    with node.client() as client, client.producer(topic) as producer:
        for _ in range(count):
            producer.send(b"message")


def commit(servers: str, group: str, *offsets: TopicPartition) -> None:
    consumer = Consumer({"bootstrap.servers": servers, "group.id": group})
    consumer.commit(offsets=list(offsets), asynchronous=False)
    consumer.close()


def listed(node: Node, topic: str) -> dict[str, Any]:
    return {one["subscription"]: one for one in node.cli_json("subscription", "list", topic)["subscriptions"]}


def test_a_group_is_listed_with_its_lag(node: Node, topic: str, group: str) -> None:
    node.create_topic(topic)
    fill(node, topic, 10)
    node.cli("subscription", "create", topic, group)
    commit(node.kafka, group, TopicPartition(topic, 0, 4))
    name = f"kafka:{group}"
    shown = wait_for(lambda: listed(node, topic).get(name))
    assert (shown["type"], shown["lag_messages"], shown["blocked_code"]) == ("kafka-group", 6, "no_consumer")
    assert shown["lag_ms"] > 0
    assert listed(node, topic)[group]["type"] == "unique"

    query = f"match={topic}"
    names = [one["subscription"] for one in node.http("GET", f"/api/v3/activities/subscriptions?{query}")["subscriptions"]]
    assert names == [group, name]
    lagging = node.http("GET", "/api/v3/activities/subscriptions/lagging?limit=500")["subscriptions"]
    assert [one["lag_messages"] for one in lagging if one["subscription"] == name] == [6]
    metric = rf'(?m)^andyx_subscription_lag_messages{{[^}}]*subscription="{name}"}} (\d+)'
    assert re.findall(metric, node.http("GET", "/metrics")) == ["6"]

    assert node.cli_json("subscription", "reset", topic, name, "--to", "earliest")["lag_messages"] == 10
    node.cli("subscription", "delete", topic, name)
    assert "unknown_subscription" in node.try_cli("subscription", "reset", topic, name, "--to", "earliest").stderr


def test_a_group_does_not_lag_behind_markers_and_aborted_messages(node: Node, topic: str, group: str) -> None:
    node.create_topic(topic)
    producer = Producer({"bootstrap.servers": node.kafka, "transactional.id": topic, "retry.backoff.ms": 20})
    producer.init_transactions(PATIENCE_S)
    producer.list_topics(topic, PATIENCE_S)
    for end in (producer.commit_transaction, producer.abort_transaction):
        producer.begin_transaction()
        producer.produce(topic, b"message")
        assert producer.flush(PATIENCE_S) == 0
        end(PATIENCE_S)
    wait_for(lambda: node.partitions(topic)[0]["committed_offset"] == 4, "the markers")
    commit(node.kafka, group, TopicPartition(topic, 0, 1))
    name = f"kafka:{group}"
    shown = wait_for(lambda: listed(node, topic).get(name))
    assert (shown["lag_messages"], shown["lag_ms"]) == (0, 0)
    metric = rf'(?m)^andyx_subscription_lag_seconds{{[^}}]*subscription="{name}"}} (\S+)'
    assert float(wait_for(lambda: re.findall(metric, node.http("GET", "/metrics")))[0]) == 0

    def lagging() -> list[tuple[int, bool]]:
        found = node.http("GET", "/api/v3/activities/subscriptions/lagging?limit=500")["subscriptions"]
        return [(one["lag_messages"], one["lag_ms"] > 0) for one in found if one["subscription"] == name]

    assert lagging() == []
    fill(node, topic, 1)
    assert lagging() == [(1, True)]


def test_a_member_is_shown_before_its_first_commit(node: Node, topic: str, group: str) -> None:
    node.create_topic(topic, 2)
    consumer = Consumer({"bootstrap.servers": node.kafka, "group.id": group, "group.instance.id": "one"})
    consumer.subscribe([topic])
    wait_for(lambda: consumer.poll(0) or consumer.assignment())
    shown = node.cli_json("subscription", "describe", topic, f"kafka:{group}")
    consumer.close()
    assert [(one["consumer"], one["active"]) for one in shown["consumers"]] == [("one", [0, 1])]


def test_any_group_id_can_be_described_over_http(node: Node, topic: str) -> None:
    node.create_topic(topic)
    commit(node.kafka, '<b>é/"%\n', TopicPartition(topic, 0, 0))
    (name,) = wait_for(lambda: listed(node, topic))
    assert name == 'kafka:<b>%C3%A9%2F"%25%0A'
    path = f"/api/v3/tenants/default/products/default/components/default/topics/{topic}/subscriptions/"
    assert node.http("GET", path + urllib.parse.quote(name, safe=""))["type"] == "kafka-group"


def test_a_group_of_another_namespace_is_described(node: Node, topic: str) -> None:
    node.create_topic(topic)
    node.create_topic(f"a/b/c/{topic}")
    commit(node.kafka, "x/y/z/own", TopicPartition(topic, 0, 0))
    path = f"default/default/default/{topic}"
    node.cli("--namespace", "a/b/c", "group", "reset", "g", "--topic", path, "--to", "latest", "--yes")
    wait_for(lambda: len(listed(node, topic)) == 2, "both groups")


def test_a_purge_is_not_blamed_on_retention(node: Node, topic: str) -> None:
    node.create_topic(topic)
    node.cli("subscription", "create", topic, "s")
    fill(node, topic, 3)
    node.cli("topic", "purge", topic, "--yes")
    wait_for(lambda: "a purge deleted 3 unacknowledged" in node.cli("subscription", "describe", topic, "s"))


def test_every_node_describes_a_group(cluster: Cluster, topic: str, group: str) -> None:
    cluster.create_topic(topic, 3)
    fill(cluster[1], topic, 9)
    ends = [TopicPartition(topic, one["partition"], one["committed_offset"]) for one in cluster[1].partitions(topic)]
    commit(cluster.kafka, group, *ends)
    fill(cluster[1], topic, 5)
    for node in cluster:
        assert node.cli_json("subscription", "describe", topic, f"kafka:{group}")["lag_messages"] == 5


def test_soft_retention_keeps_what_a_group_has_not_read(node: Node, topic: str, group: str) -> None:
    def start() -> int:
        return int(node.partitions(topic)[0]["start_offset"])

    node.create_topic(topic)
    fill(node, topic, 10)
    commit(node.kafka, group, TopicPartition(topic, 0, 4))
    wait_for(lambda: listed(node, topic))
    node.cli("retention", "set", topic, "--retention-soft", "1ms", "--yes")
    assert wait_for(start) == 4

    admin = AdminClient({"bootstrap.servers": node.kafka})
    admin.delete_consumer_groups([group])[group].result(PATIENCE_S)
    wait_for(lambda: start() == 10, "retention to delete the rest")


def test_soft_retention_sees_a_group_that_has_just_replaced_a_subscription(node: Node, topic: str, group: str) -> None:
    node.create_topic(topic)
    node.cli("subscription", "create", topic, "old")
    fill(node, topic, 10)
    node.cli("retention", "set", topic, "--retention-soft", "1ms", "--yes")
    consumer = Consumer({"bootstrap.servers": node.kafka, "group.id": group})
    consumer.committed([TopicPartition(topic, 0)], PATIENCE_S)
    node.http("GET", "/api/v3/activities/subscriptions")  # The node now has positions without the group.
    consumer.commit(offsets=[TopicPartition(topic, 0, 4)], asynchronous=False)
    node.cli("subscription", "delete", topic, "old", "--yes")
    consumer.close()
    assert wait_for(lambda: node.partitions(topic)[0]["start_offset"]) == 4


def test_a_redrive_for_one_subscription_names_the_groups_that_it_reaches(node: Node, topic: str, group: str) -> None:
    fill(node, topic, 1)
    node.cli("consume", topic, "-s", "mailer", "--from", "earliest", "--count", "1", "--answer", "dead")
    commit(node.kafka, group, TopicPartition(topic, 0, 1))
    wait_for(lambda: f"kafka:{group}" in listed(node, topic))
    redriven = node.try_cli("dead", "redrive", topic, "--only-failed-subscription")
    assert (redriven.returncode, group in redriven.stderr) == (0, True)
    body = {"only_failed_subscription": True}
    assert node.http("POST", f"/api/v3/topics/{topic}/dead-letters/redrive", body)["kafka_groups"] == [group]
