#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs clang-tidy on the files whose input has not passed before.

  tidy.py [--quick] [--since=COMMIT] BUILD_FOLDER FILE...    takes the compiler flags from the build
  tidy.py FILE... -- FLAG...                                 for files that no build on this machine compiles

--since reads only the files that differ from that commit, and one more for each header that differs.

--quick runs the same checks several times as fast, and may miss a finding:

- It reads the files of one target as one text. If that text fails, it reads each file alone, and that decides.
- The static analyzer follows fewer paths and calls, and skips the tests.

The input is the file with all that it includes, its compiler flags, the checks and the version of clang-tidy. Each
pass leaves an empty file in ${XDG_CACHE_HOME:-~/.cache}/redlock/tidy, which all checkouts share.
"""

import concurrent.futures
import dataclasses
import functools
import hashlib
import json
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[1]
PASSED = pathlib.Path(os.environ.get("XDG_CACHE_HOME") or pathlib.Path.home() / ".cache") / "redlock" / "tidy"
SHALLOW = tuple(f"--extra-arg={word}" for word in ("-Xclang", "-analyzer-config", "-Xclang", "mode=shallow"))
NO_ANALYZER = ("--checks=-clang-analyzer-*",)


@dataclasses.dataclass(frozen=True)
class Source:
    path: pathlib.Path
    options: tuple  # these tell clang-tidy the compiler flags
    command: tuple = ()  # the compiler and its flags; empty if clang-tidy has to guess them
    folder: str = "."  # the command's working directory
    target: str = ""  # empty if the file must be read alone
    depth: tuple = ()  # the options that limit what clang-tidy reads


@functools.cache
def includes_of(path):
    """Returns the project's headers that the file includes directly."""
    names = re.findall(r'^#include [<"](.*?)[>"]', path.read_text(encoding="utf-8"), re.MULTILINE)
    folders = (path.parent, *(ROOT / name for name in ("include", "tests", "tools/command", "examples")))
    return {(folder / name).resolve() for name in names for folder in folders if (folder / name).is_file()}


def files_in(path):
    """Returns the file and all the project's headers that it includes."""
    found, fresh = set(), {path}
    while fresh:
        found |= fresh
        fresh = set().union(*map(includes_of, fresh)) - found
    return found


def changed_since(commit, paths):
    """Chooses among the paths so that each changed file is read once, if any of them includes it."""
    listings = (["diff", "--name-only", commit], ["ls-files", "--others", "--exclude-standard"])
    unread = {ROOT / name for words in listings
              for name in subprocess.check_output(["git", "-C", ROOT, *words], text=True).splitlines()}
    for path in sorted(paths, key=lambda path: path not in unread):
        files = files_in(path)
        if files & unread:
            unread -= files
            yield path


def sources_in(build, paths, is_quick):
    entries = json.loads((build / "compile_commands.json").read_text(encoding="utf-8"))
    by_path = {pathlib.Path(entry["file"]).resolve(): entry for entry in entries}
    for path in paths:
        depth = ()
        if is_quick:
            depth = NO_ANALYZER if path.is_relative_to(ROOT / "tests") else SHALLOW
        if path not in by_path:
            yield Source(path, ("-p", build), depth=depth)
            continue
        words = shlex.split(by_path[path]["command"])
        output = words.index("-o")
        target = re.search(r"CMakeFiles/([^/]+)[.]dir/", words[output + 1])[1] if is_quick else ""
        yield Source(path, ("-p", build), tuple(words[:output]), by_path[path]["directory"], target, depth)


@functools.cache
def tidy():
    """clang-tidy may pick an older libstdc++ than clang++ does, because it reads no configuration file."""
    start_file = subprocess.check_output(["clang++-22", "-print-file-name=crtbegin.o"], text=True)
    return "clang-tidy-22", "--quiet", f"--extra-arg=--gcc-install-dir={os.path.dirname(start_file)}"


@functools.cache
def tidy_says(*arguments):
    return subprocess.check_output(["clang-tidy-22", *arguments], text=True)


def checks_for(source):
    return tidy_says("--dump-config", str(source.path.parent / "any.cpp"), "--")


