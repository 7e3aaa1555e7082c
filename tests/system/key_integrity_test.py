"""A key request fails instead of returning an older value, and a version matches only its own message."""

import json
import shutil
from base64 import b64encode
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import andyx
from confluent_kafka import Producer

from http_keys_test import Topic
from lost_return_test import restart_flipped, wait_until_lost
from support.backups import SMALL_CHUNKS, TIERED, Store, back_up, evict, fill, restore
from support.key_commands import INDEXED, get
from support.nodes import Cluster, Node
from support.problems import await_cleared, await_problem
from support.raw import record_batch
from support.records import produce
from support.waiting import PATIENCE_S, wait_for

StartNode = Callable[..., Node]
KEYS = [f"user-{number}" for number in range(60)]


def misplaced_keys(keys: Topic) -> list[str]:
    replies = {key: keys("GET", f"keys/{key}") for key in KEYS}
    assert all(reply.body == b"v" or reply.json["title"] == "bad_argument" for reply in replies.values())
    return [key for key, reply in replies.items() if reply.status != 200]


def discard_index(node: Node) -> None:
    node.stop()
    shutil.rmtree(node.data / "keys")
    node.start()


def test_misplaced_keys_fail_until_the_partitioner_fits(cluster: Cluster) -> None:
    cluster.create_topic("t", 6)
    node, keys = cluster[1], Topic(cluster[1], "t")
    producer = Producer({"bootstrap.servers": cluster.kafka})
    for key in KEYS:
        producer.produce("t", "v", key)
    assert producer.flush(PATIENCE_S) == 0
    node.cli("topic", "settings", "t", *INDEXED)
    cluster.settle()  # A main without the setting would reject every key.
    affected = misplaced_keys(keys)
    assert 0 < len(affected) < len(KEYS)
    assert keys("GET", "keys/unknown").status == 404
    assert keys("PUT", f"keys/{affected[0]}", b"again", If_None_Match="*").json["title"] == "bad_argument"

    def suggested_command() -> list[str]:
        """A node reports the problem before it has heard from all partitions."""
        problem = await_problem(node, "keys_misplaced")
        is_complete = f" {len(affected)} " in problem["summary"]
        return problem["remedy"].partition("andyx-cli ")[2].rstrip(".").split() if is_complete else []

    node.cli(*wait_for(suggested_command, "the count of all misplaced keys, and a command"))
    cluster.settle()
    await_cleared(node, "keys_misplaced")
    assert misplaced_keys(keys) == []


def test_a_misplaced_key_is_usable_after_another_write(start_node: StartNode) -> None:
    node = start_node()
    node.create_topic("t", 1, "--compacted")
    node.cli("produce", "t", "--input", "json", stdin="\n".join(json.dumps({"key": k, "payload": "v"}) for k in KEYS))
    node.cli("topic", "alter", "t", "--partitions", "3")
    node.cli("topic", "settings", "t", *INDEXED)
    keys = Topic(node, "t")
    written, deleted, other, *_ = misplaced_keys(keys)
    keys("PUT", f"keys/{written}", b"new")
    keys("DELETE", f"keys/{deleted}")
    discard_index(node)
    assert [keys("GET", f"keys/{key}").status for key in (written, deleted, other)] == [200, 404, 400]
    await_problem(node, "keys_misplaced")
    node.cli("topic", "purge", "t", "--yes")
    await_cleared(node, "keys_misplaced")
    assert get(node, "t", other) is None


def test_a_lost_message_does_not_uncover_an_older_value_until_the_loss_is_accepted(start_node: StartNode) -> None:
    node = start_node()
    node.create_topic("t", 1, *INDEXED)
    for key, value in ("a", "older"), ("a", "doomed-value"), ("b", "later"):
        node.cli("key", "put", "t", key, value)
    restart_flipped(node, "doomed-")
    wait_until_lost(node, 1)
    discard_index(node)
    assert get(node, "t", "b") == "later"
    assert "corrupt" in node.try_cli("key", "get", "t", "a").stderr
    rejected = Topic(node, "t")("PUT", "keys/c", b"v", If_None_Match="*").json
    assert (rejected["title"], rejected["stored"]) == ("corrupt", "no")
    await_problem(node, "messages_lost")
    node.cli("problems", "accept", "messages_lost")
    assert get(node, "t", "a") == "older"


