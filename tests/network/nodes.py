# SPDX-License-Identifier: Apache-2.0
"""A real server on a host of its own."""

import os
import pathlib
import shutil

from waiting import wait_for

SERVER = os.environ.get("REDIS_SERVER") or shutil.which("redis-server") or "valkey-server"
OLD_MARK = pathlib.Path(__file__).resolve().parents[1] / "support/old_mark.sh"


class Node:
    def __init__(self, host, folder):
        self.host = host
        self._folder = folder / host.name
        self.start()
        host.run(OLD_MARK, "-h", host.address)

    def start(self):
        self._folder.mkdir(exist_ok=True)
        log = self._folder / "log"
        log.write_text("")
        self.process = self.host.start(SERVER, "--protected-mode", "no", "--dir", self._folder, "--logfile", log,
                                       "--save", "", "--appendonly", "yes", "--appendfsync", "always")
        wait_for("a server to start", lambda: "Ready to accept" in log.read_text())

    def kill(self):
        """Its host then refuses connections. Its data stays."""
        self.process.kill()
        self.process.wait()

    def restart_empty(self):
        self.kill()
        shutil.rmtree(self._folder)
        self.start()
