"""The recipe of docs/operate/load-balancers.md, with HAProxy and with clients that cannot reach the nodes."""

import contextlib
import ctypes
import errno
import os
import re
import socket
import subprocess
import tomllib
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import confluent_kafka as kafka
import pytest
from harness.cluster import LONG_FAILURE_TIMEOUT

from support.nodes import Cluster, free_address
from support.packages import REPOSITORY, SERVER, program
from support.problems import await_cleared, await_problem
from support.waiting import PATIENCE_S, wait_for

BALANCER, PASSWORD = "192.0.2.1", "a good password"
CLONE_NEWNET, OWN_NAMESPACE = 0x40000000, "/proc/thread-self/ns/net"
LIBC = ctypes.CDLL(None)


def recipe(language: str) -> str:
    page = (REPOSITORY / "docs/operate/load-balancers.md").read_text()
    (block,) = re.findall(f"```{language}\n(.*?)```", page, re.DOTALL)
    return str(block)


def ip(*commands: str) -> None:
    subprocess.run([program("ip"), "-batch", "-"], input="\n".join(commands) + "\n", text=True, check=True)


@contextlib.contextmanager
def network(existing: int | None = None) -> Iterator[int]:
    """Moves this thread to a network namespace, by default a new one. Threads and processes that it starts stay there."""
    with open(OWN_NAMESPACE) as previous:
        if existing is not None:
            assert LIBC.setns(existing, CLONE_NEWNET) == 0
        elif LIBC.unshare(CLONE_NEWNET) != 0:
            pytest.skip("network namespaces are not available")
        try:
            with open(OWN_NAMESPACE) as entered:
                yield entered.fileno()
        finally:
            assert LIBC.setns(previous.fileno(), CLONE_NEWNET) == 0


@pytest.fixture
def outside(tmp_path: Path) -> Iterator[int]:
    """Runs the test and HAProxy in the network of the nodes, and returns that of the clients."""
    with network() as clients, network():
        ip("link set lo up", *(f"address add 10.0.0.{node}/32 dev lo" for node in (1, 2, 3)))
        ip(f"link add public type veth peer name eth0 netns /proc/{os.getpid()}/fd/{clients}")
        ip(f"address add {BALANCER}/24 dev public", "link set public up")
        with network(clients):
            ip("address add 192.0.2.2/24 dev eth0", "link set eth0 up")
        # Here, HAProxy shares its host with the nodes, so it must not bind their addresses.
        (tmp_path / "haproxy.cfg").write_text(recipe("text").replace("bind :", f"bind {BALANCER}:"))
        with subprocess.Popen([program("/usr/sbin/haproxy"), "-db", "-n", "200", "-f", tmp_path / "haproxy.cfg"]) as haproxy:
            yield clients
            haproxy.kill()


@pytest.mark.failover
def test_clients_behind_haproxy_lose_nothing_in_a_failover(
    outside: int, new_cluster: Callable[..., Cluster], tmp_path: Path
) -> None:
    subprocess.run([SERVER, "certs", tmp_path, BALANCER], check=True, capture_output=True)
    cluster = new_cluster("--tls-cert", tmp_path / "node.pem", "--tls-key", tmp_path / "node.key")
    for node in cluster:
        own = recipe("toml").replace("10.0.0.2", f"10.0.0.{node.id}").replace("kafka.example.com:9092", f"{BALANCER}:909{node.id}")
        node.options += [word for name, value in tomllib.loads(own).items() for word in (f"--{name}", value)]
    cluster.start()
    cluster[1].cli("user", "create", "shop", "--produce", "default", "--consume", "default", stdin=PASSWORD + "\n")
    cluster.create_topic("orders", 3)
    options: dict[str, Any] = {
        "bootstrap.servers": f"{BALANCER}:9090",
        "security.protocol": "SASL_SSL",
        "ssl.ca.location": str(tmp_path / "ca.pem"),
        "sasl.mechanism": "SCRAM-SHA-512",
        "sasl.username": "shop",
        "sasl.password": PASSWORD,
    }
    with network(outside), socket.socket() as direct:
        assert direct.connect_ex(("10.0.0.1", 9094)) == errno.ENETUNREACH
        producer = kafka.Producer({**options, "enable.idempotence": True})
        consumer = kafka.Consumer({**options, "group.id": "billing", "auto.offset.reset": "earliest"})
    stored: dict[tuple[int | None, int | None], bytes | None] = {}

    def send(numbers: range) -> None:
        for number in numbers:
            producer.produce("orders", b"%d" % number, partition=number % 3)

    def has_received(count: int) -> bool:
        stored.update({(each.partition(), each.offset()): each.value() for each in consumer.consume(500, 0.1) if not each.error()})
        return len(stored) >= count

    with contextlib.closing(consumer):
        consumer.subscribe(["orders"])
        send(range(300))
        wait_for(lambda: has_received(300), "the first records")
        leader = cluster.main_of("orders")
        send(range(300, 600))
        leader.kill()
        send(range(600, 900))
        assert producer.flush(PATIENCE_S) == 0
        wait_for(lambda: has_received(900), "the records after the failover", 2 * PATIENCE_S)
    assert stored == {(number % 3, number // 3): b"%d" % number for number in range(900)}

    with network(outside):
        late = kafka.Producer(options)
    remaining = {(BALANCER, 9090 + node.id) for node in cluster if node is not leader}
    wait_for(lambda: {(each.host, each.port) for each in late.list_topics(timeout=PATIENCE_S).brokers.values()} == remaining)


@pytest.mark.failover
def test_a_shared_address_and_a_missing_listener_are_reported(new_cluster: Callable[..., Cluster]) -> None:
    cluster = new_cluster(*LONG_FAILURE_TIMEOUT, "--kafka-advertise", free_address(), size=2)
    cluster[1].options += ["--kafka-listen", f"{cluster[1].kafka},external={free_address()}"]
    cluster.start()
    assert "listener default" in await_problem(cluster[1], "kafka_address_shared", nodes=[1, 2])["summary"]
    assert "listener external" in await_problem(cluster[1], "kafka_listener_missing", nodes=[2])["summary"]
    second = cluster[2]
    second.stop()
    second.options[second.options.index("--kafka-advertise") + 1] = free_address()
    second.options += ["--kafka-listen", f"{second.kafka},external={free_address()}"]
    cluster.start()
    await_cleared(cluster[1], "kafka_address_shared", "kafka_listener_missing")
