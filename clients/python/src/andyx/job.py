"""The argument of a handler of `Client.work`, and the exceptions that select its outcome."""

from __future__ import annotations

import dataclasses
import threading
from collections.abc import Sequence
from typing import Any

from .consumer import delay_of, reason_of
from .outputs import Output
from .subscription_settings import Span
from .values import Header, Message


@dataclasses.dataclass(eq=False)
class Job:
    """One run of a job. It has the fields of a `Message`.

    To test a handler without a server, call it with ``andyx.Job(b"payload")``.
    """

    payload: bytes = b""
    key: bytes | None = None
    headers: Sequence[Header] = ()
    """The (name, value) pairs in the order in which they were sent. Names can repeat."""
    _: dataclasses.KW_ONLY
    partition: int = 0
    offset: int = 0
    time_us: int = 0
    """The producer's timestamp, in microseconds since the Unix epoch."""
    append_time_us: int = 0
    """When the server appended the job, by the server's clock."""
    deliver_at_us: int = 0
    """The earliest delivery time, or 0 if the job was not delayed."""
    delivery_count: int = 1
    """1 plus the number of failed deliveries."""
    first_delivered_us: int = 0
    """For a redelivered job, the server's time of the first delivery; otherwise 0."""
    outputs: list[Output] = dataclasses.field(default_factory=list)
    """Messages that you add here are written exactly once if the handler succeeds."""
    cancelled: threading.Event = dataclasses.field(default_factory=threading.Event, repr=False)
    """Set when the handler should stop. The task of a coroutine is cancelled too.

    To stop, raise an exception. A handler that returns has succeeded, even after a cancellation.
    """

    def header(self, name: str, default: Any = None) -> Any:
        """Returns the value of the first header with this name, or ``default``."""
        return next((value for key, value in self.headers if key == name), default)


def job_of(message: Message) -> Job:
    """Returns a job with the fields of a message."""
    return Job(**message._asdict())


class Retry(Exception):
    """Raise this in a handler to run the job again after ``delay_ms``, which can be up to 7 days.

    With a delay of 0, the queue's back-off applies. The run counts as a failed delivery.
    """

    def __init__(self, reason: str = "", *, delay_ms: Span = 0) -> None:
        super().__init__(reason)
        self.reason = reason_of(reason)
        self.delay_ms = delay_of(delay_ms)


class Reject(Exception):
    """Raise this in a handler to make the job a dead letter without further retries."""

    def __init__(self, reason: str = "") -> None:
        super().__init__(reason)
        self.reason = reason_of(reason)
