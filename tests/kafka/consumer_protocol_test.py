"""Groups in which the coordinator assigns the partitions: group.protocol=consumer (KIP-848), and share groups."""

import contextlib
import uuid
from collections.abc import Callable, Iterator
from typing import Any

import pytest
from confluent_kafka import Consumer, ConsumerGroupState, ConsumerGroupType, KafkaException, TopicPartition
from confluent_kafka.admin import AclBinding, AdminClient, AlterConfigOpType, ConfigEntry, ConfigResource
from kafka.protocol.admin import DeleteGroupsRequest, ListGroupsRequest
from kafka.protocol.consumer import LeaveGroupRequest
from kafka.protocol.consumer.metadata import ConsumerProtocolAssignment

from support.clients import Clients, Process
from support.coordinator import committed_offsets
from support.groups import commit_request, committed, coordinator_of, describe, partition_errors
from support.ledger import Ledger
from support.nodes import Cluster, Node
from support.share import request_class
from support.waiting import PATIENCE_S, wait_for

UNKNOWN_MEMBER_ID, INVALID_CONFIG, INVALID_REQUEST, NON_EMPTY_GROUP, GROUP_ID_NOT_FOUND = 25, 40, 42, 68, 69
FENCED_MEMBER_EPOCH, UNRELEASED_INSTANCE_ID, UNSUPPORTED_ASSIGNOR, STALE_MEMBER_EPOCH = 110, 111, 112, 113
TOPIC_AUTHORIZATION_FAILED, GROUP_AUTHORIZATION_FAILED, INVALID_REGULAR_EXPRESSION = 29, 30, 128
UNKNOWN_TOPIC_OR_PARTITION = 3
PASSWORD = "a password for tests"


def configure(admin: AdminClient, group: str, values: dict[str, object]) -> int:
    """Sets configurations of a group, deletes those that are None, and returns the error code."""
    entries = [
        ConfigEntry(
            name, str(value), incremental_operation=AlterConfigOpType.DELETE if value is None else AlterConfigOpType.SET
        )
        for name, value in values.items()
    ]
    (future,) = admin.incremental_alter_configs([ConfigResource("group", group, incremental_configs=entries)]).values()
    error = future.exception(PATIENCE_S)
    return int(error.args[0].code()) if error else 0


class Group:
    """Consumers of librdkafka in one group. Their callbacks check that no partition has two owners."""

    def __init__(self, servers: str, name: str, options: dict[str, Any] | None = None) -> None:
        self._options = {"bootstrap.servers": servers} | (options or {})
        self.name = name
        self.admin = AdminClient(self._options)
        self.owners: dict[tuple[str, int], str] = {}
        self.revoked: list[tuple[str, int]] = []
        self.consumers: dict[str, Consumer] = {}

    def hurry(self) -> None:
        assert configure(self.admin, self.name, {"consumer.heartbeat.interval.ms": 100}) == 0

    def start(self, name: str, topics: list[str], options: dict[str, Any] | None = None) -> Consumer:
        def on_assign(_: Consumer, partitions: list[TopicPartition]) -> None:
            for each in partitions:
                assert self.owners.setdefault((each.topic, each.partition), name) == name, "two owners"

        def on_revoke(_: Consumer, partitions: list[TopicPartition]) -> None:
            for each in partitions:
                del self.owners[each.topic, each.partition]
                self.revoked.append((each.topic, each.partition))

        defaults = {"group.id": self.name, "client.id": name, "group.protocol": "consumer", "fetch.wait.max.ms": 50}
        self.consumers[name] = consumer = Consumer(self._options | defaults | (options or {}))
        consumer.subscribe(topics, on_assign=on_assign, on_revoke=on_revoke)
        return consumer

    def stop(self, name: str) -> None:
        self.consumers.pop(name).close()

    def settle(self, **counts: int) -> None:
        """Polls until the consumers own these numbers of partitions."""

        def has_settled() -> bool:
            for consumer in self.consumers.values():
                if (message := consumer.poll(0)) and message.error():
                    raise KafkaException(message.error())
            owners = list(self.owners.values())
            return {name: owners.count(name) for name in self.consumers} == counts

        wait_for(has_settled, f"the assignment {counts}")

    def describe(self) -> Any:
        return self.admin.describe_consumer_groups([self.name])[self.name].result(PATIENCE_S)

    def close(self) -> None:
        for name in list(self.consumers):
            self.stop(name)


