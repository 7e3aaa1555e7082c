#!/usr/bin/env python3
"""Runs the last release's own tests of the public API with today's client and server.

usage: api_tests.py python|go [--all] [--list] [--client FOLDER] [TEST_ARGUMENT...]

It runs only the files that today's tests do not cover, as changed_tests.py defines it. The last line has the number of
tests that passed, which is 0 if there was nothing to run.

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

from changed_tests import changed_go_files, changed_python_files  # noqa: E402
from compare_api import GO_MODULE, PUBLIC_PYTHON_MODULES, last_release  # noqa: E402

# Today's suites already run the released programs, and compile the examples of today's guide.
LEFT_OUT = {"test_released.py", "released_test.go", "guide_test.go"}
# The first compares internal code with the release's schemas. The second fails if the process pauses for a millisecond.
# The third expects that a recreated topic reuses the versions of keys, and the fourth a lock limit of 5 seconds.
# Today's suite has all four.
LEFT_OUT_CASES = (
    "test_the_generated_code_is_that_of_the_schemas",
    "test_times_of_messages_with_keys_may_differ",
    "test_a_recreated_topic_does_not_satisfy_an_old_version",
    "test_a_silent_server_cancels_a_job_with_key_order",
)
# These play a server or a client from before the last release, which today's programs do not support, or expect that a
# recreated topic reuses the versions of keys.
OBSOLETE_GO_CASES = {
    "TestADeadLetterIsNotRepeatedToAnOlderServer",
    "TestARecreatedTopicDoesNotSatisfyAnOldVersion",
    "TestARetryChecksTheAbilityOfItsNewConnection",
    "TestAnOlderServerNeverReceivesACondition",
    "TestAnOlderServerNeverReceivesOutputs",
    "TestControlsAreNotSentToAnOlderServer",
    "TestDeadLetterFallsBackOnAnOlderServer",
    "TestPasswordsAndTokensGetASHA512Verifier",
    "TestWorkRequiresAServerThatKnowsWorkers",
}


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

    while remove_once():
        pass
    for name, tree in trees.items():
        (tests / f"{name}.py").write_text(ast.unparse(tree))


def select_python(released: Path, runs_all: bool) -> list[str]:
    """Returns the files to run. It also removes the tests of internals from all files."""
    files = sorted(released.glob("tests/test_*.py"))
    if not runs_all:
        files = changed_python_files(files, released.parents[1], ROOT)
    modules = {entry.stem for entry in (released / "src/andyx").iterdir()} - PUBLIC_PYTHON_MODULES
    remove_internal_tests(released / "tests", {f"andyx.{name}" for name in modules if not name.startswith("_")})

    def has_cases(file: Path) -> bool:
        return bool(set(re.findall(r"\bdef (test_\w+)", file.read_text())) - set(LEFT_OUT_CASES))

    return [str(file.relative_to(released)) for file in files if has_cases(file)]


def run_python(released: Path, client: Path, files: list[str], more: list[str]) -> int:
    shutil.rmtree(released / "src")
    shutil.copytree(client / "src", released / "src")
    shutil.copy(ROOT / "tests/python/early_failures.py", released)
    plugins = ["-p", "no:cacheprovider", "-p", "early_failures"]
    command = [sys.executable, "-m", "pytest", "-q", "-rs", *plugins, "-k", f"not ({' or '.join(LEFT_OUT_CASES)})"]
    return subprocess.run([*command, *files, *more], cwd=released, check=False).returncode


def external_go_tests(released: Path) -> list[Path]:
    return [file for file in sorted(released.glob("*.go")) if re.search(r"^package andyx_test$", file.read_text(), re.MULTILINE)]


def select_go(released: Path, runs_all: bool) -> list[str]:
    """Returns the names of the tests to run."""
    files = external_go_tests(released)
    if not runs_all:
        files = changed_go_files(files, released.parents[1], ROOT)
    cases = re.compile(r"^func (?!TestMain\()((?:Test|Fuzz|Example)\w*)\(", re.MULTILINE)
    return [name for file in files for name in cases.findall(file.read_text()) if name not in OBSOLETE_GO_CASES]


def prepare_go(released: Path, client: Path) -> None:
    """Makes the external tests a module that imports today's client. It keeps the release's internal packages."""
    external_tests = external_go_tests(released)
    for file in released.rglob("*.go"):
        text = file.read_text()
        if file in external_tests or (file.parent != released and not file.name.endswith("_test.go")):
            file.write_text(text.replace(f'"{GO_MODULE}/internal/', '"released/internal/'))
        else:
            file.unlink()
    module = (client / "go.mod").read_text().replace(f"module {GO_MODULE}", "module released")
    (released / "go.mod").write_text(f'{module}\nrequire {GO_MODULE} v0.0.0\n\nreplace {GO_MODULE} => "{client}"\n')
    shutil.copy(client / "go.sum", released)


def run_go(released: Path, client: Path, names: list[str], more: list[str]) -> int:
    prepare_go(released, client)
    command = ["go", "test", "-v", "-count=1", "-vet=off", "-trimpath", "-buildvcs=false", "-run", f"^({'|'.join(names)})$", "."]
    passed = 0
    with subprocess.Popen([*command, *more], cwd=released, stdout=subprocess.PIPE, text=True, errors="replace") as process:
        for line in process.stdout or ():
            print(line, end="", flush=True)
            passed += line.startswith("--- PASS")
    print(passed, "passed")
    # Go succeeds even if it finds no test. It only compiles an example that has no expected output.
    return process.returncode or int(passed == 0 and not all(name.startswith("Example") for name in names))


def main() -> int:
    languages = {"python": (select_python, run_python), "go": (select_go, run_go)}
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("language", choices=languages)
    parser.add_argument("--all", action="store_true", help="also run the files that today's tests cover")
    parser.add_argument("--list", action="store_true", help="print the selected Python files or Go tests, and run nothing")
    parser.add_argument("--client", type=Path, help="the folder of another client than clients/LANGUAGE; implies --all")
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
        select, run = languages[arguments.language]
        selected = select(released, arguments.all or arguments.client is not None)
        if arguments.list:
            sys.stdout.writelines(f"{each}\n" for each in selected)
            return 0
        if not selected:
            print(f"0 passed: there is nothing to run, because today's tests include those of {commit} unchanged")
            return 0
        return run(released, (arguments.client or ROOT / folder).resolve(), selected, more)


if __name__ == "__main__":
    sys.exit(main())
