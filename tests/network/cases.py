# SPDX-License-Identifier: Apache-2.0
"""Faults that leave a healthy majority, and so must cost no call and no lock."""

import signal
import time
import unittest

from faults import SILENTLY, WITH_RESET
from world import World

ENDLESS = 1_000_000  # cycles; the case ends first


def pause(processes, seconds):
    for process in processes:
        process.send_signal(signal.SIGSTOP)
    time.sleep(seconds)
    for process in processes:
        process.send_signal(signal.SIGCONT)


class Case(unittest.TestCase):
    maxDiff = None
    has_quarantine = True

    def setUp(self):
        self.world = World(self.has_quarantine)
        self.addCleanup(self.world.close)
        self.rival = self.world.rival()

    def tearDown(self):
        self.assertEqual(self.world.judge(), [])

    def forget(self, how):
        self.world.faults.forget(self.world.host, how)

    def holder(self, *names):
        client = self.world.client()
        for name in names:
            client.must("lock", name, "writer")
        client.must("connect", 3)  # the slowest node has answered too
        for name in names:
            self.assert_held(name)
        return client

    def assert_held(self, name, kind="writer"):
        self.assertIn("contended", self.rival.call("try_lock", name, kind))

    def assert_free(self, name, kind="writer"):
        self.rival.must("lock", name, kind)

    def assert_usable(self, client, name, kind="writer"):
        opponent = "writer" if kind == "reader" else kind
        client.must("try_lock", name, kind)
        self.assert_held(name, opponent)
        client.must("unlock", name)
        self.assert_free(name, opponent)


class CallAfterReset(Case):
    def try_lock(self, kind):
        client = self.world.client()
        self.forget(WITH_RESET)
        self.assert_usable(client, "job", kind)

    def test_writer(self):
        self.try_lock("writer")

    def test_reader(self):
        self.try_lock("reader")

    def test_permit(self):
        self.try_lock("permit")

    def test_extend(self):
        client = self.holder("job")
        self.forget(WITH_RESET)
        client.must("extend", "job")
        self.assert_held("job")
        client.must("unlock", "job")
        self.assert_free("job")

    def test_unlock(self):
        client = self.holder("job")
        self.forget(WITH_RESET)
        client.must("unlock", "job")
        self.assert_free("job")


class Exit(Case):
    NAMES = [f"job{i}" for i in range(50)]  # more releases than TCP sends without an acknowledgement

    def assert_exit_frees(self, client):
        client.exit()
        for name in self.NAMES:
            self.assert_free(name)

    def test_after_reset(self):
        client = self.holder(*self.NAMES)
        self.forget(WITH_RESET)
        self.assert_exit_frees(client)

    def test_after_silent_forgetting(self):
        client = self.holder(*self.NAMES)
        self.forget(SILENTLY)
        self.assert_exit_frees(client)

    def test_during_cut(self):
        client = self.holder(*self.NAMES)
        self.world.faults.cut(self.world.host, milliseconds=400)
        self.assert_exit_frees(client)

    def exit_before_cut_ends(self, kind):
        """The kernel goes on sending after the exit, but only until the first reply arrives."""
        client = self.world.client()
        self.assert_usable(client, "first", kind)
        names = self.NAMES[:5]
        for name in names:
            client.must("lock", name, kind)
        time.sleep(1.1)  # the client asks for the nodes' time once a second
        self.world.faults.cut(self.world.host, milliseconds=1200)  # longer than Options::close_timeout
        client.exit()
        for name in names:
            self.assert_free(name, "permit" if kind == "permit" else "writer")

    def test_writers_before_cut_ends(self):
        self.exit_before_cut_ends("writer")

    def test_readers_before_cut_ends(self):
        self.exit_before_cut_ends("reader")

    def test_permits_before_cut_ends(self):
        self.exit_before_cut_ends("permit")

    def test_redlock_run_after_reset(self):
        run = self.world.command("run", "job", "-c", "echo token $REDLOCK_FENCING_TOKEN; read -r line || true")
        token = run.wait_for("token")
        began = time.clock_gettime_ns(time.CLOCK_BOOTTIME)
        self.assert_held("job")
        self.forget(WITH_RESET)
        ended = time.clock_gettime_ns(time.CLOCK_BOOTTIME)
        self.world.record_hold("job", run.process.pid, "write", began, ended, token)
        run.exit()
        self.assert_free("job")