def record_of(source):
    """Returns the file that records a pass of this input, or nothing if the input is unknown."""
    if not source.command:
        return None
    # Unlike plain preprocessing, this keeps the comments and the macros.
    done = subprocess.run([*source.command, "-E", "-frewrite-includes", source.path], cwd=source.folder,
                          capture_output=True, check=False)
    if done.returncode != 0:
        return None
    words = [*tidy(), tidy_says("--version"), checks_for(source), *source.command, source.target, *source.depth]
    settings = os.fsencode("\n".join(words))
    return PASSED / hashlib.sha256((settings + done.stdout).replace(os.fsencode(ROOT), b"")).hexdigest()


def passes_alone(source):
    done = subprocess.run([*tidy(), *source.depth, source.path, *source.options], check=False,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    if done.returncode != 0:
        os.write(1, done.stdout)
    return done.returncode == 0


def pass_together(sources):
    """Copies the files into one instead of including them, because several checks read only the main file."""
    first = sources[0]
    folders = sorted({f"-iquote{source.path.parent}" for source in sources})
    with tempfile.TemporaryDirectory() as scratch:
        # The text gets the checks of the first file's folder.
        folder = first.path.parent.relative_to(ROOT)
        text = pathlib.Path(scratch, folder, "together.cpp")
        text.parent.mkdir(parents=True)
        for config in (place / ".clang-tidy" for place in (folder, *folder.parents)):
            if (ROOT / config).exists():
                shutil.copy(ROOT / config, scratch / config)
        # After an #undef, readability-duplicate-include forgets the earlier includes.
        text.write_bytes(b"\n#undef REDLOCK_NEXT_FILE\n".join(source.path.read_bytes() for source in sources))
        done = subprocess.run([*tidy(), *first.depth, text, "--", *first.command[1:], *folders],
                              cwd=first.folder, capture_output=True, text=True, errors="replace", check=False)
    if done.returncode != 0:
        print(f"{first.target}: reading {len(sources)} files one by one, which is slow. Together they give:\n"
              f"{done.stdout or done.stderr}", flush=True)
    return done.returncode == 0


def groups_of(sources):
    """Lists the groups that can be read together, the largest first so that no processor waits at the end."""
    groups = {}
    for source in sources:
        groups.setdefault((source.target or source.path, source.command, checks_for(source)), []).append(source)
    return sorted(groups.values(), key=lambda group: -sum(source.path.stat().st_size for source in group))


def check(sources):
    """Returns true if all pass."""
    with concurrent.futures.ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
        records = dict(zip(sources, pool.map(record_of, sources)))
        unread = [source for source, record in records.items() if not (record and record.exists())]

        def attempt(group):
            is_clean = passes_alone(group[0]) if len(group) == 1 else pass_together(group)
            for source in group:
                if is_clean and records[source] and records[source] == record_of(source):  # unless edited meanwhile
                    PASSED.mkdir(parents=True, exist_ok=True)
                    records[source].touch()
            return is_clean

        groups = groups_of(unread)
        failed = [group for group, is_clean in zip(groups, pool.map(attempt, groups)) if not is_clean]
        alone = list(pool.map(attempt, [[source] for group in failed if len(group) > 1 for source in group]))
    print(f"clang-tidy read {len(unread)} files; {len(records) - len(unread)} more have passed before")
    return all(alone) and all(len(group) > 1 for group in failed)


def main(arguments):
    if "--" in arguments:
        end = arguments.index("--")
        return check([Source(pathlib.Path(name).resolve(), tuple(arguments[end:]), ("clang++-22", *arguments[end + 1:]))
                      for name in arguments[:end]])
    paths = [pathlib.Path(name).resolve() for name in arguments if not name.startswith("--")]
    if len(paths) < 2:
        sys.exit(__doc__)
    build, *paths = paths
    for word in arguments:
        if word.startswith("--since="):
            paths = list(changed_since(word.removeprefix("--since="), paths))
    return check(list(sources_in(build, paths, "--quick" in arguments)))


if __name__ == "__main__":
    sys.exit(0 if main(sys.argv[1:]) else 1)
