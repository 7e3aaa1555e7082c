"""Lists the checks and runs them."""

import pathlib
import tempfile
import time

from release.checks import chart_cluster, clean_root, debian, kubernetes, oci, portable
from release.checks.support import Packages, Skipped, tool
from release.common import SOURCES, run


def check_workflow(packages: Packages, work: pathlib.Path) -> None:
    run(tool("actionlint"), SOURCES / "workflow.yml", cwd=work)


# Each check has the kind of package that it needs, a title, and a function.
SHORT = [
    ("deb", "the extracted Debian packages", debian.check_contents),
    ("deb", "lintian", debian.check_lintian),
    ("deb", "the systemd unit", debian.check_unit),
    ("tarball", "the tarball", portable.check_tarball),
    ("tarball", "the tarball on a host with only glibc", portable.check_foreign_host),
    ("tarball", "the release workflow", check_workflow),
    ("image", "the image behind a mapped port", oci.check_single_node),
    ("image", "a Kafka client on the image without options", oci.check_image_defaults),
    ("chart", "the chart's templates", kubernetes.check_templates),
    ("wheel", "the server's wheel", portable.check_wheel),
]
NIGHTLY = [
    ("deb", "the Debian packages in a clean root", clean_root.check_life_cycle),
    ("image", "the Containerfile", oci.check_containerfile),
    ("image", "the syntax of the compose files", oci.check_compose_syntax),
    ("image", "three nodes from the compose file", oci.check_compose_cluster),
    ("chart", "the chart on kube-apiserver", kubernetes.check_api_server),
    ("chart", "three nodes from the chart", chart_cluster.check_cluster),
]


def run_checks(packages: Packages, nightly: bool) -> int:
    """Runs the checks for the given packages until one fails, and returns how many were skipped."""
    skipped = 0
    for kind, title, check in SHORT + NIGHTLY if nightly else SHORT:
        if kind not in packages:
            continue
        print(f"\nChecking {title}")
        started = time.monotonic()
        try:
            with tempfile.TemporaryDirectory(prefix="andyx-check-") as directory:
                check(packages, pathlib.Path(directory))
            print(f"passed in {time.monotonic() - started:.0f} s")
        except Skipped as reason:
            print(f"SKIPPED: {title}: {reason}")
            skipped += 1
    return skipped
