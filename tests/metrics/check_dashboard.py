#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Checks that every panel and query of the dashboard takes its data source from the dashboard's variable.

Then runs the queries of the top row through promtool. Exits with 77 if there is no promtool.
"""

import json
import pathlib
import shutil
import subprocess
import sys
import tempfile

DASHBOARD = pathlib.Path(__file__).resolve().parents[2] / "examples/metrics/dashboard.json"


def clients(*lists):
    """Each word is a client, with a letter for each of its nodes. A capital is a node that is up."""
    return {f'node_up{{instance="{i}",node="{node.lower()}"}}': f"{int(node.isupper())}x90"
            for i, nodes in enumerate(lists) for node in nodes}


EXPIRED, REVOKED = '{reason="expired"}', '{reason="revoked"}'
# The panel, the input series, and the result of each query after 90 minutes.
CASES = [
    ("Nodes up", clients("ABc"), [2, 3, 0]),
    ("Nodes up", clients("abc"), [0, 3, 1]),
    # One client has a wrong password, a wrong address or a wrong list.
    *(("Nodes up", clients(wrong, *["ABC"] * others), [3, 3, cut_off])
      for wrong, cut_off in (("abc", 1), ("ABx", 0), ("A", 0)) for others in (1, 2, 9)),
    ("Nodes up", clients("xyz", "ABC", "ABC"), [3, 3, 1]),
    ("Nodes up", clients("ABCX", "ABC", "ABC"), [3, 3, 0]),
    # An idle client has not noticed the outage.
    ("Nodes up", clients("ABC", "Abc", "Abc"), [1, 3, 2]),
    ("Locks lost", {}, [0]),
    ("Locks lost", {"losses_total" + EXPIRED: "3x90", "losses_total" + REVOKED: "1x50 2x9"},
     [{EXPIRED: 0, REVOKED: 1}]),
    ("Locks lost", {"losses_total" + REVOKED: "_x50 1 stale"}, [{REVOKED: 1}]),
    ("Late renewals", {}, [0]),
    ("Late renewals", {"renewals_late_total": "1x50 2x9"}, [1]),
]


def as_test(panel, series, results):
    return {
        "name": str(series),
        "interval": "1m",
        "input_series": [{"series": "redlock_" + name, "values": values} for name, values in series.items()],
        "promql_expr_test": [{
            "expr": target["expr"],
            "eval_time": "90m",
            "exp_samples": [{"labels": labels, "value": value}
                            for labels, value in (result if isinstance(result, dict) else {"{}": result}).items()],
        } for target, result in zip(panel["targets"], results)],
    }


def main():
    dashboard = json.loads(DASHBOARD.read_text(encoding="utf-8"))
    variables = [(each["name"], each["type"], each["query"]) for each in dashboard["templating"]["list"]]
    if ("datasource", "datasource", "prometheus") not in variables:
        sys.exit("FAILED: the dashboard has no variable for a Prometheus data source")
    for panel in dashboard["panels"]:
        if any(part["datasource"]["uid"] != "${datasource}" for part in (panel, *panel["targets"])):
            sys.exit(f"FAILED: the panel '{panel['title']}' has a fixed data source")
    if not shutil.which("promtool"):
        sys.exit(77)
    panels = {panel["title"]: panel for panel in dashboard["panels"]}
    with tempfile.NamedTemporaryFile("w", suffix=".yml") as file:
        json.dump({"tests": [as_test(panels[title], *rest) for title, *rest in CASES]}, file)
        file.flush()
        sys.exit(subprocess.call(["promtool", "test", "rules", file.name]))


if __name__ == "__main__":
    main()
