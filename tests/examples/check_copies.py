#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs the programs that people copy, without input and on one stock Redis, and watches their pieces of work.

  check_copies.py CASE OBSERVED EXAMPLES    runs a function of CASES. EXAMPLES is the folder of the built examples
  check_copies.py --write FILE              writes the source of OBSERVED

OBSERVED is production.cpp, with observed_work.hpp in place of its line of work. Set $REDIS_SERVER to use another
server binary.
"""

import collections
import contextlib
import itertools
import os
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import time

ROOT = pathlib.Path(__file__).resolve().parents[2]
PATIENCE = 60  # all times are in seconds
TTL = 10  # of production.cpp
QUARANTINE = 30  # the default
NAME = "orders/42"

Piece = collections.namedtuple("Piece", "begin end token left copy")


def write_source(path):
    text = (ROOT / "examples/production.cpp").read_text(encoding="utf-8")
    text, count = re.subn(r"\S.*// your work.*", "observed::work(lock);", text)
    expect(count == 1, "examples/production.cpp needs one line that ends with '// your work'")
    pathlib.Path(path).write_text('#include "observed_work.hpp"\n' + text, encoding="utf-8")


def expect(condition, failure):
    if not condition:
        sys.exit(f"FAILED: {failure}")


def wait_for(condition, failure):
    """Returns the first true result of the function."""
    end = time.monotonic() + PATIENCE
    while not (result := condition()):
        expect(time.monotonic() < end, failure)
        time.sleep(0.02)  # poll interval
    return result


def state_of(pid):
    return pathlib.Path(f"/proc/{pid}/stat").read_text(encoding="utf-8").rpartition(")")[2].split()[0]


class Process(subprocess.Popen):
    """Has no input, and a directory of its own. Its output goes into a file there."""

    all = []

    def __init__(self, name, words, **variables):
        self.name, self.directory = name, pathlib.Path(name).resolve()
        self.directory.mkdir(exist_ok=True)
        inherited = {key: value for key, value in os.environ.items() if not key.startswith("REDLOCK_")}
        with open(self.directory / "out", "ab") as out, open(self.directory / "log", "ab") as log:
            super().__init__(words, cwd=self.directory, env={**inherited, **variables},
                             stdin=subprocess.DEVNULL, stdout=out, stderr=log)
        self.all.append(self)

    def text(self, file="out"):
        return (self.directory / file).read_text(encoding="utf-8", errors="replace")

    def expect_alive(self):
        expect(self.poll() is None, f"{self.name} has exited with {self.returncode}")


class Server(Process):
    """A Redis with the stock settings. Only its address differs. Unless it is new, it has an old mark."""

    def __init__(self, name, is_new=False):
        self.path = str(pathlib.Path(name, "socket").resolve())
        self.uri = f"unix://{self.path}"
        program = os.environ.get("REDIS_SERVER") or shutil.which("redis-server") or shutil.which("valkey-server")
        super().__init__(name, [program, "--port", "0", "--unixsocket", self.path])
        wait_for(self.answers, "the server does not start")
        if not is_new:
            subprocess.run([ROOT / "tests/support/old_mark.sh", "-s", self.path], check=True)

    def query(self, command):
        with socket.socket(socket.AF_UNIX) as connection:
            connection.connect(self.path)
            connection.sendall(command.encode() + b"\r\n")
            return connection.makefile(encoding="utf-8").readline().strip()

    def answers(self):
        with contextlib.suppress(OSError):
            return self.query("PING") == "+PONG"

    def wait_for_standby(self):
        wait_for(lambda: self.query(f"ZCARD {{{NAME}}}:redlock-queue") == ":1", "no copy stands by")


class Copy(Process):
    """A copy of production.cpp."""

    def pieces(self):
        """Returns its pieces of work. The end of an unfinished one is the present."""
        found = re.findall(r"^begins (\S+) (\S+) (\S+)\n(?:ends (\S+)\n)?", self.text(), re.MULTILINE)
        return [Piece(float(begin), float(end or time.monotonic()), int(token), float(left), self)
                for begin, token, left, end in found]

    def ask_to(self, action):
        (self.directory / action).touch()

    def shut_down(self):
        self.terminate()
        expect(self.wait(PATIENCE) == 0, f"{self.name} exits with {self.returncode} on SIGTERM")


class Fleet:
    """The copies of production.cpp on one server."""

    def __init__(self, program):
        self.program = program
        self.server = Server("server")
        self.copies, self.running = [], []

    def add(self):
        copy = Copy(f"copy{len(self.copies) + 1}", [self.program], REDLOCK_NODES=self.server.uri)
        self.copies.append(copy)
        self.running.append(copy)

    def remove(self, copy):
        self.running.remove(copy)
        copy.shut_down()

    def crash_server(self):
        """Returns when the old server was gone."""
        self.server.kill()
        self.server.wait()
        crashed = time.monotonic()
        self.server = Server("server", is_new=True)
        return crashed

    def other_than(self, copy):
        return next(other for other in self.running if other is not copy)

    def pieces(self):
        return sorted(piece for copy in self.copies for piece in copy.pieces())

    def next_holder(self, token):
        """Waits for the first piece with a larger fencing token than this one. No copy may exit meanwhile."""
        def first_piece():
            for copy in self.running:
                copy.expect_alive()
            return next((piece for piece in self.pieces() if piece.token > token), None)
        return wait_for(first_piece, "no copy takes the lock")

    def judge(self):
        pieces = self.pieces()
        for piece in pieces:
            # The program asks for 2 s. A busy machine may delay it between its test and our reading.
            expect(piece.left > 1, f"{piece.copy.name} began a piece with {piece.left} s of its lock left")
        for first, second in zip(pieces, pieces[1:]):
            expect(first.end <= second.begin, f"{first.copy.name} and {second.copy.name} worked at the same time")
            is_in_order = first.token < second.token or (first.token, first.copy) == (second.token, second.copy)
            expect(is_in_order, f"{second.copy.name} worked after its successor had begun")
        for copy in self.copies:
            tokens = {piece.token for piece in copy.pieces()}
            expect(copy.text().count("holds the lock\n") >= len(tokens), f"{copy.name} does not announce each lock")
        print(f"{len(pieces)} pieces of work under {len({piece.token for piece in pieces})} locks")


def deploy(fleet, held):
    """Replaces the standby, and then the holder."""
    fleet.remove(fleet.other_than(held.copy))
    wait_for(lambda: fleet.server.query(f"EXISTS {{{NAME}}}:redlock-queue") == ":0", "the standby stays in the queue")
    fleet.add()
    fleet.server.wait_for_standby()
    fleet.remove(held.copy)
    taken = fleet.next_holder(held.token)
    gap = taken.begin - held.copy.pieces()[-1].end
    expect(gap < 2, f"the hand-over took {gap:.1f} s")
    fleet.add()
    return taken


def pause_holder(fleet, held):
    """Pauses the holder until the standby works."""
    held.copy.ask_to("pause")
    taken = fleet.next_holder(held.token)
    expect(state_of(held.copy.pid) == "T" and taken.copy is not held.copy, "the lock has changed without a pause")
    held.copy.send_signal(signal.SIGCONT)
    return taken


def pause_server(fleet, held):
    """Pauses the server for longer than the lock lasts."""
    fleet.server.send_signal(signal.SIGSTOP)
    paused = time.monotonic()
    time.sleep(TTL + 1)  # the length of the fault
    last = fleet.pieces()[-1]
    expect(last.begin > paused + 1, "the holder gives up its work long before its lock ends")
    expect(last.end < paused + TTL, "the holder works after its lock has ended")
    fleet.server.send_signal(signal.SIGCONT)
    return fleet.next_holder(held.token)


def crash_server(fleet, held):
    """Kills the server, which is back at once without the lock. The holder works on beyond its old lease."""
    crashed = fleet.crash_server()
    wait_for(lambda: fleet.pieces()[-1].begin > crashed + TTL, "the holder gives up its work")
    expect(fleet.pieces()[-1].token == held.token, "the holder has lost its lock")
    return held


def crash_server_and_holder(fleet, held):
    """Nobody puts the lock back, so only the quarantine keeps the standby out."""
    held.copy.ask_to("pause")
    wait_for(lambda: state_of(held.copy.pid) == "T", "the holder does not pause")
    crashed = fleet.crash_server()
    taken = fleet.next_holder(held.token)
    expect(taken.begin > crashed + QUARANTINE, "a copy has taken the lock during the quarantine")
    held.copy.send_signal(signal.SIGCONT)
    return taken


def live_through(faults, program):
    fleet = Fleet(program)
    fleet.add()
    fleet.add()
    held = fleet.next_holder(token=0)
    for fault in faults:
        fleet.server.wait_for_standby()
        print(fault.__name__, flush=True)
        held = fault(fleet, held)
    fleet.server.wait_for_standby()
    fleet.remove(fleet.other_than(held.copy))
    fleet.remove(held.copy)
    fleet.judge()


def faults(observed, _examples):
    """Two copies live through each fault, and never work at the same time."""
    live_through([deploy, pause_holder, pause_server, crash_server], observed)


def long_quarantine(observed, _examples):
    """The standby does not give up during the default quarantine, and takes over after it."""
    live_through([crash_server_and_holder], observed)


def children(observed, _examples):
    """The holder's children inherit nothing that keeps SIGTERM from ending them."""
    copy = Copy("copy", [observed], REDLOCK_NODES=Server("server").uri)
    copy.ask_to("start_child")
    child = int(wait_for(lambda: re.search(r"^child (\d+)\n", copy.text(), re.MULTILINE), "there is no child")[1])
    began = time.monotonic()
    os.kill(child, signal.SIGTERM)
    wait_for(lambda: state_of(child) == "Z", "the child does not end")  # the program never reaps it
    expect(time.monotonic() - began < PATIENCE / 2, "the child has ignored SIGTERM, and has run to its end")
    pieces = len(copy.pieces())
    wait_for(lambda: len(copy.pieces()) > pieces + 1, "the child's signal has stopped the holder")
    copy.shut_down()


