"""Converts the TTL of a message to the header that makes it expire."""

from __future__ import annotations

from collections.abc import Iterable

from . import checks
from .cluster_clock import ClusterClock
from .errors import Error, send_error
from .subscription_settings import MAX_SPAN_MS, Span
from .values import Header, Time

_EXPIRES_HEADER = "andyx-expires"


def with_expiry(
    clock: ClusterClock, headers: Iterable[Header], ttl_ms: Span, deliver_at_us: Time
) -> list[Header]:
    """Returns the headers with the expiry time in place of any earlier one. Raises `NotStored`."""
    try:
        lifetime_ms = checks.milliseconds("ttl_ms", ttl_ms, MAX_SPAN_MS, 1)
        due_us = checks.microseconds("deliver_at_us", deliver_at_us or 0)
    except Error as reason:
        raise send_error(reason, "not_stored") from None
    expires_ms = max(clock.now_us(), due_us) // 1000 + lifetime_ms
    others = [header for header in headers if header[0] != _EXPIRES_HEADER]
    return [*others, (_EXPIRES_HEADER, b"%d" % expires_ms)]
