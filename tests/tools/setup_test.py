#!/usr/bin/env python3
"""Tests what tools/setup does on other systems. Nothing is installed."""

import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

SETUP = Path(__file__).resolve().parents[2] / "tools" / "setup"


def run_setup(system: str, version: str, *arguments: str) -> subprocess.CompletedProcess[str]:
    """Runs it on a system that has meson, but no compiler, pkg-config or package manager."""
    with tempfile.TemporaryDirectory() as directory:
        for program in ("bash", "cksum", "cut", "meson"):
            Path(directory, program).symlink_to(str(shutil.which(program)))
        release = Path(directory, "os-release")
        release.write_text(f'ID={system}\nVERSION_ID="{version}"\n')
        environment = os.environ | {"PATH": directory, "ANDYX_OS_RELEASE": str(release)}
        return subprocess.run(
            [SETUP, *arguments], env=environment, capture_output=True, text=True, check=True
        )


class SetupTest(unittest.TestCase):
    def test_an_unknown_system_gets_a_list_of_what_is_missing(self) -> None:
        report = run_setup("fedora", "41").stderr
        self.assertIn("module rocksdb (on Debian: librocksdb-dev)", report)
        self.assertIn("program g++", report)
        self.assertNotIn("meson", report)

    def test_ubuntu_has_its_own_package_names(self) -> None:
        debian = set(run_setup("debian", "13", "--dev", "--list").stdout.split())
        ubuntu = set(run_setup("ubuntu", "24.04", "--dev", "--list").stdout.split())
        self.assertEqual(debian ^ ubuntu, {"chromium", "chromium-browser"})


if __name__ == "__main__":
    unittest.main()
