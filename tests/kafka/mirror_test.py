"""andyx-cli mirror, with the Kafka listener of another Andy X cluster as the source."""

import json
import shutil
import threading
from collections.abc import Callable
from pathlib import Path

import pytest
from confluent_kafka import Producer

from mirror_source_test import DESCRIBE_CONFIGS, relayed
from support import groups, records
from support.engines import Feeder
from support.mirror import (
    Mirror,
    assert_same,
    commit,
    contents,
    create_topic,
    fill,
    send,
    send_with,
    transactional_producer,
)
from support.nodes import Cluster, Node
from support.raw import batches_of, record_batch
from support.servers import Servers
from support.waiting import PATIENCE_S, wait_for

MIRRORING, PROMOTED = ("mirroring", None), ("promoted", None)


@pytest.fixture(scope="module")
def source(module_servers: Servers) -> Node:
    return module_servers.start_node()


@pytest.fixture
def mirror(source: Node, node: Node, topic: str, tmp_path: Path) -> Mirror:
    return Mirror(tmp_path, source.kafka, node.native, f"{topic}*")


def settings(node: Node, topic: str) -> dict[str, str]:
    return {each["key"]: each["value"] for each in node.cli_json("topic", "settings", topic)["settings"]}


def start_offset(node: Node, topic: str) -> int:
    return int(node.partitions(topic)[0]["start_offset"])


def codecs(node: Node, topic: str) -> set[int]:
    return {batch.compression_type for batch in batches_of(records.fetch(node, topic).records)}


def test_records_keep_their_offsets_and_aborted_ones_never_appear(
    source: Node, node: Node, mirror: Mirror, topic: str
) -> None:
    create_topic(source.kafka, topic, 2, {"retention.ms": "86400000"})
    fill(source.kafka, topic, 2)
    with mirror.running("--partitioner", "crc32") as process:
        mirror.await_copy()
        assert_same(source.kafka, node.kafka, topic, 2)
        assert codecs(node, topic) == codecs(source, topic) == set(range(5))
        assert settings(node, topic).items() >= {"read-only": "true", "partitioner": "crc32"}.items()
        assert "86400000" in node.cli("--output", "json", "retention", "describe", f"default/default/default/{topic}")

        source.cli("topic", "alter", topic, "--partitions", "3", "--yes")
        create_topic(source.kafka, f"{topic}-new", 1, {"message.timestamp.type": "LogAppendTime"})
        send(source.kafka, topic, range(30), 3)
        send(source.kafka, f"{topic}-new", range(30))
        mirror.await_copy()
        assert_same(source.kafka, node.kafka, topic, 3)
        assert_same(source.kafka, node.kafka, f"{topic}-new")
        assert mirror.result("verify") == []
        assert process.stop() == 0


def test_the_start_follows_the_source(source: Node, node: Node, mirror: Mirror, topic: str) -> None:
    create_topic(source.kafka, topic)
    records.produce(source, topic, record_batch([b"value"] * 20))
    records.delete_records(source, topic, 5)
    with mirror.running() as process:
        mirror.await_copy()
        wait_for(lambda: start_offset(node, topic) == 5, "the start inside the batch")
        assert_same(source.kafka, node.kafka, topic)
        process.wait_for(lambda: "0 to 4" in process.log(), "the deleted offsets in the log")
        records.delete_records(source, topic, 8)
        wait_for(lambda: start_offset(node, topic) == 8, "the next start")
    send(source.kafka, topic, range(10))
    records.delete_records(source, topic, 30)
    with mirror.running():
        mirror.await_copy()
        wait_for(lambda: start_offset(node, topic) == 30, "the start beyond the former end")


