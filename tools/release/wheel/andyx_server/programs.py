"""Finds the programs in this package, and provides the commands that run them."""

import os
import pathlib
import signal
import sys


def program(name: str = "andyx-server") -> pathlib.Path:
    """Returns the path of andyx-server or andyx-cli."""
    return pathlib.Path(__file__).parent / "bin" / name


def run_server() -> None:
    _replace_process(program("andyx-server"))


def run_cli() -> None:
    _replace_process(program("andyx-cli"))


def _replace_process(path: pathlib.Path) -> None:
    signal.signal(signal.SIGPIPE, signal.SIG_DFL)  # Python ignores it, and the program would inherit that
    os.execv(path, [str(path), *sys.argv[1:]])
