"""Producing a user's own text, CSV and JSON with andyx-cli, and JSON values as payloads."""

import csv
import io
import json
import os
import pty
import random
import select
import subprocess
from pathlib import Path

import pytest
from harness.seeds import seed

from support.nodes import ENVIRONMENT, Node
from support.packages import CLI
from support.waiting import wait_for


def stored(node: Node, topic: str) -> list[str]:
    return node.cli("read", topic, "--format", r"%k|%s\n").splitlines()


@pytest.mark.basic
def test_text_is_one_message_in_the_chosen_partition(node: Node, topic: str) -> None:
    node.create_topic(topic, 3)
    for partition in ("0", "2"):
        node.cli("produce", topic, f"two\nlines {partition}", "--key", "same", "--partition", partition, stdin="unread")
        assert node.cli("read", topic, "--partition", partition) == f"two\nlines {partition}\n"
    assert "unknown_partition" in node.try_cli("produce", topic, "x", "--partition", "3").stderr


def test_a_chosen_partition_of_a_compacted_topic_causes_a_warning(node: Node, topic: str) -> None:
    node.cli("topic", "create", topic, "--partitions", "2", "--set", "cleanup-policy=compact")
    assert "compacted separately" in node.try_cli("produce", topic, "x", "--key", "k", "--partition", "1").stderr
    assert node.try_cli("produce", topic, "x", "--key", "k").stderr == ""


def test_a_csv_file_that_is_sent_as_lines_causes_a_note(node: Node, topic: str, tmp_path: Path) -> None:
    file = tmp_path / "orders.csv"
    file.write_text("id\n7\n")
    assert "--input csv" in node.try_cli("produce", topic, "--file", file).stderr
    assert stored(node, topic) == ["|id", "|7"]


def test_a_dry_run_quotes_a_key_with_control_characters(node: Node, topic: str) -> None:
    line = '{"id":"a\\tb\\u001b[31m"}'
    printed = node.cli("produce", topic, "--key-field", "id", "--dry-run", stdin=line)
    assert printed == f'"a\\tb\\u001b[31m"\t{line}\n'


def test_an_error_anywhere_in_a_file_sends_nothing(node: Node, topic: str, tmp_path: Path) -> None:
    file = tmp_path / "orders.csv"
    file.write_bytes("Orders\r\n\r\nid;name;sum\r\n007;Zoë;1,5\r\nTotal;1,5\r\n".encode("utf-16"))
    words = ("produce", topic, "--file", file, "--input", "csv", "--key-column", "id")
    rejected = node.try_cli(*words)
    assert (rejected.returncode, "line 5" in rejected.stderr) == (1, True), rejected.stderr
    assert node.cli(*words, "--skip-lines", "5", "--dry-run") == '007\t{"id":"007","name":"Zoë","sum":"1,5"}\n'
    assert "unknown_topic" in node.try_cli("topic", "describe", topic).stderr
    node.cli(*words, "--skip-lines", "5")
    assert stored(node, topic) == ['007|{"id":"007","name":"Zoë","sum":"1,5"}']


def test_literal_csv_is_read_as_by_python(node: Node, tmp_path: Path) -> None:
    generator, file = random.Random(seed()), tmp_path / "any.csv"
    for _ in range(30):
        text = "a, b,\n" + "".join(generator.choices(',,,"" \n\n\r;a1é\ufeff\x1a', k=300))
        file.write_bytes(text.encode())
        printed = node.cli("produce", "t", "--file", file, "--input", "csv", "--literal", "--dry-run")
        expected = json.loads(json.dumps(list(csv.DictReader(io.StringIO(text, newline="")))))
        assert [json.loads(line) for line in printed.splitlines()] == expected


