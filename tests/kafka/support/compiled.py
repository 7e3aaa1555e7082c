"""Compiles the programs that tests run, into a cache in the build directory.

Compilers would delay the tests of other workers, so compile_all() runs before the first test.
"""

import contextlib
import fcntl
import hashlib
import shutil
import subprocess
from collections.abc import Callable, Iterable, Sequence
from functools import partial
from pathlib import Path

import pytest

from support import packages

PROGRAMS = Path(__file__).resolve().parents[1] / "programs"
CACHE = packages.BUILD / "test-programs"
JVM_QUICK_START = ("-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC")
JAVA_ENGINES = {"streams": "apache-kafka", "flink": "flink"}
GO_PROGRAMS = {"franz-go": "franz", "sarama": "sarama", "kafka-go": "kafka-go"}
SKIP_STATUS = 77


def compile_all(*, engines: bool) -> None:
    builds: list[Callable[[], object]] = [disk_library, clock_library, allocations_library, slow_loop_creation_library]
    builds.append(java_clients)
    builds += [partial(go_client, client) for client in GO_PROGRAMS]
    builds.append(partial(released_client, "go"))
    if engines:
        builds += [partial(java_application, program) for program in JAVA_ENGINES]
    for build in builds:
        # The tests that need the program report why it is missing.
        with contextlib.suppress(pytest.skip.Exception, pytest.fail.Exception, subprocess.CalledProcessError):
            build()


def go_client(client: str) -> Path:
    go, source = packages.program(packages.location("--go")), PROGRAMS / GO_PROGRAMS[client]
    folder = _cached(source.iterdir(), lambda to: [go, "-C", source, "build", "-buildvcs=false", "-o", to / client])
    return folder / client


def disk_library() -> Path:
    folder = packages.REPOSITORY / "tests/disk"
    return _shared_library(*(folder / name for name in ("disk_shim.cc", "file_calls.cc", "control.h", "file_calls.h")))


def allocations_library() -> Path:
    return _shared_library(PROGRAMS / "counted_allocations.cc")


def slow_loop_creation_library() -> Path:
    return _shared_library(PROGRAMS / "slow_loop_creation.cc")


def clock_library() -> Path:
    return _shared_library(packages.REPOSITORY / "tests/integration/support/clock_shim.cc")


def _shared_library(*files: Path) -> Path:
    """Compiles the sources among `files`. The headers are listed so that a change to them renews the cache."""
    name = files[0].with_suffix(".so").name
    sources = [file for file in files if file.suffix == ".cc"]
    flags = "-std=c++2b", "-shared", "-fPIC", f"-I{packages.REPOSITORY}"
    return _cached(files, lambda to: [packages.program("c++"), *flags, "-o", to / name, *sources]) / name


def java_clients() -> str:
    """Returns the class path for programs/java."""
    return _class_path("java", packages.java_jars())


def java_application(program: str) -> str:
    """Returns the class path for programs/streams or programs/flink."""
    return _class_path(program, packages.engine(JAVA_ENGINES[program]))


def released_client(language: str) -> Path:
    release = packages.REPOSITORY / "tests/released" / packages.LAST_RELEASE
    script = release.parent / "build-client"
    try:
        return _cached([script, *release.glob("client.*")], lambda to: [script, language, release.name, to]) / "client"
    except subprocess.CalledProcessError as error:
        if error.returncode == SKIP_STATUS:
            pytest.skip(f"the released {language} client cannot be built here")
        raise


def _class_path(program: str, jars: Path) -> str:
    sources = sorted((PROGRAMS / program).glob("*.java"))
    javac = [packages.program("javac"), *(f"-J{option}" for option in JVM_QUICK_START), "-proc:none"]
    classes = _cached(sources, lambda to: [*javac, "-cp", f"{jars}/*", "-d", to, *sources])
    return f"{jars}/*:{classes}"


def _cached(sources: Iterable[Path], command: Callable[[Path], Sequence[str | Path]]) -> Path:
    """Returns a folder that `command(folder)` has filled, now or earlier from the same sources."""
    # tools/setup pins the versions of the libraries.
    contents = [path.read_bytes() for path in (packages.REPOSITORY / "tools/setup", *sorted(sources))]
    folder = CACHE / hashlib.sha256(repr((command(CACHE), contents)).encode()).hexdigest()[:16]
    CACHE.mkdir(parents=True, exist_ok=True)
    with folder.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (folder / "complete").exists():
            shutil.rmtree(folder, ignore_errors=True)
            folder.mkdir()
            subprocess.run(command(folder), check=True)
            (folder / "complete").touch()
    return folder
