"""The servers of a scenario: one, perhaps behind a cutter, or a cluster of three."""

import json
import shutil
import signal
import subprocess
import tempfile
from pathlib import Path

from harness import cluster
from harness.node import Node
from harness.process import BUILD, CLI, SERVER, ServerFailed

from suite.cutter import Cutter
from suite.signals import send_signal


def build_directory() -> Path:
    return BUILD


class OneServer:
    def __init__(self, flags: list[str], cuts: bool, tls: bool, backups: bool = False) -> None:
        self._directory = Path(tempfile.mkdtemp(prefix="andyx-conformance-"))
        self.cutter = Cutter() if cuts else None
        self._flags = [*flags]
        self.certificates = self._directory / "certs"
        self._store = ["--object-store", f"file://{self._directory}/store"]
        if backups:
            (self._directory / "store").mkdir()
            self._flags += [*self._store, "--backup-interval-ms", "1h"]
        if tls:
            subprocess.run([SERVER, "certs", self.certificates], check=True, capture_output=True)
            self._flags += ["--tls-cert", str(self.certificates / "node.pem")]
            self._flags += ["--tls-key", str(self.certificates / "node.key"), "--require-tls"]
        if self.cutter is not None:
            self._flags += ["--advertise", f"127.0.0.1:{self.cutter.port}"]
        self._node = Node(self._directory, *self._flags)
        self._node.start()
        if self.cutter is not None:
            self.cutter.start(self._node.port)

    @property
    def addresses(self) -> list[str]:
        return [f"127.0.0.1:{self.cutter.port if self.cutter else self._node.port}"]

    def kill(self, node: int) -> None:
        self._node.kill()

    def send_signal(self, node: int, number: signal.Signals) -> None:
        send_signal(self._node.pid, number)

    def start(self, node: int) -> None:
        self._node.start()

    def save_data(self) -> None:
        self._node.stop()
        shutil.copytree(self._node.data, self._directory / "saved")
        self._node.start()

    def roll_back(self) -> None:
        """Discards everything since save_data, as the snapshot of a volume would."""
        self._node.kill()
        shutil.rmtree(self._node.data)
        (self._directory / "saved").rename(self._node.data)
        self._node.start()
        self._node.restart()  # The first start has reused the epoch of the lost messages.

    def restore(self) -> None:
        """Replaces the server with one that is restored from its latest backup."""
        self._node.kill()
        shutil.rmtree(self._node.data)
        words = ["backup", "restore", *self._store, "--data-dir", str(self._node.data), "--take-over"]
        subprocess.run([SERVER, *words], check=True, capture_output=True)
        self._node.start()

    def administer(self, arguments: list[str]) -> str:
        """By andyx-cli, as its owner."""
        told = subprocess.run(
            [
                CLI,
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
        self._node.close()
        shutil.rmtree(self._directory, ignore_errors=True)


class Cluster(cluster.Cluster):
    """Three nodes in a temporary directory."""

    cutter = None

    def __init__(self, failover: bool) -> None:
        self._directory = Path(tempfile.mkdtemp(prefix="andyx-conformance-"))
        super().__init__(self._directory, failover=failover)

    def send_signal(self, node: int, number: signal.Signals) -> None:
        send_signal(self.nodes[node - 1].pid, number)

    def administer(self, arguments: list[str]) -> str:
        raise ServerFailed("only single servers are administered")

    def main_of(self, topic: str, partition: int) -> int:
        """Its node, as the first node that answers has it."""
        for address in self.addresses:
            shown = subprocess.run(
                [
                    CLI,
                    *("--server", address, "--output", "json", "topic", "describe", topic),
                ],
                capture_output=True,
                timeout=30,
            )
            if shown.returncode == 0:
                return int(json.loads(shown.stdout)["partitions"][partition]["main"])
        raise ServerFailed(f"no node describes {topic}")

    def close(self) -> None:
        super().close()
        shutil.rmtree(self._directory, ignore_errors=True)
