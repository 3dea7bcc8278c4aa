# SPDX-License-Identifier: Apache-2.0
"""Starts private servers for the comparison. All of them listen on loopback only."""

import contextlib
import glob
import http.client
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import subprocess
import tempfile
from collections.abc import Iterator

from workers import PATIENCE_S, eventually

HOST = "127.0.0.1"
REDIS_SERVER = os.environ.get("REDIS_SERVER") or shutil.which("redis-server") or "valkey-server"
OLD_MARK = pathlib.Path(__file__).resolve().parents[2] / "tests/support/old_mark.sh"
ZOOKEEPER_JAR = "/usr/share/java/zookeeper.jar"
INITDB = shutil.which("initdb") or str(max(glob.glob("/usr/lib/postgresql/*/bin/initdb"), default="initdb"))


def free_ports(count: int) -> list[int]:
    with contextlib.ExitStack() as stack:
        probes = [stack.enter_context(socket.create_server((HOST, 0))) for _ in range(count)]
        ports = [probe.getsockname()[1] for probe in probes]
    return ports


def writes_and_locks(port: int) -> tuple[int, int]:
    """Returns how many changes a Redis server has made to keys, and how many of the workers' new names it still has."""
    with socket.create_connection((HOST, port), timeout=PATIENCE_S) as connection:
        connection.sendall(b"KEYS */*[0-9]\r\nINFO persistence\r\nQUIT\r\n")
        found = re.search(rb"^\*(\d+).*rdb_changes_since_last_save:(\d+)", connection.makefile("rb").read(), re.DOTALL)
    assert found
    return int(found[2]), int(found[1])


class Servers:
    """Describes a set of servers. running() starts it afresh each time."""

    scheme = "redis"
    elects = False
    writes_to_disk = False
    last_signal = signal.SIGKILL

    def __init__(self, count: int, is_tuned: bool = False) -> None:
        self.count = count
        self.is_tuned = is_tuned

    @contextlib.contextmanager
    def running(self, parent: pathlib.Path) -> Iterator[None]:
        # PostgreSQL's user may be unable to enter `parent`.
        with tempfile.TemporaryDirectory(dir=parent if self.writes_to_disk else None) as directory:
            self.directory = pathlib.Path(directory)
            self.processes: list[subprocess.Popen[bytes]] = []
            ports = free_ports(3 * self.count)
            self.ports, self.inner_ports = ports[:self.count], ports[self.count:]
            try:
                self.launch()
                self.leader()
                yield
            finally:
                for process in self.processes:
                    process.send_signal(self.last_signal)
                    process.wait()

    def launch(self) -> None:
        raise NotImplementedError

    def start(self, *words: object, user: str | None = None) -> None:
        with open(self.directory / "log", "ab") as log:
            self.processes.append(subprocess.Popen([str(word) for word in words], cwd=self.directory, user=user,
                                                   stdin=subprocess.DEVNULL, stdout=log, stderr=log))

    def log(self) -> str:
        return (self.directory / "log").read_text(encoding="utf-8", errors="replace")

    def uris(self) -> list[str]:
        return [f"{self.scheme}://{HOST}:{port}" for port in self.ports]

    def is_leader(self, port: int) -> bool:
        """Without an election, the first server counts as the leader. Raises OSError if the server does not serve."""
        socket.create_connection((HOST, port), timeout=2).close()
        return port == self.ports[0]

    def leader(self) -> subprocess.Popen[bytes]:
        """Waits until all servers serve, and returns the one that gets hung or killed."""
        leads: list[bool] = []

        def has_one_leader() -> bool:
            with contextlib.suppress(OSError):
                leads[:] = map(self.is_leader, self.ports)
            return sum(leads) == 1

        if not eventually(has_one_leader):
            raise RuntimeError(f"the servers do not serve\n{self.log()[-2000:]}")
        return self.processes[leads.index(True)]


class Redis(Servers):
    def launch(self) -> None:
        for port in self.ports:
            (self.directory / str(port)).mkdir()
            self.start(REDIS_SERVER, "--bind", HOST, "--port", port, "--dir", port, "--save", "",
                       "--appendonly", "yes" if self.writes_to_disk else "no", "--appendfsync", "always")
        self.leader()
        for port in self.ports:  # so that Redlock need not wait out the quarantine of a new server
            subprocess.run([OLD_MARK, "-h", HOST, "-p", str(port)], check=True)


