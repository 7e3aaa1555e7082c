"""Runs a temporary Andy X server, which this package contains, for development and tests."""

from .programs import program
from .server import Server, ServerError

__all__ = ["Server", "ServerError", "program"]
