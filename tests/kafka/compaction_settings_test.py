"""The user interface of compaction: settings, rejected messages, tombstones, `topic compact` and metrics."""

import json
import re

import andyx
import pytest
from confluent_kafka import KafkaError

from admin_test import DEFAULT, INHERITED, OWN, Admin, setting
from support.aging import metrics
from support.nodes import Cluster, Node
from support.raw import record_batch
from support.records import produce
from support.terminal import asks_first
from support.waiting import PATIENCE_S, wait_for

REJECTED = 3  # the exit status of andyx-cli
LONG_MAX = str(2**63 - 1)


@pytest.fixture(scope="module")
def admin(node: Node) -> Admin:
    return Admin(node.kafka)


def http_path(topic: str) -> str:
    return f"/api/v3/topics/{topic}"


def cli_error(node: Node, *words: str, stdin: str = "") -> str:
    """Returns the name of the error code with which the server rejects a command."""
    result = node.try_cli(*words, stdin=stdin)
    assert result.returncode == REJECTED, result.stderr
    found = re.search(r"andyx-cli: \d+ (\w+):", result.stderr)
    assert found, result.stderr
    return found[1]


def write(node: Node, topic: str, *lines: str) -> None:
    node.cli("produce", topic, "--key-separator", "=", stdin="\n".join(lines) + "\n")


def stored(node: Node, topic: str, *options: str) -> list[tuple[int, str | None, str | None]]:
    messages = map(json.loads, node.cli("read", topic, "--print", "json", *options).splitlines())
    return [(each["offset"], each.get("key"), each["payload"]) for each in messages]


def metric(node: Node, name: str, topic: str | None = None) -> float:
    (value,) = metrics(node, name, f'{{topic="default/default/default/{topic}"}}' if topic else f"{name} ")
    return value


@pytest.mark.parametrize(
    "config",
    [
        {"cleanup.policy": "compact"},
        {"cleanup.policy": "compact,delete", "retention.ms": "172800000", "message.timestamp.type": "CreateTime"},
        {"cleanup.policy": "delete,compact", "segment.bytes": "52428800", "min.insync.replicas": "1"},
        {"cleanup.policy": "delete", "retention.ms": LONG_MAX, "retention.bytes": "-1"},
        {
            "cleanup.policy": "compact",
            "delete.retention.ms": LONG_MAX,
            "min.compaction.lag.ms": "60000",
            "max.compaction.lag.ms": LONG_MAX,
            "min.cleanable.dirty.ratio": "0.01",
        },
    ],
)
def test_kafka_keys_read_back_unchanged(config: dict[str, str], admin: Admin, node: Node, topic: str) -> None:
    assert admin.create(topic, config=config) == 0
    assert admin.own(topic) == config
    assert setting(node, topic, "cleanup-policy") == config["cleanup.policy"]
    assert node.cli_json("topic", "describe", topic)["compacted"] == ("compact" in config["cleanup.policy"])


@pytest.mark.parametrize(
    "config",
    [
        {"cleanup.policy": ""},
        {"cleanup.policy": "compact,shred"},
        {"min.cleanable.dirty.ratio": "1.5"},
        {"min.cleanable.dirty.ratio": "nan"},
        {"max.compaction.lag.ms": "0"},
        {"min.compaction.lag.ms": "2", "max.compaction.lag.ms": "1"},
    ],
)
def test_invalid_kafka_values_are_rejected(config: dict[str, str], admin: Admin, topic: str) -> None:
    assert admin.create(topic, config=config, validate_only=True) == KafkaError.INVALID_CONFIG


def test_native_settings_are_inherited_and_shown_to_kafka_clients(admin: Admin, node: Node, topic: str) -> None:
    path = f"{topic}/p/c/t"
    node.create_topic(path)
    assert admin.config(path, "max.compaction.lag.ms") == (LONG_MAX, DEFAULT)
    changes = ["cleanup-policy=compact", "tombstone-retention-ms=5", "max-compaction-lag-ms=0", "min-dirty-ratio=0.25"]
    node.cli("tenant", "settings", topic, *(word for change in changes for word in ("--set", change)))
    keys = ["cleanup.policy", "delete.retention.ms", "max.compaction.lag.ms", "min.cleanable.dirty.ratio"]
    assert [admin.config(path, key) for key in keys] == [(v, INHERITED) for v in ("compact", "5", LONG_MAX, "0.25")]
    assert admin.edit(path, "cleanup.policy", "delete", "APPEND") == 0
    assert admin.config(path, "cleanup.policy") == ("compact,delete", OWN)
    for bad in ("cleanup-policy=both", "min-dirty-ratio=-0.1", "cleanup.policy=compact"):
        assert cli_error(node, "topic", "settings", path, "--set", bad) == "bad_argument"


