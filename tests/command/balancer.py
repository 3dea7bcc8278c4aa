#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Listens on a unix socket, and forwards each connection to the next of the servers:  balancer.py SOCKET SERVER..."""

import contextlib
import itertools
import socket
import sys
import threading


def forward(source, target):
    with contextlib.suppress(OSError):
        while data := source.recv(65536):
            target.sendall(data)
        target.shutdown(socket.SHUT_WR)


def main():
    listener = socket.create_server(sys.argv[1], family=socket.AF_UNIX)
    print("ready", flush=True)
    for path in itertools.cycle(sys.argv[2:]):
        client, server = listener.accept()[0], socket.socket(socket.AF_UNIX)
        server.connect(path)
        for ends in (client, server), (server, client):
            threading.Thread(target=forward, args=ends, daemon=True).start()


if __name__ == "__main__":
    main()