def late_work(_observed, examples):
    """The service and cron begin no work after a pause that has outlasted their lock.

    A stop token fires late only in about half of the tries, so there are ten of each.
    """
    Run = collections.namedtuple("Run", "server process name piece end")
    runs = []
    for number in range(10):
        server = Server(f"server{number}")
        service = Process(f"service{number}", [f"{examples}/service"],
                          REDLOCK_NODES=server.uri, ORDERS_STORE=server.uri)
        cron = Process(f"cron{number}", [f"{examples}/cron", server.uri, "cron"])
        runs += [Run(server, service, NAME, "settled batch", "steps down"),
                 Run(server, cron, "example/report", "runs the job", "has lost the lock")]

    def pieces_of(run):
        return run.process.text().count(run.piece)

    # Pause each just after a piece, once it sleeps.
    counts = {run: pieces_of(run) for run in runs}

    def pause_some():
        for run, count in list(counts.items()):
            run.process.expect_alive()
            if pieces_of(run) > count and state_of(run.process.pid) == "S":
                run.process.send_signal(signal.SIGSTOP)
                del counts[run]
        return not counts
    wait_for(pause_some, "a program does no work")

    for run in runs:
        wait_for(lambda: run.server.query(f"SET {run.name} successor NX") == "+OK", "a lock does not expire")
        count = pieces_of(run)
        run.process.send_signal(signal.SIGCONT)
        wait_for(lambda: run.end in run.process.text(), f"{run.process.name} does not notice the loss")
        expect(pieces_of(run) == count, f"{run.process.name} began a piece of work without its lock")


CASES = {case.__name__: case for case in (faults, long_quarantine, children, late_work)}


def main():
    if sys.argv[1] == "--write":
        return write_source(sys.argv[2])
    paths = [os.path.abspath(path) for path in sys.argv[2:]]
    with tempfile.TemporaryDirectory(prefix="redlock.", dir="/tmp") as directory:
        os.chdir(directory)
        try:
            CASES[sys.argv[1]](*paths)
        except BaseException:
            for process, file in itertools.product(Process.all, ("out", "log")):
                if not isinstance(process, Server):
                    print(f"--- {process.name}/{file}\n{process.text(file)[-1500:]}", file=sys.stderr)
            raise
        finally:
            for process in Process.all:
                process.kill()
                process.wait()


if __name__ == "__main__":
    main()
