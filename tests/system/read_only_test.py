"""The setting `read-only` rejects producers and suspends retention, and its end offsets are final."""

import json
import os
import signal
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import andyx
import pytest

from support.aging import HOUR_S, Clock
from support.backups import read
from support.nodes import Cluster, Node
from support.servers import Servers
from support.terminal import asks_first
from support.waiting import wait_for


def set_read_only(node: Node, topic: str, value: str = "true") -> None:
    node.cli("topic", "settings", topic, "--set", f"read-only={value}")


def ends(node: Node, topic: str) -> list[int]:
    return [partition["committed_offset"] for partition in node.partitions(topic)]


@pytest.mark.parametrize(
    "options", [{"acks": "quorum"}, {"acks": "main"}, {"acks": "none"}, {"idempotent": False}, {"name": "till"}]
)
def test_a_producer_fails_and_then_continues(node: Node, topic: str, options: dict[str, object]) -> None:
    node.create_topic(topic)
    with node.client() as client, client.producer(topic, batch_bytes=1_000, **options) as producer:
        producer.send(b"before")
        set_read_only(node, topic)
        errors = producer.send_many([b"x" * 600] * 30, return_exceptions=True)
        assert {(error.code, error.stored) for error in errors} == {("topic_read_only", "not_stored")}
        set_read_only(node, topic, "")
        producer.send(b"after")
    wait_for(lambda: read(node, topic) == ["before", "after"], "the accepted messages")


def test_the_command_line_and_http_are_rejected(node: Node, topic: str) -> None:
    node.cli("produce", topic, "before")
    route = f"/api/v3/topics/{topic}/messages"
    node.http("POST", route, b"first")
    set_read_only(node, topic)
    result = node.try_cli("produce", topic, "rejected")
    assert (result.returncode, "36 topic_read_only" in result.stderr) == (3, True), result.stderr
    # HTTP uses one idempotent producer of the C++ client for all these requests.
    error = node.http_error("POST", route, b"rejected")
    problem = json.loads(error.text)
    assert (error.status, problem["title"], problem["stored"]) == (409, "topic_read_only", "no")
    assert node.cli_json("topic", "describe", topic)["read_only"] is True
    set_read_only(node, topic, "false")
    node.http("POST", route, b"second")
    assert read(node, topic) == ["before", "first", "second"]


def test_a_stored_message_id_is_reported_as_stored(node: Node, topic: str) -> None:
    node.create_topic(topic, 1, "--set", "dedup-window-ms=600000")
    with node.client() as client, client.producer(topic) as producer:
        producer.send(b"payment", message_id="1")
        set_read_only(node, topic)
        again, new = producer.send_many(
            [andyx.OutMessage(b"payment", message_id=name) for name in "12"], return_exceptions=True
        )
    assert (again.offset, again.duplicate, new.code) == (0, True, "topic_read_only")


def test_dead_letters_are_stored_but_not_redriven(node: Node, topic: str) -> None:
    path = f"{topic}/p/c/t"
    node.cli("produce", path, "poison")
    node.cli("tenant", "settings", topic, "--set", "read-only=true")
    node.cli("consume", path, "-s", "s", "--from", "earliest", "-n", "1", "--answer", "dead")
    wait_for(lambda: node.try_cli("read", f"{path}.dead").stdout == "poison\n", "the dead letter")
    assert "topic_read_only" in node.try_cli("dead", "redrive", path).stderr
    node.cli("tenant", "settings", topic, "--set", "read-only=")
    node.cli("dead", "redrive", path)
    assert read(node, path) == ["poison", "poison"]


def test_retention_is_suspended_but_a_purge_works(node: Node, topic: str) -> None:
    frozen, control = f"{topic}/p/c/frozen", f"{topic}/p/c/control"
    node.cli("produce", frozen, stdin="a\nb\n")
    set_read_only(node, frozen)
    assert not asks_first(node, "topic", "settings", frozen, "--set", "read-only=false")  # it has no retention
    set_read_only(node, frozen)
    node.cli("retention", "set", f"andyx://{topic}", "--retention", "1s", "--yes")
    node.cli("produce", control, "later")
    wait_for(lambda: node.partitions(control)[0]["start_offset"] == 1, "the retention of a later message")
    assert read(node, frozen) == ["a", "b"]
    shown = node.cli_json("retention", "describe", frozen)
    assert (shown["retention_suspended"], shown["retention_suspended_by"]) == (True, "read-only")
    assert f"read-only is true on {frozen}" in node.cli("retention", "describe", frozen)

    node.cli("topic", "purge", frozen, "--before", "offset:1", "--yes")
    node.cli("topic", "alter", frozen, "--partitions", "2")
    assert asks_first(node, "topic", "settings", frozen, "--set", "read-only=")
    assert read(node, frozen) == ["b"]
    set_read_only(node, frozen, "")
    wait_for(lambda: node.partitions(frozen)[0]["start_offset"] == 2, "retention to resume")


def test_a_protected_topic_loses_nothing_when_it_becomes_writable(servers: Servers, tmp_path: Path) -> None:
    node = servers.new_node()
    clock = Clock(tmp_path / "clock", node)
    node.start()
    guarded, control = "shop/p/c/guarded", "shop/p/c/control"
    for name in (guarded, control):
        node.create_topic(name, 1, "--retention", "1h")
        node.cli("produce", name, "old")
    node.cli("topic", "settings", guarded, "--set", "protected=true")
    node.cli("tenant", "settings", "shop", "--set", "read-only=true")
    clock.set_ahead(2 * HOUR_S)

    node.cli("tenant", "settings", "shop", "--set", "read-only=", "--yes")
    wait_for(lambda: node.partitions(control)[0]["start_offset"] == 1, "retention to resume")
    assert read(node, guarded) == ["old"]
    assert "35 protected" in node.try_cli("topic", "settings", guarded, "--set", "retention-start=", "--yes").stderr
    clock.set_ahead(3 * HOUR_S + 600)
    wait_for(lambda: node.partitions(guarded)[0]["start_offset"] == 1, "the end of the new period")