def test_a_protected_topic_keeps_what_the_source_deletes(source: Node, node: Node, mirror: Mirror, topic: str) -> None:
    create_topic(source.kafka, topic)
    send(source.kafka, topic, range(10))
    with mirror.running() as process:
        mirror.await_copy()
        node.cli("topic", "settings", topic, "--set", "protected=true")
        records.delete_records(source, topic, 5)
        process.wait_for(lambda: "is protected" in process.log(), "the rejected purge")
        records.delete_records(source, topic, 6)
        send(source.kafka, topic, range(10))
        assert mirror.result("promote") == []
        assert (len(contents(node.kafka, topic)), process.log().count("is protected")) == (20, 1)


def test_a_promotion_shows_its_loss_and_spares_a_protected_copy(source: Node, node: Node, mirror: Mirror, topic: str) -> None:
    plain, kept = names = f"{topic}-plain", f"{topic}-kept"
    for name in names:
        create_topic(source.kafka, name)
        send(source.kafka, name, range(10))
    with mirror.running():
        mirror.await_copy()
    node.cli("topic", "settings", kept, "--set", "protected=true")
    for name in names:
        source.cli("topic", "settings", name, "--set", "cleanup-policy=compact")
    ended = mirror.attempt("promote")
    assert (ended.returncode, f"{plain}: of 10 messages" in ended.stderr) == (0, True), ended.stderr
    assert f"{kept}: it is protected" in ended.stderr
    assert [settings(node, name)["cleanup-policy"] for name in names] == ["compact", "delete"]


def test_an_indexed_copy_reports_that_it_cannot_grow(source: Node, node: Node, mirror: Mirror, topic: str) -> None:
    create_topic(source.kafka, topic)
    send(source.kafka, topic, range(10))
    with mirror.running() as process:
        mirror.await_copy()
        node.cli("topic", "settings", topic, "--set", "key-index=true")
        source.cli("topic", "alter", topic, "--partitions", "2")
        send(source.kafka, topic, range(10), 2)
        assert mirror.states() == [MIRRORING, ("stopped", "partitions_fixed")]
        process.wait_for(lambda: "partitions_fixed" in process.log(), "the problem")
        node.cli("topic", "settings", topic, "--set", "key-index=false")
        mirror.await_copy()


@pytest.mark.parametrize("line_end", ["\r", "\r\n"], ids=["cr", "crlf"])
def test_a_comment_in_the_source_config_ends_with_its_line(mirror: Mirror, tmp_path: Path, line_end: str) -> None:
    (tmp_path / "config").write_bytes(f"# comment{line_end}no property{line_end}".encode())
    assert "line 2" in mirror.attempt("status", "--source-config", str(tmp_path / "config")).stderr


def test_a_compacted_topic_is_copied_until_a_tombstone_is_missed(
    source: Node, node: Node, mirror: Mirror, topic: str
) -> None:
    create_topic(source.kafka, topic, 1, {"cleanup.policy": "compact", "delete.retention.ms": "3600000"})
    send(source.kafka, topic, range(95))
    records.produce(source, topic, record_batch([None], key=b"key-1"))
    source.cli("topic", "compact", topic)
    with mirror.running():
        mirror.await_copy()
        assert_same(source.kafka, node.kafka, topic)
        assert len(contents(node.kafka, topic)) == 10
        assert settings(node, topic).items() >= {"cleanup-policy": "compact", "tombstone-retention-ms": "3600000"}.items()
    send(source.kafka, topic, range(50))
    source.cli("topic", "settings", topic, "--set", "tombstone-retention-ms=1", "--yes")
    source.cli("topic", "compact", topic)
    assert mirror.result("verify") == []
    with mirror.running() as process:
        process.wait_for(lambda: "the keys agree" in process.log(), "the comparison")
        assert mirror.states() == [MIRRORING]
    records.produce(source, topic, record_batch([None], key=b"key-1"))

    def is_tombstone_removed() -> bool:
        records.produce(source, topic, record_batch([b"value"], key=b"last"))
        source.cli("topic", "compact", topic)
        return all(each[3] != b"key-1" for each in contents(source.kafka, topic))

    wait_for(is_tombstone_removed, "the removal of the tombstone", pause_s=0.5)
    source.cli("topic", "settings", topic, "--set", "tombstone-retention-ms=86400000")  # This comes too late.
    with mirror.running():
        mirror.assert_refused("source_diverged")
        mirror.await_states(("stopped", "source_diverged"))


