"""Consumer groups and their offsets on one node."""

import shutil
from collections.abc import Callable
from typing import Any

import pytest
from confluent_kafka import Consumer, ConsumerGroupState, TopicPartition
from confluent_kafka.admin import AdminClient
from kafka import KafkaConsumer
from kafka.protocol.admin import DeleteGroupsRequest, DescribeGroupsRequest, ListGroupsRequest
from kafka.protocol.consumer import LeaveGroupRequest, OffsetDeleteRequest, OffsetFetchRequest
from kafka.protocol.metadata import FindCoordinatorRequest, MetadataRequest

from support.groups import (
    GROUP_TOPIC,
    MEMBER_ID_REQUIRED,
    Member,
    commit,
    commit_request,
    committed,
    coordinator_of,
    describe,
    partition_errors,
)
from support.nodes import Node
from support.operating import log_in
from support.raw import Connection
from support.waiting import PATIENCE_S, wait_for

UNKNOWN_TOPIC_OR_PARTITION, OFFSET_METADATA_TOO_LARGE, ILLEGAL_GENERATION = 3, 12, 22
INVALID_GROUP_ID, UNKNOWN_MEMBER_ID, INVALID_SESSION_TIMEOUT = 24, 25, 26
TOPIC_AUTHORIZATION_FAILED, GROUP_AUTHORIZATION_FAILED = 29, 30
INVALID_REQUEST, NON_EMPTY_GROUP, GROUP_ID_NOT_FOUND, FENCED_INSTANCE_ID = 42, 68, 69, 82
GROUP_SUBSCRIBED_TO_TOPIC = 86


def consumer_of(node: Node, topic: str, group: str, revoked: list[int], **settings: str) -> Consumer:
    options = {name.replace("_", "."): value for name, value in settings.items()}
    consumer = Consumer({"bootstrap.servers": node.kafka, "group.id": group, "heartbeat.interval.ms": 100} | options)
    consumer.subscribe([topic], on_revoke=lambda _, partitions: revoked.extend(p.partition for p in partitions))
    return consumer


def wait_for_shares(consumers: list[Consumer], sizes: list[int]) -> list[set[int]]:
    def shares() -> list[set[int]] | None:
        for consumer in consumers:
            consumer.poll(0.01)
        assigned = [{each.partition for each in consumer.assignment()} for consumer in consumers]
        is_complete = [len(each) for each in assigned] == sizes and len(set().union(*assigned)) == sum(sizes)
        return assigned if is_complete else None

    return wait_for(shares, f"assignments of the sizes {sizes}")


def delete_offsets(node: Node, group: str, topic: str, partitions: list[int]) -> Any:
    topic_type = OffsetDeleteRequest.OffsetDeleteRequestTopic
    items = [topic_type.OffsetDeleteRequestPartition(partition_index=index) for index in partitions]
    return node.request(OffsetDeleteRequest(group_id=group, topics=[topic_type(name=topic, partitions=items)]), 0)


@pytest.mark.parametrize(("assignor", "given_up"), [("range", 4), ("roundrobin", 4), ("cooperative-sticky", 2)])
def test_members_share_the_partitions(node: Node, topic: str, group: str, assignor: str, given_up: int) -> None:
    node.create_topic(topic, 4)
    revoked: list[int] = []
    first = consumer_of(node, topic, group, revoked, partition_assignment_strategy=assignor)
    wait_for_shares([first], [4])
    second = consumer_of(node, topic, group, [], partition_assignment_strategy=assignor)
    shares = wait_for_shares([first, second], [2, 2])
    assert len(revoked) == given_up

    admin = AdminClient({"bootstrap.servers": node.kafka})
    described = admin.describe_consumer_groups([group])[group].result(PATIENCE_S)
    assert (described.state, described.partition_assignor) == (ConsumerGroupState.STABLE, assignor)
    shown = [{each.partition for each in member.assignment.topic_partitions} for member in described.members]
    assert sorted(map(sorted, shown)) == sorted(map(sorted, shares))
    assert partition_errors(delete_offsets(node, group, topic, [0])) == [GROUP_SUBSCRIBED_TO_TOPIC]

    first.close()
    wait_for_shares([second], [4])
    second.close()
    wait_for(lambda: describe(node, group).group_state == "Empty")


