#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Measures ways to lock side by side, on private servers on this machine; see ../compare.sh.

Every way runs the same scenarios. One process runs alone, with the servers near and 0.8 ms away. Then eight
processes want one lock and hold it for a millisecond, with all servers up, one hung (SIGSTOP) and one killed.
If the servers have a leader, the fault hits the leader, and the time to elect another counts. Before these faults,
a holder is killed, and another loses its connections; see holders.py.

The exit status is 1 if this library could not be measured or had two holders, two of the eight processes held a lock
at once, or a way got no lock although all its servers were up.
"""

import argparse
import datetime
import functools
import json
import os
import pathlib
import platform
import shutil
import signal
import socket
import statistics
import subprocess
import sys
import tempfile
import time
import urllib.request

from holders import PATIENCE_S, after_kill_ms, first_line, has_two_holders, tell

HERE = pathlib.Path(__file__).resolve().parent
PROCESSES = 8
DELAY_US = 800


def free_ports(count):
    probes = [socket.socket() for _ in range(count)]
    for probe in probes:
        probe.bind(("127.0.0.1", 0))
    ports = [probe.getsockname()[1] for probe in probes]
    for probe in probes:
        probe.close()
    return ports


def await_port(port):
    end = time.monotonic() + PATIENCE_S
    while time.monotonic() < end:
        with socket.socket() as probe:
            if probe.connect_ex(("127.0.0.1", port)) == 0:
                return
        time.sleep(0.02)
    raise RuntimeError(f"no server listens on port {port}")


# ---- servers -------------------------------------------------------------------------------------------------


class Servers:
    """Server processes that end with this object. `scheme` is the scheme of their URIs."""

    scheme = "redis"

    def __init__(self, count, directory):
        self.directory = directory
        self.processes = []
        self.ports = free_ports(count)

    def start(self, name, *words, **how):
        with open(self.directory / f"{name}.log", "wb") as log:
            self.processes.append(subprocess.Popen(words, stdout=log, stderr=log, stdin=subprocess.DEVNULL, **how))

    def uris(self):
        return [f"{self.scheme}://127.0.0.1:{port}" for port in self.ports]

    def is_leader(self, number):
        """Without an election, the first server counts as the leader. Raises OSError if it does not
        answer."""
        return number == 0

    def leader(self):
        """Waits for a leader and returns its number. This is the server that gets hung or killed."""
        end = time.monotonic() + PATIENCE_S
        while time.monotonic() < end:
            for number in range(len(self.ports)):
                try:
                    if self.is_leader(number):
                        return number
                except OSError:
                    continue
            time.sleep(0.1)
        raise RuntimeError("the servers have no leader")

    def end(self):
        for process in self.processes:
            process.send_signal(signal.SIGCONT)
            process.kill()
            process.wait()


class RedisServers(Servers):
    def __init__(self, count, directory):
        super().__init__(count, directory)
        server = os.environ.get("REDIS_SERVER") or shutil.which("redis-server") or "valkey-server"
        for port in self.ports:
            self.start(f"redis-{port}", server, "--port", str(port), "--save", "", "--appendonly", "no", "--dir", str(directory))
        for port in self.ports:
            await_port(port)


class RedisServersAndWatcher(RedisServers):
    """Also runs `redlock wills --watch`."""

    def __init__(self, count, directory, program, wills):
        super().__init__(count, directory)
        self.start("watcher", str(program), "--nodes", ",".join(self.uris()), "wills", "--watch", wills)
        while "Watching" not in (log := (directory / "watcher.log").read_text(encoding="utf-8")):
            if self.processes[-1].poll() is not None:
                self.end()
                raise RuntimeError(log)
            time.sleep(0.02)


class EtcdServers(Servers):
    scheme = "http"

    def __init__(self, count, directory):
        super().__init__(count, directory)
        peers = free_ports(count)
        cluster = ",".join(f"n{i}=http://127.0.0.1:{peer}" for i, peer in enumerate(peers))
        for i, port in enumerate(self.ports):
            client, peer = f"http://127.0.0.1:{port}", f"http://127.0.0.1:{peers[i]}"
            self.start(f"etcd-{i}", "etcd", "--name", f"n{i}", "--data-dir", str(directory / f"etcd-{i}"),
                       "--listen-client-urls", client, "--advertise-client-urls", client, "--listen-peer-urls", peer,
                       "--initial-advertise-peer-urls", peer, "--initial-cluster", cluster)
        for port in self.ports:
            await_port(port)
        self.leader()

    def is_leader(self, number):
        request = urllib.request.Request(self.uris()[number] + "/v3/maintenance/status", data=b"{}")
        status = json.loads(urllib.request.urlopen(request, timeout=2).read())
        return status.get("leader") == status["header"]["member_id"]


class ZooKeeperServers(Servers):
    scheme = "zk"

    def __init__(self, count, directory):
        super().__init__(count, directory)
        peers = free_ports(2 * count)
        members = "".join(f"server.{i}=127.0.0.1:{peers[2 * i]}:{peers[2 * i + 1]}\n" for i in range(count))
        for i, port in enumerate(self.ports):
            data = directory / f"zookeeper-{i}"
            data.mkdir()
            (data / "myid").write_text(str(i))
            (data / "zoo.cfg").write_text(
                f"tickTime=1000\ninitLimit=10\nsyncLimit=3\ndataDir={data}\nclientPort={port}\nmaxClientCnxns=0\n"
                f"admin.enableServer=false\n4lw.commands.whitelist=srvr,envi\n{members}")
            self.start(f"zookeeper-{i}", "java", "-Xmx256m", "-cp", "/usr/share/java/*:/etc/zookeeper/conf",
                       "org.apache.zookeeper.server.quorum.QuorumPeerMain", str(data / "zoo.cfg"))
        for port in self.ports:
            await_port(port)
        self.leader()

    def is_leader(self, number):
        with socket.create_connection(("127.0.0.1", self.ports[number]), timeout=2) as probe:
            probe.sendall(b"srvr")
            return b"Mode: leader" in probe.makefile("rb").read()


class PostgresServer(Servers):
    scheme = "postgresql"

    def __init__(self, count, directory):
        super().__init__(count, directory)
        programs = shutil.which("initdb") or max(map(str, pathlib.Path("/usr/lib/postgresql").glob("*/bin/initdb")), default=None)
        if not programs:
            raise RuntimeError("there is no initdb")
        programs = pathlib.Path(programs).resolve().parent
        data = directory / "postgresql"
        data.mkdir()
        how = {"cwd": data}
        if os.geteuid() == 0:  # PostgreSQL refuses to run as root
            shutil.chown(data, "postgres")
            how["user"] = "postgres"
        subprocess.run([programs / "initdb", "-D", data / "db", "-A", "trust", "-U", "bench", "--no-sync"], check=True,
                       stdout=subprocess.DEVNULL, **how)
        self.start("postgresql", str(programs / "postgres"), "-D", str(data / "db"), "-p", str(self.ports[0]), "-k", str(data), **how)
        await_port(self.ports[0])


# ---- ways ----------------------------------------------------------------------------------------------------


def clients_of(build, packages, wills):
    """Lists all clients: name, servers and their number, command and its folder."""
    python = [sys.executable, str(HERE / "clients.py")]
    node = ["node", str(HERE / "clients.mjs")]
    return [
        ("this library", RedisServers, 5, [str(build / "redlock_compare")], None),
        ("this library with a will", functools.partial(RedisServersAndWatcher, program=build / "../bin/redlock", wills=wills), 5,
         ["env", f"WILLS={wills}", str(build / "redlock_compare")], None),
        ("redis-plus-plus", RedisServers, 5, [str(build / "redlock_compare_redis_plus_plus")], None),
        ("redlock (Node.js)", RedisServers, 5, [*node, "redlock"], packages),
        ("redis-semaphore (Node.js)", RedisServers, 5, [*node, "redis-semaphore"], packages),
        ("this library, one server", RedisServers, 1, [str(build / "redlock_compare")], None),
        ("redis-py, one node", RedisServers, 1, [*python, "redis-py"], None),
        ("etcd", EtcdServers, 3, [*python, "etcd"], None),
        ("ZooKeeper", ZooKeeperServers, 3, [*python, "zookeeper"], None),
        ("PostgreSQL, one server", PostgresServer, 1, [*python, "postgresql"], None),
    ]


class Delay:
    def __init__(self, build, uris):
        addresses = ["redis" + uri[uri.index(":"):] for uri in uris]
        self.process = subprocess.Popen([build / "redlock_compare_delay", str(DELAY_US), *addresses],
                                        stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1)
        scheme = uris[0].partition(":")[0]
        self.uris = [scheme + first_line(self.process).removeprefix("redis") for _ in uris]

    def drop_connections(self):
        tell(self.process, "drop")
        first_line(self.process)

    def end(self):
        self.process.stdin.close()
        self.process.wait()


def run_clients(command, folder, count, mode, seconds, uris, before=lambda: None):
    """Returns each client's report of its locks, and the name that the first client gives itself."""
    resource = f"compare-{time.monotonic_ns()}"
    words = [*command, mode, str(seconds), resource, ",".join(uris)]
    errors = tempfile.TemporaryFile()
    clients = [subprocess.Popen(words, cwd=folder, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=errors,
                                text=True) for _ in range(count)]
    try:
        names = [first_line(client).partition("ready ")[2] for client in clients]
        if not all(names):
            errors.seek(0)
            reason = errors.read(2000).decode(errors="replace")
            raise RuntimeError(f"a client did not start: {' '.join(command)}\n{reason}".rstrip())
        before()
        for client in clients:
            tell(client, "go")
        locks = []
        for number, client in enumerate(clients):
            output, _ = client.communicate(timeout=seconds + PATIENCE_S)
            locks += [(*map(int, line.split()), number) for line in output.splitlines() if line]
        return names[0], sorted(locks, key=lambda lock: lock[1])
    except subprocess.TimeoutExpired:
        return names[0], []
    finally:
        for client in clients:
            client.kill()
            client.wait()
        errors.close()


