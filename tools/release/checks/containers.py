"""Runs the image with runc: read-only, without capabilities, and in a private network."""

import dataclasses
import json
import os
import pathlib
import urllib.request
from collections.abc import Sequence

from release.checks.network import Network
from release.checks.support import Process, Skipped, background, expect, succeeds, tool
from release.common import Argument, run, version, write
from release.image import USER_ID


@dataclasses.dataclass
class Container:
    process: Process  # runc, which passes on signals and the exit status
    address: str
    exec: list[Argument]  # runs the command that follows in the container

    def probe(self, path: str, port: int = 8540) -> bool:
        """Returns whether an HTTP health check succeeds."""
        expect(self.process.popen.poll() is None, f"the container at {self.address} has exited")
        try:
            opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
            with opener.open(f"http://{self.address}:{port}{path}", timeout=5):
                return True
        except OSError:
            return False


class Runtime(Network):
    """The containers of one check. Those that still run when it is closed are removed."""

    def __init__(self, archive: pathlib.Path, work: pathlib.Path) -> None:
        if os.geteuid() != 0:
            raise Skipped("running containers needs root")
        self._work = work
        self._runc: list[Argument] = [tool("runc"), "--root", work / "runc"]
        self._count = 0
        self.root = work / "bundle/rootfs"
        (work / "layout").mkdir()
        run("tar", "-xf", archive, "-C", work / "layout")
        run("umoci", "unpack", f"--image={work}/layout:{version()}", work / "bundle")
        super().__init__(work)

    def volume(self, name: str) -> pathlib.Path:
        path = self._work / name
        path.mkdir(exist_ok=True)
        os.chown(path, USER_ID, USER_ID)
        return path

    def start(
        self, name: str, arguments: Sequence[str], environment: dict[str, str], mounts: dict[str, pathlib.Path]
    ) -> Container:
        """Starts the image's entry point under the host name `name`."""
        namespace, address = self.attach(name)
        spec = json.loads((self._work / "bundle/config.json").read_text())
        spec["root"] = {"path": str(self.root), "readonly": True}
        process = spec["process"]
        process.update(terminal=False, capabilities={}, rlimits=[], noNewPrivileges=True)
        process["args"] += arguments
        process["env"] += [f"{variable}={value}" for variable, value in environment.items()]
        mounts = {**mounts, "/etc/hosts": self.hosts_file}
        spec["mounts"] = [mount for mount in spec["mounts"] if mount["destination"] not in mounts]
        spec["mounts"] += [{"destination": at, "source": str(path), "options": ["bind"]} for at, path in mounts.items()]
        for entry in spec["linux"]["namespaces"]:
            if entry["type"] == "network":
                entry["path"] = namespace
        self._count += 1
        identifier = f"andyx-check-{os.getpid()}-{self._count}"
        bundle = write(self._work / identifier / "config.json", json.dumps(spec)).parent
        self.callback(succeeds, *self._runc, "delete", "--force", identifier)
        command = [*self._runc, "run", "--bundle", bundle, identifier]
        started = self.enter_context(background(command, bundle / f"{name}.log"))
        return Container(started, address, [*self._runc, "exec", identifier])
