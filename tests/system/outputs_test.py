"""The outputs of an acknowledgement are written exactly once and in order, or not at all."""

import contextlib
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest
from andyx import batch

from erasure_test import files_with, marker
from support.aging import metrics
from support.backups import Store, back_up, restore
from support.nodes import Cluster, Node
from support.raw_worker import RawWorker, output
from support.waiting import wait_for

Attach = Callable[..., RawWorker]


@pytest.fixture
def attach() -> Iterator[Attach]:
    with contextlib.ExitStack() as workers:

        def attempt(*arguments: Any, **options: Any) -> RawWorker | None:
            with contextlib.suppress(ConnectionError):
                return workers.enter_context(contextlib.closing(RawWorker(*arguments, **options)))
            return None

        yield lambda *arguments, **options: wait_for(lambda: attempt(*arguments, **options), "an open stream")


def create_source(node: Node, topic: str, messages: int, *subscription: str, replicas: int = 3) -> None:
    node.create_topic(topic, 1, *(["--replication-factor", "1"] if replicas == 1 else []))
    node.cli("subscription", "create", topic, "s", *subscription)
    node.cli("produce", topic, stdin="m\n" * messages)


def create_target(node: Node, topic: str, partitions: int = 1, *options: str) -> int:
    node.create_topic(topic, partitions, *options)
    return int(node.cli_json("topic", "describe", topic)["topic_id"])


def payloads(node: Node, topic: str, partition: int = 0) -> list[str]:
    return node.cli("read", topic, "--partition", str(partition), "--print", "value").splitlines()


def progress(node: Node, topic: str) -> dict[str, Any]:
    return dict(node.http("GET", f"/api/v3/topics/{topic}/subscriptions/s")["partitions"][0])


def await_blocked(node: Node, topic: str) -> None:
    wait_for(lambda: progress(node, topic)["blocked"] == "waiting for outputs to be written", "the blocked reason")


def test_outputs_keep_their_order_and_a_repeated_answer_writes_nothing(node: Node, topic: str, attach: Attach) -> None:
    create_source(node, topic, 500)
    target = create_target(node, f"{topic}-out", 2)
    worker = attach(node, topic)
    for attempt in ("first", "again"):
        requests = [
            worker.acknowledge(n, output(target, f"{attempt} {n}"), output(target, f"{attempt} {n}", n % 2)) for n in range(500)
        ]
        assert {worker.outcome(request) for request in requests} == {"done"}
        assert payloads(node, f"{topic}-out") == [f"first {n}" for n in range(500) for _ in range(2 - n % 2)]
        assert payloads(node, f"{topic}-out", 1) == [f"first {n}" for n in range(1, 500, 2)]
    assert progress(node, topic)["lag_messages"] == 0


def test_the_first_acknowledgement_of_a_job_writes_its_outputs_even_if_it_is_late(node: Node, topic: str, attach: Attach) -> None:
    create_source(node, topic, 1, "--type", "queue")
    target = create_target(node, f"{topic}-out")
    slow = attach(node, topic, credit=1, ack_timeout_ms=50)
    slow.read_until(lambda: slow.delivered)
    fast = attach(node, topic)
    fast.read_until(lambda: fast.delivered)
    assert not slow.has_dropped(slow.acknowledge(0, output(target, "slow")))
    assert fast.has_dropped(fast.acknowledge(0, output(target, "fast")))
    assert slow.has_dropped(slow.acknowledge(0, output(target, "slow")))
    assert payloads(node, f"{topic}-out") == ["slow"]


def test_the_outputs_of_a_deleted_input_are_written_or_rejected(start_node: Callable[..., Node], attach: Attach) -> None:
    node = start_node()
    create_source(node, "in", 3)
    target = create_target(node, "out")
    worker = attach(node, "in")
    worker.read_until(lambda: len(worker.delivered) == 3)
    assert worker.outcome(worker.acknowledge(0, output(target, "before"))) == "done"
    node.cli("topic", "purge", "in", "--yes")
    assert worker.outcome(worker.acknowledge(1, output(target, "deleted"))) == "done"
    assert payloads(node, "out") == ["before", "deleted"]
    assert worker.has_dropped(worker.acknowledge(1, output(target, "again")))
    node.kill()
    node.start()
    worker = attach(node, "in")
    assert [worker.outcome(worker.acknowledge(n, output(target, "late"))) for n in range(3)] == ["done", "done", "not_yours"]
    assert payloads(node, "out") == ["before", "deleted"]


