"""mirror promote and append-late, with the Kafka listener of another Andy X cluster as the source."""

import json
import time
from pathlib import Path

import pytest
from confluent_kafka import Consumer, Producer

from support import groups, records
from support.mirror import Mirror, commit, contents, create_topic, fill, send
from support.nodes import Node, run_program
from support.packages import CLI
from support.raw import record_batch
from support.servers import Servers
from support.waiting import PATIENCE_S, wait_for


@pytest.fixture(scope="module")
def source(module_servers: Servers) -> Node:
    return module_servers.start_node()


@pytest.fixture
def mirror(source: Node, node: Node, topic: str, tmp_path: Path) -> Mirror:
    return Mirror(tmp_path, source.kafka, node.native, f"{topic}*")


def start_offset(node: Node, topic: str) -> int:
    return int(node.partitions(topic)[0]["start_offset"])


def test_a_refusal_names_every_reason_and_changes_nothing(source: Node, node: Node, mirror: Mirror, topic: str, group: str) -> None:
    create_topic(source.kafka, topic, 2)
    create_topic(node.kafka, topic, 3, {"retention.ms": "3600000"})
    send(source.kafka, topic, range(20), 2)
    commit(source, group, topic, {0: 4, 1: 5})
    with mirror.running():
        mirror.await_copy()
    commit(node, group, topic, {0: 8})
    node.cli("topic", "purge", topic, "--yes")
    named = ("--groups", f"{group},typo")
    reasons = {"partition_count", "stricter_policy", "ahead_here", "group_not_found", "gap"}
    wait_for(lambda: mirror.refusals(*named, "--dry-run") == reasons, "all reasons")
    assert mirror.refusals(*named) == reasons
    assert mirror.refusals(*named, "--accept", f"gap:{topic}", "--accept", "ahead_here:other") == reasons - {"gap"}
    assert mirror.attempt("promote", "--accept", "source_diverged").returncode == 1
    assert (groups.committed(node, group), node.cli_json("topic", "describe", topic)["read_only"]) == ({(topic, 0): 8}, True)
    assert mirror.attempt("groups", "--groups", "typo").returncode == 3
    assert mirror.refusals(*named, *(f"--accept={each}" for each in reasons)) == set()
    assert groups.committed(node, group) == {(topic, 0): 8, (topic, 1): 5}


@pytest.mark.parametrize("suffix", ["", "-other"])
def test_an_offset_that_the_source_lacks_is_ahead(
    source: Node, node: Node, mirror: Mirror, topic: str, group: str, suffix: str
) -> None:
    for name in {topic, topic + suffix}:
        create_topic(source.kafka, name, 2)
        send(source.kafka, name, range(20), 2)
    commit(source, group, topic, {0: 4})
    with mirror.running():
        mirror.await_copy()
    commit(node, group, topic + suffix, {1: 7})
    assert mirror.refusals() == {"ahead_here"}


def test_a_rehearsal_shows_what_moves_and_what_is_kept(source: Node, node: Node, mirror: Mirror, topic: str, group: str) -> None:
    create_topic(source.kafka, topic, 1, {"retention.ms": "3600000", "max.message.bytes": "100000", "compression.type": "lz4"})
    create_topic(source.kafka, f"other-{topic}")
    send(source.kafka, topic, range(10))
    commit(source, group, topic, {0: 4})
    groups.Member(source, group).form_group()
    assert mirror.refusals("--dry-run") == {"not_copied"}
    with mirror.running():
        mirror.await_copy()
    node.cli("topic", "alter", topic, "--retention", "365d")
    source.cli("topic", "settings", topic, "--set", "max-message-bytes=200000")
    ended = mirror.attempt("promote", "--dry-run")
    plan = json.loads(ended.stdout)
    assert (ended.returncode, plan["deletions"], f"other-{topic}" in plan["other_topics"]) == (0, "", True)
    assert [(each["group"], each["offsets"]) for each in plan["groups"]] == [(group, [{"partition": 0, "offset": 4}])]
    assert {(each["key"], each["value"], each["result"]) for each in plan["settings"]} >= {
        ("retention", "31536000000 ms", "set_here"),
        ("max-message-bytes", "200000", "copied"),
        ("compression.type", "lz4", "not_copied"),
    }
    assert groups.committed(groups.coordinator_of(node, group), group) == {}
    assert mirror.states() == [("mirroring", None)]
    assert mirror.refusals("--accept", "group_active") == set()
    assert "31536000000" in node.cli("--output", "json", "retention", "describe", f"default/default/default/{topic}")
    assert "200000" in node.cli("--output", "json", "topic", "settings", topic)


