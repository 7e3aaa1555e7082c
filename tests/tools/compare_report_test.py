#!/usr/bin/env python3
"""Medians, ratios, table and plot of tools/compare, and what Iggy's load generator is asked and reports, from
runs that were never made."""

import collections
import pathlib
import re
import sys
import unittest
import unittest.mock
import xml.etree.ElementTree

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "tools" / "measure"))
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "tools" / "support"))
import compare_chart as chart  # noqa: E402
import compare_cloud as cloud  # noqa: E402
import compare_iggy as iggy  # noqa: E402
import compare_ordinary as ordinary  # noqa: E402
import compare_peers as peers  # noqa: E402
import compare_perf_test as perf_test  # noqa: E402
import compare_production as production  # noqa: E402
import compare_report as report  # noqa: E402
import compare_workloads as workloads  # noqa: E402
import disk  # noqa: E402
import performance_chart  # noqa: E402
from reporting import Failed  # noqa: E402


def run(contestant, reached, **more):
    return {"workload": "publish-100", "contestant": contestant, "system": contestant.split()[0].lower(),
            "fsync": True, "messages_per_s": reached, "p50_ms": None, "p99_ms": None, "cpu_us": 0.5,
            "write_factor": 2.0, **more}


class CompareReport(unittest.TestCase):
    def setUp(self):
        self.runs = [run("Andy X", 1000.0), run("Peer <1>", 100.0), run("Andy X", 3000.0),
                     run("Peer <1>", 300.0), run("Andy X", 2000.0), run("Peer <1>", 500.0)]

    def test_medians_and_ratios(self):
        ours, theirs = report.summarize(self.runs)
        self.assertEqual((ours["messages_per_s"], ours["least"], ours["most"], ours["runs"]), (2000, 1000, 3000, 3))
        self.assertEqual(theirs["messages_per_s"], 300)
        self.assertAlmostEqual(theirs["andyx_ratio"], 2000 / 300)
        self.assertEqual(ours["andyx_ratio"], 1)

    def test_without_andy_x_there_is_no_ratio(self):
        self.assertIsNone(report.summarize([run("Peer", 7.0)])[0]["andyx_ratio"])

    def test_two_shares_of_the_machine(self):
        limits = {"publish-100": {"bare": 4000.0, "writing": 2500.0, "write_factor": 2.0}}
        share, = report.shares(report.summarize(self.runs), limits)
        self.assertEqual((share["limit_share"], share["limit_of_writes_share"]), (0.5, 0.8))
        self.assertEqual(report.shares(report.summarize(self.runs), {}), [])

    def test_what_was_written_is_held_against_the_fastest_ways_of_the_disk(self):
        ways = report.disk_ways([{"disk_way": "text", "disk_one_sync_bytes_per_s": 4e5, "bytes_per_s": 1},
                                 {"disk_one_sync_bytes_per_s": 6e5, "disk_io_uring_bytes_per_s": 8e5}])
        self.assertEqual(ways, {"one_sync": 5e5, "io_uring": 8e5})
        limits = {"publish-100": {"bare": 4000.0, "write_factor": 2.0, "message_bytes": 100, "disk_ways": ways}}
        summary = report.summarize(self.runs)
        self.assertIn("| 0.50 io_uring, 0.80 one_sync |", report.table(summary, report.shares(summary, limits), {}))

    def test_replicas_share_the_limit_of_the_disk(self) -> None:
        runs = [run("Peer", 1.0, message_bytes=100, nodes=3), run("Peer", 1.0, workload="consume-100")]
        summary = report.summarize(runs, {"publish-100": [{"disk_a_bytes_per_s": 3e5, "disk_b_bytes_per_s": 6e5}]})
        self.assertEqual([row["disk_limit"] for row in summary], [2000, None])
        self.assertIn("| 2 k |\n", report.table(summary, [], {}))

    def test_the_table_names_what_was_not_run(self):
        text = report.table(report.summarize(self.runs), [], {"Iggy": "no crate"})
        self.assertIn("| publish-100 | Peer <1> | 300 | 100 … 500 | 6.67 × |", text)
        self.assertIn("not run: Iggy: no crate", text)

    def test_only_cold_workloads_report_the_disk(self) -> None:
        self.assertEqual(report.cold_table(report.summarize(self.runs)), "")
        cold = [run("Andy X", 1.0, workload="consume-cold", read_factor=0.0, device_mb_per_s=500, device_share=share)
                for share in (0.9, 0.1, 0.8)]
        self.assertEqual(report.cold_table(report.summarize(self.runs + cold)).splitlines()[3:],
                         ["| consume-cold | Andy X | 0 | 500 | 0.8 | - | - |"])

    def test_the_table_has_what_a_sync_writes(self):
        text = report.table(report.summarize([run("Andy X", 1.0, bytes_per_sync=size) for size in (5e5, 7e5, 6e5)]), [], {})
        self.assertIn("| 600 |", text)

    def test_the_plot_is_well_formed(self):
        root = xml.etree.ElementTree.fromstring(report.plot(report.summarize(self.runs)))
        bars = [rect for rect in root.iter() if rect.tag.endswith("rect")]
        self.assertEqual(len(bars), 3)  # the ground, and one for each contestant
        self.assertAlmostEqual(float(bars[1].get("width")) / float(bars[2].get("width")), 2000 / 300, places=1)

    def test_at_a_fixed_rate_latencies_count(self):
        runs = [run(name, 1000.0, workload="fixed-rate", rate=1000, p50_ms=p50, p99_ms=2 * p50)
                for name, p50 in (("Andy X", 0.25), ("Peer", 0.5))]
        summary = report.summarize(runs)
        self.assertIn("| fixed-rate | Peer | 1 k | 1 k … 1 k | - | 0.5, 1 |", report.table(summary, [], {}))
        self.assertNotIn("fixed-rate", report.plot(summary))


