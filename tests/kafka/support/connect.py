"""Runs the Kafka Connect worker of docs/kafka/connect.md."""

import json
import urllib.request
from pathlib import Path
from typing import Any

from support import packages
from support.engines import Engine, java, recipe, write_properties
from support.nodes import free_address
from support.waiting import PATIENCE_S

PAGE = "kafka/connect.md"
INTERNAL_TOPICS = {"connect-configs", "connect-offsets", "connect-status"}


class Worker(Engine):
    """A worker in distributed mode. `settings` are added to those of the manual."""

    def __init__(self, directory: Path, servers: str, settings: dict[str, str]) -> None:
        self._url = f"http://{free_address()}"
        (directory / "plugins").mkdir()
        (directory / "plugins/debezium").symlink_to(packages.engine("debezium"))
        settings = {
            "bootstrap.servers": servers,
            "listeners": self._url,
            # The following only shorten the test.
            "plugin.discovery": "service_load",
            "offset.flush.interval.ms": "1000",
            "consumer.session.timeout.ms": "10000",
            **settings,
        }
        file = write_properties(directory / "worker.properties", settings, recipe(PAGE, "worker.properties"))
        command = java(f"{packages.engine('connect')}/*", "org.apache.kafka.connect.cli.ConnectDistributed", file)
        super().__init__("connect", directory, command)

    def create_connector(self, name: str, config: dict[str, str]) -> None:
        self.wait_for(lambda: "Kafka Connect started" in self.log(), "the worker to start")
        self.wait_for(lambda: self._try_get("/health"), "the worker to be ready")
        self._request("PUT", f"/connectors/{name}/config", config)

    def wait_for_stored_offset(self, connector: str) -> None:
        self.wait_for(lambda: self._try_get(f"/connectors/{connector}/offsets").get("offsets"), "a stored offset")

    def wait_until_running(self, connector: str) -> None:
        """Waits until the status topic says that the connector's only task is running."""

        def states() -> list[str]:
            return [task["state"] for task in self._try_get(f"/connectors/{connector}/status").get("tasks", [])]

        self.wait_for(lambda: states() == ["RUNNING"], f"the task of {connector} to run")

    def _try_get(self, path: str) -> dict[str, Any]:
        try:
            return self._request("GET", path)
        except OSError:
            return {}

    def _request(self, method: str, path: str, body: dict[str, str] | None = None) -> dict[str, Any]:
        data = json.dumps(body).encode() if body else None
        request = urllib.request.Request(self._url + path, data, {"Content-Type": "application/json"}, method=method)
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=PATIENCE_S) as response:
            return dict(json.load(response))
