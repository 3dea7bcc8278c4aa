#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs examples/transfer on a real Redis and a real PostgreSQL, and checks each answer and the balances.

  check_transfer.py PROGRAM [CASE...]

The cases run at the same time, each on its own accounts, because several wait for a lock to expire. A proxy tells
them when the program sends a certain request, so that they can pause it there or break its connection.

Exits with 77 if PostgreSQL is not installed. $REDIS_SERVER sets the server binary, and $POSTGRES_BIN the folder of
initdb, postgres, psql and pg_receivewal.
"""

import concurrent.futures
import contextlib
import itertools
import os
import pathlib
import pwd
import queue
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
import traceback

PATIENCE = 45  # seconds
OLD_MARK = pathlib.Path(__file__).resolve().parents[1] / "support/old_mark.sh"
SOCKET = ".s.PGSQL.5432"
# The handler runs two transactions.
READ, WRITE = 1, 2
numbers = itertools.count(1)


def expect(found, wanted):
    if found != wanted:
        raise AssertionError(f"expected {wanted!r}, but found {found!r}")


def wait_until(what, condition):
    end = time.monotonic() + PATIENCE
    while not condition():
        if time.monotonic() > end:
            raise AssertionError(f"waited in vain until {what}")
        time.sleep(0.05)  # poll interval


def in_background(function, *arguments):
    threading.Thread(target=function, args=arguments, daemon=True).start()


def start(stack, words, **how):
    process = stack.enter_context(subprocess.Popen([str(word) for word in words], **how))
    stack.callback(process.kill)
    return process


# --- the servers ---------------------------------------------------------------------------------------------

def find_postgres():
    if os.environ.get("POSTGRES_BIN"):
        return pathlib.Path(os.environ["POSTGRES_BIN"])
    found = shutil.which("initdb") or max(pathlib.Path("/usr/lib/postgresql").glob("*/bin/initdb"), default=None)
    return found and pathlib.Path(found).resolve().parent


class Servers:
    """One Redis and one PostgreSQL, on Unix sockets in the directory.

    PostgreSQL names a synchronous replica, but only the sessions of a Replica's instance wait for it.
    """

    def __init__(self, stack, directory, postgres):
        self.directory, self.psql, self.receiver = directory, postgres / "psql", postgres / "pg_receivewal"
        self.replica_in_use = threading.Lock()
        self.node, self.home = directory / "node.sock", directory / "postgres"
        quiet = {"stdin": subprocess.DEVNULL, "stdout": subprocess.DEVNULL, "cwd": directory}
        redis = os.environ.get("REDIS_SERVER") or shutil.which("redis-server") or shutil.which("valkey-server")
        with_us = ["setpriv", "--pdeathsig=QUIT"]
        start(stack, [*with_us, redis, "--port", "0", "--unixsocket", self.node, "--save", ""], **quiet)
        self.home.mkdir()
        if os.geteuid() == 0:  # PostgreSQL refuses to run as root
            user = pwd.getpwnam("nobody")
            directory.chmod(0o711)
            os.chown(self.home, user.pw_uid, user.pw_gid)
            with_us += [f"--reuid={user.pw_uid}", f"--regid={user.pw_gid}", "--clear-groups"]
        subprocess.run([*with_us, postgres / "initdb", "--pgdata", self.home, "--auth=trust", "--username=tester",
                        "--no-sync", "--locale=C", "--encoding=UTF8"], check=True, **quiet)
        server = start(stack, [*with_us, postgres / "postgres", "-D", self.home, "-k", self.home, "-p", "5432", "-F",
                               "-N", "200", "-c", "listen_addresses=", "-c", "log_min_messages=panic",
                               "-c", "synchronous_standby_names=replica", "-c", "synchronous_commit=local"], **quiet)
        stack.callback(server.wait)
        stack.callback(server.send_signal, signal.SIGQUIT)  # it then ends its children too
        state = self.home / "postmaster.pid"
        wait_until("the servers are up", lambda: self.node.exists() and state.exists() and "ready" in state.read_text())
        subprocess.run([OLD_MARK, "-s", self.node], check=True)

    def sql(self, statement):
        """Returns the words of the result."""
        return subprocess.check_output([self.psql, "-XAtq", "-F", " ", "-c", statement, conninfo(self.home)],
                                       text=True, env=environment(), timeout=PATIENCE).split()

    def redis(self, command):
        with socket.socket(socket.AF_UNIX) as node:
            node.connect(str(self.node))
            node.sendall(command.encode() + b"\r\n")
            return node.recv(64).decode().strip()


def conninfo(folder):
    return f"host={folder} port=5432 user=tester dbname=postgres"


def environment(**more):
    return {name: value for name, value in os.environ.items() if not name.startswith(("REDLOCK_", "PG"))} | more


class Proxy:
    """Forwards connections. `relay(request, client, server)` sends each request on, and a case may replace it."""

    def __init__(self, stack, path, target):
        self.relay = lambda request, client, server: server.sendall(request)
        listener = stack.enter_context(socket.socket(socket.AF_UNIX))
        listener.bind(str(path))
        listener.listen()
        in_background(self.accept, listener, target)

    def accept(self, listener, target):
        with contextlib.suppress(OSError):
            while True:
                in_background(self.serve, listener.accept()[0], target)

    def serve(self, client, target):
        with client, socket.socket(socket.AF_UNIX) as server:
            server.connect(str(target))
            in_background(self.pump, server, client, client.sendall)
            self.pump(client, server, lambda request: self.relay(request, client, server))

    @staticmethod
    def pump(source, sink, send):
        with contextlib.suppress(OSError):
            while data := source.recv(65536):
                send(data)
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)

    def at(self, text, nth, relay):
        """Gives the nth request from now that contains the text to `relay`."""
        usual, seen = self.relay, itertools.count(1)
        self.relay = lambda request, *ends: (relay if text in request and next(seen) == nth else usual)(request, *ends)


# --- the program ---------------------------------------------------------------------------------------------

class Instance:
    """A process of the example, which reaches both servers through proxies."""

    def __init__(self, stack, program, servers, **variables):
        folder = servers.directory / str(next(numbers))
        folder.mkdir()
        self.database = Proxy(stack, folder / SOCKET, servers.home / SOCKET)
        self.node = Proxy(stack, folder / "node.sock", servers.node)
        self.process = start(stack, [program, conninfo(folder)], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                             text=True, env=environment(**{"REDLOCK_NODES": f"unix://{folder}/node.sock", **variables}))
        self.answers, self.resumed = queue.Queue(), threading.Event()
        in_background(self.listen)
        expect(self.ask("ready?"), "400 bad request")

    def listen(self):
        with contextlib.suppress(ValueError):  # the pipe was closed
            for line in self.process.stdout:
                self.answers.put(line.strip().split(" ", 1))

    def send(self, request):
        print(request, file=self.process.stdin, flush=True)

    def answer(self):
        return self.answers.get(timeout=PATIENCE)[1]

    def ask(self, request):
        self.send(request)
        return self.answer()

    def is_paused(self):
        return pathlib.Path(f"/proc/{self.process.pid}/stat").read_text().rpartition(") ")[2].startswith("T")

    def pause_before(self, text, nth, request):
        """Sends the request, and stops the process at that statement. The database sees it only after resume()."""
        def stop(statement, _, server):
            self.process.send_signal(signal.SIGSTOP)
            self.resumed.wait()
            server.sendall(statement)
        self.database.at(text, nth, stop)
        self.send(request)
        wait_until("the holder is paused", self.is_paused)

    def resume(self):
        """Returns the answer to the request in which the process was paused."""
        self.process.send_signal(signal.SIGCONT)
        self.resumed.set()
        return self.answer()


class Bank:
    """What a case works with: the accounts a and b, which begin with 100 and 0."""

    def __init__(self, stack, program, servers):
        self.stack, self.program, self.servers = stack, program, servers
        self.start = lambda **variables: Instance(stack, program, servers, **variables)
        self.instance = self.start()
        self.a, self.b = next(numbers), next(numbers)
        servers.sql(f"INSERT INTO accounts VALUES ({self.a}, 100), ({self.b}, 0)")

    def request(self, name, cents):
        return f"{name}-{self.a} {self.a} {self.b} {cents}"

    def pay(self, name, cents):
        return self.instance.ask(self.request(name, cents))

    def set_balance(self, account, cents):
        self.servers.sql(f"UPDATE accounts SET balance = {cents} WHERE id = {account}")

    def state(self):
        """Returns both balances, and what a has paid b according to the table of transfers."""
        return tuple(map(int, self.servers.sql(
            f"SELECT a.balance, b.balance, (SELECT coalesce(sum(CASE payer WHEN a.id THEN cents ELSE -cents END), 0) "
            f"FROM transfers WHERE payer IN (a.id, b.id)) FROM accounts a, accounts b "
            f"WHERE a.id = {self.a} AND b.id = {self.b}")))

    def locked(self):
        return int(self.servers.redis(f"EXISTS account/{self.a} account/{self.b}")[1:])

    def outlast_the_lock(self):
        wait_until("both accounts are locked", lambda: self.locked() == 2)
        wait_until("the lock has expired", lambda: self.locked() == 0)


class Replica:
    """The synchronous replica, which is away at first, and an instance that waits for it. Cases take turns at it."""

    WAITING = "FROM pg_stat_activity WHERE wait_event = 'SyncRep'"

    def __init__(self, bank):
        self.stack, self.servers, self.process = bank.stack, bank.servers, None
        self.stack.enter_context(self.servers.replica_in_use)
        self.stack.callback(self.leave)
        # A server may be set to hide warnings.
        self.instance = bank.start(PGOPTIONS="-c synchronous_commit=on -c client_min_messages=error")

    def states(self):
        return self.servers.sql("SELECT sync_state FROM pg_stat_replication")

    def join(self):
        folder = tempfile.mkdtemp(dir=self.servers.directory)
        self.process = start(self.stack, [self.servers.receiver, "--synchronous", "--no-loop", "-D", folder, "-d",
                                          conninfo(self.servers.home) + " application_name=replica"], env=environment())
        wait_until("the replica has joined", lambda: self.states() == ["sync"])

    def leave(self):
        if self.process:
            self.process.kill()
        wait_until("the replica has left", lambda: not self.states())

    def is_awaited(self):
        """Returns True once the instance waits for the replica, or False once it has answered."""
        answers = self.instance.answers
        wait_until("it waits or answers", lambda: not answers.empty() or self.servers.sql(f"SELECT pid {self.WAITING}"))
        return answers.empty()

    def cancel(self):
        """Cancels the instance's wait for the replica, if it comes to one, and returns the answer."""
        if self.is_awaited():
            self.servers.sql(f"SELECT pg_cancel_backend(pid) {self.WAITING}")
        return self.instance.answer()

    def ask_and_cancel(self, request):
        self.instance.send(request)
        return self.cancel()


