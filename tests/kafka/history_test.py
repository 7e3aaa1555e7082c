"""The traffic history, the details of the HTTP lists, and the problems of the overview."""

from collections.abc import Callable
from typing import Any

import pytest
from confluent_kafka import Consumer

from support.groups import commit, coordinator_of
from support.nodes import Cluster, Node, basic_auth
from support.raw import record_batch
from support.records import fetch, produce
from support.servers import Servers
from support.waiting import wait_for

FAST = ("--history-interval-ms", "200")
ACTIVITIES = "/api/v3/activities"


@pytest.fixture(scope="module", name="node")
def sampling_node(module_servers: Servers) -> Node:
    return module_servers.start_node(*FAST)


def total(history: Any, name: str) -> int:
    return round(sum(value or 0 for value in history["series"][f"{name}_per_s"]) * history["step_ms"] / 1000)


def latest(history: Any, name: str) -> Any:
    return history["series"][name][-1]


def history_when(node: Node, path: str, condition: Callable[[Any], Any], headers: dict[str, str] | None = None) -> Any:
    def attempt() -> Any:
        history = node.http("GET", f"{path}/history", headers=headers)
        return history if condition(history) else None

    return wait_for(attempt, f"the history of {path}", pause_s=0.1)


def rows(node: Node, kind: str, query: str) -> list[Any]:
    return list(node.http("GET", f"{ACTIVITIES}/{kind}?details=true&{query}")[kind])


def problems(node: Node, headers: dict[str, str] | None = None) -> list[Any]:
    """Leaves out the warning about free space, which depends on the machine."""
    found = node.http("GET", f"{ACTIVITIES}/problems", headers=headers)["problems"]
    return [one for one in found if one["code"] != "low_disk"]


def make_dead_letter(node: Node, path: str, headers: dict[str, str] | None = None) -> None:
    node.http("PUT", f"{path}/subscriptions/work", {"type": "queue", "from": "earliest"}, headers)
    taken = node.http("POST", f"{path}/subscriptions/work/take?count=1&wait_ms=30000", b"", headers)["messages"]
    node.http("POST", f"{path}/subscriptions/work/answers", {"dead_letter": [taken[0]["id"]]}, headers)


def test_history_counts_native_kafka_and_http_traffic(node: Node, topic: str) -> None:
    path = f"/api/v3/topics/{topic}"
    node.create_topic(topic)
    for name in ("fast", "idle"):
        node.http("PUT", f"{path}/subscriptions/{name}", {"from": "earliest"})
    node.cli("produce", topic, stdin="a\nb\nc\n")
    node.http("POST", f"{path}/messages", b"x" * 10_000)
    produce(node, topic, record_batch([b"d", b"e"]))
    node.cli("consume", topic, "--subscription", "fast", "--count", "6")
    fetch(node, topic)

    whole = history_when(node, path, lambda one: total(one, "messages_out") >= 12 and latest(one, "lag_messages") == 6)
    assert (total(whole, "messages_in"), total(whole, "messages_out")) == (6, 12)
    assert total(whole, "bytes_in") == rows(node, "topics", f"match={topic}")[0]["size_bytes"]
    assert whole["series"]["messages_in_per_s"][0] is None, "the node was not running yet"
    assert {len(values) for values in whole["series"].values()} == {len(whole["times_ms"])}
    for kind in ("publish", "delivery"):
        mean, peak = (max(filter(None, whole["series"][f"{kind}_latency_{of}_ms"])) for of in ("mean", "max"))
        assert 0 < mean <= peak < 60_000

    fast = node.http("GET", f"{path}/subscriptions/fast/history")
    assert (total(fast, "messages_in"), total(fast, "messages_out"), latest(fast, "lag_messages")) == (6, 6, 0)
    idle = history_when(node, f"{path}/subscriptions/idle", lambda one: latest(one, "lag_ms") > 1000)
    assert (total(idle, "messages_out"), latest(idle, "lag_messages")) == (0, 6)

    def coarse() -> Any:
        return node.http("GET", f"{path}/history?range_ms=60000&step_ms=900")

    wait_for(lambda: total(coarse(), "messages_in") == 6, "the step to end")
    assert coarse()["step_ms"] == 1000