class CompareKafka(unittest.TestCase):
    def test_ratios_refer_to_the_kafka_listener_unless_the_native_protocol_ran(self) -> None:
        runs = [run(report.KAFKA_REFERENCE, 600.0), run("Apache Kafka", 200.0)]
        self.assertEqual([row["andyx_ratio"] for row in report.summarize(runs)], [1, 3])
        runs.append(run(report.REFERENCE, 1200.0))
        self.assertEqual([row["andyx_ratio"] for row in report.summarize(runs)], [2, 6, 1])

    def test_start_and_memory_are_medians_and_multiples_of_andy_x(self) -> None:
        starts = [{"contestant": report.KAFKA_REFERENCE, "start_s": 0.2, "idle_bytes": 30e6},
                  *({"contestant": "Apache Kafka", "start_s": start_s, "idle_bytes": 360e6} for start_s in (4, 9, 5))]
        self.assertIn("| Apache Kafka | 5.000 | 25.0 | 360 | 12.0 |", report.start_table(starts))
        self.assertIn("| Apache Kafka | 5.000 | - | 360 | - |", report.start_table(starts[1:]))

    def test_perf_test_counts_its_totals_and_not_its_progress(self) -> None:
        progress = "700 records sent, 140.0 records/sec (0.01 MB/sec), 9.5 ms avg latency, 80.0 ms max latency.\n"
        totals = ("1000 records sent, 125.000000 records/sec (0.01 MB/sec), 9.10 ms avg latency, 80.00 ms max latency, "
                  "7 ms 50th, 30 ms 95th, 52 ms 99th, 79 ms 99.9th.\n")
        self.assertEqual(perf_test.result(progress + totals),
                         {"messages": 1000, "elapsed_s": 8, "latency_ms": {"p50": 7, "p99": 52}})
        self.assertIsNone(perf_test.result(progress))

    def test_half_load_ignores_the_given_rate(self) -> None:
        selected = workloads.select(["end-to-end", "end-to-end-half"], nodes=3, seconds=10, messages=None, rate=100)
        self.assertEqual([work.rate for work in selected], [100, 0])


