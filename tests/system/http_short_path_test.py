"""The short paths of topics in the HTTP API."""


import pytest

from support.nodes import Node


@pytest.mark.basic
def test_four_names_address_a_topic_and_the_routes_below_it(node: Node, topic: str) -> None:
    short = f"/api/v3/topics/{topic}/orders/eu/placed"
    assert node.http("PUT", short, {"partitions": 1})["topic"] == f"andyx://{topic}/orders/eu/placed"
    node.http("PUT", f"{short}/subscriptions/billing", {"from": "earliest"})
    payload = "x" * 100_000  # above the limit of other bodies
    assert node.http("POST", f"{short}/messages", payload.encode())["offset"] == 0
    assert node.http("GET", f"{short}/messages/0/0") == payload
    (taken,) = node.http("POST", f"{short}/subscriptions/billing/take?wait_ms=30000")["messages"]
    assert taken["payload"] == payload
    node.http("DELETE", short)
    assert node.http("GET", f"/api/v3/tenants/{topic}/products/orders/components/eu/topics")["topics"] == []


@pytest.mark.parametrize("name", ["messages", "subscriptions", "settings", "delete"])
def test_a_topic_can_be_named_like_a_route(node: Node, topic: str, name: str) -> None:
    short = f"/api/v3/topics/{topic}/settings/messages/{name}"
    assert node.http("PUT", short)["topic"] == f"andyx://{topic}/settings/messages/{name}"
    node.http("DELETE", short)
    assert node.http("GET", f"/api/v3/tenants/{topic}/products/settings/components/messages/topics")["topics"] == []


def test_released_paths_keep_their_meaning_even_if_such_a_topic_exists(node: Node, topic: str) -> None:
    short = f"/api/v3/topics/{topic}"
    for lookalike in ("messages/0/0", "subscriptions/s/take", "subscriptions/s/delete"):
        node.cli("topic", "create", f"{topic}/{lookalike}")
    node.create_topic(topic)
    node.http("PUT", f"{short}/subscriptions/s")
    node.http("POST", f"{short}/messages", b"first")
    assert node.http("GET", f"{short}/messages/0/0") == "first"
    assert len(node.http("POST", f"{short}/subscriptions/s/take?wait_ms=30000")["messages"]) == 1

    node.http("PUT", f"{short}/subscriptions/idle")
    node.http("DELETE", f"{short}/subscriptions/idle/delete")
    assert [one["subscription"] for one in node.http("GET", f"{short}/subscriptions")["subscriptions"]] == ["s"]
    assert node.http_error("POST", f"{short}/subscriptions/s/rest").status == 404
