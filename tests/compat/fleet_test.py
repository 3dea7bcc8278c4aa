#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs a client of the last release, built from the git history, beside the current one on the same nodes.

  fleet_test.py COMMIT SCRATCH NEW_CLIENT CLOCK_SHIM

old_client.py builds the released client in SCRATCH. The exit status is 77 if the checkout does not have the commit.
"""

import concurrent.futures
import os
import re
import select
import shutil
import signal
import socket
import struct
import subprocess
import sys
import tempfile
import time
import unittest

import old_client

COMMIT, SCRATCH, NEW_CLIENT, CLOCK_SHIM = sys.argv[1:5]
OLD_CLIENT = f"{SCRATCH}/client"
SERVER = os.environ.get("REDIS_SERVER") or shutil.which("redis-server") or "valkey-server"
OLD_MARK = old_client.HERE.parent / "support/old_mark.sh"
PATIENCE = 30
NAME = "orders/1"

# These are the rights that the last release documents.
RIGHTS = ("on >secret ~orders/* ~{orders/* &redlock:* +set +get +del +exists +pttl +pexpire +time +eval +evalsha "
          "+script|load +zadd +zrem +publish +subscribe +info +client|id +client|setname +client|kill +select "
          "+zrange +zrank ~redlock-lists ~redlock-since")
CLUSTER_RIGHTS = ("on >secret ~{locks}* ~{locks-* &redlock:* +set +get +del +exists +pttl +pexpire +time +eval "
                  "+evalsha +script|load +zadd +zrank +zrange +zrem +publish +subscribe +info +client|id "
                  "+client|setname +client|kill +cluster|nodes +cluster|slots")
MARK = "redlock-since"
QUEUE = "{orders/1}:redlock-queue"
COUNTER = QUEUE.replace("queue", "fence")


def set_clock(folder, hours_ahead):
    """Moves the clock of the processes that run in the folder with the shim. Truncating the file would crash them."""
    with open(os.open(f"{folder}/clock-offset", os.O_WRONLY | os.O_CREAT, 0o600), "wb") as offset:
        offset.write(struct.pack("q", hours_ahead * 3600 * 10**6))


def wait_until(condition):
    deadline = time.monotonic() + PATIENCE
    while not condition():
        assert time.monotonic() < deadline, "the condition never became true"
        time.sleep(0.005)


def query(node, *words):
    """Returns the first line of the node's reply or of its string, or None if the node is not listening."""
    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(PATIENCE)
        if connection.connect_ex(node):
            return None
        connection.sendall((f"*{len(words)}\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in words)).encode())
        with connection.makefile() as reply:
            line = reply.readline().strip()
            return reply.readline().strip() if line.startswith("$") and line != "$-1" else line


def uris_of(nodes):
    return ",".join(f"unix://locks:secret@{node}" for node in nodes)


def send(client, command, argument=NAME):
    print(command, argument, file=client.stdin, flush=True)


def answer(client):
    assert select.select([client.stdout], [], [], PATIENCE)[0], f"{client.args} does not answer"
    line = client.stdout.readline()
    assert line, f"{client.args} exited"
    return line.strip()


def ask(client, command, argument=NAME):
    send(client, command, argument)
    return answer(client)


class FleetCase(unittest.TestCase):
    """Starts the nodes and the clients."""

    def setUp(self):
        self.folder = tempfile.mkdtemp(prefix="redlock.", dir="/tmp")  # a socket's path must be short
        self.addCleanup(shutil.rmtree, self.folder)

    def start(self, *command, clock=None):
        """`clock` is a folder for set_clock(). Without it, the process has the machine's clock."""
        process = subprocess.Popen(command, cwd=clock or self.folder, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                   text=True, env={**os.environ, "LD_PRELOAD": CLOCK_SHIM} if clock else None)
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        return process

    def start_nodes(self, count, clock=None, is_new=False):
        self.nodes = [f"{self.folder}/{index}" for index in range(count)]
        self.uris = uris_of(self.nodes)
        for node in self.nodes:
            self.start(SERVER, "--port", "0", "--unixsocket", node, "--save", "", clock=clock)
        wait_until(lambda: all(query(node, "PING") == "+PONG" for node in self.nodes))
        for node in self.nodes:
            self.assertEqual(query(node, "ACL", "SETUSER", "locks", *RIGHTS.split()), "+OK")
            if not is_new:
                subprocess.run([OLD_MARK, "-s", node], check=True)

    def start_client(self, program, flags, uris, hours_ahead):
        clock = tempfile.mkdtemp(dir=self.folder) if hours_ahead else None
        if clock:
            set_clock(clock, hours_ahead)
        return self.start(program, uris or self.uris, *flags, clock=clock)

    def old_client(self, *flags, uris=None, hours_ahead=1):
        """Its clock is wrong, so only a shared counter keeps the fencing tokens in order."""
        return self.start_client(OLD_CLIENT, flags, uris, hours_ahead)

    def new_client(self, *flags, uris=None, hours_ahead=0):
        return self.start_client(NEW_CLIENT, flags, uris, hours_ahead)

    def both_orders(self):
        """Returns the functions that start a client of each release, in both orders."""
        return (self.old_client, self.new_client), (self.new_client, self.old_client)

    def both_ways(self, node_count, *flags):
        self.start_nodes(node_count)
        old, new = self.old_client(*flags), self.new_client(*flags)
        return (old, new), (new, old)

    def take_turn(self, client):
        token = int(ask(client, "wait"))
        self.assertEqual(ask(client, "unlock"), "")
        return token

    def check_turns(self, first, second, name=NAME):
        """Each keeps the other out, and their tokens are in order."""
        tokens = []
        for holder, other in (first, second), (second, first), (first, second):
            tokens.append(int(ask(holder, "wait", name)))
            wait_until(lambda: set(ask(other, "nodes").split()) == {"up"})
            self.assertRegex(ask(other, "try", name), "^contended")
            self.assertEqual(ask(holder, "extend"), "")
            self.assertEqual(ask(holder, "unlock"), "")
        self.assertEqual(tokens, sorted(set(tokens)))

    def enqueue(self, waiter, command="wait", place=1):
        send(waiter, command)
        wait_until(lambda: query(self.nodes[0], "ZCARD", QUEUE) == f":{place}")

    def force_raise(self, holder):
        """Makes the client raise its ceiling, and returns that. All nodes have it with a leading zero."""
        wait_until(lambda: all(query(node, "EXISTS", NAME) == ":1" for node in self.nodes))
        first, last = self.nodes[0], self.nodes[-1]
        query(last, "SET", COUNTER, str(int(query(last, "GET", COUNTER)) + 1000))
        query(last, "DEL", NAME)
        self.assertEqual(ask(holder, "extend"), "")
        # The holder may read the last node's no only in its next call. Another extension would remove the zero.
        wait_until(lambda: ask(holder, "inspect") == "held" and query(last, "EXISTS", NAME) == ":1")
        text = query(first, "GET", COUNTER)
        self.assertRegex(text, "^0[1-9]")
        query(last, "SET", COUNTER, text)  # the restore's plain number could hide that a client misreads the others
        return int(text)

    def fenced(self, client, command, token):
        """Sends the first node the fenced write or read that the client builds."""
        return query(self.nodes[0], *(bytes.fromhex(word).decode() for word in ask(client, command, token).split()))


class Fleet(FleetCase):
    def test_each_excludes_the_other(self):
        for holder, other in self.both_ways(3):
            self.assertGreater(int(ask(holder, "wait")), 0)
            self.assertRegex(ask(other, "try"), "^contended")
            self.assertEqual(ask(other, "inspect"), "held")
            self.assertEqual(ask(holder, "extend"), "")
            self.assertEqual(ask(holder, "unlock"), "")

    def test_a_holder_gets_its_key_back_after_an_old_rival_and_hands_over_to_it(self):
        self.start_nodes(3)
        holder, rival = self.new_client(), self.old_client()
        token = int(ask(holder, "wait"))
        wait_until(lambda: all(query(node, "EXISTS", NAME) == ":1" for node in self.nodes))
        for node, other in zip(self.nodes, self.nodes[1:] + self.nodes[:1]):
            before = int(query(node, "GET", COUNTER))
            query(node, "DEL", NAME)
            # A process whose attempts keep getting in the way only probes, so each needs a new one.
            wait_until(lambda: ask(self.old_client(), "try").startswith("contended")
                       and int(query(node, "GET", COUNTER)) > before)
            wait_until(lambda: ask(holder, "extend") == "" and query(node, "GET", NAME) == query(other, "GET", NAME))
        self.assertGreater(int(ask(rival, "adopt", ask(holder, "detach"))), token)
        self.assertEqual(ask(rival, "extend"), "")
        self.assertEqual(ask(rival, "unlock"), "")

    def test_contenders_all_finish_with_tokens_in_order(self):
        tokens = []

        def work(client):
            for _ in range(30):
                tokens.append(int(ask(client, "wait")))
                self.assertEqual(ask(client, "unlock"), "")

        self.start_nodes(3)
        with concurrent.futures.ThreadPoolExecutor(4) as pool:
            list(pool.map(work, [self.old_client(), self.new_client(), self.old_client(), self.new_client()]))
        self.assertEqual(tokens, sorted(set(tokens)))

    def test_each_wakes_the_other(self):
        # One node cannot split its vote, which a waiter could only repair by polling.
        for holder, waiter in self.both_ways(1, "never_polls"):
            token = int(ask(holder, "wait"))
            self.enqueue(waiter)
            self.assertEqual(ask(holder, "unlock"), "")
            self.assertEqual(query(self.nodes[0], "ZCARD", QUEUE), ":0")
            self.assertGreater(int(answer(waiter)), token)
            self.assertEqual(ask(waiter, "unlock"), "")

    def test_each_adopts_from_the_other(self):
        for giver, taker in self.both_ways(3):
            token = int(ask(giver, "wait"))
            self.assertGreaterEqual(int(ask(taker, "adopt", ask(giver, "detach"))), token)
            self.assertEqual(ask(taker, "unlock"), "")

    def test_each_respects_the_fence_of_the_other(self):
        for token, (first, late) in zip((10, 20), self.both_ways(1)):
            self.assertEqual(self.fenced(first, "fenced", token), "+OK")
            self.assertEqual(self.fenced(late, "fenced", token - 1), f"-FENCED {token}")

    def test_rolling_upgrade_and_rollback_keep_the_counter(self):
        self.start_nodes(3)
        old = self.old_client()
        tokens = [self.take_turn(old)]
        new = self.new_client()
        tokens += [self.take_turn(new), self.take_turn(old)]
        old.kill()
        tokens += [self.take_turn(new), self.take_turn(self.new_client())]
        self.assertEqual(tokens, sorted(set(tokens)))


class NewLeadingZero(FleetCase):
    """The other client finds the counters as a raise leaves them. If its clock is behind, it has to count on from
    them. Otherwise it takes the fast paths."""

    raising_client, other_client = FleetCase.new_client, FleetCase.old_client

    def setUp(self):
        super().setUp()
        self.start_nodes(3)
        self.holder = self.raising_client(hours_ahead=0)
        int(ask(self.holder, "wait"))
        self.ceiling = self.force_raise(self.holder)
        wait_until(lambda: time.time() * 10**6 > self.ceiling)

    def release(self, client):
        self.assertEqual(ask(client, "unlock"), "")
        wait_until(lambda: all(query(node, "EXISTS", NAME) == ":0" for node in self.nodes))

    def take_over(self, command, hours_ahead):
        self.release(self.holder)
        other = self.other_client(hours_ahead=hours_ahead)
        token = int(ask(other, command))
        wait_until(lambda: all(query(node, "GET", COUNTER) == str(token) for node in self.nodes))
        self.assertEqual(ask(other, "extend"), "")
        return other, token

    def test_it_inspects_the_counter(self):
        self.assertEqual(ask(self.other_client(), "counter"), str(self.ceiling))

    def test_a_writer_counts_on(self):
        self.assertEqual(self.take_over("wait", -1)[1], self.ceiling + 1)

    def test_a_writer_proposes_more(self):
        self.assertGreater(self.take_over("wait", 0)[1], self.ceiling)

    def test_an_adopter_counts_on(self):
        other = self.other_client(hours_ahead=-1)
        self.assertEqual(int(ask(other, "adopt", ask(self.holder, "detach"))), self.ceiling + 1)
        self.assertEqual(ask(other, "extend"), "")

    def test_an_extension_compares_the_number(self):
        other, token = self.take_over("wait", -1)
        for counter, result in (token, "^$"), (token + 1, "^lost"):
            for node in self.nodes:
                query(node, "SET", COUNTER, f"0{counter}")
            self.assertRegex(ask(other, "extend"), result)

    def test_a_reader_counts_on(self):
        self.assertEqual(self.take_over("read", -1)[1], self.ceiling + 1)

    def test_readers_share_the_floor(self):
        other, token = self.take_over("read", 0)
        self.assertRegex(query(self.nodes[0], "GET", NAME), f"^redlock:readers {self.ceiling} ")
        self.assertEqual(ask(other, "readers"), "1")
        self.assertEqual(int(ask(self.holder, "read")), token)
        self.assertEqual(ask(other, "unlock"), "")
        self.release(self.holder)


class OldLeadingZero(NewLeadingZero):
    raising_client, other_client = FleetCase.old_client, FleetCase.new_client


class WaitersNumbers(FleetCase):
    """A waiter's number says how long a head start it needs. The client whose release notifies it leaves it that."""

    def check(self, starts_holder, starts_waiter, command="wait"):
        self.start_nodes(1)
        query(self.nodes[0], "SET", f"{NAME}/0", "somebody")  # leaves one permit
        node, holder, waiter = self.nodes[0], starts_holder(hours_ahead=0), starts_waiter("never_polls", hours_ahead=0)
        token = int(ask(holder, command))
        self.enqueue(waiter, command)
        waiter.send_signal(signal.SIGSTOP)
        member = query(node, "EVAL", "return redis.call('ZRANGE', KEYS[1], 0, 0)[1]", "1", QUEUE)
        channel, number = member.split()
        head_start_ms, serial = divmod(int(number), 10**12)
        self.assertIn(head_start_ms, range(5, 1001))
        # Its own head start is too short to tell from a busy machine.
        self.assertEqual(query(node, "ZREM", QUEUE, member), ":1")
        query(node, "ZADD", QUEUE, str(time.time_ns() // 1000), f"{channel} {300 * 10**12 + serial}")
        query(node, "PEXPIRE", QUEUE, "60000")
        began = time.monotonic()
        self.assertEqual(ask(holder, "unlock"), "")
        self.assertGreater(int(ask(holder, command)), token)
        self.assertGreater(time.monotonic() - began, 0.29)
        return serial

    def test_a_new_holder_yields_a_permit_to_an_old_waiter(self):
        self.assertEqual(self.check(self.new_client, self.old_client, "permit") // 10**8, 5002)

    def test_an_old_holder_yields_a_permit_to_a_new_waiter(self):
        self.assertEqual(self.check(self.old_client, self.new_client, "permit") // 10**8, 5002)

    def test_a_new_holder_yields_to_an_old_waiter(self):
        self.check(self.new_client, self.old_client)

    def test_an_old_holder_yields_to_a_new_waiter(self):
        self.check(self.old_client, self.new_client)


class PoolSizes(FleetCase):
    """The release of a permit skips the waiters whose pool is too small for it. They keep their places."""

    def check(self, starts_holder, starts_waiter):
        self.start_nodes(1)
        node = self.nodes[0]
        for permit in range(2):
            query(node, "SET", f"{NAME}/{permit}", "somebody")
        holder = starts_holder(hours_ahead=0)
        narrow, wide = (starts_waiter("never_polls", hours_ahead=0) for _ in range(2))
        token = int(ask(holder, "one_of_3"))
        self.enqueue(narrow, "permit")
        first = ("EVAL", "return redis.call('ZRANGE', KEYS[1], 0, 0)[1]", "1", QUEUE)
        member = query(node, *first)
        self.enqueue(wide, "one_of_3", place=2)
        narrow.send_signal(signal.SIGSTOP)  # or it would pass a wrong notice on
        self.assertEqual(ask(holder, "unlock"), "")
        self.assertEqual(query(node, *first), member)
        self.assertGreater(int(answer(wide)), token)
        self.assertEqual(ask(wide, "resource"), f"{NAME}/2")

    def test_a_new_holder_reads_the_sizes_of_old_waiters(self):
        self.check(self.new_client, self.old_client)

    def test_an_old_holder_reads_the_sizes_of_new_waiters(self):
        self.check(self.old_client, self.new_client)


class MarksAndLists(FleetCase):
    """The nodes have a clock of their own, because both keys matter only on servers that have run for a while."""

    def setUp(self):
        super().setUp()
        self.clock = tempfile.mkdtemp(dir=self.folder)

    def wait_for_key(self, key, nodes):
        wait_until(lambda: all(query(node, "EXISTS", key) == ":1" for node in nodes))

    def connected(self, client):
        wait_until(lambda: ask(client, "nodes") == "up up up")
        return client

    def marks(self):
        return [query(node, "GET", MARK) for node in self.nodes]

    def test_an_old_client_with_a_quarantine_works_beside_a_new_one(self):
        self.start_nodes(3, self.clock)
        set_clock(self.clock, 24)
        marks = self.marks()
        self.check_turns(self.old_client("quarantine=3600"), self.new_client())
        self.assertEqual(self.marks(), marks)

    def test_a_new_client_replaces_the_mark_of_an_old_one_and_old_ones_leave_that_alone(self):
        self.start_nodes(3, self.clock, is_new=True)
        old = self.old_client("quarantine=1")
        int(ask(old, "wait"))
        self.wait_for_key(MARK, self.nodes)
        for mark in self.marks():
            self.assertRegex(mark, r"^since \d+ in \w+$")

        new = self.new_client("quarantine=1")
        self.assertRegex(ask(new, "try"), "^contended")
        wait_until(lambda: all(re.fullmatch(r"[1-9]\d* [0-9a-f]{40} 0 -", mark) for mark in self.marks()))
        marks = self.marks()
        self.assertEqual(ask(old, "extend"), "")
        self.assertEqual(ask(old, "unlock"), "")
        for client in old, self.old_client("quarantine=1"), self.old_client():
            self.check_turns(client, new)
        self.assertEqual(self.marks(), marks)

    def test_a_new_holder_keeps_an_old_rival_out_after_a_flush(self):
        """It needs no right that the last release did not."""
        self.start_nodes(3)
        holder = self.new_client()
        token = int(ask(holder, "wait"))
        self.wait_for_key(NAME, self.nodes)
        for node in self.nodes:
            self.assertEqual(query(node, "FLUSHALL"), "+OK")
        self.assertEqual(ask(holder, "extend"), "")
        self.assertEqual([query(node, "ACL", "LOG") for node in self.nodes], ["*0"] * 3)
        rival = self.old_client()
        self.assertRegex(ask(rival, "try"), "^contended")
        self.assertEqual(ask(holder, "unlock"), "")
        self.assertGreater(self.take_turn(rival), token)

    def lists_show_the_stranger(self, writer, reader):
        self.start_nodes(4, self.clock)
        set_clock(self.clock, 24)
        ours = self.nodes[:3]
        first = self.connected(writer("named", uris=uris_of(ours)))
        self.take_turn(first)
        self.wait_for_key("redlock-lists", ours)
        # Only the hashes of the run ids show that these are the same nodes.
        respelled = [node.replace(self.folder, f"{self.folder}/.") for node in ours]
        self.assertEqual(ask(self.connected(reader(uris=uris_of(respelled))), "other_lists"), "")
        stranger = self.connected(reader(uris=uris_of(self.nodes[1:])))
        self.assertRegex(ask(stranger, "other_lists"), "^error: .*@app1")
        # The stranger adds its own list, and keeps the other.
        self.take_turn(stranger)
        wait_until(lambda: ask(first, "other_lists").startswith("error: "))
        self.assertRegex(ask(stranger, "other_lists"), "^error: .*@app1")

    def test_a_new_client_reads_and_keeps_the_list_of_an_old_one(self):
        self.lists_show_the_stranger(self.old_client, self.new_client)

    def test_an_old_client_reads_and_keeps_the_list_of_a_new_one(self):
        self.lists_show_the_stranger(self.new_client, self.old_client)


class Cluster(FleetCase):
    """Each release keeps a mark of its own there."""

    def test_old_clients_work_beside_a_new_one(self):
        node = f"{self.folder}/member"
        with socket.create_server(("127.0.0.1", 0)) as first, socket.create_server(("127.0.0.1", 0)) as second:
            port, bus = (str(probe.getsockname()[1]) for probe in (first, second))
        with open(shutil.which(SERVER), "rb") as program:  # Redis 8.12 needs this option, and others refuse it
            option = ["--cluster-bus-port-protected-mode", "no"] * (b"cluster-bus-port-protected" in program.read())
        self.start(SERVER, "--bind", "127.0.0.1", "--port", port, "--unixsocket", node, "--save", "", *option,
                   "--cluster-enabled", "yes", "--cluster-port", bus, "--cluster-announce-ip", "127.0.0.1")
        wait_until(lambda: query(node, "CLUSTER", "ADDSLOTSRANGE", "0", "16383") == "+OK")
        self.assertEqual(query(node, "ACL", "SETUSER", "locks", *CLUSTER_RIGHTS.split()), "+OK")
        wait_until(lambda: query(node, "CLUSTER", "INFO") == "cluster_state:ok")
        subprocess.run([OLD_MARK, "--key", "{locks}:redlock-epoch", "-s", node], check=True)
        mark = query(node, "GET", "{locks}:redlock-epoch")

        self.uris = f"redis+cluster://locks:secret@127.0.0.1:{port}/locks"
        new = self.new_client()
        for flag in "quarantine=0", "quarantine=1":
            self.check_turns(new, self.old_client(flag), "{locks}orders")
        self.assertEqual(query(node, "GET", "{locks}:redlock-epoch"), mark)
        self.assertRegex(query(node, "GET", "{locks}:redlock-since"), "^since ")


def main():
    old_client.skip_without(COMMIT)
    unittest.main(argv=sys.argv[:1])


if __name__ == "__main__":
    main()
