"""What the server ignores, forgets or leaves open is a problem, which ends with its remedy."""

import subprocess
import time
from pathlib import Path

import pytest
from confluent_kafka import Producer

from support.aging import DAY_S, HOUR_S, Clock
from support.backups import Store, back_up, restore
from support.nodes import ENVIRONMENT, Node
from support.packages import CLI, SERVER
from support.problems import PROBLEMS, await_cleared, await_problem, problem_gauge, with_code
from support.servers import Servers
from support.waiting import PATIENCE_S, wait_for

INVALID_TIME, RETENTION_LOSS = "invalid_message_time", "retention_loss"


def send_record(node: Node, topic: str, headers: dict[str, str]) -> None:
    producer = Producer({"bootstrap.servers": node.kafka})
    producer.produce(topic, b"job", headers=dict(headers))
    assert producer.flush(PATIENCE_S) == 0


def import_ids(node: Node, first: int, count: int) -> None:
    lines = "".join(f'{{"payload":"x","headers":{{"id":"{number}"}}}}\n' for number in range(first, first + count))
    node.cli("produce", "orders", "--input", "json", "--message-id-header", "id", stdin=lines)


def test_invalid_times_are_a_problem_of_their_topic_for_an_hour(servers: Servers, tmp_path: Path) -> None:
    node = servers.new_node()
    clock = Clock(tmp_path / "clock", node)
    node.start()
    soon_s = int(time.time()) + 3600
    cases = {
        "seconds": ("andyx-expires", str(soon_s), "no subscription delivers"),
        "microseconds": ("andyx-expires", f"{soon_s}000000", "never expires"),
        "fraction": ("andyx-expires", f"{soon_s}000.5", "is ignored"),
        "duration": ("andyx-deliver-at", "5000", "is not delayed"),
    }
    for topic in ("valid", "native", *cases):
        node.create_topic(topic)
    send_record(node, "valid", {"andyx-expires": f"{soon_s}000", "andyx-deliver-at": "0"})
    node.cli("produce", "valid", "job", "--ttl", "1h")
    for topic, (header, value, _) in cases.items():
        send_record(node, topic, {header: value})
    node.cli("produce", "native", "--header", f"andyx-expires={soon_s}", stdin="one\ntwo\n")

    found = {each["topic"].rpartition("/")[2]: each for each in with_code(node.http("GET", PROBLEMS), INVALID_TIME)}
    assert found.keys() == {"native", *cases}
    assert "2 headers" in found["native"]["summary"]
    for topic, (header, _, consequence) in cases.items():
        assert header in found[topic]["summary"]
        assert consequence in found[topic]["summary"]
    clock.set_ahead(HOUR_S + 60)
    await_cleared(node, INVALID_TIME)


def test_memory_limits_the_ids_and_an_early_eviction_is_a_problem(servers: Servers) -> None:
    code = "message_ids_forgotten"
    node = servers.new_node("--memory-limit", "256MB")
    node.start()
    node.create_topic("orders", 1, "--set", "dedup-window-ms=600000")
    import_ids(node, 0, 600_000)
    node.stop()
    node.start()
    import_ids(node, 0, 100)
    assert node.partitions("orders")[0]["committed_offset"] == 600_000
    assert not with_code(node.http("GET", PROBLEMS), code)

    import_ids(node, 600_000, 30_000)
    assert "5712 message ids of topic" in await_problem(node, code)["summary"]
    node.cli("topic", "settings", "orders", "--set", "dedup-window-ms=1")
    await_cleared(node, code)


def in_own_network(script: str, directory: Path) -> None:
    """Runs a script in which `problems NAME OPTION...` writes the problems of a new server to a file."""
    if subprocess.run(["unshare", "-rn", "ip", "link", "set", "lo", "up"], check=False).returncode != 0:
        pytest.skip("network namespaces are not available")
    prelude = """
        set -e; ip link set lo up; cli=$1; trap 'kill $(jobs -p) 2>/dev/null || true; wait' EXIT
        start() { "$0" --dev "${@:2}" >"$1.log" 2>&1 & until grep -qs "ready on" "$1.log"; do sleep 0.05; kill -0 $!; done; }
        problems() { start "$@"; "$cli" problems >"$1"; kill $!; wait $!; }
    """
    command = ["unshare", "-rn", "bash", "-c", prelude + script, str(SERVER), str(CLI)]
    subprocess.run(command, cwd=directory, env=ENVIRONMENT, check=True, timeout=PATIENCE_S)


def test_a_taken_kafka_port_is_a_problem_until_another_is_chosen(tmp_path: Path) -> None:
    script = """
        start occupant --listen 127.0.0.1:9092
        problems taken; problems moved --kafka-listen 127.0.0.1:9093; problems off --kafka-listen off
    """
    in_own_network(script, tmp_path)
    reported = [name for name in ("taken", "moved", "off") if "kafka_port_taken" in (tmp_path / name).read_text()]
    assert reported == ["taken"]


def test_a_reachable_port_that_bypasses_authentication_is_a_problem(tmp_path: Path) -> None:
    script = """
        kafka=(--kafka-listen OUTSIDE=127.0.0.1:9092 --kafka-require-auth OUTSIDE)
        problems native "${kafka[@]}" --listen 0.0.0.0:6540
        problems http "${kafka[@]}" --http-listen 0.0.0.0:8540
        problems private "${kafka[@]}"
        problems unsecured --listen 0.0.0.0:6540
    """
    in_own_network(script, tmp_path)
    names = ("native", "http", "private", "unsecured")
    assert [name for name in names if "authentication_bypassed" in (tmp_path / name).read_text()] == ["native", "http"]


