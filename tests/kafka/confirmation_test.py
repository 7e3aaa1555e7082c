"""Nothing is confirmed unless it survives the next election, and consumers say why they wait."""

import contextlib
import subprocess
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import andyx
import andyx.blocking
import pytest

from native_readers_test import receive
from support.nodes import ENVIRONMENT, Cluster, Node
from support.packages import CLI
from support.records import delete_records, topic_metadata
from support.share import ACCEPT, RELEASE, Member, configure_group
from support.waiting import PATIENCE_S, wait_for

pytestmark = pytest.mark.failover

NOT_ENOUGH_REPLICAS, KAFKA_STORAGE_ERROR, INVALID_RECORD_STATE = 19, 56, 121
MESSAGES = 4
TOPICS = "/api/v3/tenants/default/products/default/components/default/topics"


@pytest.fixture
def nodes(cluster: Cluster, topic: str) -> Cluster:
    """Returns three nodes. The topic needs all of them in sync, node 1 is its main, and `s` is its subscription."""
    cluster[1].cli("cluster", "balance", "--pause")
    cluster.create_topic(topic)
    main = cluster[1]
    main.cli("topic", "settings", topic, "--set", "min-in-sync=3")
    if cluster.main_of(topic) is not main:
        main.cli("cluster", "elect", topic, "0", "--to", "1")
    main.cli("produce", topic, stdin="job\n" * MESSAGES)
    main.cli("subscription", "create", topic, "s", "--type", "shared", "--mode", "nonresilient", "--from", "earliest")
    return cluster


def stop_follower(nodes: Cluster, topic: str) -> None:
    nodes[3].stop()
    wait_for(lambda: 3 not in nodes[1].partitions(topic)[0]["in_sync"], "node 3 to leave the in-sync set")


def state(node: Node, topic: str, subscription: str = "s") -> Any:
    return node.cli_json("subscription", "describe", topic, subscription)["partitions"][0]


def flush_error(consumer: andyx.blocking.Consumer) -> str:
    try:
        consumer.flush_answers()
    except andyx.Unavailable as error:
        return error.message
    return ""


@contextlib.contextmanager
def waiting_cli_consumer(node: Node, topic: str, directory: Path, reason: str = "min-in-sync") -> Iterator[None]:
    """Enters when `consume` has said why it waits. On exit, it must have received each message once."""
    errors = directory / "stderr"
    options = ["-s", "s", "-n", str(MESSAGES), "--prefetch", "1"]
    command = [str(CLI), "--server", node.native, "--timeout", "120000", "consume", topic, *options]
    with (
        errors.open("w") as stderr,
        subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=stderr, env=ENVIRONMENT) as process,
    ):
        try:
            wait_for(lambda: reason in errors.read_text() or process.poll() is not None, "an explanation")
            assert process.poll() is None, errors.read_text()
            yield
            assert process.wait(PATIENCE_S) == 0, errors.read_text()
        finally:
            process.kill()
    assert state(node, topic)["floor"] == MESSAGES


def test_deletions_and_seeks_are_rejected_below_min_in_sync(nodes: Cluster, topic: str) -> None:
    main = nodes[1]
    stop_follower(nodes, topic)
    assert delete_records(main, topic, 2).error_code == NOT_ENOUGH_REPLICAS
    for path, body in (("purge", {"before": "latest"}), ("subscriptions/s/reset", {"to": "latest"})):
        assert "not_in_sync" in main.http_error("POST", f"{TOPICS}/{topic}/{path}", body).text
    assert (main.partitions(topic)[0]["start_offset"], state(main, topic)["floor"]) == (0, 0)

    nodes.start()
    main.http("POST", f"{TOPICS}/{topic}/purge", {"before": "offset:3"})
    for node in nodes:
        node.kill()
    nodes.start()
    assert main.cli("read", topic).count("job") == 1


