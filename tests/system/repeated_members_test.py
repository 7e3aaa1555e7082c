"""If a JSON object repeats a name, the last member counts everywhere."""

import json

import pytest

from support.nodes import Node
from support.registry import Registry

pytestmark = pytest.mark.basic


def test_keys_validation_and_filters_take_the_same_member(node: Node, topic: str) -> None:
    Registry(node).register(f"{topic}-value", {"properties": {"id": {"const": 2}}}, "JSON")
    node.create_topic(topic, 1, "--set", "schema-validation=payload")
    node.cli("subscription", "create", topic, "s", "--where", "id = 2")
    assert node.try_cli("produce", topic, "--encode", stdin='{"id":2,"id":1}').returncode == 1
    node.cli("produce", topic, "--encode", "--input", "jsonl", "--key-field", "id", stdin='{"id":1,"id":2}')
    assert node.cli("read", topic, "--decode", "--where", "id = 1") == ""
    message = json.loads(node.cli("read", topic, "--decode", "--where", "id = 2", "--print", "json"))
    assert (message["key"], message["decoded"]) == ("2", {"id": 2})
    assert json.loads(node.cli("consume", topic, "-s", "s", "--count", "1", "--print", "json"))["key"] == "2"


def test_http_and_the_cli_let_null_replace_an_earlier_value(node: Node, topic: str) -> None:
    line = '{"payload":"a","payload":null,"header_list":[{"name":"n","value":"a","value":null}]}'
    node.create_topic(topic, 1)
    node.cli("produce", topic, "--input", "json", stdin=line)
    node.http("POST", f"/api/v3/topics/{topic}/messages?format=lines", line.encode())
    messages = map(json.loads, node.cli("read", topic, "--print", "json").splitlines())
    assert [(each["payload"], each["headers"]) for each in messages] == [(None, {"n": None})] * 2


def test_a_null_does_not_replace_the_other_spelling_of_a_header_value(node: Node, topic: str) -> None:
    headers = [{"name": "a", "value": "x", "value_base64": None}, {"name": "b", "value_base64": "eQ==", "value": None}]
    line = json.dumps({"payload": "p", "header_list": headers})
    node.create_topic(topic, 1)
    node.http("POST", f"/api/v3/topics/{topic}/messages?format=lines", line.encode())
    assert json.loads(node.cli("read", topic, "--print", "json"))["headers"] == {"a": "x", "b": "y"}
