#!/usr/bin/env python3
"""Reports incompatible changes to the API of the Go or the Python client since the last release.

The last release is the first commit that a heading of CHANGELOG.md names. This needs the git history, and apidiff and
griffe from tools/setup --dev. The exit status is 1 if there is such a change, and 2 if the comparison could not be made.
"""

import argparse
import ast
import importlib
import json
import os
import re
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NoReturn

ROOT = Path(__file__).resolve().parents[2]
GO_MODULE = "github.com/andyx/andyx/clients/go"
GO_VERSION_CHANGE = re.compile(r"- Version: value changed from ")
# The package exports everything else that is public from its top level.
PUBLIC_PYTHON_MODULES = {"blocking"}
PRINT_NAMED_TUPLES = """
import json, andyx
classes = {name: each for name, each in vars(andyx).items() if isinstance(each, type) and issubclass(each, tuple)}
print(json.dumps({f"andyx.{name}": [len(each._fields)] for name, each in classes.items()}))
"""


def give_up(reason: str) -> NoReturn:
    print(f"cannot compare the APIs: {reason}", file=sys.stderr)
    sys.exit(2)


def run(*command: str | Path, folder: Path = ROOT) -> str:
    result = subprocess.run(command, cwd=folder, stdout=subprocess.PIPE, text=True, check=False)
    if result.returncode != 0:
        give_up(f"{' '.join(map(str, command))} failed with status {result.returncode}")
    return result.stdout


def installed(tool: str) -> Path:
    home = Path(run(ROOT / "tools/setup", f"--{tool}").strip())
    if not home.is_dir():
        give_up(f"{tool} is not installed; run tools/setup --dev")
    return home


def last_release() -> str:
    heading = re.search(r"^## \S+ \(commit (\w+)\)$", (ROOT / "CHANGELOG.md").read_text(encoding="utf-8"), re.MULTILINE)
    if heading is None:
        give_up("no heading of CHANGELOG.md names a commit")
    return heading[1]


def go_changes(released: Path, current: Path) -> Iterator[str]:
    # That folder also has the Go with which apidiff was built.
    os.environ["PATH"] = f"{installed('apidiff')}:{os.environ['PATH']}"
    os.environ.setdefault("HOME", "/root")
    # Without this flag, Go would compile the released client again in each temporary folder.
    os.environ["GOFLAGS"] = "-trimpath -buildvcs=false"
    exported = released / "released.api"
    run("apidiff", "-w", exported, GO_MODULE, folder=released)
    # apidiff exits with status 0 whatever it finds.
    for line in run("apidiff", "-incompatible", exported, GO_MODULE, folder=current).splitlines():
        if not GO_VERSION_CHANGE.match(line):
            yield line


def is_enum(cls: Any) -> bool:
    return any(str(base).endswith("Enum") for each in [cls, *cls.mro()] for base in each.bases)


def enum_values(package: Any) -> dict[str, str]:
    """Returns the value of each member of the exported enumerations, which griffe does not compare."""
    return {
        f"{name}.{member.name}": str(member.value)
        for name, exported in package.members.items()
        if exported.is_public and exported.is_class and is_enum(exported)
        for member in exported.attributes.values()
        if member.is_public
    }


def tuple_lengths(package: Any) -> dict[str, list[int]]:
    """Returns the lengths of the tuples in the types of public results, attributes and aliases."""
    lengths: dict[str, list[int]] = {}

    def add(path: str, member: Any) -> None:
        if member.is_class:
            for each in member.all_members.values():
                if not each.name.startswith("_"):
                    add(f"{path}.{each.name}", each)
        elif member.is_function:
            lengths[path] = lengths_in_type(member.returns)
        elif member.is_attribute:
            lengths[path] = lengths_in_type(member.annotation or member.value)

    for module in (package, *(package[name] for name in PUBLIC_PYTHON_MODULES)):
        for name, member in module.members.items():
            if member.is_public and not member.is_module:
                add(f"{module.path}.{name}", member)
    return lengths


def lengths_in_type(annotation: object) -> list[int]:
    return [
        len(node.slice.elts)
        for node in ast.walk(ast.parse(str(annotation)))
        if isinstance(node, ast.Subscript) and ast.unparse(node.value) == "tuple" and isinstance(node.slice, ast.Tuple)
    ]


def named_tuple_lengths(client: Path) -> dict[str, list[int]]:
    """Imports the package, because some of these classes get their fields at run time."""
    path = os.pathsep.join([str(client / "src"), str(installed("python-packages"))])
    printed = run("env", f"PYTHONPATH={path}", sys.executable, "-B", "-c", PRINT_NAMED_TUPLES)
    return dict(json.loads(printed))


def is_for_internal_use(member: Any) -> bool:
    """Returns whether a docstring excludes the member from the API, although other modules of the client need its name."""
    return not member.is_alias and member.docstring is not None and member.docstring.value.startswith("For internal use.")


def python_changes(released: Path, current: Path) -> Iterator[str]:
    sys.path.insert(0, str(installed("griffe")))
    griffe = importlib.import_module("griffe")
    old, new = (griffe.load("andyx", search_paths=[each / "src"], allow_inspection=False) for each in (released, current))
    for name, module in old.modules.items():
        module.public = name in PUBLIC_PYTHON_MODULES
    for breakage in griffe.find_breaking_changes(old, new):
        if is_for_internal_use(breakage.obj):
            continue
        yield f"- {breakage.obj.path}: {breakage.kind.value}: {breakage.old_value} -> {breakage.new_value}"
    values = enum_values(new)
    for name, value in enum_values(old).items():
        if values.get(name, value) != value:
            yield f"- andyx.{name}: Value was changed: {value} -> {values[name]}"
    # Programs unpack tuples, so an added field breaks them even if it has a default.
    lengths = tuple_lengths(new) | named_tuple_lengths(current)
    for name, before in (tuple_lengths(old) | named_tuple_lengths(released)).items():
        if before and lengths.get(name, before) != before:
            yield f"- {name}: Tuple length was changed: {before} -> {lengths[name]}"


def main() -> int:
    comparisons = {"go": go_changes, "python": python_changes}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("language", choices=comparisons)
    parser.add_argument("--client", type=Path, help="the folder of the client; default: clients/LANGUAGE")
    arguments = parser.parse_args()
    commit, client = last_release(), f"clients/{arguments.language}"
    with tempfile.TemporaryDirectory() as folder:
        run("git", "archive", "--output", f"{folder}/client.tar", commit, client)
        run("tar", "-xf", "client.tar", folder=Path(folder))
        changes = list(comparisons[arguments.language](Path(folder, client), arguments.client or ROOT / client))
    print(*changes, f"Incompatible changes to {client} since the release {commit}: {len(changes)}", sep="\n")
    return 1 if changes else 0


if __name__ == "__main__":
    sys.exit(main())
