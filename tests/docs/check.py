#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Checks rules.md, core.md and architecture.md in docs/internals against the code.

  check.py [ROOT]    prints the problems, and fails if there are any

- Every rule that a comment, test, mutant or document refers to is defined, with a short title and an anchor.
- Every function, test and mutant that a rule or a walkthrough names exists, in any file.
- Every mutant that is listed under a rule breaks that rule.
- The table of folders lists exactly the folders of include/redlock.
"""

import dataclasses
import functools
import pathlib
import re
import sys

RULES = "docs/internals/rules.md"
ARCHITECTURE = "docs/internals/architecture.md"
CORE = "docs/internals/core.md"
MUTANTS = "tests/mutants/mutants.list"
HEADERS = "include/redlock/"

SOURCES = ("bench", "docs", "examples", "include", "src", "tests")
ENDINGS = {".c", ".cmake", ".cpp", ".h", ".hpp", ".list", ".md", ".py", ".sh", ".txt"}

FOLDERS_MAX = 6
GLOSSARY_MAX = 25
TITLE_WORDS_MAX = 6

NAMED_RULE = re.compile(r"(?<![A-Za-z0-9_])R(\d+)(?![A-Za-z0-9])")
DEFINED_RULE = re.compile(r'- (?:<a id="(?P<anchor>\w*)"></a>)?\*\*R(?P<number>\d+)(?:: (?P<title>[^*]*)\.)?\*\*')
DETAIL = re.compile(r"  - (safety|code|tests|mutants): ")
SAFETY = re.compile(r"(core|trusted|liveness)([,;] |$)")
TEST = re.compile(r"^(?:TYPED_)?TEST(?:_F|_P)?\(\s*(\w+)\s*,\s*(\w+)\s*\)", re.MULTILINE)
QUOTED = re.compile(r"`([^`]+)`")


def read_tree(root):
    """Returns the text of each of the project's files, keyed by path."""
    paths = [path for folder in SOURCES for path in sorted((root / folder).rglob("*"))] + sorted(root.glob("*.md"))
    texts = {}
    for path in paths:
        if path.is_file() and path.suffix in ENDINGS:
            texts[path.relative_to(root).as_posix()] = path.read_text(encoding="utf-8")
    return texts


# ---- rules -----------------------------------------------------------------------------------------------


@dataclasses.dataclass
class Rule:
    number: int
    anchor: str
    title: str
    sentence: str
    safety: str = ""
    code: str = ""
    tests: str = ""
    mutants: str = ""


def read_rules(text):
    """Parses the rules. An indented line that starts no new field continues the previous field."""
    rules = []
    field = None
    for line in text.splitlines():
        if begin := DEFINED_RULE.match(line):
            rules.append(Rule(int(begin["number"]), begin["anchor"] or "", begin["title"] or "", line[begin.end():]))
            field = "sentence"
        elif field and (begin := DETAIL.match(line)):
            field = begin[1]
            setattr(rules[-1], field, line[begin.end():])
        elif field and line.startswith("  "):
            setattr(rules[-1], field, getattr(rules[-1], field) + " " + line.strip())
        else:
            field = None
    return rules


def wrong_numbers(rules):
    numbers = [rule.number for rule in rules]
    for number in range(1, max(numbers, default=1) + 1):
        if numbers.count(number) != 1:
            yield f"{RULES}: R{number} is defined {numbers.count(number)} times"


@functools.cache
def rules_in(text):
    return frozenset(int(found) for found in NAMED_RULE.findall(text))


def undefined_rules(texts, rules):
    defined = {rule.number for rule in rules}
    for path, text in texts.items():
        for number in sorted(rules_in(text) - defined):
            yield f"{path}: R{number} is not defined in {RULES}"


def read_mutants(text):
    """Maps each mutant's name to its rule, or to its topic if it has no rule."""
    blocks = re.split(r"\n\s*\n", re.sub(r"^#.*\n", "", text, flags=re.MULTILINE))
    lines = [block.strip().splitlines() for block in blocks if block.strip()]
    return {block[0].split()[0]: block[1].split(":")[0] for block in lines if len(block) > 1}


@functools.cache
def words_in(text):
    """Returns the words of a source text, ignoring comments."""
    return frozenset(re.findall(r"\w+", re.sub(r"//.*", "", text)))


@functools.cache
def types_in(text):
    """Returns the classes and concepts that a source text defines."""
    return frozenset(re.findall(r"^ *(?:class|struct|concept) (?:\[\[.*?\]\] )?(\w+)\b[^;]*$", text, re.MULTILINE))


@functools.cache
def tests_in(text):
    return frozenset(".".join(found) for found in TEST.findall(text))


def headers_with(texts, reference):
    """Returns the headers that may define `name` or `Class::name`, relative to include/redlock."""
    owner, _, name = reference.rpartition("::")
    headers = {path.removeprefix(HEADERS): text for path, text in texts.items() if path.startswith(HEADERS)}
    if not owner:
        defining = [path for path, text in headers.items() if name in types_in(text)]
        return defining or [path for path, text in headers.items() if name in words_in(text)]
    return [path for path, text in headers.items() if owner in types_in(text) and name in words_in(text)]


def missing_name(texts, reference):
    if not headers_with(texts, reference):
        yield f"{reference} is not in {HEADERS}"