@pytest.mark.parametrize("limit", ["--retention-soft", "--retention"])
def test_retention_deletes_only_if_the_policy_includes_delete(limit: str, node: Node, topic: str) -> None:
    state, both = f"{topic}/p/c/state", f"{topic}/p/c/both"
    for name in (state, both):
        node.create_topic(name, 1, "--compacted")
        write(node, name, "a=1")
    node.cli("topic", "settings", both, "--set", "cleanup-policy=compact,delete")
    node.cli("retention", "set", topic, limit, "1ms")
    wait_for(lambda: node.partitions(both)[0]["start_offset"] == 1, "retention")
    # A second round of retention proves that the first one has also reached the other topic.
    write(node, both, "a=2")
    wait_for(lambda: node.partitions(both)[0]["start_offset"] == 2, "retention")
    assert stored(node, state) == [(0, "a", "1")]
    assert [node.cli_json("retention", "describe", name)["retention_suspended"] for name in (state, both)] == [True, False]


def test_dead_letters_are_neither_compacted_nor_redriven(admin: Admin, node: Node, topic: str) -> None:
    path, dead = f"{topic}/p/c/t", f"{topic}/p/c/t.dead"
    node.create_topic(path)
    node.cli("tenant", "settings", topic, "--set", "cleanup-policy=compact", "--set", "min-compaction-lag-ms=3600000")
    write(node, path, "a=1", "a=2")
    node.cli("consume", path, "-s", "s", "--from", "earliest", "--count", "2", "--answer", "dead")
    wait_for(lambda: len(stored(node, dead)) == 2, "the dead letters")
    assert setting(node, dead, "cleanup-policy") == "delete"
    assert admin.config(dead, "cleanup.policy") == ("delete", DEFAULT)
    assert admin.edit(dead, "cleanup.policy", "compact") == KafkaError.INVALID_CONFIG
    assert cli_error(node, "topic", "settings", dead, "--set", "cleanup-policy=compact") == "bad_argument"
    assert cli_error(node, "topic", "compact", dead) == "bad_argument"
    assert cli_error(node, "dead", "redrive", path) == "bad_argument"
    assert node.partitions(path)[0]["committed_offset"] == 2


def test_every_protocol_rejects_keyless_and_delayed_messages(node: Node, topic: str) -> None:
    assert node.http("PUT", http_path(topic), {"compacted": True})["compacted"]
    result = produce(node, topic, record_batch([b"v"]))
    assert (result.error_code, [each.batch_index for each in result.record_errors]) == (KafkaError.INVALID_RECORD, [0])
    assert cli_error(node, "produce", topic, stdin="v\n") == "bad_argument"
    assert cli_error(node, "produce", topic, "--key", "k", "--deliver-at", "+1h", stdin="v\n") == "bad_argument"
    messages = f"{http_path(topic)}/messages?format=json"
    for bad in ({"payload": "v"}, {"key": "k", "payload": "v", "deliver_at": "+1h"}):
        body = [{"key": "k", "payload": "v"}, bad]
        assert node.http_error("POST", messages, body).status == 400
    with node.client() as client, client.producer(topic) as producer:
        with pytest.raises(andyx.Error) as caught:
            producer.send(b"v")
        assert caught.value.code == "bad_argument"
        producer.send(b"the producer continues", key=b"")
    assert stored(node, topic) == [(0, "", "the producer continues")]


@pytest.mark.parametrize(
    ("options", "good", "bad"),
    [
        (["--input", "tsv"], "k\tv", "\\N\tv"),
        (["--key-separator", "="], "k=v", ""),
        (
            ["--input", "json"],
            '{"key":"k","payload":"v"}',
            '{"key":"k","payload":"v","deliver_at":"2099-01-01T00:00:00Z"}',
        ),
    ],
)
def test_produce_stops_at_the_line_that_a_compacted_topic_would_reject(
    options: list[str], good: str, bad: str, node: Node, topic: str
) -> None:
    node.cli("tenant", "create", topic)
    node.cli("tenant", "settings", topic, "--set", "cleanup-policy=compact")
    lines = "\n".join([*[good] * 3000, bad, *[good] * 2999]) + "\n"
    path = f"{topic}/p/c/t"
    for runs in (1, 2):  # The first run creates the topic.
        result = node.try_cli("produce", path, *options, stdin=lines)
        assert (result.returncode, "line 3001:" in result.stderr) == (REJECTED, True), result.stderr
        assert node.partitions(path)[0]["committed_offset"] == 3000 * runs


