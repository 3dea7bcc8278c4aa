#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""blocked_output.py KIND READER COMMAND...: runs the command with an output that takes no more bytes.

KIND is pipe, nonblocking, socket or terminal. READER is `none`, or `slow` to read a few bytes at a time for longer than
redlock's patience. It prints the command's pid, then what it has read, and exits with the command's status.
"""

import contextlib
import os
import socket
import subprocess
import sys
import termios
import time


def blocked(kind):
    """Returns the ends for reading and for writing."""
    if kind == "terminal":
        ours, theirs = os.openpty()
        termios.tcflow(theirs, termios.TCOOFF)  # as Ctrl-S does
        return ours, theirs
    ours, theirs = [end.detach() for end in socket.socketpair()] if kind == "socket" else os.pipe()
    os.set_blocking(theirs, False)
    with contextlib.suppress(BlockingIOError):
        while True:
            os.write(theirs, b"\0" * 4096)
    os.set_blocking(theirs, kind != "nonblocking")
    return ours, theirs


def main(kind, reader, *words):
    ours, theirs = blocked(kind)
    command = subprocess.Popen(words, stdout=theirs, stderr=theirs)
    print(command.pid, flush=True)
    if reader == "slow":
        os.close(theirs)
        for _ in range(70):
            os.read(ours, 10)
            time.sleep(0.1)  # the reader's pace
        while text := os.read(ours, 65536):
            sys.stdout.buffer.write(text.replace(b"\0", b""))
    status = command.wait()
    if reader == "none" and not os.get_blocking(theirs):
        sys.exit("FAILED: the output has become non-blocking")
    sys.exit(status if status >= 0 else 128 - status)


if __name__ == "__main__":
    main(*sys.argv[1:])
