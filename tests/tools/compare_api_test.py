#!/usr/bin/env python3
"""Tests that tools/support/compare_api.py finds planted breaks, with the real apidiff and griffe."""

import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


class CompareApiTest(unittest.TestCase):
    def compare(self, language, edits):
        """Returns the exit status and the reported changes for a copy of a client with these replacements."""
        with tempfile.TemporaryDirectory() as folder:
            client = shutil.copytree(ROOT / "clients" / language, Path(folder, language))
            for name, old, new in edits:
                text = (client / name).read_text()
                self.assertIn(old, text)
                (client / name).write_text(text.replace(old, new))
            command = [ROOT / "tools/support/compare_api.py", language, "--client", client]
            result = subprocess.run(command, stdout=subprocess.PIPE, text=True, check=False)
        print(result.stdout, end="")
        return result.returncode, [line.split(":")[0] for line in result.stdout.splitlines() if line.startswith("- ")]

    def test_go_reports_a_renamed_method_and_a_changed_constant_but_not_the_version(self):
        edits = [
            ("admin.go", ") PurgeTopic(", ") Purge("),
            ("consumer.go", "SubscriptionType = 4", "SubscriptionType = 5"),
            ("client.go", 'Version = "', 'Version = "1'),
        ]
        status, changes = self.compare("go", edits)
        self.assertEqual((status, sorted(changes)), (1, ["- (*Admin).PurgeTopic", "- SubscriptionUnique"]))

    def test_go_does_not_pass_if_the_client_does_not_compile(self):
        self.assertEqual(self.compare("go", [("admin.go", "package andyx", "package andyx\nbroken")]), (2, []))

    def test_python_reports_public_changes_but_not_internal_ones(self):
        edits = [
            ("src/andyx/admin.py", "compacted: bool = False", "compacted: bool = True"),
            ("src/andyx/blocking.py", "connect = _connects(", "open_client = _connects("),
            ("src/andyx/infos.py", "held_back_by: str", "holder: str"),
            ("src/andyx/values.py", "QUEUE = ", "QUEUE = 2 * "),
            ("src/andyx/subscription_settings.py", "def delivery_table(", "def table("),
            ("src/andyx/admin.py", "delivery_table", "table"),
            ("src/andyx/version.py", '__version__ = "', '__version__ = "1'),
        ]
        status, changes = self.compare("python", edits)
        expected = {
            "- andyx.admin.Admin.create_topic",
            "- andyx.blocking.connect",
            "- andyx.infos.PartitionInfo.__init__",
            "- andyx.infos.PartitionInfo.held_back_by",
            "- andyx.SubscriptionType.QUEUE",
        }
        self.assertEqual((status, set(changes)), (1, expected))

    def test_python_reports_a_tuple_that_has_grown(self):
        edits = [
            ("src/andyx/values.py", "    ttl_ms: float", "    added: int = 0\n    ttl_ms: float"),
            ("src/andyx/values.py", "    duplicate: bool = False\n", "    duplicate: bool = False\n    added: int = 0\n"),
            ("src/andyx/key_writes.py", "    topic_id: int = 0\n\n\n@", "    topic_id: int = 0\n    added: int = 0\n\n\n@"),
            ("src/andyx/admin.py", "tuple[str, UserChange]", "tuple[str, UserChange, int]"),
        ]
        status, changes = self.compare("python", edits)
        expected = {f"- andyx.{name}" for name in ("OutMessage", "Delivered", "KeyWritten", "Users.create_token")}
        self.assertEqual((status, set(changes)), (1, expected))


if __name__ == "__main__":
    unittest.main()
