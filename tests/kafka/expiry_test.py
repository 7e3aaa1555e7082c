"""Messages that expire by their header or by a subscription's maximum age, and share groups that skip them."""

import json
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import pytest

from support.aging import DAY_S, HOUR_S, Clock, metrics
from support.backups import Store, back_up, restore
from support.mirroring import LOG_APPEND_TIME, READ_ONLY, Mirror, SourceRecord, source_batch
from support.nodes import Cluster, Node
from support.raw import record_batch
from support.raw_worker import RawWorker
from support.records import fetch, produce, values_of
from support.servers import Servers
from support.share import RELEASE
from support.share_queue import Queue
from support.timed_messages import EXPIRES, cancel, consume, counts, expires_in, send_delayed, wait_for_counts
from support.waiting import PATIENCE_S, wait_for

Shifted = tuple[Node, Clock]
TYPES = ["unique", "shared --mode nonresilient", "queue --key-ordered"]


@pytest.fixture
def shifted(servers: Servers, tmp_path: Path) -> Shifted:
    node = servers.new_node()
    clock = Clock(tmp_path / "clock", node)
    node.start()
    return node, clock


def send_kafka(node: Node, topic: str, value: str, expires: str | None, codec: str = "none", count: int = 1) -> None:
    header = (EXPIRES, None if expires is None else expires.encode())
    assert produce(node, topic, record_batch([value.encode()] * count, headers=[header], codec=codec)).error_code == 0


def dead_letters(node: Node, topic: str) -> list[dict[str, str]]:
    lines = node.cli("read", f"{topic}.dead", "--format", "%h\\n").splitlines()
    return [dict(header.split("=", 1) for header in line.split(",")) for line in lines]


@pytest.mark.basic
@pytest.mark.parametrize("options", TYPES)
def test_the_header_of_any_producer_is_honored(node: Node, topic: str, options: str) -> None:
    node.create_topic(topic)
    node.cli("subscription", "create", topic, "s", "--type", *options.split())
    codecs = ["none", "gzip", "snappy", "lz4", "zstd"]
    for codec in codecs:
        send_kafka(node, topic, "expired" * 10, "1", codec, 100)
        send_kafka(node, topic, codec * 100, expires_in(HOUR_S), codec)
    invalid = [None, "", "-1", " 1", "9" * 30]
    for value in invalid:
        send_kafka(node, topic, "invalid", value)
    rows = [{"payload": str(n), "key": str(n % 7), "headers": {EXPIRES: "1"} if n % 3 else {}} for n in range(3_000)]
    node.cli("produce", topic, "--input", "json", "--compression", "zstd", stdin="\n".join(map(json.dumps, rows)))
    expected = [codec * 100 for codec in codecs] + ["invalid"] * len(invalid) + [str(n) for n in range(0, 3_000, 3)]
    assert sorted(consume(node, topic, "s", len(expected))) == sorted(expected)
    wait_for_counts(node, topic, "s", ttl_expired=2_500, lag_messages=0, filtered=0, expired=0)
    assert metrics(node, "andyx_subscription_ttl_expired_messages_total", topic) == [2_500]
    assert values_of(fetch(node, topic))[0] == b"expired" * 10


@pytest.mark.parametrize("options", TYPES)
def test_retries_and_delayed_messages_expire(shifted: Shifted, topic: str, options: str) -> None:
    node, clock = shifted
    node.create_topic(topic)
    node.cli("subscription", "create", topic, "s", "--dead-letter-expired", "--type", *options.split())
    node.cli("produce", topic, "delayed", "--deliver-at", "+1h", "--ttl", "10m")
    node.cli("produce", topic, "retried", "--ttl", "10m", "--key", "k")
    assert consume(node, topic, "s", 1, "--answer", "unack", "--delay", "2s") == ["retried"]
    clock.set_ahead(2 * HOUR_S)
    node.cli("produce", topic, "live", "--key", "k")
    with node.client() as client, client.subscribe(topic, "s") as consumer:
        message = consumer.receive(60_000)
        assert message and message.payload == b"live"
        consumer.acknowledge(message)
        wait_for_counts(node, topic, "s", ttl_expired=2, dead_lettered=2, lag_messages=0)
    assert {letter["andyx-dead-reason"] for letter in dead_letters(node, topic)} == {"expired"}
    # Neither the letters nor the redriven messages expire again.
    assert sorted(consume(node, f"{topic}.dead", "s", 2)) == ["delayed", "retried"]
    node.cli("dead", "redrive", topic)
    assert sorted(consume(node, topic, "s", 2)) == ["delayed", "retried"]