def test_the_command_line_expects_no_loss_in_a_protected_topic(start_node: Callable[..., Node], tmp_path: Path) -> None:
    node, topic = start_node(), "t"
    clock = Clock(tmp_path / "clock", node)
    clock.set_ahead(-2 * HOUR_S)
    node.restart()
    node.create_topic(topic)
    node.cli("produce", topic, "old")
    clock.set_ahead(0)
    node.cli("topic", "alter", topic, "--set", "read-only=true", "--retention", "1h")
    assert asks_first(node, "topic", "settings", topic, "--set", "read-only=")
    node.cli("topic", "settings", topic, "--set", "protected=true")
    assert not asks_first(node, "topic", "settings", topic, "--set", "read-only=")


def test_a_read_only_cluster_covers_new_tenants(start_node: Callable[..., Node]) -> None:
    node = start_node()
    node.cli("produce", "old", "kept")
    node.cli("cluster", "settings", "--set", "read-only=true")
    assert node.cli_json("cluster", "settings")["settings"] == [{"key": "read-only", "value": "true", "origin": "*"}]
    for name in ("old", "new/p/c/t"):
        error = node.try_cli("produce", name, "stray").stderr
        assert "topic_read_only" in error
        assert "cluster settings --set read-only=false" in error
    assert "bad_argument" in node.try_cli("cluster", "settings", "--set", "protected=true").stderr

    node.cli("topic", "alter", "old", "--retention", "1ms", "--yes")
    assert asks_first(node, "cluster", "settings", "--set", "read-only=false")
    node.cli("cluster", "settings", "--set", "read-only=", "--yes")
    node.cli("produce", "new/p/c/t", "accepted")
    assert read(node, "new/p/c/t") == ["accepted"]


@pytest.mark.parametrize(("key", "value"), [("read-only", "true"), ("cleanup-policy", "compact")])
def test_one_command_replaces_a_suspended_retention_before_it_resumes(
    start_node: Callable[..., Node], tmp_path: Path, key: str, value: str
) -> None:
    audit = tmp_path / "audit.log"
    node = start_node("--audit-log", audit)

    def changes() -> list[str]:
        actions = (json.loads(line)["what"] for line in audit.read_text().splitlines())
        return [action for action in actions if action in ("settings set", "retention set")]

    node.cli("produce", "t", "--key", "k", "kept")
    node.cli("topic", "alter", "t", "--set", f"{key}={value}", "--retention", "1ms")
    node.cli("topic", "alter", "t", "--set", f"{key}=", "--retention", "1d")
    wait_for(lambda: len(changes()) >= 4, "the audit log")
    assert changes()[:4] == ["settings set", "retention set", "retention set", "settings set"]
    assert read(node, "t") == ["kept"]


@pytest.mark.failover
def test_the_end_offsets_are_final_even_after_a_failover(cluster: Cluster) -> None:
    cluster.create_topic("t", 3)

    def produce_until_rejected() -> int:
        stored = 0
        with cluster[1].client() as client, client.producer("t", acks="main") as producer:
            while True:
                results = producer.send_many([b"x"] * 20, return_exceptions=True)
                codes = [result.code for result in results if isinstance(result, andyx.Error)]
                stored += len(results) - len(codes)
                if codes:
                    assert set(codes) == {"topic_read_only"}
                    return stored

    with ThreadPoolExecutor() as pool:
        producing = pool.submit(produce_until_rejected)
        wait_for(lambda: all(ends(cluster[2], "t")), "messages in every partition")
        cluster[2].cli("tenant", "settings", "default", "--set", "read-only=true")
        final = ends(cluster[2], "t")
        assert sum(final) == producing.result()
    cluster.main_of("t").kill()
    main = cluster.main_of("t")
    assert "topic_read_only" in main.try_cli("produce", "t", "late", "--partition", "0").stderr
    cluster.start()
    assert ends(main, "t") == final


@pytest.mark.failover
def test_the_change_waits_for_writes_that_are_not_committed(cluster: Cluster) -> None:
    cluster.create_topic("t")
    main = cluster.elect("t", cluster[1])
    with main.client() as client, client.producer("t", acks="main") as producer:
        producer.send(b"first")
        os.kill(cluster[3].pid, signal.SIGSTOP)
        try:
            producer.send(b"uncommitted")
            set_read_only(main, "t")
            assert ends(main, "t") == [2]
        finally:
            os.kill(cluster[3].pid, signal.SIGCONT)


@pytest.mark.failover
def test_the_change_fails_if_a_main_cannot_confirm_it(cluster: Cluster) -> None:
    cluster.create_topic("t", 3, "--replication-factor", "1")
    cluster[3].kill()
    settings = "/api/v3/topics/t/settings"
    error = cluster[1].http_error("PUT", settings, {"read-only": True})
    assert ("timed_out" in error.text, "not confirmed for 1 partition," in error.text) == (True, True), error.text
    cluster.start()
    cluster[1].http("PUT", settings, {"read-only": True})
