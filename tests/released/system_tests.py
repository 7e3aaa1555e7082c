#!/usr/bin/env python3
"""Runs the last release's own system tests of the command line and of HTTP with today's programs.

usage: system_tests.py [PYTEST_ARGUMENT...]

The tests and their harness are taken from git, and the programs from ANDYX_BUILD_DIR (default: build). A test that fails
shows a break, unless corrected_results.txt lists it with the reason. A listed test must fail.
"""

import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.dont_write_bytecode = True
sys.path.insert(0, str(ROOT / "tools/support"))

from compare_api import last_release  # noqa: E402

# A plugin for pytest, which expects the listed tests to fail. It starts no test shortly before a full hour, at which the
# chunks of a backup close, because some tests expect certain objects.
EXPECT_FAILURES = """
import time

import pytest

@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup():
    while time.time() % 3600 > 3555:
        time.sleep(1)

def pytest_collection_modifyitems(items):
    corrected = {corrected!r}
    for item in items:
        name = item.nodeid.removeprefix("system/")
        if reason := corrected.get(name) or corrected.get(name.partition("[")[0]):
            item.add_marker(pytest.mark.xfail(reason=reason, strict=True))
"""


def corrected_results() -> dict[str, str]:
    """Returns the reason for each test that must fail."""
    lines = Path(__file__).with_name("corrected_results.txt").read_text().splitlines()
    return dict(line.split(" ", 1) for line in lines if line and not line.startswith("#"))


def main() -> int:
    commit = last_release()
    if subprocess.run(["git", "cat-file", "-e", f"{commit}^{{commit}}"], cwd=ROOT, check=False).returncode != 0:
        print(f"commit {commit} is not in this checkout; run git fetch --unshallow")
        return 77
    with tempfile.TemporaryDirectory() as folder:
        checkout = Path(folder)
        subprocess.run(["tar", "-x", "-C", checkout], input=subprocess.check_output(["git", "archive", commit], cwd=ROOT), check=True)
        # Today's programs need not work with the releases before it, so the tests that run those find none and are skipped.
        (checkout / "tools/support/released-programs").write_text(f'#!/bin/sh\necho "{checkout / "no-programs"}"\n')
        # The release finds its clients with today's script.
        (checkout / "tools/setup").write_text(f'#!/bin/sh\nexec "{ROOT / "tools/setup"}" "$@"\n')
        # Those clients are installed for today's Python.
        runner = checkout / "tests/kafka/run"
        runner.write_text(runner.read_text().replace("/usr/bin/python3", sys.executable))
        # This helper offers only protocol version 1, unlike the clients of the release.
        worker = checkout / "tests/kafka/support/raw_worker.py"
        worker.write_text(worker.read_text().replace('_call("Hello")', '_call("Hello", max_version=3)'))
        (checkout / "tests/system/corrected_results.py").write_text(EXPECT_FAILURES.format(corrected=corrected_results()))
        shutil.copy(ROOT / "tests/python/early_failures.py", checkout / "tests/system")
        environment = {**os.environ, "ANDYX_BUILD_DIR": str((ROOT / os.environ.get("ANDYX_BUILD_DIR", "build")).resolve())}
        files = sorted(str(file) for file in checkout.glob("tests/system/*_test.py"))
        options = ["-p", "corrected_results", "-p", "early_failures", "-rsfEx", "--numprocesses", "6", "--dist", "loadfile"]
        return subprocess.run([runner, *files, *options, *sys.argv[1:]], env=environment, check=False).returncode


if __name__ == "__main__":
    sys.exit(main())