def test_a_maximum_age_applies_without_a_consumer(shifted: Shifted, topic: str) -> None:
    node, clock = shifted
    send_delayed(node, topic, 1, "+1d")
    node.cli("produce", topic, "--count", "1000", "--template", "%i")
    node.cli("subscription", "create", topic, "s", "--from", "earliest", "--max-age", "1h")
    assert consume(node, topic, "s", 1) == ["1"]
    clock.set_ahead(2 * HOUR_S)
    node.kill()
    node.start()
    wait_for_counts(node, topic, "s", ttl_expired=999, delayed=1, lag_messages=0)
    clock.set_ahead(DAY_S + 600)
    assert consume(node, topic, "s", 1) == ["0"]


def test_a_ttl_applies_without_a_consumer_also_after_a_restart(shifted: Shifted, topic: str) -> None:
    node, clock = shifted
    node.create_topic(topic)
    node.cli("subscription", "create", topic, "s", "--dead-letter-expired")
    for ttl in "1ms", "1h", "1d":
        node.cli("produce", topic, "--count", "10", "--ttl", ttl)
    # Describing the subscription would read its oldest message.
    wait_for(lambda: len(node.try_cli("read", f"{topic}.dead").stdout.splitlines()) == 10, "the first letters")
    node.kill()
    clock.set_ahead(2 * HOUR_S)
    node.start()
    wait_for(lambda: len(dead_letters(node, topic)) == 20, "more letters")
    wait_for_counts(node, topic, "s", ttl_expired=20, lag_messages=10)


@pytest.mark.parametrize("options", ["unique", "queue --key-ordered"])
def test_an_expired_retry_frees_the_messages_that_wait_for_it(shifted: Shifted, topic: str, options: str) -> None:
    node, clock = shifted
    node.create_topic(topic)
    node.cli("subscription", "create", topic, "s", "--type", *options.split())
    if options != "unique":
        node.cli("produce", topic, "older retry", "--key", "other")
        consume(node, topic, "s", 1, "--answer", "unack", "--delay", "1h")
    node.cli("produce", topic, "retry", "--key", "k", "--ttl", "10m")
    assert consume(node, topic, "s", 1, "--answer", "unack", "--delay", "1h") == ["retry"]
    node.cli("produce", topic, "next", "--key", "k")
    with node.client() as client, client.subscribe(topic, "s") as consumer:
        clock.set_ahead(1_200)
        message = consumer.receive(PATIENCE_S * 1000)
        assert message and message.payload == b"next"
    wait_for_counts(node, topic, "s", ttl_expired=1)


def check_expiry_of_prefetched(node: Node, topic: str, max_age_s: int) -> bool:
    """Returns False if the machine was so slow that a message which should be received may have expired."""
    timer = f"{topic}-timer"
    for each in topic, timer:
        node.create_topic(each)
    for each, name in (topic, "saved"), (topic, "expiring"), (timer, "s"):
        node.cli("subscription", "create", each, name, "--max-age", f"{max_age_s}s")
    with node.client() as client, client.subscribe(topic, "saved") as saved, client.subscribe(topic, "expiring") as expiring:
        deadline = time.monotonic() + max_age_s
        node.cli("produce", topic, "old")
        wait_for(lambda: all(any(counts(node, topic, each, "in_flight", "ttl_expired")) for each in ("saved", "expiring")))
        client.admin.alter_subscription(topic, "saved", max_age_ms=0)
        if time.monotonic() >= deadline:
            return False
        # A client counts the remaining time from the arrival of a message, so the timer starts after that.
        node.cli("produce", timer, "later")
        wait_for_counts(node, timer, "s", ttl_expired=1)
        node.cli("produce", topic, "new")
        received = expiring.receive(max_age_s * 1000), saved.receive(PATIENCE_S * 1000)
        if received[0] is None:
            return False
        for consumer, message, expected in zip((expiring, saved), received, (b"new", b"old"), strict=True):
            assert message and message.payload == expected
            consumer.acknowledge(message)
        name = "andyx_subscription_ttl_expired_messages_total"
        wait_for(lambda: metrics(node, name, topic, 'subscription="expiring"') == [1], "the metric")
    return True


