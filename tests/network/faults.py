# SPDX-License-Identifier: Apache-2.0
"""The faults of a network. They happen in the router, so the sender's kernel is not told of them."""

import pathlib
import re
import sys

from waiting import wait_for

SILENTLY = "drop"
WITH_RESET = "reject with tcp reset"


class Faults:
    def __init__(self, router):
        self._router = router
        router.run("nft", "add table ip faults; add chain ip faults transit { type filter hook forward priority 0; }")

    def lose(self, host, percent):
        """Drops that share of the host's packets in each direction."""
        self._add(*(f"ip {end} {host.address} numgen random mod 1000 < {round(percent * 10)} counter drop"
                    for end in ("saddr", "daddr")))

    def lose_first_syn(self, sender, receiver):
        self._add(f"ip saddr {sender.address} ip daddr {receiver.address} tcp flags == syn "
                  "numgen inc mod 1000000 == 0 counter drop")

    def cut(self, host, milliseconds):
        """Drops all of the host's packets for that long once it sends data. The kernel keeps the time."""
        self._router.run("nft", f"add set ip faults cut {{ type ipv4_addr; timeout {milliseconds}ms; flags dynamic; }}")
        self._add(f"ip saddr {host.address} tcp flags psh numgen inc mod 1000000 == 0 add @cut {{ ip saddr }}",
                  "ip saddr @cut counter drop",
                  "ip daddr @cut drop")

    def forget(self, host, how):
        """Forgets the host's connections SILENTLY or WITH_RESET, as a firewall or NAT does. New ones work."""
        sockets = host.run("ss", "--no-header", "--tcp", "--numeric", "state", "established")
        known = ", ".join(f"{peer} . {port}" for port, peer in re.findall(r":(\d+) +([\d.]+):", sockets))
        self._add(f"ip saddr {host.address} ip daddr . tcp sport {{ {known} }} counter {how}",
                  f"ip daddr {host.address} ip saddr . tcp dport {{ {known} }} drop")

    def delay(self, host, milliseconds):
        """Delays the host's packets by that much in each direction."""
        router = self._router
        router.start(sys.executable, pathlib.Path(__file__).with_name("delay.py"), "detour", milliseconds)
        wait_for("the tun device", lambda: "detour" in router.run("ip", "link"))
        router.ip("link set detour up",
                  "route add default dev detour table 1",
                  "rule add priority 1 iif detour table main",
                  f"rule add priority 2 from {host.address} table 1",
                  f"rule add priority 3 to {host.address} table 1")

    def unused_rules(self):
        """Returns the rules that should have hit a packet, and have not."""
        rules = self._router.run("nft", "list chain ip faults transit").splitlines()
        return [rule.strip() for rule in rules if "counter packets 0 " in rule]

    def _add(self, *rules):
        self._router.run("nft", "; ".join(f"add rule ip faults transit {rule}" for rule in rules))