class CompareProduction(unittest.TestCase):
    def test_its_name_selects_publishing_and_consuming(self) -> None:
        selected = workloads.select(["production"], nodes=3, seconds=10, messages=None, rate=100)
        self.assertEqual([(work.title, work.messages) for work in selected],
                         [("production-r3", 1_000_000), ("production-read-r3", 1_000_000)])

    def test_the_warm_up_ends_when_three_rates_agree(self) -> None:
        self.assertEqual(production.warm_up(iter([50, 51, 100, 95, 104, 1]).__next__),
                         {"warm_up_rates": [50, 51, 100, 95, 104], "steady": True})

    def test_an_unsteady_warm_up_is_bounded_and_reported(self) -> None:
        warmed = production.warm_up(iter([100, 150] * 50).__next__)
        text = report.production_table([run("Peer", 1.0, memory_bytes=3e9, **warmed), run("Other", 1.0)])
        self.assertEqual(text.splitlines()[3:], ["| publish-100 | Peer | 3000 | 8 (not steady) |"])

    def test_the_producer_rate_omits_the_first_half_and_includes_stalls(self) -> None:
        output = "".join(f"{count} records sent, {rate} records/sec (0.01 MB/sec), 9.5 ms avg latency, 80.0 ms max latency{end}\n"
                         for count, rate, end in ((400, 10.0, "."), (300, 300.0, "."), (100, 25.0, "."),
                                                  (800, 17.8, ", 7 ms 50th, 30 ms 95th, 52 ms 99th, 79 ms 99.9th.")))
        self.assertEqual(perf_test.warm_rate(perf_test.producer_intervals(output)), 80)
        self.assertRaises(Failed, perf_test.warm_rate, [])

    def test_the_consumer_reports_running_totals_and_a_timeout(self) -> None:
        progress = "".join(f"2027-01-02 10:00:00:100, 0, 0.5000, 0.1000, {total}, {rate:.4f}, 0, 100, 0.1000, 7.0000\n"
                           for total, rate in ((1, 0.25), (501, 1000)))
        warning = "WARNING: Exiting before consuming the expected number of records: timeout (10000 ms) exceeded.\n"
        self.assertEqual(perf_test.consumer_intervals(progress), [(1, 4), (500, 0.5)])
        self.assertFalse(perf_test.consumer_timed_out(progress))
        self.assertTrue(perf_test.consumer_timed_out(progress + warning))


