#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Mixes released and current writers, readers and holders of permits. The arguments are those of fleet_test.py."""

from fleet_test import NAME, FleetCase, answer, ask, main


class OldWriterAndNewReaders(FleetCase):
    hours_ahead = 1  # of the old clients

    def writer(self, *flags):
        return self.old_client(*flags, hours_ahead=self.hours_ahead)

    def reader(self, *flags):
        return self.new_client(*flags)

    def alternate(self, hours_ahead):
        self.hours_ahead = hours_ahead
        self.start_nodes(3)
        writer, readers = self.writer(), [self.reader(), self.reader()]
        written = 0
        for _ in range(2):
            tokens = [int(ask(reader, "read")) for reader in readers]
            self.assertGreater(min(tokens), written)
            for reader in readers:
                self.assertRegex(ask(writer, "try"), "^contended")
                self.assertEqual(ask(reader, "extend"), "")
                self.assertEqual(ask(reader, "unlock"), "")
            written = int(ask(writer, "wait"))
            self.assertGreater(written, max(tokens))
            self.assertRegex(ask(readers[0], "try_read"), "^contended")
            self.assertEqual(ask(writer, "unlock"), "")

    def test_they_alternate_if_the_old_clock_is_ahead(self):
        self.alternate(hours_ahead=1)

    def test_they_alternate_if_the_old_clock_is_behind(self):
        self.alternate(hours_ahead=-1)

    def test_a_waiting_writer_keeps_more_readers_out_and_the_last_reader_wakes_it(self):
        self.start_nodes(1)
        writer = self.writer("never_polls")
        first, last, late = (self.reader() for _ in range(3))
        tokens = [int(ask(reader, "read")) for reader in (first, last)]
        self.enqueue(writer)
        self.assertRegex(ask(late, "try_read"), "^contended")
        self.assertEqual(ask(first, "unlock"), "")
        self.assertRegex(ask(late, "try_read"), "^contended")
        self.assertEqual(ask(last, "unlock"), "")
        written = int(answer(writer))
        self.assertGreater(written, max(tokens))
        self.assertEqual(ask(writer, "unlock"), "")
        self.assertGreater(int(ask(late, "read")), written)

    def test_the_release_of_a_writer_lets_all_waiting_readers_in(self):
        # These readers never poll, and none unlocks.
        self.start_nodes(1)
        writer, readers = self.writer(), [self.reader("never_polls") for _ in range(3)]
        written = int(ask(writer, "wait"))
        for place, reader in enumerate(readers, 1):
            self.enqueue(reader, "read", place)
        self.assertEqual(ask(writer, "unlock"), "")
        for reader in readers:
            self.assertGreater(int(answer(reader)), written)

    def test_each_respects_the_fence_of_the_other(self):
        self.start_nodes(1)
        writer, reader = self.writer(), self.reader()
        self.assertEqual(self.fenced(writer, "fenced", 10), "+OK")
        self.assertEqual(self.fenced(reader, "fenced_read", 9), "-FENCED 10")
        self.assertEqual(self.fenced(reader, "fenced_read", 20), ":1")
        self.assertEqual(self.fenced(writer, "fenced", 19), "-FENCED 020")
        # A write with the reader's own token makes smaller readers late.
        self.assertEqual(self.fenced(writer, "fenced", 20), "+OK")
        self.assertEqual(self.fenced(reader, "fenced_read", 19), "-FENCED 20")


class NewWriterAndOldReaders(OldWriterAndNewReaders):
    writer, reader = OldWriterAndNewReaders.reader, OldWriterAndNewReaders.writer


class ReadersOfBothReleases(FleetCase):
    def test_they_read_together_and_the_last_keeps_writers_out(self):
        self.start_nodes(1)
        writers = [self.old_client(), self.new_client()]
        for starts_first, starts_second in self.both_orders():
            readers = [starts_first(), starts_second()]
            tokens = [int(ask(reader, "try_read")) for reader in readers]
            for count, reader in zip(("2", "1"), readers):
                self.assertEqual(ask(reader, "extend"), "")
                for writer in writers:
                    self.assertEqual(ask(writer, "readers"), count)
                    self.assertRegex(ask(writer, "try"), "^contended")
                self.assertEqual(ask(reader, "unlock"), "")
            for writer in writers:
                self.assertGreater(self.take_turn(writer), max(tokens))

    def test_each_reads_beside_a_writer_that_has_become_a_reader(self):
        for writer, reader in self.both_ways(1):
            written = int(ask(writer, "wait"))
            self.assertEqual(ask(writer, "share"), "")
            self.assertGreater(int(ask(reader, "try_read")), written)
            for client in (writer, reader):
                self.assertEqual(ask(client, "unlock"), "")

    def test_each_adopts_a_reader_of_the_other(self):
        for giver, taker in self.both_ways(1):
            token = int(ask(giver, "read"))
            self.assertGreaterEqual(int(ask(taker, "adopt", ask(giver, "detach"))), token)
            self.assertGreater(int(ask(giver, "try_read")), 0)
            for client in (taker, giver):
                self.assertEqual(ask(client, "unlock"), "")
            self.assertEqual(ask(giver, "inspect"), "available")

    def test_a_fence_admits_the_smaller_reader_of_either_release(self):
        # Only the side key tells the second reader which token wrote.
        for written, (first, second) in zip((10, 20), self.both_ways(1)):
            self.assertEqual(self.fenced(first, "fenced", written), "+OK")
            self.assertEqual(self.fenced(first, "fenced_read", written + 5), ":1")
            self.assertEqual(self.fenced(second, "fenced_read", written + 1), ":1")
            self.assertEqual(self.fenced(second, "fenced_read", written - 1), f"-FENCED {written}")


class PermitsOfBothReleases(FleetCase):
    """The pool has two permits."""

    def test_they_share_one_limit_and_exclude_writers_of_a_permit(self):
        self.start_nodes(3)
        others = [self.old_client(), self.new_client()]
        for starts_first, starts_second in self.both_orders():
            holders = [starts_first(), starts_second()]
            for holder in holders:
                self.assertGreater(int(ask(holder, "permit")), 0)
            permits = [ask(holder, "resource") for holder in holders]
            self.assertCountEqual(permits, [f"{NAME}/0", f"{NAME}/1"])
            for other in others:
                self.assertRegex(ask(other, "try_permit"), "^contended")
                for permit in permits:
                    self.assertRegex(ask(other, "try", permit), "^contended")
            for holder in holders:
                self.assertEqual(ask(holder, "extend"), "")
                self.assertEqual(ask(holder, "unlock"), "")

    def test_each_wakes_the_other(self):
        self.start_nodes(1)
        self.assertGreater(int(ask(self.old_client(), "permit")), 0)
        old, new = self.old_client("never_polls"), self.new_client("never_polls")
        token = int(ask(old, "permit"))
        for holder, waiter in ((old, new), (new, old)):
            self.enqueue(waiter, "permit")
            self.assertEqual(ask(holder, "unlock"), "")
            previous, token = token, int(answer(waiter))
            self.assertGreater(token, previous)


if __name__ == "__main__":
    main()