@pytest.fixture
def consumers(node: Node, group: str) -> Iterator[Group]:
    with contextlib.closing(Group(node.kafka, group)) as started:
        started.hurry()
        yield started


class Member:
    """A member that sends single heartbeats."""

    def __init__(self, node: Node, group: str, api: str = "ConsumerGroupHeartbeat") -> None:
        self.node = node
        self.id = str(uuid.uuid4())
        self.epoch = 0
        self.assigned: dict[uuid.UUID, list[int]] = {}
        self._group = group
        self._request = request_class(api)

    def send(self, version: int = 1, **fields: Any) -> int:
        identity = {"group_id": self._group, "member_id": self.id, "member_epoch": self.epoch}
        response = self.node.request(self._request(**identity | fields), version)
        if response.error_code == 0:
            self.id, self.epoch = response.member_id, response.member_epoch
            if response.assignment is not None:
                self.assigned = {each.topic_id: each.partitions for each in response.assignment.topic_partitions}
        return int(response.error_code)

    def join(self, topic: str, **fields: Any) -> int:
        required: dict[str, Any] = {
            "subscribed_topic_names": [topic],
            "rebalance_timeout_ms": 60_000,
            "topic_partitions": [],
        }
        return self.send(**required | fields)

    def acknowledge(self) -> int:
        item = self._request.TopicPartitions
        return self.send(topic_partitions=[item(topic_id=id_, partitions=own) for id_, own in self.assigned.items()])

    def await_partitions(self, count: int) -> None:
        wait_for(lambda: self.send() == 0 and len(self.partitions()) == count, f"{count} partitions")

    def partitions(self) -> list[int]:
        return [index for indexes in self.assigned.values() for index in indexes]

    def commit(self, topic: str, partition: int, epoch: int) -> int:
        member = {"member_id": self.id, "generation_id_or_member_epoch": epoch}
        request = commit_request(self._group, topic, {partition: 1}, "", **member)
        return partition_errors(self.node.request(request, 9))[0]


def listed(node: Node, group: str, **filters: list[str]) -> list[tuple[str, str, str]]:
    groups = node.request(ListGroupsRequest(**filters), 5).groups
    return [(each.group_type, each.protocol_type, each.group_state) for each in groups if each.group_id == group]


def test_a_partition_moves_when_its_owner_has_revoked_it(node: Node, topic: str, group: str) -> None:
    node.create_topic(topic, 2)
    first, second = (Member(coordinator_of(node, group), group) for _ in range(2))
    assert first.join(topic) == 0
    first.await_partitions(2)
    assert first.acknowledge() == 0
    epoch = first.epoch
    assert second.join(topic) == 0
    first.await_partitions(1)
    (kept,) = first.partitions()
    assert (second.send(), second.partitions(), first.epoch) == (0, [], epoch)
    assert listed(node, group) == [("consumer", "consumer", "Reconciling")]
    assert first.commit(topic, 1 - kept, epoch) == 0

    assert first.acknowledge() == 0
    assert (second.send(), second.partitions()) == (0, [1 - kept])
    assert first.commit(topic, 1 - kept, epoch) == STALE_MEMBER_EPOCH
    assert first.commit(topic, kept, epoch) == 0
    assert first.send(member_epoch=first.epoch + 1) == FENCED_MEMBER_EPOCH
    assert listed(node, group, types_filter=["Consumer"], states_filter=["stable"])
    assert not listed(node, group, types_filter=["classic", "share"])
    assert node.request(DeleteGroupsRequest(groups_names=[group]), 2).results[0].error_code == NON_EMPTY_GROUP
    assert first.send(member_epoch=-1) == 0
    assert first.send(member_epoch=epoch) == UNKNOWN_MEMBER_ID


def test_an_assignment_is_repeated_until_the_member_reports_it(node: Node, topic: str, group: str) -> None:
    node.create_topic(topic, 2)
    first, second = (Member(coordinator_of(node, group), group) for _ in range(2))
    assert first.join(topic) == 0
    first.await_partitions(2)
    assert first.acknowledge() == 0
    assert second.join(topic) == 0
    for member in (first, second):  # a revocation and a grant, neither of which changes the member's epoch
        member.await_partitions(1)
        member.assigned = {}  # as if the response was lost
        assert (member.send(), len(member.partitions())) == (0, 1)
        assert member.acknowledge() == 0


