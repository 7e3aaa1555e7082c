"""What the two tenants of tools/soak do in each step."""

import contextlib
import random
from typing import Any

from confluent_kafka import Consumer, Producer, TopicPartition
from kafka.protocol.metadata import FindCoordinatorRequest, MetadataRequest
from kafka.protocol.producer import InitProducerIdRequest

from support.aging import NOISY
from support.groups import commit_request, partition_errors
from support.nodes import Cluster
from support.raw import Connection, record_batch
from support.records import produce_request
from support.waiting import PATIENCE_S

ORDER_PARTITIONS, CLICK_PARTITIONS = 3, 24
INVALID_COMMIT_OFFSET_SIZE = 28


class CheckedTenant:
    """Writes orders in transactions. Two groups and a subscription must get each of them exactly once."""

    def __init__(self, cluster: Cluster) -> None:
        self.checked = 0
        self._cluster = cluster
        self._config = {"bootstrap.servers": cluster.kafka, "log_level": 0, "retry.backoff.ms": 20}
        self._unread: dict[str, list[str]] = {"billing": [], "audit": []}
        self._audited_day = 0
        cluster.create_topic("orders", ORDER_PARTITIONS)
        cluster[1].cli("retention", "set", "orders", "--retention-soft", "2d")
        cluster[1].cli("subscription", "create", "orders", "shipping", "--from", "earliest")

    def step(self, day: int) -> None:
        orders = [f"order-{day}-{i}" for i in range(60)]
        self._write(day, orders)
        for unread in self._unread.values():
            unread += orders
        self._read("billing")
        if not self._audited_day or day >= self._audited_day + 5:  # soft retention must wait for it
            self._audited_day = day
            self._read("audit")
        shipped = self._cluster[1].cli("consume", "orders", "--subscription", "shipping", "--count", str(len(orders)))
        self._compare("shipping", shipped.split(), orders)

    def _write(self, day: int, orders: list[str]) -> None:
        producer = Producer({**self._config, "transactional.id": f"orders-{day}"})
        producer.list_topics("orders", PATIENCE_S)
        producer.init_transactions(PATIENCE_S)
        for values, end in ((["aborted"] * 3, producer.abort_transaction), (orders, producer.commit_transaction)):
            producer.begin_transaction()
            for index, value in enumerate(values):
                producer.produce("orders", value, partition=index % ORDER_PARTITIONS)
            producer.flush(PATIENCE_S)
            end(PATIENCE_S)

    def _read(self, group: str) -> None:
        expected, self._unread[group] = self._unread[group], []
        config = {"group.id": group, "enable.auto.commit": False, "auto.offset.reset": "earliest"}
        with contextlib.closing(Consumer({**self._config, **config, "fetch.wait.max.ms": 20})) as consumer:
            consumer.assign([TopicPartition("orders", index) for index in range(ORDER_PARTITIONS)])
            records = consumer.consume(len(expected), PATIENCE_S)
            self._compare(group, [(record.value() or b"").decode() for record in records], expected)
            consumer.commit(asynchronous=False)

    def _compare(self, reader: str, received: list[str], expected: list[str]) -> None:
        assert sorted(received) == sorted(expected), f"{reader} differs in {set(received) ^ set(expected)}"
        self.checked += len(received)


class NoisyTenant:
    """Abandons groups, transactional ids and producers until it reaches its limit, and replaces its topics."""

    def __init__(self, cluster: Cluster, addresses: dict[int, str], seed: int) -> None:
        self.rejected_groups = 0
        self._cluster, self._addresses = cluster, addresses
        self._random = random.Random(seed)
        self._topics: list[str] = []
        self._nodes: dict[int, Connection] = {}
        cluster.create_topic(f"{NOISY}/clicks", CLICK_PARTITIONS)
        cluster[1].cli("retention", "set", f"{NOISY}/clicks", "--retention", "30d")

    def step(self, day: int, days: int) -> None:
        self._topics.append(f"{NOISY}/scratch-{day}")
        self._cluster[1].cli("produce", self._topics[-1], "result")
        self._cluster[1].cli("subscription", "create", self._topics[-1], "forgotten", "--from", "earliest")
        if len(self._topics) > 5:
            self._cluster[1].cli("topic", "delete", self._topics.pop(0), "--yes")
        with contextlib.ExitStack() as stack:
            self._nodes = {node: stack.enter_context(Connection(at)) for node, at in self._addresses.items()}
            for i in range(40 * days):
                self._abandon_ids(f"job-{day}-{i}")
            for _ in range(10 * days):
                self._abandon_producer()

    def _coordinated(self, key: str, key_type: int, request: Any, version: int) -> Any:
        found = self._nodes[1].request(FindCoordinatorRequest(key=key, key_type=key_type), 2)
        return self._nodes.get(found.node_id, self._nodes[1]).request(request, version)

    def _abandon_ids(self, name: str) -> None:
        self._coordinated(name, 1, InitProducerIdRequest(transactional_id=name, transaction_timeout_ms=60_000), 2)
        request = commit_request(name, "clicks", dict.fromkeys(range(CLICK_PARTITIONS), 0), "m" * 4_000)
        self.rejected_groups += INVALID_COMMIT_OFFSET_SIZE in partition_errors(self._coordinated(name, 0, request, 8))

    def _abandon_producer(self) -> None:
        first = self._nodes[1]
        producer = first.request(InitProducerIdRequest(transactional_id=None, transaction_timeout_ms=0), 2)
        value = self._random.randbytes(8_000)
        batch = record_batch([value], producer_id=producer.producer_id, producer_epoch=0, sequence=0)
        [topic] = first.request(MetadataRequest(topics=[MetadataRequest.MetadataRequestTopic(name="clicks")]), 8).topics
        for node, connection in self._nodes.items():
            batches = {each.partition_index: batch for each in topic.partitions if each.leader_id == node}
            connection.request(produce_request("clicks", batches), 9)