def test_the_outputs_of_an_input_that_expired_after_its_timeout_are_rejected(node: Node, topic: str, attach: Attach) -> None:
    create_source(node, topic, 1, "--type", "queue")
    target = create_target(node, f"{topic}-out")
    slow = attach(node, topic, credit=1, ack_timeout_ms=50)
    slow.read_until(lambda: slow.delivered)
    node.cli("subscription", "pause", topic, "s")
    node.cli("subscription", "alter", topic, "s", "--max-age", "1ms", "--yes")
    wait_for(lambda: progress(node, topic)["ttl_expired"] == 1, "the expiry")
    assert slow.outcome(slow.acknowledge(0, output(target, "slow"))) == "not_yours"


def test_the_next_message_waits_for_the_outputs_to_a_key(node: Node, topic: str, attach: Attach) -> None:
    create_source(node, topic, 2, "--type", "shared")
    target = create_target(node, f"{topic}-out", 1, "--set", "key-index=true")
    worker = attach(node, topic)
    worker.read_until(lambda: worker.delivered)
    request = worker.acknowledge(0, output(target, "1", key=b"k", key_hash=batch.hash_key(b"k") & 0xFFFFFFFF))
    worker.read_until(lambda: len(worker.delivered) == 2)
    assert request in worker.responses


def test_one_rejected_output_rejects_all_and_fails_the_message(node: Node, topic: str, attach: Attach) -> None:
    create_source(node, topic, 1)
    good = create_target(node, f"{topic}-good")
    deleted = create_target(node, f"{topic}-deleted")
    node.cli("topic", "delete", f"{topic}-deleted", "--yes")
    corrupt = output(good, "x")
    corrupt.fields["batch"][-1] ^= 1
    key: dict[str, Any] = {"key": b"k", "key_hash": batch.hash_key(b"k") & 0xFFFFFFFF}

    def having(setting: str) -> int:
        return create_target(node, f"{topic}-{setting.split('=')[0]}", 2, "--set", setting)

    rejections = [
        ("unknown_topic", output(deleted, "x")),
        ("unknown_partition", output(good, "x", 1)),
        ("bad_checksum", corrupt),
        ("bad_argument", output(good, "x", message_id_hash=7)),
        ("bad_argument", output(good, "x", deliver_at_us=2**62)),
        ("message_too_large", output(good, "x" * 2**20)),
        ("message_too_large", output(having("max-message-bytes=1024"), "x" * 2_000)),
        ("topic_read_only", output(having("read-only=true"), "x")),
        ("schema_violation", output(having("schema-validation=payload"), "x")),
        ("bad_argument", output(having("cleanup-policy=compact"), "x")),
        ("bad_argument", output(having("key-index=true"), "x", 1 - batch.partition_of(b"k", 2), **key)),
    ]
    worker = attach(node, topic)
    for attempt, (error, rejected) in enumerate(rejections):
        worker.read_until(lambda: len(worker.delivered) > attempt)  # noqa: B023
        assert worker.outcome(worker.acknowledge(0, output(good, "rejected"), rejected)) == error, attempt
    assert worker.outcome(worker.acknowledge(0, output(good, "accepted"))) == "done"
    assert worker.outcome(worker.acknowledge(0, output(deleted, "x"))) == "done"
    assert payloads(node, f"{topic}-good") == ["accepted"]


def test_no_answer_overtakes_one_whose_schema_is_being_checked(node: Node, topic: str, attach: Attach) -> None:
    create_source(node, topic, 3)
    target = create_target(node, f"{topic}-out")
    checked = create_target(node, f"{topic}-checked", 1, "--set", "schema-validation=payload")
    worker = attach(node, topic)
    worker.read_until(lambda: len(worker.delivered) == 3)
    requests = [worker.acknowledge(n, output(checked if n == 1 else target, str(n))) for n in range(3)]
    assert [worker.outcome(request) for request in requests] == ["done", "schema_violation", "not_yours"]
    assert worker.taken_back == [2]
    for n in (1, 2):
        worker.read_until(lambda: n in worker.delivered[3:])  # noqa: B023
        assert worker.outcome(worker.acknowledge(n, output(target, str(n)))) == "done"
    assert payloads(node, f"{topic}-out") == ["0", "1", "2"]


