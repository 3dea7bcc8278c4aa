#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs clang-tidy on one file, unless the same input has passed before.

  tidy.py BUILD_FOLDER FILE    takes the compiler flags from the build
  tidy.py FILE -- FLAG...      for a file that no build on this machine compiles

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


def compilations_in(build, source):
    """Lists the build's commands for the file, without their output and input, each with its folder."""
    entries = json.loads((build / "compile_commands.json").read_text(encoding="utf-8"))
    commands = [(shlex.split(entry["command"]), entry["directory"]) for entry in entries
                if pathlib.Path(entry["file"]).resolve() == source]
    return [(words[:words.index("-o")], folder) for words, folder in commands]


def key_of(source, compilations):
    """Returns nothing if there is no compilation, because clang-tidy then guesses the flags."""
    if not compilations:
        return None
    commands = [(["clang-tidy", "--version"], ROOT), (["clang-tidy", "--dump-config", str(source), "--"], ROOT)]
    # Unlike plain preprocessing, this keeps the comments and the macros.
    commands += [([*words, "-E", "-frewrite-includes", str(source)], folder) for words, folder in compilations]
    digest = hashlib.sha256()
    for command, folder in commands:
        done = subprocess.run(command, cwd=folder, capture_output=True, check=False)
        if done.returncode != 0:
            return None
        digest.update((os.fsencode(" ".join(command)) + done.stdout).replace(os.fsencode(ROOT), b""))
    return digest.hexdigest()


def main():
    if sys.argv[2] == "--":
        source, options = pathlib.Path(sys.argv[1]).resolve(), sys.argv[2:]
        compilations = [(["clang++", *sys.argv[3:]], os.getcwd())]
    else:
        build, source = (pathlib.Path(argument).resolve() for argument in sys.argv[1:])
        options, compilations = ["-p", build], compilations_in(build, source)
    passed = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache") / "redlock" / "tidy"
    key = key_of(source, compilations)
    if key and (passed / key).exists():
        return 0
    status = subprocess.run(["clang-tidy", "--quiet", source, *options], check=False).returncode
    if status == 0 and key and key == key_of(source, compilations):  # the file may have been edited meanwhile
        passed.mkdir(parents=True, exist_ok=True)
        (passed / key).touch()
    return status


if __name__ == "__main__":
    sys.exit(main())
