"""Pausing, rate limits, expiry and cancelling in andyx-cli."""

import json
import os
import select
import subprocess
import time
from datetime import datetime
from pathlib import Path

import pytest
from harness.process import ENVIRONMENT

from default_retention_test import question
from support.nodes import Node
from support.packages import CLI
from support.waiting import PATIENCE_S, wait_for

HOUR_MS = 3_600_000


def now_ms() -> int:
    return time.time_ns() // 1_000_000


def stored(node: Node, topic: str) -> list[dict]:
    return [json.loads(line) for line in node.cli("read", topic, "--print", "json").splitlines()]


def controls(subscription: dict) -> tuple:
    return subscription["max_rate"], subscription["max_age_ms"], subscription["dead_letter_expired"]


def produce_command(node: Node, topic: str, *options: str) -> list[str | Path]:
    return [CLI, "--server", node.native, "produce", topic, "--print-positions", *options]


@pytest.mark.parametrize(
    ("form", "text"),
    [
        ("lines", "a\nb\n"),
        ("null-separated", "a\0b\0"),
        ("file", "a\nb\n"),
        ("tsv", "k\ta\nk\tb\n"),
        ("json", '{"payload": "a"}\n{"payload": "b", "ttl_ms": 1}\n'),
        ("jsonl", '{"n": 1}\n{"n": 2}\n'),
        ("csv", "name,n\na,1\nb,2\n"),
    ],
)
def test_every_input_format_gets_a_ttl_and_positions(node: Node, topic: str, form: str, text: str) -> None:
    before = now_ms()
    printed = node.cli("produce", topic, "--input", form, "--ttl", "1h", "--print-positions", stdin=text)
    after, messages = now_ms(), stored(node, topic)
    assert printed == ("0:0\n" if form == "file" else "0:0\n0:1\n")
    assert len(messages) == printed.count("\n")
    assert all(before <= int(each["headers"]["andyx-expires"]) - HOUR_MS <= after for each in messages)


def test_a_ttl_counts_from_the_due_time_and_replaces_the_header(node: Node, topic: str) -> None:
    due_s = now_ms() // 1000 + 3600
    due = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(due_s))
    node.cli("produce", topic, "a", "--deliver-at", due, "--ttl", "2s", "--header", "andyx-expires=1", "--header", "h=v")
    node.cli("produce", topic, "--input", "json", stdin=json.dumps({"payload": "b", "deliver_at": due, "ttl_ms": 7}))
    node.cli("produce", topic, "c", "--header", "andyx-expires=1")
    messages = stored(node, topic)
    assert not any("header_list" in each for each in messages), "a header is repeated"
    assert [each["headers"] for each in messages] == [
        {"h": "v", "andyx-expires": str(due_s * 1000 + 2000)},
        {"andyx-expires": str(due_s * 1000 + 7)},
        {"andyx-expires": "1"},
    ]


def test_positions_are_in_input_order_across_partitions(node: Node, topic: str) -> None:
    node.create_topic(topic, 5)
    count = 110_000  # more than the printer holds
    printed = node.cli("produce", topic, "--count", str(count), "--template", "%i", "--print-positions").splitlines()
    read = node.cli("read", topic, "--format", r"%p:%o %s\n").splitlines()
    assert len(printed) == count
    assert set(read) == {f"{position} {number}" for number, position in enumerate(printed, 1)}


def test_a_position_appears_before_the_input_ends(node: Node, topic: str) -> None:
    with subprocess.Popen(
        produce_command(node, topic), stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=ENVIRONMENT
    ) as process:
        os.write(process.stdin.fileno(), b"a\n")
        assert select.select([process.stdout], [], [], PATIENCE_S)[0]
        assert process.stdout.readline() == b"0:0\n"
    assert process.returncode == 0


def test_rejected_and_duplicate_messages_keep_their_lines(node: Node, topic: str) -> None:
    node.create_topic(topic, 1, "--set", "max-message-bytes=2000", "--set", "dedup-window-ms=600000")
    result = node.try_cli("produce", topic, "--print-positions", stdin=f"a\n{'x' * 3000}\nb\n")
    assert (result.returncode, result.stdout) == (3, "0:0\n-\n0:1\n")
    once = ("produce", topic, "c", "--header", "id=1", "--message-id-header", "id", "--print-positions")
    assert node.cli_json(*once) == {"partition": 0, "offset": 2, "duplicate": False}
    assert node.cli_json(*once) == {"partition": 0, "offset": 2, "duplicate": True}


def test_positions_that_cannot_be_written_are_an_error(node: Node, topic: str) -> None:
    with open("/dev/full", "wb") as full:
        result = subprocess.run(
            produce_command(node, topic, "a"), stdout=full, stderr=subprocess.PIPE, env=ENVIRONMENT, timeout=PATIENCE_S, check=False
        )
    assert result.returncode == 1
    assert b"1 message acknowledged" in result.stderr


@pytest.mark.parametrize(
    "line",
    [
        "produce t a --ttl 0",
        "produce t a --ttl 60",
        "produce t a --ttl 40000d",
        "produce t a --print-positions --acks none",
        "produce t a --print-positions --dry-run",
        "subscription create t s --max-age 7",
        "subscription create t s --max-rate -1",
        "subscription create t s --max-rate 1000000001",
        "subscription alter t s --dead-letter-expired --no-dead-letter-expired",
        "subscription pause t s --for 0",
        "subscription pause t s --for 30",
        "subscription pause t s --for soon",
        "subscription resume t s --for 1s",
        "topic cancel t",
        "topic cancel t 0:1 17",
        "topic cancel t 0:-1",
        "topic cancel t 4294967296:0",
    ],
)
def test_bad_arguments_are_usage_errors(node: Node, line: str) -> None:
    result = node.try_cli(*line.split())
    assert (result.returncode, result.stdout) == (1, "")


