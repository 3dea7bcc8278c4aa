#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Checks that every panel and query of the dashboard takes its data source from the dashboard's variable."""

import json
import pathlib
import sys

DASHBOARD = pathlib.Path(__file__).resolve().parents[2] / "examples/metrics/dashboard.json"


def main():
    dashboard = json.loads(DASHBOARD.read_text(encoding="utf-8"))
    variables = [(each["name"], each["type"], each["query"]) for each in dashboard["templating"]["list"]]
    if ("datasource", "datasource", "prometheus") not in variables:
        sys.exit("FAILED: the dashboard has no variable for a Prometheus data source")
    for panel in dashboard["panels"]:
        if any(part["datasource"]["uid"] != "${datasource}" for part in (panel, *panel["targets"])):
            sys.exit(f"FAILED: the panel '{panel['title']}' has a fixed data source")


if __name__ == "__main__":
    main()
