"""Encodes the messages that an acknowledgement writes."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from . import batch
from .cluster import Cluster
from .errors import error
from .frames import Table
from .key_router import KeyCall, partition_of_key, router_of
from .out_messages import checked_partition, encode_messages
from .producer import bytes_of
from .values import OutMessage

MAX_PENDING_BYTES = 8 * 1024 * 1024  # of one consumer; it leaves room in a connection's window
_MAX_BYTES, _MAX_MESSAGES = 1024 * 1024, 10_000  # of one acknowledgement


class Output(NamedTuple):
    """A message that `Consumer.acknowledge_with_outputs` writes. The topic must exist.

    Without a key or a partition, the outputs of one input partition go to the same partition.
    """

    topic: str
    message: OutMessage


def size_of(outputs: Sequence[Table]) -> int:
    """Returns the size of the batches."""
    return sum(len(one.fields["batch"]) for one in outputs)


async def encode_outputs(
    cluster: Cluster, source: int, outputs: Iterable[Output]
) -> tuple[list[Table], bool]:
    """Returns one batch for each target partition, and whether a target has a key index.

    ``source`` is the partition of the input.
    """
    by_topic: dict[str, list[OutMessage]] = {}
    for topic, message in outputs:
        if message.message_id:
            raise error(
                "bad_argument",
                "an output cannot have a message id",
                remedy="Remove it. Outputs are written exactly once without one.",
            )
        by_topic.setdefault(router_of(cluster, topic).path, []).append(message)
    encoded: list[Table] = []
    changes_keys = False
    for path, messages in by_topic.items():
        call = KeyCall(router_of(cluster, path))
        encoded += await _encode_for_topic(call, source, messages)
        changes_keys = changes_keys or call.topic.key_index
    size, count = size_of(encoded), sum(map(len, by_topic.values()))
    if size > _MAX_BYTES or count > _MAX_MESSAGES:
        raise error(
            "message_too_large",
            f"the outputs have {size} bytes in {count} messages, but the limits are {_MAX_BYTES} "
            f"and {_MAX_MESSAGES}",
            remedy="Write fewer or smaller outputs for each message.",
        )
    return encoded, changes_keys


async def _encode_for_topic(call: KeyCall, source: int, messages: list[OutMessage]) -> list[Table]:
    cluster, path = call.router.cluster, call.router.path

    async def attempt() -> list[Table]:
        topic = call.topic
        groups: dict[int, list[OutMessage]] = {}
        for one in messages:
            partition = source % len(topic.partitions)
            if one.partition is not None:
                partition = checked_partition(path, topic, one.partition)
            elif one.key is not None:
                partition = partition_of_key(topic, bytes_of("key", one.key))
            groups.setdefault(partition, []).append(one)
        tables = []
        for partition, group in groups.items():
            data = encode_messages(cluster, topic, group)
            batch.stamp(data, 0, 0, 0)
            fields = {"topic_id": topic.topic_id, "partition": partition, "batch": data}
            tables.append(Table("Output", fields))
        return tables

    return await call.run(attempt)
