"""Finds the programs under test, and the Kafka clients that `tools/setup --kafka-clients` installs."""

import functools
import lzma
import os
import shutil
import subprocess
from pathlib import Path
from typing import NoReturn

import pytest
from harness import process

REPOSITORY, BUILD, SERVER, CLI = process.REPOSITORY, process.BUILD, process.SERVER, process.CLI
LAST_RELEASE = "718cc256"


def missing(what: str, option: str = "--kafka-clients") -> NoReturn:
    """Skips the test, or fails it if ANDYX_REQUIRE_CLIENTS is set, as it is in CI."""
    reason = f"{what} is not installed; tools/setup {option} installs it"
    if os.environ.get("ANDYX_REQUIRE_CLIENTS"):
        pytest.fail(reason, pytrace=False)
    pytest.skip(reason)


@functools.cache
def location(option: str) -> Path:
    """Returns the path that an option of tools/setup prints."""
    return Path(subprocess.check_output([REPOSITORY / "tools/setup", option], text=True).strip())


def program(name: str | Path) -> str:
    """Returns the path of an installed program."""
    return shutil.which(name) or missing(str(name))


def java_jars() -> Path:
    """Returns the folder with kafka-clients, kafka-tools and their dependencies."""
    folder = location("--kafka-java")
    return folder if folder.is_dir() else missing("kafka-tools")


def node_modules() -> Path:
    """Returns the folder with KafkaJS."""
    folder = location("--kafka-node") / "node_modules"
    return folder if folder.is_dir() else missing("KafkaJS")


def released_program(name: str, directory: Path) -> Path:
    """Unpacks a program of the last release into `directory`, and returns its path."""
    built = subprocess.check_output([REPOSITORY / "tools/support/released-programs", "--path"], text=True).strip()
    packed, unpacked = Path(built, LAST_RELEASE, f"{name}.xz"), directory / name
    if not packed.exists():
        pytest.skip(f"the programs of {LAST_RELEASE} are missing; tools/support/released-programs builds them")
    unpacked.write_bytes(lzma.decompress(packed.read_bytes()))
    unpacked.chmod(0o755)
    return unpacked


def unpack_released(release: str, archive: str, directory: Path) -> None:
    """Unpacks stored data of a release; see tests/released/README.md."""
    subprocess.run(["tar", "-xf", REPOSITORY / "tests/released" / release / f"{archive}.tar.xz", "-C", directory], check=True)


def engine(name: str) -> Path:
    """Returns the folder of an engine: apache-kafka, connect, debezium, flink or quix."""
    folder = location(f"--{name}")
    return folder if folder.is_dir() else missing(name, "--engines")