def test_a_commit_for_a_deleted_topic_does_not_reach_its_successor(node: Node, topic: str, group: str) -> None:
    node.create_topic(topic)
    member = Member(coordinator_of(node, group), group)
    assert member.join(topic) == 0
    member.await_partitions(1)
    assert member.acknowledge() == 0
    node.cli("topic", "delete", topic, "--yes")
    wait_for(lambda: node.try_cli("topic", "create", topic, "--partitions", "1").returncode == 0, "the new topic")
    assert member.commit(topic, 0, member.epoch) == UNKNOWN_TOPIC_OR_PARTITION
    member.await_partitions(0)
    assert member.commit(topic, 0, member.epoch) == UNKNOWN_TOPIC_OR_PARTITION
    assert committed(node, group) == {}

    assert member.acknowledge() == 0
    member.await_partitions(1)
    assert member.commit(topic, 0, member.epoch) == 0


def test_invalid_heartbeats_are_rejected_and_create_no_group(node: Node, topic: str, group: str) -> None:
    member = Member(coordinator_of(node, group), group)
    assert member.send() == INVALID_REQUEST
    assert member.join(topic, member_id="") == INVALID_REQUEST
    assert member.join(topic, member_epoch=-3) == INVALID_REQUEST
    assert member.join(topic, server_assignor="sticky") == UNSUPPORTED_ASSIGNOR
    for pattern in ("(", "(?=lookahead)", "(a{999}){999}", "a" * 4097):
        assert member.join(topic, subscribed_topic_regex=pattern) == INVALID_REGULAR_EXPRESSION
    assert not listed(node, group)

    assert member.join(topic, version=0, member_id="", instance_id="host") == 0
    assert member.id
    assert Member(node, group).join(topic, instance_id="host") == UNRELEASED_INSTANCE_ID


def test_members_that_are_silent_or_do_not_revoke_are_removed(node: Node, consumers: Group, topic: str) -> None:
    node.create_topic(topic, 2)
    silent, stuck, last = (Member(coordinator_of(node, consumers.name), consumers.name) for _ in range(3))
    assert configure(consumers.admin, consumers.name, {"consumer.session.timeout.ms": 1000}) == 0
    assert silent.join(topic) == 0
    assert configure(consumers.admin, consumers.name, {"consumer.session.timeout.ms": None}) == 0
    assert stuck.join(topic, rebalance_timeout_ms=100) == 0
    stuck.await_partitions(2)
    assert silent.send() == UNKNOWN_MEMBER_ID
    assert last.join(topic) == 0
    wait_for(lambda: stuck.send() == UNKNOWN_MEMBER_ID, "the member to be removed")
    last.await_partitions(2)


def test_joins_and_leaves_do_not_pause_the_partitions_that_stay(node: Node, consumers: Group, topic: str) -> None:
    node.create_topic(topic, 6)
    consumers.start("a", [topic])
    consumers.settle(a=6)
    consumers.start("b", [topic])
    consumers.settle(a=3, b=3)
    consumers.start("c", [topic])
    consumers.settle(a=2, b=2, c=2)
    assert len(consumers.revoked) == 3 + 2

    described = wait_for(lambda: (found := consumers.describe()).state == ConsumerGroupState.STABLE and found)
    assert (described.type, described.partition_assignor) == (ConsumerGroupType.CONSUMER, "uniform")
    members = described.members
    assert {
        (p.topic, p.partition): m.client_id for m in members for p in m.assignment.topic_partitions
    } == consumers.owners
    shown = node.cli_json("subscription", "describe", topic, f"kafka:{consumers.name}")
    assert len(shown["consumers"]) == 3

    consumers.stop("a")
    consumers.settle(b=3, c=3)
    assert len(consumers.revoked) == 3 + 2 + 2


@pytest.mark.basic
def test_each_topic_is_spread_over_members_that_join_later(node: Node, consumers: Group, topic: str) -> None:
    topics = [f"{topic}-busy", f"{topic}-quiet"]
    for name in topics:
        node.create_topic(name, 4)
    consumers.start("a", topics)
    consumers.settle(a=8)
    consumers.start("b", topics)
    consumers.settle(a=4, b=4)
    assert sorted(name for name, _ in consumers.revoked) == sorted(topics * 2)


