#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Checks that every link between documents points to an existing file and heading."""

import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
LINK = re.compile(r"\]\(([^)\s]+)\)")


def without_code(text):
    return re.sub(r"^ *```.*?^ *```|`[^`\n]*`", "", text, flags=re.MULTILINE | re.DOTALL)


def headings(path):
    """Returns the anchors of a document's headings, as GitHub forms them, and its explicit ones."""
    text = re.sub(r"^ *```.*?^ *```", "", path.read_text(encoding="utf-8"), flags=re.MULTILINE | re.DOTALL)
    found = re.findall(r"^#+ (.*)$", text, flags=re.MULTILINE)
    explicit = set(re.findall(r'<a id="([\w-]+)">', text))
    names = [re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-") for heading in found]
    return explicit | {*names, *(f"{name}-{number}" for name in names for number in range(1, names.count(name)))}


def problems():
    documents = [*ROOT.glob("*.md"), *(ROOT / "docs").rglob("*.md"), *(ROOT / "tests").rglob("*.md")]
    for path in documents:
        for target in LINK.findall(without_code(path.read_text(encoding="utf-8"))):
            if re.match(r"[a-z]+:", target):
                continue
            file, _, place = target.partition("#")
            other = (path.parent / file).resolve() if file else path
            if not other.exists():
                yield f"{path.relative_to(ROOT)}: {target} does not exist"
            elif place and other.suffix == ".md" and place not in headings(other):
                yield f"{path.relative_to(ROOT)}: {other.relative_to(ROOT)} has no heading #{place}"


if __name__ == "__main__":
    found = list(problems())
    print("\n".join(found))
    sys.exit(1 if found else 0)
