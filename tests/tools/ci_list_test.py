#!/usr/bin/env python3
"""Tests which steps .ci/run starts, in which order, and with which seed. The steps themselves are replaced."""

import os
import re
import subprocess
import unittest

from scratch_repository import ROOT, RepositoryTest

FAULT_RUNS = ("faults", "secure-faults", "store-faults")
# .ci/run reads this after its other functions.
WITHOUT_WORK = """
logged() {
  echo "$1 ${*:2}" >>"$build/started"
  echo "0 $([ "$1" = build-reference ] && echo "${REFERENCE_SECONDS:-1}" || echo 0) 0 $1" >>"$times"
  : >"$logs/$1.log"
  [ "$1" != "${FAILING_STEP:-}" ] || echo "${FAILING_OUTPUT:-}" >"$logs/$1.log"
  [ "$1" != "${FAILING_STEP:-}" ]
}
suites() { step "$@"; }
compile_suites() { step "build-$1"; }
on_sanitized_server() { "$@"; }
unshare() { :; }
"""


class ListTest(RepositoryTest):
    def setUp(self):
        super().setUp()
        for file in [*ROOT.glob(".ci/*"), *ROOT.glob("tools/support/*.sh"), ROOT / "tools/support/compiler-jobs"]:
            if file.is_file():
                self.copy(file.relative_to(ROOT))
        self.append(".ci/build-cost.sh", WITHOUT_WORK)
        for program in (".ci/fresh-machine", "tools/setup", "tools/support/lint"):
            self.append(program, "")
            (self.folder / program).write_text(f'#!/bin/sh\necho "{program} $*" >>build/started\n')
            (self.folder / program).chmod(0o755)
        self.append(".gitignore", "build\n")
        self.commit("server/main.cc")

    def set_seeds(self, text):
        (self.folder / ".ci/seeds").write_text(text)

    def started(self, *arguments, status=0, **variables):
        """Returns the commands of a run by their names, in the order of their start."""
        log = self.folder / "build/started"
        log.unlink(missing_ok=True)
        environment = {"PATH": os.environ["PATH"], "XDG_CACHE_HOME": str(self.folder / "build"), **variables}
        done = subprocess.run([self.folder / ".ci/run", *arguments], env=environment, capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, status, done.stdout + done.stderr)
        self.output, self.errors = done.stdout, done.stderr
        return dict(line.partition(" ")[::2] for line in log.read_text().splitlines()) if log.exists() else {}

    def test_the_list_and_its_seeds_depend_on_neither_the_product_nor_the_history(self):
        self.set_seeds("gate 70\n")
        first = self.started()
        self.commit("server/main.cc", hours_later=48)
        self.assertEqual(self.started(), first)
        self.assertIn("--seed 70 --runs 50 ", first["simulated-seeds"])
        self.assertEqual([first[name].split()[-1] for name in FAULT_RUNS], ["70", "71", "70"])

    def test_the_gate_runs_every_listed_seed_with_the_options_of_its_run(self):
        self.set_seeds("# a comment\n\ngate 70\nsimulator 5 a rule\nsimulator 6 another\nsecure-faults 7 no line end")
        started = self.started("--short")
        self.assertIn("--seed 5 --runs 1 ", started["simulator-5"])
        self.assertIn("--seed 6 --runs 1 ", started["simulator-6"])
        self.assertEqual(started["secure-faults-7"], started["secure-faults"].replace("--seed 71", "--seed 7"))
        self.started("--only", "seeds", status=1, FAILING_STEP="simulator-6")

    def test_a_malformed_line_of_the_seeds_is_named_before_any_step(self):
        for line in ("simulatr 5 why", "simulator five why", "faults 4294967296 why", "faults 05 why", "simulator 5", "gate 2"):
            self.set_seeds(f"gate 1\n{line}\n")
            self.assertEqual(self.started(status=1), {})
            self.assertIn(".ci/seeds:2: ", self.errors)
        self.set_seeds("simulator 5 why\n")
        self.assertEqual(self.started(status=1), {})
        self.assertIn("gate SEED", self.errors)

    def test_exploring_runs_only_the_simulator_and_the_fault_runs_with_new_seeds(self):
        first, second = self.started("--explore"), self.started("--explore")
        self.assertEqual(list(first), ["setup-dev", "configure-release", "build-explore", "simulated-seeds", *FAULT_RUNS])
        for name in ("simulated-seeds", *FAULT_RUNS):
            self.assertNotEqual(first[name], second[name])
            self.assertRegex(self.output, "with the seeds? " + re.search(r"--seed (\d+)", second[name])[1])
        self.assertNotIn(".ci/seeds", self.output)

    def test_exploring_prints_a_line_that_makes_the_gate_repeat_a_failure(self):
        report = "FAILED a-rule: tools/simulate --seed 512 --verbose"
        for step, repeated in (("simulated-seeds", "simulator-512"), ("store-faults", "store-faults-503")):
            self.started("--explore", status=1, ANDYX_SEED="500", FAILING_STEP=step, FAILING_OUTPUT=report)
            lines = re.search(r"to \.ci/seeds .*\n((?:.+\n)+)", self.output)[1]
            self.set_seeds("gate 1\n" + lines)
            self.assertEqual([name for name in self.started("--only", "seeds") if name[-1].isdigit()], [repeated])

    def test_no_test_starts_before_the_last_build_and_the_quiet_parts_come_last(self):
        names = list(self.started())
        last_build = max(index for index, name in enumerate(names) if re.match("build-|configure-", name))
        waiting = {"kafka", "integration", "conformance", "python-tests", "go-tests", "console", "walkthrough"}
        self.assertLessEqual(waiting, set(names[last_build : names.index("faults")]))
        self.assertEqual(names[-9:-6], ["faults", "secure-faults", "store-faults"])
        self.assertEqual(names[-6:-4], ["python-client-bounds", "go-client-bounds"])
        self.assertEqual(set(names[-4:-2]), {"bounds", "python-bounds"})
        self.assertEqual(set(names[-2:]), {"asan-basic", "asan-simulation"})

    def test_a_finding_ends_the_run_before_the_build(self):
        quick = set(self.started("--quick"))
        self.assertNotIn("quickstart", quick)
        for name in ("format", "docs", "lint-cpp", "lint-python"):
            self.assertEqual(set(self.started(status=1, FAILING_STEP=name)), quick)

    def test_a_failed_test_fails_the_run_but_does_not_end_it(self):
        self.assertEqual(set(self.started(status=1, FAILING_STEP="python-tests")), set(self.started()))

    def test_a_slow_machine_runs_the_short_list_and_says_so(self):
        whole = self.started()
        self.assertNotIn("LEFT OUT", self.output)
        slow = self.started(REFERENCE_SECONDS="10")  # The tests alone take 70 minutes there, however fast the build is.
        self.assertIn("LEFT OUT", self.output)
        self.assertEqual(slow, self.started("--short"))
        self.assertLess(set(slow), set(whole))
        self.assertLessEqual({"faults", "kafka", "integration", "bounds"}, set(slow))

    def test_all_runs_every_part_even_on_a_slow_machine(self):
        self.assertIn("--every-kind", self.started("--all", REFERENCE_SECONDS="99")["every-fault"])
        scripts = "".join(file.read_text() for file in [*self.folder.glob("**/*.sh"), self.folder / ".ci/run"])
        parts = {name.replace("_", "-") for name in re.findall(r"^part_(\w+)\(", scripts, re.MULTILINE)}
        self.assertEqual(parts - set(re.findall(r"^== (\S+) \(", self.output, re.MULTILINE)), {"unit", "basic", "platforms"})


if __name__ == "__main__":
    unittest.main()
