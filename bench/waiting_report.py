#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Prints the table of waiting.sh from its turns.txt.

A line has a row's name, release, judged rate and least ratio, then the RATES of this tree and those of the release.
The exit status is 1 if a target is missed, and 2 if a release has no rate to compare with.
"""

import pathlib
import sys
from statistics import median

from tables import table

RATES = ("grants", "changes")


def report(lines: list[str]) -> int:
    turns: dict[tuple[str, ...], list[list[float]]] = {}
    for words in map(str.split, lines):
        turns.setdefault(tuple(words[:4]), []).append([float(word) for word in words[4:]])
    rows = []
    for (name, release, judged, least), figures in turns.items():
        for index, rate in enumerate(RATES):
            ours, theirs = ([turn[column] for turn in figures] for column in (index, index + len(RATES)))
            if rate != judged and not any(ours + theirs):
                continue
            comparison, verdict = ["-", "-"], "no data"
            if all(theirs):
                ratios = [our / their for our, their in zip(ours, theirs)]
                comparison = [f"{median(ratios):.3f}", f"{min(ratios):.2f} to {max(ratios):.2f}"]
                verdict = "met" if median(ratios) >= float(least) else "MISSED"
            target = [f"≥ {float(least):.2f}", verdict] if rate == judged else ["", ""]
            rows.append([name, rate, f"{median(ours):,.0f}", f"{median(theirs):,.0f}", release, *comparison, *target])
    head = ["", "per second", "this tree", "release", "", "ratio", "range", "target", ""]
    table("Grants and changes of holder (medians of the turns)", head, rows)
    count = [row[-1] for row in rows].count
    print(f"\nTargets: {count('met')} met, {count('MISSED')} missed, {count('no data')} without data")
    if count("no data"):
        return 2
    return 1 if count("MISSED") else 0


if __name__ == "__main__":
    sys.exit(report(pathlib.Path(sys.argv[1]).read_text(encoding="utf-8").splitlines()))