def test_prefetched_messages_expire_unless_the_maximum_age_is_removed(node: Node, topic: str) -> None:
    assert any(check_expiry_of_prefetched(node, f"{topic}-{seconds}s", seconds) for seconds in (3, 10, 30))


def test_a_replay_has_no_maximum_age_even_after_a_crash(shifted: Shifted, topic: str) -> None:
    node, clock = shifted
    node.cli("produce", topic, stdin="a\nb\nnever processed\n")
    node.cli("subscription", "create", topic, "s", "--from", "earliest", "--max-age", "1h", "--dead-letter-expired")
    assert consume(node, topic, "s", 2) == ["a", "b"]
    for _ in range(2):
        node.cli("subscription", "reset", topic, "s", "--to", "earliest", "--yes")
    node.kill()
    clock.set_ahead(2 * HOUR_S)
    node.start()
    node.cli("produce", topic, stdin="c\nd\ne\n")
    assert consume(node, topic, "s", 3) == ["a", "b", "c"]
    wait_for_counts(node, topic, "s", ttl_expired=1, dead_lettered=1)


def test_a_stream_that_opens_during_a_pause_learns_of_it_and_of_its_end(node: Node, topic: str) -> None:
    node.create_topic(topic)
    node.cli("subscription", "create", topic, "s", "--type", "queue")
    node.cli("subscription", "pause", topic, "s")
    with closing(RawWorker(node, topic)) as first, closing(RawWorker(node, topic)) as second:
        assert not (first.is_paused or second.is_paused), "a client ignores frames that precede the response"
        first.read_until(lambda: first.is_paused)
        second.read_until(lambda: second.is_paused)
        node.cli("subscription", "resume", topic, "s")
        second.read_until(lambda: not second.is_paused)


def test_a_temporary_subscription_outlasts_a_pause_that_has_an_end(node: Node, topic: str) -> None:
    node.create_topic(topic)
    for name, end in ("limited", ["--for", "1h"]), ("unlimited", []):
        node.cli("subscription", "create", topic, name)
        node.cli("subscription", "pause", topic, name, *end)
        # The command ends by describing the subscription, so a consumer keeps it until then.
        with node.client() as client, client.subscribe(topic, name, create=False):
            node.cli("subscription", "alter", topic, name, "--delete-after-idle", "1s", "--yes")
    wait_for(lambda: "unlimited" not in node.cli("subscription", "list", topic, "--names"), "the first deletion")
    with node.client() as client, client.subscribe(topic, "limited", create=False):
        node.cli("subscription", "resume", topic, "limited")
    wait_for(lambda: not node.cli("subscription", "list", topic, "--names"), "the second deletion")


def test_a_lower_maximum_age_applies_immediately(node: Node, topic: str) -> None:
    node.cli("produce", topic, "m")
    node.cli("subscription", "create", topic, "s", "--from", "earliest", "--max-age", "1d")
    node.cli("subscription", "alter", topic, "s", "--max-age", "1ms", "--yes")
    # With the previous age, the next periodic check is a minute away.
    wait_for(lambda: counts(node, topic, "s", "ttl_expired") == (1,), "the expiry", seconds=30)


def test_a_backlog_is_not_read_again_until_it_can_expire(shifted: Shifted) -> None:
    node, clock = shifted
    clock.set_ahead(HOUR_S)
    node.create_topic("idle", 20)
    for partition in range(20):
        node.cli("produce", "idle", "--partition", str(partition), "m")
    node.kill()
    clock.set_ahead(0)
    node.start()
    node.create_topic("timer")
    for topic in "idle", "timer":
        node.cli("subscription", "create", topic, "s", "--from", "earliest", "--max-age", "1s")

    (before,) = metrics(node, "andyx_read_tasks_total")
    for number in range(1, 7):
        node.cli("produce", "timer", "m")
        wait_for_counts(node, "timer", "s", ttl_expired=number)
    # Each partition is read for the first check and for the lag in the metrics, but not for the other five checks.
    reads = metrics(node, "andyx_read_tasks_total")[0] - before
    assert reads <= 3 * 20
    clock.set_ahead(2 * HOUR_S)
    wait_for_counts(node, "idle", "s", ttl_expired=1)


