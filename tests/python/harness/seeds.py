"""Provides the seed of randomized tests."""

import os
import secrets


def seed() -> int:
    """Prints and returns ANDYX_SEED, which is 1 by default. For `random`, draws a seed that child processes inherit."""
    if os.environ.get("ANDYX_SEED") == "random":
        os.environ["ANDYX_SEED"] = str(secrets.randbits(32))
    value = int(os.environ.get("ANDYX_SEED") or 1)
    print(f"ANDYX_SEED={value}")
    return value
