#!/usr/bin/env python3
"""Checks the size of each object of andyx-server and andyx-cli against its budget.

usage: object_budgets.py BUILD_DIRECTORY

Prints the current size and the budget of each large object. The figures apply to the release build of g++ 12 on x86-64.

The size of an object tracks the time and the memory that its compiler needs. If an object exceeds its budget, look for
templates that are instantiated for many types: `nm -C` on an unoptimized object lists every instantiation. Dividing a
library does not help, because each unit parses the common headers and instantiates their templates again.
"""

import json
import pathlib
import re
import sys

# In KB, by the name of the library.
BUDGETS = {
    "admin": 1200,
    "api": 2350,
    "base": 2000,
    "broker": 4000,
    "cli": 5100,
    "clients": 2400,
    "control": 2700,
    "control_core": 3300,
    "frontends": 2400,
    "server": 5550,
    "storage": 2300,
}
OTHER_BUDGET = 1600
PRODUCT_OBJECT = re.compile(r"(?!tests/).*/libandyx_(?!bench)(\w+)\.a\.p/.*-unity\d+\.cpp\.o")


def object_sizes(build: pathlib.Path) -> dict[str, int]:
    sizes: dict[str, int] = {}
    for command in json.loads((build / "compile_commands.json").read_text(encoding="utf-8")):
        match = PRODUCT_OBJECT.fullmatch(command["output"])
        if match and (build / match[0]).exists():
            sizes[match[1]] = sizes.get(match[1], 0) + (build / match[0]).stat().st_size // 1000
    return sizes


def main() -> int:
    if len(sys.argv) != 2 or sys.argv[1].startswith("-"):
        print(__doc__, file=sys.stderr)
        return 2
    sizes = object_sizes(pathlib.Path(sys.argv[1]))
    problems = [f"{name} has a budget, but was not built" for name in BUDGETS if name not in sizes]
    for name, size in sorted(sizes.items()):
        budget = BUDGETS.get(name, OTHER_BUDGET)
        if name in BUDGETS or size > budget // 2:
            print(f"{name:<16}{size:>6} KB of {budget}")
        if size > budget:
            problems.append(f"{name} has {size} KB, which exceeds its budget of {budget} KB")
    for problem in problems:
        print(f"{problem} (see tools/support/object_budgets.py)", file=sys.stderr)
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