def test_an_output_can_expire(node: Node, topic: str, attach: Attach) -> None:
    create_source(node, topic, 1)
    target = create_target(node, f"{topic}-out")
    node.cli("subscription", "create", f"{topic}-out", "s")
    worker = attach(node, topic)
    expired = output(target, "expired", headers=batch.encode_headers([("andyx-expires", b"1")]))
    assert worker.outcome(worker.acknowledge(0, expired, output(target, "kept"))) == "done"
    reader = attach(node, f"{topic}-out")
    reader.read_until(lambda: reader.delivered)
    assert reader.delivered == [1]


def test_outputs_need_the_permission_to_produce_and_wait_for_quotas(
    start_node: Callable[..., Node], topic: str, attach: Attach
) -> None:
    node = start_node()
    create_source(node, topic, 4)
    target = create_target(node, "out")
    for kind, path in (("tenant", "t"), ("product", "t/p"), ("component", "t/p/c")):
        node.cli(kind, "create", path)
    closed = create_target(node, "andyx://t/p/c/closed")
    node.cli("component", "settings", "t/p/c", "--set", "authorization=true")
    node.cli("tenant", "settings", "default", "--set", "quota-bytes-in=100000")
    worker = attach(node, topic)
    assert worker.outcome(worker.acknowledge(0, output(closed, "x"))) == "unauthorized"
    requests = [worker.acknowledge(n, *[output(target, str(n) * 20_000)] * 2) for n in range(4)]
    assert [worker.outcome(request) for request in requests] == ["done"] * 4
    assert [payload[0] for payload in payloads(node, "out")] == list("00112233")


def test_written_outputs_are_erased_from_an_idle_source(start_node: Callable[..., Node], attach: Attach) -> None:
    node = start_node("--generation-bytes", "1MiB", "--erase-within", "2s")
    create_source(node, "in", 2)
    target = create_target(node, "out")
    worker = attach(node, "in")
    assert worker.outcome(worker.acknowledge(0, output(target, marker("out").decode()))) == "done"
    assert files_with([node], "out")
    node.cli("topic", "delete", "out", "--yes")
    wait_for(lambda: not files_with([node], "out"), "erasure", pause_s=0.3)
    node.restart()
    assert progress(node, "in")["lag_messages"] == 1


def test_an_erasure_includes_recent_outputs_on_every_replica(cluster: Cluster, attach: Attach) -> None:
    create_source(cluster[1], "in", 1)
    target = create_target(cluster[1], "out")
    worker = attach(cluster.main_of("in"), "in")
    assert worker.outcome(worker.acknowledge(0, output(target, marker("recent").decode()))) == "done"
    assert files_with(cluster.nodes, "recent")
    cluster[1].cli("topic", "delete", "out", "--yes")
    cluster[1].cli("cluster", "erase", "--yes")
    assert not files_with(cluster.nodes, "recent")


def test_outputs_and_keys_continue_after_a_restore(start_node: Callable[..., Node], tmp_path: Path, attach: Attach) -> None:
    store = Store(tmp_path)
    node = start_node(*store.options)
    create_source(node, "in", 2)
    target = create_target(node, "out", 1, "--set", "key-index=true")
    key: dict[str, Any] = {"key": b"k", "key_hash": batch.hash_key(b"k") & 0xFFFFFFFF}
    worker = attach(node, "in")
    assert worker.outcome(worker.acknowledge(0, output(target, "before", **key))) == "done"
    back_up(node)
    restore(node, *store.options, "--take-over")
    assert node.cli("key", "get", "out", "k").strip() == "before"
    worker = attach(node, "in")
    for offset in (0, 1):
        assert worker.outcome(worker.acknowledge(offset, output(target, f"after {offset}", **key))) == "done"
    assert payloads(node, "out") == ["before", "after 1"]
    assert node.cli("key", "get", "out", "k").strip() == "after 1"


