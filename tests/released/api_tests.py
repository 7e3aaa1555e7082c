#!/usr/bin/python3
"""Runs the last release's own tests of the public API with today's client and server.

usage: api_tests.py python|go [--client FOLDER] [TEST_ARGUMENT...]

The tests are taken from git. ANDYX_SERVER_BIN is the server, and PYTHONPATH and PATH must provide what the client's
own tests need; `tools/test --only clients` arranges that. Further arguments go to pytest or to go test.
"""

import argparse
import ast
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
sys.dont_write_bytecode = True
sys.path.insert(0, str(ROOT / "tools/support"))

from compare_api import GO_MODULE, PUBLIC_PYTHON_MODULES, last_release  # noqa: E402

# Today's suites already run the released programs, and compile the examples of today's guide.
LEFT_OUT = {"test_released.py", "released_test.go", "guide_test.go"}
# The first compares internal code with the release's schemas. The second fails if the process pauses for a millisecond.
# Today's suite has both.
LEFT_OUT_CASES = ("test_the_generated_code_is_that_of_the_schemas", "test_times_of_messages_with_keys_may_differ")


def uses_any(statement: ast.stmt, names: set[str]) -> bool:
    for node in ast.walk(statement):
        if isinstance(node, (ast.Name, ast.Attribute)) and ast.unparse(node) in names:
            return True
        if isinstance(node, ast.arg) and node.arg in names:  # a fixture
            return True
        if isinstance(node, ast.Constant) and ".".join(str(node.value).split(".")[:2]) in names and "." in str(node.value):
            return True  # the target of a monkeypatch
    return False


def names_defined_by(statement: ast.stmt) -> set[str]:
    if isinstance(statement, (ast.FunctionDef, ast.AsyncFunctionDef, ast.ClassDef)):
        return {statement.name}
    return {node.id for node in ast.walk(statement) if isinstance(node, ast.Name) and isinstance(node.ctx, ast.Store)}


def remove_internal_tests(tests: Path, modules: set[str]) -> None:
    """Removes every definition that depends on one of the client's internal modules, directly or through a helper."""
    trees = {file.stem: ast.parse(file.read_text()) for file in tests.glob("*.py")}
    internal = {name: set(modules) for name in trees}

    def is_internal(module: str, name: str) -> bool:
        return name in internal.get(module, ()) or ".".join(f"{module}.{name}".split(".")[:2]) in modules

    def remove_once() -> bool:
        known = sum(map(len, internal.values()))
        for name, tree in trees.items():
            for statement in list(tree.body):
                if isinstance(statement, ast.ImportFrom):
                    removed = [each for each in statement.names if is_internal(statement.module or "", each.name)]
                    internal[name] |= {each.asname or each.name for each in removed}
                    statement.names = [each for each in statement.names if each not in removed]
                    if not statement.names:
                        tree.body.remove(statement)
                elif uses_any(statement, internal[name]):
                    internal[name] |= names_defined_by(statement)
                    tree.body.remove(statement)
        return sum(map(len, internal.values())) > known

    def count_tests() -> int:
        return sum(getattr(each, "name", "").startswith("test_") for tree in trees.values() for each in tree.body)

    total = count_tests()
    while remove_once():
        pass
    print(f"{count_tests()} of the release's {total} test functions use only the public API.", flush=True)
    for name, tree in trees.items():
        (tests / f"{name}.py").write_text(ast.unparse(tree))


def prepare_python(released: Path, client: Path) -> list[str]:
    modules = {entry.stem for entry in (released / "src/andyx").iterdir()} - PUBLIC_PYTHON_MODULES
    remove_internal_tests(released / "tests", {f"andyx.{name}" for name in modules if not name.startswith("_")})
    shutil.rmtree(released / "src")
    shutil.copytree(client / "src", released / "src")
    return [sys.executable, "-m", "pytest", "-q", "-rs", "-p", "no:cacheprovider", "-k", f"not ({' or '.join(LEFT_OUT_CASES)})"]


def prepare_go(released: Path, client: Path) -> list[str]:
    """Makes the external tests a module that imports today's client. It keeps the release's internal packages."""
    for file in released.rglob("*.go"):
        text = file.read_text()
        is_external_test = file.parent == released and re.search(r"^package andyx_test$", text, re.MULTILINE)
        if is_external_test or (file.parent != released and not file.name.endswith("_test.go")):
            file.write_text(text.replace(f'"{GO_MODULE}/internal/', '"released/internal/'))
        else:
            file.unlink()
    module = (client / "go.mod").read_text().replace(f"module {GO_MODULE}", "module released")
    (released / "go.mod").write_text(f'{module}\nrequire {GO_MODULE} v0.0.0\n\nreplace {GO_MODULE} => "{client}"\n')
    shutil.copy(client / "go.sum", released)
    return ["go", "test", "-v", "-count=1", "-vet=off", "-trimpath", "-buildvcs=false", "."]


def main() -> int:
    preparations = {"python": prepare_python, "go": prepare_go}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("language", choices=preparations)
    parser.add_argument("--client", type=Path, help="the folder of the client; default: clients/LANGUAGE")
    arguments, more = parser.parse_known_args()
    commit, folder = last_release(), f"clients/{arguments.language}"
    if subprocess.run(["git", "cat-file", "-e", f"{commit}^{{commit}}"], cwd=ROOT, check=False).returncode != 0:
        print(f"commit {commit} is not in this checkout; run git fetch --unshallow")
        return 77
    with tempfile.TemporaryDirectory() as checkout:
        # The tests also read the harness, the manual and the protocol's examples of their release.
        archive = subprocess.check_output(["git", "archive", commit, "clients", "docs", "protocol", "tests"], cwd=ROOT)
        subprocess.run(["tar", "-x", "-C", checkout], input=archive, check=True)
        released = Path(checkout, folder)
        for name in LEFT_OUT:
            for file in released.rglob(name):
                file.unlink()
        command = preparations[arguments.language](released, (arguments.client or ROOT / folder).resolve())
        return subprocess.run([*command, *more], cwd=released, check=False).returncode


if __name__ == "__main__":
    sys.exit(main())