class Leader(Case):
    def test_stays_after_silent_forgetting(self):
        ttl_s = 2
        pairs = [(self.world.client(), self.world.rival()) for _ in range(10)]
        for office, (leader, standby) in enumerate(pairs):
            leader.begin("lead", office, ttl_s * 1000)
            leader.wait_for("elected")
            standby.begin("lead", office, ttl_s * 1000)
            time.sleep(ttl_s / 3 / len(pairs))  # the fault meets each at another point between two renewals
        self.forget(SILENTLY)
        time.sleep(3 * ttl_s)
        replaced = sum(bool(leader.results("deposed") or standby.results("elected")) for leader, standby in pairs)
        self.assertEqual(replaced, 0)
        for leader, standby in pairs:
            leader.exit()
            standby.wait_for("elected")


class Connect(Case):
    def test_one_node_down_and_one_lost_syn(self):
        self.world.nodes[2].kill()
        self.world.faults.lose_first_syn(self.world.host, self.world.nodes[1].host)
        self.assert_usable(self.world.client(connected=False), "job")


class RollingRestart(Case):
    has_quarantine = False  # a node must vote as soon as it is back

    def test_far_away_with_rare_calls(self):
        self.world.faults.delay(self.world.host, milliseconds=10)
        client = self.world.client()
        for step, node in enumerate(self.world.nodes):
            time.sleep(4)  # idle for longer than Options::reconnect_max
            self.rival.must("connect", 3)
            node.kill()
            self.assert_usable(client, f"job{step}")
            node.start()


class Pauses(Case):
    def stall_nodes(self, clients, seconds):
        pause([node.process for node in self.world.nodes], seconds)
        counts = [len(client.results("unlock")) for client in clients]
        for client, count in zip(clients, counts):
            client.wait_for("unlock", count + 5)

    def test_stalls_of_all_nodes(self):
        self.world.contest()
        clients = [self.world.client() for _ in range(10)]
        for client in clients:
            client.begin("cycle", ENDLESS, 200)
            time.sleep(0.2 / len(clients))  # even the shortest stall meets a call
        for seconds in (0.4, *(0.1, 0.2, 0.3) * 2):
            self.stall_nodes(clients, seconds)
        failures = [failure for client in clients for failure in client.failures()]
        self.assertEqual(len(failures), 0, failures[:3])

    def test_throttled_client(self):
        contender = self.world.contest()
        client = self.world.client()
        client.begin("cycle", ENDLESS, 0)
        for _ in range(200):  # as under a CPU limit of 0.2
            time.sleep(0.02)
            pause([client.process, contender.process], 0.08)
        client.exit()
        self.assertGreater(len(client.calls()), 1000)
        # On a busy machine, a node may really be late.
        self.assertLessEqual(len(client.failures()), 3, client.failures()[:3])


class Referee(unittest.TestCase):
    def test_sees_two_holders_if_the_nodes_lose_their_data(self):
        with World(has_quarantine=False) as world:
            world.client().must("lock", "job", "writer")
            for node in world.nodes:
                node.restart_empty()
            world.rival().must("lock", "job", "writer")
            self.assertIn("job: two holders at once", "\n".join(world.judge()))

    def test_refuses_a_case_without_a_rival_or_a_fault(self):
        with World() as world:
            world.client().must("lock", "job", "writer")
            world.faults.lose_first_syn(world.nodes[0].host, world.host)
            self.assertRegex("\n".join(world.judge()), "nothing to judge.*\nno packet has met")


if __name__ == "__main__":
    unittest.main(verbosity=2)
