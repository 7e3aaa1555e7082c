#!/usr/bin/env python3
"""Table and plots of tools/growth, from points that were never measured."""

import pathlib
import sys
import unittest
import xml.etree.ElementTree

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "tools" / "measure"))
import aging_report as aging  # noqa: E402
import growth_report as report  # noqa: E402


def point(part, line, x, y):
    return {"part": part, "line": line, "x": x, "y": y}


class GrowthReport(unittest.TestCase):
    def setUp(self):
        self.points = [point("partitions", "a<b", 1, 1000.0), point("partitions", "a<b", 100, 250.0),
                       point("partitions", "c", 100, 500.0), point("stored", "publish", 1, 7e6)]

    def circles(self):
        root = xml.etree.ElementTree.fromstring(report.plot(self.points))
        return [(float(c.get("cx")), float(c.get("cy"))) for c in root.iter() if c.tag.endswith("circle")]

    def test_each_x_is_a_row_and_each_line_a_column(self):
        text = report.table(self.points, [("memory", 12.3, "MB")], ["20 GB stored: no room"])
        self.assertIn("| partitions | a<b, messages/s | c, messages/s |", text)
        self.assertIn("| 1 | 1 k | - |", text)
        self.assertIn("| 100 | 250 | 500 |", text)
        self.assertIn("least of most: 0.25", text)
        self.assertIn("| memory | 12.3 MB |", text)
        self.assertIn("not done: 20 GB stored: no room", text)
        self.assertNotIn("connections", text)

    def test_the_x_axis_is_logarithmic(self):
        self.points.insert(1, point("partitions", "a<b", 10, 1000.0))
        (first, _), (middle, _), (last, _) = self.circles()[:3]
        self.assertAlmostEqual(middle - first, last - middle, delta=0.2)

    def test_a_fourth_is_a_fourth_as_high(self):
        (_, most), (_, fourth) = self.circles()[:2]
        bottom = report.HEIGHT - report.BOTTOM
        self.assertAlmostEqual((bottom - fourth) / (bottom - most), 0.25, places=2)

    def test_a_line_of_one_point_is_drawn(self):
        self.assertEqual(len(self.circles()), len(self.points))


class AgingReport(unittest.TestCase):
    def test_the_fixed_cost_is_not_multiplied(self) -> None:
        columns = [{aging.GIGABYTES: 2, aging.FILES: 120}, {aging.GIGABYTES: 20, aging.FILES: 300}]
        self.assertEqual(aging.extrapolate(columns, aging.GIGABYTES), {aging.GIGABYTES: 10_000, aging.FILES: 100_100})

    def test_a_figure_that_fell_does_not_become_negative(self) -> None:
        columns = [{aging.GENERATIONS: 10, aging.MEMORY: 90}, {aging.GENERATIONS: 100, aging.MEMORY: 80}]
        self.assertEqual(aging.extrapolate(columns, aging.GENERATIONS)[aging.MEMORY], 80)

    def test_a_figure_from_one_size_is_not_extrapolated(self) -> None:
        columns = [{aging.GIGABYTES: 2, aging.MEMORY: 90}, {aging.GIGABYTES: 20}]
        self.assertNotIn(aging.MEMORY, aging.extrapolate(columns, aging.GIGABYTES))

    def test_zero_missing_and_unsupported_figures_differ(self) -> None:
        text = aging.table({"2 GB": {"writes": 0}, "20 GB": {"writes": 1234.4, "erasure": aging.UNSUPPORTED}, "10 TB": {}})
        self.assertEqual(text.splitlines()[2:], ["| writes | 0 | 1,234 |", "| erasure | - | not supported |"])


if __name__ == "__main__":
    unittest.main()
