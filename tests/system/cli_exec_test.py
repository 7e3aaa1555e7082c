"""Running a command for each message with andyx-cli consume --exec."""

import json
import os
import signal
import subprocess
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path

import pytest

from support.nodes import ENVIRONMENT, Node
from support.packages import CLI
from support.waiting import PATIENCE_S, wait_for

StartWorker = Callable[..., subprocess.Popen[str]]
WAIT_FOR_GO = "touch started; until [ -e go ]; do sleep 0.05; done"


@pytest.fixture
def start_worker(node: Node, topic: str, tmp_path: Path) -> Iterator[StartWorker]:
    """Starts consumers in tmp_path, each in its own process group as in an interactive shell."""
    workers: list[subprocess.Popen[str]] = []

    def start(script: str, *options: str, **variables: str) -> subprocess.Popen[str]:
        words = ["consume", topic, "-s", "work", "--from", "earliest", "--exec", script, *options]
        worker = subprocess.Popen(
            [CLI.resolve(), "--server", node.data / "admin.sock", *words],
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
            cwd=tmp_path,
            env=ENVIRONMENT | variables,
            start_new_session=True,
        )
        workers.append(worker)
        return worker

    yield start
    for worker in workers:
        if worker.poll() is None:
            with suppress(ProcessLookupError):
                os.killpg(worker.pid, signal.SIGKILL)
        worker.communicate()


def finish(worker: subprocess.Popen[str]) -> tuple[int, str]:
    output, errors = worker.communicate(timeout=PATIENCE_S)
    print(errors)
    return worker.returncode, output


def lag(node: Node, topic: str) -> int:
    return int(node.cli_json("subscription", "describe", topic, "work")["lag_messages"])


def test_the_command_gets_the_message_as_data(node: Node, topic: str, start_worker: StartWorker) -> None:
    message = {"key": "$(echo run) 'k'", "payload": "`echo run`", "headers": {"trace-id": "7", "raw": "a\0"}}
    node.cli("produce", topic, "--input", "json", stdin=json.dumps(message) + '\n{"payload":"next"}')
    names = ("KEY", "OFFSET", "HEADER_TRACE_ID", "HEADER_RAW_BASE64")
    script = "cat; printf '|%s' " + " ".join(f'"$ANDYX_MESSAGE_{name}"' for name in names) + "; echo"
    worker = start_worker(script, "--count", "2", ANDYX_MESSAGE_KEY="inherited")
    assert finish(worker) == (0, "`echo run`|$(echo run) 'k'|0|7|YQA=\nnext||1||\n")
    assert lag(node, topic) == 0


def test_the_command_does_not_inherit_the_password(node: Node, topic: str, start_worker: StartWorker) -> None:
    node.cli("produce", topic, "x")
    worker = start_worker('echo "$ANDYX_PASSWORD|$OTHER"', "--count", "1", ANDYX_PASSWORD="secret", OTHER="kept")
    assert finish(worker) == (0, "|kept\n")


def test_a_failed_message_is_retried_after_a_pause_and_in_order(
    node: Node, topic: str, start_worker: StartWorker
) -> None:
    node.cli("produce", topic, stdin="a\nb\n")
    script = 'echo "$(cat) $(date +%s.%N)"; [ -e failed ] || { touch failed; exit 3; }'
    status, output = finish(start_worker(script, "--count", "3"))
    payloads, times = zip(*(line.split() for line in output.splitlines()), strict=True)
    assert (status, payloads, lag(node, topic)) == (0, ("a", "a", "b"), 0)
    assert float(times[1]) - float(times[0]) > 0.9


@pytest.mark.basic
def test_a_message_that_keeps_failing_becomes_a_dead_letter(node: Node, topic: str, start_worker: StartWorker) -> None:
    node.cli("produce", topic, "poison")
    assert finish(start_worker("kill -9 $$", "--count", "2", "--max-deliveries", "2", "--delay", "10ms")) == (5, "")
    wait_for(lambda: node.try_cli("read", f"{topic}.dead").stdout == "poison\n")


def test_a_command_that_cannot_start_stops_the_consumer(node: Node, topic: str, start_worker: StartWorker) -> None:
    node.cli("produce", topic, "job")
    for script in ("./missing", "/dev/null", "if then", " "):
        assert finish(start_worker(script, "--max-deliveries", "1")) == (1, "")
    status, output = finish(start_worker("cat", "--count", "1", "--print", "json"))
    assert (status, json.loads(output)["payload"]) == (0, "job")


