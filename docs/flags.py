#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Writes the flags and variables of the command's manual page into docs/reference/command.md. It needs mandoc.

  flags.py            rewrites the text between the page's two markers
  flags.py --check    fails if that text is out of date

A row has the first sentence of its entry, and the sentence that begins with "The default".
"""

import pathlib
import re
import subprocess
import sys
from collections.abc import Iterator
from xml.etree import ElementTree
from xml.etree.ElementTree import Element

ROOT = pathlib.Path(__file__).resolve().parents[1]
SOURCE = "tools/command/redlock.1"
PAGE = "docs/reference/command.md"
BEGIN, END = f"<!-- docs/flags.py writes this from {SOURCE} -->\n", "<!-- end of the generated text -->\n"

# The sections that list flags or variables, with their subcommand. DESCRIPTION has a list for each subcommand.
SECTIONS = {"OPTIONS": "all", "RUNNING A JOB": "`run`", "WILLS": "`wills`"}


def plain(element: Element) -> str:
    return " ".join("".join(element.itertext()).split())


def markdown(element: Element) -> str:
    inner = "".join(markdown(child) + (child.tail or "") for child in element)
    return f"`{plain(element)}`" if element.tag in ("code", "var") else (element.text or "") + inner


def entries(parent: Element) -> Iterator[tuple[Element, Element]]:
    for listing in parent.findall("dl"):
        yield from zip(listing.findall("dt"), listing.findall("dd"))


def cells(term: Element, description: Element) -> str:
    names = ", ".join(f"`{name}`" for name in plain(term).split(", "))
    first, *others = re.split(r"(?<=\.) (?=[A-Z`])", " ".join(markdown(description).split()))
    return f"{names} | {' '.join([first, *(each for each in others if each.startswith('The default'))])}"


def generated() -> str:
    html = subprocess.run(["mandoc", "-T", "html", "-O", "fragment", ROOT / SOURCE], check=True, text=True,
                          stdout=subprocess.PIPE).stdout
    page = ElementTree.fromstring(f"<page>{html.replace('&nbsp;', ' ')}</page>")
    for argument in page.iter("var"):
        argument.text = plain(argument).upper()
    sections = {plain(section[0]): section for section in page.iterfind("div/section")}
    flags = [(scope, entry) for title, scope in SECTIONS.items() for entry in entries(sections[title])]
    flags += [(f"`{plain(name)}`", entry) for name, text in entries(sections["DESCRIPTION"]) for entry in entries(text)]
    lines = ["", "## Flags", "", "| subcommand | flag | meaning |", "|---|---|---|"]
    lines += [f"| {scope} | {cells(*entry)} |" for scope, entry in flags]
    lines += ["", "## Variables", "", "| variable | meaning |", "|---|---|"]
    lines += [f"| {cells(*entry)} |" for entry in entries(sections["ENVIRONMENT"])]
    return "\n".join(lines) + "\n\n"


def main() -> None:
    path = ROOT / PAGE
    text = path.read_text(encoding="utf-8")
    current = text[:text.index(BEGIN)] + BEGIN + generated() + text[text.index(END):]
    if "--check" not in sys.argv[1:]:
        path.write_text(current, encoding="utf-8")
    elif current != text:
        sys.exit(f"{PAGE} differs from {SOURCE}; edit the latter, and run docs/flags.py")


if __name__ == "__main__":
    main()
