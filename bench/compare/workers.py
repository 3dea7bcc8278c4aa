# SPDX-License-Identifier: Apache-2.0
"""Starts the clients that are measured, and gives them orders; worker.hpp has the protocol."""

import contextlib
import ctypes
import dataclasses
import os
import subprocess
import tempfile
import time
import uuid
from collections.abc import Callable, Iterator, Sequence
from typing import NamedTuple

PATIENCE_S = 20


def eventually(condition: Callable[[], object], patience_s: float = PATIENCE_S) -> bool:
    end = time.monotonic() + patience_s
    while not condition():
        if time.monotonic() >= end:
            return False
        time.sleep(0.01)
    return True


def processor_ns(pid: int) -> int:
    """Returns the user and system time of all of a process's threads."""
    clock = ctypes.c_int()
    if error := ctypes.CDLL(None).clock_getcpuclockid(pid, ctypes.byref(clock)):
        raise OSError(error, os.strerror(error))
    return time.clock_gettime_ns(clock.value)


def new_name() -> str:
    return uuid.uuid4().hex[:8]


class Program:
    """A process that talks in lines. It writes to memory, so it neither waits for this process nor wakes it."""

    def __init__(self, words: Sequence[str]) -> None:
        self.words = words
        self.output = os.memfd_create("output")
        self.read_bytes = 0
        self.errors = tempfile.TemporaryFile()
        self.process = subprocess.Popen(words, bufsize=0, stdin=subprocess.PIPE, stdout=self.output, stderr=self.errors)

    def tell(self, line: str) -> None:
        assert self.process.stdin
        self.process.stdin.write(f"{line}\n".encode())

    def lines_until(self, is_enough: Callable[[list[str]], bool], patience_s: float = PATIENCE_S) -> list[str]:
        """Returns the new lines once they are enough or the time is over. Raises if the process ends before."""
        lines: list[str] = []

        def read() -> bool:
            has_ended = self.process.poll() is not None
            text = os.pread(self.output, os.fstat(self.output).st_size - self.read_bytes, self.read_bytes)
            text = text[:text.rfind(b"\n") + 1]
            self.read_bytes += len(text)
            lines.extend(text.decode().splitlines())
            if has_ended and not is_enough(lines):
                raise self.failure(f"ended with status {self.process.returncode}")
            return is_enough(lines)

        eventually(read, patience_s)
        return lines

    def answer(self, count: int = 1) -> list[str]:
        lines = self.lines_until(lambda lines: len(lines) >= count)
        if len(lines) < count:
            raise self.failure("does not answer")
        return lines

    def failure(self, what: str) -> RuntimeError:
        said = os.pread(self.errors.fileno(), 2000, 0).decode(errors="replace")
        return RuntimeError(f"{' '.join(self.words)} {what}\n{said}".rstrip())

    def close(self) -> None:
        self.process.kill()
        self.process.communicate()
        self.errors.close()
        os.close(self.output)


class Cycle(NamedTuple):
    asked: int
    got: int
    given: int
    freed: int


@dataclasses.dataclass
class Report:
    """What a worker did on one order. If it timed out, only its cycles are known."""

    cycles: list[Cycle]
    locks: int = 0
    failures: int = 0
    ended_ns: int | None = None


class Worker(Program):
    version = ""

    def order(self, mode: str, seconds: float, resource: str) -> None:
        self.tell(f"{mode} {round(seconds * 1000)} {resource}")

    def report(self, patience_s: float = PATIENCE_S) -> Report:
        report = Report([])
        for line in self.lines_until(lambda lines: bool(lines) and lines[-1].startswith("done "), patience_s):
            kind, *numbers = line.split()
            if kind == "lock":
                report.cycles.append(Cycle(*map(int, numbers)))
            else:
                report.locks, report.failures, report.ended_ns = map(int, numbers)
        return report


@contextlib.contextmanager
def started(command: Sequence[str], uris: list[str], count: int = 1, callers: int = 1) -> Iterator[list[Worker]]:
    with contextlib.ExitStack() as stack:
        words = [*command, str(callers), ",".join(uris)]
        workers = [stack.enter_context(contextlib.closing(Worker(words))) for _ in range(count)]
        for worker in workers:
            worker.version = worker.answer()[0].removeprefix("ready ")
        yield workers


def run(workers: list[Worker], mode: str, seconds: float, grace_s: float = PATIENCE_S) -> list[Report]:
    """Only contending workers share a name. A worker times out if its last call outlasts the order by `grace_s`."""
    shared = new_name()
    for worker in workers:
        worker.order(mode, seconds, shared if mode == "contend" else new_name())
        time.sleep(0.005)  # a common start would provoke a split vote
    time.sleep(seconds)
    end = time.monotonic() + grace_s
    return [worker.report(end - time.monotonic()) for worker in workers]


def warm_up(workers: list[Worker], mode: str, seconds: float) -> None:
    for worker, report in zip(workers, run(workers, mode, seconds)):
        if report.ended_ns is None:
            raise worker.failure("timed out while it warmed up")
