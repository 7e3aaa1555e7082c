"""What the server ignores or drops is a problem of its topic, and the correct use raises none."""

import contextlib
import json
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from stalled_delivery_test import create_on_nodes
from support.aging import DAY_S, HOUR_S, Clock
from support.nodes import Cluster, Node
from support.problems import PROBLEMS, await_cleared, await_problem, with_code
from support.raw_worker import RawWorker, output
from support.registry import Registry
from support.servers import Servers
from support.waiting import wait_for

Timed = tuple[Node, Clock]


@pytest.fixture
def timed(servers: Servers, tmp_path: Path) -> Timed:
    node = servers.new_node()
    clock = Clock(tmp_path / "clock", node)
    node.start()
    return node, clock


def by_topic(node: Node, code: str) -> dict[str, Any]:
    return {each["topic"].rpartition("/")[2]: each for each in with_code(node.http("GET", PROBLEMS), code)}


def send_with_id(node: Node, topic: str) -> None:
    node.cli("produce", topic, "x", "--header", "id=1", "--message-id-header", "id")


def test_ids_are_a_problem_until_the_topic_has_a_window(start_node: Callable[..., Node]) -> None:
    node = start_node()
    node.create_topic("plain")
    node.create_topic("forgetful")
    node.create_topic("careful", 1, "--set", "dedup-window-ms=60000")
    node.cli("produce", "plain", "x")
    for topic in ("forgetful", "careful"):
        send_with_id(node, topic)
    assert by_topic(node, "message_ids_ignored").keys() == {"forgetful"}
    node.cli("topic", "settings", "forgetful", "--set", "dedup-window-ms=60000")
    await_cleared(node, "message_ids_ignored")


def test_an_incident_outlasts_its_process_but_not_its_topic_or_its_time(timed: Timed) -> None:
    node, clock = timed
    code = "message_ids_ignored"
    for topic in ("kept", "replaced"):
        node.create_topic(topic)
        send_with_id(node, topic)
    node.cli("produce", "kept", "job", "--header", "andyx-expires=soon")
    invalid_time = by_topic(node, "invalid_message_time")["kept"]["summary"]
    node.kill()
    node.start()
    assert by_topic(node, code).keys() == {"kept", "replaced"}
    assert by_topic(node, "invalid_message_time")["kept"]["summary"] == invalid_time

    send_with_id(node, "kept")
    node.cli("topic", "delete", "replaced", "--yes")
    node.create_topic("replaced")
    node.stop()
    node.start()
    assert by_topic(node, code).keys() == {"kept"}
    assert "2 messages" in by_topic(node, code)["kept"]["summary"]

    node.stop()
    clock.set_ahead(HOUR_S + 60)
    node.start()
    assert not by_topic(node, code)
    node.stop()
    clock.set_ahead(0)  # A row that was not deleted would be recent again.
    node.start()
    assert not by_topic(node, code)


def test_the_kafka_header_for_a_delay_is_a_problem_in_a_native_message(timed: Timed) -> None:
    node, clock = timed
    now_ms = int(time.time()) * 1000
    future, past = (f"andyx-deliver-at={now_ms + offset_ms}" for offset_ms in (1_800_000, -1000))
    cases = {"early": [future], "copied": [past], "delayed": [future, "--deliver-at", "30m"]}
    for topic, options in cases.items():
        node.create_topic(topic)
        node.cli("produce", topic, "job", "--header", *options)
    assert by_topic(node, "delay_ignored").keys() == {"early"}
    clock.set_ahead(HOUR_S + 60)
    await_cleared(node, "delay_ignored")


def test_a_filter_reports_the_messages_that_it_skips_for_lack_of_a_schema(timed: Timed) -> None:
    node, clock = timed
    node.create_topic("refunds")
    node.cli("subscription", "create", "refunds", "s", "--where", "total > 100", "--key", "eu")
    framed = '\0\0\0\0\1{"total": 250}'
    messages = [("eu", framed), ("eu", '{"total": 20}'), ("us", framed), ("eu", framed), ("eu", '{"total": 300}')]
    lines = "".join(json.dumps({"key": key, "payload": payload}) + "\n" for key, payload in messages)
    node.cli("produce", "refunds", "--input", "json", stdin=lines)
    assert "300" in node.cli("consume", "refunds", "-s", "s", "--count", "1")
    assert "2 messages" in by_topic(node, "filter_lacks_schema")["refunds"]["summary"]

    clock.set_ahead(HOUR_S + 60)
    await_cleared(node, "filter_lacks_schema")
    Registry(node).register("refunds-value", {}, "JSON")
    node.cli("subscription", "reset", "refunds", "s", "--to", "earliest", "--yes")
    assert node.cli("consume", "refunds", "-s", "s", "--count", "3").count("250") == 2
    assert not by_topic(node, "filter_lacks_schema")


