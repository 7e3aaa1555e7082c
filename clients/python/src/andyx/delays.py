"""Converts the delay of a message to its delivery time."""

from __future__ import annotations

import dataclasses
import datetime
import logging

from . import checks
from .cluster_clock import ClusterClock
from .errors import Error, send_error

_MAX_DELAY_MS = 366 * 24 * 3_600_000
# A time in seconds or milliseconds is before this year if it is read as microseconds.
_YEAR_2001_US = 978_307_200_000_000

_log = logging.getLogger("andyx")


@dataclasses.dataclass(frozen=True)
class Delay:
    """Takes the place of a delivery time until the message is sent.

    Programs unpack an `OutMessage`, so it cannot gain a field for this.
    """

    milliseconds: int


def checked_delay(deliver_at_us: object, delay_ms: object) -> Delay:
    """Returns the delay of a message that must have no delivery time. Raises `NotStored`."""
    try:
        if deliver_at_us:
            raise Error(
                "bad_argument",
                "a message cannot have both a delay and a delivery time",
                remedy="Pass either delay_ms or deliver_at_us.",
            )
        return Delay(checks.milliseconds("delay_ms", delay_ms, _MAX_DELAY_MS))
    except Error as reason:
        raise send_error(reason, "not_stored") from None


def delivery_time(
    clock: ClusterClock, deliver_at_us: float | datetime.datetime | Delay, delay_ms: object = 0
) -> float | datetime.datetime:
    """Returns the absolute delivery time, or 0 if there is none. Raises `NotStored`."""
    if delay_ms:
        delay = checked_delay(deliver_at_us, delay_ms)
    elif isinstance(deliver_at_us, Delay):
        delay = deliver_at_us
    else:
        return deliver_at_us
    return clock.now_us() + delay.milliseconds * 1000 if delay.milliseconds else 0


def warn_of_wrong_unit(deliver_at_us: int) -> bool:
    """Logs a warning if the time is implausibly early, and returns whether it did."""
    if not 0 < deliver_at_us < _YEAR_2001_US:
        return False
    _log.warning(
        "deliver_at_us=%d is before the year 2001, so the message is delivered immediately. Pass "
        "microseconds since 1970 or a datetime, or use delay_ms.",
        deliver_at_us,
        extra={"code": "deliver_at_in_past"},
    )
    return True
