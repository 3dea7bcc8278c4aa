#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Reads the XML reports of ctest and GoogleTest.

  results.py skips REPORT [FOLDER LABELS]   prints a line "skipped: ..." for everything that has not run
  results.py failures REPORT...             prints the failed tests, and the messages of the first few
  results.py unknown FOLDER LABELS          prints such a line for each test that has none of the labels

FOLDER is the build folder. Its folder results/ has a GoogleTest report for each ctest entry that runs many tests.
"""

import json
import pathlib
import re
import subprocess
import sys
from xml.etree import ElementTree

MESSAGES_MAX = 5

# A script says "skipped: why" for a check that it leaves out.
SAID_SKIP = re.compile(r"^skipped: (.*)", re.MULTILINE)
GOOGLETEST_SKIP = re.compile(r": Skipped\n(.*)")
# GoogleTest and Python's unittest exit with 0 although they have skipped tests, or have none.
HIDDEN_SKIP = re.compile(
    r"^(?:\[  SKIPPED \] .*|  YOU HAVE \d+ DISABLED.*|OK \(.*skipped=\d+.*|\[=+\] 0 tests|Ran 0 tests)", re.MULTILINE)
SHARD = re.compile(r"[.]\d+_of_\d+$")


def cases_in(report):
    return list(ElementTree.parse(report).iter("testcase"))


def skips_of_googletest(report):
    for case in cases_in(report):
        name = f"{case.get('classname')}.{case.get('name')}"
        if (skipped := case.find("skipped")) is not None:
            yield name, " ".join(skipped.get("message", "").splitlines()[1:])
        elif case.get("status") == "notrun":
            yield name, "it is disabled"


def skips_of_ctest(report, folder, tests):
    counts = {}  # of the tests inside entries, by the first part of their names
    for case in cases_in(report):
        name, output = case.get("name"), case.findtext("system-out", "")
        inner = folder / "results" / f"{name}.xml"
        if case.get("status") in ("notrun", "disabled"):
            reasons = [*GOOGLETEST_SKIP.findall(output), *SAID_SKIP.findall(output), "it has not run"]
            yield name, reasons[0]
            continue
        yield from ((name, reason) for reason in SAID_SKIP.findall(output))
        if inner.exists():
            label = name.partition(".")[0]
            whole = label if SHARD.search(name) else name
            counts[whole] = counts.get(whole, 0) + len(cases_in(inner))
            yield from ((f"{label}.{test}", reason) for test, reason in skips_of_googletest(inner))
        elif case.get("status") == "run":
            yield from ((name, line) for line in HIDDEN_SKIP.findall(output))
            if any(word.startswith("--gtest_output") for word in tests[name].get("command", [])):
                yield name, "it has exited before its last test"
    yield from ((name, "it has no tests") for name, count in counts.items() if count == 0)


def tests_in(folder):
    listed = subprocess.check_output(["ctest", "--show-only=json-v1"], cwd=folder)
    return {test["name"]: test for test in json.loads(listed)["tests"]}


def labels_of(test):
    return {label for each in test.get("properties", []) if each["name"] == "LABELS" for label in each["value"]}


def skips(report, folder=None, labels=""):
    if folder is None:
        found = list(skips_of_googletest(report)) + ([] if cases_in(report) else [(report, "it has no tests")])
    else:
        tests = tests_in(folder)
        found = list(skips_of_ctest(report, pathlib.Path(folder), tests))
        seen = set().union(*(labels_of(tests[case.get("name")]) for case in cases_in(report)))
        found += [(f"label {label}", "no such test was built") for label in labels.split() if label not in seen]
    for name, reason in sorted(set(found)):
        print(f"skipped: {name}: {reason}")


def unknown(folder, labels):
    for name, test in tests_in(folder).items():
        if labels_of(test).isdisjoint(labels.split()):
            print(f"skipped: {name}: no part runs its label")


def failures(*reports):
    failed = [case for report in reports for case in cases_in(report) if case.get("status") == "fail"]
    messages = []
    for case in failed:
        name, output = case.get("name"), case.findtext("system-out", "")
        inner = sorted(set(re.findall(r"^\[  FAILED  \] (\S+[.][^\s,]+)", output, re.MULTILINE)))
        print(f"  {name}" + "".join(f"\n    {test}" for test in inner if test not in name))
        found = re.search(r"^.*(: Failure$|assertion failed: |^FAILED: ).*(\n.+){0,6}", output, re.MULTILINE)
        if found:
            messages.append("\n".join(["", name, *(line[:300] for line in found[0].splitlines())]))
    for message in messages[:MESSAGES_MAX]:
        print(message)


if __name__ == "__main__":
    {"skips": skips, "failures": failures, "unknown": unknown}[sys.argv[1]](*sys.argv[2:])
