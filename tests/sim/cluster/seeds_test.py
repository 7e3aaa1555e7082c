#!/usr/bin/env python3
"""Runs fixed seeds of the cluster simulation. Usage: seeds_test.py PROGRAM"""

import re
import subprocess
import sys
import unittest
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.dont_write_bytecode = True
sys.path.insert(0, str(HERE.parents[1] / "python"))

from harness.seeds import seed  # noqa: E402

PROGRAM = sys.argv.pop(1)
FIRST_SEED = seed()


class SeedsTest(unittest.TestCase):
    def simulate(self, arguments, status=0):
        done = subprocess.run([PROGRAM, *arguments.split()], capture_output=True, text=True, errors="replace")
        self.assertEqual(done.returncode, status, done.stdout[-6000:] + done.stderr)
        return done.stdout

    def traces(self, arguments):
        return re.findall(r"^seed .* trace (\w{16})$", self.simulate(arguments), re.MULTILINE)

    def test_seeds_pass_and_repeat_their_traces(self):
        traces = self.traces(f"--seed {FIRST_SEED} --runs 50 --stop")
        self.assertEqual(len(set(traces)), 50)
        # This process has other addresses, fewer earlier runs, and a debug log.
        self.assertEqual(self.traces(f"--seed {FIRST_SEED + 42} --runs 8 --verbose"), traces[42:])

    def test_fixed_bugs_stay_fixed(self):
        lines = (HERE / "regressions.txt").read_text().splitlines()
        self.assertTrue(lines)
        for line in lines:
            if arguments := line.partition("#")[0].strip():
                with self.subTest(line):
                    self.assertNotIn("never occurred", self.simulate(f"{arguments} --stop"))

    def test_pairs_of_features_keep_their_guarantees(self):
        for options, counter in {
            "keys,dead-letters --profile calm": "checked.combined-keys",
            "keys,partitioners --profile calm": "checked.misplaced-keys",
            "keys,disk-moves --faults delay": "checked.stale-versions",
            "outputs,hard-retention --profile calm": "checked.combined-deletions",
            "protection,hard-retention --profile calm": "rejected.hard-retention.protected",
            "share-groups,delays,transactions --profile calm": "checked.combined-shares",
            "ttl,absent-worker --profile calm": "changed.absent-worker",
        }.items():
            with self.subTest(options):
                arguments = f"--seed 1 --runs 12 --nodes 1 --seconds 10 --workloads combined --counters --features {options}"
                self.assertIn(counter, self.simulate(arguments))

    def test_calls_between_nodes_report_every_kind_of_target(self):
        self.assertIn("checked.node-calls", self.simulate(f"--calls --seed {FIRST_SEED} --runs 3 --counters"))

    def test_a_fault_that_never_occurs_is_reported(self):
        self.assertIn("never occurred", self.simulate("--nodes 1 --seconds 1 --workloads log --faults move"))

    def test_omitted_faults_are_not_chosen(self):
        def chosen(arguments):
            output = self.simulate(f"--seed 1 --profile planned --nodes 1 --seconds 1 --workloads log --verbose {arguments}")
            return re.search(r"; faults (\S+)$", output, re.MULTILINE)[1].split(",")

        first, *others = chosen("")
        self.assertEqual(chosen(f"--without {first}"), others)

    def test_bad_arguments_are_rejected(self):
        for arguments in ["--seed -1", "--runs 0", "--nodes 0", "--faults kil", "--workloads none", "--profile wild"]:
            with self.subTest(arguments):
                self.simulate(arguments, status=2)
        for arguments in ["--profile planned --faults kill", "--nodes 1 --faults split", "--nodes 2 --faults kill"]:
            self.assertIn("FAILED usage", self.simulate(arguments, status=1))


if __name__ == "__main__":
    unittest.main()
