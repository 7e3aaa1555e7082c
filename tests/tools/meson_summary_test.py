#!/usr/bin/env python3
"""Tests tools/support/meson_summary.py."""

import json
import subprocess
import sys
import unittest
from pathlib import Path

SUMMARY = Path(__file__).resolve().parents[2] / "tools" / "support" / "meson_summary.py"


def summarize(result: str, stdout: str) -> list[str]:
    log = json.dumps({"name": "http", "result": result, "stdout": stdout})
    output = subprocess.check_output([sys.executable, SUMMARY, "/dev/stdin"], input=log, text=True)
    return output.splitlines()


class SummaryTest(unittest.TestCase):
    def test_a_skipped_case_is_listed_and_not_counted_as_passed(self) -> None:
        stdout = "skipped case: needs IPv6\n[doctest] test cases: 2 | 2 passed | 0 failed | 9 skipped\n"
        self.assertEqual(summarize("OK", stdout)[1:], ["  skip   http: needs IPv6", "2 0 1"])

    def test_a_program_that_ran_no_case_fails_unless_it_skipped_one(self) -> None:
        stdout = "[doctest] test cases: 0 | 0 passed | 0 failed | 1 skipped\n"
        self.assertEqual(summarize("OK", stdout)[-1], "0 1 0")
        self.assertEqual(summarize("OK", "skipped case: needs IPv6\n" + stdout)[-1], "0 0 1")

    def test_a_skipped_program_counts_as_one_skip(self) -> None:
        self.assertEqual(summarize("SKIP", "")[-1], "0 0 1")

    def test_a_failed_assertion_is_shown_first_although_long_messages_follow_it(self) -> None:
        passed = "TEST CASE:  first\n\na.cc:3: MESSAGE: fine\n  logged: noise\n"
        failed = "TEST CASE:  second\n\na.cc:9: FATAL ERROR: REQUIRE( ready ) is NOT correct!\n"
        failed += "  values: REQUIRE( false )\n  logged: the port is in use\n" + "a line of the log\n" * 200
        self.assertEqual(
            [line.strip() for line in summarize("FAIL", passed + failed)[1:5]],
            [
                "TEST CASE:  second",
                "a.cc:9: FATAL ERROR: REQUIRE( ready ) is NOT correct!",
                "values: REQUIRE( false )",
                "logged: the port is in use",
            ],
        )


if __name__ == "__main__":
    unittest.main()
