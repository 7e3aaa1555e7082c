"""A release of the Helm chart on a real Kubernetes cluster, and a producer that runs beside it."""

import collections
import contextlib
import json
import pathlib
import secrets
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

from release.checks.support import Skipped, expect, tool, wait_until
from release.common import ENVIRONMENT, Argument, Failed, run, version, write
from release.image import NAME, USER_ID

ADMIN = ("andyx-cli", "--server=/var/lib/andyx/data/admin.sock")
FRUGAL = {"options.cores": 1, "options.busy-poll-us": 0, "resources.requests": {"cpu": "50m", "memory": "128Mi"}}

Values = dict[str, Any]  # by their paths, as for helm --set


class Release(contextlib.ExitStack):
    """The release `andyx` in a new namespace with the restricted pod security profile, which closing deletes."""

    def __init__(self, kubeconfig: pathlib.Path, chart: pathlib.Path, work: pathlib.Path) -> None:
        super().__init__()
        self.work = work
        self.namespace = f"andyx-test-{secrets.token_hex(3)}"
        self.host = f"andyx.{self.namespace}.svc"
        self.values: Values = {"image.repository": NAME, "spread.hosts": "ScheduleAnyway", **FRUGAL}
        self._chart = chart
        target = (f"--kubeconfig={kubeconfig}", f"--namespace={self.namespace}")
        try:
            self.kubectl_command, self._helm = [tool("kubectl"), *target], [tool("helm"), *target]
        except Skipped as reason:
            raise Failed(str(reason)) from reason
        # Without a context, the programs would fall back to a default address.
        self.kubectl("config", "current-context")
        self.kubectl("create", "namespace", self.namespace)
        self.callback(self.kubectl, "delete", "namespace", self.namespace, "--wait=false")
        self.kubectl("label", "namespace", self.namespace, "pod-security.kubernetes.io/enforce=restricted")

    def kubectl(self, *arguments: Argument, stdin: str = "") -> str:
        return run(*self.kubectl_command, *arguments, stdin=stdin)

    def helm(self, *arguments: Argument) -> str:
        # These variables would take precedence over the kubeconfig file.
        return run(*self._helm, *arguments, env={name: "" for name in ENVIRONMENT if name.startswith("HELM_KUBE")})

    def admin(self, *arguments: str) -> str:
        return self.kubectl("exec", "andyx-1", "--", *ADMIN, *arguments)

    def get(self, name: str) -> Any:
        return json.loads(self.kubectl("get", name, "--output=json"))

    def revision(self) -> int:
        return int(json.loads(self.helm("status", "andyx", "--output=json"))["version"])

    def apply(self, once: Values) -> str:
        """Installs or upgrades the release with its values and `once`, and returns what Helm prints."""
        values = [f"--set-json={path}={json.dumps(value)}" for path, value in (self.values | once).items()]
        return self.helm("upgrade", "--install", "andyx", self._chart, *values)

    def change(self, values: Values) -> None:
        """Changes the values permanently (None removes one), and waits for the rollout."""
        self.values = {path: value for path, value in (self.values | values).items() if value is not None}
        self.apply({})
        self.settle()

    def expect_refusal(self, command: Callable[[], object], reason: str) -> None:
        before = self.get("statefulset/andyx")["spec"]
        try:
            command()
        except Failed as error:
            printed = str(error).partition("\n")[2]
            expect(reason in printed, f"the refusal does not mention {reason}:\n{printed}")
        else:
            raise Failed(f"Helm has not refused a change that concerns {reason}")
        expect(self.get("statefulset/andyx")["spec"] == before, "a refused change has altered the StatefulSet")

    def pods(self) -> dict[int, Any]:
        pods = json.loads(self.kubectl("get", "pods", "--selector=app.kubernetes.io/name=andyx", "--output=json"))
        return {int(pod["metadata"]["name"].rpartition("-")[2]): pod for pod in pods["items"]}

    def ready(self) -> set[int]:
        return {
            node
            for node, pod in self.pods().items()
            if "deletionTimestamp" not in pod["metadata"]
            and any(each["type"] == "Ready" and each["status"] == "True" for each in pod["status"].get("conditions", []))
        }

    def settle(self) -> None:
        """Waits until all pods have the latest revision and are ready."""
        self.kubectl("rollout", "status", "statefulset/andyx", "--timeout=600s")
        replicas = self.get("statefulset/andyx")["spec"]["replicas"]
        wait_until(lambda: len(self.pods()) == len(self.ready()) == replicas, "all pods are ready", interval_s=1)

    @contextlib.contextmanager
    def without_node(self, node: int) -> Iterator[None]:
        """Keeps a pod from running, as the maintenance of its host does."""
        host = self.pods()[node]["spec"]["nodeName"]
        self.kubectl("cordon", host)
        try:
            self.kubectl("delete", "pod", f"andyx-{node}")
            yield
        finally:
            self.kubectl("uncordon", host)
        self.settle()

    def create_secrets(self, server: pathlib.Path) -> None:
        """Creates the Secrets `tls` and `cluster`."""
        folder = self.work / "certs"
        run(server, "certs", folder, self.host, f"*.andyx-nodes.{self.namespace}.svc.cluster.local")
        files = {"tls.crt": "node.pem", "tls.key": "node.key", "ca.crt": "ca.pem"}
        self.kubectl("create", "secret", "generic", "tls", *(f"--from-file={key}={folder / files[key]}" for key in files))
        secret = write(folder / "cluster-secret", secrets.token_hex(16))
        self.kubectl("create", "secret", "generic", "cluster", f"--from-file={secret}")


