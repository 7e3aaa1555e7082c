"""The pytest fixtures, which pytest loads automatically."""

from collections.abc import Iterator

import pytest  # type: ignore[import]

from .server import Server


@pytest.fixture
def andyx_server() -> Iterator[Server]:
    """An empty Andy X server for this test alone. Connect to its `address`."""
    with Server() as server:
        yield server


@pytest.fixture(scope="session")
def andyx_session_server() -> Iterator[Server]:
    """One Andy X server that all tests share. Connect to its `address`."""
    with Server() as server:
        yield server
