#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Draws architecture.svg, the graph of includes between the library's folders, from the #include lines.

  architecture.py [ROOT]            writes the picture to ROOT/docs/internals
  architecture.py --check [ROOT]    fails if the picture there is out of date

Each box is a folder of include/redlock/detail. The other headers are public, and form two more boxes: the vocabulary
types, which the folders include, and the rest. api/ holds the definitions for both, so it gets no arrow to the public
headers that it defines. The few public headers that base/ includes count as part of it. An arrow that follows from
other arrows is omitted. A cycle of includes is an error.
"""

import collections
import html
import pathlib
import re
import sys

PUBLIC = "public headers"
TYPES = "vocabulary types"
DEFINITIONS = "api/"
BASE = "base/"

INCLUDE = re.compile(r'^ *# *include *[<"]redlock/([^>"]+)[>"]', re.MULTILINE)

BOX_WIDTH, BOX_HEIGHT, COLUMN, ROW_GAP, MARGIN = 150, 28, 172, 44, 20


class Wrong(Exception):
    """An error whose message is shown to the user."""


# ---- folders -----------------------------------------------------------------------------------------------


def read_includes(root):
    """Maps each header to the library headers that it includes. Paths are relative to include/redlock."""
    headers = root / "include" / "redlock"
    includes = {}
    for path in sorted(headers.rglob("*.h*")):
        includes[path.relative_to(headers).as_posix()] = INCLUDE.findall(path.read_text(encoding="utf-8"))
    return includes


def directory_of(header):
    return header.split("/")[1] + "/" if header.startswith("detail/") else ""


def public_below(includes, is_start):
    """Returns the public headers that the chosen folders include, directly or through other public headers."""
    found = set()
    fresh = {used for header, all_used in includes.items() for used in all_used
             if is_start(directory_of(header)) and not directory_of(used)}
    while fresh:
        found |= fresh
        fresh = {used for header in fresh for used in includes.get(header, []) if not directory_of(used)} - found
    return found


def folders_of(includes):
    """Maps each header to its box: its folder, the vocabulary types, or the public headers."""
    boxes = dict.fromkeys(public_below(includes, lambda folder: folder not in ("", DEFINITIONS)), TYPES)
    boxes.update(dict.fromkeys(public_below(includes, lambda folder: folder == BASE), BASE))
    return {header: directory_of(header) or boxes.get(header, PUBLIC) for header in includes}


def arrows_of(includes, folders):
    """Maps each folder to the folders that it includes directly."""
    arrows = {folder: set() for folder in sorted(set(folders.values()))}
    for header, all_used in includes.items():
        for used in all_used:
            if used not in folders:
                raise Wrong(f"{header} includes {used}, which does not exist")
            here, there = folders[header], folders[used]
            if there == DEFINITIONS and not directory_of(header):
                here = PUBLIC
            if here != there and (here, there) != (DEFINITIONS, PUBLIC):
                arrows[here].add(there)
    return arrows


def all_below(arrows, folder, path=()):
    """Returns all folders that a folder includes, directly or indirectly."""
    if folder in path:
        raise Wrong("these folders include each other: " + " -> ".join([*path[path.index(folder):], folder]))
    below = set(arrows[folder])
    for other in arrows[folder]:
        below |= all_below(arrows, other, (*path, folder))
    return below


def reduced(arrows):
    """Removes the arrows that follow from other arrows."""
    below = {folder: all_below(arrows, folder) for folder in arrows}
    return {folder: sorted(used - {far for near in used for far in below[near]}) for folder, used in arrows.items()}


# ---- layout ----------------------------------------------------------------------------------------------


def floors_of(arrows):
    """Puts each folder on the lowest row that is above everything that it includes. The bottom row is 0."""
    floors = {}

    def floor_of(folder):
        if folder not in floors:
            floors[folder] = max((floor_of(used) + 1 for used in arrows[folder]), default=0)
        return floors[folder]

    for folder in arrows:
        floor_of(folder)
    return floors


def lines_of(arrows, floors):
    """Returns the points of each arrow as (floor, name), with a waypoint on every row that it crosses."""
    lines = []
    for folder, all_used in arrows.items():
        for used in all_used:
            between = [(floor, f"{folder} {used}") for floor in range(floors[folder] - 1, floors[used], -1)]
            lines.append([(floors[folder], folder), *between, (floors[used], used)])
    return lines


def order_of(floors, lines):
    """Orders the boxes and waypoints of each row from left to right, so that few lines cross."""
    rows = collections.defaultdict(list)
    for place in sorted({(floor, folder) for folder, floor in floors.items()} | {p for line in lines for p in line}):
        rows[place[0]].append(place)
    neighbours = collections.defaultdict(list)
    for line in lines:
        for upper, lower in zip(line, line[1:]):
            neighbours[upper].append(lower)
            neighbours[lower].append(upper)
    for sweep in range(8):
        middle = {place: x - (len(row) - 1) / 2 for row in rows.values() for x, place in enumerate(row)}
        for floor in sorted(rows, reverse=sweep % 2 == 0):
            wanted = {place: sum(middle[n] for n in neighbours[place]) / max(1, len(neighbours[place]))
                      for place in rows[floor]}
            rows[floor].sort(key=lambda place: (wanted[place], place))
            middle.update({place: x - (len(rows[floor]) - 1) / 2 for x, place in enumerate(rows[floor])})
    return rows


# ---- picture ---------------------------------------------------------------------------------------------


def draw_box(folder, x, y):
    yield (f'<rect x="{x - BOX_WIDTH / 2:.0f}" y="{y:.0f}" width="{BOX_WIDTH}" height="{BOX_HEIGHT}" rx="6" '
           'fill="#eef3fa" stroke="#3d5a80"/>')
    yield f'<text x="{x:.0f}" y="{y + 19:.0f}">{html.escape(folder)}</text>'


def draw(arrows):
    floors = floors_of(arrows)
    lines = lines_of(arrows, floors)
    rows = order_of(floors, lines)
    width = max(len(row) for row in rows.values()) * COLUMN + 2 * MARGIN
    places, boxes = {}, []
    top = MARGIN
    for floor in sorted(rows, reverse=True):
        for number, place in enumerate(rows[floor]):
            x = width / 2 + (number - (len(rows[floor]) - 1) / 2) * COLUMN
            places[place] = (x, top, top + BOX_HEIGHT)
            if place[1] in arrows:
                boxes += draw_box(place[1], x, top)
        top += BOX_HEIGHT + ROW_GAP
    paths = []
    for line in lines:
        points = [places[line[0]][::2]]
        points += [(places[p][0], y) for p in line[1:-1] for y in places[p][1:]]
        points.append(places[line[-1]][:2])
        paths.append(f'<polyline points="{" ".join(f"{x:.0f},{y:.0f}" for x, y in points)}" class="arrow"/>')
    return picture(width, top - ROW_GAP + MARGIN, [*paths, *boxes])


def picture(width, height, elements):
    return "\n".join([
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" viewBox="0 0 {width} {height}">',
        "<!-- made by docs/internals/architecture.py -->",
        "<style>text { font: bold 14px sans-serif; text-anchor: middle; fill: #222 }",
        ".arrow { fill: none; stroke: #3d5a80; stroke-width: 1.4; marker-end: url(#head) }</style>",
        '<defs><marker id="head" markerWidth="9" markerHeight="8" refX="8" refY="4" orient="auto">'
        '<path d="M0,0 L9,4 L0,8 z" fill="#3d5a80"/></marker></defs>',
        f'<rect width="{width}" height="{height}" fill="#fff"/>',
        *elements, "</svg>", ""])


def main():
    arguments = sys.argv[1:]
    is_check = "--check" in arguments
    roots = [argument for argument in arguments if argument != "--check"]
    root = pathlib.Path(roots[0]) if roots else pathlib.Path(__file__).resolve().parents[2]
    file = root / "docs" / "internals" / "architecture.svg"
    try:
        includes = read_includes(root)
        folders = folders_of(includes)
        drawn = draw(reduced(arrows_of(includes, folders)))
        if not is_check:
            file.write_text(drawn, encoding="utf-8")
        elif not file.is_file() or file.read_text(encoding="utf-8") != drawn:
            raise Wrong(f"{file} is out of date: run docs/internals/architecture.py")
    except Wrong as wrong:
        print(wrong)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main())
