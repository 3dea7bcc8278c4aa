# SPDX-License-Identifier: Apache-2.0
"""The network between one worker and the servers, which can be cut."""

import contextlib
import socket
import threading
import time


def in_background(function, *arguments):
    threading.Thread(target=function, args=arguments, daemon=True).start()


class Relay:
    """Listens on each port plus `offset`. A cut holds the bytes back, so they arrive late."""

    def __init__(self, ports, offset):
        self.offset = offset
        self._cut_until = 0
        for port in ports:
            in_background(self._accept, socket.create_server(("127.0.0.1", port + offset)), port)

    def cut(self, until):
        self._cut_until = max(self._cut_until, until)

    def wait_while_cut(self):
        while (left := self._cut_until - time.monotonic()) > 0:
            time.sleep(left)

    def _accept(self, listener, port):
        while True:
            in_background(self._serve, listener.accept()[0], port)

    def _serve(self, client, port):
        self.wait_while_cut()
        with contextlib.suppress(OSError), client, socket.create_connection(("127.0.0.1", port)) as server:
            in_background(self._forward, server, client)
            self._forward(client, server)

    def _forward(self, source, sink):
        with contextlib.suppress(OSError):
            sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(65536):
                self.wait_while_cut()
                sink.sendall(data)
        self.wait_while_cut()
        with contextlib.suppress(OSError):
            sink.shutdown(socket.SHUT_RDWR)
