#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Executes the will of a released client with the current library, and the other way round. The arguments are those
of fleet_test.py."""

import os
import shutil
import tempfile

from fleet_test import QUEUE, FleetCase, answer, ask, main, query, send, wait_until


class OldWillAndNewExecutor(FleetCase):
    def holder(self, *flags):
        return self.old_client(*flags)

    def executor(self, *flags):
        return self.new_client(*flags)

    def setUp(self):
        super().setUp()
        self.wills = tempfile.mkdtemp(prefix="redlock.", dir="/dev/shm")  # a will needs tmpfs, ext4 or XFS
        self.addCleanup(shutil.rmtree, self.wills)
        self.start_nodes(3)
        self.owner, self.heir = self.holder(f"will={self.wills}"), self.executor()

    def kill_owner(self):
        self.owner.kill()
        self.owner.wait()

    def check_freed(self, command, resources):
        token = int(ask(self.owner, command))
        self.assertEqual(ask(self.heir, "execute_wills", self.wills), "0", "the holder is alive")
        self.kill_owner()
        self.assertRegex(ask(self.heir, command), "^contended")
        self.assertEqual(ask(self.heir, "execute_wills", self.wills), str(resources))
        self.assertEqual(os.listdir(self.wills), [])
        self.assertGreater(int(ask(self.heir, command)), token)

    def test_it_frees_a_lock(self):
        self.check_freed("try", 1)

    def test_it_frees_all_resources_of_a_lock(self):
        self.check_freed("try_pair", 2)

    def test_it_frees_a_permit_and_wakes_a_waiter(self):
        ask(self.executor(), "try_permit")
        int(ask(self.owner, "try_permit"))
        waiter = self.executor("never_polls")
        send(waiter, "permit")
        wait_until(lambda: all(query(node, "EXISTS", QUEUE) == ":1" for node in self.nodes))
        self.kill_owner()
        self.assertEqual(ask(self.heir, "execute_wills", self.wills), "1")
        self.assertGreater(int(answer(waiter)), 0)

    def test_it_spares_a_lock_that_was_handed_over(self):
        int(ask(self.owner, "try"))
        adopter = self.executor()
        int(ask(adopter, "adopt", ask(self.owner, "detach")))
        self.kill_owner()
        self.assertEqual(ask(self.heir, "execute_wills", self.wills), "0")
        self.assertEqual(ask(adopter, "extend"), "")

    def test_it_frees_a_lock_whose_counters_have_a_leading_zero(self):
        int(ask(self.owner, "try"))
        ceiling = self.force_raise(self.owner)
        self.kill_owner()
        self.assertEqual(ask(self.heir, "execute_wills", self.wills), "1")
        self.assertGreater(int(ask(self.heir, "try")), ceiling)


class NewWillAndOldExecutor(OldWillAndNewExecutor):
    holder, executor = OldWillAndNewExecutor.executor, OldWillAndNewExecutor.holder


if __name__ == "__main__":
    main()
