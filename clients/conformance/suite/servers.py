"""The servers of a scenario: one, perhaps behind a cutter, or a cluster of three."""

import contextlib
import json
import os
import random
import shutil
import signal
import socket
import subprocess
import tempfile
import time
from pathlib import Path

from suite.cutter import Cutter
from suite.signals import send_signal

ROOT = Path(__file__).parents[3]
READY_WITHIN_S = 60


class ServerFailed(Exception):
    pass


def build_directory() -> Path:
    return Path(os.environ.get("ANDYX_BUILD_DIR", ROOT / "build")).resolve()


def server_program() -> str:
    return str(build_directory() / "server/andyx-server")


class OneServer:
    def __init__(self, flags: list[str], cuts: bool, tls: bool) -> None:
        self._directory = Path(tempfile.mkdtemp(prefix="andyx-conformance-"))
        self.cutter = Cutter() if cuts else None
        self._flags = [*flags]
        self.certificates = self._directory / "certs"
        if tls:
            subprocess.run([server_program(), "certs", self.certificates], check=True, capture_output=True)
            self._flags += ["--tls-cert", str(self.certificates / "node.pem")]
            self._flags += ["--tls-key", str(self.certificates / "node.key"), "--require-tls"]
        if self.cutter is not None:
            self._flags += ["--advertise", f"127.0.0.1:{self.cutter.port}"]
        self._port = 0
        self._start()
        if self.cutter is not None:
            self.cutter.start(self._port)

    @property
    def addresses(self) -> list[str]:
        return [f"127.0.0.1:{self.cutter.port if self.cutter else self._port}"]

    def kill(self, node: int) -> None:
        self._process.kill()
        self._process.wait()

    def send_signal(self, node: int, number: signal.Signals) -> None:
        send_signal(self._process.pid, number)

    def start(self, node: int) -> None:
        self._start()

    def administer(self, arguments: list[str]) -> str:
        """By andyx-cli, as its owner."""
        told = subprocess.run(
            [
                str(build_directory() / "tools/andyx-cli"),
                *("--server", str(self._directory / "data/admin.sock"), *arguments),
            ],
            capture_output=True,
            text=True,
            timeout=60,
        )
        if told.returncode != 0:
            raise ServerFailed(f"andyx-cli {' '.join(arguments)}:\n{told.stderr}")
        return told.stdout.strip()

    def close(self) -> None:
        if self.cutter is not None:
            self.cutter.close()
        self.kill(1)
        shutil.rmtree(self._directory, ignore_errors=True)

    def log(self) -> str:
        return (self._directory / "log").read_text(errors="replace")[-2000:]

    def _start(self) -> None:
        command = [
            server_program(),
            *("--listen", f"127.0.0.1:{self._port}", "--http-listen", "off"),
            *("--data-dir", str(self._directory / "data"), *self._flags),
        ]
        with open(self._directory / "log", "ab") as log, open(self._directory / "out", "wb") as out:
            self._process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=out, stderr=log)
        until = time.monotonic() + READY_WITHIN_S
        while not (ready := (self._directory / "out").read_text()).endswith("\n"):
            if self._process.poll() is not None or time.monotonic() > until:
                raise ServerFailed(f"the server did not start:\n{self.log()}")
            time.sleep(0.01)
        self._port = int(ready.splitlines()[0].rsplit(":", 1)[1])


class Cluster:
    """Three nodes, started and brought back by tools/cluster."""

    cutter = None

    def __init__(self) -> None:
        self._directory = Path(tempfile.mkdtemp(prefix="andyx-conformance-"))
        self._base = free_ports()
        self._run()

    @property
    def addresses(self) -> list[str]:
        return [f"127.0.0.1:{self._base + node}" for node in range(3)]

    def kill(self, node: int) -> None:
        self.send_signal(node, signal.SIGKILL)

    def send_signal(self, node: int, number: signal.Signals) -> None:
        send_signal(self._pid(node), number)

    def start(self, node: int) -> None:
        self._run()

    def administer(self, arguments: list[str]) -> str:
        raise ServerFailed("only single servers are administered")

    def main_of(self, topic: str, partition: int) -> int:
        """Its node, as the first node that answers has it."""
        for address in self.addresses:
            shown = subprocess.run(
                [
                    str(build_directory() / "tools/andyx-cli"),
                    *("--server", address, "--output", "json", "topic", "describe", topic),
                ],
                capture_output=True,
                timeout=30,
            )
            if shown.returncode == 0:
                return int(json.loads(shown.stdout)["partitions"][partition]["main"])
        raise ServerFailed(f"no node describes {topic}")

    def close(self) -> None:
        for node in (1, 2, 3):
            with contextlib.suppress(OSError, ValueError):
                self.kill(node)
        shutil.rmtree(self._directory, ignore_errors=True)

    def log(self) -> str:
        return ""

    def _pid(self, node: int) -> int:
        return int((self._directory / f"node-{node}.pid").read_text())

    def _run(self) -> None:
        started = subprocess.run(
            [
                str(ROOT / "tools/cluster"),
                *("3", "--dir", str(self._directory), "--port", str(self._base), "--detach"),
            ],
            capture_output=True,
            text=True,
            env={**os.environ, "ANDYX_HTTP_LISTEN": "off"},
        )
        if started.returncode != 0:
            raise ServerFailed(f"the cluster did not start:\n{started.stdout}{started.stderr}")


def free_ports() -> int:
    """The first of three neighbours that are free, as are those a thousand higher."""
    for _ in range(1000):
        base = random.randrange(10_000, 30_000)
        with contextlib.suppress(OSError), contextlib.ExitStack() as taken:
            for port in (*range(base, base + 3), *range(base + 1000, base + 1003)):
                taken.enter_context(socket.create_server(("127.0.0.1", port)))
            return base
    raise ServerFailed("no free ports")
