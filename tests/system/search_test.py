"""Searching messages over HTTP and with andyx-cli read."""

import json
import subprocess
import urllib.parse
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor, as_completed
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any
from urllib.error import HTTPError

import pytest

from support.nodes import ENVIRONMENT, Cluster, Node, basic_auth
from support.packages import CLI
from support.waiting import PATIENCE_S, wait_for


def search(node: Node, topic: str, user: str = "", **query: Any) -> Any:
    path = f"/api/v3/topics/{topic}/messages/search?{urllib.parse.urlencode(query)}"
    return node.http("GET", path, headers=basic_auth(user, "long-password") if user else None)


def pages(node: Node, topic: str, **query: Any) -> Iterator[Any]:
    while True:
        page = search(node, topic, **query)
        yield page
        if page["done"]:
            return
        query["next"] = page["next"]


def found(node: Node, topic: str, **query: Any) -> list[Any]:
    return [message for page in pages(node, topic, **query) for message in page["messages"]]


def numbers(messages: list[Any]) -> list[int]:
    return [json.loads(message["payload"])["n"] for message in messages]


def status_of(node: Node, topic: str, user: str = "", **query: Any) -> int:
    try:
        search(node, topic, user, **query)
    except HTTPError as error:
        return error.code
    return 200


def send(node: Node, topic: str, values: range, partition: int = 0) -> str:
    """Stores a message for each number, and returns the append time of the first."""
    body = [{"payload": json.dumps({"n": n, "name": "Renée" if n % 7 == 0 else "Bob"})} for n in values]
    stored = node.http("POST", f"/api/v3/topics/{topic}/messages?format=json&partition={partition}", body)
    return str(stored["messages"][0]["append_time"])


def read(node: Node, *words: str) -> list[int]:
    return numbers([json.loads(line) for line in node.cli("read", *words, "--print", "json").splitlines()])


@pytest.mark.parametrize("order", ["newest", "oldest"])
def test_pages_return_each_match_once_and_in_order(node: Node, topic: str, order: str) -> None:
    node.create_topic(topic, 4)
    for block in range(12):
        send(node, topic, range(block * 250, block * 250 + 250), partition=block * block % 3)
    step = -1 if order == "newest" else 1
    results = list(pages(node, topic, order=order, text="RENÉE", ignore_case="true", where="n >= 70", count=37))
    assert [n for page in results for n in numbers(page["messages"])] == list(range(70, 3000, 7))[::step]
    progress = [page["progress"] for page in results]
    assert progress == sorted(progress) and 0 < progress[0] < progress[-1] == 1
    assert sum(page["scanned_messages"] for page in results) == 3000
    assert numbers(found(node, topic, order=order, count=333)) == list(range(3000))[::step]
    assert numbers(found(node, topic, order=order, partition=0, where="n < 500")) == list(range(250))[::step]


@pytest.mark.bounds  # It sends 290 MB before a deadline.
@pytest.mark.parametrize("order", ["newest", "oldest"])
def test_a_request_that_reaches_its_limit_keeps_the_order_of_partitions(node: Node, topic: str, order: str) -> None:
    node.create_topic(topic, 3)
    send(node, topic, range(1), partition=0)
    send(node, topic, range(1, 2), partition=1)
    node.cli("produce", topic, "--partition", "1", "--compression", "zstd", stdin=("x" * 100_000 + "\n") * 2_900)
    send(node, topic, range(2, 3), partition=1)
    send(node, topic, range(3, 4), partition=2)
    results = list(pages(node, topic, order=order, text="name"))
    assert len(results) > 1
    assert [n for page in results for n in numbers(page["messages"])] == sorted(range(4), reverse=order == "newest")