def test_two_mirrors_that_are_killed_duplicate_nothing(source: Node, node: Node, mirror: Mirror, topic: str) -> None:
    create_topic(source.kafka, topic, 3)
    producer = Producer({"bootstrap.servers": source.kafka})

    def await_progress() -> None:
        end = mirror.result("status")[0]["source_end_offset"]
        wait_for(lambda: mirror.result("status")[0]["mirrored_offset"] > end, "progress")

    with mirror.running() as first, mirror.running() as second:
        with Feeder(lambda number: send_with(producer, topic, range(30 * number, 30 * number + 30), 3)):
            for process in (first, second, first):
                await_progress()
                process.kill()
                await_progress()
                process.start()
        mirror.await_copy()
    assert_same(source.kafka, node.kafka, topic, 3)


@pytest.mark.failover
@pytest.mark.parametrize("side", ["source", "target"])
def test_a_failover_loses_nothing(side: str, cluster: Cluster, node: Node, topic: str, tmp_path: Path) -> None:
    origin, copy = (cluster.kafka, node.kafka) if side == "source" else (node.kafka, cluster.kafka)
    server = node.native if side == "source" else ",".join(each.native for each in cluster)
    mirror = Mirror(tmp_path, origin, server, topic)
    create_topic(origin, topic, 3)
    producer = Producer({"bootstrap.servers": origin, "enable.idempotence": True, "log_level": 0})
    with mirror.running():
        send_with(producer, topic, range(30), 3)
        mirror.await_copy()
        cluster.settle()
        with Feeder(lambda number: send_with(producer, topic, range(30 * number, 30 * number + 30), 3)) as feeder:
            cluster.main_of(topic).kill()
            count = feeder.count
            wait_for(lambda: feeder.count > count + 3, "records after the failover")
        mirror.await_copy()
        assert mirror.states() == [MIRRORING] * 3
        assert_same(origin, copy, topic, 3)


def test_run_outlasts_outages_and_notices_a_truncation(start_node: Callable[..., Node], tmp_path: Path) -> None:
    source, target = start_node(), start_node()
    mirror = Mirror(tmp_path, source.kafka, target.native, "orders")
    create_topic(source.kafka, "orders")
    send(source.kafka, "orders", range(10))
    source.stop()
    shutil.copytree(source.data, tmp_path / "earlier")
    assert mirror.attempt("status").returncode == 2
    target.stop()
    with mirror.running("--timeout", "1s") as process:
        process.wait_for(lambda: "waiting for this cluster" in process.log(), "the first attempt")
        target.start()
        process.wait_for(lambda: "retrying" in process.log(), "an attempt at the source")
        source.start()
        mirror.await_copy()
        target.restart()
        send(source.kafka, "orders", range(10))
        mirror.await_copy()
        source.stop()
        shutil.rmtree(source.data)
        shutil.copytree(tmp_path / "earlier", source.data)
        source.start()
        process.wait_for(lambda: "source_diverged" in process.log(), "the problem")
        send(source.kafka, "orders", range(100, 130))
        mirror.await_states(("stopped", "source_diverged"))
    ended = mirror.attempt("verify")
    assert ended.returncode == 3
    assert [(each["offset"], each["reason"]) for each in json.loads(ended.stdout)["differences"]] == [
        (offset, "different") for offset in range(10, 20)
    ]


