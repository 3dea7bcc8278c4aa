#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Puts one deliberate defect at a time into a copy of the library, and fails if the tests miss it.

mutants.list has the defects and their catchers. A catcher is a test's name, "simulator" or "deep simulator". Each
catcher must fail on its mutant and pass on the unchanged library.

  run.py                  runs all mutants
  run.py --day N          runs a seventh of them; N is from 1 to 7
  run.py --random N       runs N of them, drawn at random
  run.py --only NAME...   runs the named mutants
  run.py --find 'unit/*_test.cpp' NAME...   lists the tests in these files that catch the named mutants
  run.py --check          checks, without building, that each mutant matches the library and each catcher exists
  run.py --table          prints all mutants with their rules, files and catchers, as Markdown
"""

import argparse
import concurrent.futures
import os
import pathlib
import random
import sys
import time
import zlib

import catchers
import mutants
from mutants import ROOT, Wrong


def examine(workshop, mutant):
    """Runs each of a mutant's catchers, and returns what each one found."""
    try:
        return {catcher: catchers.notices(workshop, catcher, mutant) for catcher in mutant.catchers}
    finally:
        workshop.clear(mutant)


def in_parallel(jobs, call, things):
    """Yields each item with the call's result, or with the Wrong that it raised, in order of completion."""
    pool = concurrent.futures.ThreadPoolExecutor(jobs)
    try:
        futures = {pool.submit(call, thing): thing for thing in things}
        for future in concurrent.futures.as_completed(futures):
            error = future.exception()
            if error and not isinstance(error, Wrong):
                raise error
            yield futures[future], error or future.result()
    finally:
        pool.shutdown(cancel_futures=True)


def acquit(workshop, chosen, jobs):
    """Checks that every catcher passes on the unchanged library. Otherwise a failure would prove nothing."""
    needed = sorted({catcher for mutant in chosen for catcher in mutant.catchers})
    began = time.monotonic()
    for catcher, said in in_parallel(jobs, lambda name: catchers.notices(workshop, name), needed):
        if said:
            raise Wrong(f"{catcher} does not pass on the unchanged library: {said}")
    print(f"{len(needed)} catchers pass on the unchanged library, after {time.monotonic() - began:.0f} s",
          flush=True)


def run(chosen, folder, jobs):
    began = time.monotonic()
    workshop = catchers.Workshop(folder, jobs)
    acquit(workshop, chosen, jobs)
    missed = []
    results = in_parallel(jobs, lambda mutant: examine(workshop, mutant), chosen)
    for number, (mutant, said) in enumerate(results, 1):
        if isinstance(said, Wrong):
            said = {str(said): ""}
        is_caught = all(said.values())
        words = "; ".join(f"{catcher} {found or 'DOES NOT CATCH IT'}" for catcher, found in said.items())
        print(f"[{number}/{len(chosen)}, {time.monotonic() - began:.0f} s] {mutant.name}: {words}", flush=True)
        if not is_caught:
            missed.append(f"{mutant.name} ({mutant.what}): {words}")
    if missed:
        raise Wrong(f"{len(missed)} of {len(chosen)} mutants are not caught:\n" + "\n".join(missed))
    print(f"all {len(chosen)} mutants are caught, in {time.monotonic() - began:.0f} s")


def print_finders(pattern, chosen, folder, jobs):
    workshop = catchers.Workshop(folder, jobs)
    for mutant, tests in in_parallel(jobs, lambda mutant: catchers.find(workshop, mutant, pattern), chosen):
        print(f"{mutant.name}: {tests if isinstance(tests, Wrong) else ', '.join(tests) or 'none'}", flush=True)


def check(chosen):
    for mutant in chosen:
        mutant.files()
        for catcher in mutant.catchers:
            if catcher not in catchers.SIMULATORS:
                catchers.file_of(catcher)
    print(f"{len(chosen)} mutants: each matches the library once, and its catchers exist")


def print_table(chosen):
    print("| mutant | defect | rule | file | caught by |\n|---|---|---|---|---|")
    for mutant in chosen:
        places = ", ".join(f"`{path}`" for path in mutant.files())
        names = ", ".join(f"`{name}`" for name in mutant.catchers)
        print(f"| `{mutant.name}` | {mutant.what} | {mutant.rule} | {places} | {names} |")


def parse_arguments():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    what = parser.add_mutually_exclusive_group()
    what.add_argument("--day", type=int, choices=range(1, 8))
    what.add_argument("--random", type=int, metavar="N")
    what.add_argument("--only", nargs="+", metavar="NAME")
    what.add_argument("--find", nargs="+", metavar=("FILES", "NAME"))
    what.add_argument("--check", action="store_true")
    what.add_argument("--table", action="store_true")
    parser.add_argument("--build", type=pathlib.Path, default=ROOT / "build" / "mutants", metavar="DIR")
    parser.add_argument("--jobs", type=int, default=os.cpu_count())
    return parser.parse_args()


def choose(options):
    known = mutants.read_list()
    if options.day:  # by name, so that a new mutant moves no other to another day
        return [mutant for mutant in known if zlib.crc32(mutant.name.encode()) % 7 + 1 == options.day]
    if options.random is not None:
        if not 1 <= options.random <= len(known):
            raise Wrong(f"--random needs a number from 1 to {len(known)}")
        return random.sample(known, options.random)
    names = options.only or (options.find or [])[1:]
    unknown = set(names) - {mutant.name for mutant in known}
    if unknown:
        raise Wrong(f"there is no mutant called {', '.join(sorted(unknown))}")
    return [mutant for mutant in known if mutant.name in names] if names else known


def main():
    options = parse_arguments()
    os.environ.setdefault("CCACHE_BASEDIR", str(ROOT))
    os.environ.setdefault("CCACHE_NOHASHDIR", "1")
    chosen = choose(options)
    if options.check:
        check(chosen)
    elif options.find:
        print_finders(options.find[0], chosen, options.build, options.jobs)
    elif options.table:
        print_table(chosen)
    else:
        run(chosen, options.build, options.jobs)


if __name__ == "__main__":
    try:
        main()
    except Wrong as wrong:
        sys.exit(f"\n{wrong}")
