#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests the verdicts of waiting_report.py."""

import contextlib
import io
import unittest

from waiting_report import report


class Verdicts(unittest.TestCase):
    def check(self, judged: str, turns: list[str], status: int, pattern: str) -> None:
        with contextlib.redirect_stdout(io.StringIO()) as output:
            self.assertEqual(report([f"row old {judged} 0.95 {turn}" for turn in turns]), status)
        self.assertRegex(output.getvalue(), pattern)

    def test_the_ratio_is_taken_within_each_turn(self) -> None:
        turns = ["95 0 100 0", "100 0 200 0", "600 0 300 0"]
        self.check("grants", turns, 0, "100 +200 +old +0.950 +0.50 to 2.00 +≥ 0.95 +met")

    def test_grants_do_not_make_up_for_changes_of_holder(self) -> None:
        self.check("changes", ["200 94 100 100"], 1, "grants .* 2.00\n.*changes .* MISSED")

    def test_no_grants_are_a_miss(self) -> None:
        self.check("grants", ["0 0 100 0"], 1, "MISSED")

    def test_a_release_without_grants_meets_no_target(self) -> None:
        self.check("grants", ["0 0 0 0"], 2, "no data")


if __name__ == "__main__":
    unittest.main()