class Load:
    """Sends ten messages per second through the client Service, from a pod, so that it needs no route into the cluster."""

    def __init__(self, release: Release) -> None:
        self._release = release
        self._options: list[str] = []
        self._sent = 0
        self._waiting: collections.deque[float] = collections.deque()  # when the unacknowledged messages were sent
        self._waits: list[float] = []
        self._stopped = threading.Event()
        # The image has no program that only sleeps, so an idle server keeps the pod running.
        container = {
            "name": "client",
            "image": f"{NAME}:{version()}",
            "args": ["--dev", "--cores=1"],
            "securityContext": {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}},
            "volumeMounts": [{"name": "tls", "mountPath": "/tls"}, {"name": "data", "mountPath": "/var/lib/andyx"}],
        }
        spec = {
            "enableServiceLinks": False,
            "securityContext": {"runAsNonRoot": True, "runAsUser": USER_ID, "seccompProfile": {"type": "RuntimeDefault"}},
            "containers": [container],
            "volumes": [{"name": "tls", "secret": {"secretName": "tls"}}, {"name": "data", "emptyDir": {}}],
        }
        pod = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "client"}, "spec": spec}
        release.kubectl("create", "--filename=-", stdin=json.dumps(pod))
        release.kubectl("wait", "--for=condition=Ready", "--timeout=120s", "pod/client")

    def _cli(self, *arguments: str) -> list[str]:
        client = ["andyx-cli", f"--server={self._release.host}:6540", "--timeout=120s", *self._options]
        return [*self._release.kubectl_command, "exec", "--stdin", "client", "--", *client, *arguments]

    def start(self, token: str = "") -> None:
        if token:
            self._options = ["--tls-ca=/tls/ca.crt", f"--token={token}"]
        self._stopped.clear()
        command = self._cli("produce", "orders", "--print-positions")
        self._producer = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1)
        self._release.callback(self._producer.kill)
        self._threads = [threading.Thread(target=target, daemon=True) for target in (self._send, self._receive)]
        for thread in self._threads:
            thread.start()

    def _send(self) -> None:
        assert self._producer.stdin
        with contextlib.suppress(BrokenPipeError), self._producer.stdin as pipe:
            while not self._stopped.wait(0.1):
                self._waiting.append(time.monotonic())
                pipe.write(f"{self._sent}\n")
                self._sent += 1

    def _receive(self) -> None:
        assert self._producer.stdout
        for _ in self._producer.stdout:
            self._waits.append(time.monotonic() - self._waiting.popleft())

    def longest_wait(self) -> float | None:
        """Waits for what has been sent, and returns the longest wait since the last call, if there was a write."""
        now = time.monotonic()

        def is_acknowledged() -> bool:
            expect(self._stopped.is_set() or self._producer.poll() is None, "the producer has failed")
            return all(sent > now for sent in self._waiting.copy())

        wait_until(is_acknowledged, "the writes are acknowledged")
        waits, self._waits = self._waits, []
        return max(waits, default=None)

    def stop(self) -> None:
        self._stopped.set()
        wait_until(lambda: not any(thread.is_alive() for thread in self._threads), "the producer has ended")
        expect(self._producer.wait() == 0, "the producer has failed")

    def verify(self) -> None:
        stored = sorted(map(int, run(*self._cli("read", "orders")).split()))
        expect(stored == list(range(self._sent)), f"{self._sent} messages were sent, but {len(stored)} are stored")
