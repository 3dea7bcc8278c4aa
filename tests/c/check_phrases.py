#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Checks that the library still has each phrase that src/redlock_c.cpp rewrites for C."""

import pathlib
import re
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]


def joined_literals(path):
    return re.sub(r'"\s*"', "", path.read_text(encoding="utf-8"))


table = joined_literals(ROOT / "src/redlock_c.cpp").partition("new Wording{{")[2].partition("}};")[0]
phrases = re.findall(r'\{"([^"]+)",', table)
library = "".join(joined_literals(path) for path in (ROOT / "include/redlock/detail").rglob("*.hpp"))
if not phrases:
    sys.exit("src/redlock_c.cpp has no phrases")
if missing := [phrase for phrase in phrases if phrase not in library]:
    sys.exit("\n".join(f"no message has '{phrase}'; update src/redlock_c.cpp" for phrase in missing))
