# SPDX-License-Identifier: Apache-2.0
"""Formats the comparison's results as Markdown."""

import math
import statistics
from collections.abc import Iterator

from one_server import LOADS
from results import Row
from ways import BY_HAND, ONE_SERVER, OURS, RELEASE

TABLES = {
    "New names": {"rate_1": "1 caller, locks/s", "client_us_1": "client, µs", "node_us_1": "node, µs",
                  "rate_64": "64 callers, locks/s", "client_us_64": "client, µs", "node_us_64": "node, µs"},
    "Contention and a failed server": {"all_up": "all up, locks/s", "one_hung": "one hung", "one_killed": "one killed",
                                       "all_up_changes": "all up, changes of holder/s",
                                       "all_up_p99_ms": "all up, the waiters' p99, ms"},
    "Latency and a failed holder": {"near_ms": "near, ms", "far_ms": "0.8 ms away, ms",
                                    "after_kill_ms": "holder killed, ms",
                                    "ends_at_drop": "lock ends when the connection drops"},
}
MARKS = {"†": "A call was still waiting 1 s after the measurement.",
         "‡": "Some calls failed."}


def two_digits(value: float) -> str:
    rounded = float(f"{value:.2g}")
    return f"{rounded:,.{max(0, 1 - math.floor(math.log10(rounded)))}f}" if rounded else "0"


def with_range(values: list[float]) -> str:
    median, least, most = (two_digits(value) for value in (statistics.median(values), min(values), max(values)))
    return median if least == most else f"{median} ({least}–{most})"


def cell(row: Row, figure: str) -> str:
    samples, values = row.samples.get(figure, []), row.values(figure)
    timed_out, had_failures = any(each.timed_out for each in samples), any(each.had_failures for each in samples)
    if not any(values) and (timed_out or had_failures):
        return "timeout" if timed_out else "errors"
    if not values:
        return "–"
    if figure == "ends_at_drop":
        return "yes" if any(values) else "no"
    return with_range(values) + "†" * timed_out + "‡" * had_failures


def layout(head: list[str], lines: list[list[str]], text_columns: int) -> str:
    rule = "|" + "---|" * text_columns + "--:|" * (len(head) - text_columns)
    first, *others = ("| " + " | ".join(line) + " |" for line in (head, *lines))
    text = "\n".join([first, rule, *others])
    return "\n\n".join([text, *(f"{mark} {meaning}" for mark, meaning in MARKS.items() if mark in text)])


def table(rows: list[Row], columns: dict[str, str]) -> str:
    lines = [[row.name(), row.way.language, row.way.settings, *(cell(row, figure) for figure in columns)]
             for row in rows if columns.keys() & row.samples.keys()]
    return layout(["way", "client", "settings", *columns.values()], lines, 3) if lines else ""


def ratio(ours: list[Row], rivals: list[Row], title: str, target: float) -> list[str]:
    """Divides our rate by the fastest rival's, turn by turn. Gives no verdict if any of them lacks a turn."""
    rates = [row.values("rate_64") for row in ours + rivals]
    is_whole = all(each and all(each) and len(each) == len(rates[0]) for each in rates)
    if not (ours and rivals and is_whole):
        return [title, "–", f"at least {target:g}", "no data"]
    best = max(rivals, key=lambda row: row.median("rate_64") or 0)
    ratios = [our / their for our, their in zip(rates[0], best.values("rate_64"))]
    median = statistics.median(ratios)
    verdict = "met" if median >= target else f"MISSED by {two_digits(100 * (1 - median / target))} %"
    return [f"{title}: {best.label()}", with_range(ratios), f"at least {target:g}", verdict]


def targets(rows: list[Row]) -> str:
    ours = [row for row in rows if row.label() == f"{OURS} (defaults)"]
    lines = [ratio(ours, [row for row in rows if row.way.name == RELEASE], "the baseline", 0.95),
             ratio(ours, [row for row in rows if row.way.language == "Node.js"], "the best from npm", 2)]
    return layout(["our defaults with 64 callers, against", "ratio", "target", "verdict"], lines, 1)


def as_shares(row: Row, whole: Row) -> Row:
    """Divides the rates by those of `whole`, turn by turn. Leaves out a figure if either row lacks a turn."""
    shares = Row(row.way, row.version)
    for figure, samples in row.samples.items():
        rates = whole.values(figure)
        if len(rates) == len(samples) == len(whole.samples.get(figure, [])) and all(rates):
            for sample, rate in zip(samples, rates):
                shares.add(figure, sample._replace(value=sample.value and sample.value / rate))
    return shares


def one_server(rows: list[Row]) -> str:
    """The hand-written lock has locks per second, and the others a share of that. Without it, all have rates."""
    rows = [row for row in rows if ONE_SERVER in row.way.parts and row.samples]
    by_hand = next((row for row in rows if row.way.name == BY_HAND), None)
    lines = []
    for row in rows:
        shown, unit = (as_shares(row, by_hand), "share") if by_hand and row is not by_hand else (row, "locks/s")
        lines.append([row.name(), row.way.settings, unit, *(cell(shown, load.figure()) for load in LOADS)])
    return layout(["way", "settings", "unit", *(load.title() for load in LOADS)], lines, 3) if lines else ""


def sections(rows: list[Row]) -> Iterator[str]:
    for title, columns in TABLES.items():
        if text := table(rows, columns):
            yield f"## {title}\n\n{text}"
            if "rate_64" in columns:
                yield targets(rows)
    if text := one_server(rows):
        yield f"## One server\n\n{text}"
