#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Checks that no header in the given folder uses a name from macros.txt, except while that macro is set aside."""

import re
import sys
from collections.abc import Iterator
from pathlib import Path

TOKEN = re.compile(
    r"""\#pragma\ (?P<action>push|pop)_macro\("(?P<macro>\w+)"\)
      | //[^\n]* | /\*.*?\*/ | R"(?P<end>\w*)\(.*?\)(?P=end)" | "(?:\\.|[^"\\\n])*" | '(?:\\.|[^'\\\n])' | \w+""",
    re.DOTALL | re.VERBOSE)


def problems_in(header: Path, macros: set[str]) -> Iterator[str]:
    text = header.read_text(encoding="utf-8")
    aside: set[str] = set()
    for token in TOKEN.finditer(text):
        if token["action"] == "push":
            aside.add(token["macro"])
        elif token["action"] == "pop":
            aside.remove(token["macro"])
        elif token[0] in macros and token[0] not in aside:
            line = text.count("\n", 0, token.start()) + 1
            yield f"{header}:{line}: {token[0]} is a macro of Qt or Xlib; use another name"
    for macro in aside:
        yield f"{header}: {macro} is not restored"


def main() -> None:
    macros = set(re.sub("#.*", "", Path(__file__).with_suffix(".txt").read_text(encoding="utf-8")).split())
    headers = sorted(Path(sys.argv[1]).rglob("*.h*"))
    if not headers:
        sys.exit(f"no headers in {sys.argv[1]}")
    if problems := [problem for header in headers for problem in problems_in(header, macros)]:
        sys.exit("\n".join(problems))


if __name__ == "__main__":
    main()
