"""A temporary git repository for the tests of CI's scripts."""

import os
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


class RepositoryTest(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory())).resolve()
        self.seconds = 1_700_000_000
        self.git("init")

    def git(self, *arguments):
        date = f"{self.seconds} +0000"
        environment = {"PATH": os.environ["PATH"], "GIT_AUTHOR_DATE": date, "GIT_COMMITTER_DATE": date}
        command = ["git", "-c", "user.name=test", "-c", "user.email=test@localhost", *arguments]
        return subprocess.check_output(command, cwd=self.folder, env=environment, text=True, stderr=subprocess.PIPE)

    def append(self, file, text):
        path = self.folder / file
        path.parent.mkdir(parents=True, exist_ok=True)
        with path.open("a") as output:
            output.write(text)

    def copy(self, file):
        self.append(file, "")
        shutil.copy(ROOT / file, self.folder / file)

    def commit(self, file, text="line\n", hours_later=0):
        self.seconds += hours_later * 3600
        self.append(file, text)
        self.git("add", "--all")
        self.git("commit", "--message", f"Change {file}")
        return self.git("rev-parse", "HEAD").strip()