def test_share_and_http_acknowledgements_fail_below_min_in_sync(nodes: Cluster, topic: str, group: str) -> None:
    main = nodes[1]
    subscription = f"{TOPICS}/{topic}/subscriptions/s"
    taken = main.http("POST", f"{subscription}/take?count=1&wait_ms=30000&lease_ms=300000")["messages"]
    acknowledgement = {"acknowledge": [taken[0]["id"]]}
    assert configure_group(main, group, auto_offset_reset="earliest") == 0
    with Member(main.connect(), group, topic_metadata(main, topic).topic_id) as member:
        member.poll_for(MESSAGES)
        stop_follower(nodes, topic)
        assert member.acknowledge((0, MESSAGES - 1, [ACCEPT])) == KAFKA_STORAGE_ERROR
        assert main.http_error("POST", f"{subscription}/answers", acknowledgement).status == 503

        nodes.start()
        main.cli("produce", topic, stdin="job\n")
        assert main.http("POST", f"{subscription}/answers", acknowledgement) == {"confirmed": 1, "late": 0}
        assert [each.offset for each in member.poll()] == [MESSAGES]
        assert member.acknowledge((MESSAGES, MESSAGES, [ACCEPT])) == 0


def test_a_share_acknowledgement_can_be_retried_until_it_is_confirmed(nodes: Cluster, topic: str, group: str) -> None:
    main = nodes[1]
    assert configure_group(main, group, auto_offset_reset="earliest") == 0
    with Member(main.connect(), group, topic_metadata(main, topic).topic_id) as member:
        member.poll_for(MESSAGES)
        stop_follower(nodes, topic)
        assert [member.acknowledge((1, 2, [ACCEPT])) for _ in range(2)] == [KAFKA_STORAGE_ERROR] * 2
        nodes.start()
        main.cli("produce", topic, stdin="job\n")
        assert member.acknowledge((1, 2, [ACCEPT])) == 0


def test_an_accept_is_not_a_retry_of_an_unconfirmed_release(nodes: Cluster, topic: str, group: str) -> None:
    main = nodes[1]
    assert configure_group(main, group, auto_offset_reset="earliest") == 0
    with Member(main.connect(), group, topic_metadata(main, topic).topic_id) as member:
        member.poll_for(MESSAGES)
        stop_follower(nodes, topic)
        assert member.acknowledge((1, 2, [RELEASE])) == KAFKA_STORAGE_ERROR
        assert member.acknowledge((1, 2, [ACCEPT])) == INVALID_RECORD_STATE


def test_a_paused_consumer_resumes_without_extra_failures(
    nodes: Cluster, topic: str, caplog: pytest.LogCaptureFixture
) -> None:
    main = nodes[1]
    with main.client() as client, client.subscribe(topic, "s", answer_timeout_ms=500) as consumer:
        first, *others = [receive(consumer) for _ in range(MESSAGES)]
        stop_follower(nodes, topic)
        consumer.unacknowledge(first)
        consumer.acknowledge(others)
        assert flush_error(consumer)
        wait_for(lambda: "min-in-sync" in flush_error(consumer), "an explanation")
        assert "min-in-sync" in caplog.text
        assert state(main, topic)["blocked_code"] == "awaiting_replicas"
        assert consumer.receive(0) is None

        nodes.start()
        again = receive(consumer)
        assert (again.offset, again.delivery_count) == (first.offset, 2)
        consumer.acknowledge(again)
        wait_for(lambda: not flush_error(consumer), "the confirmation")
    assert state(main, topic)["floor"] == MESSAGES


