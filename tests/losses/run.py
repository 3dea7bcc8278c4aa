#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs workers on real servers that keep losing their data, and prints a table. See README.md."""

import argparse
import collections
import concurrent.futures
import contextlib
import itertools
import json
import os
import pathlib
import random
import shutil
import subprocess
import sys
import tempfile
import time
from dataclasses import dataclass

import judge
from layouts import LAYOUTS, PORTS_PER_RUN
from relay import Relay
from server import DEFAULT_PROGRAM

RELAYS = 2  # so many workers can be cut off
POLICIES = ["volatile-lru", "noeviction", "allkeys-random"]


@dataclass
class Run:
    layout: str
    program: str
    is_control: bool
    quarantine: float
    policy: str
    port: int
    seed: int
    seconds: float
    worker: str
    folder: pathlib.Path


def start_workers(run, uris, relays, stack):
    """The first workers use the relays, and the last makes a new Redlock for each lock."""
    quarantine_ms = round(1000 * run.quarantine)
    environment = {name: value for name, value in os.environ.items() if not name.startswith("REDLOCK_")}
    environment["REDLOCK_QUARANTINE"] = "0" if run.is_control else f"{quarantine_ms}ms"
    kinds = [*((relay.offset, "stays") for relay in relays), (0, "stays"), (0, "stays"), (0, "arrives")]
    workers = []
    for number, (offset, kind) in enumerate(kinds):
        command = [run.worker, uris, str(quarantine_ms), str(100 * run.seed + 10 * number), kind]
        with open(run.folder / f"grants{number}", "w") as grants, open(run.folder / f"log{number}", "w") as log:
            workers.append(subprocess.Popen(command, env={**environment, "PORT_OFFSET": str(offset)},
                                            stdin=subprocess.PIPE, stdout=grants, stderr=log))
        stack.callback(workers[-1].kill)
    return workers


def strike(layout, relays, pause, dice):
    """Causes one fault, perhaps with cuts that begin at the same time. Yields what the log needs."""
    cause = dice.choice(layout.faults())
    longest_cut = 2 * pause
    leaves_master = layout.leaves_former_master(cause)
    if leaves_master:  # the quarantine covers only clients that leave it within the margin
        longest_cut = layout.margin / 3
        for relay in relays:
            relay.wait_while_cut()
    steps = cause()
    data_from = next(steps)
    begin = time.monotonic()
    for worker, relay in enumerate(relays):
        if dice.random() < 0.4:
            cut = judge.Fault("cut", begin, begin + dice.uniform(0.1, 1) * longest_cut, worker)
            relay.cut(cut.end)
            yield cut
    next(steps)
    yield judge.Fault(cause.__name__, begin, time.monotonic(), data_from=data_from,
                      former_master_until=begin + layout.margin if leaves_master else 0)
    next(steps, None)


def perform(run):
    """Leaves the grants and the faults in the run's folder."""
    dice = random.Random(run.seed)
    run.folder.mkdir(parents=True)
    layout = LAYOUTS[run.layout](run, run.folder, dice)
    pause = run.quarantine + (0 if run.is_control else layout.margin)
    with contextlib.ExitStack() as stack:
        log = stack.enter_context(open(run.folder / "faults", "w", buffering=1))
        stack.callback(layout.stop)
        uris = layout.start()
        end = time.monotonic() + run.seconds
        relays = [Relay([server.port for server in layout.servers], 1 + i) for i in range(RELAYS)]
        workers = start_workers(run, uris, relays, stack)
        time.sleep(pause + run.quarantine)
        while time.monotonic() + pause < end:
            for fault in strike(layout, relays, pause, dice):
                print(json.dumps(vars(fault)), file=log)
            # Most faults meet new holders, and some fall into the pause of the last.
            time.sleep(dice.uniform(0.2, 1) * pause if dice.random() < 0.2 else
                       pause + dice.uniform(0.5, 1.5) * run.quarantine)
        for worker in workers:
            worker.stdin.close()
        for number, worker in enumerate(workers):
            if worker.wait(60) != 0:
                raise RuntimeError(f"worker {number} has exited with {worker.returncode}")


def show(title, details, faults):
    """Prints a finding with the faults around it."""
    grants = [each for each in details if isinstance(each, judge.Grant)]
    near = [fault for fault in faults if grants[0].begin - 3 < fault.end and fault.begin < grants[-1].end + 1]
    print(title, *details, *near, sep="\n    ", file=sys.stderr)


