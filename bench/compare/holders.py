# SPDX-License-Identifier: Apache-2.0
"""Measures what happens to a lock if its holder is killed, or loses its connections."""

import contextlib
import threading
import time
from collections.abc import Iterator, Sequence

from results import Row, Sample
from speed import Setting, proxied
from workers import Worker, new_name, started, warm_up

SETTLE_S = 0.3  # for the waiter to begin waiting, which not every client can report
DROP_WINDOW_S = 3  # shorter than the ttl
QUICK_KILLS = 9

starting = threading.Lock()  # two sets of servers must not pick the same free port


@contextlib.contextmanager
def holder_and_waiter(command: Sequence[str], holders_uris: list[str],
                      waiters_uris: list[str]) -> Iterator[tuple[Worker, Worker]]:
    """Yields a process that holds a lock, and one that waits for it."""
    resource = new_name()
    with started(command, holders_uris) as (holder,), started(command, waiters_uris) as (waiter,):
        warm_up([holder, waiter], "alone", 0.02)
        holder.order("hold", 0, resource)
        if not holder.report().locks:
            raise RuntimeError("the holder got no lock")
        waiter.order("hold", 0, resource)
        if waiter.report(SETTLE_S).locks:
            raise RuntimeError("the waiter got a lock that was held")
        yield holder, waiter


def after_kill_ms(command: Sequence[str], uris: list[str]) -> Sample:
    """Returns the time from kill -9 to the waiter's grant."""
    with holder_and_waiter(command, uris, uris) as (holder, waiter):
        killed = time.monotonic_ns()
        holder.process.kill()
        granted = waiter.report().ended_ns
    if granted is None:
        return Sample(None, timed_out=True)
    if granted < killed:
        raise RuntimeError("the waiter got a lock that was held")
    return Sample((granted - killed) / 1e6)


def measure(row: Row, setting: Setting) -> None:
    way = row.way
    with contextlib.ExitStack() as stack:
        with starting:
            stack.enter_context(way.servers.running(setting.out))
            uris = way.servers.uris()
            proxy, proxied_uris = stack.enter_context(proxied(setting.build, uris))
        for _ in range(QUICK_KILLS if way.frees_at_once else 1):
            row.add("after_kill_ms", after_kill_ms(way.command, uris))
        with holder_and_waiter(way.command, proxied_uris, uris) as (holder, waiter):
            row.version = holder.version
            proxy.tell("drop")
            proxy.answer()
            row.add("ends_at_drop", Sample(waiter.report(DROP_WINDOW_S).locks))
            if holder.process.poll() is not None:
                raise holder.failure("ended when its connections were dropped")
