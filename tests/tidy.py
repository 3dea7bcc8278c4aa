#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs clang-tidy on one file, unless the same input has passed before:  tidy.py BUILD_FOLDER FILE

The input is the file with all that it includes, its compiler flags, the checks and the version of clang-tidy. Each
pass leaves an empty file in ${XDG_CACHE_HOME:-~/.cache}/redlock/tidy, which all checkouts share.
"""

import hashlib
import json
import os
import pathlib
import shlex
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[1]


def key_of(build, source):
    """Returns nothing if the build does not compile the file, because clang-tidy then guesses its flags."""
    entries = json.loads((build / "compile_commands.json").read_text(encoding="utf-8"))
    entries = [entry for entry in entries if pathlib.Path(entry["file"]).resolve() == source]
    if not entries:
        return None
    commands = [(["clang-tidy", "--version"], ROOT), (["clang-tidy", "--dump-config", str(source), "--"], ROOT)]
    for entry in entries:
        words = shlex.split(entry["command"])
        # Unlike plain preprocessing, this keeps the comments and the macros.
        commands.append(([*words[:words.index("-o")], "-E", "-frewrite-includes", str(source)], entry["directory"]))
    digest = hashlib.sha256()
    for command, folder in commands:
        done = subprocess.run(command, cwd=folder, capture_output=True, check=False)
        if done.returncode != 0:
            return None
        digest.update((os.fsencode(" ".join(command)) + done.stdout).replace(os.fsencode(ROOT), b""))
    return digest.hexdigest()


def main():
    build, source = (pathlib.Path(argument).resolve() for argument in sys.argv[1:])
    passed = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache") / "redlock" / "tidy"
    key = key_of(build, source)
    if key and (passed / key).exists():
        return 0
    status = subprocess.run(["clang-tidy", "--quiet", "-p", build, source], check=False).returncode
    if status == 0 and key and key == key_of(build, source):  # the file may have been edited meanwhile
        passed.mkdir(parents=True, exist_ok=True)
        (passed / key).touch()
    return status


if __name__ == "__main__":
    sys.exit(main())
