# SPDX-License-Identifier: Apache-2.0
"""The servers of a run, and their faults.

A fault is a generator. It prepares, yields right before it strikes, and yields again once the nodes serve.
Then it tidies up. If older data will come back, it first yields two times between which that was current.
"""

import contextlib
import shutil
import time

from server import Refused, Server, fields, wait_for

# The ports between two servers are for their relays. A server's port is odd, because a cluster's bus lies among the
# ports of outgoing connections, to which Linux gives even ones.
PORTS_PER_SERVER = 4
PORTS_PER_RUN = 6 * PORTS_PER_SERVER
MEMORY = "64mb"


class Layout:
    margin = 0  # by how many seconds a pause is longer than the quarantine

    def __init__(self, run, folder, random):
        self.servers = []
        self._run = run
        self._folder = folder
        self._random = random

    def faults(self):
        """Returns the faults to draw from."""
        evictions = [] if self._run.policy == "noeviction" else [self.eviction]
        return [self.crash, self.restart, self.stale_snapshot, self.flush, *evictions]

    def leaves_former_master(self, fault):
        """Returns true if the fault leaves a replaced master that goes on granting."""
        return False

    def stop(self):
        for server in self.servers:
            server.kill()

    def crash(self):
        yield from self._crash(self._victims(), 0)

    def restart(self):
        victims = self._victims()
        yield
        for server in victims:
            server.shut_down()
        self._start(victims)
        yield

    def stale_snapshot(self):
        victims = self._victims()
        began = time.monotonic()
        for server in victims:
            wait_for("a snapshot", lambda: server.ask("SAVE"))
        saved = began, time.monotonic()
        time.sleep(self._random.uniform(0, self._run.quarantine))
        yield saved
        for server in victims:
            server.kill()
        self._start(victims)
        yield

    def flush(self):
        yield from self._send(["FLUSHALL"])

    def eviction(self):
        victims = self._victims()
        yield
        for server in victims:
            self._evict(server)
        yield

    def _victims(self):
        raise NotImplementedError

    def _wait_for_service(self):
        pass

    def _add(self, *settings, is_sentinel=False):
        number = len(self.servers)
        if not is_sentinel:
            settings += (f"maxmemory {MEMORY}", f"maxmemory-policy {self._run.policy}", "repl-diskless-sync-delay 0")
        port = (self._run.port + number * PORTS_PER_SERVER) | 1
        server = Server(self._run.program, self._folder / f"server{number}", port, settings, is_sentinel)
        self.servers.append(server)
        server.start()
        server.wait_until_up()
        return server

    def _server_at(self, port):
        return next(server for server in self.servers if server.port == int(port))

    def _start(self, servers):
        for server in servers:
            server.start()
        for server in servers:
            server.wait_until_up()
        self._wait_for_service()

    def _crash(self, victims, seconds):
        yield
        for server in victims:
            server.kill()
            server.snapshot.unlink(missing_ok=True)
        time.sleep(seconds)
        self._start(victims)
        yield

    def _send(self, *commands):
        victims = self._victims()
        yield
        for server in victims:
            server.ask_all(*commands)
        yield

    def _evict(self, server):
        """Lowers the limit in steps, so that often only some keys go."""
        before = server.info("stats")["evicted_keys"]
        used = int(server.info("memory")["used_memory"])
        for limit in [used - 2**power for power in range(7, 19, 2)] + [1]:
            replies = server.ask_all(["CONFIG", "SET", "maxmemory", limit], ["PING"],
                                     ["CONFIG", "SET", "maxmemory", MEMORY], ["INFO", "stats"])
            if fields(replies[-1])["evicted_keys"] != before:
                return


class Plain(Layout):
    def start(self):
        """Returns the URIs."""
        count = 1 if self._run.layout == "one" else 3
        return ",".join(f"redis://127.0.0.1:{self._add().port}" for _ in range(count))

    def faults(self):
        return [*super().faults(), self.slow_crash, self.swap]

    def slow_crash(self):
        yield from self._crash(self._victims(), self._random.uniform(0.1, 1.5) * self._run.quarantine)

    def swap(self):
        yield from self._send(["SELECT", 1], ["FLUSHDB"], ["SWAPDB", 0, 1])

    def _victims(self):
        return self._random.sample(self.servers, min(len(self.servers), self._random.choice([1, 2, 2, 3, 3])))


