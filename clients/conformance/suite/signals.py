"""Sends signals to the processes of a scenario."""

import os
import signal
import time
from pathlib import Path

STOPS_WITHIN_S = 60


def send_signal(pid: int, number: signal.Signals) -> None:
    """After SIGSTOP, waits until every thread has stopped, because the process can respond until then."""
    os.kill(pid, number)
    deadline = time.monotonic() + STOPS_WITHIN_S
    while number == signal.SIGSTOP and any(map(_runs, Path(f"/proc/{pid}/task").iterdir())):
        if time.monotonic() > deadline:
            raise TimeoutError(f"process {pid} did not stop within {STOPS_WITHIN_S} seconds")
        time.sleep(0.001)


def _runs(thread: Path) -> bool:
    try:
        state = (thread / "stat").read_text().rpartition(")")[2].split()[0]
    except (FileNotFoundError, ProcessLookupError):
        return False
    return state not in ("T", "Z")
