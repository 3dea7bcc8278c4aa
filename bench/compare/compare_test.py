#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tests which results compare.py rejects, and how it names them."""

import importlib
import sys
import unittest

compare = importlib.import_module("compare")  # it has no types for mypy


def result(**changes: object) -> dict[str, object]:
    together = {"per_s": 500, "handover_ms": 0.5, "overlaps": 0}
    return {"client": "ours", "servers": 5, "near_ms": 0.2, "far_ms": 3.8, "all_up": together, **changes}


class Compare(unittest.TestCase):
    def test_a_fault_may_stop_a_way(self) -> None:
        self.assertEqual(list(compare.defects(result(one_hung={"per_s": 0, "overlaps": 0}))), [])

    def test_a_way_must_lock_if_all_servers_are_up(self) -> None:
        for broken in (result(near_ms=None), result(far_ms=None), result(all_up={"per_s": 0})):
            self.assertRegex("".join(compare.defects(broken)), "no lock was taken")

    def test_two_holders_at_once_are_a_defect(self) -> None:
        overlapping = compare.measured_together([(0, 1, 5, 6, 0), (0, 4, 8, 9, 1)], 1)
        self.assertRegex("".join(compare.defects(result(one_killed=overlapping))), "one_killed: two processes")

    def test_two_holders_after_a_drop_are_shown_and_are_a_defect_of_ours(self) -> None:
        table = compare.table([result(two_holders=False), result(two_holders=True)])
        self.assertRegex(table, r"\| no \|\n.*\| \*\*yes\*\* \|")
        self.assertEqual(list(compare.defects(result(two_holders=True))), [])
        self.assertRegex("".join(compare.defects(result(client="this library", two_holders=True))), "two holders")

    def test_a_waiter_that_does_not_wait_is_not_timed(self) -> None:
        lockless = [sys.executable, "-uc", "print('ready'); input(); print(1); input()"]
        with self.assertRaisesRegex(RuntimeError, "a lock that was held"):
            compare.after_kill_ms(lockless, None, [], 0)

    def test_a_grant_after_the_end_does_not_count(self) -> None:
        late = 3 * 10**9
        locks = [(0, 1, 2, 3, 0), (0, late, late + 1, late + 2, 1)]
        self.assertEqual(compare.measured_together(locks, 1)["per_s"], 1)

    def test_the_number_of_servers_tells_rows_apart(self) -> None:
        self.assertRegex(compare.table([result(), result(servers=1)]), r"ours, 5 servers .*\n.*ours, 1 server ")

    def test_a_client_that_refuses_is_quoted(self) -> None:
        refusing = [sys.executable, "-c", "import sys; sys.exit('not ' + 'optimised')"]
        with self.assertRaisesRegex(RuntimeError, "not optimised"):
            compare.run_clients(refusing, None, 1, "alone", 1, [])


if __name__ == "__main__":
    unittest.main()
