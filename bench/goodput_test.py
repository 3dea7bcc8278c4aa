#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the verdicts, the exit status and the picture of bench/goodput_report.py."""

import contextlib
import io
import json
import pathlib
import tempfile
import unittest
from xml.etree import ElementTree

import goodput_report


def point(load: float, grants: int, setting: str = "lock/2ms", **changes: object) -> dict[str, object]:
    """One line of the benchmark: a hot lock with a capacity of 200 per second, measured for 1 s."""
    usual = {
        "setting": setting, "load": load, "capacity_per_s": 200, "holders": 1, "hold_s": 0.005, "window_s": 1,
        "grants": grants, "granted_p99_ms": 490 if grants else None, "all_p99_ms": 500, "most_holders": 1,
        "latest_start_ms": 1, "errors": {"contended": max(0, round(200 * load) - grants)},
    }
    return {**usual, **changes}


class Report(unittest.TestCase):
    def report(self, *points: dict[str, object], partial: bool = True) -> tuple[int, str]:
        """Returns the exit status and the complaints, and keeps the output and the picture."""
        with tempfile.TemporaryDirectory() as directory:
            lines, svg = pathlib.Path(directory, "goodput.jsonl"), pathlib.Path(directory, "goodput.svg")
            lines.write_text("".join(json.dumps(each) + "\n" for each in points), encoding="utf-8")
            with (
                contextlib.redirect_stdout(io.StringIO()) as output,
                contextlib.redirect_stderr(io.StringIO()) as errors,
            ):
                status = goodput_report.main([str(lines), "--svg", str(svg), *(["--partial"] if partial else [])])
            self.output, self.picture = output.getvalue(), ElementTree.parse(svg)
        return status, errors.getvalue()

    def test_overload_is_compared_with_the_peak_and_a_miss_is_no_failure(self) -> None:
        for grants, verdict in ((160, "0.80 +≥ 0.80 +met"), (158, "0.79 +≥ 0.80 +MISSED")):
            self.assertEqual(self.report(point(0.1, 20), point(2, 200), point(10, grants)), (0, ""))
            self.assertRegex(self.output, rf"a hot lock, round trip 2 ms: of the peak +{grants} +200 +{verdict}")

    def test_granting_next_to_nothing_at_every_load_is_a_miss(self) -> None:
        for grants in (0, 1):
            self.assertEqual(self.report(point(0.1, 0), point(1, 0), point(10, grants)), (0, ""))
            self.assertIn("0 met, 1 missed", self.output)

    def test_each_error_has_its_share(self) -> None:
        self.report(point(10, 100, errors={"contended": 300, "unreachable": 1600}))
        self.assertRegex(self.output, r"granted +contended +unreachable\n.* 5.0% +15.0% +80.0%")

    def test_an_impossible_value_is_a_failure(self) -> None:
        for wrong in (point(10, 202), point(10, 100, most_holders=2), point(10, 0, errors={})):
            with self.subTest(wrong):
                status, errors = self.report(wrong)
                self.assertEqual(status, 1)
                self.assertIn("impossible: lock/2ms at 10 times the capacity", errors)

    def test_readers_may_exceed_their_capacity(self) -> None:
        self.assertEqual(self.report(point(10, 2000, "readers/2ms", holders=0, most_holders=50)), (0, ""))

    def test_missing_data_is_a_failure(self) -> None:
        self.assertEqual(self.report(), (1, "no data: no benchmark ran\n"))
        self.assertEqual(self.report(point(1, 200)), (1, "no data: goodput/lock/2ms\n"))
        status, errors = self.report(point(10, 200), partial=False)
        self.assertEqual((status, errors.count("no data")), (1, 8))

    def test_the_picture_has_no_wait_where_nothing_was_granted(self) -> None:
        self.report(point(0.1, 20), point(1, 200), point(10, 0))
        lines = self.picture.iter("{http://www.w3.org/2000/svg}polyline")
        self.assertEqual([len(line.attrib["points"].split()) for line in lines], [3, 2])


if __name__ == "__main__":
    unittest.main()
