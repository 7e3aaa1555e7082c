"""A node for the tests of the clients and the console."""

import signal
from pathlib import Path

from harness.ports import HOST, free_port, release_ports
from harness.process import SERVER, ServerProcess


class Node:
    """Has its `data` and its `log` in `directory`, and keeps its ports when it is restarted."""

    process: ServerProcess

    def __init__(self, directory: Path, *flags: str | Path) -> None:
        self.directory = directory
        self.flags = flags
        self._ports = [free_port() for _ in range(3)]
        self.port, self._peer_port, self.http_port = self._ports
        self.address = f"{HOST}:{self.port}"
        self.url = f"http://{HOST}:{self.http_port}"

    def start(self) -> None:
        self.launch()
        self.process.wait_until_ready()

    def launch(self) -> None:
        self.directory.mkdir(parents=True, exist_ok=True)
        command: list[str | Path] = [
            SERVER,
            *("--listen", self.address, "--peer-listen", f"{HOST}:{self._peer_port}"),
            *("--http-listen", f"{HOST}:{self.http_port}"),
            *("--data-dir", self.directory / "data", *self.flags),
        ]
        self.process = ServerProcess(command, self.directory / "log")

    def kill(self) -> None:
        self.process.end(signal.SIGKILL)

    def close(self) -> None:
        """Ends the node permanently. Fails if it has crashed."""
        self.process.close()
        release_ports(self._ports)