def test_successive_ordered_consumers_do_not_add_up_unconfirmed_acknowledgements(nodes: Cluster, topic: str) -> None:
    main = nodes[1]
    main.cli("subscription", "create", topic, "ordered", "--from", "earliest")
    stop_follower(nodes, topic)
    with main.client() as client:
        first = client.subscribe(topic, "ordered", answer_timeout_ms=500)
        first.acknowledge(receive(first))
        wait_for(lambda: "min-in-sync" in flush_error(first), "an unconfirmed acknowledgement")
        with main.client(request_timeout_ms=3_000) as other, pytest.raises(andyx.Error, match="not_in_sync"):
            other.subscribe(topic, "ordered", take_over=True)
        with contextlib.suppress(andyx.Error):
            first.close()

    nodes.start()
    with main.client() as client, client.subscribe(topic, "ordered", take_over=True) as second:
        assert receive(second).offset == 1


def test_ack_timeouts_create_no_dead_letters_below_min_in_sync(nodes: Cluster, topic: str) -> None:
    main = nodes[1]
    stop_follower(nodes, topic)
    with main.client() as client, client.subscribe(topic, "s", ack_timeout_ms=1_000, max_deliveries=1) as consumer:
        messages = [receive(consumer) for _ in range(MESSAGES)]
        wait_for(lambda: state(main, topic)["blocked_code"] == "awaiting_replicas", "the ack timeout")
        assert state(main, topic)["in_flight"] == MESSAGES
        consumer.acknowledge(messages)
        nodes.start()
    assert state(main, topic)["dead_lettered"] == 0


def test_a_consumer_explains_a_pause_without_a_controller(nodes: Cluster, topic: str) -> None:
    with nodes[1].client() as client, client.subscribe(topic, "s", answer_timeout_ms=500) as consumer:
        messages = [receive(consumer) for _ in range(MESSAGES)]
        nodes[2].kill()
        nodes[3].kill()
        consumer.acknowledge(messages)
        wait_for(lambda: "in-sync" in flush_error(consumer), "an explanation")
        nodes.start()
        wait_for(lambda: not flush_error(consumer), "the confirmation")


def test_consume_explains_a_pause_and_resumes(nodes: Cluster, topic: str, tmp_path: Path) -> None:
    stop_follower(nodes, topic)
    with waiting_cli_consumer(nodes[1], topic, tmp_path):
        assert "timed_out" in nodes[1].try_cli("subscription", "create", topic, "new", "--from", "earliest").stderr
        nodes.start()
    assert nodes[1].cli("consume", topic, "-s", "new", "-n", "1") == "job\n"


def test_an_unreadable_partition_says_so(nodes: Cluster, topic: str, tmp_path: Path) -> None:
    nodes[1].kill()
    main = nodes.main_of(topic)
    wait_for(lambda: "min-in-sync" in main.try_cli("cluster", "status").stdout, "a note in the cluster status")
    with waiting_cli_consumer(main, topic, tmp_path):
        assert state(main, topic)["blocked_code"] == "awaiting_replicas"
        nodes.start()


def test_a_partition_without_a_reachable_main_says_so(nodes: Cluster, topic: str, tmp_path: Path) -> None:
    nodes[2].kill()
    nodes[1].kill()
    with waiting_cli_consumer(nodes[3], topic, tmp_path, "cannot be read"):
        assert "cannot be read" in nodes[3].try_cli("cluster", "status").stdout
        nodes.start()


@pytest.mark.parametrize("rejects", [True, False], ids=["rejected", "delivery-limit"])
def test_dead_letters_move_after_a_crash_without_a_consumer(
    start_node: Callable[..., Node], topic: str, rejects: bool
) -> None:
    count = 1_000
    node = start_node()
    node.cli("produce", topic, stdin="job\n" * count)
    with (
        node.client() as client,
        client.subscribe(
            topic, "s", type="shared", mode="nonresilient", start="earliest", max_deliveries=1
        ) as consumer,
    ):
        messages = [receive(consumer) for _ in range(count)]
        (consumer.dead_letter if rejects else consumer.unacknowledge)(messages)
    node.restart()
    wait_for(lambda: state(node, topic)["floor"] == count, "the dead letters to move")
    assert node.partitions(f"{topic}.dead")[0]["committed_offset"] == count
