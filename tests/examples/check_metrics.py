#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Lets a real Prometheus scrape examples/metrics. Every query of the dashboard must return data, and so must
every library series in the alerting rules. Then the program loses a lock.

  check_metrics.py PROGRAM

Exits with 77 if prometheus is not installed. Set $REDIS_SERVER to use another server binary.
"""

import json
import os
import pathlib
import re
import shutil
import socket
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.parse
import urllib.request

ROOT = pathlib.Path(__file__).resolve().parents[2]
PATIENCE = 60  # seconds


def free_port():
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return probe.getsockname()[1]


def fetch(url):
    """Returns the response body, or nothing if the server does not answer yet."""
    try:
        with urllib.request.urlopen(url, timeout=5) as reply:
            return reply.read().decode()
    except (urllib.error.URLError, OSError):
        return None


def queries():
    """Yields each panel's title and expression, adapted to a scrape every half second."""
    dashboard = json.loads((ROOT / "examples/metrics/dashboard.json").read_text(encoding="utf-8"))
    for panel in dashboard["panels"]:
        for target in panel["targets"]:
            yield panel["title"], target["expr"].replace("$__rate_interval", "5s").replace("[1h]", "[10s]")
    rules = (ROOT / "examples/metrics/rules.yml").read_text(encoding="utf-8")
    for selector in sorted(set(re.findall(r"redlock_(?!run)\w+(?:\{.*?\})?", rules))):
        yield "rules.yml", selector.replace("!=", "=")  # an excluded label value must exist too


def values_of(prometheus, expression):
    """Returns the values of a Prometheus query, without NaNs."""
    body = fetch(f"{prometheus}/api/v1/query?" + urllib.parse.urlencode({"query": expression}))
    result = json.loads(body)["data"]["result"] if body else []
    return [value for value in (series["value"][1] for series in result) if value != "NaN"]


def await_all(prometheus):
    waiting = list(queries())
    end = time.monotonic() + PATIENCE
    while waiting:
        waiting = [(title, expression) for title, expression in waiting if not values_of(prometheus, expression)]
        if waiting and time.monotonic() > end:
            sys.exit("FAILED: no data for\n" + "\n".join(f"  {title}: {expression}" for title, expression in waiting))
        time.sleep(0.1)  # poll interval


def start(processes, log, *words):
    processes.append(subprocess.Popen(words, stdout=log, stderr=log, stdin=subprocess.DEVNULL))


def check_loss(service, sockets, prometheus, log):
    """Deletes the locks until the service gives up. Prometheus must still get to see the loss."""
    end = time.monotonic() + PATIENCE
    while b"a lock was lost" not in log.read_bytes() or not values_of(prometheus, "redlock_losses_total > 0"):
        if time.monotonic() > end or service.poll() is not None:
            sys.exit("FAILED: the service does not stay up for a scrape after a loss")
        for path in sockets:
            with socket.socket(socket.AF_UNIX) as node:
                node.connect(str(path))
                node.sendall(b"DEL orders/0 orders/1 orders/2\r\n")
                node.recv(64)
        time.sleep(0.1)  # poll interval
    service.terminate()
    if service.wait() == 0:
        sys.exit("FAILED: the service exits with 0 after a loss")


def check(program, directory, processes, log):
    server = os.environ.get("REDIS_SERVER") or shutil.which("redis-server") or shutil.which("valkey-server")
    sockets = [directory / f"node{i}.sock" for i in range(3)]
    for path in sockets:
        start(processes, log, server, "--port", "0", "--unixsocket", str(path), "--save", "", "--dir", str(directory))
    target, port = free_port(), free_port()
    (directory / "prometheus.yml").write_text(
        "global: {scrape_interval: 500ms, scrape_timeout: 500ms}\n"
        f"scrape_configs: [{{job_name: redlock, static_configs: [{{targets: ['127.0.0.1:{target}']}}]}}]\n",
        encoding="utf-8")
    for path in sockets:
        subprocess.run([ROOT / "tests/support/old_mark.sh", "-s", path], check=True)
    start(processes, log, program, ",".join(f"unix://{path}" for path in sockets), f"127.0.0.1:{target}")
    service = processes[-1]
    start(processes, log, "prometheus", f"--config.file={directory}/prometheus.yml",
          f"--storage.tsdb.path={directory}/data", f"--web.listen-address=127.0.0.1:{port}")
    await_all(f"http://127.0.0.1:{port}")
    metrics = fetch(f"http://127.0.0.1:{target}/metrics")
    if 'resource="orders"' not in metrics or 'resource="orders/' in metrics:
        sys.exit("FAILED: the label resource is not what the example gives")
    document = (ROOT / "docs/reference/metrics.md").read_text(encoding="utf-8")
    differing = set(re.findall(r"redlock_(?!run)\w+", document)) ^ set(re.findall(r"# TYPE (redlock_\w+)", metrics))
    if differing:
        sys.exit(f"FAILED: docs/reference/metrics.md and the program disagree on {sorted(differing)}")
    print(f"{len(list(queries()))} queries have data")
    check_loss(service, sockets, f"http://127.0.0.1:{port}", directory / "log")


def main():
    if not shutil.which("prometheus"):
        sys.exit(77)
    processes = []
    with tempfile.TemporaryDirectory(prefix="redlock.", dir="/tmp") as name:
        directory = pathlib.Path(name)
        with open(directory / "log", "wb") as log:
            try:
                check(sys.argv[1], directory, processes, log)
            except BaseException:
                sys.stderr.write((directory / "log").read_text(errors="replace")[-3000:])
                raise
            finally:
                for process in processes:
                    process.kill()
                    process.wait()


if __name__ == "__main__":
    main()
