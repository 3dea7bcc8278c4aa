# SPDX-License-Identifier: Apache-2.0
"""Measures how fast callers lock new names on one server, near and far."""

import contextlib
import time
from typing import NamedTuple

import servers
import speed
from results import Row
from workers import run, started, warm_up

DELAY_US = 250


class Load(NamedTuple):
    is_far: bool
    threads: int

    def figure(self) -> str:
        return f"{'far' if self.is_far else 'near'}_rate_{self.threads}"

    def title(self) -> str:
        if self.threads > 1:
            return f"{'away, ' * self.is_far}{self.threads} callers"
        return f"{DELAY_US / 1000:g} ms away, 1 caller" if self.is_far else "loopback, 1 caller"


LOADS = [Load(is_far, threads) for is_far in (False, True) for threads in (1, 8, 64)]


def measure(load: Load, row: Row, setting: speed.Setting) -> None:
    """Measures one repetition on a new server. Raises unless the server has set and deleted each lock."""
    if load.threads == 1 and row.way.shares_thread:
        return
    server = row.way.servers
    with server.running(setting.out), contextlib.ExitStack() as stack:
        uris = server.uris()
        if load.is_far:
            proxy, uris = stack.enter_context(speed.proxied(setting.build, uris))
            proxy.tell(str(DELAY_US))
            proxy.answer()
        workers = stack.enter_context(started(row.way.command, uris, callers=load.threads))
        row.version = workers[0].version
        warm_up(workers, "new", speed.warm_up_s(row, setting))
        writes_before, _ = servers.writes_and_locks(server.ports[0])
        began_ns = time.monotonic_ns()
        report, = run(workers, "new", setting.seconds)
        writes, held = servers.writes_and_locks(server.ports[0])
    if held or writes - writes_before < 2 * report.locks:
        raise RuntimeError(f"{report.locks} locks were counted, after {writes - writes_before} writes; {held} are held")
    row.add(load.figure(), speed.rate_of(report, began_ns))
