#!/usr/bin/env python3
"""Checks that some suite runs each C++ test case. Usage: suite_coverage_test.py BUILD PROGRAM...

Suites select the cases of a shared program by their files, so a case in an unlisted file would never run.
"""

import json
import re
import subprocess
import sys
import unittest
from pathlib import Path

BUILD, *PROGRAMS = (Path(argument).resolve() for argument in sys.argv[1:])
del sys.argv[1:]
TESTS = json.loads((BUILD / "meson-info/intro-tests.json").read_text())


def cases_of(command):
    listing = subprocess.check_output([*command, "--list-test-cases", "--reporters=xml"], text=True, errors="replace")
    return set(re.findall(r'<TestCase .*filename="([^"]*)" line="(\d+)"', listing))


class SuiteCoverageTest(unittest.TestCase):
    def test_a_name_selects_one_suite(self):
        names = [test["name"] for test in TESTS]
        self.assertEqual({name for name in names if names.count(name) > 1}, set())

    def test_every_case_belongs_to_a_suite(self):
        commands = [test["cmd"] for test in TESTS]
        self.assertTrue(PROGRAMS)
        for program in PROGRAMS:
            with self.subTest(program.name):
                left = cases_of([program])
                self.assertTrue(left)
                for command in commands:
                    paths = [(BUILD / word).resolve() for word in command[:2] if not word.startswith("-")]
                    if program in paths:  # It may follow a script that starts a server for it.
                        left -= cases_of([program, *command[paths.index(program) + 1 :]])
                self.assertEqual(left, set())


if __name__ == "__main__":
    unittest.main()
