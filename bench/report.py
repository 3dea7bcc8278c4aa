#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Prints medians and ratios from the benchmark's JSON as tables, and draws them as a picture.

Each of the library's figures is compared with one from the same run; absolute times depend on the machine.
The exit status is 1 if a benchmark failed, a value is impossible, a target was missed or a figure has no data.
With --partial, whole benchmarks may be absent.
"""

import argparse
import json
import re
import statistics
import sys
from xml.sax.saxutils import escape

from impossible import impossible_values

PATHS = {
    "unix": "loopback, unix sockets",
    "tcp": "loopback, TCP",
    "delayed": "0.8 ms each way",
}
NODE_COUNTS = (1, 3, 5, 9)
MODES = ("plain", "fenced")
THREADS = (1, 2, 8, 64)
THREAD_MODES = (("unix", "plain"), ("unix", "fenced"), ("tcp", "plain"))
COROUTINES = (1, 100, 1000, 10000)
MANNERS = ("notified", "broadcast", "polls_50_to_250", "polls_100", "polls_by_default")
# Asio may not be installed, and processes that poll may never hand the lock over.
OPTIONAL_COUNTERS = re.compile(r".*asio_per_s.*|polls_\w+_us/round_trip_us")


class Results:
    """Medians over the repetitions, by benchmark name and counter."""

    def __init__(self, report):
        self.context = report["context"]
        self.runs = {}
        self.failures = {}
        self.gaps = set()  # (name, counter) of the figures that median() was asked for and lacks
        for run in report["benchmarks"]:
            if run.get("run_type") != "iteration":
                continue
            name = re.sub(r"/(real_time|iterations:.*)$", "", run["run_name"])
            if run.get("error_occurred"):
                self.failures[name] = run.get("error_message", "failed")
            else:
                self.runs.setdefault(name, []).append(run)

    def median(self, name, counter):
        """The median of one counter, or of a counter divided by another ("a/b") within each repetition."""
        values = [self.value(run, counter) for run in self.runs.get(name, [])]
        if (not values or None in values) and not OPTIONAL_COUNTERS.fullmatch(counter):
            self.gaps.add((name, counter))
        values = [value for value in values if value is not None]
        return statistics.median(values) if values else None

    @staticmethod
    def value(run, counter):
        above, _, below = counter.partition("/")
        if below:
            return ratio(run.get(above), run.get(below))
        return run.get(above)

    def repetitions(self):
        counts = [len(runs) for runs in self.runs.values()] or [0]
        return f"{min(counts)} to {max(counts)}" if min(counts) < max(counts) else str(counts[0])


def ratio(value, base):
    return value / base if value is not None and base else None


def show(value, form):
    return format(value, form) if value is not None else "-"


def table(title, head, rows):
    """Prints rows that hold at least one figure, columns aligned."""
    rows = [row for row in rows if any(cell != "-" for cell in row[1:])]
    if not rows:
        return
    widths = [max(len(row[i]) for row in [head, *rows]) for i in range(len(head))]
    print(f"\n{title}")
    for row in [head, *rows]:
        cells = [cell.ljust(width) if i == 0 else cell.rjust(width) for i, (cell, width) in enumerate(zip(row, widths))]
        print("  " + "  ".join(cells).rstrip())


def print_header(results):
    context = results.context
    load = "/".join(f"{value:.1f}" for value in context.get("load_avg", []))
    print(f"{context.get('date', 'unknown date')} | {context.get('command', 'unknown command')}")
    print(
        f"{context['num_cpus']} × {context.get('cpu', 'unknown CPU')} | redlock {context.get('redlock', '?')} | "
        f"{context.get('compiler', '?').strip()} | "
        f"hiredis {context.get('hiredis', '?')} | {context.get('server', '?')} | load {load} | "
        f"medians of {results.repetitions()} repetitions"
    )


def latency(results, path, mode, nodes, counter, hung=0):
    return results.median(f"lock_unlock/{path}/{mode}/N{nodes}/hung{hung}", counter)


def print_latency(results):
    rows = []
    for path, label in PATHS.items():
        for mode in MODES:
            for nodes in (5,) if path == "tcp" else NODE_COUNTS:
                raw, ours, times = (
                    latency(results, path, mode, nodes, c) for c in ("raw_p50_us", "redlock_p50_us", "ratio")
                )
                cells = [show(raw, ".1f"), show(ours, ".1f"), show(times, ".2f")]
                rows.append([f"{label}, {mode}, N={nodes}", *cells])
    table("Latency of lock + unlock, one thread (median, µs)", ["", "raw bound", "redlock", "ratio"], rows)


def slowdown(results, path, mode, hung, who):
    """The latency with hung nodes, divided by that with none."""
    counter = f"{who}_p50_us"
    return ratio(latency(results, path, mode, 5, counter, hung), latency(results, path, mode, 5, counter))


def print_tls(results):
    rows = []
    for path in ("tcp", "delayed"):
        for mode in MODES:
            counters = (("plain_p50_us", ".1f"), ("tls_p50_us", ".1f"), ("ratio", ".2f"))
            cells = [show(results.median(f"tls/{path}/{mode}/N5", counter), form) for counter, form in counters]
            rows.append([f"{PATHS[path]}, {mode}, N=5", *cells])
    table("Lock + unlock over TLS, one thread (median, µs)", ["", "plain TCP", "TLS", "ratio"], rows)


def print_observer(results):
    columns = (("unobserved_p50_us", ".1f"), ("observed_p50_us", ".1f"), ("ratio", ".2f"))
    rows = [
        [f"{PATHS['unix']}, {mode}", *(show(results.median(f"observer/unix/{mode}", counter), form) for counter, form in columns)]
        for mode in MODES
    ]
    table("Lock + unlock with an observer that does nothing, N=5 (median, µs)", ["", "without", "with", "ratio"], rows)


def print_async(results):
    columns = (
        ("raw_per_s", ".0f"),
        ("pipelined_per_s", ".0f"),
        ("redlock_per_s", ".0f"),
        ("redlock_per_s/pipelined_per_s", ".0%"),
        ("asio_per_s/redlock_per_s", ".2f"),
        ("redlock_allocations", ".1f"),
    )
    head = ["", "raw/s", "pipelined/s", "redlock/s", "of pipelined", "Asio ÷ ours", "allocations"]
    rows = []
    for path in ("unix", "delayed"):
        for mode in MODES:
            for count in COROUTINES:
                name = f"async/{path}/{mode}/C{count}"
                cells = [show(results.median(name, counter), form) for counter, form in columns]
                rows.append([f"{PATHS[path]}, {mode}, {count} coroutine{'s' if count > 1 else ''}", *cells])
    table("Lock + unlock cycles per second, N=5, coroutines on one thread, distinct resources", head, rows)


def print_native_release(results):
    columns = (("script_per_s", ".0f"), ("native_per_s", ".0f"), ("native_per_s/script_per_s", ".2f"))
    cells = [show(results.median("async/native_release", counter), form) for counter, form in columns]
    head = ["", "script/s", "DELEX or DELIFEQ, if any/s", "ratio"]
    table("Releases without notices, N=5, unix sockets, plain", head, [["100 coroutines", *cells]])


def print_pending(results):
    rows = []
    for counter, what in (("bytes_waiting", "for a lock that is held"), ("bytes_in_turn", "for its turn at the nodes")):
        rows.append([what, show(results.median("async/pending", counter), ".0f")])
    table("Memory of a pending asynchronous call, of 100,000 (bytes)", ["it waits", "bytes"], rows)


def print_hung(results):
    rows = []
    for path in ("unix", "delayed"):
        for mode in MODES:
            for hung in (1, 2):
                ours, times = (latency(results, path, mode, 5, c, hung) for c in ("redlock_p50_us", "ratio"))
                slower = slowdown(results, path, mode, hung, "redlock")
                raw_slower = slowdown(results, path, mode, hung, "raw")
                cells = [show(ours, ".1f"), show(slower, ".2f"), show(raw_slower, ".2f"), show(times, ".2f")]
                rows.append([f"{PATHS[path]}, {mode}, {hung} of 5 hung", *cells])
    head = ["", "redlock µs", "÷ healthy", "raw ÷ healthy", "× raw"]
    table("With hung nodes (SIGSTOP), one thread", head, rows)


def of_threads(results, threads, counter, path="unix", mode="plain"):
    return results.median(f"threads/{path}/{mode}/T{threads}", counter)


def print_threads(results):
    columns = (
        ("own_connections_per_s", ".0f"),
        ("redlock_each_per_s", ".0f"),
        ("redlock_per_s", ".0f"),
        ("redlock_per_s/own_connections_per_s", ".2f"),
        ("own_connections_processor_us/redlock_processor_us", ".2f"),
        ("redlock_per_s/pipelined_per_s", ".0%"),
        ("redlock_per_s/pipelined_in_two_per_s", ".0%"),
        ("redlock_p50_us", ".0f"),
        ("redlock_p99_us/redlock_p50_us", ".2f"),
        ("hung_per_s/redlock_per_s", ".2f"),
        ("hung_resident_growth_kib", ".0f"),
    )
    head = ["", "own conns/s", "one each/s", "redlock/s", "× own", "CPU: own ÷ ours", "of pipelined", "of it in two"]
    head += ["p50 µs", "p99÷p50", "1 hung", "+KiB"]
    rows = []
    for path, mode in THREAD_MODES:
        for threads in THREADS:
            cells = [show(of_threads(results, threads, counter, path, mode), form) for counter, form in columns]
            rows.append([f"{PATHS[path]}, {mode}, {threads} thread{'s' if threads > 1 else ''}", *cells])
    title = "Lock + unlock cycles per second, N=5, distinct resources, one Redlock for all (CPU: without the nodes')"
    table(title, head, rows)


def print_leases(results):
    def of(name, counter, form, factor=1):
        value = results.median(f"leases/{name}", counter)
        return show(value * factor if value is not None else None, form)

    head = ["", "% of a core", "commands/s", "renewals/s", "latest, ms", "bytes each"]
    columns = (
        ("processor_percent", ".1f"),
        ("commands_per_s", ".0f"),
        ("renewals_per_s", ".0f"),
        ("longest_delay_ms", ".1f"),
        ("bytes_per_lease", ".0f"),
    )
    label = f"{of('renewing', 'leases', '.0f')} leases, ttl {of('renewing', 'ttl_s', '.0f')} s"
    rows = [[label, *(of("renewing", counter, form) for counter, form in columns)]]
    table("Leases being renewed, N=5, unix sockets, fenced, one Redlock", head, rows)

    head = ["", "one by one", "in a batch", "ratio", "CPU one by one", "CPU in a batch", "ratio"]
    columns = (
        ("one_by_one_us", ".1f"),
        ("batch_us", ".1f"),
        ("ratio", ".1f"),
        ("one_by_one_processor_us", ".1f"),
        ("batch_processor_us", ".1f"),
        ("processor_ratio", ".1f"),
    )
    rows = [[PATHS[p], *(of(f"batch/{p}", c, form) for c, form in columns)] for p in ("unix", "delayed")]
    table("Extending 1000 leases (per lease, µs; CPU: of our process, without the nodes')", head, rows)

    head = ["", "p50", "p99", "max", "early"]
    times = [of("lost", counter, ".0f") for counter in ("p50_us", "p99_us", "max_us", "early")]
    rows = [[f"{of('lost', 'leases', '.0f')} leases", *times]]
    table("From the end of the validity to lost(), all nodes hung (µs)", head, rows)


def print_contention(results):
    rows = []
    for manner in MANNERS:
        for mode in MODES:
            cells = []
            columns = (("per_s/alone_per_s", ".0%"), ("handovers_per_s", ".0f"), ("sets", ".2f"))
            for counter, form in (*columns, ("wait_p50_us", ".0f"), ("wait_max_us", ".0f")):
                cells.append(show(results.median(f"contention/processes/{mode}", f"{manner}_{counter}"), form))
            rows.append([f"{manner.replace('_', ' ')}, {mode}", *cells])
    head = ["", "of one alone", "holders/s", "SETs/lock", "wait p50 µs", "longest"]
    title = "Eight processes, one resource, held 1 ms, N=5, unix sockets (SETs per node; fenced: acquire scripts)"
    table(title, head, rows)
    who = (
        ("one process", "alone"),
        ("eight processes, notified", "notified"),
        ("control: one process, counters driven apart", "skewed"),
    )
    rows = [
        [label, show(results.median("contention/processes/fenced", f"{name}_second_trips"), ".2%")]
        for label, name in who
    ]
    table("Acquisitions that took a second round trip to agree on a fencing token", ["", "share"], rows)
    columns = (("per_s", ".0f"), ("peers_share", ".0%"), ("sets", ".2f"), ("wait_p50_us", ".0f"), ("wait_max_us", ".0f"))
    rows = [
        [who.replace("_", " "), *(show(results.median("contention/mixed_fleet", f"{who}_{c}"), form) for c, form in columns)]
        for who in ("notified", "polls_by_default")
    ]
    head = ["", "ours per s", "peers' share", "SETs/lock", "our wait p50 µs", "longest"]
    table("Eight processes, half of them poll and notify nobody, held 20 to 40 ms", head, rows)
    idle = [manner for manner in MANNERS if manner != "broadcast"]
    cells = [show(results.median("contention/idle", f"{manner}_requests_per_s"), ".0f") for manner in idle]
    head = ["", *(manner.replace("_", " ") for manner in idle)]
    table("A hundred processes waiting for what is held: requests per second at five nodes", head, [["", *cells]])
    handover = "contention/handover"
    cells = [show(results.median(handover, "round_trip_us"), ".0f")]
    cells += [show(results.median(handover, f"{manner}_us/round_trip_us"), ".2f") for manner in MANNERS]
    title = "Time to the next holder, two processes, 0.8 ms each way: end of unlock to grant, in round trips"
    table(title, ["", "round trip µs", *(manner.replace("_", " ") for manner in MANNERS)], [["median", *cells]])


def print_passing(results):
    columns = (
        ("in_memory_per_s", ".0f"),
        ("passing_per_s", ".0f"),
        ("passing_per_s/in_memory_per_s", ".2f"),
        ("asking_per_s", ".0f"),
        ("alone_per_s", ".0f"),
        ("passing_per_s/alone_per_s", ".0f"),
        ("passing_p50_us", ".0f"),
        ("passing_p99_us", ".0f"),
    )
    rows = []
    for path in ("unix", "delayed"):
        for threads in (2, 8, 64):
            cells = [show(results.median(f"passing/{path}/T{threads}", counter), form) for counter, form in columns]
            rows.append([f"{PATHS[path]}, {threads} threads", *cells])
    head = ["", "in memory/s", "passing/s", "ratio", "asking nodes/s", "one alone/s", "× alone", "wait p50 µs", "p99"]
    table("Threads of one process, one resource, nothing to do under the lock, N=5, fenced", head, rows)

    columns = (("won", ".3f"), ("per_s", ".0f"), ("alone_per_s", ".0f"))
    rows = [
        [what, *(show(results.median("passing/poller", f"{name}_{c}"), form) for c, form in columns)]
        for what, name in (("defaults", "gaps"), ("poll_share 0", "no_gaps"), ("and pass_limit 0", "no_passing"))
    ]
    head = ["", "share of tries won", "busy locks/s", "without the poller"]
    table("A client that tries every 5 ms beside eight busy threads, N=5, unix sockets, fenced", head, rows)

    columns = (("per_s", ".0f"), ("fewest_share", ".2f"), ("wait_p50_us", ".0f"), ("wait_max_us", ".0f"))
    rows = [
        [what, *(show(results.median("contention/crowds", f"{name}_{c}"), form) for c, form in columns)]
        for what, name in (("the lock is passed on", "passing"), ("the nodes are asked each time", "asking"))
    ]
    head = ["", "locks/s", "least share", "wait p50 µs", "longest"]
    table("Two processes with eight threads each, one resource, N=5, unix sockets, fenced (share: 1 is half)", head, rows)

    columns = (("unlocked_p50_us", ".1f"), ("scoped_p50_us", ".1f"), ("ratio", ".2f"))
    rows = [
        [f"{PATHS[path]}, {mode}", *(show(results.median(f"scope/{path}/{mode}", c), form) for c, form in columns)]
        for path in ("unix", "delayed")
        for mode in MODES
    ]
    table("A lock that ends with its scope, N=5 (median, µs)", ["", "lock + unlock", "scope", "ratio"], rows)


def print_readers(results):
    def part(what, title, head, columns):
        rows = [
            [PATHS[path], *(show(results.median(f"readers/{what}/{path}", counter), form) for counter, form in columns)]
            for path in ("unix", "delayed")
        ]
        table(f"{title}, N=5, fenced", ["", *head], rows)

    columns = (("lock_p50_us", ".1f"), ("read_p50_us", ".1f"), ("read_p50_us/lock_p50_us", ".2f"))
    part("uncontended", "Uncontended acquire + unlock (median, µs)", ["lock", "read", "ratio"], columns)
    columns = (("alone_per_s", ".0f"), ("together_per_s", ".0f"), ("together_per_s/alone_per_s", ".1f"))
    part("threads", "Reads per second of one process on one resource", ["1 thread", "64 threads", "ratio"], columns)
    columns = (
        ("round_trip_us", ".0f"),
        ("wait_p50_us", ".0f"),
        ("wait_p50_us/round_trip_us", ".1f"),
        ("idle_round_trip_us", ".0f"),
        ("wait_p50_us/idle_round_trip_us", ".1f"),
        ("wait_max_us", ".0f"),
        ("writes", ".0f"),
    )
    head = ["round trip", "wait p50", "ratio", "idle round trip", "ratio", "longest", "writes"]
    part("writer", "One writer among 24 busy readers with a Redlock each (µs)", head, columns)


def print_summary(results):
    of_bound, of_own = "redlock_per_s/pipelined_per_s", "redlock_per_s/own_connections_per_s"
    processor = "redlock_processor_us/own_connections_processor_us"
    leases = show(results.median("leases/renewing", "leases"), ",.0f")
    figures = (
        ("100 coroutines, plain: allocations per cycle", "async/unix/plain/C100", "redlock_allocations", ".1f"),
        ("100 coroutines, fenced: allocations per cycle", "async/unix/fenced/C100", "redlock_allocations", ".1f"),
        ("100 coroutines, plain: of the pipelined bound", "async/unix/plain/C100", of_bound, ".0%"),
        ("10,000 coroutines, fenced: of the pipelined bound", "async/unix/fenced/C10000", of_bound, ".0%"),
        ("64 threads, plain: of the pipelined bound", "threads/unix/plain/T64", of_bound, ".0%"),
        ("2 threads, plain: × own connections", "threads/unix/plain/T2", of_own, ".2f"),
        ("8 threads, plain: × own connections", "threads/unix/plain/T8", of_own, ".2f"),
        ("1 thread, plain: processor time, × raw sockets", "threads/unix/plain/T1", processor, ".2f"),
        (f"{leases} renewed leases: % of a core", "leases/renewing", "processor_percent", ".1f"),
    )
    rows = [[label, show(results.median(name, counter), form)] for label, name, counter, form in figures]
    table("Summary, N=5, unix sockets", ["", "measured"], rows)


def targets_of_waiting(results):
    contest = "contention/processes/fenced"
    yield "8 processes: of one alone", results.median(contest, "notified_per_s/alone_per_s"), 0.60, False
    yield "8 processes: SETs per lock and node", results.median("contention/processes/plain", "notified_sets"), 2.0, True
    longest = results.median("contention/fairness", "wait_max_us/wait_p50_us")
    yield "8 processes, long run: longest wait ÷ median", longest, 20, True
    yield "next holder, round trips", results.median("contention/handover", "notified_us/round_trip_us"), 3.0, True
    mixed = results.median("contention/mixed_fleet", "notified_per_s/polls_by_default_per_s")
    yield "beside clients that notify nobody: × polling", mixed, 0.90, False


def targets_of_passing(results):
    for threads in (8, 64):
        name = f"passing/unix/T{threads}"
        yield f"{threads} threads, one resource: × a lock in memory", results.median(name, "passing_per_s/in_memory_per_s"), 0.40, False
    # The fairness of the queue. With gaps for pollers, the p99 is the length of a gap.
    tail = results.median("passing/unix/T64", "no_gaps_p99_us/no_gaps_p50_us")
    yield "64 threads, one resource, poll_share 0: p99 of the wait ÷ median", tail, 4.0, True
    far = results.median("passing/delayed/T64", "passing_per_s/alone_per_s")
    yield "64 threads, one resource, 0.8 ms each way: × one thread", far, 100, False
    crowds = "contention/crowds"
    yield "2 processes with 8 threads: share of the one with fewer", results.median(crowds, "passing_fewest_share"), 0.80, False
    yield "2 processes with 8 threads: × without passing", results.median(crowds, "passing_per_s/asking_per_s"), 10, False
    for path, most in (("unix", 0.90), ("delayed", 0.53)):
        yield f"a scope, {PATHS[path]}: × lock + unlock", results.median(f"scope/{path}/fenced", "ratio"), most, True


def targets_of_readers(results):
    for path in ("unix", "delayed"):
        for what, claim, counter, limit, is_upper in (
            ("uncontended", "an uncontended read, {}: × a lock", "read_p50_us/lock_p50_us", 1.1, True),
            ("threads", "64 reading threads, {}: × one thread", "together_per_s/alone_per_s", 50, False),
            ("writer", "a writer among 24 readers, {}: round trips under that load", "wait_p50_us/round_trip_us", 20, True),
        ):
            yield claim.format(PATHS[path]), results.median(f"readers/{what}/{path}", counter), limit, is_upper


def targets_of_coroutines(results):
    for path in ("unix", "delayed"):
        alone = results.median(f"async/{path}/plain/C1", "raw_per_s/redlock_per_s")
        yield f"one coroutine, {PATHS[path]}: × raw bound", alone, 1.2, True
        for count in COROUTINES[1:]:
            measured = results.median(f"async/{path}/plain/C{count}", "redlock_per_s/pipelined_per_s")
            yield f"{count} coroutines, {PATHS[path]}: of the pipelined bound", measured, 0.75, False
    through = results.median("async/unix/plain/C100", "redlock_per_s/asio_per_s")
    yield "100 coroutines through Asio, loopback: × our own loop", through, 1.15, True


def targets(results):
    """Yields (claim, measured, limit, is_upper_limit) for the plain SET, which all contenders support."""
    mode = "plain"
    yield "one thread, N=5, loopback: × raw bound", latency(results, "unix", mode, 5, "ratio"), 1.15, True
    yield "one thread, N=5, 0.8 ms each way: × raw bound", latency(results, "delayed", mode, 5, "ratio"), 1.10, True
    yield "TLS, N=5, loopback: × plain TCP", results.median(f"tls/tcp/{mode}/N5", "ratio"), 1.3, True
    yield "TLS, N=5, 0.8 ms each way: × plain TCP", results.median(f"tls/delayed/{mode}/N5", "ratio"), 1.05, True
    for path in ("unix", "delayed"):
        for hung in (1, 2):
            measured = slowdown(results, path, mode, hung, "redlock")
            yield f"{hung} of 5 hung, {PATHS[path]}: × healthy", measured, 1.3, True
    with_tokens, without = (latency(results, "delayed", m, 5, "redlock_p50_us") for m in ("fenced", "plain"))
    yield "fencing, N=5, 0.8 ms each way: × without", ratio(with_tokens, without), 1.1, True
    nine, three = (latency(results, "delayed", mode, n, "redlock_p50_us") for n in (9, 3))
    yield "N=9, 0.8 ms each way: × N=3", ratio(nine, three), 1.3, True
    of_own = "redlock_per_s/own_connections_per_s"
    yield "8 threads: × own connections", of_threads(results, 8, of_own), 1.8, False
    yield "64 threads: × own connections", of_threads(results, 64, of_own), 3.0, False
    of_bound = "redlock_per_s/pipelined_per_s"
    yield "64 threads: of the pipelined bound", of_threads(results, 64, of_bound), 0.30, False
    tail = "redlock_p99_us/redlock_p50_us"
    yield "64 threads: p99 ÷ median", of_threads(results, 64, tail), 4.0, True
    for path, counter in (("delayed", "ratio"), ("unix", "processor_ratio")):
        what = "time" if counter == "ratio" else "processor time"
        measured = results.median(f"leases/batch/{path}", counter)
        yield f"1000 extensions one by one, {PATHS[path]}: × {what} of a batch", measured, 5.0, False
    yield "64 threads, 1 of 5 hung: × healthy", of_threads(results, 64, "hung_per_s/redlock_per_s"), 0.90, False


def all_targets(results):
    return [
        *targets(results),
        *targets_of_waiting(results),
        *targets_of_passing(results),
        *targets_of_readers(results),
        *targets_of_coroutines(results),
    ]


def print_targets(results):
    """Prints all targets; returns the missed ones, and those for which nothing was measured."""
    rows, missed, unmeasured = [], [], []
    for claim, measured, limit, is_upper in all_targets(results):
        wanted = f"{'≤' if is_upper else '≥'} {limit:.2f}"
        if measured is None:
            unmeasured.append(f"no data: {claim}, {wanted}")
            rows.append([claim, "no data", wanted, "?"])
            continue
        met = measured <= limit if is_upper else measured >= limit
        if not met:
            missed.append(f"missed: {claim}, {measured:.2f}, not {wanted}")
        rows.append([claim, f"{measured:.2f}", wanted, "yes" if met else "NO"])
    table("Targets", ["", "measured", "target", "met"], rows)
    return missed, unmeasured


def defects(results, is_partial):
    """Lists what is wrong with the measurement itself. Call it after the tables, which find the gaps."""
    found = [f"failed: {name}: {reason}" for name, reason in results.failures.items()]
    if not results.runs and not results.failures:
        found.append("no data: no benchmark ran")
    for name, runs in results.runs.items():
        found += impossible_values(name, runs)
    found += [f"no data: {name}: {counter}" for name, counter in sorted(results.gaps) if name in results.runs]
    if not is_partial:
        absent = {name for name, _ in results.gaps} - results.runs.keys() - results.failures.keys()
        found += [f"no data: {name}" for name in sorted(absent)]
    return found


# --- the picture ---------------------------------------------------------------------------------

COLOURS = ("#9aa5b1", "#c0392b", "#2c3e50")
PANEL_WIDTH, PANEL_HEIGHT, MARGIN = 460, 260, 46


def panel(x, y, title, groups, series):
    """A grouped bar chart; `series` is [(label, [value per group])]."""
    known = [value for _, values in series for value in values if value is not None]
    if not known:
        return ""
    top, plot_height = max(known) * 1.15, PANEL_HEIGHT - 2 * MARGIN
    slot = (PANEL_WIDTH - 2 * MARGIN) / len(groups)
    bar = slot * 0.8 / len(series)
    parts = [f'<g transform="translate({x},{y})"><text x="{MARGIN}" y="20" class="title">{escape(title)}</text>']
    base = PANEL_HEIGHT - MARGIN
    for g, group in enumerate(groups):
        for s, (_, values) in enumerate(series):
            if values[g] is None:
                continue
            height = values[g] / top * plot_height
            left = MARGIN + g * slot + slot * 0.1 + s * bar
            box = f'x="{left:.1f}" y="{base - height:.1f}" width="{bar * 0.92:.1f}" height="{height:.1f}"'
            parts.append(f'<rect {box} fill="{COLOURS[s]}"/>')
            label = f"{values[g]:.0f}" if values[g] >= 10 else f"{values[g]:.2f}"
            parts.append(f'<text x="{left + bar * 0.46:.1f}" y="{base - height - 4:.1f}" class="value">{label}</text>')
        parts.append(f'<text x="{MARGIN + (g + 0.5) * slot:.1f}" y="{base + 16}" class="group">{escape(group)}</text>')
    parts.append(f'<line x1="{MARGIN}" y1="{base}" x2="{PANEL_WIDTH - MARGIN}" y2="{base}" stroke="#555"/>')
    for s, (label, _) in enumerate(series):
        left = MARGIN + s * 150
        parts.append(f'<rect x="{left}" y="{base + 26}" width="10" height="10" fill="{COLOURS[s]}"/>')
        parts.append(f'<text x="{left + 15}" y="{base + 35}" class="legend">{escape(label)}</text>')
    return "\n".join(parts) + "</g>"


def picture(results):
    who = (("raw sockets (bound)", "raw_p50_us"), ("redlock", "redlock_p50_us"))
    nodes = [f"N={n}" for n in NODE_COUNTS]
    panels = []
    for path in ("unix", "delayed"):
        series = [(label, [latency(results, path, "plain", n, c) for n in NODE_COUNTS]) for label, c in who]
        panels.append((f"lock + unlock, {PATHS[path]}: median µs", nodes, series))
    hung = [(label, [latency(results, "delayed", "plain", 5, c, n) for n in (0, 1, 2)]) for label, c in who]
    panels.append(("nodes hung, of 5, 0.8 ms each way: median µs", ["none", "1", "2"], hung))
    throughput = [
        (label, [of_threads(results, t, counter) for t in THREADS])
        for label, counter in (("own connections", "own_connections_per_s"), ("one Redlock for all", "redlock_per_s"))
    ]
    threads = [f"{t} threads" if t > 1 else "1 thread" for t in THREADS]
    panels.append(("cycles per second, N=5, loopback", threads, throughput))
    width, height = 2 * PANEL_WIDTH, 2 * PANEL_HEIGHT + 10
    style = (
        "text{font-family:sans-serif;fill:#222}.title{font-size:14px;font-weight:bold}.legend{font-size:11px}"
        ".value{font-size:10px;text-anchor:middle}.group{font-size:11px;text-anchor:middle}"
    )
    body = "\n".join(panel((i % 2) * PANEL_WIDTH, (i // 2) * PANEL_HEIGHT, *p) for i, p in enumerate(panels))
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" viewBox="0 0 {width} {height}">\n'
        f'<style>{style}</style>\n<rect width="{width}" height="{height}" fill="white"/>\n{body}\n</svg>\n'
    )


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("json", help="what --benchmark_out wrote")
    parser.add_argument("--svg", help="write the picture here")
    parser.add_argument("--partial", action="store_true", help="a benchmark that did not run is no failure")
    arguments = parser.parse_args()
    with open(arguments.json, encoding="utf-8") as file:
        results = Results(json.load(file))
    print_header(results)
    for section in (
        print_latency, print_observer, print_tls, print_async, print_pending, print_hung, print_threads, print_leases, print_contention,
        print_passing, print_readers, print_native_release, print_summary,
    ):
        section(results)
    missed, unmeasured = print_targets(results)
    if arguments.svg:
        with open(arguments.svg, "w", encoding="utf-8") as file:
            file.write(picture(results))
    failures = defects(results, arguments.partial)
    failures += missed if arguments.partial else missed + unmeasured
    for failure in failures:
        print(failure, file=sys.stderr)
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
