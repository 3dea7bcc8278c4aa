#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs a released writer beside current readers. The arguments are those of fleet_test.py, with reader_client."""

import os
import pathlib
import struct
import sys
import unittest

import fleet_test
from fleet_test import CLOCK_SHIM, IS_FORMAT_1, OLD_CLIENT, QUEUE, answer, ask, query, send, wait_until


class Readers(fleet_test.Fleet):
    def old_client(self, *flags, hours_ahead=1):
        """Its clock is wrong, so only a shared counter keeps the fencing tokens in order."""
        pathlib.Path(self.folder, "clock-offset").write_bytes(struct.pack("q", hours_ahead * 3600 * 10**6))
        return self.start(OLD_CLIENT, self.uris, *flags, env={**os.environ, "LD_PRELOAD": CLOCK_SHIM})

    def enqueue(self, waiter, command="wait", place=1):
        send(waiter, command)
        wait_until(lambda: query(self.nodes[0], "ZCARD", QUEUE) == f":{place}")

    def alternate_with_readers(self, hours_ahead):
        self.start_nodes(3)
        writer, readers = self.old_client(hours_ahead=hours_ahead), [self.new_client(), self.new_client()]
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

    def test_readers_alternate_with_an_old_writer_whose_clock_is_ahead(self):
        self.alternate_with_readers(hours_ahead=1)

    def test_readers_alternate_with_an_old_writer_whose_clock_is_behind(self):
        self.alternate_with_readers(hours_ahead=-1)

    @unittest.skipIf(IS_FORMAT_1, "readers do not support this release's queue")
    def test_a_waiting_old_writer_keeps_new_readers_out_and_the_last_reader_wakes_it(self):
        self.start_nodes(1)
        writer = self.old_client("never_polls")
        first, last, late = (self.new_client() for _ in range(3))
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

    @unittest.skipIf(IS_FORMAT_1, "readers do not support this release's queue")
    def test_the_release_of_an_old_writer_lets_all_waiting_readers_in(self):
        # The old release notifies one waiter. These readers never poll, and none unlocks.
        self.start_nodes(1)
        writer, readers = self.old_client(), [self.new_client("never_polls") for _ in range(3)]
        written = int(ask(writer, "wait"))
        for place, reader in enumerate(readers, 1):
            self.enqueue(reader, "read", place)
        self.assertEqual(ask(writer, "unlock"), "")
        for reader in readers:
            self.assertGreater(int(answer(reader)), written)


if __name__ == "__main__":
    fleet_test.build_old_client()
    own_tests = [f"Readers.{name}" for name in vars(Readers) if name.startswith("test_")]
    unittest.main(argv=sys.argv[:1], defaultTest=own_tests)