def test_tools_without_consumer_group_describe_see_the_members(node: Node, topic: str, group: str) -> None:
    node.create_topic(topic, 2)
    first, second = (Member(coordinator_of(node, group), group) for _ in range(2))
    assert first.join(topic, instance_id="host") == 0
    first.await_partitions(2)
    described = describe(node, group, 5)
    assert (described.group_state, described.protocol_type, described.protocol_data) == (
        "Stable",
        "consumer",
        "uniform",
    )
    (member,) = described.members
    assert (member.member_id, member.group_instance_id) == (first.id, "host")
    assigned = ConsumerProtocolAssignment.decode(member.member_assignment).assigned_partitions
    assert [(each.topic, each.partitions) for each in assigned] == [(topic, [0, 1])]
    assert describe(node, group, 6).error_code == GROUP_ID_NOT_FOUND

    assert second.join(topic) == 0
    described = describe(node, group, 0)
    assert (described.group_state, len(described.members)) == ("PreparingRebalance", 2)
    assert [member.send(member_epoch=-1) for member in (first, second)] == [0, 0]
    assert describe(node, group, 5).group_state == "Empty"


def test_static_members_keep_their_ranges_across_a_restart(node: Node, consumers: Group, topic: str) -> None:
    topics = [f"{topic}-left", f"{topic}-right"]
    for name in topics:
        node.create_topic(name, 3)
    for name in "ba":
        consumers.start(name, topics, {"group.instance.id": name, "group.remote.assignor": "range"})
    consumers.settle(a=4, b=2)
    expected = {(name, index): "aab"[index] for name in topics for index in range(3)}
    assert consumers.owners == expected

    consumers.revoked.clear()
    consumers.stop("b")
    consumers.start("b", topics, {"group.instance.id": "b", "group.remote.assignor": "range"})
    consumers.settle(a=4, b=2)
    assert (consumers.owners, len(consumers.revoked)) == (expected, 2)


def test_a_crashed_static_member_can_be_replaced_once_it_is_removed(node: Node, topic: str, group: str) -> None:
    node.create_topic(topic, 2)
    coordinator_of(node, group)
    crashed, restarted = Member(node, group), Member(node, group)
    assert crashed.join(topic, instance_id="worker") == 0
    assert restarted.join(topic, instance_id="worker") == UNRELEASED_INSTANCE_ID

    identity = LeaveGroupRequest.MemberIdentity(member_id="", group_instance_id="worker")
    response = node.request(LeaveGroupRequest(group_id=group, members=[identity]), 4)
    assert (response.error_code, response.members[0].error_code) == (0, 0)
    assert restarted.join(topic, instance_id="worker") == 0
    assert list(restarted.assigned.values()) == [[0, 1]]
    assert crashed.acknowledge() == UNKNOWN_MEMBER_ID


def test_a_pattern_follows_topics_that_appear_grow_and_vanish(node: Node, consumers: Group, topic: str) -> None:
    for name in (f"{topic}-1", f"{topic}-1x"):
        node.create_topic(name, 2)
    for name in "ab":
        consumers.start(name, [rf"^{topic}-\d$"])
    consumers.settle(a=1, b=1)
    consumers.revoked.clear()
    node.create_topic(f"{topic}-2", 2)
    consumers.settle(a=2, b=2)
    node.cli("topic", "alter", f"{topic}-2", "--partitions", "4")
    consumers.settle(a=3, b=3)
    assert not consumers.revoked
    consumers.admin.delete_topics([f"{topic}-2"])[f"{topic}-2"].result(PATIENCE_S)
    member = Member(node, consumers.name)
    assert member.join("", subscribed_topic_names=[]) == 0
    wait_for(lambda: sum(len(m.target_assignment.topic_partitions) for m in consumers.describe().members) == 2)


