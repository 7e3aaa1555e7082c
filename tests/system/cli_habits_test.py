"""Profiles, whoami, default namespaces and the options of topic create in andyx-cli."""

import json
import subprocess
from pathlib import Path
from typing import Any

import pytest

from support.nodes import Node, run_program
from support.packages import CLI
from support.servers import Servers


class Shell:
    """Runs andyx-cli with profiles that belong to one test."""

    def __init__(self, home: Path) -> None:
        self.environment = {"XDG_CONFIG_HOME": str(home)}

    def run(self, line: str, stdin: str = "", **variables: str) -> subprocess.CompletedProcess[str]:
        return run_program(CLI, *line.split(), stdin=stdin, **(self.environment | variables))

    def ok(self, line: str, stdin: str = "", **variables: str) -> str:
        result = self.run(line, stdin, **variables)
        assert result.returncode == 0, result.stderr
        return result.stdout

    def json(self, line: str, **variables: str) -> Any:
        return json.loads(self.ok(f"{line} -o json", "", **variables))


@pytest.fixture
def shell(node: Node, tmp_path: Path) -> Shell:
    """A shell whose current profile, `dev`, connects to the shared node."""
    created = Shell(tmp_path)
    created.ok(f"profile create dev --server {node.native}")
    created.ok("profile use dev")
    return created


@pytest.fixture(scope="module")
def secured(module_servers: Servers) -> Node:
    return module_servers.start_node("--require-auth")


def test_the_current_profile_applies_only_if_no_server_is_specified(shell: Shell, node: Node, secured: Node) -> None:
    token = secured.cli_json("token", "create", "shop", "--produce")
    shell.ok(f"profile create prod --server {secured.native} --token {token['secret']} --namespace shop/orders/eu")
    shell.ok("profile use prod")
    assert shell.json("whoami") == {
        "user": token["token"],
        "token": True,
        "grants": [{"place": "shop", "roles": "produce"}],
        "acls": [],
        "expires": None,
        "kafka_namespace": None,
        "namespace": "shop/orders/eu",
        "server": secured.native,
        "profile": "prod",
    }
    # The other node does not know the token, so it would reject these commands if they sent it.
    for other in (
        shell.json(f"whoami --server {node.native}"),
        shell.json("whoami --profile dev"),
        shell.json("whoami", ANDYX_SERVER=node.native),
        shell.json("whoami", ANDYX_PROFILE="dev"),
    ):
        assert (other["user"], other["server"], other["namespace"]) == (None, node.native, "default/default/default")
    assert token["secret"] not in shell.ok("profile list") + shell.ok("profile list -o json")


@pytest.mark.parametrize(
    "variable", ["ANDYX_TOKEN", "ANDYX_TOKEN_FILE", "ANDYX_USER", "ANDYX_PASSWORD", "ANDYX_TLS", "ANDYX_TLS_CA"]
)
def test_exported_credentials_are_not_sent_to_the_current_profile(shell: Shell, variable: str) -> None:
    result = shell.run("whoami", "", **{variable: "of-another-cluster"})
    assert result.returncode == 1
    assert f"{variable} is set" in result.stderr


def test_the_current_profile_is_changed_and_cleared(shell: Shell, node: Node) -> None:
    def current() -> list[str]:
        return [each["profile"] for each in shell.json("profile list")["profiles"] if each["current"]]

    assert shell.run("profile use missing").returncode == 1
    assert current() == ["dev"]
    assert shell.ok("__complete profile use d") == "dev\n"
    shell.ok("profile use --none")
    assert current() == []
    shell.ok("profile use dev")
    shell.ok("profile delete dev")
    shell.ok(f"profile create dev --server {node.native}")
    assert current() == []


def test_the_profiles_can_begin_with_a_byte_order_mark(shell: Shell, tmp_path: Path) -> None:
    path = tmp_path / "andyx/profiles.json"
    path.write_text(path.read_text(), encoding="utf-8-sig")
    assert [each["profile"] for each in shell.json("profile list")["profiles"]] == ["dev"]