@pytest.mark.parametrize("order", ["newest", "oldest"])
def test_large_messages_among_small_ones_are_neither_lost_nor_repeated(node: Node, topic: str, order: str) -> None:
    sizes = [1] * 500 + [600_000] * 40 + [1] * 500
    lines = "".join(json.dumps({"n": n, "fill": "x" * size}) + "\n" for n, size in enumerate(sizes))
    node.cli("produce", topic, "--compression", "zstd", stdin=lines)
    step = -1 if order == "newest" else 1
    previews = found(node, topic, order=order, text="fill", preview=5, count=1000)
    assert [message["offset"] for message in previews] == list(range(len(sizes)))[::step]
    results = list(pages(node, topic, order=order, where="n >= 498 and n < 506"))
    assert [n for page in results for n in numbers(page["messages"])] == list(range(498, 506))[::step]
    assert len(results) >= 3, "a response holds about 1 MiB"


@pytest.mark.parametrize("order", ["newest", "oldest"])
def test_a_search_crosses_compacted_and_purged_offsets(node: Node, topic: str, order: str) -> None:
    node.create_topic(topic, 1, "--compacted")
    keys = ["a", "b", "c", *["d"] * 50_000, "e"]
    node.cli("produce", topic, "--key-separator", "=", stdin="".join(f"{key}=value\n" for key in keys))
    node.cli("topic", "compact", topic)
    step = -1 if order == "newest" else 1
    assert [message["key"] for message in found(node, topic, order=order, count=2)] == list("abcde")[::step]

    plain = f"{topic}-plain"
    node.create_topic(plain)
    send(node, plain, range(100))
    first = search(node, plain, order=order, count=10)
    node.cli("topic", "purge", plain, "--before", "offset:80", "--yes")
    rest = numbers(found(node, plain, order=order, next=first["next"]))
    assert rest == list(range(80, 90 if order == "newest" else 100))[::step]


@pytest.mark.parametrize("order", ["newest", "oldest"])
def test_corrupt_messages_are_skipped_and_reported(start_node: Callable[..., Node], order: str) -> None:
    node = start_node()
    for payload in ("first value", "ruined value", "last value"):
        node.cli("produce", "orders", stdin=payload)
    node.stop()
    files = [file for file in node.data.rglob("*") if file.is_file() and b"ruined value" in file.read_bytes()]
    assert files
    for file in files:
        file.write_bytes(file.read_bytes().replace(b"ruined value", b"RUINED value"))
    node.start()
    page = search(node, "orders", order=order, text="value")
    assert sorted(message["offset"] for message in page["messages"]) == [0, 2]
    assert page["corrupt_messages"] == 1


@pytest.mark.failover
def test_a_search_covers_other_nodes_and_reports_offline_partitions(
    start_cluster: Callable[..., Cluster], topic: str
) -> None:
    cluster = start_cluster()
    cluster.create_topic(topic, 3, "--replication-factor", "1")
    for partition in range(3):
        send(cluster[1], topic, range(partition, partition + 1), partition)
    assert numbers(found(cluster[1], topic, text="name")) == [2, 1, 0]
    lost = next(each["partition"] for each in cluster[1].partitions(topic) if each["main"] == 3)
    cluster[3].kill()
    wait_for(lambda: not cluster[1].partitions(topic)[lost]["main"], "the partition to be offline")
    page = search(cluster[1], topic, text="name")
    assert numbers(page["messages"]) == [n for n in (2, 1, 0) if n != lost]
    assert page["offline_partitions"] == [lost]


def test_http_and_the_cli_select_the_same_time_range(node: Node, topic: str) -> None:
    node.create_topic(topic)
    _, since, until = (send(node, topic, range(first, first + 10)) for first in (0, 10, 20))
    assert numbers(found(node, topic, since=since, until=until, order="oldest")) == list(range(10, 20))
    assert len(found(node, topic, since="1h")) == 30
    assert found(node, topic, until="2020-01-01") == []
    assert read(node, topic, "--from", since, "--until", until) == list(range(10, 20))
    assert read(node, topic, "--until", until, "--last", "2", "--grep", "Renée", "--follow") == [7, 14]
    assert node.try_cli("read", topic, "--from", until, "--until", since).returncode != 0