class CompareOrdinary(unittest.TestCase):
    def test_a_load_keeps_its_own_rate_and_duration(self) -> None:
        work, = workloads.select(["steady"], nodes=1, seconds=2, messages=50, rate=100)
        self.assertEqual((work.rate, work.seconds), (10_000, 60))
        work, = workloads.select(["steady"], nodes=1, seconds=2, messages=50, rate=100, ordinary_seconds=3)
        self.assertEqual(work.seconds, 3)

    def test_every_load_lasts_until_the_page_cache_is_written_back(self) -> None:
        for work in workloads.WORKLOADS:
            if work.kind == workloads.Kind.ORDINARY:
                self.assertGreaterEqual(work.seconds, disk.DEFAULT_DIRTY_EXPIRY_S, work.name)

    def test_each_disk_has_its_own_servers_and_its_own_backlog(self) -> None:
        selected = workloads.select(["publish-100", "replay"], 3, 10, None, 100, disks=["local", "cloud"])
        self.assertEqual([(work.title, work.setup) for work in selected],
                         [("publish-100-r3", "plain"), ("60MB-r3", "local"), ("60MB-r3-cloud", "cloud"),
                          ("replay-r3", "local"), ("replay-r3-cloud", "cloud")])

    def test_other_workloads_never_pass_for_results_of_the_cloud_disk(self) -> None:
        self.assertEqual(workloads.select(["publish-100"], 1, 10, None, 100, disks=["cloud"]), [])

    def test_the_costs_omit_compiling_and_include_the_writes_after_the_measurement(self) -> None:
        first = ordinary.Sample(100, 50, {"7": 20}, collections.Counter(writes=1000, written_bytes=10**9))
        last = ordinary.Sample(110, 58, {"7": 22, "8": 1},
                               collections.Counter(writes=4000, flushes=2000, written_bytes=11 * 10**8))
        found = ordinary.figures({"messages": 100_000, "stored": 180_000}, 1000, first, last, written_bytes=450_000_000)
        self.assertEqual([found[name] for name in ("cpu_cores", "write_factor", "device_writes_per_s", "device_flushes_per_s",
                                                   "device_written_mb_per_s", "device_reads_per_s", "replay_mb_per_s")],
                         [0.5, 2.5, 300, 200, 10, 0, None])

    def test_flushes_are_not_subtracted_from_writes_and_old_kernels_have_fewer_counters(self) -> None:
        self.assertEqual(disk.parse_traffic("5 0 8 0 70 0 16 0 0 0 0 1 0 2 0 30 0\n"),
                         {"reads": 5, "read_bytes": 4096, "writes": 70, "flushes": 30, "written_bytes": 8192,
                          "discarded_bytes": 1024})
        self.assertEqual(disk.parse_traffic("5 0 8 0 70 0 16 0 0 0 0\n")["writes"], 70)

    def test_the_table_has_medians_and_shows_a_round_with_a_stall(self) -> None:
        runs = [run("Peer", 10_000.0, workload="steady", p50_ms=8, p99_ms=p99, cpu_cores=cores, device_writes_per_s=40)
                for p99, cores in ((24, 0.8), (837, 1.0), (28, 0.9))]
        self.assertEqual(report.ordinary_table(report.summarize([*runs, run("Peer", 1.0)])).splitlines()[3:],
                         ["| steady | Peer | 10 k | 8 | 28 | 0.9 | 2 | 40 | - | - | - | - | 24, 837, 28 |"])

    def test_the_cloud_disk_says_what_the_machine_lacks(self) -> None:
        for user, lacking in ((1000, "root"), (0, "/dev/fuse")):
            with unittest.mock.patch("os.geteuid", return_value=user), unittest.mock.patch("os.access", return_value=False):
                self.assertRaisesRegex(Failed, lacking, cloud.build, pathlib.Path("unused"))


class CompareChart(unittest.TestCase):
    def test_it_has_every_bar_of_the_readme(self) -> None:
        page = (pathlib.Path(__file__).parents[2] / "docs/benchmarks.md").read_text("utf-8")
        self.assertEqual(list(performance_chart.ratios_in(page)), [bar.label for bar in chart.BARS])

    def test_a_loss_is_drawn_as_long_as_a_gain_of_the_same_factor(self) -> None:
        drawn = performance_chart.draw("| Gain | ms | 1 | Peer | 2 | 2.00 × |\n| Loss | ms | 2 | Peer | 1 | 0.50 × |\n")
        self.assertEqual(re.findall(r'<rect x="(\d+)" y="\d+" width="(\d+)"', drawn), [("495", "165"), ("330", "165")])

    def test_its_options_measure_both_sides_of_every_bar(self) -> None:
        works = workloads.select(chart.OPTIONS["workloads"], 1, 30, None, 100, disks=chart.OPTIONS["disks"])
        measured = {(work.title, contestant.name) for system in peers.SYSTEMS for contestant in system.contestants
                    if contestant.key in chart.OPTIONS["contestants"] and contestant.nodes == 1
                    for work in works if work.kind in contestant.kinds and work.protocol in ("", system.protocol)}
        self.assertLessEqual({(bar.workload, name) for bar in chart.BARS for name in (bar.ours, bar.theirs)}, measured)

    def test_a_ratio_above_one_favors_andy_x_and_a_missing_bar_is_shown(self) -> None:
        runs = [run(name, rate, workload=workload, p99_ms=p99) for workload in ("publish-100", "steady")
                for name, rate, p99 in ((report.KAFKA_REFERENCE, 300.0, 10), (chart.KAFKA, 100.0, 20))]
        text = chart.table(report.summarize(runs))
        self.assertIn("| Bulk publishing | messages/s | 300 | Apache Kafka | 100 | 3.00 × |", text)
        self.assertIn("| Ordinary load, p99 | ms | 10 | Apache Kafka | 20 | 2.00 × |", text)
        self.assertIn("| Bulk consuming | messages/s | - | Apache Kafka | - | - |", text)

    def test_only_the_workloads_without_writeback_are_shortened(self) -> None:
        works = workloads.select(["one-at-a-time", "consume-100", "steady"], 1, 30, None, 100)
        self.assertEqual({work.name: chart.shortened(work).seconds for work in works},
                         {"one-at-a-time": 10, "publish-100": 30, "consume-100": 10, "steady": 60})

    def test_the_limit_of_a_backlog_does_not_shorten_its_reading(self) -> None:
        writer, reader = workloads.select(["consume-100"], 1, 30, None, 100, backlog_bytes=10**6)
        self.assertEqual((writer.messages, reader.messages), (10_000, workloads.UNLIMITED_MESSAGES))


