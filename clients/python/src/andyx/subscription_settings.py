"""Converts the type and delivery settings of a subscription to the fields of a request."""

from __future__ import annotations

import datetime
from typing import Any

from . import checks
from .cluster import Cluster
from .connection import Hello
from .errors import Error, error
from .frames import Table
from .values import SubscriptionMode, SubscriptionType

MOST_ACK_TIMEOUT_MS = 24 * 3_600_000
MOST_DELAY_MS = 7 * 24 * 3_600_000
MAX_IDLE_MS = 30 * 24 * 3_600_000
_MAX_UNCONFIRMED_ACKS = 100_000
MAX_SPAN_MS = 100 * 366 * 24 * 3_600_000  # of a TTL, a maximum age or a pause
_MAX_RATE = 1_000_000_000

_ABILITY_QUEUES = 1 << 6  # in HelloReply.abilities
_ABILITY_FILTERS = 1 << 9
_ABILITY_ACK_LIMITS = 1 << 11
ABILITY_CONTROLS = 1 << 11
_ABILITY_WORKERS = 1 << 16

Span = float | datetime.timedelta
"""A duration in milliseconds, or a timedelta."""


def type_fields(kind: SubscriptionType | None, mode: SubscriptionMode | None) -> dict[str, Any]:
    """Returns a type and mode as the protocol has them, where a queue is a flag."""
    if kind is SubscriptionType.QUEUE:
        return {
            "type": SubscriptionType.SHARED,
            "mode": SubscriptionMode.NONRESILIENT,
            "queue": True,
        }
    return {"type": kind or SubscriptionType.UNIQUE, "mode": mode or SubscriptionMode.RESILIENT}


def delivery_table(
    ack_timeout_ms: Span | None,
    max_deliveries: int | None,
    backoff_ms: Span | None,
    max_backoff_ms: Span | None,
    *,
    where: str | None = None,
    key: str | None = None,
    delete_after_idle_ms: Span | None = None,
    max_unconfirmed_acks: int | None = None,
    max_rate: int | None = None,
    max_age_ms: Span | None = None,
    dead_letter_expired: bool | None = None,
) -> Table | None:
    """Returns the settings that are specified, or None. Raises ``bad_argument``."""
    spans = (
        ("ack_timeout_ms", ack_timeout_ms, MOST_ACK_TIMEOUT_MS),
        ("backoff_ms", backoff_ms, MOST_DELAY_MS),
        ("max_backoff_ms", max_backoff_ms, MOST_DELAY_MS),
        ("delete_after_idle_ms", delete_after_idle_ms, MAX_IDLE_MS),
        ("max_age_ms", max_age_ms, MAX_SPAN_MS),
    )
    fields: dict[str, int | str] = {
        name: checks.milliseconds(name, value, limit)
        for name, value, limit in spans
        if value is not None
    }
    for name, number, limit in (
        ("max_deliveries", max_deliveries, 2**32 - 1),
        ("max_unconfirmed_acks", max_unconfirmed_acks, _MAX_UNCONFIRMED_ACKS),
        ("max_rate", max_rate, _MAX_RATE),
    ):
        if number is not None:
            fields[name] = checks.whole(name, number, 0, limit)
    if dead_letter_expired is not None:
        if not isinstance(dead_letter_expired, bool):
            raise error("bad_argument", "dead_letter_expired must be True or False")
        fields["dead_letter_expired"] = int(dead_letter_expired)
    for name, text in (("where", where), ("key", key)):
        if text is None:
            continue
        if not isinstance(text, str):
            raise error("bad_argument", f"{name} must be a string")
        fields[f"filter_{name}"] = text
    return Table("DeliverySettings", fields) if fields else None


def needs_newer_server(feature: str, version: str = "0.3.0") -> Error:
    """Returns the error for a feature that the server does not support."""
    return error(
        "unsupported_version",
        f"{feature} requires a server of version {version} or later",
        remedy="Upgrade all nodes of the cluster.",
    )


async def node_with_queues(cluster: Cluster, feature: str) -> int:
    """Returns a node that supports queues, delivery settings and dead-letter actions.

    An older node would ignore the new fields of a request, or close the connection.
    """
    return await _node_with(cluster, _ABILITY_QUEUES, needs_newer_server(feature))


async def node_with_filters(cluster: Cluster) -> int:
    """Returns a node that supports filtered and temporary subscriptions."""
    too_old = needs_newer_server("a filtered or temporary subscription", "0.4.0")
    return await _node_with(cluster, _ABILITY_FILTERS, too_old)


async def node_with_ack_limits(cluster: Cluster) -> int:
    """Returns a node that supports a subscription's limit of unconfirmed acknowledgements."""
    too_old = needs_newer_server("a subscription's max_unconfirmed_acks", "0.5.0")
    return await _node_with(cluster, _ABILITY_ACK_LIMITS, too_old)


async def node_with_controls(cluster: Cluster, feature: str) -> int:
    """Returns a node that supports pausing, rate limits, expiry and cancelling."""
    return await _node_with(cluster, ABILITY_CONTROLS, needs_newer_server(feature, "0.5.0"))


async def node_with_workers(cluster: Cluster) -> int:
    """Returns a node that supports worker streams."""
    return await _node_with(cluster, _ABILITY_WORKERS, needs_newer_server("work()", "0.7.0"))


async def _node_with(cluster: Cluster, ability: int, too_old: Error) -> int:
    responded: list[Hello] = []
    await cluster.call("Ping", {}, taken=lambda _, connection: responded.append(connection.hello))
    if not responded[0].abilities & ability:
        raise too_old
    return responded[0].node_id
