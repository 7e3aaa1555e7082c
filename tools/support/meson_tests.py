#!/usr/bin/env python3
"""Prints the ninja targets that some meson tests need. It selects the tests as `meson test` does."""

import argparse
import json
import sys
from pathlib import Path
from typing import Any


def introspect(build: Path, subject: str) -> Any:
    return json.loads((build / "meson-info" / f"intro-{subject}.json").read_text())


def in_any(test: Any, suites: list[str]) -> bool:
    return any(f"andyx:{suite}" in test["suite"] for suite in suites)


def targets_of(build: Path, tests: list[Any]) -> list[str]:
    needed = {target for test in tests for target in test["depends"]}
    targets = [target for target in introspect(build, "targets") if target["id"] in needed]
    return [str(Path(file).relative_to(build)) for target in targets for file in target["filename"]]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=Path)
    parser.add_argument("names", nargs="*")
    parser.add_argument("--names", action="store_true", dest="prints_names", help="print the tests' names instead")
    parser.add_argument("--suite", action="append", default=[])
    parser.add_argument("--no-suite", action="append", default=[])
    arguments = parser.parse_intermixed_args()
    build = arguments.build.resolve()
    tests = [
        test
        for test in introspect(build, "tests")
        if (not arguments.names or test["name"] in arguments.names)
        and (not arguments.suite or in_any(test, arguments.suite))
        and not in_any(test, arguments.no_suite)
    ]
    if not tests or set(arguments.names) - {test["name"] for test in tests}:
        sys.exit(f"a suite or test does not exist: {' '.join(sys.argv[2:])}")
    print(*([test["name"] for test in tests] if arguments.prints_names else targets_of(build, tests)), sep="\n")


if __name__ == "__main__":
    main()