@pytest.mark.parametrize("assignor", ["cooperative-sticky", "range"])
def test_a_running_classic_group_changes_its_protocol(node: Node, consumers: Group, topic: str, assignor: str) -> None:
    node.create_topic(topic, 4)
    classic = {"group.protocol": "classic", "partition.assignment.strategy": assignor, "heartbeat.interval.ms": 100}
    old = consumers.start("old", [topic], classic)
    consumers.settle(old=4)
    old.commit(offsets=[TopicPartition(topic, 3, 0)], asynchronous=False)
    consumers.start("new", [topic])
    consumers.settle(old=2, new=2)
    assert consumers.describe().type == ConsumerGroupType.CONSUMER
    assert len(consumers.revoked) == (4 if assignor == "range" else 2)

    consumers.stop("new")
    consumers.settle(old=4)
    assert listed(node, consumers.name)[0][0] == "classic"
    consumers.stop("old")
    consumers.start("new", [topic])
    consumers.settle(new=4)
    assert committed(node, consumers.name) == {(topic, 3): 0}


def test_a_share_group_gives_every_member_every_partition(node: Node, topic: str, group: str) -> None:
    node.create_topic(topic, 2)
    members = [Member(coordinator_of(node, group), group, "ShareGroupHeartbeat") for _ in range(2)]
    for member in members:
        assert member.send(subscribed_topic_names=[topic]) == 0
        member.await_partitions(2)
    assert listed(node, group, types_filter=["share"]) == [("share", "share", "Stable")]
    described = node.request(request_class("ShareGroupDescribe")(group_ids=[group]), 1).groups[0]
    assigned = [(t.topic_name, t.partitions) for m in described.members for t in m.assignment.topic_partitions]
    assert assigned == [(topic, [0, 1])] * 2
    assert Member(node, group).join(topic) == GROUP_ID_NOT_FOUND
    as_consumers = node.request(request_class("ConsumerGroupDescribe")(group_ids=[group]), 1)
    assert as_consumers.groups[0].error_code == GROUP_ID_NOT_FOUND

    for member in members:
        assert member.send(member_epoch=-1) == 0
    assert node.request(DeleteGroupsRequest(groups_names=[group]), 2).results[0].error_code == 0
    assert not listed(node, group)


def test_group_configurations_are_checked_and_survive_a_restart(start_node: Callable[..., Node]) -> None:
    node = start_node()
    admin = AdminClient({"bootstrap.servers": node.kafka})
    assert configure(admin, "jobs", {"share.auto.offset.reset": "earliest"}) == 0
    for name, value in (("no.such.key", 1), ("share.delivery.count.limit", 1), ("consumer.session.timeout.ms", 1000)):
        assert configure(admin, "jobs", {"share.auto.offset.reset": None, name: value}) == INVALID_CONFIG
    node.restart()
    admin = AdminClient({"bootstrap.servers": node.kafka})
    (future,) = admin.describe_configs([ConfigResource("group", "jobs")]).values()
    entries = future.result(PATIENCE_S)
    assert {name: each.value for name, each in entries.items() if not each.is_default} == {
        "share.auto.offset.reset": "earliest"
    }
    resources = node.request(request_class("ListConfigResources")(resource_types=[32]), 1).config_resources
    assert [each.resource_name for each in resources] == ["jobs"]


def test_a_member_gets_only_topics_that_it_may_describe(start_node: Callable[..., Node]) -> None:
    node = start_node("--require-auth")
    for name in ("orders", "others"):
        node.create_topic(name)
    node.cli("user", "create", "owner", "--admin", "default", stdin=PASSWORD)
    node.cli("user", "create", "reader", "--consume", "default/default/default/orders", stdin=PASSWORD)

    def group_of(user: str) -> Group:
        login = {"security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN", "sasl.password": PASSWORD}
        return Group(node.kafka, "billing", login | {"sasl.username": user})

    with contextlib.closing(group_of("reader")) as reader, contextlib.closing(group_of("owner")) as owner:
        owner.hurry()
        assert configure(reader.admin, "billing", {"consumer.session.timeout.ms": 2000}) == GROUP_AUTHORIZATION_FAILED
        message = reader.start("denied", ["others"]).poll(PATIENCE_S)
        assert message and (error := message.error()) and error.code() == TOPIC_AUTHORIZATION_FAILED
        reader.stop("denied")
        reader.start("a", ["^o.*"])
        reader.settle(a=1)
        owner.start("b", ["^o.*"])
        owner.settle(b=1)
        assert (reader.owners, owner.owners) == ({("orders", 0): "a"}, {("others", 0): "b"})
        with pytest.raises(KafkaException) as raised:
            reader.describe()
        assert raised.value.args[0].code() == TOPIC_AUTHORIZATION_FAILED

        owner.stop("b")
        binding = AclBinding("topic", "others", "literal", "User:reader", "*", "read", "allow")
        owner.admin.create_acls([binding])[binding].result(PATIENCE_S)
        reader.settle(a=2)