def judged(run, shows_losses):
    """Returns the run's figures."""
    faults = [judge.Fault(**json.loads(line)) for line in (run.folder / "faults").read_text().splitlines()]
    grants = [judge.Grant.parse(int(file.name.removeprefix("grants")), line)
              for file in run.folder.glob("grants*") for line in file.read_text().splitlines()]
    figures = collections.Counter(runs=1, grants=len(grants))
    figures.update("faults" if fault.worker is None else "cuts" for fault in faults)
    findings = [("former master" if judge.is_by_former_master(*pair, faults) else "overlaps", pair)
                for pair in judge.overlaps(grants)]
    findings += [("fallen readers" if pair[1].reads else "fallen writers", pair)
                 for pair in judge.fallen_tokens(grants)]
    for kind, pair in findings:
        figures[kind] += 1
        if not run.is_control:
            show(f"{run.folder.name}: {kind}", pair, faults)
    for grant, met in judge.tested_holders(grants, faults, run.quarantine):
        if not grant.loss:
            figures["kept"] += 1
        elif judge.was_displaced(grant, met, grants):
            figures["displaced"] += 1
        else:
            figures["lost"] += 1
            if shows_losses and not run.is_control:
                show(f"{run.folder.name}, quarantine {run.quarantine} s: a lock was lost", [grant], faults)
    return figures


def complaint_about(figures, is_control):
    if not figures["grants"] or not figures["faults"]:
        return "it has tested nothing"
    if is_control:
        return None if figures["overlaps"] else "the control must overlap"
    is_safe = not (figures["overlaps"] or figures["fallen writers"] or figures["fallen readers"])
    return None if is_safe else "holders have overlapped, or a token has fallen"


def product_of(program):
    words = subprocess.check_output([program, "--version"], text=True).split()
    return words[0] + " " + next(word[2:] for word in words if word.startswith("v="))


def print_table(rows):
    columns = ["grants", "faults", "cuts", "overlaps", "former master", "fallen writers", "fallen readers", "kept",
               "displaced", "lost"]
    print("| server | layout | " + " | ".join(columns) + " |\n|---|---|" + "--:|" * len(columns))
    for (product, layout), figures in rows.items():
        cells = [product, layout, *(f"{figures[column]:,}" for column in columns)]
        print("| " + " | ".join(cells) + " |")


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("worker", help="the program redlock_losses_worker")
    parser.add_argument("--layouts", nargs="*", choices=LAYOUTS, default=list(LAYOUTS),
                        help="a run for each server")
    parser.add_argument("--controls", nargs="*", choices=LAYOUTS, default=["one"],
                        help="runs with the quarantine at 0, on the first server")
    parser.add_argument("--servers", nargs="+", default=[DEFAULT_PROGRAM], help="the server programs")
    parser.add_argument("--seconds", type=float, default=30, help="how long faults go on")
    parser.add_argument("--quarantine", type=float, nargs=2, default=[1, 1.5], help="each run draws one in this range")
    parser.add_argument("--seed", type=int, default=random.randrange(10**6), help="repeats the faults, not the timing")
    parser.add_argument("--port", type=int, default=28000,
                        help=f"the first TCP port; a run takes {PORTS_PER_RUN}, and a cluster four more 10000 above")
    parser.add_argument("--keep", type=pathlib.Path, help="a new folder that keeps the logs")
    parser.add_argument("--losses", action="store_true", help="prints each lock in the column lost")
    return parser.parse_args()


def plan(arguments, folder):
    dice = random.Random(arguments.seed)
    kinds = [(layout, program, False) for layout, program in itertools.product(arguments.layouts, arguments.servers)]
    kinds += [(layout, arguments.servers[0], True) for layout in arguments.controls]
    return [Run(layout, program, is_control, quarantine=round(dice.uniform(*arguments.quarantine), 2),
                policy=POLICIES[number % len(POLICIES)], port=arguments.port + number * PORTS_PER_RUN,
                seed=dice.randrange(10**9), seconds=arguments.seconds, worker=arguments.worker,
                folder=folder / f"{number}-{layout}")
            for number, (layout, program, is_control) in enumerate(kinds)]


def main():
    arguments = parse_arguments()
    folder = (arguments.keep or pathlib.Path(tempfile.mkdtemp(prefix="redlock-losses-"))).absolute()
    runs = plan(arguments, folder)
    print(f"seed {arguments.seed}", file=sys.stderr)
    with concurrent.futures.ProcessPoolExecutor(len(runs)) as pool:
        outcomes = [pool.submit(perform, run) for run in runs]
    rows = collections.defaultdict(collections.Counter)
    total = collections.Counter()
    has_failed = False
    for run, outcome in zip(runs, outcomes):
        figures = judged(run, arguments.losses)
        rows[product_of(run.program), run.layout + (", control" if run.is_control else "")] += figures
        if not run.is_control:
            total += figures
        if complaint := outcome.exception() or complaint_about(figures, run.is_control):
            print(f"FAILED: {run.folder}, quarantine {run.quarantine} s, {run.policy}: {complaint}", file=sys.stderr)
            has_failed = True
    print_table({**rows, ("all", "without controls"): total})
    if not has_failed and not arguments.keep:
        shutil.rmtree(folder)
    return int(has_failed)


if __name__ == "__main__":
    sys.exit(main())
