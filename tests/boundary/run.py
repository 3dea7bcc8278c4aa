#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs the simulator on a copy of the library that has a random policy and mistakes outside its core.

It fails if a schedule violates safety, or if a row of its table shows too little. README.md explains the rows.

  run.py                                    runs 100 schedules for each mistake, from seed 1
  run.py --seed fresh --schedules 300       runs new ones
  run.py --only ROW...                      runs only these rows
  run.py --only ROW --seed N --timeline     prints the timeline of one schedule
  run.py --all-faults                       also injects the faults that need timely repairs
  run.py --check                            checks, without building, that each edit matches the library
"""

import argparse
import collections
import concurrent.futures
import os
import pathlib
import random
import sys

import edits
import program
from edits import Switch, Wrong

# These rows stand for no single edit. They cover all families, so they get more schedules.
POLICY_ALONE = "policy_alone"
SEVERAL = "several_mistakes"
SHARE_OF_MIXED_ROWS = 6


def rows_of(switches):
    mixed = [Switch(name, "mixed", edits.ALL_FAMILIES, []) for name in (POLICY_ALONE, SEVERAL)]
    return [switch for switch in switches if switch.kind != "policy"] + mixed


def family_of(row, seed):
    return random.Random(seed).choice(row.families)


def switched_on(switches, row, seed):
    """Each switch has its own random numbers, so a new edit changes no schedule in which it is off."""
    chances = {"policy": 1 / 2, "mistake": 1 / 6 if row.name == SEVERAL else 0, "control": 0}
    return [switch.name for switch in switches
            if switch is row or random.Random(f"{switch.name} {seed}").random() < chances[switch.kind]]


def shortcomings_of(row, results, switches):
    """Says why a row without violations has shown nothing."""
    fired = {name for result in results for name in result.said("fired")}
    due = [switch.name for switch in switches if switch is row or (row.name, switch.kind) == (POLICY_ALONE, "policy")]
    yield from (f"{name} never fired" for name in due if name not in fired)
    if row.kind == "control":
        if not any(result.said("violates") for result in results):
            yield "the checks did not notice it"
        return
    if 2 * sum(result.locks > 0 for result in results) < len(results):
        yield "most schedules granted no lock"
    if 10 * sum(result.is_unfinished for result in results) > len(results):
        yield "more than a tenth of the schedules did not finish"


def run_row(row, switches, simulate, options):
    """Prints the row and its findings. Returns true if it has none."""
    count = options.schedules * (SHARE_OF_MIXED_ROWS if row.kind == "mixed" else 1)
    seeds = range(options.seed, options.seed + count)
    with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
        results = list(pool.map(lambda seed: simulate(row, seed), seeds))
    violations = [(seed, what) for seed, result in zip(seeds, results) for what in result.said("violates")]
    fired = sum(row.kind == "mixed" or row.name in result.said("fired") for result in results)
    properties = collections.Counter(what.partition(":")[0] for _, what in violations)
    print(f"{row.name:26}{count:10}{fired:7}{sum(result.locks for result in results):9}"
          f"{sum(result.is_unfinished for result in results):12}{len(violations):12}  "
          + ", ".join(f"{number} {name}" for name, number in sorted(properties.items())), flush=True)
    for seed, result in [pair for pair in zip(seeds, results) if pair[1].is_unfinished][:3]:
        print(f"    seed {seed} did not finish: {', '.join(result.said('unfinished')) or 'it crashed or hung'}")

    faults = " --all-faults" if options.all_faults else ""
    findings = [f"--only {row.name} --seed {seed}{faults} --timeline violates {what}"
                for seed, what in violations[:3] if row.kind != "control"]
    findings += [f"--only {row.name} --seed {options.seed} --schedules {options.schedules}{faults}: {what}"
                 for what in shortcomings_of(row, results, switches)]
    for finding in findings:
        print(f"found: {finding}", flush=True)
    return not findings


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", nargs="+", metavar="ROW")
    parser.add_argument("--seed", default=1, type=lambda text: random.getrandbits(40) if text == "fresh" else int(text))
    parser.add_argument("--schedules", type=int, default=100, metavar="N")
    for flag in ("--timeline", "--all-faults", "--check"):
        parser.add_argument(flag, action="store_true")
    parser.add_argument("--build", type=pathlib.Path, default=program.ROOT / "build" / "boundary", metavar="DIR")
    parser.add_argument("--jobs", type=int, default=os.cpu_count())
    options = parser.parse_args()
    if options.schedules < 1 or options.seed < 0:
        parser.error("--schedules needs at least 1, and --seed at least 0")
    if options.timeline and len(options.only or []) != 1:
        parser.error("--timeline needs --only with one row")
    return options


def main():
    options = parse_arguments()
    switches = edits.read_list()
    rows = [row for row in rows_of(switches) if not options.only or row.name in options.only]
    if unknown := set(options.only or []) - {row.name for row in rows}:
        raise Wrong(f"there is no row called {', '.join(sorted(unknown))}")
    if options.check:
        print(f"{len(switches)} edits match the library, in {len(edits.edited_files(switches))} headers")
        return True
    built = program.build(switches, options.build.resolve(), options.jobs)

    def simulate(row, seed):
        flags = ["--all-faults"] * options.all_faults + ["--timeline"] * options.timeline
        return program.simulate(built, family_of(row, seed), seed, flags + switched_on(switches, row, seed))

    if options.timeline:
        result = simulate(rows[0], options.seed)
        print(f"family {family_of(rows[0], options.seed)}\n{result.output}{'it crashed or hung' * result.has_crashed}")
        return not result.said("violates")
    print(f"{f'from seed {options.seed}':26} schedules  fired    locks  unfinished  violations", flush=True)
    return all([run_row(row, switches, simulate, options) for row in rows])


if __name__ == "__main__":
    try:
        sys.exit(0 if main() else 1)
    except Wrong as wrong:
        sys.exit(f"\n{wrong}")
