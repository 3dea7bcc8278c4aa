# SPDX-License-Identifier: Apache-2.0
"""Reads what the goodput benchmark printed."""

import json
import pathlib
from typing import NamedTuple


class Point(NamedTuple):
    """The calls that ended within the window, at one load of one setting."""

    setting: str  # such as "permits/2ms"
    load: float  # in capacities
    capacity_per_s: float
    holders: int  # how many may hold at once; 0: any number
    hold_s: float
    window_s: float
    grants: int
    granted_p99_ms: float | None
    all_p99_ms: float | None
    most_holders: int
    latest_start_ms: float
    errors: dict[str, int]

    def grants_per_s(self) -> float:
        return self.grants / self.window_s

    def calls(self) -> int:
        return self.grants + sum(self.errors.values())


def read(path: pathlib.Path) -> dict[str, list[Point]]:
    """Returns the points of each setting."""
    settings: dict[str, list[Point]] = {}
    for line in path.read_text(encoding="utf-8").splitlines():
        point = Point(**json.loads(line))
        settings.setdefault(point.setting, []).append(point)
    return settings