def test_a_kafka_group_has_history_and_consumers(node: Node, topic: str, group: str) -> None:
    path = f"/api/v3/topics/{topic}/subscriptions/kafka:{group}"
    node.create_topic(topic)
    produce(node, topic, record_batch([b"x"] * 10))
    assert commit(coordinator_of(node, group), group, topic, {0: 1}) == [0]
    history_when(node, path, lambda one: latest(one, "lag_messages") == 9)
    assert commit(node, group, topic, {0: 8}) == [0]
    history = history_when(node, path, lambda one: latest(one, "lag_messages") == 2)
    assert total(history, "messages_out") == 7
    assert latest(history, "lag_ms") > 0

    def listed() -> Any:
        return rows(node, "subscriptions", f"match={topic}")[0]

    expected = {"type": "kafka-group", "consumer_count": 0, "lag_messages": 2, "blocked_code": "no_consumer"}
    assert expected.items() <= listed().items()
    consumer = Consumer({"bootstrap.servers": node.kafka, "group.id": group})
    try:
        consumer.subscribe([topic])
        wait_for(lambda: consumer.poll(0.1), "a message")
        wait_for(lambda: listed()["consumer_count"] == 1, "the member")
        described = node.http("GET", path)
        assert (described["created"], described["consumers"][0]["attached"]) == (None, None)
    finally:
        consumer.close()


def test_lists_have_details_and_are_sorted_before_they_are_cut(node: Node, topic: str) -> None:
    for name, lines in (("a", "x" * 5000 + "\n"), ("b", "1\n2\n3\n"), ("c", "1\n2\n")):
        node.create_topic(f"{topic}-{name}", 2)
        node.cli("produce", f"{topic}-{name}", stdin=lines)
    path = f"/api/v3/topics/{topic}-b"
    node.http("PUT", f"{path}/retentions", {"hard_ms": 86_400_000})
    node.http("PUT", f"{path}/subscriptions/work", {"type": "queue", "from": "earliest"})
    node.http("POST", f"{path}/subscriptions/work/take?wait_ms=30000", b"")

    def order(query: str) -> str:
        return "".join(row["topic"][-1] for row in rows(node, "topics", f"match={topic}&{query}"))

    queries = ("sort=messages&limit=2", "sort=size&limit=1", "order=desc", "sort=retention&order=asc")
    assert [order(query) for query in queries] == ["bc", "a", "cba", "bac"]
    first, second, _ = rows(node, "topics", f"match={topic}")
    assert (first["retention"], second["retention"]["hard_ms"]) == (None, 86_400_000)
    assert {"messages": 3, "lag_messages": 3, "complete": True}.items() <= second.items()
    [work] = rows(node, "subscriptions", f"match={topic}")
    assert {"type": "queue", "consumer_count": 1, "lag_messages": 3}.items() <= work.items()
    assert "messages" not in node.http("GET", f"{ACTIVITIES}/topics")["topics"][0]

    def has_rate() -> bool:
        node.http("POST", f"{path}/messages", b"x")
        return bool(rows(node, "topics", f"match={topic}-b")[0]["messages_in_per_s"] > 0)

    wait_for(has_rate, "a rate")


def test_waiting_dead_letters_are_not_lag(node: Node, topic: str) -> None:
    path = f"/api/v3/topics/{topic}"
    node.create_topic(topic)
    node.cli("produce", topic, stdin="a\nb\n")
    for _ in range(2):
        make_dead_letter(node, path)

    def dead_letter_row() -> Any:
        return next(iter(rows(node, "topics", f"match={topic}.dead")), {})

    wait_for(lambda: dead_letter_row().get("waiting_dead_letters") == 2, "the dead letters")
    node.http("POST", f"{path}/dead-letters/discard", {"ids": ["0:0"]})
    history_when(node, f"{path}.dead/subscriptions/andyx.redrive", lambda one: latest(one, "lag_messages") == 1)
    assert latest(node.http("GET", f"{path}.dead/history"), "lag_messages") == 0
    assert {"waiting_dead_letters": 1, "lag_messages": 0}.items() <= dead_letter_row().items()


def test_lag_is_complete_if_sampling_takes_several_turns(node: Node, topic: str) -> None:
    path = f"/api/v3/topics/{topic}"
    node.create_topic(topic, 64)
    for index in range(64):
        produce(node, topic, record_batch([b"x"]), index)
    for index in range(40):
        node.http("PUT", f"{path}/subscriptions/s{index}", {"from": "earliest"})
    history_when(node, path, lambda one: latest(one, "lag_messages") == 64 * 40)