@pytest.mark.failover
def test_pending_outputs_outlast_a_crash_and_their_subscription(cluster: Cluster, topic: str, attach: Attach) -> None:
    create_source(cluster[1], topic, 20, "--type", "queue", replicas=1)
    target, doomed = (create_target(cluster[1], name, 3, "--replication-factor", "1") for name in ("out", "doomed"))
    source = cluster.main_of(topic)
    offline = next(node for node in reversed(cluster.nodes) if node is not source)
    far, near, lost = (
        next(index for index, each in enumerate(source.partitions(name)) if each["main"] == node.id)
        for name, node in (("out", offline), ("out", source), ("doomed", offline))
    )
    offline.kill()

    worker = attach(source, topic, credit=0)
    dropped = worker.acknowledge(0, output(doomed, "dropped", lost))
    pending = worker.acknowledge(1, output(target, "1", far))
    assert worker.outcome(worker.acknowledge(2, output(target, "near", near))) == "done"
    assert worker.outcome(worker.acknowledge(3)) == "done"
    await_blocked(source, topic)
    source.cli("topic", "delete", "doomed", "--yes", "--drop-outputs")
    assert worker.has_dropped(dropped)
    assert "dropping outputs" in source.log()
    assert pending not in worker.responses

    for n in range(4, 11):
        worker.acknowledge(n, output(target, f"{n} " + "x" * 900_000, far))
    wait_for(lambda: progress(source, topic)["lag_messages"] == 20 - 9, "4 MiB of pending outputs")
    other = attach(source, topic)
    assert other.outcome(other.acknowledge(19)) == "done"
    assert other.delivered == []
    # In the write window, they would stall the node's producers.
    assert metrics(source, "andyx_memory_used_bytes", '"requests"')[0] < 2**20
    assert progress(source, topic)["lag_messages"] == 20 - 10

    source.kill()
    offline.start()
    wait_for(lambda: (offline.poll_json("clusters", "cluster", "status") or {}).get("controller"), "a controller")
    # The change is stored, although the source cannot confirm it.
    offline.try_cli("topic", "settings", "out", "--set", "read-only=true", "--timeout", "2s")
    wait_for(lambda: offline.http("GET", "/api/v3/topics/out")["read_only"], "the setting")
    cluster.start()
    await_blocked(source, topic)
    worker = attach(source, topic)
    repeated = worker.acknowledge(1, output(target, "1", far))
    assert worker.outcome(worker.acknowledge(18)) == "done"
    assert worker.delivered == []
    source.cli("subscription", "delete", topic, "s", "--yes")
    assert worker.outcome(worker.send("Ping")) == "done"
    assert repeated not in worker.responses
    assert payloads(source, "out", far) == []
    source.cli("topic", "settings", "out", "--set", "read-only=false")
    assert worker.outcome(repeated) == "done"
    wait_for(lambda: source.partitions("out")[far]["committed_offset"] >= 6, "all outputs")
    assert [payload.split()[0] for payload in payloads(source, "out", far)] == ["1", "4", "5", "6", "7", "8"]
    assert payloads(source, "out", near) == ["near"]


@pytest.mark.failover
def test_failovers_of_the_target_and_the_source_repeat_nothing(cluster: Cluster, topic: str, attach: Attach) -> None:
    create_source(cluster[1], topic, 800)
    target = create_target(cluster[1], "out")
    cluster.settle()
    confirmed = 0
    for victim, end in (("out", 400), (topic, 800)):
        cluster.elect(topic, cluster[2])
        cluster.elect("out", cluster[3])
        doomed = cluster.main_of(victim)
        worker = attach(cluster[2], topic, credit=0)
        first = worker.acknowledge(confirmed, output(target, str(confirmed)))
        assert worker.outcome(first) == "done"
        for n in range(confirmed + 1, end):
            worker.acknowledge(n, output(target, str(n)))
        doomed.kill()
        worker.close()
        worker = attach(cluster.main_of(topic), topic, credit=0)
        requests = [worker.acknowledge(n, output(target, str(n))) for n in range(confirmed, end)]
        assert {worker.outcome(request) for request in requests} == {"done"}
        worker.close()
        assert payloads(cluster.main_of("out"), "out") == [str(n) for n in range(end)]
        confirmed = end
        cluster.start()
