"""Text that users choose cannot control a terminal or forge a line, and pipes still get exact payloads."""

import contextlib
import json
import os
import pty
import subprocess
import tty
from collections.abc import Callable
from pathlib import Path

import pytest
from kafka.protocol.metadata import MetadataRequest

from support.nodes import ENVIRONMENT, Node
from support.packages import CLI
from support.waiting import PATIENCE_S, wait_for

TEXT = "é\x1b[2J\x7f\x9b\u202e"
ESCAPED = r"é\u001b[2J\u007f\u009b\u202e"


def on_terminal(node: Node, *words: str) -> str:
    reader, writer = pty.openpty()
    tty.setraw(writer)
    with os.fdopen(writer) as terminal:
        command = [str(CLI), "--server", node.native, *words]
        subprocess.run(command, stdout=terminal, env=ENVIRONMENT, timeout=PATIENCE_S, check=True)
    output = b""
    with os.fdopen(reader, "rb", 0) as screen, contextlib.suppress(OSError):  # EIO marks the end
        while piece := screen.read(4096):
            output += piece
    return output.decode()


def test_tables_json_and_errors_are_escaped(start_node: Callable[..., Node]) -> None:
    node, text = start_node(), f"{TEXT}\nx"
    node.cli("tenant", "create", "shop", "--description", text)
    node.cli("user", "create", "u", "--certificate", "--description", text)
    node.cli("token", "create", "shop", "--consume", "--description", text)
    node.cli("produce", "t", text, "--key", text)
    node.cli("consume", "t", "-s", "s", "--from", "earliest", "--count", "1", "--answer", "dead", "--reason", text)
    wait_for(lambda: node.cli("dead", "list", "t"), "the dead letter")
    for command in ("tenant list", "tenant describe shop", "user list", "token list", "dead list t"):
        for options in (["--wide"], ["--output", "json"]):
            output = node.cli(*options, *command.split())
            assert rf"{ESCAPED}\nx" in output
            assert "".join(output.split()).isprintable()
    assert node.cli_json("tenant", "describe", "shop")["description"] == text
    assert rf"{ESCAPED}\nx" in node.try_cli("user", "delete", text).stderr


def test_messages_are_escaped_only_on_a_terminal(node: Node, topic: str, tmp_path: Path) -> None:
    text = f"{TEXT}\n\tx"
    node.cli("produce", topic, text)
    assert node.cli("read", topic) == f"{text}\n"
    assert node.cli("read", topic, "--format", "%s") == text
    assert on_terminal(node, "read", topic) == f"{ESCAPED}\n\tx\n"
    assert on_terminal(node, "read", topic, "--format", "\x1b[1m%s") == f"\x1b[1m{ESCAPED}\n\tx"
    assert json.loads(on_terminal(node, "read", topic, "--print", "json"))["payload"] == text
    consume = ["consume", topic, "--from", "earliest", "--count", "1", "-s"]
    assert node.cli(*consume, "piped") == f"{text}\n"
    assert on_terminal(node, *consume, "shown") == f"{ESCAPED}\n\tx\n"
    on_terminal(node, *consume, "executed", "--format", "%s", "--exec", f"cat > {tmp_path}/input")
    assert (tmp_path / "input").read_text() == text


@pytest.mark.parametrize("log_format", ["text", "json"])
def test_logs_are_escaped(start_node: Callable[..., Node], tmp_path: Path, log_format: str) -> None:
    audit = tmp_path / "audit.log"
    node = start_node("--require-auth", "--log-format", log_format, "--audit-log", audit)
    with node.connect(TEXT) as connection:
        connection.send(MetadataRequest(topics=[]), 12)
        assert connection.is_closed_by_server()
    node.try_cli("user", "create", TEXT, "--certificate")
    wait_for(lambda: "connection rejected" in node.log() and "user create" in audit.read_text(), "the log lines")
    assert f'"{ESCAPED}"' in node.log()
    assert f'"{ESCAPED}"' in audit.read_text()
