"""Converts the type and delivery settings of a subscription to the fields of a request."""

from __future__ import annotations

import datetime
from typing import Any

from . import checks
from .errors import error
from .frames import Table
from .values import SubscriptionMode, SubscriptionType

MOST_ACK_TIMEOUT_MS = 24 * 3_600_000
MOST_DELAY_MS = 7 * 24 * 3_600_000
MAX_IDLE_MS = 30 * 24 * 3_600_000
_MAX_UNCONFIRMED_ACKS = 100_000
MAX_SPAN_MS = 100 * 366 * 24 * 3_600_000  # of a TTL, a maximum age or a pause
_MAX_RATE = 1_000_000_000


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
