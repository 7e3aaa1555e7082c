"""How andyx-cli mirror excludes and renames topics."""

from collections.abc import Callable
from pathlib import Path

import pytest

from support import groups
from support.mirror import Mirror, commit, contents, create_topic, send
from support.nodes import Cluster, Node
from support.servers import Servers


@pytest.fixture(scope="module")
def source(module_servers: Servers) -> Node:
    return module_servers.start_node()


def test_later_commands_remember_a_renaming(source: Node, node: Node, topic: str, group: str, tmp_path: Path) -> None:
    old, new, unwanted = f"{topic}-a.dead", f"{topic}-a", f"{topic}-b.dead"
    for name in (old, unwanted):
        create_topic(source.kafka, name)
    send(source.kafka, old, range(5))
    commit(source, group, old, {0: 3})
    mirror = Mirror(tmp_path, source.kafka, node.native, f"{topic}*", "--exclude", "*-b.dead")
    with mirror.running("--rename", f"{old}={new}"):
        mirror.await_copy()
    send(source.kafka, old, range(5, 10))
    with mirror.running():
        mirror.await_copy()
        Mirror(tmp_path, source.kafka, node.native, f"{topic}*").assert_refused("name_conflict")
        assert "--exclude '*-b.dead'" in Mirror(tmp_path, source.kafka, node.native, f"{topic}*").attempt("status").stderr
        assert "--exclude '" not in mirror.attempt("status").stderr
        assert mirror.result("verify") == mirror.result("promote") == []
    assert contents(node.kafka, new) == contents(source.kafka, old)
    assert groups.committed(node, group) == {(new, 0): 3}
    assert mirror.states() == [("promoted", None)]


def test_two_topics_never_share_a_copy(source: Node, node: Node, topic: str, tmp_path: Path) -> None:
    first, second = f"{topic}-a", f"{topic}-b"
    for name, count in ((first, 3), (second, 7)):
        create_topic(source.kafka, name)
        send(source.kafka, name, range(count))
    mirror = Mirror(tmp_path, source.kafka, node.native, f"{topic}*")
    with mirror.running("--rename", f"{first}={second}"):
        Mirror(tmp_path, source.kafka, node.native, first).await_copy()
        mirror.await_states(("mirroring", None), ("stopped", "name_conflict"))
    assert contents(node.kafka, second) == contents(source.kafka, first)
    assert mirror.result("status", "--rename", f"{second}={second}")[1]["problem"] == "name_conflict"
    for invalid in ("a", "a=b.dead", "a=b/c", "a=c,b=c"):
        assert mirror.attempt("status", "--rename", invalid).returncode == 1


def test_two_underscores_must_be_spelled_out(source: Node, node: Node, topic: str, tmp_path: Path) -> None:
    create_topic(source.kafka, f"__{topic}")
    assert Mirror(tmp_path, source.kafka, node.native, f"*{topic}").result("status") == []
    mirror = Mirror(tmp_path, source.kafka, node.native, "__*,__consumer_offsets")
    assert [each["topic"].rsplit("/")[-1] for each in mirror.result("status")] == [f"__{topic}"]
    assert "__consumer_offsets" in mirror.attempt("status").stderr


@pytest.mark.failover
def test_an_unavailable_renamed_copy_gets_no_second_one(
    source: Node, start_cluster: Callable[..., Cluster], topic: str, tmp_path: Path
) -> None:
    cluster = start_cluster()
    cluster.create_topic("renamed", 1, "--replication-factor", "1")
    holder = cluster.main_of("renamed")
    other = next(each for each in cluster if each is not holder)
    source.cli("produce", topic, "one")
    mirror = Mirror(tmp_path, source.kafka, other.native, topic)
    with mirror.running("--rename", f"{topic}=renamed"):
        mirror.await_copy()
    holder.stop()
    source.cli("produce", topic, "two")
    with mirror.running() as process:
        ended = mirror.attempt("export", "--timeout", "1s")
        assert (ended.returncode != 0, ended.stdout) == (True, "")
        process.wait_for(lambda: "renamed is unavailable" in process.log(), "the reason for waiting")
        cluster.start()
        mirror.await_copy()
    assert topic not in other.cli("topic", "list")
