"""Fetch sessions, and fetching from followers."""

import random
from collections.abc import Callable
from typing import Any

import pytest
from confluent_kafka import KafkaError
from harness.seeds import seed
from kafka.protocol.consumer import FetchRequest

from support.nodes import Cluster, Node
from support.raw import record_batch, records_of
from support.records import (
    delete_records,
    fetch,
    fetch_request,
    fetched,
    produce,
    produce_request,
    produced,
    topic_metadata,
    values_of,
)
from support.waiting import wait_for


class Session:
    def __init__(self, node: Node, topic: str, partitions: int, **fields: Any) -> None:
        self.node, self.topic, self.fields = node, topic, fields
        self.id, self.epoch = 0, -1
        self.id = node.request(self.request(dict.fromkeys(range(partitions), 0)), 12).session_id

    def request(self, offsets: dict[int, int], **fields: Any) -> Any:
        self.epoch += 1
        return fetch_request(self.topic, offsets, session_id=self.id, session_epoch=self.epoch, **self.fields | fields)

    def fetch(self, offsets: dict[int, int], **fields: Any) -> dict[int, Any]:
        response = self.node.request(self.request(offsets, **fields), 12)
        assert (response.error_code, response.session_id) == (0, self.id)
        return {each.partition_index: each for each in fetched(response)}


def test_an_idle_partition_wakes_its_session_and_no_other_is_listed(node: Node, topic: str) -> None:
    node.create_topic(topic, 20)
    session, rng = Session(node, topic, 20), random.Random(seed())
    ends = [0] * 20
    changed: dict[int, int] = {}
    with node.connect() as connection:
        for _ in range(300):
            connection.send(session.request(changed, max_wait_ms=60_000), 12)
            index = rng.randrange(20)
            produce(node, topic, record_batch([b"x"]), index)
            [result] = fetched(connection.receive())
            assert (result.partition_index, [each.offset for each in records_of(result.records)]) == (index, [ends[index]])
            ends[index] += 1
            changed = {index: ends[index]}


def test_partitions_take_turns_until_they_are_forgotten_or_deleted(node: Node, topic: str) -> None:
    node.create_topic(topic, 4)
    session = Session(node, topic, 4)
    node.request(produce_request(topic, dict.fromkeys(range(4), record_batch([b"x"]))), 9)
    served = [index for _ in range(4) for index, each in session.fetch({}, max_bytes=1).items() if each.records]
    assert sorted(served) == [0, 1, 2, 3]
    forgotten = [FetchRequest.ForgottenTopic(topic=topic, partitions=[1, 2, 3, 9])]
    assert session.fetch({0: 1}, forgotten_topics_data=forgotten) == {}
    produce(node, topic, record_batch([b"x"]), 1)
    assert session.fetch({}) == {}
    node.cli("topic", "delete", topic, "--yes")
    assert session.fetch({})[0].error_code == KafkaError.UNKNOWN_TOPIC_OR_PART


def test_the_new_start_of_an_idle_partition_is_reported(node: Node, topic: str) -> None:
    node.create_topic(topic)
    produce(node, topic, record_batch([b"x"] * 5))
    session = Session(node, topic, 1)
    assert session.fetch({0: 5}) == session.fetch({}) == {}
    delete_records(node, topic, 3)
    assert {index: each.log_start_offset for index, each in session.fetch({}).items()} == {0: 3}


def test_a_wrong_epoch_and_a_closed_session_are_rejected(node: Node, topic: str) -> None:
    node.create_topic(topic)
    session = Session(node, topic, 1)
    requests = [fetch_request(topic, {}, session_id=session.id, session_epoch=epoch) for epoch in (2, 1, -1, 2)]
    codes = [node.request(request, 12).error_code for request in requests]
    assert codes == [KafkaError.INVALID_FETCH_SESSION_EPOCH, 0, 0, KafkaError.FETCH_SESSION_ID_NOT_FOUND]


def test_sessions_are_declined_at_their_memory_limit(start_node: Callable[..., Node], topic: str) -> None:
    node = start_node("--memory-limit", "128MB")
    assert [Session(node, topic, 10_000).id != 0 for _ in range(3)] == [True, True, False]