def median_ms(values):
    return statistics.median(values) / 1e6 if values else None


def measured_alone(locks):
    return median_ms([got - asked + freed - given for asked, got, given, freed, _ in locks])


def measured_together(locks, seconds):
    """Returns locks per second, the time from the start of an unlock to another process's grant, and how
    often two processes held the lock at once."""
    pairs = list(zip(locks, locks[1:]))
    handovers = [after[1] - before[2] for before, after in pairs if before[4] != after[4]]
    overlaps = sum(after[1] < before[2] for before, after in pairs)
    end = min((lock[0] for lock in locks), default=0) + seconds * 10**9
    in_time = sum(lock[1] < end for lock in locks)  # each process also finishes the wait that it is in
    return {"per_s": in_time / seconds, "handover_ms": median_ms(handovers), "overlaps": overlaps}


def measure(way, directory, build, seconds):
    name, kind, count, command, folder = way
    servers = kind(count, directory)
    results = {"way": name, "servers": count}
    try:
        results["client"], locks = run_clients(command, folder, 1, "alone", seconds, servers.uris())
        results["near_ms"] = measured_alone(locks)
        delay = Delay(build, servers.uris())
        try:
            _, locks = run_clients(command, folder, 1, "alone", seconds, delay.uris)
            results["far_ms"] = measured_alone(locks)
            results["two_holders"] = has_two_holders(command, folder, delay.uris, servers.uris(), delay.drop_connections)
        finally:
            delay.end()
        results["after_kill_ms"] = after_kill_ms(command, folder, servers.uris(), seconds)

        def together(seconds, before=lambda: None):
            _, locks = run_clients(command, folder, PROCESSES, "contend", seconds, servers.uris(), before)
            return measured_together(locks, seconds)

        results["all_up"] = together(seconds)
        if count > 1:
            leader = servers.processes[servers.leader()]
            results["one_hung"] = together(2 * seconds, lambda: leader.send_signal(signal.SIGSTOP))
            leader.send_signal(signal.SIGCONT)
            time.sleep(1)  # lets the server catch up
            leader = servers.processes[servers.leader()]
            results["one_killed"] = together(2 * seconds, leader.kill)
    finally:
        servers.end()
    return results