def test_a_tombstone_does_not_take_a_carriage_return_into_its_key(node: Node, topic: str) -> None:
    node.create_topic(topic, 1, "--compacted")
    result = node.try_cli("produce", topic, "--tombstone", stdin="a\r\nb\r\n")
    assert (result.returncode, "--crlf" in result.stderr) == (REJECTED, True), result.stderr
    node.cli("produce", topic, "--tombstone", "--crlf", stdin="a\r\nb\r\n")
    node.cli("produce", topic, "--tombstone", "--key", "c\r")
    assert stored(node, topic) == [(0, "a", None), (1, "b", None), (2, "c\r", None)]


def test_creating_several_compacted_partitions_points_to_the_partitioner(node: Node, topic: str) -> None:
    def has_note(name: str, *options: str) -> bool:
        result = node.try_cli("topic", "create", f"{topic}-{name}", *options)
        assert result.returncode == 0, result.stderr
        return "partitioner=murmur2" in result.stderr

    assert has_note("three", "--compacted", "--partitions", "3")
    assert not has_note("one", "--compacted")
    assert not has_note("plain", "--partitions", "3")
    # Released native clients ignore the setting, so any other default would disagree with them.
    assert setting(node, f"{topic}-three", "partitioner") == "xxh3"


def test_http_does_not_pretend_to_compact_an_existing_topic(node: Node, topic: str) -> None:
    node.create_topic(topic)
    wanted = {"compacted": True, "partitions": 2}
    status, body = node.http_error("PUT", http_path(topic), wanted)
    assert (status, "/settings" in body) == (409, True), body
    assert len(node.partitions(topic)) == 1
    node.http("PUT", f"{http_path(topic)}/settings", {"cleanup-policy": "compact"})
    changed = node.http("PUT", http_path(topic), wanted)
    assert (changed["compacted"], changed["partition_count"]) == (True, 2)


def test_http_errors_show_how_to_send_a_tombstone(node: Node, topic: str) -> None:
    node.create_topic(topic, 1, "--compacted")
    messages = f"{http_path(topic)}/messages"
    status, body = node.http_error("POST", messages, [{"key": "a", "payload": None}])
    assert (status, "Andyx-Key" in body, "?format=json" in body) == (400, True, True), body
    status, body = node.http_error("POST", f"{messages}?format=json", [{"key": "a", "payload_base64": 1}])
    assert (status, "or null" in body) == (400, True), body


def test_every_interface_tells_a_tombstone_from_an_empty_value(node: Node, topic: str) -> None:
    node.create_topic(topic, 1, "--compacted")
    keys = ["cli", "line", "http", "python", "kafka"]
    write(node, topic, *(f"{key}=old" for key in [*keys, "empty"]), "empty=")
    node.cli("produce", topic, "--key", "cli", "--tombstone")
    node.cli("produce", topic, "--tombstone", stdin="line\n")
    node.http("POST", f"{http_path(topic)}/messages?format=json", [{"key": "http", "payload": None}])
    with node.client() as client, client.producer(topic) as producer:
        producer.send(andyx.NULL, key=b"python")
    assert produce(node, topic, record_batch([None], key=b"kafka")).error_code == 0
    node.cli("topic", "compact", topic)

    expected = [(6, "empty", ""), *((7 + i, key, None) for i, key in enumerate(keys))]
    assert stored(node, topic) == expected
    listed = node.http("GET", f"{http_path(topic)}/messages?from=earliest")["messages"]
    assert [(each["offset"], each["key"], each["payload"]) for each in listed] == expected
    with node.client() as client, client.subscribe(topic, "s", start="earliest", mode="nonresilient") as consumer:
        received = [consumer.receive(int(PATIENCE_S * 1000)) for _ in expected]
        assert [each and each.payload is andyx.NULL for each in received] == [False] + [True] * len(keys)


def test_switching_to_compaction_keeps_keyless_and_delayed_messages(node: Node, topic: str) -> None:
    node.create_topic(topic)
    assert cli_error(node, "topic", "compact", topic) == "bad_argument"
    write(node, topic, "keyless", "a=1", "also keyless")
    node.cli("produce", topic, "--key", "a", "--deliver-at", "+1h", stdin="delayed\n")
    write(node, topic, "a=2")
    node.cli("topic", "alter", topic, "--set", "cleanup-policy=compact")
    node.cli("topic", "compact", topic)
    assert stored(node, topic) == [(0, None, "keyless"), (2, None, "also keyless"), (3, "a", "delayed"), (4, "a", "2")]
    node.cli("topic", "alter", topic, "--set", "cleanup-policy=")
    write(node, topic, "keyless again")


