#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests how bench/report.py handles missed targets, missing data and impossible values."""

import contextlib
import io
import json
import math
import os
import sys
import tempfile
import unittest
from unittest import mock

import report
import targets
from impossible import impossible_values


class Targets(unittest.TestCase):
    def test_none_is_dropped(self):
        self.assertEqual(len({target.claim for target in targets.read()}), 58)

    def test_a_figure_on_the_limit_meets_it(self):
        for relation, verdicts in (("<=", [True, True, False]), (">=", [False, True, True])):
            target = targets.parse(f"claim | benchmark | figure | - | {relation} 2")
            self.assertEqual([target.is_met_by(value) for value in (1.9, 2, 2.1)], verdicts)

    def test_a_wrong_line_is_refused(self):
        for line in ("c | b | f | <= 2", "c | b | f | - | < 2", "c | b | f | - | <= two"):
            with self.subTest(line), self.assertRaises(ValueError):
                targets.parse(line)


class Impossible(unittest.TestCase):
    def test_ranges(self):
        contest = "contention/processes/fenced"
        for name, counter, possible, impossible in (
            (contest, "notified_sets", (0.99, 8), (0, 0.5)),
            (contest, "skewed_second_trips", (0.1, 1), (0,)),
            (contest, "notified_second_trips", (0, 0.01), (-0.1, 1.1)),
            (contest, "notified_per_s", (600,), (0, 1100)),
            (contest, "notified_handovers_per_s", (600,), (0,)),
            (contest, "polls_100_handovers_per_s", (0, 4), (-1,)),
            ("contention/handover", "notified_us", (1700,), (0, -5)),
            ("contention/handover", "round_trip_us", (1700,), (100,)),
            ("lock_unlock/delayed/plain/N5/hung0", "redlock_p50_us", (3500,), (1700,)),
            ("lock_unlock/delayed/plain/N5/hung0", "ratio", (1.0,), (0, math.inf, math.nan)),
            ("passing/poller", "no_gaps_per_s", (0, 9000), (-1,)),
            ("passing/poller", "no_gaps_alone_per_s", (9000,), (0,)),
            ("readers/uncontended/delayed", "read_p50_us", (3500,), (1700,)),
            ("readers/threads/delayed", "alone_per_s", (280,), (0, 600)),
            ("readers/mixed/unix", "writes_only_per_s", (3000,), (0, 6000)),
            ("readers/writer/delayed", "round_trip_us", (1700,), (100,)),
            ("leases/batch/delayed", "batch_us", (25,), (0.5,)),
            ("leases/batch/unix", "batch_us", (20,), (0.05,)),
            ("async/unix/plain/C1", "redlock_allocations", (0, 12), (math.nan,)),
            ("threads/unix/plain/T8", "hung_resident_growth_kib", (-4, 0, 4), (math.inf,)),
        ):
            for value in (*possible, *impossible):
                with self.subTest(counter=counter, value=value):
                    found = list(impossible_values(name, [{counter: value, "repetition_index": 0}]))
                    self.assertEqual(len(found), 0 if value in possible else 1)

    def test_the_median_hides_no_repetition(self):
        found = impossible_values("x", [{"per_s": value} for value in (5, 0, 5, 0, 5)])
        self.assertEqual(list(found), ["impossible: x: per_s is 0, but it must be finite and above zero"])


