"""New nodes that all list each other in --join."""

from collections.abc import Callable
from pathlib import Path

import pytest
from harness.cluster import LONG_FAILURE_TIMEOUT

from support.nodes import Cluster
from support.waiting import wait_for


@pytest.mark.failover
def test_nodes_in_report_mode_ask_for_a_cluster_secret(new_cluster: Callable[..., Cluster], tmp_path: Path) -> None:
    options = ("--authorization", "report", *LONG_FAILURE_TIMEOUT)
    cluster = new_cluster()
    for node in cluster:
        node.options = [*options, "--join", ",".join(each.native for each in cluster)]
        node.launch()
    wait_for(lambda: all("--cluster-secret-file" in cluster[each].log() for each in (2, 3)), "the remedy")

    secret = tmp_path / "secret"
    secret.touch(0o600)
    secret.write_text("s" * 40)
    for node in cluster:
        node.kill()
        node.options += ["--cluster-secret-file", str(secret)]
    cluster.start()