def test_a_debugging_consumer_reads_every_replica(cluster: Cluster, topic: str) -> None:
    cluster.create_topic(topic)
    main = cluster.main_of(topic)
    produce(main, topic, record_batch([b"order"]))
    state = FetchRequest.ReplicaState(replica_id=-2, replica_epoch=-1)
    requests = {
        12: fetch_request(topic, {0: 0}, replica_id=-2),
        15: fetch_request(topic_metadata(main, topic).topic_id, {0: 0}, replica_state=state),
    }

    def read_all() -> list[Any]:
        return [fetched(node.request(each, version))[0] for node in cluster for version, each in requests.items()]

    wait_for(lambda: all(each.high_watermark == 1 for each in read_all()), "all replicas")
    assert [values_of(each) for each in read_all()] == [[b"order"]] * 6
    assert fetch(cluster[main.id % 3 + 1], topic).error_code == KafkaError.NOT_LEADER_FOR_PARTITION


@pytest.mark.failover
def test_a_consumer_reads_from_the_follower_in_its_rack(new_cluster: Callable[..., Cluster], topic: str) -> None:
    cluster = new_cluster()
    for node in cluster:
        node.options += ["--zone", f"zone{node.id}"]
    cluster.start()
    cluster.create_topic(topic)
    main = cluster.main_of(topic)
    follower = cluster[main.id % 3 + 1]
    rack = f"zone{follower.id}"

    def ask(node: Node, offset: int, rack_id: str = rack) -> Any:
        return fetched(node.request(fetch_request(topic, {0: offset}, rack_id=rack_id), 12))[0]

    wait_for(lambda: ask(main, 0).preferred_read_replica == follower.id and ask(follower, 0).error_code == 0)
    session = Session(follower, topic, 1, rack_id=rack, max_wait_ms=100)
    produce(main, topic, record_batch([b"order"]))
    assert values_of(wait_for(lambda: session.fetch({}))[0]) == [b"order"]
    assert values_of(ask(main, 0, f"zone{main.id}")) == values_of(ask(main, 0, "elsewhere")) == [b"order"]
    assert ask(follower, 5).error_code == KafkaError.NOT_LEADER_FOR_PARTITION
    assert ask(main, 5).error_code == KafkaError.OFFSET_OUT_OF_RANGE

    epoch = topic_metadata(main, topic).partitions[0].leader_epoch
    assert fetch(follower, topic, 5, rack_id=rack, epoch=epoch).preferred_read_replica == main.id
    with main.connect() as returning:
        results = [fetched(returning.request(fetch_request(topic, {0: 0}, rack_id=rack), 12))[0] for _ in range(2)]
    assert [each.preferred_read_replica for each in results] == [follower.id, -1]

    assert ask(follower, 0, "").current_leader.leader_id == main.id
    response = follower.request(produce_request(topic, {0: record_batch([b"x"])}), 10)
    assert produced(response)[0].current_leader.leader_id == main.id
    assert [f"{each.host}:{each.port}" for each in response.node_endpoints] == [main.kafka]

    assert session.fetch({0: 1}) == {}
    for node in cluster:
        if node is not follower:
            node.kill()
    assert wait_for(lambda: session.fetch({}))[0].error_code == KafkaError.NOT_LEADER_FOR_PARTITION


@pytest.mark.failover
def test_the_epoch_rises_only_if_a_lost_follower_had_consumers(new_cluster: Callable[..., Cluster], topic: str) -> None:
    cluster = new_cluster()
    for node in cluster:
        node.options += ["--zone", f"zone{node.id}"]
    cluster.start()
    cluster.create_topic(topic, 6)
    before = topic_metadata(cluster[1], topic).partitions
    read, unread = [each.partition_index for each in before if each.leader_id == 1]
    request = fetch_request(topic, {read: 0}, rack_id="zone3")
    wait_for(lambda: fetched(cluster[1].request(request, 12))[0].preferred_read_replica == 3)
    cluster[3].kill()

    def has_risen(index: int) -> bool:
        return bool(topic_metadata(cluster[1], topic).partitions[index].leader_epoch > before[index].leader_epoch)

    wait_for(lambda: has_risen(read), "a new epoch")
    assert not has_risen(unread)
