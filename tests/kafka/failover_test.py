"""Each client produces and consumes on three nodes while one of them is killed."""

from collections import Counter

import pytest
from confluent_kafka import KafkaError
from kafka.protocol.admin import CreateTopicsRequest

from support.clients import CLIENTS, Clients, Process
from support.coordinator import committed_offsets, find_coordinator
from support.groups import coordinator_of, describe
from support.ledger import Ledger
from support.nodes import Cluster
from support.waiting import wait_for

pytestmark = pytest.mark.failover

PARTITIONS = 3
# A slow client must not fall far behind. kcat holds back about 100 lines of its input.
MAX_IN_FLIGHT = 150
# If two consecutive lookups of the coordinator go to a dead broker, franz-go reports this error, drops its
# partitions and joins again as the same member. It picks those brokers at random, and does the same with Kafka.
FRANZ_SESSION_ERROR = "unable to join group session: unable to dial: dial tcp {address}:"


def send_until_every_partition_delivers(ledger: Ledger, producer: Process, consumer: Process) -> None:
    """Keeps the producer busy until the consumer has a record from each partition that was sent after this call."""
    first = ledger.sent

    def have_delivered() -> bool:
        records = consumer.records()
        if ledger.sent - len(records) < MAX_IN_FLIGHT:
            ledger.send(producer, 5)
        return len({record.partition for record in records if int(record.value) >= first}) == PARTITIONS

    wait_for(have_delivered, "new records from every partition")


def member_ids(cluster: Cluster, group: str) -> list[str]:
    return wait_for(
        lambda: [member.member_id for member in describe(coordinator_of(cluster, group), group).members], "a member"
    )


@pytest.mark.parametrize(
    "client", [pytest.param(each, marks=pytest.mark.basic) if each == "confluent-kafka" else each for each in CLIENTS]
)
def test_nothing_is_lost_or_duplicated_if_the_main_and_coordinator_is_killed(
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

        members = member_ids(cluster, group)
        ledger.send(producer, 50)
        victim.kill()
        if client == "kafkajs":
            # It retries a dead coordinator for about 45 s, until its consumer crashes and restarts.
            for partition in range(PARTITIONS):
                cluster.main_of(topic, partition)
            victim.start()
        send_until_every_partition_delivers(ledger, producer, consumer)

        producer.finish()
        consumer.wait_for_values(ledger.sent)
        if client in ("franz-go", "kafkajs"):
            # They commit nothing when they exit while they are joining again.
            wait_for(lambda: sum(committed_offsets(cluster.running(), group).values()) >= ledger.sent, "a commit")
        if client != "kafkajs":
            assert member_ids(cluster, group) == members
        consumer.finish()
        consumed = consumer.records()
        if client == "kafkajs":
            # It joins its group again after an error, and then rereads the offsets that it has not committed.
            consumed = list(dict.fromkeys(consumed))
        elif rejoins := consumer.errors().count(FRANZ_SESSION_ERROR.format(address=victim.kafka)):
            assert max(Counter(consumed).values()) <= 1 + rejoins
            consumed = list(dict.fromkeys(consumed))
        ends = ledger.check(producer.records(), consumed)

    assert ends == {each["partition"]: each["committed_offset"] for each in cluster.running().partitions(topic)}
    assert committed_offsets(cluster.running(), group) == ends


def test_a_missing_controller_is_a_retriable_error(cluster: Cluster, topic: str) -> None:
    survivor, *others = cluster
    for node in others:
        node.kill()
    wanted = CreateTopicsRequest.CreatableTopic(name=topic, num_partitions=1, replication_factor=3)
    (result,) = survivor.request(CreateTopicsRequest(topics=[wanted]), 7).topics
    assert result.error_code == KafkaError.REQUEST_TIMED_OUT
