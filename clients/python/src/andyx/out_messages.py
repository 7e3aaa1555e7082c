"""Encodes messages that are sent without a `Producer`: writes of keys, and outputs."""

from __future__ import annotations

import time
from collections.abc import Sequence

from . import batch, checks
from .cluster import Cluster, TopicMetadata
from .delays import delivery_time, warn_of_wrong_unit
from .errors import error
from .expiry import with_expiry
from .producer import _too_large, bytes_of, extras_of, pairs_of
from .values import NULL, OutMessage


def checked_partition(path: str, topic: TopicMetadata, partition: int) -> int:
    """Returns the partition, or raises an error if the topic does not have it."""
    number = checks.whole("partition", partition, 0, checks.MOST_MS)
    if number >= len(topic.partitions):
        raise error("unknown_partition", f"topic {path} has no partition {number}")
    return number


def encode_messages(
    cluster: Cluster, topic: TopicMetadata, messages: Sequence[OutMessage]
) -> bytearray:
    """Checks the messages against the topic's limits, and returns a batch that needs a stamp."""
    payloads, extras = [], {}
    clock = cluster.options.connection.clock
    for index, one in enumerate(messages):
        headers, payload = one.headers, bytes_of("payload", one.payload)
        due = delivery_time(clock, one.deliver_at_us)
        if one.ttl_ms:
            headers = with_expiry(clock, pairs_of(headers or ()), one.ttl_ms, due)
        extra = extras_of(one.key, headers, one.time_us, due, one.message_id, payload is NULL)
        if not cluster.warned_of_time_unit:
            cluster.warned_of_time_unit = warn_of_wrong_unit(extra.deliver_at_us)
        if 0 < topic.max_message_bytes < (size := len(payload) + extra.size_bytes()):
            raise _too_large(size, topic.max_message_bytes)
        payloads.append(payload)
        extras[index] = extra
    return batch.encode(payloads, extras, time.time_ns() // 1000)