def test_a_restored_source_with_a_longer_log_has_diverged(start_node: Callable[..., Node], node: Node, topic: str, tmp_path: Path) -> None:
    source = start_node()
    mirror = Mirror(tmp_path, source.kafka, node.native, topic)
    create_topic(source.kafka, topic)
    source.stop()
    shutil.copytree(source.data, tmp_path / "earlier")
    source.start()
    source.restart()  # so that the copy has a later epoch than the restored source
    send(source.kafka, topic, range(10))
    with mirror.running():
        mirror.await_copy()
    source.stop()
    shutil.rmtree(source.data)
    shutil.copytree(tmp_path / "earlier", source.data)
    source.start()
    send(source.kafka, topic, range(100, 130))
    assert mirror.states() == [("stopped", "source_diverged")]


@pytest.mark.parametrize("command", ["run", "promote", "groups"])
def test_records_that_were_written_here_are_a_divergence(command: str, source: Node, node: Node, mirror: Mirror, topic: str) -> None:
    create_topic(source.kafka, topic, 3)
    fill(source.kafka, topic, 3)
    with mirror.running():
        mirror.await_copy()
    node.cli("topic", "settings", topic, "--set", "read-only=false", "--yes")
    for cluster, value in [(node, b"here"), (source, b"there" * 1000)]:
        assert records.produce(cluster, topic, record_batch([value]), 2).error_code == 0
    node.cli("topic", "settings", topic, "--set", "read-only=true", "--yes")
    if command == "run":
        with mirror.running():
            wait_for(lambda: mirror.states() == [MIRRORING, MIRRORING, ("stopped", "source_diverged")], "the problem", 10)
    else:
        ended = mirror.attempt(command)
        assert (ended.returncode, "source_diverged in partition 2" in ended.stderr) == (3, True), ended.stderr


def test_promote_needs_the_internal_topics_of_kafka_streams(source: Node, node: Node, mirror: Mirror, topic: str) -> None:
    application = f"app-{topic}"
    for name in (topic, f"other-{topic}", f"{application}-store-changelog", f"{application}-v2-store-changelog"):
        create_topic(source.kafka, name)
    for group, name in [(application, topic), (application, f"other-{topic}"), (f"{application}-v2", f"other-{topic}")]:
        commit(source, group, name, {0: 0})
    with mirror.running("--topics", f"{application}-store-*") as process:
        process.wait_for(lambda: process.log().count("copying to") == 2, "both topics")
        mirror.assert_refused(f"Add '{application}-*' to --topics")
        assert (groups.committed(groups.coordinator_of(node, application), application), settings(node, topic)["read-only"]) == ({}, "true")
        assert mirror.refusals("--topics", f"{application}-store-*") == {"topic_not_selected"}
        for command in (["groups"], ["promote", "--accept", "topic_not_selected"]):
            ended = mirror.attempt(*command, "--topics", f"{application}-store-*")
            assert (ended.returncode, f"also has offsets on other-{topic}," in ended.stderr) == (0, True), ended.stderr


def test_verify_counts_what_is_not_copied(source: Node, mirror: Mirror, topic: str) -> None:
    create_topic(source.kafka, topic)
    send(source.kafka, topic, range(10))
    ended = mirror.attempt("verify")
    assert (ended.returncode, "not compared: 10 offsets" in ended.stderr) == (3, True), ended.stderr
    assert "nothing_compared" in ended.stdout


def test_verify_passes_an_empty_topic_once_it_is_copied(source: Node, mirror: Mirror, topic: str) -> None:
    create_topic(source.kafka, topic)
    assert "nothing_compared" in mirror.attempt("verify").stdout
    with mirror.running():
        wait_for(lambda: mirror.result("status")[0]["detail"] is None, "the empty copy")
    assert mirror.result("verify") == []


def test_status_reports_that_no_mirror_is_running(source: Node, mirror: Mirror, topic: str) -> None:
    create_topic(source.kafka, topic)
    assert "nothing was copied" in str(mirror.result("status")[0]["detail"])
    with mirror.running():
        wait_for(lambda: mirror.result("status")[0]["detail"] is None, "the empty copy")
    send(source.kafka, topic, range(10))
    assert "Check that mirror run is running" in mirror.attempt("status").stderr


