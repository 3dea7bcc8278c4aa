# SPDX-License-Identifier: Apache-2.0
"""Draws grants per second and the p99 wait against the offered load, as SVG."""

import math
from collections.abc import Callable, Iterator

from goodput_points import Point

KINDS = {"lock": "A hot lock", "readers": "Readers", "permits": "Permits"}
ROUND_TRIPS = {"0.2ms": "#9aa5b1", "2ms": "#2c3e50", "60ms": "#c0392b"}
MEASURES: dict[str, Callable[[Point], float | None]] = {
    "grants per second": Point.grants_per_s,
    "p99 wait of a grant, ms": lambda point: point.granted_p99_ms,
}
LOADS = (0.1, 0.2, 0.5, 1, 2, 5, 10)
WIDTH, HEIGHT = 310, 230  # of a panel
LEFT, RIGHT, TOP, BOTTOM = 50, WIDTH - 20, 36, HEIGHT - 42  # of its plot
STYLE = (
    "text{font-family:sans-serif;font-size:11px;fill:#222}.title{font-size:13px;font-weight:bold}"
    ".x{text-anchor:middle}.y{text-anchor:end}polyline{fill:none;stroke-width:2}"
)

Curve = list[tuple[float, float]]  # load and value


def x_of(load: float) -> float:
    return LEFT + (RIGHT - LEFT) * math.log(load / LOADS[0]) / math.log(LOADS[-1] / LOADS[0])


def ticks_up_to(most: float) -> list[float]:
    """Returns at most six round numbers, from zero to `most` or beyond."""
    power = 10.0 ** math.floor(math.log10(most / 5))
    step = next(power * factor for factor in (1, 2, 5, 10) if 5 * power * factor >= most)
    return [step * i for i in range(math.ceil(most / step) + 1)]


def panel(title: str, curves: dict[str, Curve]) -> Iterator[str]:
    """Draws one curve for each colour."""
    ticks = ticks_up_to(max([5.0, *(value for curve in curves.values() for _, value in curve)]))

    def y_of(value: float) -> float:
        return BOTTOM - (BOTTOM - TOP) * value / ticks[-1]

    yield f'<text x="{LEFT}" y="20" class="title">{title}</text>'
    for tick in ticks:
        y = y_of(tick)
        yield f'<line x1="{LEFT}" y1="{y:.1f}" x2="{RIGHT}" y2="{y:.1f}" stroke="{"#ddd" if tick else "#555"}"/>'
        yield f'<text x="{LEFT - 6}" y="{y + 4:.1f}" class="y">{tick:,.0f}</text>'
    for load in LOADS:
        yield f'<text x="{x_of(load):.1f}" y="{BOTTOM + 16}" class="x">{load:g}</text>'
    yield f'<text x="{x_of(1):.1f}" y="{BOTTOM + 32}" class="x">offered load ÷ capacity</text>'
    for colour, curve in curves.items():
        places = [(f"{x_of(load):.1f}", f"{y_of(value):.1f}") for load, value in curve]
        if places:
            yield f'<polyline points="{" ".join(map(",".join, places))}" fill="none" stroke="{colour}"/>'
        yield from (f'<circle cx="{x}" cy="{y}" r="2.5" fill="{colour}"/>' for x, y in places)


def picture(settings: dict[str, list[Point]]) -> str:
    width, height = len(KINDS) * WIDTH, len(MEASURES) * HEIGHT + 30
    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{width}" height="{height}" viewBox="0 0 {width} {height}">',
        f'<style>{STYLE}</style>\n<rect width="{width}" height="{height}" fill="white"/>',
    ]
    for row, (what, measure) in enumerate(MEASURES.items()):
        for column, (kind, label) in enumerate(KINDS.items()):
            curves = {}
            for round_trip, colour in ROUND_TRIPS.items():
                points = settings.get(f"{kind}/{round_trip}", [])
                curves[colour] = [(point.load, value) for point in points if (value := measure(point)) is not None]
            parts.append(f'<g transform="translate({column * WIDTH},{row * HEIGHT})">')
            parts += [*panel(f"{label}: {what}", curves), "</g>"]
    for i, (round_trip, colour) in enumerate(ROUND_TRIPS.items()):
        x, y = LEFT + 150 * i, height - 20
        parts.append(f'<rect x="{x}" y="{y}" width="10" height="10" fill="{colour}"/>')
        parts.append(f'<text x="{x + 15}" y="{y + 9}">round trip {round_trip.replace("ms", " ms")}</text>')
    return "\n".join([*parts, "</svg>\n"])