# ---- results -------------------------------------------------------------------------------------------------


def show(value, form):
    if isinstance(value, bool):
        return "yes" if value else "no"
    return "–" if value is None else format(value, form)


def label(result):
    return f"{result['client']}, {result['servers']} server{'s' if result['servers'] > 1 else ''}"


def table(results):
    """Formats the results as Markdown, with the fastest of each column in bold, and two holders too."""
    columns = [
        ("near, ms", lambda r: r.get("near_ms"), ".2f", min),
        ("0.8 ms away, ms", lambda r: r.get("far_ms"), ".2f", min),
        ("8 processes: locks/s", lambda r: r["all_up"]["per_s"], ".0f", max),
        ("next holder, ms", lambda r: r["all_up"]["handover_ms"], ".2f", min),
        ("one hung: locks/s", lambda r: r.get("one_hung", {}).get("per_s"), ".0f", max),
        ("one killed: locks/s", lambda r: r.get("one_killed", {}).get("per_s"), ".0f", max),
        ("holder killed: next holder, ms", lambda r: r.get("after_kill_ms"), ",.1f", min),
        ("connections dropped: two holders", lambda r: r.get("two_holders"), "", lambda _: True),
    ]
    lines = ["| | " + " | ".join(title for title, *_ in columns) + " |", "|---|" + "---|" * len(columns)]
    for result in results:
        cells = []
        for _, value, form, best in columns:
            known = [value(other) for other in results if value(other) is not None]
            cell = show(value(result), form)
            cells.append(f"**{cell}**" if known and value(result) == best(known) else cell)
        lines.append(f"| {label(result)} | " + " | ".join(cells) + " |")
    return "\n".join(lines)