@pytest.mark.parametrize("kind", ["unique", "shared", "queue"])
def test_a_long_command_that_ignores_its_input_times_nothing_out(
    node: Node, topic: str, start_worker: StartWorker, kind: str
) -> None:
    node.cli("produce", topic, stdin="x" * 500_000 + "\nwaiting\n")
    script = "echo $ANDYX_MESSAGE_OFFSET; [ $ANDYX_MESSAGE_OFFSET = 1 ] || sleep 2.5"
    options = ("--type", kind, "--mode", "nonresilient", "--ack-timeout", "1s", "--max-deliveries", "1")
    assert finish(start_worker(script, *options, "--count", "2")) == (0, "0\n1\n")
    described = node.cli_json("subscription", "describe", topic, "work")
    assert (described["lag_messages"], described["partitions"][0]["dead_lettered"]) == (0, 0)


def test_a_busy_worker_leaves_the_other_jobs_to_others(
    node: Node, topic: str, start_worker: StartWorker, tmp_path: Path
) -> None:
    node.cli("produce", topic, "--count", "5", "--template", "%i")
    busy = start_worker(WAIT_FOR_GO, "--type", "queue")
    wait_for((tmp_path / "started").exists)
    status, output = finish(start_worker("cat", "--count", "4"))
    assert (status, sorted(output)) == (0, ["2", "3", "4", "5"])
    # SIGTERM reaches only andyx-cli, which lets the command finish.
    busy.terminate()
    assert busy.stderr
    assert any("waiting for the command" in line for line in busy.stderr)
    (tmp_path / "go").touch()
    assert (busy.wait(PATIENCE_S), lag(node, topic)) == (0, 0)


def test_ctrl_c_returns_the_message_without_counting_a_failure(
    node: Node, topic: str, start_worker: StartWorker, tmp_path: Path
) -> None:
    node.cli("produce", topic, "job")
    worker = start_worker(WAIT_FOR_GO, "--max-deliveries", "1")
    wait_for((tmp_path / "started").exists)
    os.killpg(worker.pid, signal.SIGINT)
    assert finish(worker) == (0, "")
    assert finish(start_worker("cat", "--count", "1")) == (0, "job")


def test_concurrency_runs_several_commands_but_no_more_than_count(
    node: Node, topic: str, start_worker: StartWorker, tmp_path: Path
) -> None:
    node.cli("produce", topic, "--count", "5", "--template", "%i")
    script = "touch job-$ANDYX_MESSAGE_OFFSET; until [ $(ls | grep -c job-) -ge 3 ]; do sleep 0.05; done"
    assert finish(start_worker(script, "--type", "queue", "--concurrency", "4", "--count", "3")) == (0, "")
    assert (len(list(tmp_path.glob("job-*"))), lag(node, topic)) == (3, 2)


def test_concurrent_commands_keep_the_order_of_a_key(node: Node, topic: str, start_worker: StartWorker) -> None:
    node.cli("produce", topic, "--key", "k", stdin="a\nb\nc\n")
    script = "mkdir busy && cat && sleep 0.1 && rmdir busy"
    options = ("--type", "queue", "--key-ordered", "--concurrency", "3", "--count", "3")
    assert finish(start_worker(script, *options)) == (0, "abc")


def test_the_command_of_a_cancelled_job_gets_sigterm(
    node: Node, topic: str, start_worker: StartWorker, tmp_path: Path
) -> None:
    node.cli("produce", topic, "job")
    worker = start_worker(f"trap 'echo terminated; exit 1' TERM; {WAIT_FOR_GO}", "--type", "queue", "--count", "1")
    wait_for((tmp_path / "started").exists)
    node.cli("subscription", "reset", topic, "work", "--to", "earliest", "--yes")
    assert finish(worker) == (0, "terminated\n")


def test_ctrl_c_returns_all_jobs_of_a_queue_without_counting_failures(
    node: Node, topic: str, start_worker: StartWorker, tmp_path: Path
) -> None:
    node.cli("produce", topic, stdin="x\nx\n")
    script = "touch job-$ANDYX_MESSAGE_OFFSET; exec sleep 600"
    worker = start_worker(script, "--type", "queue", "--concurrency", "2", "--max-deliveries", "1")
    wait_for(lambda: len(list(tmp_path.glob("job-*"))) == 2)
    os.killpg(worker.pid, signal.SIGINT)
    assert finish(worker) == (0, "")
    assert finish(start_worker("cat", "--count", "2")) == (0, "xx")


def test_a_worker_of_a_queue_has_the_same_exit_statuses(node: Node, topic: str, start_worker: StartWorker) -> None:
    node.cli("produce", topic, "job")
    assert finish(start_worker("./missing", "--type", "queue", "--max-deliveries", "1")) == (1, "")
    assert finish(start_worker("false", "--count", "1", "--delay", "1ms")) == (5, "")
    assert finish(start_worker("sleep 1.5; cat", "--idle-exit", "1s")) == (0, "job")
    assert finish(start_worker("cat", "--count", "1", "--idle-exit", "100ms")) == (4, "")
