"""Programs that were written against released clients, run with this one."""

import subprocess
import sys
from pathlib import Path

import pytest
from conftest import ENVIRONMENT, REPOSITORY, Server

PROGRAMS = sorted(REPOSITORY.glob("tests/released/*/client.py"))


@pytest.mark.parametrize("program", PROGRAMS, ids=lambda path: path.parent.name)
def test_a_released_program_still_works(server: Server, topic: str, program: Path) -> None:
    environment = {**ENVIRONMENT, "ANDYX_CURRENT_CLIENT": "1"}
    for mode in [], ["read"]:
        command = [sys.executable, "-B", program, server.address, topic, *mode]
        subprocess.run(command, env=environment, check=True, timeout=150)
