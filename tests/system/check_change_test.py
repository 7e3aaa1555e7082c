"""andyx-server check-change refuses the rollouts that would make a running cluster unavailable, and only those."""

import re
import socket
import subprocess
from pathlib import Path

import pytest
from harness.ports import HOST

from support.nodes import Cluster, Node, free_address, run_program
from support.packages import SERVER, released_program
from support.waiting import PATIENCE_S, wait_for

PERMITTED, WARNED, INVALID = "permitted", "warned", "invalid"
Options = list[str | Path]


def check(address: str, *options: str | Path) -> str:
    """Returns the code of the refusal, or one of the three outcomes above."""
    result = run_program(SERVER, "check-change", "--wait=0", "--advertise", address, *options)
    print(result.stdout, result.stderr)
    if refusal := re.search(r"refused: (\w+)", result.stderr):
        assert result.returncode == 3
        return refusal[1]
    return {0: WARNED if "warning: " in result.stdout else PERMITTED, 1: INVALID}[result.returncode]


def expect(outcome: str, node: Node, *options: str | Path) -> None:
    wait_for(lambda: check(node.address, *options) == outcome, f"the outcome {outcome} for {options}")


def create_stages(folder: Path, host: str = HOST) -> list[Options]:
    """Returns the options without TLS and authentication, and those of the three stages that turn them on."""
    folder.mkdir()
    assert run_program(SERVER, "certs", folder, host).returncode == 0
    (folder / "secret").write_text(f"the cluster secret of {folder.name}")
    first: Options = ["--tls-cert", folder / "node.pem", "--tls-key", folder / "node.key"]
    first += ["--cluster-secret-file", folder / "secret"]
    second = [*first, "--tls-ca", folder / "ca.pem", "--tls-nodes"]
    return [[], first, second, [*second, "--require-tls", "--require-auth"]]


@pytest.fixture
def stages(tmp_path: Path) -> list[Options]:
    return create_stages(tmp_path / "ours")


def test_an_invalid_configuration_is_rejected_without_a_cluster(stages: list[Options], tmp_path: Path) -> None:
    nowhere = free_address()
    (tmp_path / "server.toml").write_text("auto-create-topic = false\n")
    (tmp_path / "broken.pem").write_text("no certificate")
    assert check(nowhere, "--config", tmp_path / "server.toml") == INVALID
    assert check(nowhere, *stages[1], "--tls-cert", tmp_path / "broken.pem") == INVALID
    assert check(nowhere, *stages[1], "--tls-ca", tmp_path / "absent.pem") == INVALID
    for mistake in ("--nodes=three", "--nodes", "--wait=-1", "--server=no-port", "--hint=text"):
        assert check(nowhere, mistake) == INVALID
    assert check(nowhere, *create_stages(tmp_path / "other", "other.test")[3], "--nodes=3") == "nodes_incompatible"
    assert check(nowhere, *stages[3], "--nodes=3") == WARNED
    assert check(nowhere, "--nodes=0") == WARNED
    assert check(nowhere, *stages[3], "--nodes=3", "--host=unlisted.test") == "nodes_incompatible"
    assert check(nowhere, "--nodes=3", "--expect-running") == "cluster_unreachable"
    assert check(nowhere, "--nodes=3", "--ready-name=localhost") == "cluster_unreachable"
    assert check(nowhere, "--nodes=3", "--ready-name=not..valid") == WARNED  # This sends no query.


def test_a_node_that_may_be_running_is_not_taken_for_a_stopped_one() -> None:
    with socket.create_server((HOST, 0)) as silent:
        address = f"{HOST}:{silent.getsockname()[1]}"
        hints = ("--hint=any=first", "--hint=node_down=second", "--hint=cluster_unreachable=third")
        result = run_program(SERVER, "check-change", "--wait=0", "--advertise", address, *hints)
        assert (result.returncode, result.stderr.split()[-2:]) == (3, ["first", "third"])
        assert check(address, "--skip-cluster") == PERMITTED


