# SPDX-License-Identifier: Apache-2.0
"""Builds and runs a catcher's program, against the unchanged library or against a mutant."""

import fcntl
import functools
import json
import os
import re
import select
import shutil
import subprocess
import threading

from mutants import MODEL, ROOT, Wrong

TESTS = ROOT / "tests"
SIMULATORS = {"simulator": "messages", "deep simulator": "streams"}
SIMULATIONS = {"messages": "sim/run.cpp", "streams": "sim/deep/run.cpp"}
SCHEDULES_MAX = 20_000
# The unchanged library gets fewer schedules here, because the suite sim runs many more on it.
SCHEDULES_OF_THE_LIBRARY = 1_000

# On a busy machine a test may fail or stall spuriously, so a failure counts only if it happens in every run.
RUNS = 3
# A mutant may hang. These limits, on seconds without output and on CPU seconds, are far above normal run times.
PATIENCE_S = {"test": 30, "simulator": 600}
CPU_TIME_S = {"test": 60, "simulator": 400}


@functools.cache
def test_sources():
    return {path: path.read_text(encoding="utf-8") for path in TESTS.rglob("*_test.cpp")}


@functools.cache
def file_of(test):
    """Returns the source file that defines the test `Suite.name`."""
    suite, _, name = test.partition(".")
    macro = re.compile(rf"^(TYPED_)?TEST(_F|_P)?\(\s*{re.escape(suite)}\s*,\s*{re.escape(name)}\s*\)", re.MULTILINE)
    found = [path for path, text in test_sources().items() if name in text and macro.search(text)]
    if len(found) != 1:
        raise Wrong(f"there are {len(found)} tests called {test}, expected one")
    return found[0]


@functools.cache
def sources_of(*tests):
    """Returns the tests' sources and those of the parts that they include, except support/, which no mutant changes."""
    files = [*tests]
    for file in files:
        text = file.read_text(encoding="utf-8")
        for name in re.findall(r'^#include "(?!support/)([^"]+)[.]hpp"', text, re.MULTILINE):
            parts = [TESTS / f"{name}{ending}" for ending in (".hpp", ".cpp", "_parts.cpp")]
            files += [part for part in parts if part.exists() and part not in files]
    if TESTS / SIMULATIONS["messages"] in files:
        files.append(TESTS / SIMULATIONS["streams"])  # they share a header
    return [file for file in files if file.suffix == ".cpp"]


class Workshop:
    """Builds the catchers' programs. Each is one translation unit that uses the library header-only, so code that a
    catcher does not use is not compiled. CMake builds what no mutant changes, and names the compiler and its flags."""

    def __init__(self, parent, jobs):
        parent = parent.resolve()
        self.folder = parent / "run"
        parent.mkdir(parents=True, exist_ok=True)
        self.in_use = open(self.folder.with_suffix(".lock"), "w", encoding="utf-8")
        try:
            fcntl.flock(self.in_use, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            raise Wrong(f"another run is using {parent}: choose a different folder with --build") from None
        shutil.rmtree(self.folder, ignore_errors=True)
        self.folder.mkdir()
        self.cmake = parent / "cmake"
        self.jobs = jobs
        self.must_work(["cmake", "--preset", "mutants", "-S", ROOT, "-B", self.cmake])
        self.settings = json.loads((self.cmake / "tests/mutants/workshop.json").read_text(encoding="utf-8"))
        self.compiler = [word for word in self.settings["compiler"] if word]
        self.flags = [*(flag for flag in self.settings["flags"] if flag), "-std=c++23", "-w"]
        self.locks = {}
        self.lock = threading.Lock()
        # The third-party headers are precompiled. ccache needs this setting to work with them.
        os.environ.setdefault("CCACHE_SLOPPINESS", "pch_defines,time_macros")
        self.must_work([self.compiler[-1], *self.flags, "-Xclang", "-fno-pch-timestamp", "-x", "c++-header",
                        TESTS / "mutants" / "others.hpp", "-o", self.folder / "others.pch"])

    def must_work(self, command):
        done = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=False)
        if done.returncode != 0:
            errors = [line for line in done.stdout.splitlines() if re.search("error|undefined|multiple", line)]
            raise Wrong("the build failed:\n" + "\n".join(errors[:5] or [done.stdout[-500:]]))

    def compile(self, source, target, folder, is_simulator):
        """Compiles one source. Headers in `folder` override the project's. Only simulators get the mutated model of
        Redis, because a test that compares the model with real nodes needs the original."""
        includes = [folder / "include", *([folder / "model/include"] if is_simulator else []), ROOT / "include", TESTS]
        flags = [*self.flags, *(["-O1"] if is_simulator else ["-include-pch", self.folder / "others.pch"])]
        self.must_work([*self.compiler, *flags, *(f"-I{path}" for path in includes), "-c", source, "-o", target])

    @functools.cache
    def build_archive(self, name):
        self.must_work(["cmake", "--build", self.cmake, "-j", str(self.jobs), "--target", f"redlock_mutant_{name}"])
        return self.settings[name]

    def archive_of(self, name):
        """Returns the tests' `support`, or both `simulations` of the unchanged library."""
        with self.lock_of(self.cmake):
            return self.build_archive(name)

    def lock_of(self, thing):
        """Returns the lock that keeps two threads from building the same thing."""
        with self.lock:
            return self.locks.setdefault(thing, threading.Lock())

    def simulator(self, depth, mutant=None):
        return self.program([TESTS / "mutants" / "schedules.cpp", TESTS / SIMULATIONS[depth]], mutant, depth)

    def tests(self, files, mutant=None):
        """Builds one program with all tests in the files."""
        return self.program(sources_of(*files), mutant)

    def program(self, sources, mutant, depth=None):
        folder = self.folder / (mutant.name if mutant else "library")
        target = folder / f"{sources[0].parent.name}-{depth or sources[0].stem}"
        with self.lock_of(target):
            if not target.exists():
                folder.mkdir(exist_ok=True)
                for path, text in (mutant.files() if mutant else {}).items():
                    copy = (folder / "model" if path.startswith(MODEL + "/") else folder) / path
                    copy.parent.mkdir(parents=True, exist_ok=True)
                    copy.write_text(text, encoding="utf-8")
                self.build(sources, target, folder, depth)
        return target

    def build(self, sources, target, folder, depth):
        unit = target.with_suffix(".cpp")
        unit.write_text("".join(f'#include "{source.relative_to(TESTS)}"\n' for source in sources), encoding="utf-8")
        self.compile(unit, target.with_suffix(".o"), folder, bool(depth))
        libraries = [self.archive_of("simulations" if depth else "support"), *self.settings["libraries"], "-pthread"]
        self.must_work([self.compiler[-1], target.with_suffix(".o"), *libraries, "-o", target])

    def clear(self, mutant):
        shutil.rmtree(self.folder / mutant.name, ignore_errors=True)


