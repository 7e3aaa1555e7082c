"""A main that has been replaced without knowing it gives no outdated response, although its lease has not expired."""

import contextlib
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor

import pytest
from confluent_kafka import KafkaError

from support.nodes import Cluster, Node
from support.raw import record_batch
from support.records import LATEST, MAX_TIMESTAMP, delete_records, fetch, list_offset, produce
from support.relays import Relays
from support.waiting import wait_for

pytestmark = pytest.mark.failover

TOPIC = "orders"
NOT_LEADER = KafkaError.NOT_LEADER_FOR_PARTITION


@pytest.fixture
def relayed(new_cluster: Callable[..., Cluster]) -> Iterator[tuple[Cluster, Relays]]:
    """Node 3 is the main of a topic with one message. It has no Raft peer, so the relays carry all that it learns."""
    cluster = new_cluster("--failure-timeout-ms", "4000")
    cluster[3].options += ["--roles", "broker"]
    with contextlib.closing(Relays(cluster)) as relays:
        cluster.start()
        cluster[1].cli("cluster", "balance", "--pause")
        cluster.create_topic(TOPIC)
        elect(cluster, cluster[3])
        yield cluster, relays


def elect(cluster: Cluster, node: Node) -> None:
    """Makes the node the main, and stores a message there."""
    if cluster.main_of(TOPIC) is not node:
        cluster[1].cli("cluster", "elect", TOPIC, "0", "--to", str(node.id))
    wait_for(lambda: produce(node, TOPIC, record_batch([b"x"])).error_code == 0, f"a write on node {node.id}")


def test_a_former_main_reports_no_offsets_after_its_connections_were_reset(relayed: tuple[Cluster, Relays]) -> None:
    cluster, relays = relayed
    former = cluster[3]
    relays.cut_off(former, reset=True)
    wait_for(lambda: any(produce(node, TOPIC, record_batch([b"y"] * 5)).error_code == 0 for node in cluster.nodes[:2]))
    end = 6
    with ThreadPoolExecutor(max_workers=6) as pool:
        errors = [
            pool.submit(lambda: list_offset(former, TOPIC, LATEST).error_code),
            pool.submit(lambda: list_offset(former, TOPIC, MAX_TIMESTAMP).error_code),
            pool.submit(lambda: fetch(former, TOPIC, end).error_code),
            pool.submit(lambda: delete_records(former, TOPIC, end, timeout_ms=1_000).error_code),
        ]
        native_read = pool.submit(former.try_cli, "--timeout", "2000", "read", TOPIC)
        write = pool.submit(produce, former, TOPIC, record_batch([b"lost"]), acks=1, timeout_ms=1_000)
        assert [each.result() for each in errors] == [NOT_LEADER] * 4
        assert native_read.result().stdout != "x\n"
        relays.heal()
        assert write.result().error_code != 0
    assert list_offset(cluster.main_of(TOPIC), TOPIC, LATEST).offset >= end


def test_a_silent_main_reports_no_offsets_although_it_holds_its_lease(relayed: tuple[Cluster, Relays]) -> None:
    cluster, relays = relayed
    relays.cut_off(cluster[3], reset=False)
    with ThreadPoolExecutor() as pool:
        latest = pool.submit(list_offset, cluster[3], TOPIC, LATEST)
        beyond = pool.submit(fetch, cluster[3], TOPIC, 5)
        assert (latest.result().error_code, beyond.result().error_code) == (NOT_LEADER, NOT_LEADER)


def test_the_last_running_node_still_serves_native_reads(start_cluster: Callable[..., Cluster]) -> None:
    cluster = start_cluster()
    cluster.create_topic(TOPIC)
    main = cluster.main_of(TOPIC)
    main.cli("produce", TOPIC, "kept")
    for node in cluster:
        if node is not main:
            node.kill()
    wait_for(lambda: main.try_cli("read", TOPIC).stdout == "kept\n", "the messages")


def test_a_main_reports_its_offsets_without_its_followers_or_without_the_controller(
    new_cluster: Callable[..., Cluster],
) -> None:
    cluster = new_cluster(size=4)
    cluster[1].options += ["--roles", "metadata"]
    for node in cluster.nodes[1:]:
        node.options += ["--roles", "broker"]
    cluster.start()
    cluster[1].cli("cluster", "balance", "--pause")
    cluster.create_topic(TOPIC)
    main = cluster[2]
    elect(cluster, main)

    cluster[1].kill()
    assert wait_for(lambda: list_offset(main, TOPIC, LATEST).offset == 1)
    assert fetch(main, TOPIC, 5).error_code == KafkaError.OFFSET_OUT_OF_RANGE

    cluster.start()
    main = cluster.main_of(TOPIC)
    for node in cluster.nodes[1:]:
        if node is not main:
            node.kill()
    wait_for(lambda: cluster[1].partitions(TOPIC)[0]["in_sync"] == [main.id], "the followers to leave")
    assert wait_for(lambda: list_offset(main, TOPIC, LATEST).offset == 1)
    assert fetch(main, TOPIC, 5).error_code == KafkaError.OFFSET_OUT_OF_RANGE