def defects(result):
    """Yields what makes a way's figures worthless."""
    if not (result["near_ms"] and result["far_ms"] and result["all_up"]["per_s"]):
        yield f"{label(result)}: no lock was taken although all servers were up"
    if result.get("two_holders") and result["client"].startswith("this library"):
        yield f"{label(result)}: two holders after the connections were dropped"
    for scenario in ("all_up", "one_hung", "one_killed"):
        if overlaps := result.get(scenario, {}).get("overlaps"):
            yield f"{label(result)}, {scenario}: two processes held the lock at once, {overlaps} times"


def draw(results, path, caption):
    """Draws two charts in one picture with gnuplot."""
    def value(number):
        return str(number) if number else "NaN"
    rows = "\n".join(
        f"\"{label(result)}\" {value(result.get('near_ms'))} {value(result.get('far_ms'))} {value(result['all_up']['per_s'])} "
        f"{value(result.get('one_hung', {}).get('per_s'))} {value(result.get('one_killed', {}).get('per_s'))}" for result in results)
    # gnuplot fails if a series has no value.
    faults = "".join(
        f', "" using {column} title "{key.replace("_", " ")}" lc rgb "{colour}"'
        for column, key, colour in ((5, "one_hung", "#2c3e50"), (6, "one_killed", "#9aa5b1"))
        if any(result.get(key, {}).get("per_s") for result in results))
    script = f"""
set terminal svg size 1000,860 font "sans-serif,12" background "white"
set output "{path}"
$data << END
{rows}
END
set multiplot layout 2,1 title "{caption}"
set style data histogram
set style histogram clustered gap 1
set style fill solid 0.9 noborder
set boxwidth 0.9
set logscale y
set grid ytics lc rgb "#dddddd"
set border 3 lc rgb "#666666"
set xtics nomirror rotate by -20
set key outside right top
set ytics nomirror
set title "lock and unlock, one process: median in ms, less is better"
plot $data using 2:xtic(1) title "near" lc rgb "#c0392b", "" using 3 title "0.8 ms away" lc rgb "#2c3e50"
set title "eight processes, one lock, held 1 ms: locks per second, more is better"
plot $data using 4:xtic(1) title "all servers up" lc rgb "#c0392b"{faults}
unset multiplot
"""
    subprocess.run(["gnuplot"], input=script, text=True, check=True)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--build", type=pathlib.Path, required=True, help="where the C++ clients are")
    parser.add_argument("--packages", type=pathlib.Path, required=True, help="a folder with node_modules")
    parser.add_argument("--out", type=pathlib.Path, required=True)
    parser.add_argument("--seconds", type=int, default=5)
    parser.add_argument("--way", action="append", help="only those whose names begin so")
    options = parser.parse_args()
    results, failures = [], []
    wills = tempfile.TemporaryDirectory(dir="/dev/shm")
    for way in clients_of(options.build, options.packages, wills.name):
        if options.way and not any(way[0].startswith(wanted) for wanted in options.way):
            continue
        print(f"{way[0]} ...", file=sys.stderr, flush=True)
        directory = options.out / "servers"
        shutil.rmtree(directory, ignore_errors=True)
        directory.mkdir(parents=True)
        directory.chmod(0o755)
        try:
            results.append(measure(way, directory, options.build, options.seconds))
        except (OSError, RuntimeError, subprocess.SubprocessError) as error:
            print(f"  left out: {error}", file=sys.stderr)
            if way[0].startswith("this library"):
                failures.append(f"{way[0]}: could not be measured")
        shutil.rmtree(directory, ignore_errors=True)
    wills.cleanup()
    if not results:
        sys.exit("nothing could be measured")
    date = datetime.date.today().isoformat()
    context = {"date": date, "processors": os.cpu_count(), "system": platform.platform(), "results": results}
    (options.out / "compare.json").write_text(json.dumps(context, indent=1) + "\n", encoding="utf-8")
    print(table(results))
    failures += [defect for result in results for defect in defects(result)]
    if shutil.which("gnuplot"):
        draw(results, options.out / "compare.svg", f"{date}, clients and servers on {os.cpu_count()} processors")
    if failures:
        sys.exit("\n".join(failures))


if __name__ == "__main__":
    main()