# ---- running ------------------------------------------------------------------------------------------


def output_of(command, kind):
    """Runs a program. Returns its output, and whether it exited normally."""
    limited = ["sh", "-c", f'ulimit -c 0; ulimit -t {CPU_TIME_S[kind]}; exec "$@"', "sh", *command]
    output = b""
    with subprocess.Popen(limited, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as process:
        while select.select([process.stdout], [], [], PATIENCE_S[kind])[0]:
            piece = os.read(process.stdout.fileno(), 1 << 16)
            output += piece
            if not piece:
                break
        else:
            process.kill()
        has_ended = process.wait() in (0, 1)
    return output.decode(errors="replace"), has_ended


def how_it_died(output):
    found = re.search(r"assertion failed: .*", output)
    return found[0] if found else "crashes or hangs"


def simulate(program, depth, count):
    """Says which schedule violates which property, or returns an empty string if none does."""
    output, has_ended = output_of([program, depth, str(count)], "simulator")
    found = re.search(r"^--family .* violates \w+", output, re.MULTILINE)
    if found:
        return found[0]
    return "" if has_ended else how_it_died(output)


def fails(program, test):
    """Says how a test fails in every run, or returns an empty string if it passes. Raises if the test is missing."""
    suite, _, name = test.partition(".")
    selection = f"{test}:*/{test}/*:{suite}/*.{name}:*/{suite}/*.{name}/*"
    for _ in range(RUNS):
        output, has_ended = output_of([program, f"--gtest_filter={selection}"], "test")
        if "[ RUN " not in output:
            raise Wrong(f"{program.name} has no test {test}")
        if has_ended and "[  FAILED  ]" not in output:
            if "[       OK ]" not in output:
                raise Wrong(f"{test} is skipped here")
            return ""
    return "fails" if has_ended or ": Failure" in output else how_it_died(output)


def notices(workshop, catcher, mutant=None):
    """Runs a catcher on a mutant or on the unchanged library. Returns an empty string if it finds nothing wrong."""
    depth = SIMULATORS.get(catcher)
    if depth:
        count = SCHEDULES_MAX if mutant else SCHEDULES_OF_THE_LIBRARY
        return simulate(workshop.simulator(depth, mutant), depth, count)
    return fails(workshop.tests([file_of(catcher)], mutant), catcher)


def find(workshop, mutant, pattern):
    """Returns the tests that fail on the mutant, from the files in tests/ that match the pattern. A test that crashes
    hides the tests after it."""
    files = sorted(TESTS.glob(pattern))
    if not files:
        raise Wrong(f"no file in tests/ matches {pattern!r}")
    output, _ = output_of([workshop.tests(files, mutant)], "test")
    begun = re.findall(r"^\[ RUN +\] (\S+)$", output, re.MULTILINE)
    passed = re.findall(r"^\[ +(?:OK|SKIPPED) +\] ([\w./]+)", output, re.MULTILINE)
    return [name for name in begun if name not in passed]
