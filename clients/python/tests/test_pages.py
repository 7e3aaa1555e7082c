"""The programs of README.md and of the page about this client do what they say."""

import re
import subprocess
import sys

import pytest
from conftest import ENVIRONMENT, HERE, REPOSITORY, Server


@pytest.mark.parametrize("page", [HERE / "README.md", REPOSITORY / "docs/clients/python.md"])
def test_the_first_program_of_each_page_runs(tmp_path, page):
    program = re.search(r"```python\n(.*?)```", page.read_text(), re.S)[1]
    assert "127.0.0.1:6540" in program
    server = Server(tmp_path)
    try:
        done = subprocess.Popen(
            [sys.executable, "-uc", program.replace("127.0.0.1:6540", server.address)],
            env=ENVIRONMENT,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )
        for line in done.stdout:
            if line == "b'alice' b'one book'\n":
                break
            assert line.startswith("stored in partition 0 at offset 0")
        else:
            raise AssertionError("the message has not come")
        done.kill()
        done.wait()
        done.stdout.close()
    finally:
        server.close()


def test_the_programs_of_the_guide_print_the_output_that_follows_them(tmp_path):
    page = (REPOSITORY / "docs/clients/python.md").read_text()
    examples = re.findall(r"```python\n([^`]*)```\n```text\n([^`]*)```", page)
    assert len(examples) == page.count("```text")
    server = Server(tmp_path)
    try:
        for program, output in examples:
            command = [sys.executable, "-c", program.replace("127.0.0.1:6540", server.address)]
            done = subprocess.run(
                command, env=ENVIRONMENT, capture_output=True, text=True, timeout=60
            )
            assert (done.returncode, done.stdout) == (0, output), done.stderr
    finally:
        server.close()
