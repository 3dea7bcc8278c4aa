#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Checks that the renewed locks of one Redlock, with the default options, are soon back after a FLUSHALL."""

import argparse
import contextlib
import os
import pathlib
import subprocess
import sys
import tempfile
import time

from server import DEFAULT_PROGRAM, Server, wait_for

LIMIT_S = 10
TTL_S = 10


def check(server, crowd, count):
    """Returns a complaint, or None."""
    owned = int(crowd.stdout.readline())
    if owned != count:
        return f"the client owns only {owned} locks before the flush"
    names = [f"name{number}" for number in range(count)]
    tokens = server.ask("MGET", *names)

    began = time.monotonic()
    server.ask("FLUSHALL")
    wait_for("the locks", lambda: server.ask("DBSIZE") >= count and server.ask("MGET", *names) == tokens, LIMIT_S, 0.1)
    print(f"{count} locks were back after {time.monotonic() - began:.1f} s, at a load of {os.getloadavg()[0]:.1f}")

    time.sleep(max(0, began + TTL_S - time.monotonic()))  # a lock that is still owned then was renewed since
    print(file=crowd.stdin, flush=True)
    owned = int(crowd.stdout.readline())
    return None if owned == count else f"the client owns only {owned} locks after the flush"


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.ArgumentDefaultsHelpFormatter)
    parser.add_argument("crowd", help="the program redlock_losses_crowd")
    parser.add_argument("--server", default=DEFAULT_PROGRAM, help="the server program")
    parser.add_argument("--locks", type=int, default=10_000, help="their number")
    arguments = parser.parse_args()
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory(prefix="redlock-losses-"))
        server = Server(arguments.server, pathlib.Path(folder) / "server", port=0)
        stack.callback(server.kill)
        server.start()
        server.wait_until_up()
        server.ask("SET", "redlock-since", f"0 {server.info('server')['run_id']} 0 -")  # skips the first pause
        environment = {name: value for name, value in os.environ.items() if not name.startswith("REDLOCK_")}
        crowd = subprocess.Popen([arguments.crowd, f"unix://{server.socket}", str(arguments.locks)], env=environment,
                                 stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        stack.callback(crowd.kill)
        return check(server, crowd, arguments.locks)


if __name__ == "__main__":
    sys.exit(main())
