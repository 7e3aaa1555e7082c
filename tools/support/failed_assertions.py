#!/usr/bin/env python3
"""Prints the failed assertions in the output of doctest or pytest, each below the name of its test case.

usage: failed_assertions.py LOG
"""

import re
import sys
from pathlib import Path

CASE = re.compile(r"TEST CASE: .*|_+ \w.* _+")
ERROR = re.compile(r"\S+:\d+: (FATAL )?ERROR: .*|E {3}.*\S.*")
DETAIL = re.compile(r"  (values|logged): .*")  # doctest prints these after other messages too
# The result must fit into the lines that list_failures in steps.sh repeats.
MAX_CASES, MAX_LINES_PER_CASE, MAX_WIDTH = 3, 5, 300


def failed_assertions(output: str) -> str:
    cases: list[list[str]] = [[""]]
    for line in output.splitlines():
        if CASE.fullmatch(line):
            cases.append([line.strip("_ ")])
        elif ERROR.fullmatch(line) or (DETAIL.fullmatch(line) and len(cases[-1]) > 1):
            cases[-1].append("  " + line)
    failed = [case[: 1 + MAX_LINES_PER_CASE] for case in cases if len(case) > 1]
    lines = [line for case in failed[:MAX_CASES] for line in case if line]
    if len(failed) > MAX_CASES:
        lines.append(f"(failed cases that are not shown here: {len(failed) - MAX_CASES})")
    return "".join(f"    {line[:MAX_WIDTH]}\n" for line in lines)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    sys.stdout.buffer.write(failed_assertions(Path(sys.argv[1]).read_text("utf-8", "replace")).encode())
