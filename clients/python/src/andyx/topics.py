"""The names of topics."""

from __future__ import annotations

import re

from .errors import Error

_PART = re.compile(r"[A-Za-z0-9_-][A-Za-z0-9._-]{0,127}")
_LAST_PART = re.compile(r"(?!\.\.?$)[A-Za-z0-9._-]{1,249}")  # any name that Kafka accepts


def topic_path(name: str) -> str:
    """``tenant/product/component/topic`` of a name as users write it; `bad_name` if it is none."""
    parts = name.removeprefix("andyx://").split("/")
    if len(parts) == 1 and not name.startswith("andyx://"):
        parts = ["default", "default", "default", *parts]
    *scopes, topic = parts
    if len(scopes) != 3 or not all(map(_PART.fullmatch, scopes)) or not _LAST_PART.fullmatch(topic):
        raise Error("bad_name", f"{name!r} is not a valid topic name")
    return "/".join(parts)
