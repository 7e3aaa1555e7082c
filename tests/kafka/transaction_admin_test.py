"""What an operator sees of a transaction that stays open, in the command line and in the log."""

from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from confluent_kafka import Consumer, Producer, TopicPartition

from group_lag_test import commit, fill, listed
from support.aging import Clock
from support.nodes import Node
from support.problems import await_cleared
from support.waiting import PATIENCE_S, wait_for
from transactions_test import transactional, write


@pytest.fixture
def hanging(node: Node, topic: str) -> Iterator[Producer]:
    """A producer with an open transaction on the topic. Its transactional id is the name of the topic."""
    node.create_topic(topic)
    producer = transactional(node.kafka, topic)
    write(producer, topic, b"open")
    yield producer
    node.try_cli("transaction", "abort", topic, "--yes")


def test_readers_are_shown_as_waiting_for_the_transaction(node: Node, topic: str, group: str, hanging: Producer) -> None:
    node.cli("subscription", "create", topic, "native")
    fill(node, topic, 5)
    consumer = Consumer({"bootstrap.servers": node.kafka, "group.id": group, "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])

    def states() -> dict[str, tuple[str, int]]:
        return {name: (one["blocked_code"], one["lag_messages"]) for name, one in listed(node, topic).items()}

    waiting = {"native": ("open_transaction", 0), f"kafka:{group}": ("open_transaction", 0)}
    wait_for(lambda: consumer.poll(0.1) is None and states() == waiting, "both readers to wait")
    consumer.commit(offsets=[TopicPartition(topic, 0, 0)], asynchronous=False)
    waiting[f"kafka:{group}"] = ("open_transaction", 6)
    wait_for(lambda: consumer.poll(0.1) is None and states() == waiting, "the lag behind the committed offset")
    assert "andyx-cli transaction list" in node.cli("subscription", "describe", topic, "native")

    def reasons_for_lag() -> list[str]:
        lagging = node.http("GET", "/api/v3/activities/subscriptions/lagging?limit=500")["subscriptions"]
        return [one["blocked_code"] for one in lagging if one["subscription"] == f"kafka:{group}"]

    # The overview may use group offsets that are a second old.
    assert wait_for(reasons_for_lag, "the overview") == ["open_transaction"]

    hanging.commit_transaction(PATIENCE_S)
    wait_for(lambda: states()["native"] == ("no_consumer", 6), "the messages to count as lag")
    assert states()[f"kafka:{group}"][0] != "open_transaction"
    consumer.close()


def test_read_names_the_transaction_at_which_it_stops(node: Node, topic: str, hanging: Producer) -> None:
    fill(node, topic, 2)
    held = node.try_cli("read", topic)
    assert (held.returncode, held.stdout, f"transactional id {topic}" in held.stderr) == (0, "", True)
    hanging.commit_transaction(PATIENCE_S)
    wait_for(lambda: len(node.cli("read", topic).splitlines()) == 3)
    assert node.try_cli("read", topic).stderr == ""


@pytest.mark.usefixtures("hanging")
def test_the_list_can_be_limited_to_a_topic(node: Node, topic: str) -> None:
    node.create_topic(f"{topic}-other")

    def ids(name: str) -> list[str]:
        return [one["transactional_id"] for one in node.cli_json("transaction", "list", "--topic", name)["transactions"]]

    assert ids(topic) == ids(f"andyx://default/default/default/{topic}") == [topic]
    assert ids(f"{topic}-other") == []
    assert "unknown_topic" in node.try_cli("--output", "json", "transaction", "list", "--topic", f"{topic}-none").stderr


@pytest.mark.usefixtures("hanging")
def test_an_abort_is_logged_and_its_repetition_is_recognized(node: Node, topic: str) -> None:
    def logged() -> list[str]:
        return [line for line in node.log().splitlines() if "request of an administrator" in line and topic in line]

    assert node.cli("transaction", "abort", topic, "--yes").startswith("aborted")
    assert "already aborted" in node.cli("transaction", "abort", topic, "--yes")
    assert node.cli_json("transaction", "abort", topic, "--yes")["aborted"] == topic
    assert len(wait_for(logged, "the log line")) == 1


def test_an_old_transaction_is_a_problem_and_markers_are_no_lag(start_node: Callable[..., Node], tmp_path: Path) -> None:
    node = start_node()
    clock = Clock(tmp_path / "clock", node)
    node.restart()
    node.create_topic("t")
    slow, other = (transactional(node.kafka, name, **{"transaction.timeout.ms": 900_000}) for name in ("a/slow", "other"))
    write(slow, "t", b"read")
    slow.commit_transaction(PATIENCE_S)
    commit(node.kafka, "g", TopicPartition("t", 0, 1))
    wait_for(lambda: node.partitions("t")[0]["committed_offset"] == 2, "the first marker")
    clock.set_ahead(3_600)
    write(slow, "t", b"open")
    write(other, "t", b"later")
    other.commit_transaction(PATIENCE_S)
    wait_for(lambda: node.partitions("t")[0]["committed_offset"] == 5, "the second marker")
    described = node.cli_json("group", "describe", "g")
    assert (described["lag_messages"], described["lag_ms"] < 3_600_000) == (2, True)

    def has_problem() -> bool:
        return any(each["code"] == "open_transaction" for each in node.http("GET", "/api/v3/activities/problems")["problems"])

    assert not has_problem()
    clock.set_ahead(3_600 + 600)
    assert not has_problem(), "the transaction has used only two thirds of its timeout"
    clock.set_ahead(3_600 + 730)
    wait_for(has_problem)
    (shown,) = node.http("GET", "/api/v3/transactions?topic=t")["transactions"]
    assert shown["transactional_id"] == "a/slow"
    path = "/api/v3/tenants/default/products/default/components/default/transactions/a%2Fslow"
    assert node.http("GET", path)["topics"][0]["partitions"] == [0]
    node.http("POST", f"{path}/abort")
    wait_for(lambda: node.cli("read", "t").split() == ["read", "later"])
    await_cleared(node, "open_transaction")
