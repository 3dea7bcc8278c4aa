# SPDX-License-Identifier: Apache-2.0
"""Waits for a condition instead of a fixed time."""

import time

PATIENCE_S = 20


def wait_for(what, condition, seconds=PATIENCE_S):
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            raise AssertionError(f"waited {seconds} s in vain for {what}")
        time.sleep(seconds / 4000)