def test_bad_requests_are_rejected(node: Node, topic: str) -> None:
    node.create_topic(topic)
    for path, status in (
        (f"{ACTIVITIES}/history?range_ms=3600001", 400),
        (f"{ACTIVITIES}/history?step_ms=0", 400),
        (f"{ACTIVITIES}/topics?sort=size", 400),
        (f"{ACTIVITIES}/topics?details=true&sort=size&after=a", 400),
        (f"/api/v3/topics/{topic}-none/history", 404),
        (f"/api/v3/topics/{topic}/subscriptions/none/history", 404),
        (f"/api/v3/topics/{topic}/subscriptions/kafka:none/history", 404),
    ):
        assert node.http_error("GET", path).status == status, path


def test_a_tenant_sees_only_its_own_traffic_and_dead_letters(start_node: Callable[..., Node]) -> None:
    node = start_node(*FAST, "--require-auth")

    def sign_in(user: str, resource: str) -> dict[str, str]:
        node.cli("user", "create", user, "--admin", resource, stdin="a long password\n")
        return basic_auth(user, "a long password")

    for tenant, lines in (("shop", "1\n2\n"), ("bank", "1\n2\n3\n4\n5\n")):
        node.cli("topic", "create", f"{tenant}/p/c/t")
        node.cli("produce", f"{tenant}/p/c/t", stdin=lines)
    root, shop = sign_in("root", "*"), sign_in("alice", "shop")
    bank = "/api/v3/tenants/bank/products/p/components/c/topics/t"
    make_dead_letter(node, bank, root)
    [dead] = wait_for(lambda: problems(node, root), "the dead letter")
    assert (dead["code"], dead["topic"]) == ("dead_letters", "andyx://bank/p/c/t")
    assert node.http("GET", f"{ACTIVITIES}/problems", headers=root)["waiting_dead_letters"] == 1
    assert problems(node, shop) == []

    history_when(node, ACTIVITIES, lambda one: total(one, "messages_in") == 8, root)
    for path in (bank, f"{bank}/subscriptions/work"):
        assert node.http_error("GET", f"{path}/history", headers=shop).status == 403
    assert total(node.http("GET", f"{ACTIVITIES}/history", headers=shop), "messages_in") == 2
    # The user now sees every topic that exists, which must not reveal those that existed before.
    for name in ("t.dead", "t"):
        node.http("DELETE", bank.removesuffix("t") + name, headers=root)
    seen = [total(node.http("GET", f"{ACTIVITIES}/history", headers=user), "messages_in") for user in (shop, root)]
    assert seen == [2, 8]


@pytest.mark.failover
def test_any_node_reports_the_cluster_and_a_dead_node_is_one_problem(start_cluster: Callable[..., Cluster]) -> None:
    cluster = start_cluster(*FAST)
    cluster.create_topic("orders", 6)
    partitions = cluster[1].partitions("orders")
    assert len({one["main"] for one in partitions}) == 3
    for index in range(6):
        cluster[1].http("POST", f"/api/v3/topics/orders/messages?partition={index}", b"x")
    for node in cluster:
        history = history_when(node, ACTIVITIES, lambda one: total(one, "messages_in") == 6)
        assert history["silent_nodes"] == []
        assert {"messages": 6, "complete": True}.items() <= rows(node, "topics", "match=orders")[0].items()
    wait_for(lambda: problems(cluster[1]) == [], "a healthy cluster")

    cluster[3].kill()
    history = cluster[1].http("GET", f"{ACTIVITIES}/history")
    assert history["silent_nodes"] == [3]
    assert total(history, "messages_in") == sum(one["main"] != 3 for one in partitions)

    def explained() -> list[Any] | None:
        found = problems(cluster[1])
        return found if any("in-sync" in effect for one in found for effect in one["effects"]) else None

    [problem] = wait_for(explained, "the failover")
    assert (problem["code"], problem["nodes"], problem["severity"]) == ("node_offline", [3], "error")
    assert cluster[1].http("GET", f"{ACTIVITIES}/subscriptions/lagging")["silent_nodes"] == [3]
    assert any("2 of 3 metadata voters" in effect for effect in problem["effects"])

    cluster[2].kill()
    [lost] = wait_for(lambda: [one for one in problems(cluster[1]) if one["code"] == "no_controller"], "the quorum")
    assert lost["nodes"] == [2, 3]
