"""The program by which a client takes part."""

import json
import signal
import subprocess
import tempfile
import threading
from pathlib import Path
from typing import Any

from suite.signals import send_signal

Answer = dict[str, Any]

PATIENCE_S = 120.0
LOG_TAIL_BYTES = 3000


class DriverFailed(Exception):
    """The driver itself went wrong: it ended, hung or answered something else than the suite asks for."""


class Driver:
    """One process for each scenario, so that nothing of an earlier one is left."""

    def __init__(self, command: list[str], directory: Path) -> None:
        self._log = tempfile.TemporaryFile()
        self._command = command
        self._directory = directory
        self._process = self._start()

    def _start(self) -> subprocess.Popen[bytes]:
        return subprocess.Popen(
            self._command, cwd=self._directory, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self._log
        )

    def crash(self) -> None:
        """Kills the process, and starts a new one that has no clients."""
        self._process.kill()
        self._process.communicate()
        self._process = self._start()

    def send_signal(self, number: signal.Signals) -> None:
        send_signal(self._process.pid, number)

    def ask(self, request: dict[str, Any]) -> Answer:
        """What it answers: {"ok": …} or {"error": …}."""
        timer = threading.Timer(PATIENCE_S, self._process.kill)
        timer.start()
        try:
            assert self._process.stdin is not None and self._process.stdout is not None
            self._process.stdin.write(json.dumps(request).encode() + b"\n")
            self._process.stdin.flush()
            line = self._process.stdout.readline()
        except OSError as error:
            raise DriverFailed(f"the driver has ended: {error}\n{self.log()}") from error
        finally:
            timer.cancel()
        if not line:
            raise DriverFailed(
                f"no answer to '{request['do']}' within {PATIENCE_S:.0f} s, or the driver has ended\n{self.log()}"
            )
        try:
            answer = json.loads(line)
        except ValueError as error:
            raise DriverFailed(f"an answer that is not JSON: {line[:200]!r}") from error
        if not isinstance(answer, dict) or len(answer.keys() & {"ok", "error"}) != 1:
            raise DriverFailed(f"an answer without 'ok' or 'error': {line[:200]!r}")
        return answer

    def end(self) -> None:
        """Closes its input; it has to end by itself, and well."""
        assert self._process.stdin is not None and self._process.stdout is not None
        try:
            self._process.stdin.close()
            status = self._process.wait(timeout=30)
        except subprocess.TimeoutExpired:
            self._process.kill()
            raise DriverFailed(f"it does not end when its input does\n{self.log()}") from None
        finally:
            self._process.stdout.close()
        if status != 0:
            raise DriverFailed(f"it ended with status {status}\n{self.log()}")

    def kill(self) -> None:
        self._process.kill()
        self._process.wait()

    def log(self) -> str:
        """The end of what it said on standard error."""
        size = self._log.seek(0, 2)
        self._log.seek(max(0, size - LOG_TAIL_BYTES))
        return self._log.read().decode(errors="backslashreplace")
