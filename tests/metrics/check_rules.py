#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Runs examples/metrics/rules.yml through `promtool test rules`. Exits with 77 if there is no promtool.

Each case lists all alerts that fire, so it also shows that the others stay quiet. tests/examples/check_metrics.py and
tests/command/check_textfile.sh check that the product exports the series that the rules use.
"""

import json
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile

ROOT = pathlib.Path(__file__).resolve().parents[2]
RULES = ROOT / "examples" / "metrics" / "rules.yml"
# Series have one sample a minute.
ZERO, ONE, STEP = "0x120", "1x120", "0x5 1x120"
DAY = 24 * 60
# Each error code, so that a new one needs a place in the rule.
ERRORS = re.findall(r'case errc::(\w+):', (ROOT / "include/redlock/result.hpp").read_text(encoding="utf-8"))
FAILURES = sorted({*ERRORS} - {"contended", "cancelled"})


def first_run(outcome, scraped_from):
    return {f'runs_total{{outcome="{outcome}"}}': f"_x{scraped_from} 1x120",
            "run_last_failure_timestamp_seconds": f"_x{scraped_from} 300x120"}


def nodes(up, total, instance="a"):
    return {f'node_up{{instance="{instance}",node="{i}"}}': ONE if i < up else ZERO for i in range(total)}


def last(what, instance, values, file="f"):
    return {f'run_last_{what}_timestamp_seconds{{instance="{instance}",file="{file}",resource="r"}}': values}


def calls(**outcomes):
    return {f'calls_total{{outcome="{outcome}"}}': values for outcome, values in outcomes.items()}


def every(minutes, times):
    """A counter that rises at that interval, and then stays."""
    return " ".join(f"{count}x{minutes - 1}" for count in range(times)) + f" {times}x120"


def gap_cases(counters, window):
    """`counters` maps series to their alerts, which last for `window` minutes. The gap in the scrapes is longer."""
    alerts, back = " ".join(counters.values()), 2 * window + 10

    def gap(before, after):
        return f"{before}x{window + 1} stale _x{window + 7} {after}x70"

    def all_are(values):
        return dict.fromkeys(counters, values)

    fires, is_quiet = {back - 1: "", back: alerts, back + window + 1: ""}, {back: "", back + 2: ""}
    yield all_are(gap(0, 1)), fires
    yield all_are(gap(3, 3)), is_quiet
    # The counters start again, in the gap or between two scrapes.
    yield all_are(gap(3, 1)), fires
    yield all_are(gap(3, 0)), is_quiet
    yield all_are(f"3x{back - 1} 0x70"), is_quiet
    if "runs_total" in str(counters):  # a job's counters outlive its process
        return
    yield all_are(f"_x{back} 1x70"), fires
    # Only the number of calls shows these restarts.
    yield all_are(gap(1, 1)) | calls(granted=gap(90, 2)), fires
    yield all_are(gap(1, 0)) | calls(granted=gap(90, 2)), is_quiet


# The input series, and the alerts that fire at given minutes.
CASES = [
    ({'losses_total{reason="expired"}': STEP}, {4: "", 7: "LockLost", 15: ""}),
    ({'losses_total{reason="renew_limit"}': STEP}, {4: "", 7: "RenewLimitReached", 15: ""}),
    # A service exits one scrape after its loss. That may be its first scrape.
    ({'losses_total{reason="revoked"}': "0x5 1 stale"}, {4: "", 8: "LockLost", 15: ""}),
    ({'losses_total{reason="revoked"}': "_x5 1 stale"}, {4: "", 8: "LockLost", 15: ""}),
    ({'losses_total{reason="renew_limit"}': "_x5 1x20"}, {4: "", 8: "RenewLimitReached", 15: ""}),
    # An old loss does not fire again after a gap in the scrapes.
    ({'losses_total{reason="revoked"}': "1x9 stale _x20 1x9"}, {33: ""}),
    # An orderly exit, of a service that held its lock at the last scrape.
    ({'losses_total{reason="revoked"}': "0x5 stale", "held": "1x5 stale"}, {6: "", 8: "", 15: ""}),
    ({'other_lists_total{two_holders="possible"}': STEP}, {4: "", 7: "OtherList", 15: ""}),
    ({'other_lists_total{two_holders="not_yet"}': STEP}, {7: ""}),
    ({"renewals_late_total": STEP}, {4: "", 7: "RenewalLate", 15: ""}),
    *((calls(**{outcome: STEP}), {4: "", 7: "CallsFailing", 15: ""}) for outcome in FAILURES),
    # Rare calls that keep failing keep the alert up, until one works or they stop.
    (calls(unreachable=every(10, 4), granted="5x49 6x70"),
     {10: "CallsFailing"} | dict.fromkeys(range(20, 50, 3), "CallsFailing") | {50: "", 65: ""}),
    (calls(too_slow=every(10, 4)), {60: "CallsFailing", 101: ""}),
    # A shutdown cancels calls once. A caller with a time limit cancels them all, for as long as Redis hangs.
    (calls(cancelled="0x20 30 50x60"), dict.fromkeys(range(21, 60, 2), "")),
    (calls(cancelled=every(4, 10), granted=ONE), {10: "", 20: "CallsFailing", 39: "CallsFailing", 51: ""}),
    (calls(cancelled=every(4, 10), granted=every(4, 10)), {20: "", 39: ""}),
    (calls(cancelled=every(4, 10)) | {'node_votes_total{vote="denied"}': every(4, 10)}, {20: "", 39: ""}),
    ({'calls_total{outcome="contended"}': STEP}, {7: ""}),
    *((nodes(total, total), {6: ""}) for total in (1, 2, 3, 5)),
    *((nodes(*size), {4: "", 6: "NodeDown"}) for size in ((4, 5), (5, 7))),
    *((nodes(*size), {4: "", 6: "NodeDown QuorumAtRisk"}) for size in ((2, 3), (3, 4), (3, 5), (4, 7))),
    *((nodes(*size), {1: "", 6: "NodeDown NoQuorum"}) for size in ((0, 1), (1, 2), (1, 3), (2, 4), (2, 5), (3, 7))),
    (nodes(1, 3) | nodes(3, 3, "b"), {3: "NoQuorum"}),
    (nodes(4, 5) | {'node_quarantined{instance="a",node="4"}': ONE}, {29: "", 31: "NodeQuarantined"}),
    (nodes(4, 5) | {'node_quarantined{instance="a",node="4"}': ZERO}, {31: "NodeDown"}),
    ({"node_clock_jumps_total": STEP}, {4: "", 7: "ClockJumped", 70: ""}),
    ({"node_clock_offset_seconds": "0.9x19 2x19 0 -2x19"}, {19: "", 25: "", 35: "ClockOffset", 55: "ClockOffset"}),
    ({"oldest_lock_age_seconds": "0+60x65 0x5"}, {59: "", 61: "LockHeldTooLong", 67: ""}),
    ({"events_missed_total": STEP}, {4: "", 7: "EventsMissed", 15: ""}),
    (last("failure", "a", ZERO) | last("success", "a", ZERO), {10: ""}),
    # A success on another machine ends the alert. A success of another job with the same lock does not.
    (last("failure", "a", ONE) | last("success", "a", ZERO) | last("success", "b", "0x19 1200x9")
     | last("success", "a", "2x30", "other"), {10: "JobFailed", 21: ""}),
    ({'runs_total{outcome="lock_lost"}': STEP}, {4: "", 7: "JobLockLost", 70: ""}),
    ({'runs_total{outcome="error"}': STEP}, {4: "", 7: "JobCannotStart", 70: ""}),
    # The first run creates the series at 1. An old failure in a new series does not count.
    (first_run("error", 5), {4: "", 7: "JobCannotStart", 70: ""}),
    (first_run("lock_lost", 5), {4: "", 7: "JobLockLost", 70: ""}),
    (first_run("lock_lost", 80), {82: ""}),
    ({'runs_total{outcome="contended"}': STEP, 'runs_total{outcome="succeeded"}': STEP}, {7: ""}),
    # The series is new to Prometheus, but its last success is old.
    (last("success", "a", f"_x{DAY} 1x200"), {DAY + 110: "", DAY + 130: "JobOverdue"}),
    (last("success", "a", "1x1600") | last("success", "b", "0+60x1600"), {DAY + 130: ""}),
    # A job that has never succeeded is first seen after an hour.
    (last("success", "a", "_x60 0x1600"), {DAY + 170: "", DAY + 190: "JobOverdue"}),
    *gap_cases({'losses_total{reason="expired"}': "LockLost", 'losses_total{reason="renew_limit"}': "RenewLimitReached",
                'other_lists_total{two_holders="possible"}': "OtherList", "renewals_late_total": "RenewalLate",
                'calls_total{outcome="unreachable"}': "CallsFailing", "events_missed_total": "EventsMissed"}, 5),
    *gap_cases({"node_clock_jumps_total": "ClockJumped"}, 60),
    *gap_cases({'runs_total{outcome="lock_lost"}': "JobLockLost", 'runs_total{outcome="error"}': "JobCannotStart"}, 60),
    # A rare resource is first locked long after a restart, which does not make an old loss new.
    ({'calls_total{resource="rare",outcome="granted"}': "7x9 stale _x49 1x30",
      'calls_total{resource="often",outcome="granted"}': "100+10x9 0+10x80",
      'losses_total{resource="often",reason="expired"}': "0x29 1x60"}, {31: "LockLost", 50: "", 62: ""}),
    # The gap is longer than the rule looks back.
    ({'losses_total{reason="expired"}': f"0x8 stale _x{DAY + 10} 1x20"}, {DAY + 20: "LockLost", DAY + 30: ""}),
    # A job's first run falls into a gap.
    (first_run("lock_lost", 80) | {"up": "0x79 1x120"}, {79: "", 82: "JobLockLost", 141: ""}),
]


def as_test(series, firing):
    return {
        "name": str(series),
        "interval": "1m",
        "input_series": [{"series": name if name == "up" else "redlock_" + name, "values": values}
                         for name, values in series.items()],
        "promql_expr_test": [{
            "expr": 'group by (alertname) (ALERTS{alertstate="firing"})',
            "eval_time": f"{minute}m",
            "exp_samples": [{"labels": f'{{alertname="Redlock{name}"}}', "value": 1} for name in names.split()],
        } for minute, names in firing.items()],
    }


def severity_test(reason, severity):
    return as_test({f'losses_total{{reason="{reason}"}}': STEP}, {}) | {"promql_expr_test": [{
        "expr": "group by (severity) (ALERTS)",
        "eval_time": "7m",
        "exp_samples": [{"labels": f'{{severity="{severity}"}}', "value": 1}],
    }]}


def run(tests, interval):
    with tempfile.NamedTemporaryFile("w", suffix=".yml") as file:
        json.dump({"rule_files": [str(RULES)], "evaluation_interval": interval, "tests": tests}, file)
        file.flush()
        return subprocess.call(["promtool", "test", "rules", file.name])


def main():
    tested = {name for _, firing in CASES for names in firing.values() for name in names.split()}
    rules = RULES.read_text(encoding="utf-8")
    untested = set(re.findall(r"- alert: (?:Redlock)?(\w+)", rules)) - tested
    if untested:
        sys.exit(f"FAILED: no case fires {sorted(untested)}")
    # The other alerts fire with one node too.
    for name, texts in re.findall(r"- alert: (\w+).*?annotations:(.*?description:[^\n]*)", rules, re.DOTALL):
        if name != "RedlockQuorumAtRisk" and re.search("majority|quorum|(few|the|its|other) nodes|every node", texts):
            sys.exit(f"FAILED: the text of {name} does not fit one node")
    if not shutil.which("promtool"):
        sys.exit(77)
    short = [as_test(*case) for case in CASES if max(case[1]) < DAY]
    short += [severity_test("revoked", "critical"), severity_test("renew_limit", "warning")]
    days = [as_test(*case) for case in CASES if max(case[1]) >= DAY]
    sys.exit(run(short, "1m") or run(days, "5m"))


if __name__ == "__main__":
    main()
