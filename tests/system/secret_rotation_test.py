"""The cluster secret changes while the nodes run, and the previous one then stops working."""

import contextlib
import os
import signal
import socket
import struct
import threading
import urllib.error
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

import pytest
from andyx import frames
from andyx.auth import Credentials, Proof
from harness.cluster import LONG_FAILURE_TIMEOUT
from harness.ports import HOST

from support.faulty_disk import Call, FaultyDisk
from support.nodes import Cluster, Node, basic_auth, run_program
from support.packages import SERVER
from support.problems import PROBLEMS, await_problem, logged_levels, with_code
from support.servers import Servers
from support.waiting import PATIENCE_S, wait_for

OLD, NEW, PASSWORD = "the-old-secret-of-the-cluster", "the-new-secret-of-the-cluster", "a long password"
ALICE = basic_auth("alice", PASSWORD)
UNUSABLE, MISMATCH, KEPT = "cluster_secret_unusable", "cluster_secret_mismatch", "cluster_secret_kept"
RELOADED, EXPIRED = "reloaded the cluster secret", "no longer accepted"
NewCluster = Callable[..., Cluster]


class Caller(contextlib.AbstractContextManager["Caller"]):
    """A connection that introduces itself as a new node, and tries to prove a secret."""

    def __init__(self, node: Node, secret: str) -> None:
        self._socket = socket.create_connection((HOST, node.port), PATIENCE_S)
        self._stream = self._socket.makefile("rb")
        assert self._ask("Hello", min_version=1, max_version=3, node_id=99, incarnation=1)
        proof = Proof(Credentials("ANDYX-CLUSTER", "node-99", secret))
        challenge = self._ask("Authenticate", mechanism=proof.mechanism, data=proof.first())
        assert challenge
        self.is_accepted = self._ask("Authenticate", data=proof.answer(bytes(challenge.bytes(0)), False)) is not None

    def __exit__(self, *_: object) -> None:
        self._stream.close()
        self._socket.close()

    def is_open(self) -> bool:
        return self._ask("Ping") is not None

    def _ask(self, body: str, **fields: Any) -> frames.Reply | None:
        with contextlib.suppress(ConnectionError):
            self._socket.sendall(frames.write(1, body, fields))
            if size := self._stream.read(4):
                reply = frames.Reply(self._stream.read(struct.unpack("<I", size)[0]))
                return None if reply.body == "ErrorReply" else reply
        return None


def accepts(node: Node, secret: str) -> bool:
    with Caller(node, secret) as caller:
        return caller.is_accepted


def file_of(node: Node, name: str = "secret") -> Path:
    return node.directory / f"{name}-{node.id}"


def put(node: Node, text: str, name: str = "secret") -> None:
    """Replaces a file atomically, as Kubernetes does."""
    file_of(node, "next").write_text(text)
    file_of(node, "next").replace(file_of(node, name))


def reload(*nodes: Node) -> None:
    for node in nodes:
        os.kill(node.pid, signal.SIGHUP)


def rotate(node: Node, secret: str = NEW) -> None:
    before = node.log().count(RELOADED)
    put(node, secret)
    reload(node)
    wait_for(lambda: node.log().count(RELOADED) > before, f"node {node.id} to reload its secret")


def secure(node: Node, *options: str) -> None:
    put(node, OLD)
    node.options += ["--require-auth", "--cluster-secret-file", str(file_of(node))]
    if node.program == SERVER:
        node.options += ["--previous-cluster-secret-file", str(file_of(node, "previous")), *options]


def start(cluster: Cluster, *options: str) -> Cluster:
    """Starts nodes that each have their own files."""
    for node in cluster:
        secure(node, *options)
        node.options += [] if LONG_FAILURE_TIMEOUT[0] in node.options else LONG_FAILURE_TIMEOUT
    cluster.start()
    cluster[1].cli("user", "create", "alice", "--admin", "*", stdin=f"{PASSWORD}\n")
    cluster.create_topic("orders", 3, "--replication-factor", "3")
    return cluster


def restart(cluster: Cluster, node_id: int) -> None:
    cluster[node_id].stop()
    cluster.start(node_id)


def publish(node: Node, partition: int, text: str) -> None:
    """Writes over HTTP, so that the node's relay authenticates to the main of the partition."""
    node.http("POST", f"/api/v3/topics/orders/messages?partition={partition}", text.encode(), ALICE)


