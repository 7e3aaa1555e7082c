"""The exceptions of this package: one family, with what a program needs to decide what to do."""

from __future__ import annotations

from .error_codes import ERROR_CODES, ERROR_NAMES, ErrorCode

_UNKNOWN = ERROR_CODES["internal"]

# What the protocol says of these is for authors of clients: this one has done it, as far as it may.
_DONE_BY_CLIENT = {
    "connection_lost": "",
    "idle_timeout": "",
    "not_main": "",
    "out_of_sequence": "",
    "sequence_reused": "",
    "shutting_down": "",
    "storage_failed": "Check the node's log and its disk, then restart the node. ",
    "timed_out": "The client has tried for so long. ",
    "unknown_producer": "",
}


class Error(Exception):
    """Something that Andy X refused, or that could not be done.

    The subclasses are for ``except``; ``code`` says exactly what it was, by its name in the list of
    docs/protocol.md (``"unknown_topic"``, ``"disk_full"``).
    """

    code: str
    """The name of the error, as ``"unknown_topic"``."""
    message: str
    """What happened, with the values."""
    remedy: str
    """What to do about it."""
    retriable: bool
    """Whether the same call may succeed later."""
    stored: str
    """Of messages that were sent: ``"not_stored"`` or ``"maybe_stored"``."""
    retry_after_ms: int
    """How long the server asks to wait before that; 0: it does not say."""

    def __init__(
        self,
        code: str,
        message: str,
        *,
        remedy: str = "",
        retriable: bool | None = None,
        stored: str = "",
        retry_after_ms: int = 0,
    ) -> None:
        known = ERROR_CODES.get(code, _UNKNOWN)
        self.code = code
        self.message = message
        self.retriable = known.retriable if retriable is None else retriable
        self.stored = stored or ("maybe_stored" if known.maybe_stored else "not_stored")
        self.remedy = self._usual_remedy() if remedy in ("", known.remedy) else remedy
        self.retry_after_ms = retry_after_ms
        # For the client itself.
        self.node = 0
        self.go_on_at = 0
        self.limit_bytes = 0
        self.duplicates: tuple[tuple[int, int], ...] = ()
        super().__init__(code, message)

    def _usual_remedy(self) -> str:
        begin = _DONE_BY_CLIENT.get(self.code)
        if begin is None:
            return ERROR_CODES.get(self.code, _UNKNOWN).remedy
        return begin + (self._if_maybe if self.stored == "maybe_stored" else self._if_not)

    _if_maybe = "What was asked for may be done: look before you ask again."
    _if_not = "Check that the servers run, and try again."

    def __str__(self) -> str:
        text = f"{self.code}: {self.message}" if self.message else self.code
        return f"{text}. {self.remedy}" if self.remedy else text

    def __reduce__(self) -> tuple[object, ...]:
        return _restore, (type(self), self.code, self.message, self.__dict__.copy())


class NotStored(Error):
    """A message was not stored and never will be: it may be sent again."""

    _if_not = "The message is not stored: send it again when the servers are back."


class MaybeStored(Error):
    """A message may be stored or not; nobody could tell in time. Sent again, it may be doubled."""

    _if_maybe = (
        "The message may be stored: send it again if a duplicate does no harm, or read the topic "
        "to see."
    )


class NotFound(Error):
    """There is no such topic, subscription, user…: the codes that begin with ``unknown_``."""


class AlreadyExists(Error):
    """There is one of this name: the codes that end in ``_exists``."""


class Unauthorized(Error):
    """The user or token may not do this, or there is none, or TLS is needed."""


class Busy(Error):
    """Somebody else has the place: another consumer, or another producer of this name."""


class Unavailable(Error):
    """No server could do it in time: unreachable, stopping, without an answer. Try again later."""


class Closed(Error):
    """The client, producer or consumer was closed by the program, or another one has taken over."""


_CLASSES: dict[str, type[Error]] = {
    "unauthorized": Unauthorized,
    "not_encrypted": Unauthorized,
    "subscription_busy": Busy,
    "producer_busy": Busy,
    "shutting_down": Unavailable,
    "timed_out": Unavailable,
    "connection_lost": Unavailable,
    "unreachable": Unavailable,
    "no_controller": Unavailable,
    "not_main": Unavailable,
    "not_controller": Unavailable,
    "overloaded": Unavailable,
    "producer_fenced": Closed,
    "stale_attach": Closed,
}


def _class_of(code: str) -> type[Error]:
    if code in _CLASSES:
        return _CLASSES[code]
    if code.startswith("unknown_"):
        return NotFound
    if code.endswith("_exists"):
        return AlreadyExists
    return Error


def _restore(kind: type[Error], code: str, message: str, state: dict[str, object]) -> Error:
    error = kind(code, message)
    error.__dict__.update(state)
    return error


def again(reason: Error) -> Error:
    """A new exception that says the same: the traceback of one that is raised often grows."""
    return _restore(type(reason), reason.code, reason.message, reason.__dict__)


def error(code: str, message: str, **details: object) -> Error:
    """An error of the class that its code belongs to."""
    return _class_of(code)(code, message, **details)  # type: ignore[arg-type]


def closed(what: str) -> Closed:
    """The error of calls to something that the program has closed."""
    return Closed(
        "shutting_down",
        f"the {what} is closed",
        remedy=f"Use the {what} only inside of its `with`, or before close().",
        retriable=False,
    )


def counted(count: int, noun: str) -> str:
    """Returns a count with its noun, such as "1 message" or "2 messages"."""
    return f"{count} {noun}{'' if count == 1 else 's'}"


def forked() -> Error:
    """Returns the error for a call on a client that was inherited from the parent process."""
    return Error(
        "bad_argument",
        "the client was created in the parent process and cannot be used after fork",
        remedy="Connect in the child process, for example when the worker starts.",
    )


def send_error(cause: Error, stored: str) -> Error:
    """``cause`` as the outcome of a message that was sent."""
    kind = MaybeStored if stored == "maybe_stored" else NotStored
    made = kind(
        cause.code,
        cause.message,
        remedy="" if cause.remedy == cause._usual_remedy() else cause.remedy,
        retriable=cause.retriable,
        stored=stored,
        retry_after_ms=cause.retry_after_ms,
    )
    made.__cause__ = cause
    return made


def name_of(number: int) -> str:
    """The name of an error code; one that is unknown here is ``internal``."""
    return ERROR_NAMES.get(number, "internal")


__all__ = [
    "AlreadyExists",
    "Busy",
    "Closed",
    "Error",
    "ErrorCode",
    "MaybeStored",
    "NotFound",
    "NotStored",
    "Unauthorized",
    "Unavailable",
    "again",
    "closed",
    "counted",
    "error",
    "forked",
    "name_of",
    "send_error",
]
