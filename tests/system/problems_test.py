"""Who sees and mutes problems, and the problems of subscriptions, nodes and stores that need no long wait."""

import json
import os
import signal
import threading
from collections.abc import Callable
from pathlib import Path

import pytest

from compaction_settings_test import REJECTED, cli_error
from support.aging import DAY_S, HOUR_S, Clock
from support.backups import Store, back_up
from support.metadata_stores import redis_store
from support.nodes import Cluster, Node, basic_auth, run_program
from support.packages import CLI
from support.problems import PROBLEMS, await_cleared, await_problem, problem_gauge, with_code
from support.served_store import ServedStore, s3_error
from support.servers import Servers
from support.waiting import PATIENCE_S, wait_for

MUTES = f"{PROBLEMS}/mutes"


def create_dead_letter(node: Node, topic: str) -> None:
    node.cli("produce", topic, "poison")
    node.cli("consume", topic, "-s", "s", "--from", "earliest", "-n", "1", "--answer", "dead")


def fail_erasure(node: Node) -> Path:
    """Returns a directory that erasure has tried to delete as a file."""
    obstacle = node.data / "cut" / "obstacle"
    obstacle.mkdir(parents=True)
    assert node.try_cli("cluster", "erase", "--node", str(node.id)).returncode != 0
    return obstacle


def await_check(node: Node, status: int, *options: str) -> None:
    wait_for(lambda: node.try_cli("problems", "--check", *options).returncode == status, f"the exit status {status}")


def test_a_mute_is_audited_survives_a_restart_and_expires(servers: Servers, tmp_path: Path) -> None:
    audit, code = tmp_path / "audit.log", "dead_letters"
    node = servers.new_node("--audit-log", audit)
    clock = Clock(tmp_path / "clock", node)
    node.start()
    create_dead_letter(node, "muted")
    problem = await_problem(node, code, muted_until=None)["id"]
    await_check(node, REJECTED, "--topic", "muted")
    await_check(node, 0, "--errors")
    node.cli("problems", "mute", problem, "--for", "1h")
    wait_for(lambda: any("problem mute" in line and problem in line for line in audit.read_text().splitlines()), "the audit log")
    node.restart()
    create_dead_letter(node, "other")
    await_problem(node, code, topic="andyx://default/default/default/other", muted_until=None)
    assert await_problem(node, code, id=problem)["muted_until"]
    await_check(node, 0, "--topic", "muted")

    clock.set_ahead(2 * HOUR_S)
    await_problem(node, code, id=problem, muted_until=None)
    node.cli("dead", "redrive", "muted")
    node.cli("dead", "discard", "other", "0:0")
    await_cleared(node, code)


def test_a_failed_erasure_is_listed_and_muted_on_another_node(start_cluster: Callable[..., Cluster]) -> None:
    (first, second), code = start_cluster(size=2), "erasure_failed"
    first.http("POST", MUTES, {"problem": code, "duration_ms": 3_600_000})
    obstacle = fail_erasure(second)
    wait_for(lambda: await_problem(second, code)["muted_until"], "the mute of a future problem")
    assert problem_gauge(second, code) == 0
    assert [each["problem"] for each in second.cli_json("problems")["mutes"]] == [code]
    second.cli("problems", "unmute", code)
    problem = await_problem(first, code, nodes=[2], muted_until=None)["id"]
    wait_for(lambda: problem_gauge(second, code) == 1, "the gauge")
    second.http("POST", MUTES, {"problem": problem, "duration_ms": 3_600_000})
    wait_for(lambda: await_problem(first, code)["muted_until"], "the mute")
    assert first.http("POST", MUTES, {"problem": problem, "duration_ms": 0})["mutes"] == []

    obstacle.rmdir()
    first.cli("cluster", "erase")
    await_cleared(first, code)


def test_bad_mutes_are_rejected(node: Node) -> None:
    for command in (
        "mute no_such_code --for 1h",
        "mute node_offline:9 --for 1h",
        "unmute no_consumer",
        "accept no_consumer",
        "accept messages_lost",
    ):
        assert cli_error(node, "problems", *command.split()) == "bad_argument", command
    for command in (
        "mute no_consumer",
        "mute no_consumer --for 0s",
        "mute no_consumer --for 91d",
        "mute no_consumer --for 1h --topic t",
    ):
        assert node.try_cli("problems", *command.split()).returncode == 1, command
    assert cli_error(node, "problems", "--topic", "missing") == "unknown_topic"
    for body in (
        {"duration_ms": 1_000},
        {"problem": "no_consumer"},
        {"problem": "no_consumer", "duration_ms": -1},
        {"problem": "no_consumer", "duration_ms": 91 * 86_400_000},
        {"problem": "no_consumer", "duration_ms": 2**63 - 1},
        {"problem": "no_consumer", "duration_ms": 1_000, "unknown": 1},
        {"problem": "messages_lost", "duration_ms": 1_000, "accept": True},
    ):
        assert node.http_error("POST", MUTES, body).status == 400, body
    assert node.http("GET", PROBLEMS)["mutes"] == []


