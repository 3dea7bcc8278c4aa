#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs a released client, built from the git history, beside the current one on the same nodes.

  fleet_test.py COMMIT SCRATCH NEW_CLIENT CLOCK_SHIM COMPILER...

The exit status is 77 if the checkout does not have the commit.
"""

import concurrent.futures
import os
import pathlib
import select
import shutil
import socket
import struct
import subprocess
import sys
import tempfile
import time
import unittest

HERE = pathlib.Path(__file__).resolve().parent
COMMIT, SCRATCH, NEW_CLIENT, CLOCK_SHIM, *COMPILER = sys.argv[1:]
OLD_CLIENT = f"{SCRATCH}/client"
PATIENCE = 30
NAME = "orders/1"

# 0.1 uses data format 1. These are the rights that each release documents, and those that docs/migration.md adds.
IS_FORMAT_1 = COMMIT.startswith("60732c6")
RIGHTS = ("on >secret ~orders/* ~{orders/* &redlock:* +set +get +del +exists +pttl +pexpire +time +eval +evalsha "
          "+script|load +zadd +zrem +publish +subscribe +info +client|id +client|setname +client|kill +select "
          + ("+zpopmin" if IS_FORMAT_1 else "+zrange +zrank"))
MIGRATION_RIGHTS = "+zrange +zrank"
QUEUE = "{orders/1}:queue" if IS_FORMAT_1 else "{orders/1}:redlock-queue"


def build_old_client():
    git = ["git", "-C", HERE.parents[1]]
    if not shutil.which("git") or subprocess.run([*git, "cat-file", "-e", COMMIT], check=False).returncode:
        print(f"skipped: git finds no commit {COMMIT} here; use a full clone, or run `git fetch --unshallow`")
        sys.exit(77)
    os.makedirs(SCRATCH, exist_ok=True)
    headers = subprocess.check_output([*git, "archive", COMMIT, "include"])
    subprocess.run(["tar", "-xC", SCRATCH], input=headers, check=True)
    subprocess.check_call([*COMPILER, "-std=c++20", f"-I{SCRATCH}/include", "-c", HERE / "client.cpp",
                           "-o", f"{OLD_CLIENT}.o"])
    subprocess.check_call([*COMPILER, f"{OLD_CLIENT}.o", "-lhiredis", "-pthread", "-o", OLD_CLIENT])


def wait_until(condition):
    deadline = time.monotonic() + PATIENCE
    while not condition():
        assert time.monotonic() < deadline, "the condition never became true"
        time.sleep(0.005)


def query(node, *words):
    """Returns the first line of the node's reply, or None if the node is not listening."""
    with socket.socket(socket.AF_UNIX) as connection:
        connection.settimeout(PATIENCE)
        if connection.connect_ex(node):
            return None
        connection.sendall((f"*{len(words)}\r\n" + "".join(f"${len(word)}\r\n{word}\r\n" for word in words)).encode())
        with connection.makefile() as reply:
            return reply.readline().strip()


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


class Fleet(unittest.TestCase):
    def setUp(self):
        self.folder = tempfile.mkdtemp(prefix="redlock.", dir="/tmp")  # a socket's path must be short
        self.addCleanup(shutil.rmtree, self.folder)

    def start(self, *command, **options):
        process = subprocess.Popen(command, cwd=self.folder, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True,
                                   **options)
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        return process

    def start_nodes(self, count):
        server = os.environ.get("REDIS_SERVER") or shutil.which("redis-server") or "valkey-server"
        self.nodes = [f"{self.folder}/{index}" for index in range(count)]
        self.uris = ",".join(f"unix://locks:secret@{node}" for node in self.nodes)
        for node in self.nodes:
            self.start(server, "--port", "0", "--unixsocket", node, "--save", "")
        wait_until(lambda: all(query(node, "PING") == "+PONG" for node in self.nodes))
        self.set_rights(RIGHTS)

    def set_rights(self, rights):
        for node in self.nodes:
            self.assertEqual(query(node, "ACL", "SETUSER", "locks", *rights.split()), "+OK")

    def old_client(self, *flags):
        """Its clock is an hour ahead, so only a shared counter keeps the fencing tokens in order."""
        pathlib.Path(self.folder, "clock-offset").write_bytes(struct.pack("q", 3600 * 10**6))
        return self.start(OLD_CLIENT, self.uris, *flags, env={**os.environ, "LD_PRELOAD": CLOCK_SHIM})

    def new_client(self, *flags):
        if IS_FORMAT_1:
            self.set_rights(MIGRATION_RIGHTS)
            flags += ("migrated",)
        return self.start(NEW_CLIENT, self.uris, *flags)

    def both_ways(self, node_count, *flags):
        self.start_nodes(node_count)
        old, new = self.old_client(*flags), self.new_client(*flags)
        return (old, new), (new, old)

    def take_turn(self, client):
        token = int(ask(client, "wait"))
        self.assertEqual(ask(client, "unlock"), "")
        return token

    def enqueue(self, waiter):
        send(waiter, "wait")
        wait_until(lambda: query(self.nodes[0], "ZCARD", QUEUE) == ":1")

    def test_each_excludes_the_other(self):
        for holder, other in self.both_ways(3):
            self.assertGreater(int(ask(holder, "wait")), 0)
            self.assertRegex(ask(other, "try"), "^contended")
            self.assertEqual(ask(other, "inspect"), "held")
            self.assertEqual(ask(holder, "extend"), "")
            self.assertEqual(ask(holder, "unlock"), "")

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
        def write(client, token):
            words = [bytes.fromhex(word).decode() for word in ask(client, "fenced", token).split()]
            return query(self.nodes[0], *words)

        for token, (first, late) in zip((10, 20), self.both_ways(1)):
            self.assertEqual(write(first, token), "+OK")
            self.assertEqual(write(late, token - 1), f"-FENCED {token}")

    def test_rolling_upgrade_and_rollback_keep_the_counter(self):
        self.start_nodes(3)
        old = self.old_client()
        tokens = [self.take_turn(old)]
        new = self.new_client()
        tokens += [self.take_turn(new), self.take_turn(old)]
        old.kill()
        self.set_rights("-zpopmin")
        tokens += [self.take_turn(new), self.take_turn(self.new_client())]
        self.assertEqual(tokens, sorted(set(tokens)))

    @unittest.skipUnless(IS_FORMAT_1, "this release needs no migration")
    def test_without_the_suffixes_tokens_fall_behind(self):
        self.start_nodes(3)
        self.assertGreater(self.take_turn(self.old_client()), self.take_turn(self.start(NEW_CLIENT, self.uris)))

    @unittest.skipUnless(IS_FORMAT_1, "this release needs no migration")
    def test_without_the_rights_nobody_is_woken(self):
        self.start_nodes(1)
        new = self.start(NEW_CLIENT, self.uris, "migrated")
        self.assertGreater(int(ask(new, "wait")), 0)
        self.enqueue(self.old_client("never_polls"))
        self.assertEqual(ask(new, "unlock"), "")
        self.assertEqual(query(self.nodes[0], "ZCARD", QUEUE), ":1")


if __name__ == "__main__":
    build_old_client()
    unittest.main(argv=sys.argv[:1])