class DurableRedis(Redis):
    writes_to_disk = True


class WatchedRedis(Redis):
    """Also runs `redlock wills --watch`."""

    def __init__(self, count: int, program: pathlib.Path, wills: str) -> None:
        super().__init__(count)
        self.program = program
        self.wills = wills

    def launch(self) -> None:
        super().launch()
        for will in pathlib.Path(self.wills).iterdir():  # they name earlier servers
            will.unlink()
        self.start(self.program, "--nodes", ",".join(self.uris()), "wills", "--watch", self.wills)
        if not eventually(lambda: "Watching" in self.log()):
            raise RuntimeError(f"the watcher did not start\n{self.log()[-2000:]}")


class Etcd(Servers):
    scheme = "http"
    elects = writes_to_disk = True

    def launch(self) -> None:
        peers = [f"http://{HOST}:{port}" for port in self.inner_ports[:self.count]]
        cluster = ",".join(f"n{i}={peer}" for i, peer in enumerate(peers))
        tuning = ["--heartbeat-interval", "20", "--election-timeout", "200"] if self.is_tuned else []
        for i, (client, peer) in enumerate(zip(self.uris(), peers)):
            self.start("etcd", "--name", f"n{i}", "--listen-client-urls", client, "--advertise-client-urls", client,
                       "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", cluster,
                       *tuning)

    def is_leader(self, port: int) -> bool:
        with contextlib.closing(http.client.HTTPConnection(HOST, port, timeout=2)) as connection:
            connection.request("POST", "/v3/maintenance/status", b"{}")
            status = json.loads(connection.getresponse().read())
        if "leader" not in status:
            raise OSError("it knows no leader")
        return bool(status["leader"] == status["header"]["member_id"])


class ZooKeeper(Servers):
    scheme = "zk"
    elects = writes_to_disk = True

    def launch(self) -> None:
        members = "".join(f"server.{i}={HOST}:{self.inner_ports[2 * i]}:{self.inner_ports[2 * i + 1]}\n"
                          for i in range(self.count))
        ticks = "tickTime=100\ninitLimit=200" if self.is_tuned else "tickTime=2000\ninitLimit=10"
        for i, port in enumerate(self.ports):
            data = self.directory / str(i)
            data.mkdir()
            (data / "myid").write_text(str(i))
            (data / "zoo.cfg").write_text(
                f"{ticks}\nsyncLimit=5\ndataDir={data}\nclientPortAddress={HOST}\nclientPort={port}\n"
                f"admin.enableServer=false\n4lw.commands.whitelist=srvr,envi\n{members}")
            self.start("java", "-Xmx256m", "-cp", ZOOKEEPER_JAR, "org.apache.zookeeper.server.quorum.QuorumPeerMain",
                       data / "zoo.cfg")

    def is_leader(self, port: int) -> bool:
        with socket.create_connection((HOST, port), timeout=2) as probe:
            probe.sendall(b"srvr")
            status = probe.makefile("rb").read()
        if b"Mode: " not in status:
            raise OSError("it knows no leader")
        return b"Mode: leader" in status


class Postgres(Servers):
    scheme = "postgresql"
    last_signal = signal.SIGQUIT  # also ends its children and frees its shared memory

    def launch(self) -> None:
        programs = pathlib.Path(INITDB).resolve().parent
        user = "postgres" if os.geteuid() == 0 else None  # it refuses to run as root
        if user:
            shutil.chown(self.directory, user)
        subprocess.run([programs / "initdb", "-D", "db", "-A", "trust", "-U", "bench", "--no-sync", "--no-locale"],
                       check=True, stdout=subprocess.DEVNULL, cwd=self.directory, user=user)
        self.start(programs / "postgres", "-D", "db", "-h", HOST, "-p", self.ports[0], "-k", "", user=user)

    def is_leader(self, port: int) -> bool:
        return "ready to accept connections" in self.log()
