# SPDX-License-Identifier: Apache-2.0
"""Prints figures as tables of text."""

from collections.abc import Sequence
from typing import NamedTuple

from targets import Target


class Outcome(NamedTuple):
    """What was measured for a target. None: no data."""

    target: Target
    figure: float | None
    bound: float | None
    value: float | None  # what the target is for

    def verdict(self) -> str:
        if self.value is None:
            return "no data"
        return "met" if self.target.is_met_by(self.value) else "MISSED"


def show(value: float | None, form: str) -> str:
    return format(value, form) if value is not None else "-"


def table(title: str, head: list[str], rows: list[list[str]]) -> None:
    """Prints rows that hold at least one figure, columns aligned."""
    rows = [row for row in rows if any(cell != "-" for cell in row[1:])]
    if not rows:
        return
    widths = [max(len(row[i]) for row in [head, *rows]) for i in range(len(head))]
    print(f"\n{title}")
    for row in [head, *rows]:
        cells = [cell.ljust(width) if i == 0 else cell.rjust(width) for i, (cell, width) in enumerate(zip(row, widths))]
        print("  " + "  ".join(cells).rstrip())


def print_outcomes(title: str, outcomes: Sequence[Outcome]) -> None:
    """Prints each figure beside its bound and its target, and counts the verdicts."""

    def amount(value: float | None) -> str:
        return show(value, ",.0f" if value is not None and value >= 100 else ".2f")

    rows = [
        [each.target.claim, amount(each.figure), amount(each.bound), show(each.value, ".2f"), each.target.wanted(),
         each.verdict()]
        for each in outcomes
    ]
    table(title, ["", "figure", "bound", "ratio", "target", ""], rows)
    count = [each.verdict() for each in outcomes].count
    print(f"\nTargets: {count('met')} met, {count('MISSED')} missed, {count('no data')} without data")
