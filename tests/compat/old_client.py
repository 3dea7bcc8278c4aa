#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Builds client.cpp with the headers of a release, from the git history, as SCRATCH/client.

  old_client.py COMMIT SCRATCH COMPILER...

The exit status is 77 if the checkout does not have the commit.
"""

import os
import pathlib
import shutil
import subprocess
import sys

HERE = pathlib.Path(__file__).resolve().parent
GIT = ["git", "-C", HERE.parents[1]]


def skip_without(commit):
    if not shutil.which("git") or subprocess.run([*GIT, "cat-file", "-e", commit], check=False).returncode:
        print(f"skipped: git finds no commit {commit} here; use a full clone, or run `git fetch --unshallow`")
        sys.exit(77)


def build(commit, scratch, *compiler):
    skip_without(commit)
    os.makedirs(scratch, exist_ok=True)
    headers = subprocess.check_output([*GIT, "archive", commit, "include"])
    subprocess.run(["tar", "-xC", scratch], input=headers, check=True)
    client = f"{scratch}/client"
    subprocess.check_call([*compiler, "-std=c++23", f"-I{scratch}/include", "-c", HERE / "client.cpp",
                           "-o", f"{client}.o"])
    subprocess.check_call([*compiler, f"{client}.o", "-lhiredis", "-pthread", "-o", client])


if __name__ == "__main__":
    build(*sys.argv[1:])
