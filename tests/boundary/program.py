# SPDX-License-Identifier: Apache-2.0
"""Builds the simulator on the edited headers, and runs one schedule in it."""

import concurrent.futures
import dataclasses
import os
import re
import shutil
import subprocess

from edits import HERE, Wrong, edited_files

ROOT = HERE.parent.parent
# Users have no assertions, so the core must not need them.
FLAGS = ["-std=c++23", "-O1", "-w", "-D_GLIBCXX_ASSERTIONS", "-pthread"]
CPU_TIME_S = 20


def must_work(command):
    done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
    if done.returncode != 0:
        errors = [line for line in done.stdout.splitlines() if re.search("error|undefined", line)]
        raise Wrong("the build failed:\n" + "\n".join(errors[:20] or [done.stdout[-500:]]))


def build(switches, folder, jobs):
    """Returns the program. One build serves all switches."""
    os.environ.setdefault("CCACHE_BASEDIR", str(ROOT))
    os.environ.setdefault("CCACHE_NOHASHDIR", "1")
    shutil.rmtree(folder / "include", ignore_errors=True)
    for path, text in edited_files(switches).items():
        (folder / path).parent.mkdir(parents=True, exist_ok=True)
        (folder / path).write_text(text, encoding="utf-8")
    units = {"simulators": ["boundary/switches.hpp", "sim/run.cpp", "sim/deep/run.cpp"],
             "main": ["boundary/switches.cpp", "boundary/schedule.cpp"]}
    includes = [f"-I{path}" for path in (folder / "include", ROOT / "include", ROOT / "tests")]
    compiler = ["ccache", "clang++-22"] if shutil.which("ccache") else ["clang++-22"]

    def compile_unit(name):
        unit = folder / f"{name}.cpp"
        unit.write_text("".join(f'#include "{source}"\n' for source in units[name]), encoding="utf-8")
        must_work([*compiler, *FLAGS, *includes, "-c", unit, "-o", unit.with_suffix(".o")])
        return unit.with_suffix(".o")

    with concurrent.futures.ThreadPoolExecutor(jobs) as pool:
        must_work(["clang++-22", *pool.map(compile_unit, units), "-lhiredis", "-pthread", "-o", folder / "schedule"])
    return folder / "schedule"


@dataclasses.dataclass
class Result:
    output: str
    has_crashed: bool

    def said(self, word):
        """Returns the rest of each line that begins with the word."""
        return re.findall(rf"^{word} (.*)", self.output, re.MULTILINE)

    @property
    def locks(self):
        return sum(map(int, self.said("locks")))

    @property
    def is_unfinished(self):
        return self.has_crashed or bool(self.said("unfinished"))


def simulate(program, family, seed, words):
    """Each schedule has a process of its own, because a mistake may crash it, or never end."""
    name, *options = family.split()
    limited = ["sh", "-c", f'ulimit -c 0; ulimit -t {CPU_TIME_S}; exec "$@"', "sh"]
    done = subprocess.run([*limited, program, name, str(seed), *options, *words], stdout=subprocess.PIPE,
                          stderr=subprocess.STDOUT, text=True, errors="replace", check=False)
    if done.returncode > 0:
        raise Wrong(f"the schedule {family} {seed} did not start: {done.stdout or 'there is no such family'}")
    return Result(done.stdout, done.returncode != 0)
