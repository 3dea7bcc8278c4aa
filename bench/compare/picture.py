#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Draws the medians of the comparison's summary as SVG, for the ways that a C++ program can use.

  bench/compare/picture.py docs/reference/comparison.md >docs/reference/compare.svg
"""

import html
import itertools
import pathlib
import re
import sys
from collections.abc import Iterator

from summary import FOR_CPP, HEAD
from ways import OURS

# The titles of the summary's first four columns of figures.
PANELS = (("Lock and unlock", "ms; less is better"), ("Different names", "locks/s, 64 callers"),
          ("One name, held 1 ms", "locks/s, 8 processes"), ("With a server hung", "locks/s, 8 processes"))
SERVERS_PX, LABELS_PX, PANEL_PX, BAR_PX = 165, 270, 172, 104
TOP_PX, LINE_PX = 56, 30
OUR_COLOUR, PEER_COLOUR, GREY = "#c0392b", "#5d7fa3", "#666666"


def lines_of(markdown: str) -> Iterator[list[str]]:
    """Yields the name, the servers and the cells of each way that is drawn."""
    table = markdown.partition(f"| {' | '.join(HEAD)} |\n")[2].partition("\n\n")[0]
    for line in table.splitlines():
        way, *cells = (cell.strip() for cell in line.strip("|").split("|"))
        yield from ([name, *cells] for start, name in FOR_CPP.items() if way.startswith(start))


def median_of(cell: str) -> float:
    found = re.match(r"[\d,.]+", cell)
    return float(found[0].replace(",", "")) if found else 0


def text(x: float, y: float, words: str, colour: str = "black", is_bold: bool = False) -> str:
    weight = ' font-weight="bold"' if is_bold else ""
    return f'<text x="{x:g}" y="{y:g}" fill="{colour}"{weight}>{html.escape(words)}</text>'


def bar(x: float, y: float, cell: str, most: float, colour: str) -> Iterator[str]:
    if not median_of(cell):
        yield text(x, y, "not measured" if cell == "–" else cell, GREY)
        return
    width = round(BAR_PX * median_of(cell) / most, 1)
    yield f'<rect x="{x:g}" y="{y - 13:g}" width="{width:g}" height="17" fill="{colour}"/>'
    yield text(x + width + 5, y, cell.split()[0])


def draw(markdown: str) -> str:
    """Returns an empty text if there is nothing to draw."""
    lines = list(lines_of(markdown))
    if not lines:
        return ""
    most = [max(median_of(line[2 + panel]) for line in lines) for panel in range(len(PANELS))]
    most[2] = most[3] = max(most[2:])  # the panels for one name share their scale
    starts = [LABELS_PX + PANEL_PX * panel for panel in range(len(PANELS))]
    width, y = starts[-1] + PANEL_PX, TOP_PX
    parts = [text(SERVERS_PX, 22, "Servers", is_bold=True)]
    for x, (title, unit) in zip(starts, PANELS):
        parts += [text(x, 22, title, is_bold=True), text(x, 40, unit, GREY)]
    # A rule divides one server from several, and those in memory from those on disk.
    for _, group in itertools.groupby(lines, key=lambda line: (line[1].startswith("1 "), "disk" in line[1])):
        parts.append(f'<path d="M8 {y - 4}H{width - 8}" stroke="#cccccc"/>')
        for name, servers, *cells in group:
            parts += [text(8, y + 20, name, is_bold=name == OURS), text(SERVERS_PX, y + 20, servers, GREY)]
            for x, cell, end in zip(starts, cells, most):
                parts += bar(x, y + 20, cell, end, OUR_COLOUR if name == OURS else PEER_COLOUR)
            y += LINE_PX
        y += 8
    return "\n".join([f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{y}" viewBox="0 0 {width} {y}" '
                      'font-family="sans-serif" font-size="13">',
                      f'<rect width="{width}" height="{y}" fill="white"/>', *parts, "</svg>\n"])


def main() -> None:
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    chart = draw(pathlib.Path(sys.argv[1]).read_text(encoding="utf-8"))
    if not chart:
        sys.exit(f"{sys.argv[1]} has no table with the columns: {'; '.join(HEAD)}")
    sys.stdout.buffer.write(chart.encode())


if __name__ == "__main__":
    main()