def test_the_command_line_asks_before_a_new_policy_deletes_messages(node: Node, topic: str) -> None:
    path = f"{topic}/p/c/t"
    node.create_topic(path)
    compact = ("tenant", "settings", topic, "--set", "cleanup-policy=compact")
    inherit = ("tenant", "settings", topic, "--set", "cleanup-policy=")
    assert not asks_first(node, *compact)  # the topic is empty
    write(node, path, "a=1")
    assert not asks_first(node, *inherit)  # there is no retention
    assert asks_first(node, *compact)
    assert setting(node, path, "cleanup-policy") == "delete"
    assert not asks_first(node, *compact, "--yes")
    assert not asks_first(node, "retention", "set", topic, "--retention", "1s")  # it does not apply
    assert asks_first(node, *inherit)
    assert asks_first(node, "topic", "alter", path, "--set", "cleanup-policy=compact,delete")
    assert setting(node, path, "cleanup-policy") == "compact"


def test_the_command_line_asks_before_it_moves_the_keys_of_a_compacted_topic(node: Node, topic: str) -> None:
    table, plain = f"{topic}/p/c/table", f"{topic}/p/c/plain"
    node.create_topic(table, 1, "--compacted")
    node.create_topic(plain)
    write(node, plain, "a=1")
    for name in (table, plain):  # One is empty, and the other is not compacted.
        assert not asks_first(node, "topic", "alter", name, "--partitions", "2")
    write(node, table, "a=1")
    assert not asks_first(node, "topic", "alter", table, "--partitions", "2")
    assert asks_first(node, "topic", "alter", table, "--partitions", "3")
    assert not asks_first(node, "topic", "settings", table, "--set", "partitioner=xxh3")
    assert not asks_first(node, "topic", "settings", plain, "--set", "partitioner=crc32")
    assert asks_first(node, "topic", "settings", table, "--set", "partitioner=crc32")
    assert asks_first(node, "topic", "alter", table, "--set", "partitioner=crc32")
    assert not asks_first(node, "topic", "settings", table, "--set", "partitioner=")
    assert asks_first(node, "tenant", "settings", topic, "--set", "partitioner=crc32")
    assert (len(node.partitions(table)), setting(node, table, "partitioner")) == (2, "xxh3")


def test_the_last_messages_are_found_across_gaps(node: Node, topic: str) -> None:
    node.create_topic(topic, 1, "--compacted")
    write(node, topic, "a=1", "b=1", *["c=1"] * 500)
    node.cli("topic", "compact", topic)
    assert stored(node, topic, "--last", "2") == [(1, "b", "1"), (501, "c", "1")]


def test_metrics_show_the_backlog_until_a_pass_has_run(node: Node, topic: str) -> None:
    node.create_topic(topic, 1, "--compacted")
    write(node, topic, "a=1", "a=2")
    wait_for(lambda: metric(node, "andyx_topic_compaction_dirty_bytes", topic) > 0, "a backlog")
    passes = metric(node, "andyx_compaction_passes_total")
    node.http("POST", f"{http_path(topic)}/compaction", {})
    wait_for(lambda: not node.http("GET", f"{http_path(topic)}/compaction")["replicas"][0]["pending"], "the pass")
    assert stored(node, topic) == [(1, "a", "2")]
    assert metric(node, "andyx_compaction_passes_total") > passes
    gauges = ("dirty_bytes", "lag_seconds", "failing_replicas")
    assert [metric(node, f"andyx_topic_compaction_{name}", topic) for name in gauges] == [0, 0, 0]


@pytest.mark.failover
def test_topic_compact_reaches_every_replica_and_reports_an_offline_one(cluster: Cluster, topic: str) -> None:
    cluster.create_topic(topic, 2, "--compacted")
    write(cluster[1], topic, *(f"{i % 20}={i}" for i in range(200)))
    ends = [each["committed_offset"] for each in cluster[1].partitions(topic)]
    replicas = cluster[2].cli_json("topic", "compact", topic)["replicas"]
    assert [(each["partition"], each["node_id"], each["clean_offset"]) for each in replicas] == [
        (partition, node.id, ends[partition]) for partition in (0, 1) for node in cluster
    ]
    assert len(stored(cluster[3], topic)) == 20

    cluster[3].stop()
    result = cluster[1].try_cli("--output", "json", "topic", "compact", topic, "--partition", "1")
    assert result.returncode == REJECTED
    assert [bool(each["note"]) for each in json.loads(result.stdout)["replicas"]] == [False, False, True]
    assert cli_error(cluster[1], "topic", "compact", topic, "--partition", "2") == "unknown_partition"
