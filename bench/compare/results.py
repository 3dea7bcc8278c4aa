# SPDX-License-Identifier: Apache-2.0
"""Holds what was measured, and says which results are worthless."""

import dataclasses
import statistics
from collections.abc import Iterator
from typing import NamedTuple

from ways import ONE_SERVER, OURS, RELEASE, Way


class Sample(NamedTuple):
    """One repetition of one figure."""

    value: float | None
    timed_out: bool = False
    had_failures: bool = False


@dataclasses.dataclass
class Row:
    way: Way
    version: str = ""
    samples: dict[str, list[Sample]] = dataclasses.field(default_factory=dict)
    errors: list[str] = dataclasses.field(default_factory=list)

    def add(self, figure: str, sample: Sample) -> None:
        self.samples.setdefault(figure, []).append(sample)

    def values(self, figure: str) -> list[float]:
        return [sample.value for sample in self.samples.get(figure, []) if sample.value is not None]

    def median(self, figure: str) -> float | None:
        return statistics.median(self.values(figure)) if self.values(figure) else None

    def client(self) -> str:
        return self.way.name if self.way.name in (OURS, RELEASE) else f"{self.way.name} {self.version}".strip()

    def name(self) -> str:
        name = self.client()
        count = self.way.servers.count
        is_usual = count == 5 or ONE_SERVER in self.way.parts
        return name if is_usual else f"{name}, {count} server{'s' if count > 1 else ''}"

    def label(self) -> str:
        return f"{self.name()} ({self.way.settings})"

    def defects(self) -> Iterator[str]:
        yield from self.errors
        for figure in self.samples:
            must_lock = figure in ("near_ms", "far_ms", "all_up") or "rate_" in figure
            if not must_lock or any(self.values(figure)):
                continue
            # Some peers block each other, and that is a result.
            if figure != "all_up" or self.way.name == OURS or not all(each.timed_out for each in self.samples[figure]):
                yield f"{figure}: no lock was taken although all servers were up"
        if overlaps := sum(self.values("overlaps")):
            yield f"two processes held the lock at once, {overlaps:.0f} times"
        if self.way.name == OURS and any(self.values("ends_at_drop")):
            yield "two holders after the connections were dropped"
