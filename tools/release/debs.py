"""Builds the Debian packages andyx-server, andyx-tools and libandyx-dev with debhelper."""

import email.utils
import pathlib
import re
import shutil

from release import libraries
from release.common import SOURCES, copy, run, source_date, version, write
from release.stage import Stage


def build(stage: Stage, work: pathlib.Path) -> list[pathlib.Path]:
    tree = work / "andyx"
    shutil.copytree(stage.files, tree)
    debian = shutil.copytree(SOURCES / "debian", tree / "debian")
    control = (debian / "control").read_text()
    (maintainer,) = re.findall(r"(?m)^Maintainer: (.*)", control)
    write(
        debian / "changelog",
        f"andyx ({version()}) unstable; urgency=medium\n\n"
        f"  * Release {version()}. CHANGELOG.md in the source tree lists the changes.\n\n"
        f" -- {maintainer}  {email.utils.formatdate(source_date())}\n",
    )
    write(
        tree / "third-party-notices",
        "\n".join(
            f"==== {name} ====\n\n{libraries.copyright_of(name).read_text()}" for name in libraries.EMBEDDED_PACKAGES
        ),
    )
    for package in re.findall(r"(?m)^Package: (.*)", control):
        write(debian / f"{package}.docs", "third-party-notices\n")
    environment = {"DEB_BUILD_OPTIONS": "noautodbgsym", "DPKG_DEB_COMPRESSOR_LEVEL": "0" if stage.quick else "6"}
    options = ["--build=binary", "--no-sign", "--no-pre-clean", "--ignore-builtin-builddeps"]
    run("dpkg-buildpackage", *options, cwd=tree, env=environment)
    return [copy(package, stage.out / package.name) for package in sorted(work.glob("*.deb"))]