def test_a_missing_chunk_affects_only_earlier_keys_until_it_returns(start_node: StartNode, tmp_path: Path) -> None:
    store = Store(tmp_path)
    node = start_node(*store.options, *SMALL_CHUNKS)
    node.create_topic("t", 1, *TIERED, *INDEXED)
    for key, value in ("a", "older"), ("a", "doomed-value"), ("b", "later"):
        node.cli("key", "put", "t", key, value)
        fill(node, "t", 14)
    evict(node, "t")
    chunks = {path: path.read_bytes() for path in store.objects() if b"doomed-value" in path.read_bytes()}
    for path in chunks:
        path.unlink()
    discard_index(node)
    assert get(node, "t", "b") == "later"

    def names_the_store() -> bool:
        result = node.try_cli("--timeout", "1s", "key", "get", "t", "a")
        assert (result.returncode != 0, "unknown_key" in result.stderr) == (True, False), result
        return "object store" in result.stderr

    wait_for(names_the_store, "a response within the timeout")
    for path, content in chunks.items():
        path.write_bytes(content)
    assert get(node, "t", "a") == "doomed-value"
    assert node.cli("key", "history", "t", "b", "--format", "%s ").split() == ["later"]


def test_an_etag_outlasts_restarts_and_tiering_but_not_a_restore(start_node: StartNode, tmp_path: Path) -> None:
    store = Store(tmp_path)
    node = start_node(*store.options, *SMALL_CHUNKS)
    node.create_topic("t", 1, *TIERED, *INDEXED)
    keys = Topic(node, "t")
    assert produce(node, "t", record_batch([b"0", b"1"], key=b"k")).error_code == 0
    first = keys("GET", "keys/k").etag
    node.restart()
    fill(node, "t", 14)
    evict(node, "t")
    backup = back_up(node)
    assert keys("GET", "keys/k", If_None_Match=first).status == 304
    lost = keys("PUT", "keys/k", b"lost", If_Match=first)
    restore(node, *store.options, "--take-over", "--backup", backup)
    present = keys("PUT", "keys/k", b"present")
    assert present.json["offset"] > lost.json["offset"]
    assert keys("GET", "keys/k", If_None_Match=lost.etag).body == b"present"
    assert keys("PUT", "keys/k", b"wrong", If_Match=lost.etag).status == 412
    last = keys("PUT", "keys/k", b"right", If_Match=f"{present.etag}, {lost.etag}").etag
    of_last_release = last.rsplit("-", 1)[0] + '"'
    assert keys("DELETE", "keys/k", If_Match=of_last_release).status == 200


def test_a_redrive_changes_no_key_even_after_compaction(node: Node, topic: str) -> None:
    node.create_topic(topic, 1, *INDEXED)
    for value in "old", "new":
        node.cli("key", "put", topic, "k", value)
    with node.client() as client, client.subscribe(topic, "s", type="queue", start="earliest") as consumer:
        consumer.dead_letter(consumer.receive(60_000), "failed")
    wait_for(lambda: "old" in node.try_cli("dead", "list", topic).stdout, "the dead letter")
    node.cli("dead", "redrive", topic)
    assert node.cli("key", "history", topic, "k", "--format", "%s ").split() == ["old", "new"]
    node.cli("topic", "settings", topic, "--set", "cleanup-policy=compact")
    node.cli("topic", "compact", topic)
    assert get(node, topic, "k") == "new"


def test_a_watch_ends_with_its_permission(start_node: StartNode) -> None:
    node, password = start_node("--require-auth"), "a long enough password"
    node.create_topic("t", 1, *INDEXED)
    node.cli("user", "create", "reader", "--consume", "default", stdin=password)
    node.cli("key", "put", "t", "k", "old")
    node.cli("user", "create", "root", "--admin=*", stdin=password)
    headers = {"Authorization": "Basic " + b64encode(f"root:{password}".encode()).decode()}

    def key_reads() -> int:
        lines = node.http("GET", "/metrics", headers=headers).splitlines()
        return sum(int(line.split()[-1]) for line in lines if line.startswith("andyx_topic_key_reads_total"))

    with node.client(user="reader", password=password) as client, ThreadPoolExecutor() as pool:
        watch = client.keys("t").watch("k")
        assert watch.next(60_000).value == b"old"
        change = pool.submit(watch.next, 60_000)
        wait_for(lambda: key_reads() >= 2, "the waiting request")
        node.cli("user", "alter", "reader", "--remove", "default")
        node.cli("key", "put", "t", "k", "secret")
        assert isinstance(change.exception(), andyx.Error)


def test_erasure_removes_the_rows_of_purged_keys(start_node: StartNode) -> None:
    node = start_node()
    for topic, count in ("kept", 9_000), ("purged", 1_000):
        node.create_topic(topic, 1, *INDEXED)
        assert produce(node, topic, record_batch([b"v"] * count, key=b"k")).error_code == 0
    wait_for(lambda: [node.partitions(each)[0]["indexed_offset"] for each in ("kept", "purged")] == [9_000, 1_000], "the indexes")
    node.stop()
    node.start()
    tables = set(node.data.glob("keys/*.keys"))
    size = sum(path.stat().st_size for path in tables)
    node.cli("topic", "purge", "purged", "--yes")
    node.cli("cluster", "erase")
    (remaining,) = node.data.glob("keys/*.keys")
    assert (remaining in tables, remaining.stat().st_size < size) == (False, True)
    assert get(node, "kept", "k") == "v"
