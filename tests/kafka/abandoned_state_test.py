"""What one tenant leaves behind neither stops other tenants nor hides their problems."""

import contextlib
from collections.abc import Callable

from kafka.protocol.consumer import JoinGroupRequest, SyncGroupRequest
from kafka.protocol.producer import InitProducerIdRequest

from support.aging import NOISY, add_noisy_listener, metrics
from support.groups import commit, commit_request, coordinator_of, describe, partition_errors
from support.nodes import Node
from support.problems import await_cleared
from support.raw import Connection, record_batch
from support.records import produce_request
from support.servers import Servers
from support.waiting import wait_for

INVALID_COMMIT_OFFSET_SIZE = 28


def test_a_tenant_at_its_limit_is_reported_and_stops_no_other(servers: Servers, topic: str) -> None:
    node = servers.new_node("--memory-limit", "128MB")
    address = add_noisy_listener(node)
    node.start()
    node.create_topic(topic)
    node.create_topic(f"{NOISY}/clicks", 100)
    coordinator_of(node, "any")
    with Connection(address) as noisy:

        def commit_large(group: int) -> set[int]:
            request = commit_request(f"pod-{group}", "clicks", dict.fromkeys(range(100), 0), "m" * 4_000)
            return set(partition_errors(noisy.request(request, 8)))

        assert {INVALID_COMMIT_OFFSET_SIZE} in [commit_large(group) for group in range(150)]
        assert commit_large(0) == {0}
        request = InitProducerIdRequest(transactional_id="job", transaction_timeout_ms=60_000)
        assert noisy.request(request, 2).error_code == 0
    assert all(commit(node, f"billing-{i}", topic, {0: 0}, "m" * 4_000) == [0] for i in range(50))
    wait_for(lambda: max(metrics(node, "andyx_limit_usage_ratio", '"noisy"', "group_offsets"), default=0) > 0.99)
    wait_for(lambda: "tenant noisy uses" in node.log(), "the log line")
    [problem] = [p for p in node.http("GET", "/api/v3/activities/problems")["problems"] if p["code"] == "limit_nearly_reached"]
    assert "noisy" in problem["summary"]
    assert "memory-limit" in problem["remedy"]
    node.cli("topic", "delete", f"{NOISY}/clicks", "--yes")
    await_cleared(node, "limit_nearly_reached")


def test_abandoned_groups_do_not_hide_the_lag_of_others(start_node: Callable[..., Node]) -> None:
    node = start_node("--cores", "1")
    topics = {"before": 1, "clicks": 50, "after": 1}
    coordinator_of(node, "any")
    with node.connect() as connection:
        for topic, partitions in topics.items():
            node.create_topic(topic, partitions)
            connection.request(produce_request(topic, dict.fromkeys(range(partitions), record_batch([b"x"] * 60))), 9)
            assert commit(node, "stuck", topic, {0: 1}) == [0]
        for i in range(50):
            connection.request(commit_request(f"pod-{i}", "clicks", dict.fromkeys(range(50), i)), 8)
    node.restart()  # The ages must now be read from disk.
    ages = wait_for(lambda: metrics(node, "andyx_subscription_lag_seconds"), "the groups")
    assert all(ages)
    for topic in ("before", "after"):
        assert metrics(node, "andyx_subscription_lag_bytes", f'/{topic}"')[0] > 0
    wait_for(lambda: len(metrics(node, "andyx_subscription_lag_seconds")) == 53, "the remaining ages")
    # The other 49 partitions have no lag, because the group has never committed there.
    assert metrics(node, "andyx_subscription_lag_messages", "kafka:stuck") == [59] * 3


