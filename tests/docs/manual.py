#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Checks the manual, which is the README and the pages outside docs/internals.

- The manual and the README are short, and the index lists every page. So does the index of the internals.
- The program of a service is short.
- The pages for a user of one server speak of no quorum and no vote.
- A page outside the reference is short, starts with an example and ends with its limits.
- No page names a commit, a seed, a rule or a test.
- No page says since when something exists.
- The reference has every option, finding and event of the headers, and the page on monitoring has every alert.
- The manual says once that the plain constructor reads no variable.
- A paragraph that says that no call throws names Mutex, whose lock() does.
- Every page that the code names by its path exists.
"""

import pathlib
import re
import sys

import check

ROOT = pathlib.Path(__file__).resolve().parents[2]
README_WORDS_MAX = 1300
PAGE_WORDS_MAX = 1200
MANUAL_WORDS_MAX = 42000
CONTRIBUTING_LINES_MAX = 60
PROGRAM_LINES_MAX = 20
INDEX = "docs/README.md"
INTERNALS_INDEX = "docs/internals/README.md"
SERVICE_PAGE = "docs/guide/production.md"
FOR_ONE_SERVER = re.compile(r"README.md|docs/(start|guide)/|docs/operate/(one-redis|quarantine|jobs|access|timeouts)")
ALERTS, ALERTS_PAGE = "examples/metrics/rules.yml", "docs/operate/monitoring.md"
VARIABLES_PAGE = "docs/guide/connect.md"
READS_NO_VARIABLE = re.compile(r"constructor[^.]*\sreads\s+(no\s+variable|none)")

DEVELOPERS_ONLY = re.compile(r"\b(?=\d*[a-f])(?=[a-f]*\d)[0-9a-f]{7}\b|--seed \d|\bR\d+\b|\b[A-Z]\w+\.\w+(?:_\w+){3,}")

# page, header, the start of the declaration, and the pattern of the names in it
FIELD = r"^    [^/\n]*[\w>] (\w+)(?:\{.*\}| = .*);$"
INTERNAL_FIELDS = {"made_by", "inner", "has_environment", "wording"}
LISTS = (
    ("options.md", "options.hpp", "struct Options {", FIELD),
    ("options.md", "options.hpp", "struct LockOptions {", FIELD),
    ("options.md", "leader.hpp", "struct LeaderOptions {", FIELD),
    ("findings.md", "check.hpp", "enum class Code ", r"^ +(\w+),"),
    ("events.md", "events.hpp", "class Observer {", r"virtual void (on_(?!node_up|node_down|patience)\w+)"),
)


def read_tree(root):
    """Returns the texts of check.py, and those of the tools, the build and the templates for issues."""
    texts = check.read_tree(root)
    for folder in ("tools", "cmake", "packaging", ".github", "examples/metrics"):
        for path in (root / folder).rglob("*"):
            if path.suffix in {*check.ENDINGS, ".1", ".yml"}:
                texts[path.relative_to(root).as_posix()] = path.read_text(encoding="utf-8")
    return texts


def pages_of(texts):
    return {path: text for path, text in texts.items() if re.fullmatch(r"docs/(?!internals/).*/.*\.md", path)}


def too_long(name, text, limit):
    if len(text.split()) > limit:
        yield f"{name} has {len(text.split())} words, more than {limit}"


def wrong_form(path, text):
    yield from too_long(path, text, PAGE_WORDS_MAX)
    before_example, is_found, _ = text.partition("```")
    if not is_found or len(before_example.split()) > 80:
        yield f"{path} does not start with an example"
    if re.findall(r"^## (.*)", text, re.MULTILINE)[-1:] != ["Limits"]:
        yield f"{path} does not end with its limits"


def wrong_pages(texts):
    readme, pages = texts["README.md"], pages_of(texts)
    yield from too_long("README.md", readme, README_WORDS_MAX)
    yield from too_long("the manual", " ".join([readme, *pages.values()]), MANUAL_WORDS_MAX)
    if len(texts["CONTRIBUTING.md"].splitlines()) > CONTRIBUTING_LINES_MAX:
        yield f"CONTRIBUTING.md has more than {CONTRIBUTING_LINES_MAX} lines"
    for path, text in pages.items():
        if f"]({path.removeprefix('docs/')})" not in texts[INDEX]:
            yield f"{path} is not in the index"
        if re.search(r"(since|before|version)\s+0\.\d", text, re.IGNORECASE):
            yield f"{path} speaks of an earlier release"
        if not path.startswith("docs/reference/"):
            yield from wrong_form(path, text)
        for name in DEVELOPERS_ONLY.findall(text):
            yield f"{path}: '{name}' belongs in docs/internals"


def unlisted_internals(texts):
    for path in texts:
        page = re.fullmatch(r"docs/internals/(\w+\.md)", path)
        if page and path != INTERNALS_INDEX and f"]({page[1]}) |" not in texts[INTERNALS_INDEX]:
            yield f"{path} is not in {INTERNALS_INDEX}"


def long_program(texts):
    found = re.search(r"^<!-- examples/production.cpp .*?```cpp\n(.*?)^```", texts[SERVICE_PAGE], re.M | re.DOTALL)
    if not found:
        yield f"{SERVICE_PAGE} has no program"
    elif len(found[1].splitlines()) > PROGRAM_LINES_MAX:
        yield f"the program of {SERVICE_PAGE} has more than {PROGRAM_LINES_MAX} lines"


def early_votes(texts):
    for path, text in {"README.md": texts["README.md"], **pages_of(texts)}.items():
        if FOR_ONE_SERVER.match(path):
            for word in re.findall(r'(?<!")\b(?:quorums?|vot(?:es?|ing)|majority)\b', text, re.IGNORECASE):
                yield f"{path} is for a user of one server, but says '{word}'"


def false_promises(texts):
    for path, text in {"README.md": texts["README.md"], **pages_of(texts)}.items():
        for paragraph in text.split("\n\n"):
            if re.search(r"no\s+call\s+throws", paragraph, re.IGNORECASE) and "Mutex" not in paragraph:
                yield f"{path} says that no call throws, but Mutex::lock() does"


def missing_names(texts):
    for page, header, start, pattern in LISTS:
        declaration = re.split(r"\n *};", texts[check.HEADERS + header].partition(start)[2])[0]
        names = [name for name in re.findall(pattern, declaration, re.MULTILINE) if name not in INTERNAL_FIELDS]
        if not names:
            yield f"{header}: no names after '{start}'"
        path = "docs/reference/" + page
        first_cells = " ".join(re.findall(r"^\|([^|]*)", texts[path], re.MULTILINE))
        yield from (f"{path} lacks {name}" for name in names if not re.search(f"`{name}[`.]", first_cells))


def missing_alerts(texts):
    alerts = re.findall(r"- alert: (\w+)", texts[ALERTS])
    rows = re.findall(r"^\| \**`(Redlock\w+)`", texts[ALERTS_PAGE], re.MULTILINE)
    yield from (f"{ALERTS_PAGE} and {ALERTS} disagree on {name}" for name in sorted({*alerts} ^ {*rows}))


def misplaced_variables(texts):
    for path, text in {"README.md": texts["README.md"], **pages_of(texts)}.items():
        count = len(READS_NO_VARIABLE.findall(text))
        if path == VARIABLES_PAGE and count == 0:
            yield f"{path} does not say that the plain constructor reads no variable"
        elif count > (1 if path == VARIABLES_PAGE else 0):
            yield f"{path} repeats which constructor reads the variables; link to {VARIABLES_PAGE}"


def missing_pages(texts):
    for path, text in texts.items():
        if not path.endswith(".md") and not path.startswith(("tests/compat/release_", "tests/docs/manual_test")):
            named = set(re.findall(r"docs/[\w/-]+\.md", text))
            yield from (f"{path}: there is no {page}" for page in sorted(named - texts.keys()))


def problems_of(texts):
    return [*wrong_pages(texts), *missing_names(texts), *missing_alerts(texts), *misplaced_variables(texts),
            *missing_pages(texts), *unlisted_internals(texts), *long_program(texts), *false_promises(texts),
            *early_votes(texts)]


if __name__ == "__main__":
    problems = problems_of(read_tree(ROOT))
    print("\n".join(problems))
    sys.exit(1 if problems else 0)
