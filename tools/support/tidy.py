#!/usr/bin/env python3
"""Runs clang-tidy on all C++ lines that are new since a commit, including uncommitted ones.

usage: tidy.py BUILD_DIR BASE

Run it at the top of the checkout. Most of clang-tidy's time goes into headers, so the changed files of
each unity group are checked as one unit.
"""

import json
import os
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import cache
from pathlib import Path

# Version 22 does not analyze system headers, which makes it almost three times as fast.
CLANG_TIDY = shutil.which("clang-tidy-22") or "clang-tidy-19"
EXEMPT = Path("tools/support/lint-exempt")
CPP_FILES = ("*.cc", "*.h")
INCLUDE_ROOTS = (Path(), Path("clients/cpp/include"))

LineRanges = list[tuple[int, int]]


@dataclass
class Unit:
    flags: list[str]
    files: list[str]


def git(*arguments: str) -> list[str]:
    command = ["git", "-c", "core.quotePath=false", *arguments]
    return subprocess.check_output(command, text=True, errors="replace").split("\n")[:-1]


def new_lines(base: str) -> dict[str, LineRanges]:
    """Lines that only moved to another path with their file are not new."""
    found: dict[str, LineRanges] = {}
    file = ""
    for line in git("diff-index", "--unified=0", "--find-renames", "-l0", base, "--", *CPP_FILES):
        if line.startswith("+++ b/"):
            file = line.removeprefix("+++ b/").rstrip("\t")
        elif (hunk := re.match(r"@@ \S+ \+(\d+)(?:,(\d+))?", line)) and hunk[2] != "0":
            first = int(hunk[1])
            found.setdefault(file, []).append((first, first + int(hunk[2] or 1) - 1))
    for file in git("ls-files", "--others", "--exclude-standard", "--", *CPP_FILES):
        found[file] = [(1, Path(file).read_bytes().count(b"\n") + 1)]
    exempt = EXEMPT.read_text().splitlines()
    return {file: ranges for file, ranges in found.items() if file not in exempt}


def build_units(build: Path) -> list[Unit]:
    units = []
    for entry in json.loads((build / "compile_commands.json").read_text()):
        source = build / entry["file"]
        paths = re.findall(r"#include<(.*)>", source.read_text()) if "-unity" in source.name else [source]
        flags = [word for word in shlex.split(entry["command"]) if word.startswith(("-I", "-D", "-isystem"))]
        units.append(Unit(flags, [os.path.relpath(path) for path in paths]))
    return units


@cache
def direct_includes(file: str) -> list[str]:
    if not Path(file).is_file():  # The build has not generated it.
        return []
    names = re.findall(r'^#include "(.*)"', Path(file).read_text(errors="replace"), re.MULTILINE)
    return [str(root / name) for name in names for root in INCLUDE_ROOTS if (root / name).is_file()]


def with_includes(files: list[str]) -> set[str]:
    found = set(files)
    pending = list(files)
    while pending:
        added = set(direct_includes(pending.pop())) - found
        found |= added
        pending += added
    return found


def plan(units: list[Unit], changed: set[str]) -> list[Unit]:
    """Returns units that together contain every changed file."""
    # A file that is also built with injected faults has the most lines in that build.
    units = sorted(units, key=lambda unit: not any("INJECTED_FAULTS" in flag for flag in unit.flags))
    left = set(changed)
    chosen: set[tuple[int, str]] = set()
    for for_headers in (False, True):
        for index, unit in enumerate(units):
            for file in unit.files:
                if file in left or (for_headers and left and with_includes([file]) & left):
                    chosen.add((index, file))
                    left -= with_includes([file])
    planned = [
        Unit(unit.flags, [file for file in unit.files if (index, file) in chosen]) for index, unit in enumerate(units)
    ]
    flags = [*(f"-I{root.resolve()}" for root in INCLUDE_ROOTS), "-Iprotocol"]  # The last one has the generated headers.
    outside_the_build = [Unit(flags, [file]) for file in sorted(left)]
    return [unit for unit in planned if unit.files] + outside_the_build


def check(unit: Unit, build: Path, lines: dict[str, LineRanges]) -> bool:
    reached = with_includes(unit.files)
    line_filter = [{"name": f"/{file}", "lines": ranges} for file, ranges in lines.items() if file in reached]
    with tempfile.NamedTemporaryFile("w", suffix=".cc") as source:
        source.writelines(f'#include "{Path(file).resolve()}"\n' for file in unit.files)
        source.flush()
        options = [f"--config-file={Path('.clang-tidy').resolve()}", f"--line-filter={json.dumps(line_filter)}"]
        result = subprocess.run(
            [CLANG_TIDY, "--quiet", *options, source.name, "--", "-std=c++23", "-w", *unit.flags],
            cwd=build,
            capture_output=True,
            text=True,
            errors="replace",
            check=False,
        )
    if result.returncode != 0:
        print(result.stdout or result.stderr, flush=True)
    return result.returncode == 0


def main() -> None:
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    build, base = Path(sys.argv[1]).resolve(), sys.argv[2]
    lines = new_lines(base)
    units = sorted(plan(build_units(build), set(lines)), key=lambda unit: -len(unit.files))
    with ThreadPoolExecutor(int(os.environ.get("ANDYX_JOBS") or len(os.sched_getaffinity(0)))) as pool:
        failed = list(pool.map(lambda unit: check(unit, build, lines), units)).count(False)
    print(f"checked the lines since {base} in {len(lines)} files; {failed} of {len(units)} units have findings")
    sys.exit(failed > 0)


if __name__ == "__main__":
    main()
