#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Whether every piece of C++ in the documents compiles.

  blocks.py COMPILER [OPTION...]

A block of code becomes a coroutine of its own, which has the names that documents use without saying where they are from:
see GIVEN. On the line before a block, `<!-- given: DECLARATIONS -->` has more of them, and `local:` behind those has what
must be a local variable; `<!-- as TYPE, given: ... -->` has the type of the coroutine. Blocks behind
`<!-- examples/... -->` are compared with the examples by another test.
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
HEADERS = ("async", "check", "events", "fencing", "leader", "mutex", "observer", "redlock")


def unit(path, line, marker, code):
    """A source file with the block in it, whose errors name the document."""
    if "int main(" in code:
        return f"#line {line} \"{path}\"\n{code}"
    own = "\n".join(re.findall(r"^ *#include.*$", code, re.MULTILINE))
    code = re.sub(r"^ *#include.*$", "", code, flags=re.MULTILINE)
    kind, _, given = marker.rpartition("given:")
    given, _, local = given.partition("local:")
    kind = kind.removeprefix("as ").strip(", ") or "redlock::Task<>"
    includes = "".join(f"#include <redlock/{name}.hpp>\n" for name in HEADERS)
    # The names of GIVEN may be declared anew within the block.
    return (f"#include <iostream>\n#include <memory>\n#include <string>\n{includes}{own}\n{GIVEN}\n{given}\n"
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
    compiler = [*sys.argv[1:], "-std=c++20", "-fsyntax-only", f"-I{ROOT}/include", "-DREDLOCK_COMPILED",
                # With clang++ 14 Asio has to be told that it knows coroutines.
                "-DASIO_HAS_CO_AWAIT=1", "-DASIO_HAS_STD_COROUTINE=1"]
    count = failed = 0
    with tempfile.TemporaryDirectory() as folder:
        source = pathlib.Path(folder) / "block.cpp"
        for path, line, marker, code in blocks():
            source.write_text(unit(path, line, marker, code), encoding="utf-8")
            result = subprocess.run([*compiler, str(source)], capture_output=True, text=True, check=False)
            if missing := re.search(r"fatal error: '?([^' :]*)'?(: No such file| file not found)", result.stderr):
                print(f"{path}:{line}: left out, since there is no {missing[1]} here")
                continue
            count += 1
            if result.returncode:
                failed += 1
                errors = [text for text in result.stderr.splitlines() if "error" in text][:4]
                print(f"{path}:{line}: this does not compile\n  " + "\n  ".join(errors))
    print(f"{count} pieces of code, of which {failed} do not compile")
    sys.exit(1 if failed or not count else 0)


if __name__ == "__main__":
    main()
