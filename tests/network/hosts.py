# SPDX-License-Identifier: Apache-2.0
"""Hosts in network namespaces, and the router that is their only link."""

import contextlib
import itertools
import os
import subprocess

from waiting import PATIENCE_S


class Host(contextlib.ExitStack):
    """Closing it kills its processes and removes it."""

    _numbers = itertools.count()

    def __init__(self, address=None):
        super().__init__()
        if os.getpid() != 1:
            raise RuntimeError("use tests/network/run.sh, which keeps the hosts apart from this machine")
        self.name = f"host{next(self._numbers)}"
        self.address = address
        subprocess.run(["ip", "netns", "add", self.name], check=True)
        self.callback(subprocess.run, ["ip", "netns", "delete", self.name], check=True)

    def run(self, *command, **options):
        return subprocess.check_output(self._inside(command), text=True, timeout=PATIENCE_S, **options)

    def start(self, *command, **options):
        process = self.enter_context(subprocess.Popen(self._inside(command), text=True, bufsize=1, **options))
        self.callback(process.kill)
        return process

    def ip(self, *commands):
        self.run("ip", "-batch", "-", input="\n".join(commands) + "\n")

    def _inside(self, command):
        return ["ip", "netns", "exec", self.name, *map(str, command)]


class Router(Host):
    def __init__(self):
        super().__init__()
        self._subnets = itertools.count(1)
        # A delayed packet comes back through another link than its sender's, which rp_filter forbids.
        self.run("sh", "-ec", "cd /proc/sys/net/ipv4; echo 1 >ip_forward; "
                              "echo 0 >conf/all/rp_filter; echo 0 >conf/default/rp_filter")

    def add_host(self):
        subnet = f"10.0.{next(self._subnets)}"
        host = self.enter_context(Host(f"{subnet}.2"))
        self.ip(f"link add {host.name} type veth peer name eth0 netns {host.name}",
                f"address add {subnet}.1/24 dev {host.name}",
                f"link set {host.name} up")
        host.ip(f"address add {host.address}/24 dev eth0",
                "link set lo up",
                "link set eth0 gso_max_segs 1 up",  # the router sees single packets, as on a wire
                f"route add default via {subnet}.1")
        return host
