"""Evaluates the manual's alert rules with a real Prometheus."""

import json
import subprocess
import time
import urllib.parse
import urllib.request
from pathlib import Path
from typing import Any

from support.nodes import Cluster, free_address
from support.problems import PROBLEMS
from support.waiting import PATIENCE_S, wait_for

RULES = Path(__file__).parents[3] / "docs/monitoring/alerts.yml"
# It extrapolates the real time, in which the run writes a day's data every few seconds.
IGNORED_ALERT = "AndyXDiskFillsUp"
# After a jump of the clock, what the nodes have cached is hours old. The controller renews its survey each minute.
SETTLING_S = 75


class Alerts:
    """The clocks of the nodes jump, so an alert counts as soon as it is pending, without the duration of its rule."""

    def __init__(self, directory: Path, cluster: Cluster) -> None:
        self.checks = 0
        self._cluster, self._address = cluster, free_address()
        config = {
            "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
            "rule_files": [str(RULES)],
            "scrape_configs": [{"job_name": "andyx", "static_configs": [{"targets": [node.http_address for node in cluster]}]}],
        }
        (directory / "prometheus.json").write_text(json.dumps(config))
        options = ["--config.file=prometheus.json", "--storage.tsdb.path=prometheus", f"--web.listen-address={self._address}"]
        with (directory / "prometheus.log").open("wb") as log:
            self._process = subprocess.Popen(["prometheus", *options], cwd=directory, stdout=log, stderr=log)

    def close(self) -> None:
        self._process.terminate()
        self._process.wait(PATIENCE_S)

    def check(self, when: str) -> None:
        """Fails if a problem or an alert remains while nothing changes."""
        deadline = time.monotonic() + SETTLING_S
        while found := self._cluster[1].http("GET", PROBLEMS)["problems"] + self._active_alerts():
            assert time.monotonic() < deadline, f"{when}: {found}"
        self.checks += 1

    def _active_alerts(self) -> list[Any]:
        """Returns the labels of the alerts for metrics that are read after this call."""
        query = "query?" + urllib.parse.urlencode({"query": f"count(up == 1 and timestamp(up) > {time.time()})"})
        size = [str(len(self._cluster.nodes))]
        wait_for(lambda: [one["value"][1] for one in self._get(query).get("result", [])] == size, "the next scrapes")
        evaluations: set[str] = set()

        def evaluated_again() -> list[Any]:
            groups: list[Any] = self._get("rules")["groups"]
            evaluations.add(groups[0]["lastEvaluation"])
            return groups if len(evaluations) > 2 else []

        rules = [rule for group in wait_for(evaluated_again, "the evaluation of the rules") for rule in group["rules"]]
        return [alert["labels"] for rule in rules if rule["name"] != IGNORED_ALERT for alert in rule["alerts"]]

    def _get(self, path: str) -> Any:
        try:
            opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
            with opener.open(f"http://{self._address}/api/v1/{path}", timeout=PATIENCE_S) as response:
                return json.load(response)["data"]
        except OSError:  # Prometheus is starting.
            return {}