def test_retention_starts_at_the_promotion(source: Node, node: Node, mirror: Mirror, topic: str) -> None:
    aged, large, control = names = f"{topic}-aged", f"{topic}-large", f"{topic}-control"
    producer = Producer({"bootstrap.servers": source.kafka})
    for name in names:
        create_topic(source.kafka, name)
        for _ in range(5):
            producer.produce(name, b"x" * 1000, timestamp=1_000_000)
            assert producer.flush(PATIENCE_S) == 0
        # Like Kafka, the source then keeps more than its limits allow.
        source.cli("topic", "settings", name, "--set", "read-only=true")
        source.cli("topic", "alter", name, "--retention-size=2500B" if name == large else "--retention=1d", "--yes")
    with mirror.running():
        mirror.await_copy()
    assert json.loads(mirror.attempt("promote", "--dry-run").stdout)["deletions"] == ""
    assert mirror.refusals() == set()
    records.produce(node, large, record_batch([b"x" * 1000]))
    node.cli("topic", "settings", control, "--set", "retention-start=", "--yes")
    wait_for(lambda: start_offset(node, control) == 5, "retention")
    assert (start_offset(node, aged), start_offset(node, large)) == (0, 0)
    node.cli("topic", "settings", large, "--set", "protected=true")
    assert run_program(CLI, "--server", node.native, "topic", "settings", large, "--set", "retention-start=", "--yes").returncode == 3
    for _ in range(2):
        records.produce(node, large, record_batch([b"x" * 1000]))
    node.cli("topic", "alter", aged, "--retention=1s", "--yes")
    wait_for(lambda: (start_offset(node, aged), start_offset(node, large)) == (5, 6), "the end of the period")


def test_late_records_are_appended_once(source: Node, node: Node, mirror: Mirror, topic: str) -> None:
    create_topic(source.kafka, topic, 2)
    send(source.kafka, topic, range(10), 2)
    with mirror.running():
        mirror.await_copy()
        assert mirror.attempt("append-late").returncode == 3
        assert mirror.refusals() == set()
    send(node.kafka, topic, range(4), 2)
    fill(source.kafka, topic, 2)
    records.produce(source, topic, record_batch([b"x" * 5000]))
    records.produce(source, topic, record_batch([None], key=b"deleted"))
    wait_for(lambda: not json.loads(mirror.attempt("append-late", "--dry-run").stdout)["reasons"], "the end of the last transaction")
    # The large record interrupts the command after it has stored others.
    node.cli("topic", "settings", topic, "--set", "max-message-bytes=1000")
    assert f"--skip {topic}:0:" in mirror.attempt("append-late").stderr
    node.cli("topic", "settings", topic, "--set", "max-message-bytes=")
    wait_for(lambda: mirror.attempt("append-late").returncode == 0, "the previous producer to leave")
    assert (mirror.result("append-late"), mirror.states()) == ([], [("promoted", None)] * 2)
    appended = [
        (partition, int(headers[-1][1]), stamp, key, value, headers[:-1] or None)
        for partition, _, stamp, key, value, headers in contents(node.kafka, topic, 2, start=7)
    ]
    assert appended == contents(source.kafka, topic, 2, start=5)

    send(source.kafka, topic, range(2))
    records.delete_records(source, topic, source.partitions(topic)[0]["committed_offset"] - 1)
    node.cli("topic", "settings", topic, "--set", "cleanup-policy=compact", "--yes")
    assert mirror.refusals(command="append-late") == {"late_records_deleted", "key_order"}
    assert [each["appended"] for each in mirror.result("append-late", "--accept=late_records_deleted", "--accept=key_order")] == [1]
    assert mirror.states()[0] == ("promoted", "gap")


def test_a_late_record_keeps_its_delay(source: Node, node: Node, mirror: Mirror, topic: str) -> None:
    create_topic(source.kafka, topic)
    send(source.kafka, topic, range(1))
    with mirror.running():
        mirror.await_copy()
    assert mirror.refusals() == set()
    producer = Producer({"bootstrap.servers": source.kafka})
    producer.produce(topic, "tomorrow", headers=[("andyx-deliver-at", str(int(time.time() + 86_400) * 1000))])
    producer.produce(topic, "now")
    assert producer.flush(PATIENCE_S) == 0
    mirror.result("append-late")
    assert node.cli("consume", topic, "--subscription", "jobs", "--from", "earliest", "--count", "2").splitlines()[1] == "now"


@pytest.mark.parametrize("protocol", ["classic", "consumer"])
def test_a_consumer_without_offsets_is_active(protocol: str, source: Node, mirror: Mirror, topic: str, group: str) -> None:
    create_topic(source.kafka, topic)
    consumer = Consumer({"bootstrap.servers": source.kafka, "group.id": group, "group.protocol": protocol})
    try:
        consumer.subscribe([topic])
        wait_for(lambda: consumer.poll(0.05) or consumer.assignment(), "the assignment")
        assert mirror.refusals() == {"group_active"}
    finally:
        consumer.close()
