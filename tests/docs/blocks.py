#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Checks that every C++ block in the documents compiles, and so does the tour in redlock.hpp.

  blocks.py COMPILER [OPTION...]

Each block becomes the body of a coroutine. GIVEN declares the names that the documents use without introducing them.
A comment on the line before a block changes how the block is compiled:

  <!-- given: DECLARATIONS -->               adds declarations
  <!-- given: ... local: DECLARATIONS -->    also adds local variables
  <!-- as TYPE, given: ... -->               sets the coroutine's return type
  <!-- examples/... -->                      skips the block; another test compares it with the example

The tour's code is the comment lines that start with "//" and five spaces. Together they are the body of main().
"""

import functools
import pathlib
import re
import subprocess
import sys

ROOT = pathlib.Path(__file__).resolve().parents[2]
BLOCK = re.compile(r"(?:^<!-- (?P<marker>.*?) -->\n)?^(?P<indent> *)```cpp\n(?P<code>.*?)^ *```", re.MULTILINE | re.DOTALL)
TOUR = "include/redlock/redlock.hpp"
GIVEN = """
using namespace std::chrono_literals;
const std::string nodes = "redis://10.0.0.1,redis://10.0.0.2,redis://10.0.0.3";
extern redlock::Redlock& locks;
extern redlock::Result<redlock::Lock>& lock;
extern std::stop_token stop;
"""
HEADERS = ("iostream", "memory", "shared_mutex", "string", *(f"redlock/{name}.hpp" for name in (
    "async", "check", "events", "fencing", "leader", "mutex", "observer", "redlock")))


def is_program(code):
    return "int main(" in code


def unit(path, line, marker, code):
    """Returns the headers that a block includes itself, and a definition whose compiler errors point into the document."""
    include = r"^ *#include *<.*?>"
    own = tuple(name.strip() for name in re.findall(include, code + "\n" + marker.replace("#", "\n#"), re.MULTILINE))
    code = re.sub(include, "", code, flags=re.MULTILINE)
    kind, _, given = re.sub(include[1:], "", marker).rpartition("given:")
    given, _, local = given.partition("local:")
    kind = kind.removeprefix("as ").strip(", ") or "redlock::Task<>"
    scope = re.sub(r"\W", "_", f"{path}_{line}")
    # The inner braces let the block redeclare the names in GIVEN.
    return own, (f"namespace {scope} {{\n{GIVEN}\n{given}\n"
                 f"{kind} block() {{\n{local}\n{{\n#line {line} \"{path}\"\n{code}\n}}\nco_return;\n}}\n}}\n")


def blocks():
    for path in [ROOT / "README.md", *sorted((ROOT / "docs").rglob("*.md"))]:
        text = path.read_text(encoding="utf-8")
        for found in BLOCK.finditer(text):
            marker = found["marker"] or ""
            if not marker.startswith("examples/"):
                line = text.count("\n", 0, found.start("code")) + 1
                yield path.relative_to(ROOT).as_posix(), line, marker, found["code"]


def tour():
    """Returns the tour as a program that includes only what the tour tells its reader to include."""
    lines = (ROOT / TOUR).read_text(encoding="utf-8").splitlines()
    code = "\n".join(line.removeprefix("//") if line.startswith("//     ") else "" for line in lines)
    if not code.strip():
        sys.exit(f"{TOUR} has no tour")
    return ("#include <iostream>\n#include <redlock/redlock.hpp>\nusing namespace std::chrono_literals;\n"
            f"int main() {{\n#line 1 \"{TOUR}\"\n{code}\n}}\n")


def compile_text(compiler, text, *options):
    return subprocess.run([*compiler, *options, "-x", "c++", "-"], input=text, capture_output=True, encoding="utf-8", check=False)


@functools.cache
def missing_header(compiler, includes):
    """Returns the header of another library that these lines need and that is not installed, if any."""
    errors = compile_text(compiler, "\n".join(includes), "-M").stderr
    found = re.search(r"fatal error: '?((?!redlock/)[^' :]*)'?(: No such file| file not found)", errors)
    return found and found[1]


def main():
    compiler = (*sys.argv[1:], "-std=c++23", f"-I{ROOT}/include", "-DREDLOCK_COMPILED",
                # Debian 12's Asio does not detect that clang++ supports coroutines.
                "-DASIO_HAS_CO_AWAIT=1", "-DASIO_HAS_STD_COROUTINE=1")
    # All blocks but whole programs share one source file, because parsing the headers takes longer than any block.
    includes, definitions, programs = [f"#include <{name}>" for name in HEADERS], [], [tour()]
    for path, line, marker, code in blocks():
        own, definition = unit(path, line, marker, code)
        if missing := own and missing_header(compiler, own):
            print(f"skipped: {path}:{line}, because {missing} is not installed")
        elif is_program(code):
            programs.append(f"#line {line} \"{path}\"\n{code}")
        else:
            includes += own
            definitions.append(definition)
    results = [compile_text(compiler, text, "-fsyntax-only") for text in ["\n".join(includes + definitions), *programs]]
    for result in results:
        print(*[text for text in result.stderr.splitlines() if "error" in text][:20], sep="\n")
    print(f"{len(definitions) + len(programs)} code blocks checked")
    sys.exit(1 if not definitions or any(result.returncode for result in results) else 0)


if __name__ == "__main__":
    main()