def consume_until(ledger: Ledger, producer: Process, readers: list[Process], partitions: int) -> None:
    """Produces until each reader has new records of its share of the partitions."""
    first = ledger.sent

    def have_their_shares() -> bool:
        records = [reader.records() for reader in readers]
        if ledger.sent - sum(map(len, records)) < 200:
            ledger.send(producer, 10)
        newest = max(first, ledger.sent - 400)
        shares = [{each.partition for each in own if int(each.value) >= newest} for own in records]
        return all(len(share) == partitions // len(readers) for share in shares)

    wait_for(have_their_shares, "new records of every partition, divided evenly")


@pytest.mark.failover
def test_three_clients_share_a_group_while_its_coordinator_is_killed(
    clients: Clients, cluster: Cluster, topic: str, group: str
) -> None:
    cluster.create_topic(topic, 6)
    ledger = Ledger()
    with contextlib.ExitStack() as stack:
        readers = [
            stack.enter_context(clients.start(client, "consume", cluster.kafka, topic, group, "consumer"))
            for client in ("kafka-clients", "confluent-kafka", "franz-go")
        ]

        def stable_members() -> dict[str, int] | None:
            request = request_class("ConsumerGroupDescribe")(group_ids=[group])
            described = coordinator_of(cluster, group).request(request, 1).groups[0]
            epochs = {member.member_id: member.member_epoch for member in described.members}
            return epochs if described.group_state == "Stable" and len(epochs) == len(readers) else None

        before = wait_for(stable_members, "three members")
        producer = stack.enter_context(clients.start("franz-go", "produce", cluster.kafka, topic))
        consume_until(ledger, producer, readers, 6)
        victim = coordinator_of(cluster, group)
        cluster.settle()
        victim.kill()
        consume_until(ledger, producer, readers, 6)
        assert stable_members() == before

        # A commit of franz-go fails if two consecutive lookups of the coordinator go to the dead broker.
        newest = max(readers[-1].records(), key=lambda record: int(record.value))
        wait_for(
            lambda: committed_offsets(cluster.running(), group).get(newest.partition, 0) > newest.offset,
            "franz-go to find the new coordinator",
        )
        consume_until(ledger, producer, readers, 6)

        # The last one commits on the new coordinator, and the others continue where it has stopped.
        leaving = readers.pop()
        leaving.finish()
        ledger.send(producer, 100)
        producer.finish()
        wait_for(lambda: sum(len(each.records()) for each in (leaving, *readers)) >= ledger.sent, "all records")
        for reader in readers:
            reader.finish()
        consumed = [record for reader in (leaving, *readers) for record in reader.records()]
        ends = ledger.check(producer.records(), sorted(consumed))
    assert committed(coordinator_of(cluster, group), group) == {(topic, index): end for index, end in ends.items()}


@pytest.mark.parametrize("client", ["kafka-clients", "franz-go"])
def test_a_rolling_move_delivers_every_record_once(
    clients: Clients, node: Node, topic: str, group: str, client: str
) -> None:
    node.create_topic(topic, 4)
    ledger = Ledger()
    with (
        clients.start("franz-go", "produce", node.kafka, topic) as producer,
        clients.start(client, "consume", node.kafka, topic, group) as old,
    ):
        consume_until(ledger, producer, [old], 4)
        with clients.start(client, "consume", node.kafka, topic, group, "consumer") as new:
            wait_for(lambda: listed(node, group, types_filter=["consumer"]), "the new protocol")
            consume_until(ledger, producer, [old, new], 4)
            old.finish()
            ledger.send(producer, 100)
            producer.finish()
            wait_for(lambda: len(old.records()) + len(new.records()) >= ledger.sent, "all records")
            new.finish()
            ledger.check(producer.records(), sorted(old.records() + new.records()))