def test_messages_that_a_group_loses_to_retention_are_counted(node: Node, topic: str, group: str) -> None:
    node.cli("produce", topic, stdin="order\n" * 100)
    for name, offset in ((group, 10), (f"finished-{group}", 100)):
        assert commit(coordinator_of(node, name), name, topic, {0: offset}) == [0]
    node.cli("retention", "set", topic, "--retention", "1s")
    wait_for(lambda: metrics(node, "andyx_subscription_expired_messages_total", topic) == [0, 90], "the metric")
    assert commit(node, group, topic, {0: 100}) == [0]
    assert node.cli_json("subscription", "describe", topic, f"kafka:{group}")["partitions"][0]["expired"] == 90


def test_the_request_quota_throttles_commits(start_node: Callable[..., Node], topic: str, group: str) -> None:
    node = start_node()
    node.create_topic(topic)
    coordinator_of(node, group)
    node.cli("tenant", "settings", "default", "--set", "quota-requests=1")

    def is_throttled() -> bool:
        assert commit(node, group, topic, {0: 0}) == [0]
        return bool(metrics(node, "andyx_quota_waits_total", "tenant default"))

    wait_for(is_throttled)


def test_the_request_quota_does_not_delay_the_commits_of_members(start_node: Callable[..., Node], topic: str, group: str) -> None:
    node = start_node()
    node.create_topic(topic)
    join = JoinGroupRequest(group_id=group, session_timeout_ms=60_000, rebalance_timeout_ms=60_000, protocol_type="other")
    join.protocols = [JoinGroupRequest.JoinGroupRequestProtocol(name="range", metadata=b"")]
    joined = coordinator_of(node, group).request(join, 3)
    node.request(SyncGroupRequest(group_id=group, generation_id=joined.generation_id, member_id=joined.member_id), 3)
    node.cli("tenant", "settings", "default", "--set", "quota-requests=1")
    request = commit_request(group, topic, {0: 0}, member_id=joined.member_id, generation_id_or_member_epoch=joined.generation_id)
    with node.connect() as connection:
        for _ in range(200):
            connection.send(request, 8)
        wait_for(lambda: sum(metrics(node, "andyx_quota_waits_total", "tenant default")) > 150, "the commits")
        assert all(partition_errors(connection.receive()) == [0] for _ in range(200))


def test_an_offset_beyond_the_end_does_not_count_as_caught_up(node: Node, topic: str, group: str) -> None:
    node.cli("produce", topic, stdin="order\n" * 100)
    assert commit(coordinator_of(node, group), group, topic, {0: 500}) == [0]
    assert wait_for(lambda: metrics(node, "andyx_subscription_lag_messages", topic)) == [100]
    node.cli("retention", "set", topic, "--retention-soft", "1s")
    assert wait_for(lambda: node.partitions(topic)[0]["held_back_by"], "retention") == f"kafka:{group}"


def test_100_members_on_2000_topics_survive_a_restart(start_node: Callable[..., Node], group: str) -> None:
    node = start_node("--memory-limit", "4GB")
    coordinator_of(node, group)
    subscription = b"\0\0" + (2_000).to_bytes(4) + b"".join(b"\0\x32%050d" % i for i in range(2_000)) + bytes(4)
    protocols = [JoinGroupRequest.JoinGroupRequestProtocol(name=n, metadata=subscription) for n in ("range", "sticky")]
    join = JoinGroupRequest(
        group_id=group, session_timeout_ms=600_000, rebalance_timeout_ms=600_000, protocol_type="consumer"
    )
    join.protocols = protocols
    with contextlib.ExitStack() as stack:
        connections = [stack.enter_context(node.connect()) for _ in range(100)]
        ids = [connection.request(join, 5).member_id for connection in connections]
        for connection, member_id in zip(connections, ids, strict=True):
            join.member_id = member_id
            connection.send(join, 5)
        responses = [connection.receive() for connection in connections]
    assert {response.error_code for response in responses} == {0}
    [leader] = [response for response in responses if response.members]
    sync = SyncGroupRequest(group_id=group, generation_id=leader.generation_id, member_id=leader.member_id)
    assert node.request(sync, 3).error_code == 0
    node.restart()
    described = describe(coordinator_of(node, group), group)
    assert (described.group_state, len(described.members)) == ("Stable", 100)