def missing_test(texts, reference):
    if not any(reference in tests_in(text) for path, text in texts.items() if path.startswith("tests/")):
        yield f"there is no test {reference}"


def wrong_rule(texts, rule, mutants):
    if rule.anchor != f"r{rule.number}":
        yield f'expected the anchor <a id="r{rule.number}"></a>'
    if not 0 < len(rule.title.split()) <= TITLE_WORDS_MAX:
        yield f"expected a title of 1 to {TITLE_WORDS_MAX} words, as in **R{rule.number}: Title.**"
    if not SAFETY.match(rule.safety):
        yield "safety: expected core, trusted or liveness"
    references = {field: QUOTED.findall(getattr(rule, field)) for field in ("code", "tests", "mutants")}
    for reference in references["code"] + QUOTED.findall(rule.safety):
        yield from missing_name(texts, reference)
    for reference in references["tests"]:
        yield from missing_test(texts, reference)
    for name in references["mutants"]:
        if name not in mutants:
            yield f"{MUTANTS} has no mutant {name}"
        elif mutants[name] != f"R{rule.number}":
            yield f"the mutant {name} belongs to {mutants[name]}"
    for field, found in references.items():
        if not found and not re.match(r"none, since \w", getattr(rule, field)):
            yield f"{field}: expected a name or \"none, since …\""


def wrong_rules(texts):
    rules = read_rules(texts[RULES])
    mutants = read_mutants(texts[MUTANTS])
    yield from wrong_numbers(rules)
    yield from undefined_rules(texts, rules)
    for rule in rules:
        for problem in wrong_rule(texts, rule, mutants):
            yield f"{RULES}: R{rule.number}: {problem}"


# ---- the core --------------------------------------------------------------------------------------------


def wrong_core(texts):
    """The page must name only code that exists, and each header of the core."""
    named = QUOTED.findall(texts[CORE])
    for reference in named:
        if re.fullmatch(r"[A-Z]\w*::\w+", reference):
            yield from (f"{CORE}: {problem}" for problem in missing_name(texts, reference))
    for path in texts:
        folder, _, name = path.rpartition("/")
        if folder == HEADERS + "detail/core" and name not in named:
            yield f"{CORE}: {name} is not in the reading order"


# ---- architecture ----------------------------------------------------------------------------------------


def sections(text):
    """Maps each heading to the text below it."""
    parts = re.split(r"^#+ (.*)$", text, flags=re.MULTILINE)
    return dict(zip(parts[1::2], parts[2::2]))


def rows(text):
    """Returns the first cell of each row of a table, without the table's header."""
    cells = re.findall(r"^\| *([^|]*?) *\|", text, flags=re.MULTILINE)
    return cells[2:]


def folder_of(path):
    """Returns the folder of a header, or an empty string for a public header."""
    return path.split("/")[1] if path.startswith("detail/") else ""


def wrong_walk(texts, title, text):
    """Checks a walkthrough of a call: a numbered list in which each step begins with a function."""
    steps = re.findall(r"^\d+\. `([^`]+)`", text, flags=re.MULTILINE)
    if not steps:
        yield f"{title}: no steps"
    for reference in QUOTED.findall(text):
        if re.fullmatch(r"[\w:]+", reference):
            yield from (f"{title}: {problem}" for problem in missing_name(texts, reference))
    folders = {folder_of(path) for step in steps for path in headers_with(texts, step)[:1]}
    if len(folders) > FOLDERS_MAX:
        yield f"{title}: the call passes through {len(folders)} folders, more than {FOLDERS_MAX}"


def wrong_folders(texts, text):
    paths = [path.removeprefix(HEADERS) for path in texts if path.startswith(HEADERS)]
    there = {folder_of(path) + "/" for path in paths if folder_of(path)}
    told = {name.strip("`") for name in rows(text) if name.endswith("/`")}
    yield from (f"the folder {name} is not in the table" for name in sorted(there - told))
    yield from (f"there is no folder {name}" for name in sorted(told - there))


def wrong_architecture(texts):
    parts = sections(texts[ARCHITECTURE])
    problems = list(wrong_folders(texts, parts.get("Folders", "")))
    walks = {title: text for title, text in parts.items() if title.startswith("What happens in ")}
    if len(walks) < 6:
        problems.append(f"only {len(walks)} walkthroughs, expected at least 6")
    for title, text in walks.items():
        problems += wrong_walk(texts, title, text)
    words = len(rows(parts.get("Glossary", "")))
    if not 0 < words <= GLOSSARY_MAX:
        problems.append(f"the glossary has {words} terms, expected 1 to {GLOSSARY_MAX}")
    return [f"{ARCHITECTURE}: {problem}" for problem in problems]


def problems_of(texts):
    return [*wrong_rules(texts), *wrong_core(texts), *wrong_architecture(texts)]


def main():
    root = pathlib.Path(sys.argv[1]) if len(sys.argv) > 1 else pathlib.Path(__file__).resolve().parents[2]
    texts = read_tree(root)
    missing = [path for path in (RULES, CORE, ARCHITECTURE, MUTANTS) if path not in texts]
    problems = [f"there is no {path} in {root}" for path in missing] or problems_of(texts)
    for problem in problems:
        print(problem)
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
