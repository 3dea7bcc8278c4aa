#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Checks that every C++ block in the documents compiles.

  blocks.py COMPILER [OPTION...]

Each block becomes the body of a coroutine. GIVEN declares the names that the documents use without introducing them.
A comment on the line before a block changes how the block is compiled:

  <!-- given: DECLARATIONS -->               adds declarations
  <!-- given: ... local: DECLARATIONS -->    also adds local variables
  <!-- as TYPE, given: ... -->               sets the coroutine's return type
  <!-- examples/... -->                      skips the block; another test compares it with the example
"""

import pathlib
import re
import subprocess
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
BLOCK = re.compile(r"(?:^<!-- (?P<marker>.*?) -->\n)?^(?P<indent> *)```cpp\n(?P<code>.*?)^ *```", re.MULTILINE | re.DOTALL)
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


def precompile_headers(compiler, folder):
    """Returns the options that include HEADERS. Parsing them takes longer than any block."""
    header = folder / "given.hpp"
    header.write_text("".join(f"#include <{name}>\n" for name in HEADERS), encoding="utf-8")
    subprocess.run([*compiler, "-x", "c++-header", header, "-o", f"{header}.gch"], check=True)
    return ["-include", header]


def unit(path, line, marker, code):
    """Wraps a block in a source file whose compiler errors point into the document."""
    if is_program(code):
        return f"#line {line} \"{path}\"\n{code}"
    own = "\n".join(re.findall(r"^ *#include.*$", code, re.MULTILINE))
    code = re.sub(r"^ *#include.*$", "", code, flags=re.MULTILINE)
    kind, _, given = marker.rpartition("given:")
    given, _, local = given.partition("local:")
    kind = kind.removeprefix("as ").strip(", ") or "redlock::Task<>"
    # The inner braces let the block redeclare the names in GIVEN.
    return (f"{own}\n{GIVEN}\n{given}\n"
            f"{kind} block() {{\n{local}\n{{\n#line {line} \"{path}\"\n{code}\n}}\nco_return;\n}}\n")


def blocks():
    for path in [ROOT / "README.md", *sorted((ROOT / "docs").rglob("*.md"))]:
        text = path.read_text(encoding="utf-8")
        for found in BLOCK.finditer(text):
            marker = found["marker"] or ""
            if not marker.startswith("examples/"):
                line = text.count("\n", 0, found.start("code")) + 1
                yield path.relative_to(ROOT).as_posix(), line, marker, found["code"]


def main():
    compiler = [*sys.argv[1:], "-std=c++20", f"-I{ROOT}/include", "-DREDLOCK_COMPILED",
                # Asio does not detect that clang++ 14 supports coroutines.
                "-DASIO_HAS_CO_AWAIT=1", "-DASIO_HAS_STD_COROUTINE=1"]
    count = failed = 0
    with tempfile.TemporaryDirectory() as folder:
        source = pathlib.Path(folder) / "block.cpp"
        headers = precompile_headers(compiler, source.parent)
        for path, line, marker, code in blocks():
            source.write_text(unit(path, line, marker, code), encoding="utf-8")
            command = [*compiler, "-fsyntax-only", *([] if is_program(code) else headers), source]
            result = subprocess.run(command, capture_output=True, text=True, check=False)
            if missing := re.search(r"fatal error: '?([^' :]*)'?(: No such file| file not found)", result.stderr):
                print(f"{path}:{line}: skipped, because {missing[1]} is not installed")
                continue
            count += 1
            if result.returncode:
                failed += 1
                errors = [text for text in result.stderr.splitlines() if "error" in text][:4]
                print(f"{path}:{line}: the block does not compile\n  " + "\n  ".join(errors))
    print(f"{count} code blocks checked, {failed} do not compile")
    sys.exit(1 if failed or not count else 0)


if __name__ == "__main__":
    main()
