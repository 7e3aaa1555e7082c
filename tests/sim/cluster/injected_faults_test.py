#!/usr/bin/env python3
"""Checks that the cluster simulation finds each injected fault. Usage: injected_faults_test.py PROGRAM"""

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
MAX_SEEDS = 300  # Almost any change to the server changes which seeds find a fault.
SCENARIOS = [line.split() for line in (HERE / "injected_faults.txt").read_text().splitlines() if line[:1].isalpha()]


class InjectedFaultsTest(unittest.TestCase):
    def simulate(self, arguments: str, status: int) -> str:
        done = subprocess.run([PROGRAM, *arguments.split()], capture_output=True, text=True, errors="replace")
        self.assertEqual(done.returncode, status, f"{arguments}\n{done.stdout[-6000:]}{done.stderr}")
        return done.stdout

    def test_each_fault_has_a_scenario(self) -> None:
        (names,) = re.findall(r"--inject [^{]*\{(.*?)\}", self.simulate("--help", status=0))
        self.assertCountEqual(names.split(","), [name for name, *_ in SCENARIOS])

    def test_each_fault_is_found(self) -> None:
        for name, nodes, seconds, workloads, faults in SCENARIOS:
            with self.subTest(name):
                trouble = "--profile calm" if faults == "calm" else f"--faults {faults}"
                scenario = f"--nodes {nodes} --seconds {seconds} --workloads {workloads} {trouble}"
                search = f"--inject {name} --seed {FIRST_SEED} --runs {MAX_SEEDS} --stop --quiet"
                output = self.simulate(f"{scenario} {search}", status=1)
                ((rule, failed_seed),) = re.findall(r"^FAILED (\S+): \S+ --seed (\d+)", output, re.MULTILINE)
                print(f"{name}: {rule} in seed {failed_seed}", flush=True)
                self.assertNotIn(rule, ["usage", "time-stands-still"])
                # The injected fault is the cause only if the same seed passes without it.
                self.simulate(f"{scenario} --seed {failed_seed}", status=0)


if __name__ == "__main__":
    unittest.main()