def test_promote_needs_stopped_producers(servers: Servers, node: Node, topic: str, tmp_path: Path) -> None:
    is_producing = threading.Event()

    # A producer on its own thread could stall for long enough to look stopped.
    def produce_during_each_check(key: int, response: bytes) -> bytes:
        if key == DESCRIBE_CONFIGS and is_producing.is_set():
            records.produce(origin, topic, record_batch([b"value"]))
        return response

    with relayed(servers, produce_during_each_check) as (origin, address):
        mirror = Mirror(tmp_path, address, node.native, topic)
        origin.cli("produce", topic, "one")
        with mirror.running():
            mirror.await_copy()
            is_producing.set()
            assert mirror.attempt("promote", "--timeout", "5s").returncode == 4
            is_producing.clear()
            assert mirror.states() == [MIRRORING]
            assert mirror.result("promote") == []


def test_a_named_topic_must_exist(source: Node, mirror: Mirror, topic: str) -> None:
    create_topic(source.kafka, topic)
    with mirror.running():
        for command, status in [("promote", 3), ("groups", 3), ("verify", 3), ("status", 0)]:
            ended = mirror.attempt(command, "--topics", "paymnets")
            assert (ended.returncode, "paymnets" in ended.stderr) == (status, True)
        assert mirror.result("promote", "--topics", "later-*") == []


def test_a_promoted_topic_takes_no_offsets_of_a_new_topic(source: Node, node: Node, mirror: Mirror, topic: str, group: str) -> None:
    create_topic(source.kafka, topic)
    send(source.kafka, topic, range(10))
    commit(source, group, topic, {0: 2})
    with mirror.running():
        assert mirror.result("promote") == []
    source.cli("topic", "delete", topic, "--yes")
    assert mirror.states() == [PROMOTED]
    create_topic(source.kafka, topic)
    send(source.kafka, topic, range(8))
    commit(source, group, topic, {0: 8})
    skipped = mirror.result("groups")
    assert groups.committed(node, group) == {(topic, 0): 2}
    assert [each["reason"] for each in skipped] == ["source_topic_changed"]
    assert mirror.states() == [("promoted", "source_topic_changed")]


def test_a_topic_with_other_messages_is_left_alone(source: Node, node: Node, mirror: Mirror, topic: str) -> None:
    for name in (topic, f"{topic}-empty"):
        create_topic(source.kafka, name)
        create_topic(node.kafka, name)
        send(source.kafka, name, range(10))
    send(node.kafka, topic, range(3))
    with mirror.running() as process:
        wait_for(lambda: node.partitions(f"{topic}-empty")[0]["committed_offset"] == 10, "the adopted topic")
        assert mirror.states() == [("stopped", "name_conflict"), MIRRORING]
        mirror.assert_refused("name_conflict")
        process.wait_for(lambda: "name_conflict" in process.log(), "the problem in the log")
        assert process.log().count("name_conflict") == 1
    assert (settings(node, topic)["read-only"], len(contents(node.kafka, topic))) == ("false", 3)
    assert settings(node, f"{topic}-empty")["read-only"] == "true"


def test_an_open_transaction_pauses_the_copy(source: Node, node: Node, mirror: Mirror, topic: str) -> None:
    create_topic(source.kafka, topic)
    send(source.kafka, topic, range(5))
    producer = transactional_producer(source.kafka, topic)
    producer.begin_transaction()
    send_with(producer, topic, range(5, 10))
    with mirror.running():
        mirror.await_states(("mirroring", "open_transaction"))
        mirror.assert_refused("open_transaction")
        producer.commit_transaction(PATIENCE_S)
        mirror.await_copy()
    assert_same(source.kafka, node.kafka, topic)