def delete_by_retention(node: Node, topic: str) -> None:
    node.cli("produce", topic, "unread")
    wait_for(lambda: all(each["start_offset"] == each["committed_offset"] for each in node.partitions(topic)), "the deletion")


def test_a_loss_through_retention_survives_a_restart_until_it_is_accepted(servers: Servers, tmp_path: Path) -> None:
    node = servers.new_node()
    clock = Clock(tmp_path / "clock", node)
    node.start()
    node.create_topic("payments", 1)
    node.cli("retention", "set", "payments", "--retention", "1s", "--yes")
    node.cli("subscription", "create", "payments", "ledger")
    delete_by_retention(node, "payments")
    loss = await_problem(node, RETENTION_LOSS, topic="andyx://default/default/default/payments")
    assert " 1 unacknowledged" in loss["summary"]
    assert "ledger" in loss["summary"]
    assert problem_gauge(node, RETENTION_LOSS) == 1
    assert "alias=" not in node.http("GET", "/metrics")
    node.stop()
    node.start()
    await_problem(node, RETENTION_LOSS, id=loss["id"], summary=loss["summary"])

    node.cli("problems", "accept", loss["id"])
    await_cleared(node, RETENTION_LOSS)
    delete_by_retention(node, "payments")
    await_problem(node, RETENTION_LOSS, id=loss["id"], summary=loss["summary"])
    clock.set_ahead(DAY_S + 60)
    await_cleared(node, RETENTION_LOSS)
    delete_by_retention(node, "payments")
    await_problem(node, RETENTION_LOSS, id=loss["id"], summary=loss["summary"])


def test_a_loss_through_retention_survives_a_restore(servers: Servers, tmp_path: Path) -> None:
    store = Store(tmp_path)
    node = servers.start_node(*store.options)
    node.create_topic("payments", 1)
    node.cli("retention", "set", "payments", "--retention", "1s", "--yes")
    node.cli("subscription", "create", "payments", "ledger")
    delete_by_retention(node, "payments")
    loss = await_problem(node, RETENTION_LOSS)
    back_up(node)
    restore(node, *store.options, "--take-over")
    await_problem(node, RETENTION_LOSS, id=loss["id"], summary=loss["summary"])
    node.cli("problems", "accept", loss["id"])
    await_cleared(node, RETENTION_LOSS)


def test_a_deleted_delayed_message_is_a_loss_without_subscriptions(servers: Servers) -> None:
    node = servers.new_node()
    node.start()
    node.create_topic("reminders", 1)
    node.cli("produce", "reminders", "--deliver-at", "1h", stdin="first\nsecond\n")
    node.cli("retention", "set", "reminders", "--retention", "1s", "--yes")
    assert " 2 unacknowledged" in await_problem(node, RETENTION_LOSS, topic="andyx://default/default/default/reminders")["summary"]


def test_a_node_without_a_join_list_has_no_other_members(tmp_path: Path) -> None:
    script = """
        ip address add 192.0.2.1/32 dev lo
        options() { echo --node-id "$1" --data-dir "data$1" --listen "192.0.2.1:700$1" --http-listen off --kafka-listen off; }
        launch() { rm -f "$1.log"; "$0" $(options "$1") "${@:2}" >"$1.log" 2>&1 & }
        logs() { until grep -qs "$2" "$1.log"; do sleep 0.05; done; }
        launch 1; first=$!
        logs 1 "ready on"
        launch 2 --join 192.0.2.1:7001
        logs 2 "accepts no other member"
        kill $first; wait $first
        launch 1 --join 192.0.2.1:7001,192.0.2.1:7002; first=$!
        logs 2 "ready on"
        until [ -s data1/nodes ]; do sleep 0.05; done
        "$0" check-change $(options 1) >checked 2>&1 || true
        kill $first; wait $first
        if "$0" $(options 1) >refused 2>&1; then exit 1; fi
    """
    in_own_network(script, tmp_path)
    assert "join_required" in (tmp_path / "checked").read_text()
    assert "--join 192.0.2.1:7001,192.0.2.1:7002" in (tmp_path / "refused").read_text()


def test_added_partitions_are_a_problem_for_one_deduplication_window(servers: Servers, tmp_path: Path) -> None:
    node = servers.new_node()
    clock = Clock(tmp_path / "clock", node)
    node.start()
    node.create_topic("plain", 2)
    node.create_topic("orders", 2, "--set", "dedup-window-ms=600000")
    for topic in "plain", "orders":
        node.cli("topic", "alter", topic, "--partitions", "3")
    (found,) = with_code(node.http("GET", PROBLEMS), "message_ids_moved")
    assert found["topic"].endswith("/orders")
    clock.set_ahead(601)
    await_cleared(node, "message_ids_moved")


def test_the_command_line_warns_of_a_message_without_its_id_header(node: Node, topic: str) -> None:
    result = node.try_cli("produce", topic, "--input", "csv", "--message-id-header", "id", stdin="id,sum\n1,5\n2,7\n")
    assert (result.returncode, result.stderr.count("has no header id")) == (0, 1)