class Program(unittest.TestCase):
    """Tests the program's exit status and messages on results in the benchmark's format."""

    def run_with(self, benchmarks, *arguments):
        self.output = io.StringIO()
        path = os.path.join(self.directory, "results.json")
        with open(path, "w", encoding="utf-8") as file:
            json.dump({"context": self.context, "benchmarks": benchmarks}, file)
        with (
            mock.patch.object(sys, "argv", ["report.py", *arguments, path]),
            contextlib.redirect_stdout(self.output),
            contextlib.redirect_stderr(io.StringIO()) as errors,
        ):
            return report.main(), errors.getvalue()

    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.directory = directory.name
        self.context = {"num_cpus": 1}

    def handover(self, round_trips):
        counters = {"notified_us": round_trips * 2000, "broadcast_us": 2000, "round_trip_us": 2000}
        return [{"run_type": "iteration", "run_name": "contention/handover", **counters}]

    def test_a_target_without_data_is_a_failure(self):
        status, errors = self.run_with(self.handover(2.0))
        self.assertEqual(status, 1)
        self.assertIn("no data: contention/fairness\n", errors)
        self.assertNotIn("handover", errors)
        self.assertRegex(self.output.getvalue(), r"longest wait ÷ median .* no data")

    def test_but_not_where_a_part_was_measured(self):
        self.assertEqual(self.run_with(self.handover(2.0), "--partial"), (0, ""))

    def test_a_missed_target_is_printed_beside_its_bound_and_is_no_failure(self):
        self.assertEqual(self.run_with(self.handover(4.0), "--partial"), (0, ""))
        self.assertRegex(self.output.getvalue(), r"next holder, round trips +8,000 +2,000 +4.00 +≤ 3.00 +MISSED")
        self.assertIn("Targets: 0 met, 1 missed, 48 without data", self.output.getvalue())

    def test_a_ratio_is_the_median_of_the_ratios_of_the_repetitions(self):
        runs = self.handover(1.0) + self.handover(2.0) + self.handover(9.0)
        runs[0]["round_trip_us"] = 4000
        runs[1]["round_trip_us"] = 8000
        self.run_with(runs, "--partial")
        self.assertRegex(self.output.getvalue(), r"next holder, round trips +4,000 +4,000 +0.50 +≤ 3.00 +met")

    def test_two_threads_are_printed_and_compared_with_eight(self):
        rates = {"unix/T2": 500, "unix/T8": 1000, "delayed/T2": 490, "delayed/T8": 1000}
        runs = [
            {"run_type": "iteration", "run_name": f"passing/{name}", "passing_per_s": rate}
            for name, rate in rates.items()
        ]
        self.run_with(runs, "--partial")
        output = self.output.getvalue()
        self.assertRegex(output, r"0.8 ms each way, 2 threads +- +490")
        self.assertRegex(output, r"2 threads, one resource, loopback: × 8 threads +500 +1,000 +0.50 +≥ 0.50 +met")
        self.assertRegex(output, r"0.8 ms each way: × 8 threads +490 +1,000 +0.49 +≥ 0.50 +MISSED")

    def test_what_this_machine_cannot_build_is_no_failure(self):
        self.assertIn("no data: tls/", self.run_with(self.handover(2.0))[1])
        self.context["not_built"] = "tls/"
        errors = self.run_with(self.handover(2.0))[1]
        self.assertNotIn("tls/", errors.lower())
        self.assertNotIn("asio", errors.lower())

    def test_readers_are_judged_by_ratios_within_a_run(self):
        writer = {"round_trip_us": 2000, "idle_round_trip_us": 1700, "wait_max_us": 90000, "writes": 50}
        for what, base, counter, met, missed, message in (
            ("uncontended", {"lock_p50_us": 4000}, "read_p50_us", 4360, 4440, "1.11 +≤ 1.10 +MISSED"),
            ("threads", {"alone_per_s": 200}, "together_per_s", 10000, 9800, "49.00 +≥ 50.00 +MISSED"),
            ("writer", writer, "wait_p50_us", 40000, 42000, "21.00 +≤ 20.00 +MISSED"),
        ):
            with self.subTest(what):
                run = {"run_type": "iteration", "run_name": f"readers/{what}/delayed", **base}
                self.assertEqual(self.run_with([{**run, counter: met}], "--partial"), (0, ""))
                self.assertNotIn("MISSED", self.output.getvalue())
                self.assertEqual(self.run_with([{**run, counter: missed}], "--partial"), (0, ""))
                self.assertRegex(self.output.getvalue(), message)

    def test_readers_and_writers_together_are_compared_with_writers(self):
        run = {"run_type": "iteration", "run_name": "readers/mixed/delayed", "writes_only_per_s": 2000,
               "half_reads_per_s": 1000, "half_reads_p99_us": 70000, "mostly_reads_per_s": 3000}
        self.assertEqual(self.run_with([run], "--partial"), (0, ""))
        self.assertRegex(self.output.getvalue(), "2000 +1000 +0.50 +70000 +3000 +1.50")

    def test_a_failed_benchmark_is_a_failure(self):
        failed = {"run_type": "iteration", "run_name": "x", "error_occurred": True, "error_message": "why"}
        status, errors = self.run_with([failed], "--partial")
        self.assertEqual((status, errors), (1, "failed: x: why\n"))

    def test_zero_does_not_pass_for_meeting_an_upper_limit(self):
        status, errors = self.run_with(self.handover(0.0), "--partial")
        self.assertEqual(status, 1)
        self.assertIn("impossible: contention/handover: notified_us is 0", errors)

    def test_a_missing_row_without_a_target_is_a_failure(self):
        _, errors = self.run_with(self.handover(2.0))
        self.assertIn("no data: leases/lost\n", errors)
        self.assertNotIn("lock_unlock/tcp/plain/N3", errors)  # there is no such benchmark

    def test_a_counter_that_one_repetition_lacks_is_a_failure(self):
        runs = self.handover(2.0) + self.handover(2.0)
        del runs[1]["broadcast_us"]
        expected = "no data: contention/handover: broadcast_us/round_trip_us\n"
        self.assertEqual(self.run_with(runs, "--partial"), (1, expected))

    def test_an_empty_run_is_a_failure(self):
        self.assertEqual(self.run_with([], "--partial"), (1, "no data: no benchmark ran\n"))

    def test_the_heading_says_how_the_figures_were_measured(self):
        facts = {key: f"<{key}>" for key in ("date", "command", "cpu", "redlock", "compiler", "hiredis", "server")}
        self.context.update(facts)
        self.run_with(self.handover(2.0), "--partial")
        heading = self.output.getvalue().partition("\n\n")[0]
        for fact in facts.values():
            self.assertIn(fact, heading)

    def test_the_summary_compares_our_processor_time_with_that_of_raw_sockets(self):
        counters = {"redlock_processor_us": 30, "own_connections_processor_us": 20}
        self.run_with([{"run_type": "iteration", "run_name": "threads/unix/plain/T1", **counters}], "--partial")
        self.assertRegex(self.output.getvalue(), r"processor time, × raw sockets +1\.50")


if __name__ == "__main__":
    unittest.main()