def test_a_node_whose_name_disappears_during_the_check_counts_as_stopped(tmp_path: Path) -> None:
    if run_program("unshare", "--mount", "true").returncode != 0:
        pytest.skip("this user cannot create a mount namespace")
    (tmp_path / "hosts").write_text(f"{HOST} deleted.test\n")
    (tmp_path / "nsswitch.conf").write_text("hosts: files\n")
    script = 'mount --bind hosts /etc/hosts && mount --bind nsswitch.conf /etc/nsswitch.conf && exec "$0" "$@"'
    with socket.create_server((HOST, 0)) as silent:
        silent.settimeout(PATIENCE_S)
        words = ["check-change", "--wait=3", "--advertise", f"deleted.test:{silent.getsockname()[1]}"]
        with subprocess.Popen(["unshare", "--mount", "sh", "-c", script, SERVER, *words], cwd=tmp_path) as checking, silent.accept()[0]:
            (tmp_path / "hosts").write_text("")
            assert checking.wait(PATIENCE_S) == 0


def test_a_single_node_can_change_in_one_step_unless_it_gets_peers(start_node, stages: list[Options]) -> None:
    for running, wanted in ((0, 3), (3, 0)):
        node = start_node(*stages[running])
        expect(WARNED, node, *stages[running], "--nodes=1")
        expect(WARNED, node, *stages[wanted], "--nodes=1")
        expect("nodes_incompatible", node, *stages[wanted], "--nodes=3")
        expect("cluster_running", node, *stages[wanted], "--nodes=0")


@pytest.mark.parametrize("running", range(4))
def test_only_adjacent_stages_are_permitted(start_cluster, stages: list[Options], running: int) -> None:
    cluster: Cluster = start_cluster(*stages[running])
    for wanted, options in enumerate(stages):
        expect(PERMITTED if abs(wanted - running) <= 1 else "nodes_incompatible", cluster[2], *options, "--nodes=3")


def test_the_released_version_is_checked_too(new_cluster, stages: list[Options], tmp_path: Path) -> None:
    cluster: Cluster = new_cluster(*stages[3])
    program = released_program("andyx-server", tmp_path)
    for node in cluster:
        node.program = program
    cluster.start()
    create_stages(tmp_path / "other")
    expect(PERMITTED, cluster[3], *stages[3], "--nodes=3", "--rollout-id=new")
    expect("members_remain", cluster[3], *stages[3], "--nodes=2")
    for option, file in (("--tls-ca", "ca.pem"), ("--cluster-secret-file", "secret")):
        expect("nodes_incompatible", cluster[3], *stages[3], option, tmp_path / "other" / file, "--nodes=3")


@pytest.mark.failover
def test_no_second_node_stops_but_a_repair_is_permitted(start_cluster) -> None:
    cluster: Cluster = start_cluster("--rollout-id=old")
    cluster.create_topic("orders", 3)
    expect(PERMITTED, cluster[1], "--rollout-id=new")
    expect("cluster_running", cluster[1], "--nodes=0")
    cluster.create_topic("scratch", 1, "--replication-factor=1")
    expect(WARNED, cluster[1], "--rollout-id=new")

    cluster[2].kill()
    expect("node_down", cluster[1], "--rollout-id=new")
    expect("node_down", cluster[1])
    expect(PERMITTED, cluster[1], "--rollout-id=old", "--nodes=4")
    cluster.start()

    cluster[3].kill()  # as if the rollout were stuck at its first node
    expect(PERMITTED, cluster[3], "--rollout-id=new", "--server", cluster[1].address)
    expect("members_remain", cluster[1], "--rollout-id=old", "--nodes=2")

    cluster[1].kill()
    expect(WARNED, cluster[2], "--rollout-id=new")
    expect("members_remain", cluster[2], "--nodes=2")


@pytest.mark.failover
def test_a_rollout_that_has_skipped_a_stage_can_be_undone(start_cluster, stages: list[Options]) -> None:
    cluster: Cluster = start_cluster()
    cluster[3].kill()
    cluster[3].options += map(str, stages[3])
    cluster[3].launch()
    wait_for(lambda: run_program(SERVER, "health", cluster[3].http_address).stderr.count("503"), "node 3 to run")
    expect(PERMITTED, cluster[3], "--nodes=3", "--server", cluster[1].address)
    expect("nodes_incompatible", cluster[3], *stages[3], "--nodes=3", "--server", cluster[1].address)


def test_a_node_stops_only_when_that_is_safe(start_cluster) -> None:
    cluster: Cluster = start_cluster()
    cluster.create_topic("orders", 3, "--replication-factor=1")
    cluster[1].cli("cluster", "balance", "--pause")
    expect(WARNED, cluster[1])
    cluster[1].cli("cluster", "drain", "2")  # Its replica is going to move, so waiting now helps.
    expect("not_safe_to_stop", cluster[1])
    cluster[1].cli("cluster", "balance", "--resume")
    assert check(cluster[1].address, "--wait=50") == WARNED