def test_invalid_searches_are_rejected(node: Node, topic: str) -> None:
    node.create_topic(topic)
    for query in (
        {"where": "n => 1"},
        {"in": "value"},
        {"since": "soon"},
        {"since": "1h", "until": "2h"},
        {"order": "random"},
        {"next": "0,0"},
        {"next": "n5.0-9-1"},
        {"grep": "a"},
    ):
        assert status_of(node, topic, **query) == 400, query
    assert status_of(node, topic, partition=1) == 404
    assert status_of(node, f"{topic}-missing") == 404
    for words in (["--where", "n"], ["--in", "key"], ["--grep", "a", "--in", "value"]):
        assert node.try_cli("read", topic, *words).returncode == 1, words


def test_a_search_needs_the_permission_and_the_quota_for_reading(
    start_node: Callable[..., Node], tmp_path: Path
) -> None:
    node = start_node("--require-auth")
    node.cli("produce", "orders", stdin=("x" * 100_000 + "\n") * 3)
    password = tmp_path / "password"
    password.write_text("long-password")
    for user, role in (("reader", "--consume"), ("writer", "--produce"), ("watcher", "--monitor")):
        node.cli("user", "create", user, role, "*", "--new-password-file", password)
    cursor = search(node, "orders", "reader", text="x", count=1)["next"]
    for query in ({}, {"next": cursor}):
        statuses = [status_of(node, "orders", user, text="x", **query) for user in ("", "writer", "watcher", "reader")]
        assert statuses == [401, 403, 403, 200]

    # The quota holds up four searches, so the fifth exceeds the limit for one user.
    node.cli("user", "alter", "reader", "--set", "quota-bytes-out=1000")
    with ThreadPoolExecutor(5) as pool:
        running = [pool.submit(status_of, node, "orders", "reader", text="y", order="oldest") for _ in range(5)]
        assert next(as_completed(running)).result() == 503
        node.cli("user", "alter", "reader", "--set", "quota-bytes-out=")
    assert sorted(each.result() for each in running) == [200, 200, 200, 200, 503]


def test_the_cli_combines_filters_with_last_count_and_several_topics(node: Node, topic: str) -> None:
    for name, values in ((f"{topic}-a", range(5000)), (f"{topic}-b", range(5000, 5020))):
        node.create_topic(name)
        send(node, name, values)
    both = f"{topic}-*"
    assert read(node, both, "--grep", "renée", "-i", "--where", "n > 4990") == [4991, 4998, 5005, 5012, 5019]
    assert read(node, both, "--grep", "renée") == []
    assert read(node, both, "--grep", "Renée", "--in", "key,headers") == []
    assert read(node, both, "--where", "name = Renée", "--where", "n > 0", "--count", "2") == [7, 14]
    assert read(node, both, "--where", "n < 30", "--last", "2") == [28, 29]


def test_following_prints_new_matches_and_ends_at_until(node: Node, topic: str) -> None:
    node.create_topic(topic)
    send(node, topic, range(10))
    command = [str(CLI), "--server", node.native, "read", topic, "--follow", "--grep", "Renée", "--last", "1"]
    with subprocess.Popen([*command, "--count", "3"], stdout=subprocess.PIPE, env=ENVIRONMENT) as reader:
        assert reader.stdout
        try:
            assert json.loads(reader.stdout.readline())["n"] == 7
            send(node, topic, range(10, 30))
            assert reader.wait(PATIENCE_S) == 0
            assert [json.loads(line)["n"] for line in reader.stdout] == [14, 21]
        finally:
            reader.kill()
    soon = datetime.now(UTC) + timedelta(milliseconds=300)
    assert read(node, topic, "--follow", "--grep", "Renée", "--until", soon.isoformat()) == [0, 7, 14, 21, 28]


def test_a_wide_topic_that_was_created_again_is_searched_immediately(node: Node, topic: str) -> None:
    for text in ("first", "second", "third"):
        node.create_topic(topic, 32)
        node.cli("produce", topic, text, "--partition", "31")
        assert node.http("GET", f"/api/v3/topics/{topic}/messages/31/0") == text
        assert [message["payload"] for message in found(node, topic)] == [text]
        node.cli("topic", "delete", topic, "--yes")
