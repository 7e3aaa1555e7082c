"""Transactions on a replica that has rebuilt its state while a part of its log was corrupt."""

import struct
from collections.abc import Callable

import pytest
from kafka.protocol.producer import EndTxnRequest

from support.nodes import Cluster, Node
from support.raw import record_batch
from support.records import LATEST, list_offset, on_main, produce
from support.waiting import wait_for
from transactional_log_test import Writer, fetch_committed, open_transactions, served, visible

pytestmark = pytest.mark.failover

EARLY, LATE = b"aborted before the repair " * 4, b"aborted after the repair " * 4


def corrupt_all_but_one(cluster: Cluster, *patterns: bytes) -> tuple[list[Node], Node]:
    """Returns the corrupt nodes and the intact one. That stays offline, so nothing can be repaired."""
    for node in cluster:
        node.kill()
    *victims, donor = cluster
    for node in victims:
        for pattern in patterns:
            hit = [path for path in node.data.rglob("*") if path.is_file() and pattern in path.read_bytes()]
            assert hit
            for path in hit:
                path.write_bytes(path.read_bytes().replace(pattern, b"x" * len(pattern)))
        node.launch()
    for node in victims:
        node.wait_until_ready()
    return victims, donor


def elect(cluster: Cluster, topic: str, node: Node) -> None:
    cluster.settle()
    cluster.elect(topic, node)


def test_a_repair_does_not_reveal_aborted_batches(start_cluster: Callable[..., Cluster], topic: str) -> None:
    cluster = start_cluster("--busy-poll-us", "0")
    cluster.create_topic(topic)
    early, late = Writer(cluster, topic, "early"), Writer(cluster, topic, "late")
    late.write(LATE)
    early.write(EARLY)
    early.write(b"intact")
    on_main(cluster, topic, lambda node: produce(node, topic, record_batch([b"plain"])))
    victims, donor = corrupt_all_but_one(cluster, EARLY, LATE)
    early.end(commit=False)
    donor.start()
    wait_for(lambda: all("repaired corrupt data" in node.log() for node in victims), "the repair")
    elect(cluster, topic, victims[0])
    late.end(commit=False)

    wait_for(lambda: fetch_committed(cluster, topic).last_stable_offset == 6, "both markers")
    for offset, writer in enumerate([late, early, early]):
        listed = fetch_committed(cluster, topic, offset, partition_max_bytes=1).aborted_transactions
        assert [each.producer_id for each in listed] == [writer.id]
    assert visible(cluster, topic, stable=6) == [b"plain"]


def test_a_second_restart_before_the_repair_keeps_a_transaction_open(
    start_cluster: Callable[..., Cluster], topic: str
) -> None:
    cluster = start_cluster("--busy-poll-us", "0")
    cluster.create_topic(topic)
    late, other = Writer(cluster, topic, "late"), Writer(cluster, topic, "other")
    late.write(LATE)
    other.write(b"committed")
    victims, donor = corrupt_all_but_one(cluster, LATE)
    other.end(commit=True)  # After this change, a clean shutdown would write a snapshot.
    for node in victims:
        node.stop()
    for node in victims:
        node.launch()
    for node in victims:
        node.wait_until_ready()
    donor.start()
    wait_for(lambda: all("repaired corrupt data" in node.log() for node in victims), "the repair")
    elect(cluster, topic, victims[0])

    assert open_transactions(cluster, topic) == {late.id: 0}
    late.end(commit=False)
    assert visible(cluster, topic, stable=4) == [b"committed"]


def test_a_corrupt_marker_does_not_turn_a_commit_into_an_abort(
    start_cluster: Callable[..., Cluster], topic: str
) -> None:
    cluster = start_cluster("--busy-poll-us", "0")
    cluster.create_topic(topic)
    writer = Writer(cluster, topic)
    values = [b"first transaction " * 4, b"second transaction " * 4]
    writer.write(values[0])
    writer.end(commit=True)
    writer.write(values[1])
    on_main(cluster, topic, lambda node: produce(node, topic, record_batch([b"plain"])))
    # The producer id, the transaction number, the epoch and the removed records in the first marker's header.
    marker = struct.pack("<QQII", writer.id, 1, writer.epoch, 1)
    _, donor = corrupt_all_but_one(cluster, marker, values[1])
    served(cluster, topic, lambda node: list_offset(node, topic, LATEST))

    commit = EndTxnRequest(
        transactional_id=writer.name, producer_id=writer.id, producer_epoch=writer.epoch, committed=True
    )
    writer._ask(commit, 5)  # end() would wait for the marker
    donor.start()
    elect(cluster, topic, donor)
    assert visible(cluster, topic, stable=5) == [*values, b"plain"]