class Replicated(Layout):
    """One node whose master has replicas. They lag before a failover, so that it loses the latest locks."""

    margin = 5

    def faults(self):
        return [*super().faults(), *3 * [self.failover, self.forced_failover]]

    def failover(self):
        old, copied = self._lag()
        yield copied
        old.kill()
        new = self._await_successor(old)
        yield
        self._rejoin(old, new)
        old.wait_until_up()

    def forced_failover(self):
        old, copied = self._lag()
        yield copied
        self._force(old)
        with contextlib.suppress(TimeoutError):  # another sentinel may undo the promotion; the next fault waits
            self._await_successor(old, seconds=15)
        yield

    def _victims(self):
        return [wait_for("the replicas to follow one master", self._settled_master, pause=0.1)]

    def _settled_master(self):
        master = self._named_master()
        return master.is_master() and all(each.follows(master) for each in self._others(master)) and master

    def _others(self, master):
        return [server for server in self._group if server is not master]

    def _log_replicas_in(self, master, user, password):
        for replica in self._others(master):
            replica.ask_all(["CONFIG", "SET", "masteruser", user], ["CONFIG", "SET", "masterauth", password])

    def _lag(self):
        [master] = self._victims()
        self._log_replicas_in(master, "nobody", "wrong")
        began = time.monotonic()
        master.ask("CLIENT", "KILL", "TYPE", "replica")
        copied = began, time.monotonic()
        time.sleep(self._random.uniform(0, 1.5))
        return master, copied

    def _await_successor(self, old, seconds=90):
        try:
            wait_for("a promotion", lambda: any(each.is_master() for each in self._others(old)), seconds, 0.05)
        finally:
            self._log_replicas_in(old, "", "")
        new = wait_for("the failover", lambda: (named := self._named_master()) is not old and named, seconds, 0.05)
        self._wait_for_service()
        return new


class Sentinel(Replicated):
    def start(self):
        master = self._add()
        self._group = [master, self._add(), self._add()]
        for replica in self._others(master):
            replica.ask("REPLICAOF", "127.0.0.1", master.port)
        wait_for("the replicas", lambda: all(each.follows(master) for each in self._others(master)))
        self._sentinels = [self._add(f"sentinel monitor locks 127.0.0.1 {master.port} 2",
                                     "sentinel down-after-milliseconds locks 2000",
                                     "sentinel failover-timeout locks 4000", is_sentinel=True) for _ in range(3)]
        wait_for("the sentinels", lambda: all(view["num-other-sentinels"] == "2" for view in self._views()), pause=0.2)
        return "redis+sentinel://" + ",".join(f"127.0.0.1:{each.port}" for each in self._sentinels) + "/locks"

    def leaves_former_master(self, fault):
        return fault == self.forced_failover

    def _views(self):
        replies = (sentinel.ask("SENTINEL", "MASTER", "locks") for sentinel in self._sentinels)
        return [dict(zip(reply[::2], reply[1::2])) for reply in replies]

    def _named_master(self):
        ports = {each.ask("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "locks")[1] for each in self._sentinels}
        if len(ports) != 1:
            raise Refused("the sentinels disagree")
        return self._server_at(ports.pop())

    def _wait_for_service(self):
        """The library trusts a restarted master only once the sentinels have forgotten its former run ID."""
        def is_known():
            run_id = self._named_master().info("server")["run_id"]
            return all(view["runid"] in (run_id, "") for view in self._views())

        wait_for("the sentinels to know the master", is_known, pause=0.05)

    def _force(self, old):
        wait_for("a sentinel to begin", lambda: self._sentinels[0].ask("SENTINEL", "FAILOVER", "locks"), pause=0.2)

    def _rejoin(self, old, new):
        old.start(f"replicaof 127.0.0.1 {new.port}")


class Cluster(Replicated):
    """Three masters, and a replica of the one that has the tag."""

    def start(self):
        settings = ["cluster-enabled yes", "cluster-node-timeout 1500", "cluster-replica-validity-factor 0"]
        with open(shutil.which(self._run.program), "rb") as program:
            if b"cluster-bus-port-protected-mode" in program.read():  # Redis 8.12 needs it, and others refuse it
                settings.append("cluster-bus-port-protected-mode no")
        members = [self._add(*settings) for _ in range(4)]
        master, replica, *self._voters = members
        self._group = [master, replica]
        self._slot = master.ask("CLUSTER", "KEYSLOT", "locks")
        master.ask("CLUSTER", "ADDSLOTS", *range(2, 16384))
        for slot, voter in enumerate(self._voters):
            voter.ask("CLUSTER", "ADDSLOTS", slot)
        for epoch, member in enumerate(members, 1):
            member.ask("CLUSTER", "SET-CONFIG-EPOCH", epoch)
        for member in members[1:]:
            master.ask("CLUSTER", "MEET", "127.0.0.1", member.port)
        wait_for("the members to meet", lambda: replica.ask("CLUSTER", "REPLICATE", master.ask("CLUSTER", "MYID")))
        self._wait_for_service()
        return "redis+cluster://" + ",".join(f"127.0.0.1:{each.port}" for each in members) + "/locks"

    def _named_master(self):
        ports = {owner[1] for voter in self._voters for first, last, owner, *_ in voter.ask("CLUSTER", "SLOTS")
                 if first <= self._slot <= last}
        if len(ports) != 1:
            raise Refused("the members disagree")
        return self._server_at(ports.pop())

    def _wait_for_service(self):
        wait_for("the cluster to serve",
                 lambda: fields(self._named_master().ask("CLUSTER", "INFO"))["cluster_state"] == "ok", pause=0.05)

    def _force(self, old):
        self._others(old)[0].ask("CLUSTER", "FAILOVER", "TAKEOVER")

    def _rejoin(self, old, new):
        old.start()


LAYOUTS = {"one": Plain, "three": Plain, "sentinel": Sentinel, "cluster": Cluster}
