# SPDX-License-Identifier: Apache-2.0
"""Measures what happens to a lock if its holder is killed, or loses its connections; for compare.py."""

import contextlib
import os
import pathlib
import select
import statistics
import subprocess
import time
from collections.abc import Callable, Iterator

PATIENCE_S = 20
SETTLE_S = 0.3  # for the waiter to begin waiting, which not every client can report
DROP_WINDOW_S = 3  # shorter than every way's ttl or session timeout
KILLS_MAX = 21

Client = subprocess.Popen[str]


def first_line(process: Client, patience_s: float = PATIENCE_S) -> str:
    """Returns the process's next line, or nothing if it times out or exits."""
    assert process.stdout
    line = b""
    while not line.endswith(b"\n") and select.select([process.stdout], [], [], patience_s)[0]:
        byte = os.read(process.stdout.fileno(), 1)  # read no further, or select() would miss the rest
        if not byte:
            break
        line += byte
    return line.decode().strip()


def tell(process: Client, line: str) -> None:
    assert process.stdin
    process.stdin.write(line + "\n")
    process.stdin.flush()


@contextlib.contextmanager
def holder_and_waiter(command: list[str], folder: pathlib.Path | None, holders_uris: list[str],
                      waiters_uris: list[str]) -> Iterator[list[Client]]:
    """Yields a process that holds a lock, and one that waits for it."""
    resource = f"compare-{time.monotonic_ns()}"
    clients = [subprocess.Popen([*command, "hold", "0", resource, ",".join(uris)], cwd=folder, text=True,
                                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
               for uris in (holders_uris, waiters_uris)]
    try:
        if not all(first_line(client).startswith("ready") for client in clients):
            raise RuntimeError(f"a client did not start: {' '.join(command)}")
        tell(clients[0], "go")
        if not first_line(clients[0]):
            raise RuntimeError("the holder got no lock")
        tell(clients[1], "go")
        if first_line(clients[1], SETTLE_S):
            raise RuntimeError("the waiter got a lock that was held")
        yield clients
    finally:
        for client in clients:
            client.kill()
            client.communicate()


def after_kill_ms(command: list[str], folder: pathlib.Path | None, uris: list[str], seconds: float) -> float | None:
    """Returns the median time from kill -9 to the waiter's grant, or None if it waits in vain. Repeats for about
    three times `seconds`."""
    times: list[float] = []
    end = time.monotonic() + 3 * seconds
    while not times or (time.monotonic() < end and len(times) < KILLS_MAX):
        with holder_and_waiter(command, folder, uris, uris) as (holder, waiter):
            killed = time.monotonic_ns()
            holder.kill()
            granted = first_line(waiter)
        if not granted:
            return None
        times.append((int(granted) - killed) / 1e6)
    return statistics.median(times)


def has_two_holders(command: list[str], folder: pathlib.Path | None, proxied_uris: list[str], uris: list[str],
                    drop: Callable[[], None]) -> bool:
    """Returns true if the waiter gets the lock after a proxy has dropped the connections of a holder that works on."""
    with holder_and_waiter(command, folder, proxied_uris, uris) as (holder, waiter):
        drop()
        return bool(first_line(waiter, DROP_WINDOW_S)) and holder.poll() is None