def test_each_setting_changes_separately(node: Node, topic: str) -> None:
    node.create_topic(topic)
    options = ("--max-rate", "5", "--max-age", "100d", "--dead-letter-expired")
    age_ms = 2400 * HOUR_MS  # more than 32 bits hold
    assert controls(node.cli_json("subscription", "create", topic, "s", *options)) == (5, age_ms, True)
    assert "rate limit: 5 messages per second\nmaximum age: 100 d" in node.cli("subscription", "describe", topic, "s")
    alter = ("subscription", "alter", topic, "s")
    assert controls(node.cli_json(*alter, "--max-rate", "0")) == (0, age_ms, True)
    assert controls(node.cli_json(*alter, "--no-dead-letter-expired")) == (0, age_ms, False)
    assert controls(node.cli_json(*alter, "--max-age", "0")) == (0, 0, False)


def test_a_lower_maximum_age_is_confirmed_first(node: Node, topic: str, tmp_path: Path) -> None:
    node.cli("produce", topic, "--count", "3")
    node.cli("subscription", "create", topic, "s", "--from", "earliest")
    file = tmp_path / "age.toml"
    file.write_text(f'[topic.{topic}.subscription.s]\nmax-age = "1ms"\n')
    for words in ("subscription", "alter", topic, "s", "--max-age", "1ms"), ("apply", str(file)):
        assert "up to 3 unacknowledged messages" in question(node, *words)
    assert node.cli_json("subscription", "describe", topic, "s")["max_age_ms"] == 0
    result = node.try_cli("apply", "-", stdin=f"[topic.{topic}.subscription.s]\nmax-age = 7\n")
    assert result.returncode == 1
    assert result.stderr.startswith("stdin:2: ")


def test_a_pause_is_shown_and_is_not_configuration(node: Node, topic: str) -> None:
    node.create_topic(topic)
    node.cli("subscription", "create", topic, "s")
    export = ("export", f"default/default/default/{topic}")
    exported = node.cli(*export)
    paused = node.cli_json("subscription", "pause", topic, "s")
    assert (paused["paused"], paused["paused_until"], paused["blocked_code"]) == (True, None, "paused")
    assert node.cli(*export) == exported
    node.cli("apply", "-", stdin=exported + "max-rate = 9\n")
    [listed] = node.cli_json("subscription", "list", topic)["subscriptions"]
    assert (listed["max_rate"], listed["blocked_code"]) == (9, "paused")

    before = now_ms()
    until = node.cli_json("subscription", "pause", topic, "s", "--for", "1h")["paused_until"]
    assert before <= int(datetime.fromisoformat(until).timestamp() * 1000) - HOUR_MS <= now_ms()
    assert f"paused until {until[:19]}Z" in node.cli("subscription", "list", topic)
    resumed = node.cli_json("subscription", "resume", topic, "s")
    assert (resumed["paused"], resumed["paused_until"], resumed["blocked_code"]) == (False, None, "caught_up")


def test_the_length_of_a_pause_needs_a_unit(node: Node, topic: str) -> None:
    node.cli("topic", "create", topic)
    node.cli("subscription", "create", topic, "s")
    result = node.try_cli("subscription", "pause", topic, "s", "--for", "30")
    assert result.returncode == 1
    assert "'30' needs a unit" in result.stderr


def test_cancel_accepts_printed_positions_and_continues_after_a_due_message(node: Node, topic: str) -> None:
    cli = ("--namespace", f"{topic}/p/c")
    due = node.cli(*cli, "produce", "t", "now", "--print-positions").split()
    delayed = node.cli(*cli, "produce", "t", "--count", "2", "--deliver-at", "1h", "--print-positions").split()
    result = node.try_cli(*cli, "topic", "cancel", "t", *due, "9:0", *delayed)
    assert (result.returncode, result.stdout) == (3, "cancelled 0:1\ncancelled 0:2\n")
    assert "already_due: cannot cancel 0:0" in result.stderr
    assert node.cli_json(*cli, "topic", "cancel", "t", "0:1") == {"cancelled": "0:1", "topic": f"andyx://{topic}/p/c/t"}
    assert node.try_cli("topic", "cancel", topic, *delayed).stderr.count("unknown_topic") == 1


def test_expired_messages_are_counted(node: Node, topic: str) -> None:
    node.cli("produce", topic, "old", "--header", "andyx-expires=1")
    node.cli("produce", topic, "new", "--ttl", "1h")
    assert node.cli("consume", topic, "-s", "s", "--from", "earliest", "--count", "1") == "new\n"
    describe = ("subscription", "describe", topic, "s")
    wait_for(lambda: node.cli_json(*describe)["partitions"][0]["ttl_expired"] == 1, "the count")


def test_a_shorter_maximum_age_does_not_wait_for_the_check_of_the_longer_one(node: Node, topic: str) -> None:
    """With a maximum age of one hour, the next check is a minute away."""
    node.cli("produce", topic, "first")
    node.cli("subscription", "create", topic, "s", "--from", "earliest", "--max-age", "1h")
    describe = ("subscription", "describe", topic, "s")
    wait_for(lambda: node.cli_json(*describe)["lag_messages"] == 1, "the subscription")
    node.cli("subscription", "alter", topic, "s", "--max-age", "1s")
    node.cli("produce", topic, "second")
    wait_for(lambda: node.cli_json(*describe)["partitions"][0]["ttl_expired"] == 2, "the expiry", PATIENCE_S / 2)
