#!/usr/bin/env python3
"""Tests .ci/choose-slices."""

import subprocess
import unittest

from scratch_repository import RepositoryTest


class ChooseSlicesTest(RepositoryTest):
    def setUp(self):
        super().setUp()
        self.copy(".ci/choose-slices")
        self.commit(".ci/slices", "# comment\nmust always m/\nfirst in-turn a/|b/\nsecond in-turn c/\n")

    def choice(self):
        return " ".join(subprocess.check_output([self.folder / ".ci/choose-slices"], text=True).split())

    def choices_in_further_commits(self):
        chosen = set()
        for _ in range(16):
            self.commit("other/a/file")
            chosen.add(self.choice())
        return chosen

    def test_a_changed_path_selects_its_slice_for_a_day(self):
        self.commit("b/file", hours_later=48)
        self.assertEqual(self.choices_in_further_commits(), {"first"})
        self.commit("other/file", hours_later=25)
        self.assertEqual(self.choices_in_further_commits(), {"must", "first", "second"})

    def test_a_required_slice_runs_once_and_leaves_the_turn_to_another(self):
        self.commit("m/file", hours_later=48)
        self.assertEqual(self.choices_in_further_commits(), {"must first", "must second"})
        self.commit("c/file")
        self.assertEqual(self.choices_in_further_commits(), {"must second"})

    def test_everything_has_changed_in_a_history_that_is_younger_than_a_day(self):
        self.commit("m/file")
        self.commit("c/file")
        self.assertEqual(self.choice(), "must second")

    def test_an_old_commit_counts_when_it_is_merged(self):
        self.git("switch", "--create", "topic")
        self.commit("m/file", hours_later=1)
        self.git("switch", "-")
        self.commit("c/file", hours_later=48)
        self.git("merge", "--no-edit", "topic")
        self.assertEqual(self.choice(), "must second")

    def test_replication_storage_raft_and_the_clients_require_their_slices(self):
        self.copy(".ci/slices")
        self.commit("other/file")
        for file, required in {
            "server/core/replication/main_core.cc": ["faults", "recovery"],
            "server/broker/replication/healing.cc": ["faults", "recovery"],
            "storage/rocksdb_shard.cc": ["faults", "recovery"],
            "raft/core/raft.cc": ["faults", "recovery"],
            "clients/go/producer.go": ["clients"],
            "clients/cpp/src/producer_impl.cc": ["clients"],
            "docs/internals/storage.md": [],
        }.items():
            with self.subTest(file):
                self.commit(file, hours_later=48)
                *always, in_turn = self.choice().split()
                self.assertEqual(always, required)
                self.assertNotIn(in_turn, always)


if __name__ == "__main__":
    unittest.main()
