# SPDX-License-Identifier: Apache-2.0
"""Draws the comparison's rates with gnuplot: a bar for each median, and a line for its range."""

import pathlib
import subprocess

from markdown_tables import cell
from results import Row
from ways import OURS, RELEASE

PANELS = {"rate_1": "new names, 1 caller", "rate_64": "new names, 64 callers", "all_up": "one name, 8 processes",
          "one_hung": "and a server hung", "one_killed": "or killed"}
LABELS_PX = 370
PANEL_PX = 180


def bar(row: Row, figure: str) -> str:
    values = row.values(figure) or [0]
    colour = 0xc0392b if row.way.name == OURS else 0x5d7fa3 if row.way.settings == "tuned" else 0xb4bdc6
    note = "" if any(values) else cell(row, figure)
    return f'{row.median(figure) or 0} {min(values)} {max(values)} {colour} "{note}"'


def draw(rows: list[Row], path: pathlib.Path, caption: str) -> bool:
    """Returns false if there is nothing to draw. The picture is for the manual, so it omits our earlier release."""
    rows = [row for row in rows if row.way.name != RELEASE and PANELS.keys() & row.samples.keys()]
    most = {figure: max([1, *(value for row in rows for value in row.values(figure))])
            for figure in PANELS if any(figure in row.samples for row in rows)}
    if not rows:
        return False
    width = LABELS_PX + PANEL_PX * len(most)
    labels = ", ".join(f'"{row.label()}" {number}' for number, row in enumerate(rows))
    script = f"""
set terminal svg size {width},{110 + 22 * len(rows)} font "sans-serif,12" background "white" noenhanced
set multiplot title "Locks per second; {caption}"
set tmargin 4
set bmargin 2
set yrange [{len(rows) - 0.5}:-0.5]
set ytics ({labels}) scale 0
set style fill solid noborder
set border 3 lc rgb "#666666"
set grid xtics lc rgb "#dddddd"
unset key
"""
    for number, figure in enumerate(most):
        # The panels for one name share their scale.
        end = most[figure] if "rate" in figure else max(value for key, value in most.items() if "rate" not in key)
        bars = "\n".join(bar(row, figure) for row in rows)
        script += f"""
$bars << END
{bars}
END
set lmargin at screen {(LABELS_PX + PANEL_PX * number) / width}
set rmargin at screen {(LABELS_PX + PANEL_PX * (number + 0.87)) / width}
set title "{PANELS[figure]}"
set xrange [0:{end * 1.05}]
set xtics {end / 2.5:.1g} nomirror
plot $bars using ($1/2):0:($1/2):(0.38):4 with boxxyerror lc rgb variable, \\
     $bars using 2:0:($3-$2):(0) with vectors nohead lc rgb "black", \\
     $bars using (0):0:5 with labels left offset 0.5,0
unset ytics
"""
    path.write_bytes(subprocess.check_output(["gnuplot"], input=f"{script}unset multiplot\n".encode()))
    return True