def test_a_replaced_topic_is_copied_only_after_its_copy_is_deleted(
    source: Node, node: Node, mirror: Mirror, topic: str
) -> None:
    create_topic(source.kafka, topic)
    send(source.kafka, topic, range(5))
    with mirror.running() as process:
        mirror.await_copy()
        source.cli("topic", "delete", topic, "--yes")
        assert mirror.states() == [("stopped", "source_topic_changed")]
        create_topic(source.kafka, topic)
        send(source.kafka, topic, range(100, 120))
        process.wait_for(lambda: "created again" in process.log(), "the problem")
        assert mirror.states() == [("stopped", "source_topic_changed")]
        assert len(contents(node.kafka, topic)) == 5
        node.cli("topic", "delete", topic, "--yes")
        mirror.await_copy()
    assert_same(source.kafka, node.kafka, topic)


def test_groups_wait_for_the_copy_and_never_move_back(source: Node, node: Node, mirror: Mirror, topic: str) -> None:
    create_topic(source.kafka, topic)
    send(source.kafka, topic, range(20))
    for name, offset in {"plain": 7, "beyond": 500, "ahead": 3, "active": 3, "other": 3}.items():
        commit(source, f"{topic}-{name}", topic, {0: offset}, "m")
    assert mirror.attempt("groups", "--timeout", "5s").returncode == 4
    with mirror.running():
        mirror.await_copy()
    commit(node, f"{topic}-ahead", topic, {0: 10})
    groups.Member(node, f"{topic}-active").form_group()
    skipped = mirror.result("groups", "--groups", "*-plain,*-beyond,*-ahead,*-activ?")
    url = f"andyx://default/default/default/{topic}"
    assert skipped == [{"group": f"{topic}-{name}", "topic": url, "reason": f"{name}_here"} for name in ("active", "ahead")]
    table = node.cli("mirror", "groups", "--source", source.kafka, "--topics", topic, "--groups", "*-ahead")
    assert "group delete or group reset" in table
    (plain,) = groups.fetch_all(node, f"{topic}-plain").topics[0].partitions
    assert (plain.committed_offset, plain.metadata, plain.committed_leader_epoch) == (7, "m", -1)
    assert groups.committed(node, f"{topic}-beyond") == {(topic, 0): 20}
    assert groups.committed(node, f"{topic}-ahead") == {(topic, 0): 10}
    assert groups.committed(node, f"{topic}-other") == {}