# --- the cases -----------------------------------------------------------------------------------------------

CASES = {}


def case(function):
    CASES[function.__name__] = function
    return function


@case
def a_paused_holder_cannot_undo_a_rivals_transfer(bank):
    bank.instance.pause_before(b"BEGIN", WRITE, bank.request("slow", 10))
    bank.outlast_the_lock()
    expect(bank.start().ask(bank.request("rival", 20)), "200 paid")
    expect((bank.instance.resume(), bank.state()), ("409 late token", (80, 20, 20)))
    expect((bank.pay("slow", 10), bank.state()), ("200 paid", (70, 30, 30)))


@case
def a_paused_holder_cannot_write_once_a_rival_has_read(bank):
    """If the tokens were recorded only at the write, both would pay, and the first payment would be lost."""
    bank.instance.pause_before(b"BEGIN", WRITE, bank.request("slow", 10))
    bank.outlast_the_lock()
    rival = bank.start()
    rival.pause_before(b"BEGIN", WRITE, bank.request("rival", 20))
    expect((bank.instance.resume(), rival.resume(), bank.state()), ("409 late token", "200 paid", (80, 20, 20)))


@case
def a_rival_on_the_payee_alone_makes_the_holder_late(bank):
    third = next(numbers)
    bank.servers.sql(f"INSERT INTO accounts VALUES ({third}, 5)")
    bank.instance.pause_before(b"BEGIN", WRITE, bank.request("slow", 10))
    bank.outlast_the_lock()
    expect(bank.start().ask(f"rival-{third} {third} {bank.b} 5"), "200 paid")
    expect((bank.instance.resume(), bank.state()), ("409 late token", (100, 5, 0)))


