# SPDX-License-Identifier: Apache-2.0
"""Measures one repetition of a way's rates and latencies, on new servers."""

import contextlib
import math
import pathlib
import signal
import statistics
import time
from collections.abc import Iterator
from typing import NamedTuple

from results import Row, Sample
from workers import Program, Report, Worker, processor_ns, run, started, warm_up

PROCESSES = 8
CALLERS = (1, 64)
DELAY_US = 800
GRACE_S = 1


class Setting(NamedTuple):
    build: pathlib.Path
    out: pathlib.Path
    seconds: float


@contextlib.contextmanager
def proxied(build: pathlib.Path, uris: list[str]) -> Iterator[tuple[Program, list[str]]]:
    """Yields the proxy of delay.cpp, without a delay yet, and the URIs that lead through it."""
    scheme = uris[0].partition(":")[0]
    words = [str(build / "redlock_compare_delay"), "0", *("redis" + uri.removeprefix(scheme) for uri in uris)]
    with contextlib.closing(Program(words)) as proxy:
        yield proxy, [scheme + line.removeprefix("redis") for line in proxy.answer(len(uris))]


def sample_of(value: float | None, reports: list[Report]) -> Sample:
    return Sample(value, any(each.ended_ns is None for each in reports), any(each.failures for each in reports))


def rate_of(report: Report, began_ns: int) -> Sample:
    return sample_of(report.locks * 1e9 / (report.ended_ns - began_ns) if report.ended_ns else None, [report])


def latency_ms(report: Report) -> Sample:
    times = [cycle.got - cycle.asked + cycle.freed - cycle.given for cycle in report.cycles]
    return sample_of(statistics.median(times) / 1e6 if times else None, [report])


def contention(reports: list[Report], began_ns: int, seconds: float) -> tuple[Sample, Sample, Sample]:
    """Returns the locks and the changes of holder per second, and how often two processes held the lock at once."""
    holds = sorted((cycle.got, cycle.given, number) for number, report in enumerate(reports) for cycle in report.cycles)
    overlaps = sum(got < given for (_, given, _), (got, _, _) in zip(holds, holds[1:]))
    # Each process also finishes the wait that it is in at the end.
    holders = [number for got, _, number in holds if got < began_ns + seconds * 1e9]
    changes = sum(before != after for before, after in zip(holders, holders[1:]))
    return sample_of(len(holders) / seconds, reports), Sample(changes / seconds), Sample(overlaps)


def waiters_p99_ms(reports: list[Report]) -> Sample:
    """A process that retakes the lock has not waited, and would hide those that it keeps waiting."""
    grants = sorted((cycle.got, cycle.asked, number) for number, each in enumerate(reports) for cycle in each.cycles)
    waits = sorted(got - asked for (_, _, before), (got, asked, number) in zip(grants, grants[1:]) if number != before)
    return sample_of(waits[math.ceil(0.99 * len(waits)) - 1] / 1e6 if waits else None, reports)


def warm_up_s(row: Row, setting: Setting) -> float:
    """Node.js and Java compile while they run."""
    return setting.seconds * (1.25 if row.way.language == "Node.js" or row.way.name == "ZooKeeper" else 0.15)


def new_names(row: Row, setting: Setting) -> None:
    servers = row.way.servers
    for callers in CALLERS:
        with servers.running(setting.out), started(row.way.command, servers.uris(), callers=callers) as workers:
            row.version = workers[0].version
            warm_up(workers, "new", warm_up_s(row, setting))
            before = {each.pid: processor_ns(each.pid) for each in (workers[0].process, *servers.processes)}
            began_ns = time.monotonic_ns()
            report, = run(workers, "new", setting.seconds)
            client_ns, *nodes_ns = (processor_ns(pid) - used for pid, used in before.items())
        row.add(f"rate_{callers}", rate_of(report, began_ns))
        if report.locks:
            row.add(f"client_us_{callers}", Sample(client_ns / 1e3 / report.locks))
            row.add(f"node_us_{callers}", Sample(statistics.mean(nodes_ns) / 1e3 / report.locks))


def alone(row: Row, setting: Setting) -> None:
    uris = row.way.servers.uris()
    with started(row.way.command, uris) as workers:
        row.version = workers[0].version
        warm_up(workers, "alone", warm_up_s(row, setting))
        row.add("near_ms", latency_ms(run(workers, "alone", setting.seconds / 3)[0]))
    with proxied(setting.build, uris) as (proxy, far_uris), started(row.way.command, far_uris) as workers:
        warm_up(workers, "alone", warm_up_s(row, setting))
        proxy.tell(str(DELAY_US))
        proxy.answer()
        row.add("far_ms", latency_ms(run(workers, "alone", setting.seconds / 3)[0]))


def together(row: Row, setting: Setting) -> None:
    servers = row.way.servers
    fault_s = setting.seconds * (4 if servers.elects else 1.5)
    phases = [("all_up", setting.seconds, None), ("one_hung", fault_s, signal.SIGSTOP),
              ("one_killed", fault_s, signal.SIGKILL)]
    workers: list[Worker] = []
    late: list[Worker] = []
    with contextlib.ExitStack() as stack:
        for figure, seconds, fault in phases if servers.count > 1 else phases[:1]:
            # The workers stay, because they are warm, unless one is still stuck in the last phase.
            if workers and all(worker.report(GRACE_S).ended_ns for worker in late):
                warm_up(workers, "alone", setting.seconds / 10)
            else:
                stack.close()
                workers = stack.enter_context(started(row.way.command, servers.uris(), PROCESSES))
                warm_up(workers, "alone", 2 * warm_up_s(row, setting))
            leader = servers.leader()
            if fault:
                leader.send_signal(fault)
            began_ns = time.monotonic_ns()
            reports = run(workers, "contend", seconds, GRACE_S)
            leader.send_signal(signal.SIGCONT)
            late = [worker for worker, report in zip(workers, reports) if report.ended_ns is None]
            for name, sample in zip((figure, f"{figure}_changes", "overlaps"), contention(reports, began_ns, seconds)):
                row.add(name, sample)
            row.add(f"{figure}_p99_ms", waiters_p99_ms(reports))


def one_name(row: Row, setting: Setting) -> None:
    with row.way.servers.running(setting.out):
        alone(row, setting)
        together(row, setting)
