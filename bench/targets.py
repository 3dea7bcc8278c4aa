# SPDX-License-Identifier: Apache-2.0
"""Reads the table of targets, targets.txt."""

import pathlib
from typing import NamedTuple

GOODPUT = "goodput/"  # starts the names of the benchmarks that goodput.sh runs; run.sh runs all others


class Figure(NamedTuple):
    benchmark: str
    counter: str


class Target(NamedTuple):
    claim: str
    figure: Figure
    bound: Figure | None  # what the figure is divided by
    is_upper: bool
    limit: float

    def is_met_by(self, value: float) -> bool:
        return value <= self.limit if self.is_upper else value >= self.limit

    def wanted(self) -> str:
        return f"{'≤' if self.is_upper else '≥'} {self.limit:.2f}"


def parse(line: str) -> Target:
    """Raises ValueError if the line is not a row of the table."""
    claim, benchmark, counter, base, wanted = (cell.strip() for cell in line.split("|"))
    relation, limit = wanted.split()
    if relation not in ("<=", ">="):
        raise ValueError(f"a target starts with <= or >=: {line}")
    other, _, base_counter = base.rpartition(" ")
    bound = None if base == "-" else Figure(other or benchmark, base_counter)
    return Target(claim, Figure(benchmark, counter), bound, relation == "<=", float(limit))


def read() -> list[Target]:
    lines = pathlib.Path(__file__).with_name("targets.txt").read_text(encoding="utf-8").splitlines()
    return [parse(line) for line in lines if line and not line.startswith("#")]