@case
def a_request_that_is_repeated_during_a_pause_pays_once(bank):
    bank.instance.pause_before(b"BEGIN", READ, bank.request("rent", 10))
    bank.outlast_the_lock()
    expect(bank.start().ask(bank.request("rent", 10)), "200 paid")
    expect((bank.instance.resume(), bank.state()), ("409 late token", (90, 10, 10)))


@case
def an_expired_lock_begins_no_work(bank):
    bank.instance.pause_before(b"BEGIN", READ, bank.request("rent", 10))
    bank.outlast_the_lock()
    expect((bank.instance.resume(), bank.state()), ("503 lock expired", (100, 0, 0)))


@case
def a_holder_that_stalls_in_its_transaction_blocks_nobody(bank):
    bank.instance.pause_before(b"INSERT INTO transfers", 1, bank.request("slow", 10))
    bank.outlast_the_lock()
    expect(bank.start().ask(bank.request("rival", 20)), "200 paid")
    expect((bank.instance.resume(), bank.state()), ("500 database error", (80, 20, 20)))


@case
def a_lock_that_arrives_too_late_is_not_used(bank):
    def stop(request, _, server):
        bank.instance.process.send_signal(signal.SIGSTOP)
        wait_until("the caller is paused", bank.instance.is_paused)
        server.sendall(request)
    expect(bank.pay("first", 10), "200 paid")  # now the node has the script
    wait_until("the lock is released", lambda: bank.locked() == 0)
    bank.instance.node.at(f"account/{bank.a}".encode(), 1, stop)
    bank.instance.send(bank.request("second", 10))
    bank.outlast_the_lock()
    expect((bank.instance.resume(), bank.state()), ("503 too_slow", (90, 10, 10)))


