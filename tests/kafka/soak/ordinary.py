"""Ten ordinary applications on a healthy cluster, which must raise neither a problem nor an alert."""

import contextlib
import http.client
import json
import time
from email.utils import parsedate_to_datetime
from pathlib import Path

from confluent_kafka import Consumer, Producer, TopicPartition

from soak.alerts import Alerts
from support.aging import DAY_S, HOUR_S, Clock
from support.nodes import Cluster, Node, run_program
from support.waiting import PATIENCE_S, wait_for

PARTITIONS, MESSAGES, STEP_DAYS = 3, 30, 6
TOPIC_SETTINGS = {
    "orders": [],  # a Kafka group that keeps up
    "clicks": [],  # a sink that assigns its partitions, and commits every few minutes
    "invoices": ["tolerated-lag-ms=26h"],  # a nightly subscription
    "usage": ["tolerated-lag-ms=8d"],  # a weekly Kafka group
    "ledger": ["tolerated-lag-ms=20m"],  # transactions of ten minutes
    "mails": [],  # a job queue with delayed jobs
    "imports": ["dedup-window-ms=600000"],  # an import that is repeated
    "prices": ["cleanup-policy=compact"],  # keys that are overwritten
    "alarms": [],  # messages with a TTL
    "logs": [],  # no consumer
}


def time_of(node: Node) -> float:
    with contextlib.closing(http.client.HTTPConnection(node.http_address, timeout=PATIENCE_S)) as connection:
        connection.request("GET", "/readyz")
        return parsedate_to_datetime(connection.getresponse().headers["Date"]).timestamp()


class Applications:
    def __init__(self, cluster: Cluster, clock: Clock, alerts: Alerts) -> None:
        self._cluster, self._clock, self._alerts = cluster, clock, alerts
        self._cli = cluster[1].cli
        self._config = {"bootstrap.servers": cluster.kafka, "log_level": 0, "retry.backoff.ms": 20}
        for topic, settings in TOPIC_SETTINGS.items():
            cluster.create_topic(topic, PARTITIONS, *(word for setting in settings for word in ("--set", setting)))
            if topic != "prices":
                self._cli("retention", "set", topic, "--retention", "10d", "--yes")
        for topic, options in {"invoices": [], "alarms": [], "mails": ["--type", "queue"]}.items():
            self._cli("subscription", "create", topic, "app", "--from", "earliest", *options)

    def live(self, day: int) -> None:
        start_s = day * DAY_S
        self._set_ahead(start_s)
        if day > STEP_DAYS:
            self._alerts.check(f"before the weekly job of day {day}")
            self._read_group("usage", MESSAGES)
        for topic in "orders", "clicks", "invoices", "usage", "logs":
            self._produce(topic)
        self._read_group("orders", MESSAGES, subscribes=True)
        self._produce("alarms", "--ttl", "365d")
        self._consume("alarms")
        self._produce("mails", "--deliver-at", "1s")
        for _ in range(2):
            self._produce_json("imports", [{"headers": {"id": f"{day}-{i}"}} for i in range(MESSAGES)], "--message-id-header", "id")
        self._produce_json("prices", [{"key": str(i)} for i in range(MESSAGES)])
        self._consume("mails", "--exec", "true")
        self._write_slowly(day, start_s)
        self._set_ahead(start_s + 23 * HOUR_S)
        self._alerts.check(f"before the nightly job of day {day}")
        self._consume("invoices")

    def _write_slowly(self, day: int, start_s: int) -> None:
        """Keeps a transaction open while the sink commits every three minutes."""
        producer = Producer({**self._config, "transactional.id": "ledger", "transaction.timeout.ms": 900_000})
        producer.init_transactions(PATIENCE_S)
        producer.begin_transaction()
        producer.produce("ledger", "entry")
        producer.flush(PATIENCE_S)
        self._read_group("clicks", MESSAGES)
        for minute in 3, 6, 9:
            self._produce("clicks")
            self._set_ahead(start_s + 60 * minute)
            if minute == 9:
                self._alerts.check(f"during the transaction of day {day}")
            self._read_group("clicks", MESSAGES)
        producer.commit_transaction(PATIENCE_S)
        self._read_group("ledger", 1)

    def _set_ahead(self, seconds: int) -> None:
        """Waits for the nodes, because they accept a jump of their clocks only after they have compared them."""
        self._clock.set_ahead(seconds)
        wanted_s = int(time.time()) + seconds
        wait_for(lambda: all(time_of(node) >= wanted_s for node in self._cluster), "the new time")

    def _produce(self, topic: str, *options: str) -> None:
        self._cli("produce", topic, *options, stdin="message\n" * MESSAGES)

    def _produce_json(self, topic: str, messages: list[dict[str, object]], *options: str) -> None:
        lines = "".join(json.dumps({"payload": "message", **message}) + "\n" for message in messages)
        self._cli("produce", topic, "--input", "json", *options, stdin=lines)

    def _consume(self, topic: str, *options: str) -> None:
        self._cli("consume", topic, "--subscription", "app", "--count", str(MESSAGES), *options)

    def _read_group(self, topic: str, count: int, *, subscribes: bool = False) -> None:
        config = {"group.id": topic, "enable.auto.commit": False, "auto.offset.reset": "earliest", "fetch.wait.max.ms": 20}
        with contextlib.closing(Consumer({**self._config, **config})) as consumer:
            if subscribes:
                consumer.subscribe([topic])
            else:
                consumer.assign([TopicPartition(topic, index) for index in range(PARTITIONS)])
            assert len(consumer.consume(count, PATIENCE_S)) == count
            consumer.commit(asynchronous=False)


def live_ordinarily(directory: Path, cluster: Cluster, months: int) -> None:
    """Runs one day in six. Node 3 has a disk of 4 GB, and each month ends with a rolling restart."""
    clock = Clock(directory / "clock", *cluster)
    with contextlib.ExitStack() as stack:
        small = cluster[3].data
        small.mkdir()
        mounted = run_program("mount", "-t", "tmpfs", "-o", "size=4g,mode=700", "tmpfs", small)
        assert mounted.returncode == 0, f"the small disk needs root: {mounted.stderr}"
        stack.callback(run_program, "umount", "--lazy", small)
        cluster.start()
        alerts = stack.enter_context(contextlib.closing(Alerts(directory, cluster)))
        applications = Applications(cluster, clock, alerts)
        for day in range(STEP_DAYS, 30 * months + 1, STEP_DAYS):
            applications.live(day)
            if day % 30:
                continue
            for node in cluster:
                node.stop()
                cluster.start()
            alerts.check(f"after the rolling restart of day {day}")
            print(f"month {day // 30}: no problem and no alert in {alerts.checks} checks", flush=True)
