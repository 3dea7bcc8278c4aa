#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Prints the results of the goodput benchmark as tables, and draws them as a picture.

The exit status is 1 if a value is impossible or a setting has no data. A missed target does not change it.
"""

import argparse
import pathlib
import sys
from collections.abc import Iterator

import goodput_points
import targets
from goodput_picture import picture
from goodput_points import Point
from tables import Outcome, print_outcomes, show, table

LEAST_LOAD, OVERLOAD = 0.1, 10


def print_setting(name: str, points: list[Point]) -> None:
    codes = sorted({code for point in points for code in point.errors})
    rows = []
    for point in points:
        counts = [point.grants, *(point.errors.get(code, 0) for code in codes)]
        rows.append([
            f"{point.load:g} ×",
            f"{point.load * point.capacity_per_s:.0f}",
            f"{point.grants_per_s():.0f}",
            show(point.granted_p99_ms, ".1f"),
            show(point.all_p99_ms, ".1f"),
            f"{point.latest_start_ms:.1f}",
            *(f"{count / max(point.calls(), 1):.1%}" for count in counts),
        ])
    head = ["load", "offered/s", "grants/s", "p99 of grants", "of all calls", "latest start", "granted", *codes]
    table(f"{name}: capacity {points[0].capacity_per_s:.0f} per second (times in ms)", head, rows)


def outcome_of(target: targets.Target, points: list[Point]) -> Outcome:
    overloaded = next((point.grants_per_s() for point in points if point.load == OVERLOAD), None)
    if overloaded is None or target.bound is None:
        return Outcome(target, None, None, None)
    # Without the floor, a single grant under overload would meet the target if no other load got one.
    peak = max(LEAST_LOAD * points[0].capacity_per_s, *(point.grants_per_s() for point in points))
    counters = {"overloaded_per_s": overloaded, "peak_per_s": peak}
    figure, bound = counters[target.figure.counter], counters[target.bound.counter]
    return Outcome(target, figure, bound, figure / bound)


def impossibilities(point: Point) -> Iterator[str]:
    if point.calls() == 0:
        yield "no call ended"
    if point.holders and point.most_holders > point.holders:
        yield f"{point.most_holders} calls held it at once"
    if point.holders and point.grants > point.holders * (point.window_s / point.hold_s + 1):
        yield f"{point.grants} holds do not fit into the window"


def main(words: list[str]) -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("lines", type=pathlib.Path, help="what redlock_bench_goodput printed")
    parser.add_argument("--svg", type=pathlib.Path, help="write the picture here")
    parser.add_argument("--partial", action="store_true", help="a setting that did not run is no failure")
    arguments = parser.parse_args(words)
    settings = goodput_points.read(arguments.lines)
    failures = [] if settings else ["no data: no benchmark ran"]
    for name, points in settings.items():
        print_setting(name, points)
        for point in points:
            where = f"{name} at {point.load:g} times the capacity"
            failures += [f"impossible: {where}: {what}" for what in impossibilities(point)]
    outcomes = []
    for target in targets.read():
        name = target.figure.benchmark.removeprefix(targets.GOODPUT)
        if name in settings or (name != target.figure.benchmark and not arguments.partial):
            outcomes.append(outcome_of(target, settings.get(name, [])))
    title = "Grants per second at ten times the capacity (bound: the peak, but at least a tenth of the capacity)"
    print_outcomes(title, outcomes)
    failures += [f"no data: {each.target.figure.benchmark}" for each in outcomes if each.value is None]
    if arguments.svg:
        arguments.svg.write_text(picture(settings), encoding="utf-8")
    for failure in failures:
        print(failure, file=sys.stderr)
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
