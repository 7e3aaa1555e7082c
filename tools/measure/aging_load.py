"""The traffic with which tools/growth ages a node. Standard library only."""

import dataclasses
import os
from collections.abc import Iterator

import kafka_client as kafka
from aging_node import MIB, Node
from reporting import Failed

WEEK = {"retention.ms": str(7 * 24 * 3600 * 1000)}


@dataclasses.dataclass(frozen=True)
class Topic:
    name: str
    percent: int  # of the partitions
    value_bytes: int
    idempotent: bool = False
    config: dict[str, str] | None = None


PROBED = Topic("probed", 4, 1000)  # for lookups and retention checks
SMALL = Topic("small", 30, 1000)
MEDIUM = Topic("medium", 26, 4000, idempotent=True, config=WEEK)
TOPICS = (PROBED, SMALL, MEDIUM, Topic("tiny", 20, 20), Topic("large", 10, 48_000, config=WEEK),
          Topic("expiring", 10, 2000, idempotent=True, config={"retention.bytes": "20000"}))


class Load:
    """Each round appends one batch of one record to every partition, so an offset is the number of its round."""

    def __init__(self, node: Node, partitions: int) -> None:
        self.node = node
        for topic in TOPICS:
            node.create(topic.name, partitions * topic.percent // 100, topic.config)
        node.create("padding", 1)
        self.padding = node.frames("padding", kafka.batch(os.urandom(MIB // 4)))
        self.producer, = node.client.producer_ids(1)
        self.round_bytes = sum(len(node.topics[topic.name]) * topic.value_bytes for topic in TOPICS)
        self.round_times_ms: list[int] = []

    def write(self, size_bytes: int) -> None:
        """Writes about this many bytes, but at least one round."""
        self.node.produce(self.requests(max(size_bytes // self.round_bytes, 1)))

    def requests(self, rounds: int) -> Iterator[bytes]:
        for _ in range(rounds):
            sequence = len(self.round_times_ms)
            self.round_times_ms.append(kafka.now_ms())
            for topic in TOPICS:
                records = kafka.batch(os.urandom(topic.value_bytes),
                                      self.producer if topic.idempotent else kafka.NO_PRODUCER, sequence)
                yield from kafka.produce_frames(topic.name, self.node.topics[topic.name], records)

    def roll_over(self) -> None:
        """Fills the open generation with large batches."""
        node = self.node
        generation = node.status()["generation"]
        for _ in range(64):
            node.produce(self.padding * max(node.generation_bytes // (4 * MIB), 2))
            if node.status()["generation"] > generation:
                return
        raise Failed("the open generation did not roll over")