@pytest.mark.parametrize("options", TYPES)
def test_messages_expire_during_a_pause(shifted: Shifted, topic: str, options: str) -> None:
    node, clock = shifted
    node.create_topic(topic)
    settings = "--max-age", "9s", "--dead-letter-expired", "--where", "n > 0", "--type", *options.split()
    clock.set_ahead(HOUR_S)  # The test controls when the messages expire, but the checks stay frequent.
    node.cli("produce", topic, "--key", "k", stdin="".join(f'{{"n":{number % 4}}}\n' for number in range(1, 401)))
    node.cli("produce", topic, "--deliver-at", "+2h", stdin='{"n":1}\n' * 2)
    clock.set_ahead(0)
    node.cli("subscription", "create", topic, "s", "--from", "earliest", *settings)
    cancel(node, topic, [400])
    with node.client() as client, client.subscribe(topic, "s", credit_messages=1) as consumer:
        held = consumer.receive(PATIENCE_S * 1000)
        assert held
        node.cli("subscription", "pause", topic, "s")
        clock.set_ahead(4 * HOUR_S)
        consumer.unacknowledge(held)
    wait_for_counts(
        node, topic, "s", ttl_expired=301, dead_lettered=301, filtered=100, cancelled=1, lag_messages=0, blocked_code="paused"
    )
    offsets = sorted(int(letter["andyx-dead-offset"]) for letter in dead_letters(node, topic))
    assert offsets == [offset for offset in range(400) if offset % 4 != 3] + [401]


@pytest.mark.parametrize("options", TYPES)
def test_expired_and_cancelled_messages_do_not_use_up_the_rate(shifted: Shifted, topic: str, options: str) -> None:
    node, clock = shifted
    node.create_topic(topic)
    node.cli("subscription", "create", topic, "s", "--max-rate", "10", "--dead-letter-expired", "--type", *options.split())
    send_delayed(node, topic, 1_001)
    cancel(node, topic, range(1_000))
    rows = [{"payload": f"m{n}", "key": str(n % 7), "headers": {EXPIRES: "1"} if n % 100 else {}} for n in range(1_000)]
    node.cli("produce", topic, "--input", "json", stdin="\n".join(map(json.dumps, rows)))
    clock.set_ahead(2 * HOUR_S)
    expected = {"1000", *(f"m{n}" for n in range(0, 1_000, 100))}
    with node.client() as client, client.subscribe(topic, "s") as consumer:
        while expected:
            message = consumer.receive(PATIENCE_S * 1000)
            assert message
            expected.remove(message.payload.decode())
            consumer.acknowledge(message)
        wait_for_counts(node, topic, "s", ttl_expired=990, dead_lettered=990, cancelled=1_000, lag_messages=0)


def test_a_limited_share_group_receives_slices_without_expired_messages(queue: Queue) -> None:
    queue.create()
    member = queue.started_member()
    queue.node.cli("subscription", "alter", queue.topic, queue.subscription, "--max-rate", "20")
    rows = [{"payload": str(n), "headers": {EXPIRES: "1"} if n % 100 else {}} for n in range(2_001)]
    queue.node.cli("produce", queue.topic, "--input", "json", stdin="\n".join(map(json.dumps, rows)))
    values: list[bytes] = []
    while len(values) < 21:
        values += [each.value for each in member.poll()]
    assert values == [b"%d" % n for n in range(0, 2_001, 100)]
    wait_for_counts(queue.node, queue.topic, queue.subscription, ttl_expired=1_980)


@pytest.mark.parametrize("attributes", [0, LOG_APPEND_TIME])
def test_the_header_in_a_mirrored_batch_is_honored(node: Node, topic: str, attributes: int) -> None:
    node.create_topic(topic, 1, *READ_ONLY)
    node.cli("subscription", "create", topic, "s", "--dead-letter-expired")

    def batch(base: int, time_ms: int) -> bytes:
        expired = SourceRecord(base + 1, time_ms, None, b"expired" * 50, [(EXPIRES, b"1")])
        live = SourceRecord(base + 3, time_ms, None, b"live", [(EXPIRES, expires_in(HOUR_S).encode())])
        return source_batch(base, base + 5, [expired, live], "gzip", attributes)

    # The timestamps of a source can fall, and can be in the future.
    batches = batch(10, 1_600_000_000_000) + batch(20, 1_500_000_000_000) + batch(30, int(expires_in(DAY_S)))
    with Mirror(node, topic) as mirror:
        assert mirror.append(0, 35, batches).accepted
    assert consume(node, topic, "s", 3) == ["live"] * 3
    wait_for_counts(node, topic, "s", ttl_expired=3, dead_lettered=3, lag_messages=0)
    assert [letter["andyx-dead-offset"] for letter in dead_letters(node, topic)] == ["11", "21", "31"]