class CompareIggy(unittest.TestCase):
    def test_batches_have_1_mb_and_no_message_is_too_many(self):
        for messages, size, each in ((2_000_000, 100, 10_485), (200_000, 1024, 1024), (2000, 100, 500), (3, 100, 1)):
            found, count = iggy.batches(messages, size, 4)
            self.assertEqual(found, each)
            self.assertLessEqual(4 * found * count, max(messages, 4))
            self.assertGreater(4 * found * (count + 1), messages)

    def test_at_a_fixed_rate_a_batch_has_the_messages_of_four_milliseconds(self):
        self.assertEqual(iggy.batches(1_500_000, 100, 4, 500_000), (500, 750))
        self.assertEqual(iggy.batches(300, 100, 4, 100), (1, 75))

    def test_its_report_counts_over_all_producers_until_the_last_one_ends(self):
        def actor(seconds, messages):
            return {"summary": {"total_time_secs": seconds, "total_messages": messages,
                                "total_user_data_bytes": 100 * messages}}

        found = iggy.result({"individual_metrics": [actor(1.5, 300), actor(2.0, 500)],
                             "group_metrics": [{"latency_distribution": {"percentiles": {"p50_ms": 0.2, "p99_ms": 0.9}}}],
                             "server_stats": {"messages_count": 801}})
        self.assertEqual(found, {"messages": 800, "payload_bytes": 80_000, "elapsed_s": 2.0, "stored": 801,
                                 "latency_ms": {"p50": 0.2, "p99": 0.9}})


class Workloads(unittest.TestCase):
    def test_bulk_reading_follows_the_publishing_that_it_needs(self) -> None:
        selected = workloads.select(["consume-1k"], nodes=3, seconds=10, messages=5000, rate=100)
        self.assertEqual([(work.title, work.messages, work.rate) for work in selected],
                         [("publish-1k-r3", 500, 0), ("consume-1k-r3", 500, 0)])

    def test_each_reader_has_the_size_and_partitions_of_its_backlog(self) -> None:
        for name in (work.name for work in workloads.WORKLOADS if work.reads):
            writer, reader = workloads.select([name], nodes=1, seconds=10, messages=None, rate=100)
            self.assertEqual((reader.name, reader.size, reader.partitions), (name, writer.size, writer.partitions))

    def test_only_the_time_ends_a_workload_by_default(self) -> None:
        work, = workloads.select(["one-at-a-time"], nodes=1, seconds=10, messages=None, rate=100)
        self.assertEqual((work.title, work.seconds, work.messages), ("one-at-a-time", 10, workloads.UNLIMITED_MESSAGES))

    def test_a_shorter_run_at_a_fixed_rate_sends_fewer_messages(self) -> None:
        work, = workloads.select(["fixed-rate"], nodes=1, seconds=10, messages=None, rate=100)
        self.assertEqual((work.messages, work.lasting(2).messages), (1000, 200))


if __name__ == "__main__":
    unittest.main()
