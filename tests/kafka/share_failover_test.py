"""Share groups on three nodes while one of them is killed."""

import contextlib

import pytest

from support.clients import Clients, Process
from support.coordinator import find_coordinator
from support.ledger import Ledger
from support.nodes import Cluster
from support.raw import record_batch
from support.records import on_main, produce, topic_metadata
from support.share import ACCEPT, RELEASE, Member, configure_group, results_of
from support.waiting import wait_for

pytestmark = pytest.mark.failover

PARTITIONS = 3
NOT_LEADER, INVALID_RECORD_STATE = 6, 121


def test_a_new_main_knows_every_confirmed_acknowledgement(cluster: Cluster, topic: str, group: str) -> None:
    cluster.create_topic(topic)
    assert configure_group(cluster[1], group, auto_offset_reset="earliest") == 0
    on_main(cluster, topic, lambda node: produce(node, topic, record_batch([b"job"] * 4)))
    main = cluster.main_of(topic)
    topic_id = topic_metadata(main, topic).topic_id
    with Member(next(node for node in cluster if node is not main).connect(), group, topic_id) as misdirected:
        assert results_of(misdirected.fetch(max_wait_ms=59_000))[0].error_code == NOT_LEADER
    with Member(main.connect(), group, topic_id) as member:
        assert len(member.poll()) == 4
        assert member.acknowledge((1, 3, [ACCEPT, RELEASE, ACCEPT])) == 0
        main.kill()

    on_main(cluster, topic, lambda node: produce(node, topic, record_batch([b"job"])))
    with Member(cluster.main_of(topic).connect(), group, topic_id) as member:
        assert member.fetch(max_records=0).error_code == 0
        assert member.acknowledge((0, 0, [ACCEPT])) == INVALID_RECORD_STATE
        assert [(each.offset, each.attempt) for each in member.poll_for(3)] == [(0, 1), (2, 2), (4, 1)]


@pytest.mark.parametrize("client", ["kafka-clients", "franz-go", "confluent-kafka"])
def test_every_record_is_processed_if_a_main_and_the_coordinator_is_killed(
    client: str, clients: Clients, cluster: Cluster, topic: str, group: str
) -> None:
    cluster.create_topic(topic, PARTITIONS)
    assert configure_group(cluster[1], group, auto_offset_reset="earliest") == 0
    ledger = Ledger()

    def values(*consumers: Process) -> list[int]:
        return [int(record.value) for consumer in consumers for record in consumer.records()]

    def lag() -> int:
        shown = cluster.running().cli_json("subscription", "describe", topic, f"share:{group}")
        return sum(each["committed_offset"] - each["floor"] for each in shown["partitions"])

    with contextlib.ExitStack() as stack:
        producer = stack.enter_context(clients.start("confluent-kafka", "produce", cluster.kafka, topic))

        def start_consumer() -> Process:
            consumer = stack.enter_context(clients.start(client, "share", cluster.kafka, topic, group))

            def has_records() -> bool:
                ledger.send(producer, 1)
                return bool(consumer.records())

            wait_for(has_records, "records for the new consumer")
            return consumer

        first, second = start_consumer(), start_consumer()
        wait_for(lambda: len(set(values(first, second))) == ledger.sent and lag() == 0, "all acknowledgements")
        confirmed = ledger.sent
        victim = cluster[find_coordinator(cluster[1], group).node_id]
        if victim.id not in {each["main"] for each in victim.partitions(topic)}:
            cluster.elect(topic, victim)

        ledger.send(producer, 100)
        victim.kill()
        ledger.send(producer, 100)
        producer.finish()
        wait_for(lambda: len(set(values(first, second))) == ledger.sent and lag() == 0, "all records")
        first.finish()
        second.finish()
        # Only records whose acknowledgement was not confirmed before the kill may be delivered twice.
        assert sorted(value for value in values(first, second) if value < confirmed) == list(range(confirmed))