@pytest.mark.failover
def test_outputs_whose_target_was_deleted_meanwhile_are_a_problem(
    new_cluster: Callable[..., Cluster], tmp_path: Path
) -> None:
    cluster = new_cluster()
    clock = Clock(tmp_path / "clock", *cluster)
    cluster.start()
    source, other, target = cluster
    create_on_nodes(cluster, {"in": source.id, "out": target.id})
    target_id = source.cli_json("topic", "describe", "out")["topic_id"]
    source.cli("subscription", "create", "in", "s", "--type", "queue")
    source.cli("produce", "in", stdin="a\nb\n")
    target.stop()
    with contextlib.closing(RawWorker(source, "in")) as worker:
        worker.read_until(lambda: len(worker.delivered) == 2)
        worker.acknowledge(0, output(target_id, "result"))
        assert worker.outcome(worker.acknowledge(1)) == "done"  # The earlier one is stored too.
    source.stop()
    target.start()
    wait_for(lambda: "unknown_topic" in other.try_cli("topic", "delete", "out", "--yes").stderr, "the deletion")
    cluster.start()
    assert await_problem(other, "outputs_dropped")["topic"].endswith("/in")
    clock.set_ahead(DAY_S + 60)
    await_cleared(other, "outputs_dropped")


def has_dead_letter(node: Node, topic: str) -> bool:
    return "job" in node.try_cli("read", f"{topic}.dead").stdout


def test_a_dead_letter_without_room_for_its_origin_is_a_problem(timed: Timed) -> None:
    node, clock = timed
    for topic, headers in (("roomy", 993), ("full", 994)):
        node.create_topic(topic)
        node.cli("subscription", "create", topic, "s", "--type", "queue")
        node.cli("produce", topic, "job", *(f"--header=h{number}=x" for number in range(headers)))
        node.cli("consume", topic, "-s", "s", "--count", "1", "--answer", "dead")
        wait_for(partial(has_dead_letter, node, topic), "the dead letter")
    assert by_topic(node, "dead_letter_origin_missing").keys() == {"full"}
    clock.set_ahead(DAY_S + 60)
    await_cleared(node, "dead_letter_origin_missing")


def test_an_audit_log_on_a_full_disk_is_a_problem(servers: Servers, tmp_path: Path) -> None:
    node = servers.new_node("--audit-log", "/dev/full")
    clock = Clock(tmp_path / "clock", node)
    node.start()
    node.create_topic("orders")
    assert await_problem(node, "audit_events_lost")["nodes"] == [node.id]
    clock.set_ahead(DAY_S + 60)
    await_cleared(node, "audit_events_lost")


@pytest.mark.failover
def test_a_failover_with_acks_main_is_a_problem_until_the_former_main_returns(cluster: Cluster) -> None:
    code, topics = "messages_at_risk", ("main", "quorum")
    cluster[1].cli("cluster", "balance", "--pause")
    for acks in topics:
        cluster.create_topic(acks)
        cluster.elect(acks, cluster[2])
        cluster[1].cli("produce", acks, "x", "--acks", acks)

    def move_mains(node: Node) -> None:
        for topic in topics:
            cluster.elect(topic, node)
            cluster[1].cli("produce", topic, "after the move")

    move_mains(cluster[3])
    assert not by_topic(cluster[1], code)
    cluster[3].kill()
    assert await_problem(cluster[1], code)["nodes"] == [3]
    assert by_topic(cluster[1], code).keys() == {"main"}
    cluster.start()
    await_cleared(cluster[1], code)
    cluster[3].stop()  # It is a follower now.
    assert not by_topic(cluster[1], code)


@pytest.mark.failover
def test_incidents_outlast_a_failover_and_a_restart_of_the_successor(cluster: Cluster) -> None:
    cluster[1].cli("cluster", "balance", "--pause")
    cluster.create_topic("orders")
    cluster.elect("orders", cluster[3])
    cluster[1].cli("produce", "orders", "x", "--acks", "main")
    send_with_id(cluster[1], "orders")
    cluster.create_topic("later")  # This change of the metadata follows the record of acks main.
    cluster[3].kill()
    await_problem(cluster[1], "messages_at_risk")
    survivors = (cluster[1], cluster[2])
    for node in survivors:
        node.stop()
    for node in survivors:
        node.launch()
    for node in survivors:
        node.wait_until_ready()
    assert await_problem(cluster[1], "messages_at_risk")["nodes"] == [3]

    cluster.start()
    assert await_problem(cluster[1], "message_ids_ignored")["nodes"] == [3]
    await_cleared(cluster[1], "messages_at_risk")
