#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Lets released and current clients contend, and prints who gets the grants.

The arguments are those of fleet_test.py, then the program far_nodes, and optionally the names of tests.
The bounds count grants instead of time, because a loaded machine slows all clients.
"""

import contextlib
import itertools
import select
import statistics
import sys

from fleet_test import FleetCase, answer, ask, main, needs_format_3, send, uris_of, wait_until

FAR_NODES = sys.argv[6]
NAMES = (f"orders/{number}" for number in itertools.count(100))
WRITE, READ, PERMIT, JOB = "wait", "read", "permit", "job"  # the client's commands


def grants_of(*clients):
    return sum(int(ask(client, "grants")) for client in clients)


def await_grants(count, *clients):
    goal = grants_of(*clients) + count
    wait_until(lambda: grants_of(*clients) >= goal)


@contextlib.contextmanager
def busy(client, command, name, threads):
    """Meanwhile each thread takes the resource again and again. It holds it for 2 ms, or a job's permit for 40 ms."""
    for _ in range(threads):
        ask(client, f"repeat_{command}", name)
    yield
    ask(client, "stop")


class FairnessCase(FleetCase):
    def setUp(self):
        super().setUp()
        self.start_nodes(3)

    def old_client(self, *flags, uris=None):
        """Its clock is right, because the clocks order the queue."""
        return super().old_client(*flags, uris=uris, hours_ahead=0)

    def show(self, figures):
        print(f"{self.id().removeprefix('__main__.')}: {figures}", flush=True)


class OldWaiterNear(FairnessCase):
    """Busy new clients do not starve it. They leave no gaps, in which it could win by luck."""

    WAITS = 5
    MOST_OVERTAKES = {WRITE: 1500, READ: 6000, PERMIT: 3000, JOB: 150}  # three seconds' worth on an idle machine

    def waiters_uris(self):
        return self.uris

    def overtakes(self, waiter, command, name, clients, most):
        """Returns the number of the clients' grants during one wait."""
        await_grants(10, *clients)
        before = grants_of(*clients)
        send(waiter, command, name)
        wait_until(lambda: select.select([waiter.stdout], [], [], 0)[0] or grants_of(*clients) - before > most)
        count = grants_of(*clients) - before
        self.assertLessEqual(count, most, "the old waiter starves")
        self.assertGreater(int(answer(waiter)), 0)
        self.assertEqual(ask(waiter, "unlock"), "")
        return count

    def check(self, waits, *flags, behind, processes=1, threads=4):
        name = next(NAMES)
        waiter = self.old_client(uris=self.waiters_uris())
        self.take_turn(waiter)  # connects
        clients = [self.new_client("no_gaps", *flags) for _ in range(processes)]
        most = self.MOST_OVERTAKES[behind]
        with contextlib.ExitStack() as stack:
            for client in clients:
                stack.enter_context(busy(client, behind, name, threads))
            counts = [self.overtakes(waiter, waits, name, clients, most) for _ in range(self.WAITS)]
        self.show(f"overtaken by {counts} grants, of {most} allowed")

    def test_behind_one_thread(self):
        self.check(WRITE, behind=WRITE, threads=1)

    def test_behind_threads_that_pass_the_lock_on(self):
        self.check(WRITE, behind=WRITE)

    def test_behind_threads_that_ask_the_nodes(self):
        self.check(WRITE, "no_passing", behind=WRITE)

    def test_behind_three_processes(self):
        self.check(WRITE, behind=WRITE, processes=3, threads=1)

    def test_a_writer_behind_readers(self):
        self.check(WRITE, behind=READ, processes=2, threads=2)

    @needs_format_3
    def test_a_reader_behind_writers(self):
        self.check(READ, behind=WRITE)

    @needs_format_3
    def test_behind_three_threads_that_share_two_permits(self):
        self.check(PERMIT, behind=JOB, threads=3)

    @needs_format_3
    def test_behind_five_threads_that_share_two_permits(self):
        self.check(PERMIT, behind=PERMIT, threads=5)


class OldWaiterFar(OldWaiterNear):
    def waiters_uris(self):
        proxy = self.start(FAR_NODES, *(f"unix://{node}" for node in self.nodes))
        self.addCleanup(lambda: (print(file=proxy.stdin, flush=True), proxy.wait()))  # it removes its sockets
        return uris_of(uri.removeprefix("unix://") for uri in answer(proxy).split())


class NewWaiterWithOneThread(FairnessCase):
    """Beside a busy old client, it gets the share that an old waiter gets in its place."""

    THREADS, FLAGS = 1, ()
    TURNS = 3
    GRANTS = 200  # of both clients in a turn
    LEAST_RATIO = 0.6  # leaves room for chance

    def share(self, waiter, waits, rival, beside, threads):
        name = next(NAMES)
        with busy(rival, beside, name, threads), busy(waiter, waits, name, self.THREADS):
            await_grants(20, waiter, rival)
            before = grants_of(waiter), grants_of(rival)
            await_grants(self.GRANTS, waiter, rival)
            own, others = grants_of(waiter) - before[0], grants_of(rival) - before[1]
        return own / (own + others)

    def check(self, waits, *flags, beside, threads=4):
        rival = self.old_client(*flags)
        waiters = self.new_client(*self.FLAGS), self.old_client(*self.FLAGS)
        turns = []
        # More turns even out bad luck, but not a real disadvantage.
        for _ in range(3):
            turns += [[self.share(each, waits, rival, beside, threads) for each in waiters] for _ in range(self.TURNS)]
            new, old = map(statistics.mean, zip(*turns))
            if new > self.LEAST_RATIO * old:
                break
        self.show(f"the new waiter has {new:.1%} of the grants, the old one {old:.1%}, in {len(turns)} turns")
        self.assertGreater(new, self.LEAST_RATIO * old)

    def test_beside_one_thread(self):
        self.check(WRITE, beside=WRITE, threads=1)

    def test_beside_threads_that_pass_the_lock_on(self):
        self.check(WRITE, beside=WRITE)

    def test_beside_threads_that_ask_the_nodes(self):
        self.check(WRITE, "no_passing", beside=WRITE)

    @needs_format_3
    def test_a_reader_beside_writers(self):
        self.check(READ, beside=WRITE)

    @needs_format_3
    def test_beside_threads_that_share_two_permits(self):
        self.check(PERMIT, beside=PERMIT, threads=5)


class NewWaiterWithFourThreads(NewWaiterWithOneThread):
    THREADS, FLAGS = 4, ("no_passing",)


if __name__ == "__main__":
    main(*sys.argv[7:])
