"""Starts three real nodes from the chart's rendered StatefulSet, with TLS and authentication."""

import pathlib
import re
import secrets
import shutil
import time
from typing import Any

from release.checks.containers import Container, Runtime
from release.checks.kafka import kafka_round_trip
from release.checks.kubernetes import NAMESPACE, SECURE, mounted_files, render
from release.checks.support import (
    Packages,
    Skipped,
    consume_all,
    expect,
    round_trip,
    wait_until,
)
from release.common import Argument, copy, run, write

NODE_IDS = (1, 2, 3)


class Pods:
    """Does the work of the kubelet and of the cluster's DNS."""

    def __init__(self, runtime: Runtime, objects: dict[str, Any], work: pathlib.Path) -> None:
        self._runtime = runtime
        self._name = objects["StatefulSet"]["metadata"]["name"]
        spec = objects["StatefulSet"]["spec"]
        self._domain = f"{spec['serviceName']}.{NAMESPACE}.svc.cluster.local"
        (self._container,) = spec["template"]["spec"]["containers"]
        self._running: dict[int, Container] = {}

        run(runtime.root / "usr/bin/andyx-server", "certs", work / "certs", f"*.{self._domain}")
        for source, key in (("node.pem", "tls.crt"), ("node.key", "tls.key"), ("ca.pem", "ca.crt")):
            copy(work / "certs" / source, work / "andyx-tls" / key)
        write(work / "andyx-cluster/cluster-secret", secrets.token_hex(32))
        for key, text in mounted_files(spec["template"]).items():
            write(work / "config" / key, text)
        self._volumes = {
            volume["name"]: work / (volume["secret"]["secretName"] if "secret" in volume else volume["name"])
            for volume in spec["template"]["spec"]["volumes"]
        }

    def host(self, node: int) -> str:
        return f"{self._name}-{node}.{self._domain}"

    def disk(self, node: int) -> pathlib.Path:
        return self._runtime.volume(f"disk-{node}")

    def cli(self, *options: str) -> list[Argument]:
        return [*self._running[1].exec, "andyx-cli", *options]

    def start(self, *nodes: int) -> None:
        """Starts the pods together, and waits until Kubernetes would consider them ready."""
        for node in nodes:
            fields = {
                "metadata.name": f"{self._name}-{node}",
                "metadata.labels['apps.kubernetes.io/pod-index']": str(node),
            }
            environment = {
                one["name"]: fields.get(one["valueFrom"]["fieldRef"]["fieldPath"], "") for one in self._container["env"]
            }
            arguments = [
                re.sub(r"\$\((\w+)\)", r"{\1}", text).format_map(environment) for text in self._container["args"]
            ]
            volumes = {**self._volumes, "data": self.disk(node)}
            mounts = {mount["mountPath"]: volumes[mount["name"]] for mount in self._container["volumeMounts"]}
            self._running[node] = self._runtime.start(self.host(node), arguments, environment, mounts)
        for node in nodes:
            for probe in ("startupProbe", "readinessProbe", "livenessProbe"):
                self._wait_for_probe(node, self._container[probe]["httpGet"])

    def stop(self, *nodes: int) -> None:
        for node in nodes:
            self._running.pop(node).process.stop()

    def _wait_for_probe(self, node: int, request: dict[str, str]) -> None:
        (port,) = (one["containerPort"] for one in self._container["ports"] if one["name"] == request["port"])
        wait_until(lambda: self._running[node].probe(request["path"], port), f"node {node} passes {request['path']}")


def try_kafka(runtime: Runtime, pods: Pods, work: pathlib.Path) -> None:
    password = secrets.token_hex(16)
    write(pods.disk(1) / "password", password)
    user = ("user", "create", "kafka", "--admin=*", "--new-password-file=/var/lib/andyx/password")
    run(*pods.cli("--server=/var/lib/andyx/data/admin.sock"), *user)
    settings = ["security.protocol=sasl_ssl", f"ssl.ca.location={work}/certs/ca.pem", "sasl.mechanism=SCRAM-SHA-512"]
    settings += ["sasl.username=kafka", f"sasl.password={password}"]
    kafka_round_trip(f"{pods.host(1)}:9092", *(f"-X{one}" for one in settings), inside=runtime.resolving_names())


def check_cluster(packages: Packages, work: pathlib.Path) -> None:
    if "image" not in packages:
        raise Skipped("this needs the kind image too")
    objects = render(packages, SECURE)
    with Runtime(packages["image"][0], work) as runtime:
        pods = Pods(runtime, objects, work)
        started = time.monotonic()
        pods.start(*NODE_IDS)
        print(f"a new cluster was ready after {time.monotonic() - started:.1f} s")
        token = run(
            *pods.cli("--server=/var/lib/andyx/data/admin.sock"),
            "token",
            "create",
            "*",
            "--admin",
            "--produce",
            "--consume",
        )
        servers = ",".join(f"{pods.host(node)}:6540" for node in NODE_IDS)
        options = (f"--server={servers}", "--tls-ca=/etc/andyx/tls/ca.crt", f"--token={token.strip()}")
        round_trip(pods.cli(*options))
        try_kafka(runtime, pods, work)

        def restart(scenario: str, groups: list[tuple[int, ...]], wipe: bool = False) -> None:
            started = time.monotonic()
            for nodes in groups:
                pods.stop(*nodes)
                if wipe:
                    shutil.rmtree(pods.disk(*nodes))
                pods.start(*nodes)
            seconds = time.monotonic() - started
            print(f"after {scenario} ({seconds:.1f} s):", consume_all(pods.cli(*options), scenario.replace(" ", "-")))

        one_by_one: list[tuple[int, ...]] = [(node,) for node in reversed(NODE_IDS)]
        restart("a cold start", [NODE_IDS])
        restart("a rolling restart", one_by_one)
        restart("wiping each disk in turn", one_by_one, wipe=True)
        expect("online" in run(*pods.cli(*options), "cluster", "status", "--check"), "the cluster is not online")
        pods.stop(*NODE_IDS)