def test_promote_needs_idle_groups_and_can_be_repeated(
    source: Node, node: Node, mirror: Mirror, topic: str, group: str
) -> None:
    create_topic(source.kafka, topic, 2)
    send(source.kafka, topic, range(20), 2)
    commit(source, group, topic, {0: 4, 1: 10})
    commit(source, f"busy-{topic}", topic, {0: 1})
    groups.Member(source, f"busy-{topic}").form_group()
    assert mirror.attempt("promote", "--groups", group, "--timeout", "5s").returncode == 4
    with mirror.running() as process:
        mirror.assert_refused("group_active")
        assert groups.committed(groups.coordinator_of(node, group), group) == {}
        assert mirror.result("promote", "--groups", group) == []
        assert groups.committed(node, group) == {(topic, 0): 4, (topic, 1): 10}

        # This is the state after an interruption before the last step.
        node.cli("topic", "settings", topic, "--set", "read-only=true", "--yes")
        assert mirror.states() == [PROMOTED] * 2
        assert mirror.result("promote", "--groups", group) == []
        assert settings(node, topic)["read-only"] == "false"

        send(node.kafka, topic, range(20, 30), 2)
        assert mirror.result("promote", "--groups", group) == mirror.result("verify") == []
        send(source.kafka, topic, range(1))
        process.wait_for(lambda: "source_still_written" in process.log(), "the problem")
        assert mirror.states() == [("promoted", "source_still_written"), PROMOTED]
    found = [(partition, offset, int(value.split()[0])) for partition, offset, _, _, value, _ in contents(node.kafka, topic, 2)]
    assert found == sorted((number % 2, number // 2, number) for number in range(30))


def test_a_topic_that_is_promoted_by_hand_is_left_alone(source: Node, node: Node, mirror: Mirror, topic: str) -> None:
    create_topic(source.kafka, topic)
    send(source.kafka, topic, range(10))
    with mirror.running() as process:
        mirror.await_copy()
        node.cli("topic", "settings", topic, "--set", "read-only=false", "--yes")
        records.delete_records(source, topic, 5)
        send(source.kafka, topic, range(10))
        process.wait_for(lambda: "source_still_written" in process.log(), "the mirror to notice")
        wait_for(lambda: mirror.result("status")[0]["missing_offsets"] == 10, "the gap", pause_s=0.3)
    assert (settings(node, topic)["read-only"], len(contents(node.kafka, topic))) == ("false", 10)
    send(node.kafka, topic, range(10))
    assert mirror.states() == [("promoted", "gap")]


def test_new_records_do_not_hide_what_a_promotion_by_hand_has_left_out(source: Node, start_node: Callable[..., Node], topic: str, tmp_path: Path) -> None:
    node = start_node()
    mirror = Mirror(tmp_path, source.kafka, node.native, topic)
    create_topic(source.kafka, topic)
    send(source.kafka, topic, range(10))
    with mirror.running():
        mirror.await_copy()
    send(source.kafka, topic, range(5))
    node.cli("topic", "settings", topic, "--set", "read-only=false", "--yes")
    send(node.kafka, topic, range(100, 120))
    node.restart()
    assert (mirror.states(), mirror.result("verify")) == ([("promoted", "source_still_written")], [])
    with mirror.running():
        wait_for(lambda: mirror.result("status")[0]["missing_offsets"] == 5, "the gap", pause_s=0.3)


def test_the_offsets_that_a_restored_source_skips_are_not_taken_for_compaction(
    start_node: Callable[..., Node], node: Node, topic: str, tmp_path: Path
) -> None:
    source, copy = start_node(), tmp_path / "copy"
    mirror = Mirror(tmp_path, source.kafka, node.native, topic)
    source.create_topic(topic, 1, "--compacted", "--set", "key-index=true")
    source.cli("key", "put", topic, "owner", "kept")
    source.stop()
    shutil.copytree(source.data, copy, ignore=shutil.ignore_patterns("*.sock", "reserve"))
    source.start()
    source.cli("key", "put", topic, "owner", "lost")
    with mirror.running():
        mirror.await_copy()
    source.stop()
    shutil.rmtree(source.data)
    copy.rename(source.data)
    source.start()
    source.cli("key", "put", topic, "other", "new")
    with mirror.running():
        mirror.await_states(("stopped", "source_diverged"))
        mirror.assert_refused("source_diverged")


def test_an_inherited_policy_does_not_replace_unlimited_retention(source: Node, node: Node, topic: str, tmp_path: Path) -> None:
    create_topic(source.kafka, topic, 1, {"retention.ms": "-1"})
    send(source.kafka, topic, range(10))
    node.create_topic("shop/web/eu/other")
    mirror = Mirror(tmp_path, source.kafka, node.native, topic, "--namespace", "shop/web/eu")
    with mirror.running():
        assert mirror.result("promote") == []
    node.cli("retention", "set", "shop", "--retention", "1h", "--yes")
    century_ms = 100 * 366 * 86_400_000
    assert str(century_ms) in node.cli("--output", "json", "retention", "describe", f"shop/web/eu/{topic}")


def test_a_backlog_larger_than_the_buffers_is_copied(source: Node, node: Node, mirror: Mirror, topic: str) -> None:
    create_topic(source.kafka, topic, 2, {"max.message.bytes": "8000000"})
    for partition, size, count in [(0, 900_000, 60), (1, 6_000_000, 2), (0, 6_000_000, 1)]:
        for index in range(count):
            assert records.produce(source, topic, record_batch([bytes([index]) * size]), partition).error_code == 0
    with mirror.running() as process:
        mirror.await_copy()
        assert "retrying" not in process.log()
    assert mirror.result("verify") == []
