# SPDX-License-Identifier: Apache-2.0
"""Checks a proof by induction with z3, and prints the results. It knows nothing about locks.

A system has the states `s` and `t` (before and after a step), and the methods initial, steps, invariant and claims.
"""

import argparse
import sys
import time

try:
    import z3
except ImportError:
    print("proof skipped: the z3 module is missing (Debian: python3-z3)", file=sys.stderr)
    sys.exit(77)


def step(before, after, condition, changes):
    """Builds a step from its precondition and its changes. All other variables keep their values."""
    parts = list(condition)
    changed = {variable.get_id(): value for variable, value in changes}
    for old, new in zip(before.variables(), after.variables()):
        parts.append(new == changed.get(old.get_id(), old))
    return z3.And(parts)


def satisfiable(solver, *formulas):
    """Returns True if the formulas are consistent with the solver's assertions."""
    answer = solver.check(*formulas)
    if answer == z3.unknown:
        raise RuntimeError("the solver gave up: " + solver.reason_unknown())
    return answer == z3.sat


def failing(premises, lines):
    """Returns the names of the lines that do not follow from the premises."""
    solver = z3.Solver()
    solver.add(premises)
    if not satisfiable(solver, z3.Not(z3.And(list(lines.values())))):
        return []
    return [name for name, line in lines.items() if satisfiable(solver, z3.Not(line))]


def prove(system):
    """Returns (number of steps, obligations that fail)."""
    inv, inv_after = system.invariant(system.s), system.invariant(system.t)
    inv_before = z3.And(list(inv.values()))
    failed = {f"start: {line}" for line in failing([system.initial()], inv)}
    count = 0
    for name, relation in system.steps():
        count += 1
        # A step that is never possible would preserve any invariant.
        if not satisfiable(z3.Solver(), inv_before, relation):
            failed.add(f"{name}: never possible")
        failed |= {f"{name}: {line}" for line in failing([inv_before, relation], inv_after)}
    failed |= {f"claim {claim}" for claim in failing([inv_before], system.claims())}
    return count, sorted(failed)


def print_table(rows, markdown):
    if markdown:
        for number, row in enumerate(rows):
            print("| " + " | ".join(row) + " |")
            if number == 0:
                print("|" + "---|" * len(row))
        return
    widths = [max(len(row[column]) for row in rows) for column in range(len(rows[0]))]
    for row in rows:
        print("  ".join(cell.ljust(width) for cell, width in zip(row, widths)).rstrip())


def parse_arguments(description):
    """Returns the values of N to prove, and whether to print Markdown."""
    parser = argparse.ArgumentParser(description=description)
    parser.add_argument("--long", action="store_true", help="more values of N")
    parser.add_argument("--markdown", action="store_true", help="print the table as Markdown")
    arguments = parser.parse_args()
    return range(1, 10) if arguments.long else (1, 2, 3, 5), arguments.markdown


def check_all(make_system, cases, markdown):
    """Checks each case (variant, pair, N, quorum, what has to fail), prints a table and returns the exit status."""
    rows = [("variant", "pair", "size", "expected", "steps", "seconds", "result")]
    surprises = 0
    for variant, pair, nodes, quorum, must_fail in cases:
        began = time.monotonic()
        system = make_system(nodes, quorum, variant, pair)
        count, failed = prove(system)
        surprise = must_fail not in failed if must_fail else bool(failed)
        surprises += surprise
        result = "fails: " + ", ".join(failed) if failed else "proved"
        rows.append((variant, pair, f"N={nodes} q={system.quorum}", f"fails: {must_fail}" if must_fail else "proved",
                     str(count), f"{time.monotonic() - began:.1f}",
                     result + ("  <-- NOT AS EXPECTED" if surprise else "")))
        print("  ".join(rows[-1]), file=sys.stderr, flush=True)
    print_table(rows, markdown)
    return 1 if surprises else 0
