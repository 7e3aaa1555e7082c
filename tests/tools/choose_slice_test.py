#!/usr/bin/env python3
"""Tests .ci/choose-slice."""

import subprocess
import unittest

from scratch_repository import RepositoryTest


class ChooseSliceTest(RepositoryTest):
    def setUp(self):
        super().setUp()
        self.copy(".ci/choose-slice")
        self.commit(".ci/slices", "# comment\nfirst  a/|b/\nsecond c/\n")

    def choices_in_further_commits(self):
        chosen = set()
        for _ in range(16):
            self.commit("other/a/file")
            chosen.add(subprocess.check_output([self.folder / ".ci/choose-slice"], text=True).strip())
        return chosen

    def test_a_changed_path_selects_its_slice_for_a_day(self):
        self.commit("b/file", hours_later=48)
        self.assertEqual(self.choices_in_further_commits(), {"first"})
        self.commit("other/file", hours_later=25)
        self.assertEqual(self.choices_in_further_commits(), {"first", "second"})


if __name__ == "__main__":
    unittest.main()