@case
def a_busy_account(bank):
    expect(bank.servers.redis(f"SET account/{bank.b} another-holder"), "+OK")
    expect((bank.pay("rent", 10), bank.state()), ("409 account busy", (100, 0, 0)))


@case
def a_node_that_is_down_or_in_quarantine(bank):
    unmarked = {"REDLOCK_META_PREFIX": "new-", "REDLOCK_QUARANTINE": "1h"}
    for variables in ({"REDLOCK_NODES": f"unix://{bank.servers.directory}/none.sock"}, unmarked):
        expect(bank.start(**variables).ask(bank.request("rent", 10)), "503 unreachable")
    expect(bank.state(), (100, 0, 0))


@case
def requests_that_are_refused(bank):
    a, b, unknown = bank.a, bank.b, next(numbers)
    for request, answer in ((f"x {a} {b} 0", "400 bad amount"),
                            (f"x {a} {b} -5", "400 bad amount"),
                            (f"x {a} {b} 1.5", "400 bad request"),
                            (f"x {a} {b} {2**63}", "400 bad request"),
                            (f"x {a} 0{a} 5", "400 same account twice"),
                            (f"x\0y {a} {b} 5", "400 bad id"),
                            (f"{'x' * 65} {a} {b} 5", "400 bad id"),
                            (f"x {a} {unknown} 5", "404 unknown account"),
                            (f"x {unknown} {b} 5", "404 unknown account"),
                            (f"x {a} {b} 101", "402 too little money"),
                            (f"x {a} {b} {2**63 - 1}", "402 too little money")):
        expect((request, bank.instance.ask(request)), (request, answer))
    expect(bank.state(), (100, 0, 0))
    expect(bank.servers.sql(f"SELECT token FROM redlock_fence WHERE resource = 'account/{unknown}'"), [])
    bank.set_balance(a, 3_000_000)
    expect((bank.pay("large", 2_000_000), bank.state()), ("403 not approved", (3_000_000, 0, 0)))


@case
def an_id_pays_once(bank):
    name = "it's;--$1"
    expect(bank.pay(name, 100), "200 paid")
    expect(bank.pay(name, 100), "200 already paid")
    expect(bank.pay(name, 5), "422 id already used")
    expect(bank.state(), (0, 100, 100))


@case
def a_database_error_leaves_no_half_of_a_transfer(bank):
    bank.set_balance(bank.b, 10**18)  # the largest that the table allows
    expect((bank.pay("rent", 10), bank.state()), ("500 database error", (100, 10**18, 0)))
    bank.set_balance(bank.b, 0)
    expect((bank.pay("rent", 10), bank.state()), ("200 paid", (90, 10, 10)))


@case
def a_missing_database_is_named(bank):
    ended = subprocess.run([bank.program, conninfo(bank.servers.home) + "_typo"], input="", capture_output=True,
                           text=True, env=environment(REDLOCK_NODES=f"unix://{bank.servers.node}"), check=False)
    expect((ended.returncode, "postgres_typo" in ended.stderr), (1, True))


