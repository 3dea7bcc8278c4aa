#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Prints medians and ratios from the benchmark's JSON as tables, and draws them as a picture.

Each of the library's figures is compared with one from the same run; absolute times depend on the machine.
The exit status is 1 if a benchmark failed, a value is impossible or a figure has no data. A missed target does not
change it. With --partial, whole benchmarks may be absent.
"""

import argparse
import json
import re
import statistics
import sys
from xml.sax.saxutils import escape

import targets
from impossible import impossible_values
from tables import Outcome, print_outcomes, show, table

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
    columns = (
        ("writes_only_per_s", ".0f"),
        ("half_reads_per_s", ".0f"),
        ("half_reads_per_s/writes_only_per_s", ".2f"),
        ("half_reads_p99_us", ".0f"),
        ("mostly_reads_per_s", ".0f"),
        ("mostly_reads_per_s/writes_only_per_s", ".2f"),
    )
    head = ["only writes", "50% reads", "ratio", "wait p99 µs", "90% reads", "ratio"]
    part("mixed", "Grants per second of 32 threads that read and write one resource, held 0.2 ms", head, columns)


def print_summary(results):
    of_bound, of_own = "redlock_per_s/pipelined_per_s", "redlock_per_s/own_connections_per_s"
    processor = "redlock_processor_us/own_connections_processor_us"
    figures = (
        ("100 coroutines, plain: allocations per cycle", "async/unix/plain/C100", "redlock_allocations", ".1f"),
        ("100 coroutines, fenced: allocations per cycle", "async/unix/fenced/C100", "redlock_allocations", ".1f"),
        ("100 coroutines, plain: of the pipelined bound", "async/unix/plain/C100", of_bound, ".0%"),
        ("10,000 coroutines, fenced: of the pipelined bound", "async/unix/fenced/C10000", of_bound, ".0%"),
        ("64 threads, plain: of the pipelined bound", "threads/unix/plain/T64", of_bound, ".0%"),
        ("2 threads, plain: × own connections", "threads/unix/plain/T2", of_own, ".2f"),
        ("8 threads, plain: × own connections", "threads/unix/plain/T8", of_own, ".2f"),
        ("1 thread, plain: processor time, × raw sockets", "threads/unix/plain/T1", processor, ".2f"),
    )
    rows = [[label, show(results.median(name, counter), form)] for label, name, counter, form in figures]
    table("Summary, N=5, unix sockets", ["", "measured"], rows)


def outcome_of(results, target):
    figure = results.median(*target.figure)
    if target.bound is None:
        return Outcome(target, figure, None, figure)
    bound = results.median(*target.bound)
    if target.bound.benchmark != target.figure.benchmark:
        return Outcome(target, figure, bound, ratio(figure, bound))
    within = results.median(target.figure.benchmark, f"{target.figure.counter}/{target.bound.counter}")
    return Outcome(target, figure, bound, within)


def print_targets(results):
    ours = [target for target in targets.read() if not target.figure.benchmark.startswith(targets.GOODPUT)]
    title = "Targets of bench/targets.txt (times in µs, rates per second; a ratio is the median of the repetitions')"
    print_outcomes(title, [outcome_of(results, target) for target in ours])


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
        not_built = tuple(results.context.get("not_built", "").split())
        found += [f"no data: {name}" for name in sorted(absent) if not name.startswith(not_built)]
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
        print_passing, print_readers, print_native_release, print_summary, print_targets,
    ):
        section(results)
    if arguments.svg:
        with open(arguments.svg, "w", encoding="utf-8") as file:
            file.write(picture(results))
    failures = defects(results, arguments.partial)
    for failure in failures:
        print(failure, file=sys.stderr)
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main())