def test_a_static_member_restarts_without_a_rebalance(node: Node, topic: str, group: str) -> None:
    node.create_topic(topic, 4)
    revoked: list[int] = []
    staying = consumer_of(node, topic, group, revoked, group_instance_id="staying")
    restarting = consumer_of(node, topic, group, [], group_instance_id="restarting")
    shares = wait_for_shares([staying, restarting], [2, 2])
    revoked.clear()
    restarting.close()
    restarting = consumer_of(node, topic, group, [], group_instance_id="restarting")
    assert wait_for_shares([staying, restarting], [2, 2]) == shares
    assert not revoked
    staying.close()
    restarting.close()


@pytest.mark.basic
def test_one_client_library_resumes_at_the_offsets_of_another(node: Node, topic: str, group: str) -> None:
    node.create_topic(topic)
    node.cli("produce", topic, stdin="a\nb\nc\n")
    first = Consumer({"bootstrap.servers": node.kafka, "group.id": group})
    first.commit(offsets=[TopicPartition(topic, 0, 2)], asynchronous=False)
    first.close()
    second = KafkaConsumer(topic, bootstrap_servers=node.kafka, group_id=group, consumer_timeout_ms=PATIENCE_S * 1000)
    assert next(second).value == b"c"
    second.close()
    assert committed(node, group) == {(topic, 0): 3}


@pytest.mark.parametrize("version", [0, 3, 4, 7, 9])
def test_a_member_joins_and_leaves_with_each_version(node: Node, group: str, version: int) -> None:
    member = Member(coordinator_of(node, group), group)
    if version >= 4:
        assert node.request(member.join_request(), version).error_code == MEMBER_ID_REQUIRED
    joined = member.join(version)
    assert (joined.error_code, joined.leader, joined.protocol_name) == (0, member.id, "only")
    assert [(each.member_id, each.metadata) for each in joined.members] == [(member.id, b"metadata")]
    assert member.sync({member.id: b"mine"}, min(version, 5)).assignment == b"mine"
    assert member.heartbeat(min(version, 4)) == 0

    if version < 3:
        leave = LeaveGroupRequest(group_id=group, member_id=member.id)
    else:
        leave = LeaveGroupRequest(group_id=group, members=[LeaveGroupRequest.MemberIdentity(member_id=member.id)])
    assert node.request(leave, min(version, 5)).error_code == 0
    assert member.heartbeat() == UNKNOWN_MEMBER_ID


def test_outdated_and_invalid_members_are_rejected(node: Node, topic: str, group: str) -> None:
    node.create_topic(topic)
    before = Member(coordinator_of(node, group), group, "instance").form_group()
    member = Member(node, group, "instance")
    assert member.join().skip_assignment
    assert member.sync().assignment == b"everything"
    assert before.heartbeat() == FENCED_INSTANCE_ID
    assert commit(node, group, topic, {0: 1}) == [UNKNOWN_MEMBER_ID]
    member.generation -= 1
    assert member.commit(topic, {0: 1}) == [ILLEGAL_GENERATION]
    assert Member(node, group, session_ms=1).join().error_code == INVALID_SESSION_TIMEOUT
    assert Member(node, "").join().error_code == INVALID_GROUP_ID
    assert committed(node, group) == {}


def test_a_silent_member_expires_while_another_one_waits(node: Node, group: str) -> None:
    silent = Member(coordinator_of(node, group), group, session_ms=2_000).form_group()
    waiting = Member(node, group)
    assert [each.member_id for each in waiting.join().members] == [waiting.id]
    assert silent.heartbeat() == UNKNOWN_MEMBER_ID


