"""Installs, starts, uses, upgrades and removes the Debian packages in a minimal Debian that runs systemd."""

import os
import pathlib
import platform
import re
import time

from release.checks.kafka import kafka_round_trip
from release.checks.support import (
    Packages,
    Skipped,
    background,
    consume_all,
    expect,
    round_trip,
    succeeds,
    tool,
    wait_until,
)
from release.common import Argument, copy, run, version, write

SERVICE = "andyx-server"


def as_older_version(package: pathlib.Path, work: pathlib.Path) -> pathlib.Path:
    """Returns a copy of a package with a lower version, from which to upgrade."""
    tree = work / package.stem
    run("dpkg-deb", "--raw-extract", package, tree)
    control = tree / "DEBIAN/control"
    write(control, control.read_text().replace(f"Version: {version()}\n", f"Version: {version()}~older\n"))
    for unit in tree.glob(f"**/{SERVICE}.service"):
        write(unit, unit.read_text().replace("Description=", "Description=Older "))
    run("dpkg-deb", "-Znone", "--build", tree, work / package.name)
    return work / package.name


def check_life_cycle(packages: Packages, work: pathlib.Path) -> None:
    if os.geteuid() != 0:
        raise Skipped("a clean root needs root")
    nspawn, root = tool("systemd-nspawn"), work / "root"
    older = [as_older_version(package, work) for package in packages["deb"]]
    run(
        *(tool("mmdebstrap"), "--variant=apt", "--include=systemd", "--dpkgopt=force-unsafe-io"),
        *(f"--customize-hook=copy-in {package} /opt" for package in older),
        """--customize-hook=chroot "$1" sh -c 'apt-get install --yes --no-install-recommends /opt/*.deb'""",
        *(platform.freedesktop_os_release()["VERSION_CODENAME"], root),
    )
    for package in packages["deb"]:
        copy(package, root / "opt" / package.name)
    boot = [nspawn, f"--directory={root}", "--private-network", "--register=no", "--keep-unit", "--link-journal=no"]
    boot += ["--console=passive", "--kill-signal=SIGKILL", "/lib/systemd/systemd", "--unit=multi-user.target"]
    with background(boot, work / "boot.log") as machine:
        children = pathlib.Path(f"/proc/{machine.popen.pid}/task/{machine.popen.pid}/children")

        def init() -> list[str]:
            expect(machine.popen.poll() is None, "systemd-nspawn has exited")
            return [
                pid for pid in children.read_text().split() if succeeds("grep", "-qx", "systemd", f"/proc/{pid}/comm")
            ]

        try:
            wait_until(init, "systemd runs in the clean root")
            inside: list[Argument] = [
                "nsenter",
                f"--target={init()[0]}",
                "--all",
                "--root",
                "--wd",
                "env",
                "-i",
                "PATH=/usr/sbin:/usr/bin",
            ]
            wait_until(lambda: succeeds(*inside, "systemctl", "is-active", "multi-user.target"), "the root has booted")
            use_packages(inside, root, [f"/opt/{package.name}" for package in packages["deb"]])
        finally:
            machine.popen.terminate()
            machine.popen.wait()


def use_packages(inside: list[Argument], root: pathlib.Path, upgrades: list[str]) -> None:
    def systemctl(*arguments: str) -> str:
        return run(*inside, "systemctl", *arguments, SERVICE).strip()

    def show(name: str) -> str:
        return systemctl("show", "--value", f"--property={name}")

    cli = [*inside, "andyx-cli"]
    expect(
        (show("ActiveState"), show("UnitFileState")) == ("inactive", "disabled"), "the installation started the service"
    )
    started = time.monotonic()
    systemctl("enable", "--now")
    print(f"systemctl enable --now took {(time.monotonic() - started) * 1000:.0f} ms; status: {show('StatusText')}")
    run(*inside, "andyx-server", "health")
    round_trip(cli)
    kafka_round_trip("localhost:9092", inside=[*inside[:2], "--net"])
    pid, fed = show("MainPID"), show("WatchdogTimestampMonotonic")
    expect(run(*inside, "stat", "--format=%U", f"/proc/{pid}") == "andyx\n", "the server does not run as andyx")
    wait_until(lambda: show("WatchdogTimestampMonotonic") != fed, "the server feeds the watchdog")
    systemctl("reload")
    log = run(*inside, "journalctl", "--output=cat", "--unit", SERVICE)
    levels = set(re.findall(r"(?m)^\S+Z (\w+) ", log))
    expect(levels == {"info"}, f"the server logged problems in its sandbox:\n{log}")

    configuration = root / "etc/andyx/server.toml"
    edited = write(configuration, configuration.read_text() + "default-partitions = 2\n").read_text()
    run(*inside, "dpkg", "--install", *upgrades)
    expect(show("MainPID") == pid, "the upgrade restarted the server")
    expect("Older" not in show("Description"), "systemd still uses the unit of the older package")
    expect(configuration.read_text() == edited, "the upgrade replaced the configuration")
    systemctl("restart")
    print("after an upgrade and a restart:", consume_all(cli, "upgraded"))

    run(*inside, "dpkg", "--purge", "andyx-server", "andyx-tools", "libandyx-dev")
    expect(show("ActiveState") == "inactive", "the removal did not stop the server")
    expect(not configuration.exists(), "the purge left the configuration")
    run(*inside, "dpkg", "--install", *upgrades)
    systemctl("start")
    print("after a purge and a new installation:", consume_all(cli, "reinstalled"))
    systemctl("stop")
    expect(show("Result") == "success", "the server did not stop cleanly")
