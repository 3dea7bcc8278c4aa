# SPDX-License-Identifier: Apache-2.0
"""The judge must find each kind of fault, and nothing else."""

import unittest

import judge


def grant(held, mode, begin, end, ttl=1, worker=0):
    return judge.Grant.parse(worker, f"{held} {mode} {ttl} 1 {begin} {end} {end} 0 kept")


class Overlaps(unittest.TestCase):
    def test_a_long_holder_overlaps_each_later_one(self):
        first, second, third = grant("a=1", "writes", 0, 9), grant("a=2", "writes", 1, 2), grant("a=3", "reads", 3, 4)
        self.assertEqual(list(judge.overlaps([third, second, first])), [(first, second), (first, third)])

    def test_one_common_name_is_enough(self):
        first, second = grant("a=1,b=1", "writes", 0, 2), grant("c=2,b=2", "writes", 1, 3)
        self.assertEqual(list(judge.overlaps([first, second])), [(first, second)])

    def test_only_readers_may_share(self):
        readers, writer = [grant("a=1", "reads", 0, 5), grant("a=1", "reads", 1, 2)], grant("a=2", "writes", 3, 4)
        self.assertEqual(list(judge.overlaps([*readers, writer])), [(readers[0], writer)])

    def test_other_names_and_times_are_fine(self):
        grants = [grant("a=1", "writes", 0, 2), grant("b=1", "writes", 1, 3), grant("a=2", "writes", 2, 3)]
        self.assertEqual(list(judge.overlaps(grants)), [])

    def test_a_former_master_explains_only_a_key_that_can_have_expired_there(self):
        faults = [judge.Fault("forced_failover", 10, 12, former_master_until=15)]

        def is_explained(ttl, begin):
            return judge.is_by_former_master(grant("a=1", "writes", 9, 20, ttl), grant("a=2", "writes", begin, 20),
                                             faults)

        self.assertTrue(is_explained(ttl=1, begin=12))
        self.assertFalse(is_explained(ttl=5, begin=12))
        self.assertFalse(is_explained(ttl=1, begin=16))


class Tokens(unittest.TestCase):
    def fallen(self, *history):
        grants = [grant(f"a={token}", mode, time, time + 0.5) for time, (mode, token) in enumerate(history)]
        return [later.begin for _, later in judge.fallen_tokens(grants)]

    def test_a_writer_must_be_above_everybody(self):
        self.assertEqual(self.fallen(("writes", 5), ("writes", 5), ("reads", 8), ("writes", 7), ("writes", 9)), [1, 3])

    def test_a_reader_must_be_above_the_writers_only(self):
        self.assertEqual(self.fallen(("writes", 5), ("reads", 8), ("reads", 7), ("reads", 5)), [3])


class TestedHolders(unittest.TestCase):
    def is_tested(self, *faults, ttl=1):
        return bool(list(judge.tested_holders([grant("a=1", "writes", 10, 14, ttl)], faults, quarantine=2)))

    def test_it_must_need_a_yes_after_a_fault(self):
        self.assertTrue(self.is_tested(judge.Fault("flush", 12, 12)))
        self.assertFalse(self.is_tested(judge.Fault("flush", 13.5, 13.5)))
        self.assertFalse(self.is_tested(judge.Fault("flush", 9, 9)))

    def test_its_ttl_and_the_quarantine_must_allow_the_outage(self):
        self.assertFalse(self.is_tested(judge.Fault("crash", 11, 11.8)))
        self.assertTrue(self.is_tested(judge.Fault("crash", 11, 11.8), ttl=8))
        self.assertFalse(self.is_tested(judge.Fault("crash", 11, 12.2), ttl=8))

    def test_only_its_own_cut_excuses_it(self):
        flush = judge.Fault("flush", 12, 12)
        self.assertFalse(self.is_tested(flush, judge.Fault("cut", 12, 12.1, worker=0)))
        self.assertTrue(self.is_tested(flush, judge.Fault("cut", 12, 12.1, worker=1)))


class Displacement(unittest.TestCase):
    def test_a_rival_must_have_held_the_name_when_the_data_was_current(self):
        holder = grant("a=2", "reads", 10, 14)
        met = [judge.Fault("stale_snapshot", 11, 11, data_from=(8, 8.1))]
        self.assertTrue(judge.was_displaced(holder, met, [grant("a=1", "writes", 7, 9), holder]))
        for other in grant("a=1", "writes", 6, 7), grant("b=1", "writes", 7, 9), grant("a=1", "reads", 7, 9):
            self.assertFalse(judge.was_displaced(holder, met, [other, holder]))


if __name__ == "__main__":
    unittest.main()
