"""Pausing a subscription."""

import json
import signal
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import andyx.blocking
import pytest

from support.aging import metrics
from support.backups import Store, back_up, restore
from support.nodes import Cluster, Node
from support.waiting import PATIENCE_S, wait_for


def described(node: Node, topic: str) -> Any:
    return node.cli_json("subscription", "describe", topic, "s")


def total(node: Node, topic: str, field: str) -> int:
    return sum(each[field] for each in described(node, topic)["partitions"])


def receive(consumer: andyx.blocking.Consumer, count: int) -> list[andyx.Message]:
    messages = [consumer.receive(PATIENCE_S * 1000) for _ in range(count)]
    assert None not in messages
    return [each for each in messages if each is not None]


def assert_nothing_is_delivered(node: Node, topic: str) -> None:
    assert node.cli("consume", topic, "-s", "s", "--idle-exit", "300ms") == ""
    assert {each["blocked_code"] for each in described(node, topic)["partitions"]} == {"paused"}


def test_consumers_keep_acknowledging_and_no_failure_counts(node: Node, topic: str) -> None:
    node.create_topic(topic)
    node.cli("subscription", "create", topic, "s", "--type", "shared", "--mode", "nonresilient", "--max-deliveries", "1")
    with node.client() as client, client.subscribe(topic, "s") as consumer:
        node.cli("produce", topic, stdin="done\nfailed\n")
        done, failed = receive(consumer, 2)
        node.cli("subscription", "pause", topic, "s")
        node.cli("produce", topic, "new")
        node.cli("produce", topic, "delayed", "--deliver-at", "1s")
        consumer.acknowledge(done)
        consumer.unacknowledge(failed)
        consumer.flush_answers()
        wait_for(lambda: total(node, topic, "lag_messages") == 3, "the delayed message to be due")
        assert_nothing_is_delivered(node, topic)
        assert consumer.receive(0) is None
        assert total(node, topic, "in_flight") == total(node, topic, "dead_lettered") == 0

        node.cli("subscription", "resume", topic, "s")
        again = {each.payload: each for each in receive(consumer, 3)}
        assert {each.delivery_count for each in again.values()} == {1}
        assert [payload for payload, each in again.items() if each.first_delivered_us > 0] == [b"failed"]
        consumer.unacknowledge(again[b"failed"])
        wait_for(lambda: total(node, topic, "dead_lettered") == 1, "the failure to count again")


def test_a_timed_pause_ends_without_a_change_of_the_metadata(start_node: Callable[..., Node], topic: str) -> None:
    node = start_node()
    node.create_topic(topic)
    node.cli("subscription", "create", topic, "s")
    node.cli("produce", topic, "m")
    start = time.time()
    node.cli("subscription", "pause", topic, "s", "--for", "2s")
    version = node.cli_json("cluster", "status")["version"]
    with node.client() as client, client.subscribe(topic, "s") as consumer:
        receive(consumer, 1)
        assert time.time() >= start + 2
    assert not described(node, topic)["paused"]
    assert metrics(node, "andyx_subscription_paused", topic) == [0]
    assert node.cli_json("cluster", "status")["version"] == version


def test_a_long_poll_waits_for_the_resumption(node: Node, topic: str) -> None:
    node.create_topic(topic)
    node.cli("subscription", "create", topic, "s", "--type", "queue")
    node.cli("subscription", "pause", topic, "s")
    node.cli("produce", topic, "m")
    take = f"/api/v3/topics/{topic}/subscriptions/s/take"
    assert node.http("POST", take)["messages"] == []
    with ThreadPoolExecutor() as pool:
        polled = pool.submit(node.http, "POST", take + "?wait_ms=30000")
        node.cli("subscription", "resume", topic, "s")
        assert len(polled.result()["messages"]) == 1


def test_a_pause_is_audited_and_survives_an_alteration_a_crash_and_a_restore(
    start_node: Callable[..., Node], topic: str, tmp_path: Path
) -> None:
    store, audit = Store(tmp_path), tmp_path / "audit.log"
    node = start_node(*store.options, "--audit-log", audit)
    node.create_topic(topic, 2)
    node.cli("subscription", "create", topic, "s", "--max-rate", "7")
    node.cli("produce", topic, "m")
    node.cli("subscription", "pause", topic, "s")
    wait_for(lambda: "subscription pause" in audit.read_text(), "the audit log")
    (entry,) = [json.loads(line) for line in audit.read_text().splitlines() if "subscription pause" in line]
    assert (entry["on"], entry["change"]) == (f"default/default/default/{topic}", "subscription=s")

    node.cli("subscription", "alter", topic, "s", "--type", "queue")
    node.restart()
    assert_nothing_is_delivered(node, topic)
    assert metrics(node, "andyx_subscription_paused", topic) == [1]
    back_up(node)
    restore(node, *store.options, "--take-over")
    assert_nothing_is_delivered(node, topic)
    assert described(node, topic)["max_rate"] == 7
    node.cli("subscription", "resume", topic, "s")
    assert node.cli("consume", topic, "-s", "s", "-n", "1") == "m\n"
    wait_for(lambda: "subscription resume" in audit.read_text(), "the audit log")


@pytest.mark.failover
def test_a_pause_waits_until_a_hung_main_is_replaced(start_cluster: Callable[..., Cluster], topic: str) -> None:
    cluster = start_cluster("--failure-timeout-ms", "5000")
    cluster.create_topic(topic, 3)
    cluster[1].cli("subscription", "create", topic, "s")
    cluster[1].cli("produce", topic, stdin="m\n" * 9)
    controller = cluster[cluster[1].cli_json("cluster", "status")["controller"]]
    main = next(each for each in (cluster.main_of(topic, index) for index in range(3)) if each is not controller)
    assert main.process
    main.process.send_signal(signal.SIGSTOP)
    controller.cli("--timeout", "50s", "subscription", "pause", topic, "s")
    assert main.id not in [each["main"] for each in controller.partitions(topic)]
    main.kill()

    def is_paused() -> bool:
        return {each["blocked_code"] for each in described(controller, topic)["partitions"]} == {"paused"}

    wait_for(is_paused, "the new main")
    assert_nothing_is_delivered(controller, topic)
    controller.cli("subscription", "resume", topic, "s")
    assert controller.cli("consume", topic, "-s", "s", "-n", "9") == "m\n" * 9