@pytest.mark.failover
def test_an_expired_backlog_becomes_dead_letters_exactly_once(cluster: Cluster, topic: str) -> None:
    count = 5_000
    cluster.create_topic(topic)
    cluster.create_topic(f"{topic}.dead")
    main = cluster.main_of(topic)
    main.cli("produce", topic, "--count", str(count))
    main.cli("subscription", "create", topic, "s", "--from", "earliest", "--max-age", "1ms", "--dead-letter-expired")
    wait_for(lambda: main.partitions(f"{topic}.dead")[0]["committed_offset"] > 0, "the first letters")
    main.kill()
    other = cluster.main_of(topic)
    wait_for_counts(other, topic, "s", ttl_expired=count, dead_lettered=count, lag_messages=0)
    assert [int(letter["andyx-dead-offset"]) for letter in dead_letters(other, topic)] == list(range(count))


def test_expiry_and_its_count_survive_a_restore(start_node: Callable[..., Node], tmp_path: Path) -> None:
    store = Store(tmp_path)
    node = start_node(*store.options)
    node.create_topic("t")
    for _ in range(2):
        send_kafka(node, "t", "expired", "1")
        node.cli("produce", "t", "live")
        if not node.cli("subscription", "list", "t", "--names").split():
            assert consume(node, "t", "s", 1) == ["live"]
            node.cli("produce", "t", "ahead")  # Without it, the next message would expire before the backup.
    back_up(node)
    restore(node, *store.options, "--take-over")
    wait_for_counts(node, "t", "s", ttl_expired=1)
    assert consume(node, "t", "s", 2) == ["ahead", "live"]
    wait_for_counts(node, "t", "s", ttl_expired=2)


def test_a_share_group_skips_expired_and_cancelled_messages(shifted: Shifted, topic: str, group: str) -> None:
    node, clock = shifted
    queue = Queue(node, topic, group)
    queue.create()
    send_kafka(node, topic, "expired" * 10, "1", "zstd", 10)
    send_kafka(node, topic, "released", expires_in(HOUR_S), "gzip")
    send_delayed(node, topic, 2)
    cancel(node, topic, [11])
    with queue.members:
        member = queue.member()
        assert [each.offset for each in member.poll()] == [10]
        clock.set_ahead(2 * HOUR_S)
        assert member.acknowledge((10, 10, [RELEASE])) == 0
        assert [each.offset for each in member.poll()] == [12]
        wait_for_counts(node, topic, queue.subscription, ttl_expired=11, cancelled=1, lag_messages=1)


@pytest.mark.failover
def test_a_wrong_clock_expires_nothing(new_cluster: Callable[..., Cluster], tmp_path: Path, topic: str) -> None:
    cluster = new_cluster()
    clocks = {node.id: Clock(tmp_path / f"clock-{node.id}", node) for node in cluster}
    cluster.start()
    cluster.create_topic(topic, 1, "--replication-factor", "1")
    main = cluster.main_of(topic)
    main.cli("subscription", "create", topic, "s", "--max-age", "7d")
    main.cli("produce", topic, "--ttl", "1d", stdin="first\nsecond\n")
    clocks[main.id].set_ahead(30 * DAY_S)
    wait_for(lambda: metrics(main, "andyx_clock_error_seconds")[0], "the metric")
    assert consume(main, topic, "s", 1) == ["first"]
    main.restart()
    cluster.settle()
    assert consume(main, topic, "s", 1) == ["second"]
    wait_for_counts(main, topic, "s", ttl_expired=0)


@pytest.mark.failover
def test_the_status_reports_that_expiry_waits_for_the_clock(new_cluster: Callable[..., Cluster], topic: str) -> None:
    cluster = new_cluster()
    cluster.start()
    cluster.create_topic(topic, 1, "--replication-factor", "1")
    main = cluster.main_of(topic)
    main.cli("subscription", "create", topic, "s")
    main.cli("produce", topic, "old", "--header", f"{EXPIRES}=1")
    main.cli("produce", topic, "new")
    for node in cluster:
        node.kill()
    main.start()
    with ThreadPoolExecutor(1) as pool:
        consumed = pool.submit(consume, main, topic, "s", 1)
        wait_for_counts(main, topic, "s", blocked_code="awaiting_clock", ttl_expired=0)
        for node in cluster:
            if node is not main:
                node.start()
        assert consumed.result() == ["new"]