@case
def a_token_of_0_is_refused(bank):
    def zero(statement, _, server):
        server.sendall(re.sub(rb"\d{16}", b"0" * 16, statement))
    bank.instance.database.at(b"redlock_fence", 1, zero)
    expect((bank.pay("rent", 10), bank.state()), ("500 database error", (100, 0, 0)))


@case
def a_commit_in_doubt_is_safe_to_repeat(bank):
    def lose_request(_, client, server):
        client.shutdown(socket.SHUT_RDWR)

    def lose_reply(statement, client, server):
        client.shutdown(socket.SHUT_RDWR)
        server.sendall(statement)
    for name, fault, answer in (("first", lose_request, "200 paid"), ("second", lose_reply, "200 already paid")):
        bank.instance.database.at(b"COMMIT\0", WRITE, fault)
        expect(bank.pay(name, 10), "500 outcome unknown")
        expect(bank.pay(name, 10), answer)
    for _ in range(8):  # the threads take turns, so those that lost their connections get a request too
        expect(bank.pay("first", 10), "200 already paid")
    expect(bank.state(), (80, 20, 20))


@case
def no_answer_rests_on_what_the_replica_lacks(bank):
    replica = Replica(bank)
    expect(bank.pay("rent", 100), "200 paid")  # this instance does not wait, so only the primary has the payment
    answers = {bank.request("rent", 100): "200 already paid",
               bank.request("rent", 5): "422 id already used",
               bank.request("more", 5): "402 too little money",
               f"lost-{bank.a} {bank.a} {next(numbers)} 5": "404 unknown account"}
    expect([replica.ask_and_cancel(request) for request in answers], ["500 outcome unknown"] * len(answers))
    replica.join()
    expect({request: replica.instance.ask(request) for request in answers}, answers)


@case
def a_cancelled_wait_for_the_replica_is_in_doubt(bank):
    def lose_replica(statement, _, server):
        replica.leave()
        has_left.set()
        server.sendall(statement)
    replica, has_left = Replica(bank), threading.Event()
    replica.join()
    replica.instance.database.at(b"BEGIN", WRITE, lose_replica)
    replica.instance.send(bank.request("rent", 10))
    wait_until("the handler begins to write", has_left.is_set)
    expect((replica.cancel(), bank.state()), ("500 outcome unknown", (90, 10, 10)))
    replica.instance.send(bank.request("rent", 10))
    expect(replica.is_awaited(), True)
    replica.join()
    expect((replica.instance.answer(), bank.state()), ("200 already paid", (90, 10, 10)))


@case
def threads_and_processes_pay_in_both_directions(bank):
    """Both processes get every request, so each must be paid by exactly one of them."""
    bank.set_balance(bank.b, 100)
    requests = {f"n{n}-{bank.a}": f"{bank.a} {bank.b} 3" if n % 2 else f"{bank.b} {bank.a} 1" for n in range(40)}
    instances, answers = (bank.instance, bank.start()), {name: [] for name in requests}
    for (name, rest), instance in itertools.product(requests.items(), instances):
        instance.send(f"{name} {rest}")
    for instance in instances * len(requests):
        name, answer = instance.answers.get(timeout=PATIENCE)
        while answer == "409 account busy":  # on a slow machine
            instance.send(f"{name} {requests[name]}")
            name, answer = instance.answers.get(timeout=PATIENCE)
        answers[name].append(answer)
    expect({tuple(sorted(both)) for both in answers.values()}, {("200 already paid", "200 paid")})
    expect(bank.state(), (60, 140, 40))
    bank.instance.process.stdin.close()
    expect(bank.instance.process.wait(PATIENCE), 0)


def passes(name, program, servers):
    try:
        with contextlib.ExitStack() as stack:
            CASES[name](Bank(stack, program, servers))
    except Exception:
        print(f"FAILED: {name}\n{traceback.format_exc()}", flush=True)
        return False
    print(f"ok: {name}", flush=True)
    return True


def main(program, *names):
    postgres = find_postgres()
    if not postgres:
        print("skipped: PostgreSQL is not installed")
        return 77
    with contextlib.ExitStack() as stack:
        directory = stack.enter_context(tempfile.TemporaryDirectory(prefix="redlock.", dir="/tmp"))
        servers = Servers(stack, pathlib.Path(directory), postgres)
        with concurrent.futures.ThreadPoolExecutor(len(CASES)) as pool:
            results = list(pool.map(lambda name: passes(name, program, servers), names or CASES))
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