def test_a_tenant_sees_and_mutes_only_its_own_problems(start_node: Callable[..., Node], tmp_path: Path) -> None:
    node = start_node("--require-auth")

    def sign_in(user: str, *grant: str) -> dict[str, str]:
        node.cli("user", "create", user, *grant, stdin="a long password\n")
        return basic_auth(user, "a long password")

    for tenant in "shop", "bank":
        create_dead_letter(node, f"{tenant}/p/c/t")
    fail_erasure(node)
    shop, monitor = sign_in("alice", "--admin", "shop"), sign_in("watcher", "--monitor", "*")
    await_problem(node, "erasure_failed", monitor)
    own = await_problem(node, "dead_letters", shop, topic="andyx://shop/p/c/t")
    foreign = await_problem(node, "dead_letters", monitor, topic="andyx://bank/p/c/t")
    node.cli("problems", "mute", foreign["id"], "--for", "1h")
    for query in "", "?topic=andyx://bank/p/c/t", "?topic=andyx://bank/p/c/missing":
        seen = node.http("GET", PROBLEMS + query, headers=shop)
        assert ("bank" in json.dumps(seen), with_code(seen, "erasure_failed")) == (False, []), query
    mute = {"problem": own["id"], "duration_ms": 3_600_000}
    reader = sign_in("bob", "--consume", "shop")
    assert [node.http_error("POST", MUTES, mute, user).status for user in (reader, monitor, None)] == [403, 403, 401]
    for other in foreign["id"], "dead_letters", "erasure_failed:1", "limit_nearly_reached:shop:1", "dead_letters:andyx://?/p/c/t":
        for duration_ms in 0, 1_000:
            assert node.http_error("POST", MUTES, {"problem": other, "duration_ms": duration_ms}, shop).status == 403, other
    node.http("POST", MUTES, mute, headers=shop)
    assert await_problem(node, "dead_letters", monitor, id=own["id"])["muted_until"]
    password = tmp_path / "password"
    password.write_text("a long password\n")
    check = (CLI, "--server", node.native, "--user", "alice", "--password-file", password, "problems", "--check", "--topic")
    for typo, code in ("shop/p/c/typo", "unknown_topic"), ("shap/p/c/t", "unauthorized"):
        checked = run_program(*check, typo)
        assert (checked.returncode != 0, code in checked.stderr) == (True, True), typo
    unmuted = run_program(CLI, "--server", node.native, "--user", "alice", "--password-file", password, "problems", "unmute", own["id"])
    assert unmuted.returncode == 0, unmuted.stderr
    await_problem(node, "dead_letters", monitor, id=own["id"], muted_until=None)
    assert node.http_error("GET", PROBLEMS).status == 401


def test_the_support_bundle_has_the_problems(node: Node, tmp_path: Path) -> None:
    fail_erasure(node)
    problem = await_problem(node, "erasure_failed")
    node.cli("support", "bundle", tmp_path / "bundle.json")
    assert problem in json.loads((tmp_path / "bundle.json").read_text())["problems"]["problems"]


def test_the_problem_of_a_lagging_subscription_follows_its_cause(servers: Servers, tmp_path: Path) -> None:
    node = servers.new_node("--history-interval-ms", "200")
    clock = Clock(tmp_path / "clock", node)
    node.start()
    node.cli("produce", "t", "old")
    node.cli("subscription", "create", "t", "s", "--from", "earliest")
    node.cli("subscription", "pause", "t", "s")
    clock.set_ahead(HOUR_S)
    await_problem(node, "subscription_blocked", subscription="s")
    node.cli("subscription", "resume", "t", "s")
    await_problem(node, "no_consumer", subscription="s")

    def is_falling_behind() -> bool:
        node.http("POST", "/api/v3/topics/t/messages", b"new")
        return bool(with_code(node.http("GET", PROBLEMS), "falling_behind"))

    with node.client() as client, client.subscribe("t", "s") as consumer:
        old = consumer.receive(int(PATIENCE_S * 1_000))
        wait_for(is_falling_behind, "the problem of a slow consumer")
        await_cleared(node, "subscription_blocked", "no_consumer")
        consumer.acknowledge(old)
        await_cleared(node, "falling_behind")


@pytest.mark.failover
def test_a_single_voter_and_a_silent_node_are_problems(new_cluster: Callable[..., Cluster]) -> None:
    cluster = new_cluster("--failure-timeout-ms", "30000")
    first, second, _ = cluster
    first.start()
    second.start()
    await_problem(first, "single_voter")
    cluster.start()
    await_cleared(first, "single_voter", "voters_joining")
    os.kill(second.pid, signal.SIGSTOP)
    try:
        await_problem(first, "node_silent", nodes=[2])
    finally:
        os.kill(second.pid, signal.SIGCONT)
    await_cleared(first, "node_silent")


def test_a_metadata_store_that_is_offline_is_a_problem(start_node: Callable[..., Node], tmp_path: Path) -> None:
    with redis_store(tmp_path) as (redis, url):
        node = start_node("--metadata-store", url)
        redis.kill()
        await_problem(node, "metadata_store_failing", nodes=[1], severity="error")
        await_problem(node, "no_controller")
        redis.start()
        await_cleared(node, "metadata_store_failing", "no_controller")
        node.create_topic("t")


def test_an_unfinished_first_backup_and_an_overdue_verification_are_problems(servers: Servers, tmp_path: Path) -> None:
    may_upload = threading.Event()

    def delay_manifests(method: str, key: str) -> None:
        if method == "PUT" and "backups/" in key:
            may_upload.wait(PATIENCE_S)

    with ServedStore(Store(tmp_path)) as s3:
        s3.rule = delay_manifests
        node = servers.new_node(*s3.options, "--backup-verify-interval-ms", "1h")
        clock = Clock(tmp_path / "clock", node)
        node.start()
        await_problem(node, "backup_state_unknown")
        may_upload.set()
        back_up(node)
        await_cleared(node, "backup_state_unknown")

        node.cli("backup", "verify")
        s3.rule = lambda *_: s3_error(403, "AccessDenied")
        assert node.try_cli("backup", "verify").returncode != 0
        clock.set_ahead(DAY_S)
        await_problem(node, "verification_stalled")
        s3.rule = lambda *_: None
        node.cli("backup", "verify")
        await_cleared(node, "verification_stalled")
