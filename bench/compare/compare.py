#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures ways to lock in turns, and writes the results; see ../compare.sh."""

import argparse
import concurrent.futures
import datetime
import functools
import json
import os
import pathlib
import platform
import shutil
import signal
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator

import holders
import markdown_tables
import one_server
import picture
import speed
import summary
from results import Row
from servers import REDIS_SERVER
from ways import HOLDERS, NEW_NAMES, ONE_NAME, ONE_SERVER, PARTS, all_ways


def in_turns(rows: list[Row], repetitions: int) -> Iterator[Row]:
    """Every other turn runs backwards, so that a machine that slows down favours nobody."""
    for turn in range(repetitions):
        yield from reversed(rows) if turn % 2 else rows


def measure(rows: list[Row], parts: list[str], repetitions: int, setting: speed.Setting) -> None:
    def rows_of(part: str) -> list[Row]:
        return [row for row in rows if part in parts and part in row.way.parts and not row.way.missing()]

    def attempt(part: str, scenario: Callable[[Row, speed.Setting], None], row: Row) -> None:
        sys.stderr.write(f"{datetime.datetime.now():%T} {part}: {row.label()}\n")
        try:
            scenario(row, setting)
        except (OSError, RuntimeError, subprocess.SubprocessError) as error:
            sys.stderr.write(f"  failed: {error}\n")
            row.errors.append(f"{part}: {error}")

    for part, scenario in ((NEW_NAMES, speed.new_names), (ONE_NAME, speed.one_name)):
        for row in in_turns(rows_of(part), repetitions):
            attempt(part, scenario, row)
    for load in one_server.LOADS:  # the rates of a share are measured within seconds of each other
        for row in in_turns(rows_of(ONE_SERVER), repetitions):
            attempt(ONE_SERVER, functools.partial(one_server.measure, load), row)
    for row in rows_of(HOLDERS):
        if row.way.frees_at_once:
            attempt(HOLDERS, holders.measure, row)
    # The others only wait for a ttl, so they can share the machine.
    with concurrent.futures.ThreadPoolExecutor(10) as pool:
        list(pool.map(lambda row: attempt(HOLDERS, holders.measure, row),
                      [row for row in rows_of(HOLDERS) if not row.way.frees_at_once]))


def output_of(*words: str) -> str:
    return subprocess.check_output(words, text=True).strip()


def versions(packages: pathlib.Path) -> Iterator[str]:
    """Yields those that no row names."""
    yield " ".join(output_of(REDIS_SERVER, "--version").replace("server v=", "").split()[:2])
    ioredis = packages / "node_modules/ioredis/package.json"
    if shutil.which("node") and ioredis.exists():
        yield f"Node.js {output_of('node', '--version').removeprefix('v')}"
        yield f"ioredis {json.loads(ioredis.read_bytes())['version']}"
    yield f"Python {platform.python_version()}"


def write(rows: list[Row], options: argparse.Namespace, disk: str) -> None:
    context = (f"Measured on {datetime.date.today()}, clients and servers on {os.cpu_count()} processors, "
               f"with `--seconds {options.seconds:g} --repetitions {options.repetitions}`: "
               f"{', '.join(versions(options.packages))}, data on {disk}.")
    left_out = sorted({f"Left out: {row.way.name}, because {need} is missing."
                       for row in rows for need in row.way.missing()})
    results = [{"way": row.way.name, "version": row.version, "language": row.way.language, "settings": row.way.settings,
                "servers": row.way.servers.count, "errors": row.errors,
                "samples": {figure: [each._asdict() for each in samples] for figure, samples in row.samples.items()}}
               for row in rows]
    (options.out / "compare.json").write_text(json.dumps({"context": context, "results": results}, indent=1) + "\n")
    text = "\n\n".join([context, *left_out, *summary.sections(rows), *markdown_tables.sections(rows)]) + "\n"
    (options.out / "compare.md").write_text(text, encoding="utf-8")
    print(text, flush=True)
    (options.out / "compare.svg").unlink(missing_ok=True)
    if chart := picture.draw(text):
        (options.out / "compare.svg").write_text(chart, encoding="utf-8")
    print(f"Written to {options.out}: compare.md, compare.json{', compare.svg' if chart else ''}", file=sys.stderr)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", type=pathlib.Path, required=True, help="where the C++ clients are")
    parser.add_argument("--packages", type=pathlib.Path, required=True, help="a folder with node_modules")
    parser.add_argument("--out", type=pathlib.Path, required=True)
    parser.add_argument("--seconds", type=float, default=1)
    parser.add_argument("--repetitions", type=int, default=3)
    parser.add_argument("--only", action="append", choices=PARTS)
    parser.add_argument("--way", action="append", help="only those whose names begin so")
    options = parser.parse_args()
    if not 0.1 <= options.seconds <= 600 or options.repetitions < 1:
        parser.error("--seconds must be from 0.1 to 600, and --repetitions at least 1")
    signal.signal(signal.SIGTERM, signal.default_int_handler)  # ends the servers too
    setting = speed.Setting(options.build.resolve(), options.out.resolve(), options.seconds)
    parts = options.only or list(PARTS)
    disk = output_of("df", "--output=fstype", str(setting.out)).split()[-1]
    with tempfile.TemporaryDirectory(dir="/dev/shm") as wills:
        ways = [way for way in all_ways(setting.build, options.packages.resolve(), wills)
                if set(parts) & set(way.parts)]
        rows = [Row(way) for way in ways if way.name.startswith(tuple(options.way or [""]))]
        if not rows:
            parser.error(f"--way must begin one of: {', '.join(sorted({way.name for way in ways}))}")
        if disk in ("tmpfs", "ramfs") and any(row.way.servers.writes_to_disk for row in rows):
            parser.error(f"{setting.out} is on {disk}, where fsync costs nothing; give --out a folder on a disk")
        measure(rows, parts, options.repetitions, setting)
    write(rows, options, disk)
    if defects := [f"{row.label()}: {defect}" for row in rows for defect in row.defects()]:
        sys.exit("\n".join(defects))
    if not any(row.samples for row in rows):
        sys.exit("nothing could be measured")


if __name__ == "__main__":
    main()
