"""While some group coordinators are unavailable, the other groups are shown, and a list reports what it lacks."""

import json
import re
import urllib.error
from collections.abc import Callable

import pytest

from group_lag_test import fill
from support.nodes import Cluster, Node
from support.problems import await_cleared, await_problem
from support.waiting import wait_for

pytestmark = pytest.mark.failover

GROUPS = {f"g{number}" for number in range(32)}  # enough to use most coordinators
NOTE = "group coordinators did not respond"
ACTIVITIES = "/api/v3/activities/subscriptions"


def groups_among(rows: list[dict[str, str]]) -> set[str]:
    return {row["subscription"].removeprefix("kafka:") for row in rows} & GROUPS


def check_lists(node: Node) -> set[str]:
    """Returns the groups whose coordinators respond."""
    listed = node.cli_json("subscription", "list", "orders")
    available = groups_among(listed["subscriptions"])
    assert set() < available < GROUPS
    assert NOTE in listed["note"]
    assert NOTE in node.cli("subscription", "list")
    for path in ("/api/v3/topics/orders/subscriptions", ACTIVITIES):
        response = node.http("GET", path)
        assert groups_among(response["subscriptions"]) >= available
        assert NOTE in response["note"]

    # Released programs must still get an error.
    result = node.try_cli("--output", "json", "group", "list")
    assert result.returncode == 4
    with pytest.raises(urllib.error.HTTPError, match="504"):
        node.http("GET", "/api/v3/groups")
    for response in (json.loads(result.stdout), node.http("GET", "/api/v3/groups?partial=true")):
        assert {each["group"] for each in response["groups"]} == available
        assert NOTE in response["note"]
    return available


def test_an_unavailable_coordinator_hides_only_its_own_groups(start_cluster: Callable[..., Cluster]) -> None:
    cluster = start_cluster(size=5)
    node, victims = cluster[1], [cluster[4], cluster[5]]
    wait_for(lambda: len(node.cli_json("cluster", "status")["voters"]) == 5, "five voters")
    cluster.create_topic("orders", 1, "--replication-factor", "5")
    cluster.create_topic("fragile", 5, "--replication-factor", "1")
    fill(node, "orders", 10)
    lost = next(each["partition"] for each in node.partitions("fragile") if each["main"] == victims[0].id)
    node.cli("produce", "fragile", "--count", "3", "--partition", str(lost))
    for group in GROUPS:
        node.cli("group", "reset", group, "--topic", "orders", "--to", "offset:4", "--yes")
        node.cli("group", "reset", group, "--topic", "fragile", "--to", "latest", "--yes")
    cluster.settle()
    assert "note" not in node.cli_json("subscription", "list", "orders")

    for victim in victims:
        victim.kill()
    wait_for(lambda: sum(each["alive"] for each in node.cli_json("cluster", "status")["nodes"]) == 3, "the failover")
    wait_for(lambda: "note" in node.http("GET", ACTIVITIES), "a note")
    main = cluster.main_of("orders")
    node.cli("retention", "set", "orders", "--retention-soft", "1ms", "--yes")
    available = check_lists(node)
    await_problem(node, "groups_missing")

    lagging = node.http("GET", f"{ACTIVITIES}/lagging")
    assert lagging["silent_nodes"] == [victim.id for victim in victims]
    assert groups_among(lagging["subscriptions"]) >= available
    assert NOTE in lagging["note"]
    metrics = main.http("GET", "/metrics")
    assert set(re.findall(r'(?m)^andyx_subscription_lag_messages{.*orders.*"kafka:(\w+)"} 6$', metrics)) >= available
    assert re.search(r"(?m)^andyx_kafka_missing_group_coordinators [1-9]", metrics)

    fragile, orders = node.cli_json("group", "describe", min(available))["topics"]
    assert (orders["partitions"][0]["offset"], orders["partitions"][0]["lag_messages"]) == (4, 6)
    assert (fragile["partitions"][lost]["offset"], fragile["partitions"][lost]["lag_messages"]) == (3, None)
    assert "note: the lag is unknown" in node.cli("group", "describe", min(available))
    assert node.try_cli("--timeout", "1s", "group", "describe", min(GROUPS - available)).returncode == 4

    assert node.partitions("orders")[0]["start_offset"] == 0
    cluster.start()
    assert wait_for(lambda: node.partitions("orders")[0]["start_offset"], "soft retention") == 4
    assert {each["group"] for each in node.cli_json("group", "list")["groups"]} == GROUPS
    await_cleared(node, "groups_missing")
