"""A small cluster's backups with every kind of object, and what a consumer must read after their restore."""

from dataclasses import dataclass

from confluent_kafka import Producer

from support.backups import SMALL_CHUNKS, TIERED, Store, back_up, evict, fill
from support.nodes import Node
from support.raw import batches_of
from support.records import fetch
from support.servers import Servers
from support.waiting import PATIENCE_S, wait_for

Messages = dict[int, bytes]


def committed(node: Node, topic: str, offsets: range) -> Messages:
    """Returns what a Kafka consumer with read_committed gets in these offsets of partition 0."""
    messages: Messages = {}
    position = offsets.start
    while position < offsets.stop:
        result = fetch(node, topic, position, isolation_level=1, partition_max_bytes=1)
        assert result.error_code == 0, f"cannot read offset {position} of {topic}"
        batches = batches_of(result.records)
        assert batches, f"{topic} has no stable offset {position}"
        batch = batches[0]
        position = batch.base_offset + batch.last_offset_delta + 1
        is_aborted = batch.is_transactional and any(
            one.producer_id == batch.producer_id and one.first_offset <= batch.base_offset
            for one in result.aborted_transactions or []
        )
        if not is_aborted and not batch.is_control_batch:
            messages |= {record.offset: record.value for record in batch if record.offset in offsets}
    return messages


def end_offset(node: Node, topic: str) -> int:
    return int(wait_for(lambda: [one for one in node.partitions(topic) if one["replica_offsets"]])[0]["committed_offset"])


@dataclass
class BackedUp:
    """A store whose cluster is lost. `prices` is compacted, and each transaction in it spans a backup."""

    store: Store
    messages: dict[str, Messages]
    ends: dict[str, int]
    backups: list[str]
    acknowledged: int  # by the subscription `billing` of `orders`


def back_up_small_cluster(servers: Servers, store: Store, rounds: int) -> BackedUp:
    node = servers.new_node(*store.options, *SMALL_CHUNKS, "--backup-interval-ms", "1h")
    node.protection = ""
    node.start()
    node.create_topic("orders")
    node.create_topic("prices", 1, "--compacted")
    node.create_topic("tiered", 1, *TIERED)
    fill(node, "tiered", 6, "tiered")
    evict(node, "tiered")
    producer = Producer({"bootstrap.servers": node.kafka, "transactional.id": "prices", "linger.ms": 0})
    producer.init_transactions(PATIENCE_S)

    def wait_for_marker(end: int) -> None:
        wait_for(lambda: fetch(node, "prices").last_stable_offset == end, "the marker")

    def send_price(name: str) -> None:
        producer.produce("prices", f"price-{name}-".ljust(700, "x").encode(), key=name)
        assert producer.flush(PATIENCE_S) == 0

    backups = []
    for turn in range(rounds):
        producer.begin_transaction()
        send_price(f"{turn}-a")
        fill(node, "orders", 2, f"order-{turn}")
        if turn == rounds - 2:
            node.create_topic("late")
            fill(node, "late", 1, "late")
        node.cli("consume", "orders", "-s", "billing", "--from", "earliest", "-n", "1")
        backups.append(back_up(node))
        send_price(f"{turn}-b")
        (producer.abort_transaction if turn % 2 else producer.commit_transaction)(PATIENCE_S)
        wait_for_marker(3 * turn + 3)
    backups.append(back_up(node))
    ends = {topic: end_offset(node, topic) for topic in ("orders", "prices", "tiered", "late")}
    messages = {topic: committed(node, topic, range(end)) for topic, end in ends.items()}
    node.kill()
    return BackedUp(store, messages, ends, backups, rounds)
