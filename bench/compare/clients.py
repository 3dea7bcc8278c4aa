#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Clients of other lock services, for compare.py.

The first argument is the client's name; the other arguments and the output are as in worker.hpp. Each caller
has a thread and a client. docs/internals/benchmarks.md explains the settings.
"""

import base64
import concurrent.futures
import functools
import http.client
import json
import random
import sys
import time


class RedisPy:
    """Uses one node, because redis-py has no Redlock."""

    def __init__(self, uris, is_tuned):
        import redis

        self.version = redis.__version__
        self.tuning = {"sleep": random.uniform(0.1, 0.3), "thread_local": False} if is_tuned else {}
        self.client = redis.Redis.from_url(uris[0])

    def lock(self, resource):
        self.held = self.client.lock(resource, timeout=10, **self.tuning)
        self.held.acquire()

    def unlock(self):
        self.held.release()


class Etcd:
    """Uses etcd's lock service through JSON. Asks another server if one does not answer in time."""

    def __init__(self, uris, is_tuned):
        self.addresses = [uri.partition("://")[2] for uri in uris]
        self.connection = None
        self.timeout = 0.3 if is_tuned else 1
        self.version = self.get("/version")["etcdserver"]
        self.lease = self.ask("/v3/lease/grant", {"TTL": 3600})["ID"]

    def get(self, path):
        connection = http.client.HTTPConnection(self.addresses[0], timeout=5)
        connection.request("GET", path)
        return json.loads(connection.getresponse().read())

    def ask(self, path, body):
        while True:
            try:
                request = json.dumps(body() if callable(body) else body)
                if not self.connection:
                    self.connection = http.client.HTTPConnection(self.addresses[0], timeout=self.timeout)
                self.connection.request("POST", path, request)
                reply = json.loads(self.connection.getresponse().read())
                if "error" in reply:
                    raise OSError(reply["error"])
                return reply
            except (OSError, http.client.HTTPException):
                self.connection = None
                self.addresses.append(self.addresses.pop(0))

    def lock(self, resource):
        name = base64.b64encode(resource.encode()).decode()
        self.key = self.ask("/v3/lock/lock", {"name": name, "lease": self.lease})["key"]

    def hold(self, resource):
        """Each request gets a new lease, as long as the other ways' ttl."""
        name = base64.b64encode(resource.encode()).decode()
        self.ask("/v3/lock/lock", lambda: {"name": name, "lease": self.ask("/v3/lease/grant", {"TTL": 10})["ID"]})

    def unlock(self):
        self.ask("/v3/lock/unlock", {"key": self.key})


class ZooKeeper:
    """Uses kazoo's lock recipe."""

    def __init__(self, uris, is_tuned):
        import kazoo.client
        import kazoo.version

        hosts = ",".join(uri.partition("://")[2] for uri in uris)
        tuning = {"timeout": 2, "connection_retry": {"max_tries": -1, "delay": 0.05, "backoff": 1}} if is_tuned else {}
        self.client = kazoo.client.KazooClient(hosts=hosts, **tuning)
        self.client.start(timeout=20)
        version = ".".join(str(part) for part in self.client.server_version())
        self.version = f"{version}, kazoo {kazoo.version.__version__}"
        # A new Lock first checks that its path exists.
        self.lock_at = functools.cache(self.client.Lock) if is_tuned else self.client.Lock

    def lock(self, resource):
        self.held = self.lock_at("/" + resource.replace("/", "-"))
        self.held.acquire()

    def unlock(self):
        self.held.release()


class PostgreSQL:
    """Uses a session-level advisory lock."""

    def __init__(self, uris, is_tuned):
        import psycopg2

        host, port = uris[0].partition("://")[2].split(":")
        self.connection = psycopg2.connect(host=host, port=port, user="bench", dbname="postgres")
        self.connection.autocommit = True
        self.cursor = self.connection.cursor()
        major, minor = divmod(self.connection.server_version, 10000)
        self.version = f"{major}.{minor}, psycopg2 {psycopg2.__version__.split()[0]}"
        self.queries = {}
        for verb in ("lock", "unlock"):
            query = f"SELECT pg_advisory_{verb}(hashtextextended(%s, 0))"
            if is_tuned:
                self.cursor.execute(f"PREPARE do_{verb}(text) AS {query % '$1'}")
            self.queries[verb] = f"EXECUTE do_{verb}(%s)" if is_tuned else query

    def lock(self, resource):
        self.resource = resource
        self.cursor.execute(self.queries["lock"], (resource,))

    def unlock(self):
        self.cursor.execute(self.queries["unlock"], (self.resource,))


CLIENTS = {"redis-py": RedisPy, "etcd": Etcd, "zookeeper": ZooKeeper, "postgresql": PostgreSQL}


def cycle(client, mode, end, resource):
    """Runs one caller. Returns the numbers of locks and of failures."""
    locks = failures = 0
    while time.monotonic_ns() < end:
        try:
            asked = time.monotonic_ns()
            client.lock(f"{resource}-{locks + failures}" if mode == "new" else resource)
            got = time.monotonic_ns()
            if mode == "contend":
                time.sleep(0.001)
            given = time.monotonic_ns()
            client.unlock()
            if mode != "new":
                print(f"lock {asked} {got} {given} {time.monotonic_ns()}", flush=True)
            locks += 1
        except Exception:  # pylint: disable=broad-except  # each library has its own
            failures += 1
    return locks, failures


def obey(clients, mode, length_ms, resource):
    """Returns the numbers of locks and of failures."""
    if mode == "hold":
        getattr(clients[0], "hold", clients[0].lock)(resource)
        return 1, 0
    end = time.monotonic_ns() + int(length_ms) * 10**6
    if len(clients) == 1:
        return cycle(clients[0], mode, end, resource)
    with concurrent.futures.ThreadPoolExecutor(len(clients)) as pool:
        callers = [pool.submit(cycle, client, mode, end, f"{resource}-{number}")
                   for number, client in enumerate(clients)]
    return tuple(map(sum, zip(*(caller.result() for caller in callers))))


def main():
    name, settings, callers, uris = sys.argv[1:]
    clients = [CLIENTS[name](uris.split(","), settings == "tuned") for _ in range(int(callers))]
    print("ready", clients[0].version, flush=True)
    for order in sys.stdin:
        print("done", *obey(clients, *order.split()), time.monotonic_ns(), flush=True)


if __name__ == "__main__":
    main()