@contextlib.contextmanager
def load(cluster: Cluster, tolerated: tuple[type[Exception], ...] = (urllib.error.URLError, ConnectionError)) -> Iterator[None]:
    """Writes through every node, and checks at the end that each one works, and that no acknowledged message is lost."""
    stop, acknowledged = threading.Event(), set()

    def write() -> None:
        number = 0
        while not stop.wait(0.05):
            number += 1
            with contextlib.suppress(*tolerated):  # A node may be restarting.
                publish(cluster[number % 3 + 1], number // 3 % 3, str(number))
                acknowledged.add(str(number))

    with ThreadPoolExecutor(1) as pool:
        writing = pool.submit(write)
        try:
            wait_for(lambda: len(acknowledged) >= 9, "the first writes")
            yield
        finally:
            stop.set()
        writing.result()
    for node in cluster:
        for partition in range(3):
            publish(node, partition, "last")
    total = sum(each["committed_offset"] for each in cluster[1].partitions("orders"))
    assert acknowledged <= set(cluster[1].cli("read", "orders", "--from", "earliest", "-n", str(total)).split())


def await_end(node: Node, code: str) -> None:
    def has_ended() -> bool:
        listing = node.http("GET", PROBLEMS, headers=ALICE)
        return not listing["silent_nodes"] and not with_code(listing, code)

    wait_for(has_ended, f"the end of {code}", pause_s=0.5)


def assert_quiet(cluster: Cluster) -> None:
    for node in cluster:
        assert [line for line in node.log().splitlines() if "authentication failed" in line or "different cluster secret" in line] == []
        assert [code for code in (UNUSABLE, MISMATCH, KEPT) if logged_levels(node, code)] == []


@pytest.mark.failover
def test_nodes_restart_under_load_while_their_files_change_one_by_one(new_cluster: NewCluster, tmp_path: Path) -> None:
    cluster = start(new_cluster())
    with load(cluster):
        rotate(cluster[1])
        rotate(cluster[3])
        restart(cluster, 2)  # It has only the old secret. In Raft, it accepts one connection and opens the other.
        cluster[1].cli("support", "bundle", tmp_path / "bundle.json")
        put(cluster[2], NEW)
        wait_for(lambda: RELOADED in cluster[2].log(), "a reload without a signal")
        restart(cluster, 2)  # It has only the new secret.
    assert_quiet(cluster)
    for text in (tmp_path / "bundle.json").read_text(), *(node.log() for node in cluster):
        assert OLD not in text
        assert NEW not in text


def test_the_old_secret_and_its_connections_expire_without_a_failover(new_cluster: NewCluster) -> None:
    cluster = new_cluster()
    cluster[1].options += ["--log-level", "debug"]  # It shows the connections of Raft.
    start(cluster, "--cluster-secret-grace-ms", "9000")
    cluster[1].cli("cluster", "balance", "--pause")
    with load(cluster, tolerated=()), Caller(cluster[1], OLD) as holder:
        assert holder.is_accepted
        mark = len(cluster[1].log())
        for node in cluster:
            put(node, NEW)
        reload(*cluster)
        wait_for(lambda: not holder.is_open(), "the end of the connection")
        wait_for(lambda: all(EXPIRED in node.log() for node in cluster), "the expiry")
        wait_for(lambda: cluster[1].log()[mark:].count(" connected: ") >= 2, "new Raft connections")
        cluster.create_topic("later")
    assert not any("authentication failed" in node.log() or logged_levels(node, "node_offline") for node in cluster)
    assert [(accepts(node, OLD), accepts(node, NEW)) for node in cluster] == [(False, True)] * 3


@pytest.mark.failover
def test_with_the_previous_file_the_first_node_to_change_can_restart(new_cluster: NewCluster) -> None:
    cluster = start(new_cluster())
    with load(cluster):
        put(cluster[2], OLD, "previous")
        put(cluster[2], NEW)
        restart(cluster, 2)
        for node in cluster[1], cluster[3]:
            put(node, OLD, "previous")
            rotate(node)
    assert_quiet(cluster)
    with Caller(cluster[2], OLD) as holder:
        assert holder.is_accepted
        for node in cluster:
            file_of(node, "previous").unlink()
        reload(*cluster)
        wait_for(lambda: not holder.is_open() and all(EXPIRED in node.log() for node in cluster), "the end of the old secret")
    assert not any(accepts(node, OLD) for node in cluster)
    cluster.create_topic("later")


@pytest.mark.failover
@pytest.mark.parametrize("is_ahead", [True, False], ids=["ahead", "behind"])
def test_a_node_that_starts_without_a_shared_secret_joins_when_the_files_agree(new_cluster: NewCluster, is_ahead: bool) -> None:
    cluster = start(new_cluster())
    cluster[3].stop()
    put(cluster[3], NEW if is_ahead else "a-secret-from-an-earlier-rotation")
    cluster[3].launch()
    # After more than three failures, a loop delays its responses, and it forgets them only after a minute.
    wait_for(lambda: cluster[1].log().count("authentication failed") > 12, "the rejections")
    for node in (cluster[1], cluster[2]) if is_ahead else ():
        rotate(node)
    put(cluster[3], NEW if is_ahead else OLD)
    cluster[3].wait_until_ready()
    cluster.settle()


def test_an_unfinished_rotation_is_a_problem(new_cluster: NewCluster) -> None:
    cluster = start(new_cluster(), "--cluster-secret-grace-ms", "1000")
    put(cluster[3], OLD, "previous")
    rotate(cluster[3])
    await_problem(cluster[1], MISMATCH, ALICE, nodes=[3], severity="warning")
    await_problem(cluster[1], KEPT, ALICE, nodes=[3])
    put(cluster[3], "\n", "previous")
    reload(cluster[3])
    await_problem(cluster[1], MISMATCH, ALICE, nodes=[1], severity="error")
    rotate(cluster[3], OLD)
    await_end(cluster[1], MISMATCH)
    await_end(cluster[1], KEPT)
    cluster.settle()


@pytest.mark.parametrize("content", [None, "", "too short\n", NEW[:20]], ids=["missing", "empty", "short", "half"])
def test_an_unusable_file_keeps_the_secret_in_use(servers: Servers, content: str | None) -> None:
    node = servers.new_node()
    secure(node, "--cluster-secret-grace-ms", "1000")
    node.start()

    def await_levels(*levels: str) -> None:
        def is_logged() -> bool:
            reload(node)
            return logged_levels(node, UNUSABLE) == list(levels)

        wait_for(is_logged, f"{UNUSABLE} to be logged as {levels}")

    if content is None:
        file_of(node).unlink()
    else:
        put(node, content)
    await_levels("warning")
    if content == NEW[:20]:
        wait_for(lambda: reload(node) or logged_levels(node, KEPT), "the end of the grace period")
    assert accepts(node, OLD)
    put(node, NEW)
    await_levels("warning", "info")
    assert accepts(node, NEW)
    assert not accepts(node, NEW[:20])


def test_a_node_does_not_confirm_a_half_written_secret_to_itself(servers: Servers) -> None:
    node = servers.new_node()
    secure(node, "--cluster-secret-grace-ms", "3000")
    node.start()
    node.stop()
    # A node probes its own address if it needs more than 200 ms to register.
    disk = FaultyDisk(node, node.data)
    disk.delay(Call.SYNC, 150)
    node.start()
    disk.repair()
    put(node, NEW[:20])
    wait_for(lambda: reload(node) or logged_levels(node, KEPT) or EXPIRED in node.log(), "the end of the grace period")
    assert accepts(node, OLD)
    assert logged_levels(node, UNUSABLE) == ["warning"]


def test_a_shorter_secret_is_complete_once_another_node_has_it(new_cluster: NewCluster) -> None:
    cluster = start(new_cluster(), "--cluster-secret-grace-ms", "1000")
    for node in cluster:
        rotate(node, NEW[:20])
    wait_for(lambda: reload(*cluster) or all(EXPIRED in node.log() for node in cluster), "the expiry")
    await_end(cluster[1], UNUSABLE)


def test_a_secret_from_a_pipe_is_read_once(tmp_path: Path) -> None:
    script = """
        "$0" --dev --listen 127.0.0.1:0 --cluster-secret-file <(echo "$1") >"$2" 2>&1 &
        until grep -qs "ready on" "$2"; do sleep 0.05; kill -0 $! || exit; done
        for _ in 1 2 3 4; do kill -HUP $!; sleep 0.05; done
        kill $!; wait $!
    """
    assert run_program("bash", "-c", script, SERVER, OLD, tmp_path / "log").returncode == 0
    assert UNUSABLE not in (tmp_path / "log").read_text()
