"""What a change would delete is shown before it is made."""

from config_file_test import apply, error_lines
from default_retention_test import question
from support.backups import read
from support.nodes import Node
from support.waiting import wait_for


def test_every_tool_shows_the_same_loss(node: Node, topic: str) -> None:
    path = f"{topic}/p/c/t"
    node.cli("produce", path, stdin="a\nb\n")
    node.cli("subscription", "create", path, "s", "--from", "earliest")
    before, table = node.cli("export", topic), f'topic."{path}"'
    for route, body, command, text in (
        ("retentions", {"hard_ms": 1}, f"topic alter {path} --retention 1ms", f'[{table}]\nretention = "1ms"'),
        (
            "settings",
            {"cleanup-policy": "compact"},
            f"tenant settings {topic} --set cleanup-policy=compact",
            f'[{table}]\ncleanup-policy = "compact"',
        ),
        (
            "subscriptions/s",
            {"max_age_ms": 1},
            f"subscription alter {path} s --max-age 1ms",
            f'[{table}.subscription.s]\nmax-age = "1ms"',
        ),
    ):
        (loss,) = node.http("POST", f"/api/v3/topics/{path}/{route}/preview", body)["losses"]
        assert (loss["path"], " 2 " in loss["detail"]) == (path, True)
        assert loss["detail"] in question(node, *command.split())
        refused = apply(node, text, "--refuse-loss")
        assert (refused.returncode, loss["detail"] in refused.stderr) == (3, True), refused.stderr
    assert node.cli("export", topic) == before
    assert apply(node, f'[{table}]\nretention = "7d"', "--refuse-loss").returncode == 0
    applied = apply(node, f'[{table}]\nretention = "1ms"')
    assert (applied.returncode, "2 messages" in applied.stderr) == (0, True)
    wait_for(lambda: read(node, path) == [], "retention")


def test_the_changes_of_a_file_are_judged_together(node: Node, topic: str) -> None:
    path = f"{topic}/p/c/t"
    node.cli("produce", path, "kept")
    text = f'scope = "{topic}"\n[tenant.{topic}]\nretention = "1ms"\n[topic."{path}"]\n'
    assert apply(node, text + 'retention = "7d"', "--refuse-loss").returncode == 0
    assert apply(node, text, "--prune", "--refuse-loss").returncode == 3
    assert apply(node, text.replace("1ms", "1d"), "--prune", "--refuse-loss").returncode == 0
    assert read(node, path) == ["kept"]


def test_a_file_shortens_a_protected_retention_only_if_it_ends_the_protection(node: Node, topic: str) -> None:
    path = f"{topic}/p/c/t"
    node.cli("produce", path, "kept")
    table = f'scope = "{topic}"\n[topic."{path}"]\n'
    node.cli("apply", "-", stdin=f'{table}protected = true\n[tenant.{topic}]\nretention = "7d"')
    for options in ([], ["--prune"]):
        rejected = apply(node, table + 'retention = "1ms"', *options)
        assert (rejected.returncode, error_lines(rejected)) == (3, [2])
    kept = apply(node, f'[tenant.{topic}]\nretention = "1ms"', "--refuse-loss")
    assert (kept.returncode, path in kept.stderr) == (0, True), kept.stderr
    assert node.cli_json("export", path)["topic"][path]["retention"] == "7d"
    node.cli("retention", "set", topic, "--retention", "30d")
    assert "retention" not in node.cli_json("export", path)["topic"][path]
    node.cli("retention", "set", path, "--retention", "30d")
    uncovered = apply(node, f'{table}protected = true\n[tenant.{topic}]\nretention = "1d"', "--prune")
    assert error_lines(uncovered) == [2]
    node.cli("apply", "-", stdin=table + 'protected = false\nretention = "1d"')


def test_an_indexed_topic_gets_another_partitioner_after_a_confirmation(node: Node, topic: str) -> None:
    assert "partitioner=murmur2" in node.try_cli("topic", "create", topic, "--partitions", "2", "--set", "key-index=true").stderr
    node.cli("key", "put", topic, "k", "v")
    command = ("topic", "settings", topic, "--set", "partitioner=crc32")
    assert "key index" in question(node, *command)
    assert "crc32" in node.cli(*command)
