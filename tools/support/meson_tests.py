#!/usr/bin/env python3
"""Looks up the tests of a meson build directory.

meson_tests.py targets BUILD_DIR SUITE    prints the ninja targets that the suite needs
meson_tests.py units BUILD_DIR PREFIX...  prints the unit tests whose program starts with a prefix,
                                          which is a path relative to the build directory
"""

import json
import sys
from pathlib import Path
from typing import Any


def introspect(build: Path, subject: str) -> Any:
    return json.loads((build / "meson-info" / f"intro-{subject}.json").read_text())


def in_suite(test: Any, suite: str) -> bool:
    return f"andyx:{suite}" in test["suite"]


def targets(build: Path, suite: str) -> set[str]:
    tests = [test for test in introspect(build, "tests") if in_suite(test, suite)]
    needed = {target for test in tests for target in test["depends"]}
    return {
        str(Path(file).relative_to(build))
        for target in introspect(build, "targets")
        if target["id"] in needed
        for file in target["filename"]
    }


def units(build: Path, prefixes: list[str]) -> set[str]:
    paths = tuple(f"{build}/{prefix}" for prefix in prefixes)
    return {
        test["name"]
        for test in introspect(build, "tests")
        if not in_suite(test, "integration") and test["cmd"][0].startswith(paths)
    }


def main() -> None:
    match sys.argv[1:]:
        case ["targets", build, suite]:
            found = targets(Path(build).resolve(), suite)
        case ["units", build, *prefixes]:
            found = units(Path(build).resolve(), prefixes)
        case _:
            sys.exit(__doc__)
    if not found:
        sys.exit(f"no test matches: {' '.join(sys.argv[1:])}")
    print("\n".join(sorted(found)))


if __name__ == "__main__":
    main()