def test_short_names_refer_to_the_namespace_in_every_command(shell: Shell, node: Node, topic: str) -> None:
    namespace = f"{topic}-tenant/orders/eu"
    url = f"andyx://{namespace}/{topic}"
    shell.ok(f"produce {topic}", "outside\n")
    shell.ok(f"subscription create {topic} outside")
    shell.ok(f"profile create dev --server {node.native} --namespace {namespace}")
    shell.ok(f"produce {topic}", "inside\n")
    assert node.cli("read", url) == "inside\n"
    assert shell.ok(f"consume {topic} -s billing --from 1h -n 1") == "inside\n"
    assert shell.ok(f"read {topic}") == "inside\n"
    assert shell.ok(f"read default/default/default/{topic}") == "outside\n"
    assert shell.ok(f"read {topic}", ANDYX_NAMESPACE="default") == "outside\n"
    assert shell.ok(f"read {topic} -N {namespace}", ANDYX_NAMESPACE="default") == "inside\n"
    assert shell.ok("topic list --names") == shell.ok("__complete read t") == f"{topic}\n"
    # A listed name must refer to the same topic when it is passed to another command.
    assert shell.ok(f"topic list */*/*/{topic} --names").split() == [f"andyx://default/default/default/{topic}", topic]
    assert [each["topic"] for each in shell.json("subscription list")["subscriptions"]] == [url]
    for line in (f"topic settings {topic}", f"retention set {topic} --retention 1h30m"):
        assert shell.json(line)["path"] == f"{namespace}/{topic}"
    token = shell.json(f"token create {topic} --consume")
    assert token["grants"][0]["place"] == f"{namespace}/{topic}"
    assert shell.json(f"topic purge {topic}")["topic"] == url
    assert shell.ok("topic delete * --yes") == f"deleted {url}\n"
    assert node.cli("read", topic) == "outside\n"


def test_a_name_in_a_namespace_never_reaches_a_whole_tenant_or_the_cluster(shell: Shell, topic: str) -> None:
    shell.ok(f"topic create {topic}/orders/eu/{topic}")
    for line in (f"retention set {topic} --retention 30d", f"token create {topic} --admin", "retention set * --retention 30d"):
        assert shell.run(f"{line} -N {topic}/orders/eu").returncode == 1
    assert shell.json(f"retention describe {topic}/orders/eu/{topic}")["retention"] is None


def test_the_namespace_of_a_user_applies_only_on_request(shell: Shell, secured: Node) -> None:
    secured.cli("user", "create", "ann", "--admin", "*", stdin="a long password\n")
    ann = {"ANDYX_SERVER": secured.native, "ANDYX_USER": "ann", "ANDYX_PASSWORD": "a long password"}
    assert shell.run("topic create orders -N user", "", **ann).returncode == 1
    secured.cli("user", "alter", "ann", "--set", "kafka-namespace=shop/orders/eu")
    assert shell.json("topic create orders", **ann)["topic"] == "andyx://default/default/default/orders"
    assert shell.json("topic create orders -N user", **ann)["topic"] == "andyx://shop/orders/eu/orders"
    assert shell.ok("whoami -N user", "", **ann).splitlines() == [
        "user         ann",
        "permissions  admin:*",
        f"server       {secured.native}",
        "namespace    shop/orders/eu",
    ]


def test_replacing_a_profile_reports_the_options_that_it_loses(shell: Shell) -> None:
    assert shell.run("profile create dev --user ann").stderr.endswith("no longer has these options: --server\n")
    assert shell.run("profile create dev --user bob").stderr == ""


def test_the_first_administrator_is_pointed_to_the_admin_socket(shell: Shell, secured: Node) -> None:
    rejected = shell.run(f"user create first --admin * --server {secured.native}", "a-long-password\n")
    assert "admin.sock user create" in rejected.stderr


@pytest.mark.basic
def test_a_topic_is_created_with_its_settings_and_retention(shell: Shell, topic: str) -> None:
    create = f"topic create {topic} --set dedup-window-ms=1m30s --set max-message-bytes=1KiB --retention 7d"
    assert "inherits no other retention limit" in shell.run(f"{create} --retention-soft 1h --retention-size 1GB").stderr
    assert shell.run(create).returncode == 3
    again = shell.run(f"{create} -p 2 --set dedup-window-ms=1s --if-not-exists")
    assert again.returncode == 0
    assert "it has 1 partition, dedup-window-ms is 90000, its retention differs" in again.stderr
    settings = {each["key"]: each["value"] for each in shell.json(f"topic settings {topic}")["settings"]}
    assert (settings["dedup-window-ms"], settings["max-message-bytes"]) == ("90000", "1024")
    retention = shell.json(f"retention describe {topic}")["retention"]
    assert retention == {"soft_ms": 3_600_000, "hard_ms": 604_800_000, "size_bytes": 1_000_000_000}


@pytest.mark.parametrize(
    "options",
    [
        "--set no-such-setting=1",
        "--set min-acks=all",
        "--set dedup-window-ms=1w",
        "--set encryption=true",
        "--set min-compaction-lag-ms=2h --set max-compaction-lag-ms=1h",
    ],
)
def test_an_invalid_setting_creates_neither_a_topic_nor_its_tenant(shell: Shell, topic: str, options: str) -> None:
    for name in (topic, f"{topic}/orders/eu/placed"):
        result = shell.run(f"topic create {name} {options}")
        assert (result.returncode, "bad_argument" in result.stderr) == (3, True)
    assert topic not in shell.ok("topic list") + shell.ok("tenant list")