def test_an_error_in_a_pipe_reports_how_many_messages_were_sent(node: Node, topic: str) -> None:
    line = '{"id": 12345678901234567890123, "sum": 1.50}'
    result = node.try_cli("produce", topic, "--key-field", "id", stdin=f'{line}\n{{"id":\n')
    assert (result.returncode, "1 message acknowledged" in result.stderr) == (1, True), result.stderr
    assert stored(node, topic) == [f"12345678901234567890123|{line}"]


@pytest.mark.parametrize(
    ("option", "heading", "row"),
    [("--message-id-column", "sum,id\n", "5,{}\n"), ("--message-id-field", "", '{{"id": "{}"}}\n')],
)
def test_a_repeated_import_with_message_ids_stores_only_new_records(node: Node, topic: str, option: str, heading: str, row: str) -> None:
    node.create_topic(topic, 3, "--set", "dedup-window-ms=600000")

    def records(count: int) -> str:
        return heading + "".join(row.format(number) for number in range(count))

    assert "duplicate" not in node.cli("produce", topic, option, "id", stdin=records(20))
    assert "20 duplicates" in node.cli("produce", topic, option, "id", stdin=records(25))
    summary = json.loads(node.cli("--output", "json", "produce", topic, option, "id", stdin=records(30)))
    assert (summary["messages_acked"], summary["duplicates"], len(stored(node, topic))) == (30, 25, 30)
    assert node.try_cli("produce", topic, option, "id", stdin=heading + row.format("")).returncode == 1


@pytest.mark.parametrize(
    "words",
    [
        ("x", "--file", "f"),
        ("--input", "jsonl", "--key-column", "id"),
        ("--key-field", "id", "--key", "k"),
        ("--input", "csv", "--message-id-field", "id"),
        ("--message-id-column", "id", "--message-id-header", "id"),
        ("--encoding", "latin1"),
        ("--input", "csv", "--skip-lines", "3-1"),
        ("--input", "csv", "--separator", "ab"),
        ("--input", "jsonl", __file__),
        ("--input", "csv", "--skip-lines", "1", "2"),
        ("--header", "a=1", "b=2"),
        ("--tombstone", "true"),
    ],
)
def test_options_that_would_be_ignored_are_rejected(node: Node, topic: str, words: tuple[str, ...]) -> None:
    assert node.try_cli("produce", topic, *words).returncode == 1


def test_a_slow_pipe_is_sent_as_it_arrives_and_shows_progress(node: Node, topic: str) -> None:
    node.create_topic(topic)
    screen, terminal = pty.openpty()
    command = [str(CLI), "--server", str(node.data / "admin.sock"), "produce", topic, "--input", "csv"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stderr=terminal, env=ENVIRONMENT, bufsize=0) as producer:
        pipe = producer.stdin
        assert pipe
        pipe.write(b"id,note\n1,a\n")
        assert wait_for(lambda: stored(node, topic)) == ['|{"id":"1","note":"a"}']
        shown = bytearray()

        def shows_progress() -> bool:
            pipe.write(b"2," + b"x" * 70_000 + b"\n")
            if select.select([screen], [], [], 0)[0]:
                shown.extend(os.read(screen, 4096))
            return b"messages sent" in shown

        wait_for(shows_progress)
    os.close(screen)
    os.close(terminal)
    assert producer.returncode == 0


def test_a_json_value_as_the_payload_keeps_its_exact_text(node: Node, topic: str) -> None:
    values = ['{"n": 12345678901234567890123, "key": ["}\\"", null]}', "1.50", "true", "[" + "0," * 20_000 + "0]"]
    lines = [f'{{"payload" : {value} , "key":"k"}}' for value in [*values, '"text"']]
    path = f"/api/v3/topics/{topic}/messages?format="
    node.create_topic(topic)
    node.cli("produce", topic, "--input", "json", stdin="\n".join(lines))
    node.http("POST", path + "lines", "\n".join(lines).encode())
    node.http("POST", path + "json", f"[{','.join(lines)}]".encode())
    assert stored(node, topic) == [f"k|{value}" for value in [*values, "text"]] * 3
