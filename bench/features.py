#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Times each feature through each interface, as a share of the hand-written lock's rate; see features/cells.txt.

It needs Asio and OpenSSL, starts its own servers, and takes about 3 minutes for each version after the build.
"""

import argparse
import os
import pathlib
import re
import subprocess
import sys
from statistics import median
from typing import NamedTuple

from tables import table

ROOT = pathlib.Path(__file__).resolve().parent.parent
TREE = "tree"


class Sample(NamedTuple):
    per_s: float
    client_us: float
    server_us: float


def measure(options: argparse.Namespace, version: str, way: str, callers: str, setting: str) -> Sample:
    words = [options.out / version / "features", way, callers, setting, str(options.seconds)]
    return Sample(*map(float, subprocess.check_output(words, timeout=60 + 2 * options.seconds).split()))


def rows_of(options: argparse.Namespace, versions: list[str], setting: str, callers: str,
            ways: list[str]) -> list[list[str]]:
    """Every other turn runs backwards, so that a machine that slows down favours nobody."""
    samples: dict[tuple[str, str], list[Sample]] = {(TREE, "by-hand"): []}
    samples |= {(version, way): [] for way in ways for version in versions}
    for turn in range(options.turns):
        for version, way in reversed(samples) if turn % 2 else samples:
            samples[version, way].append(measure(options, version, way, callers, setting))

    def ratio(way: str, other: tuple[str, str]) -> str:
        return f"{median(our.per_s / their.per_s for our, their in zip(samples[TREE, way], samples[other])):.2f}"

    def row(way: str) -> list[str]:
        per_s, client_us, server_us = map(median, zip(*samples[TREE, way]))
        return [f"{setting}/{callers}/{way}", f"{per_s:,.0f}", f"{client_us:.0f}", f"{server_us:.0f}",
                ratio(way, (TREE, "by-hand")), *(ratio(way, (version, way)) for version in versions[1:])]

    return [row(way) for way in ways]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--against", metavar="COMMIT", help="measure that commit too")
    parser.add_argument("--only", metavar="REGEX", default="", help="select cells, such as new/64/scope")
    parser.add_argument("--turns", type=int, default=5)
    parser.add_argument("--seconds", type=float, default=0.3, help="the length of one measurement")
    parser.add_argument("--out", type=pathlib.Path, default=ROOT / "build/features", help="where the builds are kept")
    options = parser.parse_args()
    if options.turns < 1 or not 0.05 <= options.seconds <= 60:
        parser.error("--turns must be at least 1, and --seconds from 0.05 to 60")
    options.out = options.out.resolve()
    lines = (ROOT / "bench/features/cells.txt").read_text(encoding="utf-8").splitlines()
    cells = [(setting, callers, chosen)
             for setting, callers, *ways in (line.split() for line in lines if not line.startswith("#"))
             if (chosen := [way for way in ways if re.search(options.only, f"{setting}/{callers}/{way}")])]
    if not cells:
        parser.error(f"no cell matches '{options.only}'")
    os.environ.pop("REDLOCK_QUARANTINE", None)
    versions = [TREE, *([options.against] if options.against else [])]
    try:
        for version in versions:
            subprocess.check_call(
                ["bench/build_program.sh", options.out, version, "bench/features/features.cpp", "all"], cwd=ROOT)
        rows = [row for cell in cells for row in rows_of(options, versions, *cell)]
    except subprocess.SubprocessError as error:
        sys.exit(f"bench/features.py: {error}")
    head = ["", "locks/s", "client, µs", "server, µs", "× by hand", *(f"× {version}" for version in versions[1:])]
    table("Locks and unlocks (medians of the turns)", head, rows)


if __name__ == "__main__":
    main()