@pytest.mark.parametrize(("commit_version", "fetch_version"), [(2, 1), (6, 5), (8, 7), (9, 8), (10, 10)])
def test_offsets_are_returned_with_each_version(
    node: Node, topic: str, group: str, commit_version: int, fetch_version: int
) -> None:
    node.create_topic(topic, 3)
    coordinator_of(node, group)
    metadata = node.request(MetadataRequest(topics=[MetadataRequest.MetadataRequestTopic(name=topic)]), 12)
    topic_id = metadata.topics[0].topic_id
    request = commit_request(group, topic, {0: 5, 3: 1, -1: 1, 2: 7}, "nöte")
    request.topics[0].topic_id = topic_id
    unknown = UNKNOWN_TOPIC_OR_PARTITION
    assert partition_errors(node.request(request, commit_version)) == [0, unknown, unknown, 0]

    if fetch_version < 8:
        wanted = OffsetFetchRequest.OffsetFetchRequestTopic(name=topic, partition_indexes=[2, 1, 2])
        result = node.request(OffsetFetchRequest(group_id=group, topics=[wanted]), fetch_version)
    else:
        group_type = OffsetFetchRequest.OffsetFetchRequestGroup
        wanted = group_type.OffsetFetchRequestTopics(name=topic, topic_id=topic_id, partition_indexes=[2, 1, 2])
        groups = [group_type(group_id="unused", topics=None), group_type(group_id=group, topics=[wanted])]
        unused, result = node.request(OffsetFetchRequest(groups=groups), fetch_version).groups
        assert (unused.error_code, unused.topics) == (0, [])
    partitions = result.topics[0].partitions
    found = [(each.partition_index, each.committed_offset, each.metadata, each.error_code) for each in partitions]
    assert found == [(2, 7, "nöte", 0), (1, -1, "", 0)]
    assert fetch_version < 5 or partitions[0].committed_leader_epoch == 3


def test_a_topic_that_is_created_again_has_no_offsets(node: Node, topic: str, group: str) -> None:
    node.create_topic(topic)
    assert commit(coordinator_of(node, group), group, topic, {0: 5}, "m" * 4_097) == [OFFSET_METADATA_TOO_LARGE]
    assert commit(node, group, topic, {0: 5}) == [0]
    node.cli("topic", "delete", topic, "--yes")
    assert commit(node, group, topic, {0: 6}) == [UNKNOWN_TOPIC_OR_PARTITION]
    node.create_topic(topic)
    assert committed(node, group) == {}


@pytest.mark.basic
def test_groups_are_listed_and_deleted(node: Node, topic: str, group: str) -> None:
    node.create_topic(topic, 2)
    active, missing = f"{group}-active", f"{group}-missing"
    assert commit(coordinator_of(node, group), group, topic, {0: 1, 1: 2}) == [0, 0]
    Member(node, active).form_group()

    def listed(**filters: list[str]) -> set[str]:
        groups = node.request(ListGroupsRequest(**filters), 5).groups
        return {each.group_id for each in groups if each.group_id.startswith(group)}

    assert listed() == listed(types_filter=["Classic"]) == {group, active}
    assert listed(states_filter=["STABLE"]) == {active}
    assert listed(types_filter=["share"]) == set()
    assert (describe(node, missing).error_code, describe(node, missing).group_state) == (0, "Dead")
    assert describe(node, missing, 6).error_code == GROUP_ID_NOT_FOUND

    assert delete_offsets(node, active, topic, [0]).error_code == NON_EMPTY_GROUP
    assert partition_errors(delete_offsets(node, group, topic, [2, 0])) == [UNKNOWN_TOPIC_OR_PARTITION, 0]
    assert committed(node, group) == {(topic, 1): 2}
    results = node.request(DeleteGroupsRequest(groups_names=[group, active, missing]), 2).results
    assert [each.error_code for each in results] == [0, NON_EMPTY_GROUP, GROUP_ID_NOT_FOUND]
    assert (listed(), committed(node, group)) == ({active}, {})


def test_only_groups_and_transactions_have_coordinators(node: Node, group: str) -> None:
    coordinator_of(node, group)
    found = node.request(FindCoordinatorRequest(coordinator_keys=[group, "other"]), 6).coordinators
    assert [(each.key, f"{each.host}:{each.port}") for each in found] == [(group, node.kafka), ("other", node.kafka)]
    for key_type, code in ((1, 0), (2, INVALID_REQUEST)):
        assert node.request(FindCoordinatorRequest(key=group, key_type=key_type), 3).error_code == code


def test_the_group_topic_is_hidden(start_node: Callable[..., Node]) -> None:
    node = start_node()
    tenants = node.cli("tenant", "list")
    coordinator_of(node, "first")
    assert [each.name for each in node.request(MetadataRequest(topics=None), 12).topics] == ["__consumer_offsets"]
    assert node.cli("tenant", "list") == tenants
    assert node.cli_json("node", "status")["topics"] == 0
    for text in (node.cli("topic", "list"), str(node.http("GET", "/api/v3/topics")), node.http("GET", "/metrics")):
        assert ".system" not in text
    named = MetadataRequest(topics=[MetadataRequest.MetadataRequestTopic(name=GROUP_TOPIC)])
    assert node.request(named, 12).topics[0].error_code != 0
    node.http_error("DELETE", f"/api/v3/topics/{GROUP_TOPIC}")
    assert coordinator_of(node, "first") is node


