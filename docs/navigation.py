#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Prints the site's navigation as Doxygen pages: the groups of the manual's index, and the developers' pages."""

import pathlib
import re

ROOT = pathlib.Path(__file__).resolve().parents[1]


def name_of(path: pathlib.Path, place: str) -> str:
    """Returns Doxygen's name for a heading of a document, or for its "top"."""
    return re.sub(r"\W", "_", path.relative_to(ROOT).as_posix()) + "_" + place


def groups() -> dict[str, list[pathlib.Path]]:
    index = (ROOT / "docs/README.md").read_text(encoding="utf-8")
    parts = re.split(r"^\| \*\*(.*)\*\* \|", index, flags=re.MULTILINE)
    found = {title: [(ROOT / "docs" / path).resolve() for path in re.findall(r"\]\(([^)#]+\.md)\)", rows)]
             for title, rows in zip(parts[1::2], parts[2::2])}
    internals = ROOT / "docs/internals/README.md"
    names = re.findall(r"^\| \[.*?\]\((.*?)\)", internals.read_text(encoding="utf-8"), flags=re.MULTILINE)
    found["Internals"] = [internals, *(internals.with_name(name) for name in names)]
    found["Tests"] = [ROOT / "tests/README.md", *sorted((ROOT / "tests").glob("*/**/README.md"))]
    return found


def main() -> None:
    # Doxygen lists the functions and enumerations of a namespace only if that has a comment.
    for namespace in ("redlock", "redlock::hiredis", "redlock::testing", "redlock::asio"):
        print(f"/** @namespace {namespace}\n@brief Functions, types and constants. */")
    for number, (title, pages) in enumerate(groups().items()):
        items = "".join(f"- @subpage {name_of(page, 'top')}\n" for page in pages)
        print(f"/** @page part_{number} {title}\n\n{items}*/")


if __name__ == "__main__":
    main()
