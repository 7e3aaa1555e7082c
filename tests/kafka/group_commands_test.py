"""Kafka groups are managed with andyx-cli and over HTTP."""

import urllib.parse

from support.groups import Member, commit, committed, coordinator_of
from support.nodes import Cluster, Node
from support.share_queue import Queue, attempts
from support.waiting import wait_for

GROUPS = "/api/v3/tenants/default/products/default/components/default/groups/"


def test_every_node_resets_and_deletes_a_group_by_its_real_id(cluster: Cluster) -> None:
    group = "team/büro 100%"
    cluster.create_topic("t", 3)
    for partition in "012":
        cluster[1].cli("produce", "t", "--count", "5", "-p", partition)
    coordinator = coordinator_of(cluster, group)
    for node in cluster:
        assert commit(coordinator, group, "t", {0: 4, 1: 3}) == [0, 0]
        (listed,) = node.cli_json("group", "list")["groups"]
        assert (listed["group"], listed["state"], listed["lag_messages"]) == (group, "Empty", 3)
        plan = node.cli_json("group", "reset", group, "--to", "latest", "--dry-run")["partitions"]
        assert [(each["old_offset"], each["offset"]) for each in plan] == [(4, 5), (3, 5), (None, 5)]
        node.cli("group", "delete", group, "--dry-run")
        assert committed(coordinator, group) == {("t", 0): 4, ("t", 1): 3}
        node.cli("group", "reset", group, "--to", "offset:1", "-p", "1")
        assert committed(coordinator, group) == {("t", 0): 4, ("t", 1): 1}
        path = GROUPS + urllib.parse.quote(group, safe="")
        node.http("POST", f"{path}/reset", {"topic": "t", "to": "earliest"})
        assert node.http("GET", path)["lag_messages"] == 15
        # This list can be a second old.
        search = "/api/v3/activities/subscriptions?match=b%C3%BCro"
        wait_for(lambda node=node, search=search: node.http("GET", search)["subscriptions"], "the group in the list")
        node.cli("group", "delete", group)
        assert committed(coordinator, group) == {}
        assert "unknown_subscription" in node.try_cli("group", "delete", group).stderr


def test_a_group_with_members_is_not_changed(node: Node, topic: str, group: str) -> None:
    node.cli("produce", topic, "--count", "5")
    member = Member(coordinator_of(node, group), group).form_group()
    assert member.commit(topic, {0: 2}) == [0]
    assert [each["member_id"] for each in node.cli_json("group", "describe", group)["members"]] == [member.id]
    assert "not_empty" in node.try_cli("group", "reset", group, "--to", "latest").stderr
    assert "not_empty" in node.try_cli("group", "delete", group).stderr
    assert "not_empty" in node.try_cli("subscription", "delete", topic, f"kafka:{group}").stderr
    assert committed(node, group) == {(topic, 0): 2}


def test_the_pages_of_a_list_have_each_group_once(node: Node) -> None:
    node.create_topic("paged/p/c/t")
    groups = [f"g/{number}" for number in range(40)]
    for group in groups:
        node.cli("-N", "paged/p/c", "group", "reset", group, "--topic", "t", "--to", "earliest")
    found: list[str] = []
    after: str | None = ""
    while after is not None:
        page = node.http("GET", f"/api/v3/groups?namespace=paged/p/c&limit=7&after={urllib.parse.quote(after)}")
        found += [each["group"] for each in page["groups"]]
        after = page.get("next")
    assert sorted(found) == sorted(groups)


def test_a_share_group_is_reset_and_deleted_with_its_subscription(queue: Queue) -> None:
    queue.create()
    queue.write(3)
    assert queue.alter({0: 0}) == [0]
    (moved,) = queue.node.cli_json("group", "reset", queue.group, "--to", "offset:2")["partitions"]
    assert (moved["old_offset"], moved["offset"]) == (0, 2)
    described = queue.node.cli_json("group", "describe", queue.group)
    assert (described["type"], described["lag_messages"]) == ("share", 1)
    assert attempts(queue.member().poll()) == [(2, 1)]
    queue.node.cli("group", "delete", queue.group)
    assert queue.node.cli("subscription", "list", queue.topic, "--names") == ""


def test_an_offset_outside_the_log_is_shown_as_committed(node: Node, topic: str, group: str) -> None:
    node.create_topic(topic, 2)
    node.cli("produce", topic, "--count", "10", "-p", "0")
    node.cli("topic", "purge", topic, "--before", "offset:5", "-p", "0", "--yes")
    assert commit(coordinator_of(node, group), group, topic, {0: 2, 1: 500}) == [0, 0]
    assert "500 (out of range)" in node.cli("group", "describe", group)
    plan = node.cli_json("group", "reset", group, "--to", "latest", "--dry-run")["partitions"]
    assert [each["old_offset"] for each in plan] == [2, 500]


def test_messages_that_the_lag_omits_are_pointed_out(node: Node, topic: str, group: str) -> None:
    node.create_topic(topic, 4)
    for partition in "012":
        node.cli("produce", topic, "--count", "5", "-p", partition)
    node.cli("topic", "purge", topic, "--before", "offset:5", "-p", "2", "--yes")
    coordinator = coordinator_of(node, group)
    assert commit(coordinator, group, topic, {0: 5}) == [0]
    note = f"the lag of {group} omits the messages in partition 1 of {topic},"
    assert note in node.cli("group", "list")
    assert note in node.cli("group", "describe", group)
    described = node.cli_json("group", "describe", group)
    assert (described["lag_messages"], "note" in described) == (0, False)
    assert commit(coordinator, group, topic, {1: 5}) == [0]
    assert "note:" not in node.cli("group", "describe", group)