def test_groups_survive_restarts_after_their_log_was_trimmed(start_node: Callable[..., Node]) -> None:
    node = start_node()
    node.create_topic("orders", 64)
    member = Member(coordinator_of(node, "g"), "g").form_group()
    assert member.commit("orders", {0: 1}) == [0]
    # These 5 MB are enough for several snapshots.
    identity = {"member_id": member.id, "generation_id_or_member_epoch": member.generation}
    for offset in range(20):
        request = commit_request("g", "orders", dict.fromkeys(range(1, 64), offset), "m" * 4_096, **identity)
        assert not any(partition_errors(node.request(request, 8)))
    expected = {("orders", index): 19 for index in range(64)} | {("orders", 0): 1}
    for end in (node.kill, node.stop):
        end()
        node.start()
        assert committed(coordinator_of(node, "g"), "g") == expected
        assert member.heartbeat() == 0


def test_offsets_expire_after_the_last_member_has_left(start_node: Callable[..., Node]) -> None:
    node = start_node("--kafka-offsets-retention-ms", "1000")
    node.create_topic("orders")
    assert Member(coordinator_of(node, "active"), "active").form_group().commit("orders", {0: 1}) == [0]
    assert commit(node, "idle", "orders", {0: 1}) == [0]
    wait_for(lambda: not committed(node, "idle"), "the offsets to expire")
    assert committed(node, "active") == {("orders", 0): 1}


def test_commits_continue_while_a_full_disk_rejects_messages(start_node: Callable[..., Node]) -> None:
    node = start_node()
    node.create_topic("orders")
    coordinator_of(node, "g")
    node.stop()
    # Half of the space that must stay free is reserved for acknowledgements and commits.
    node.options += ["--min-free-bytes", str(shutil.disk_usage(node.data).free * 7 // 5)]
    node.start()
    wait_for(lambda: "disk_full" in node.try_cli("produce", "orders", stdin="x\n").stderr, "a full disk")
    assert Member(coordinator_of(node, "g"), "g").form_group().commit("orders", {0: 1}) == [0]
    assert committed(node, "g") == {("orders", 0): 1}


def test_permissions_apply_to_groups_and_their_topics(start_node: Callable[..., Node]) -> None:
    node = start_node("--require-auth")
    for name in ("orders", "secret"):
        node.create_topic(name)

    def sign_in(user: str, *grant: str) -> Connection:
        node.cli("user", "create", user, *grant, stdin="a long password\n")
        return log_in(node, user, "a long password")

    def commit_as(connection: Connection, topic: str) -> list[int]:
        return partition_errors(connection.request(commit_request("g", topic, {0: 1}), 8))

    with (
        sign_in("owner", "--admin", "default", "--consume", "default") as owner,
        sign_in("reader", "--consume", "default/default/default/orders") as reader,
        sign_in("outsider", "--consume", "elsewhere") as outsider,
    ):
        wait_for(lambda: owner.request(FindCoordinatorRequest(key="g"), 3).error_code == 0)
        wait_for(lambda: commit_as(owner, "secret") == [0])
        assert commit_as(reader, "orders") == [0]
        assert commit_as(reader, "secret") == commit_as(reader, "missing") == [TOPIC_AUTHORIZATION_FAILED]
        fetched = reader.request(OffsetFetchRequest(group_id="g", topics=None), 7)
        assert [each.name for each in fetched.topics] == ["orders"]
        deleted = reader.request(DeleteGroupsRequest(groups_names=["g"]), 2)
        assert deleted.results[0].error_code == GROUP_AUTHORIZATION_FAILED

        assert commit_as(outsider, "orders") == [GROUP_AUTHORIZATION_FAILED]
        assert outsider.request(ListGroupsRequest(), 5).groups == []
        for response in (
            outsider.request(FindCoordinatorRequest(key="g"), 3),
            outsider.request(Member(node, "g").join_request(), 9),
            outsider.request(OffsetFetchRequest(group_id="g", topics=None), 7),
            outsider.request(DescribeGroupsRequest(groups=["g"]), 5).groups[0],
        ):
            assert response.error_code == GROUP_AUTHORIZATION_FAILED
