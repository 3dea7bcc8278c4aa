# SPDX-License-Identifier: Apache-2.0
"""Sums the comparison up in one table, with a line for each client and its servers."""

from collections.abc import Iterator

from markdown_tables import cell, layout
from results import Row
from ways import BY_HAND, ONE_SERVER, OURS, RELEASE

HEAD = ["way", "servers", "lock and unlock, ms", "different names, locks/s", "one name, locks/s",
        "with a server hung", "changes of holder/s", "the waiters' p99, ms"]
# The ways that a C++ program can use, with their names in the picture.
FOR_CPP = {BY_HAND: "hand-written SET NX", OURS: OURS, "PostgreSQL": "PostgreSQL",
           "redis-plus-plus": "redis-plus-plus", "etcd": "etcd"}
OUR_SETTINGS = ("defaults", "appendfsync always", "`unlock()`")


def counts(row: Row) -> bool:
    """A peer counts with all its settings, and this library only with its usual ones."""
    if row.way.shares_thread:
        return False
    if row.way.name == OURS:
        return row.way.settings in OUR_SETTINGS
    return row.way.name == BY_HAND or (row.way.name != RELEASE and ONE_SERVER not in row.way.parts)


def best(rows: list[Row], figure: str) -> str:
    sign = -1 if figure.endswith("_ms") else 1
    measured = [row for row in rows if any(row.values(figure))]
    if sign < 0:  # a time leaves out the calls that have not ended, so it would flatter their row
        measured = [row for row in measured if not any(each.timed_out for each in row.samples[figure])] or measured
    if measured:
        return cell(max(measured, key=lambda row: sign * (row.median(figure) or 0)), figure)
    return "stops" if any(figure in row.samples for row in rows) else "–"


def line(rows: list[Row]) -> list[str]:
    """The rows differ only in their settings. On one server, the rate is that of 64 threads."""
    is_single = rows[0].way.servers.count == 1
    return [best(rows, "near_ms"), best(rows, "near_rate_64" if is_single else "rate_64"), best(rows, "all_up"),
            "stops" if is_single else best(rows, "one_hung"), best(rows, "all_up_changes"),
            best(rows, "all_up_p99_ms")]


def place(row: Row) -> tuple[bool, bool, bool]:
    return row.way.name not in FOR_CPP, row.way.servers.count > 1, row.way.servers.writes_to_disk


def sections(rows: list[Row]) -> Iterator[str]:
    groups: dict[tuple[str, str], list[Row]] = {}
    for row in sorted(rows, key=place):
        if row.samples and counts(row):
            servers = f"{row.way.servers.count} {'on disk' if row.way.servers.writes_to_disk else 'in memory'}"
            groups.setdefault((row.client(), servers), []).append(row)
    if groups:
        yield "## Summary\n\n" + layout(HEAD, [[*names, *line(group)] for names, group in groups.items()], 2)
