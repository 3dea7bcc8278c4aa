# SPDX-License-Identifier: Apache-2.0
"""What a case runs in: three nodes, a host that suffers the faults, a healthy one for rivals, and the referee."""

import contextlib
import os
import pathlib
import subprocess
import tempfile

from clients import Client
from faults import Faults
from hosts import Router
from nodes import Node

BUILD = pathlib.Path(os.environ["REDLOCK_BUILD"]).resolve()


class World(contextlib.ExitStack):
    def __init__(self, has_quarantine=True):
        super().__init__()
        self._environment = ["env", "-i", *([] if has_quarantine else ["REDLOCK_QUARANTINE=0"])]
        self._folder = pathlib.Path(self.enter_context(tempfile.TemporaryDirectory()))
        self._holds = self._folder / "holds"
        self._clients = []
        router = self.enter_context(Router())
        self.faults = Faults(router)
        self.nodes = [Node(router.add_host(), self._folder) for _ in range(3)]
        self.host = router.add_host()
        self._healthy_host = router.add_host()
        self._uris = ",".join(f"redis://{node.host.address}" for node in self.nodes)

    def client(self, host=None, connected=True):
        client = self._start(host or self.host, BUILD / "tests/network/redlock_network_client", self._uris, self._holds)
        if connected:
            client.must("connect", sum(node.process.poll() is None for node in self.nodes))
        return client

    def rival(self):
        return self.client(self._healthy_host)

    def contest(self):
        """Lets a client and a rival fight over one lock until the end. Returns the client."""
        client = self.client()
        for contender in client, self.rival():
            contender.begin("contend", "prize")
            contender.wait_for("contend")
        return client

    def command(self, *arguments):
        """Starts the redlock command."""
        return self._start(self.host, f"REDLOCK_NODES={self._uris}", BUILD / "bin/redlock", *arguments)

    def record_hold(self, *fields):
        with self._holds.open("a") as holds:
            print(*fields, file=holds)

    def judge(self):
        """Ends the clients. Returns what the referee objects to, and the faults that did not happen."""
        for client in self._clients:
            client.exit()
        referee = subprocess.run(BUILD / "tests/network/redlock_network_referee", input=self._holds.read_text(),
                                 stdout=subprocess.PIPE, text=True)
        if not referee.stdout:
            referee.check_returncode()
        return referee.stdout.splitlines() + [f"no packet has met: {rule}" for rule in self.faults.unused_rules()]

    def _start(self, host, *command):
        """Starts a client without the caller's settings."""
        command = [*self._environment, *command]
        self._clients.append(Client(host, command, self._folder / f"client{len(self._clients)}"))
        return self._clients[-1]
