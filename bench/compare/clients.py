#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Clients of other lock services, for compare.py.

The first argument is the client's name; the other arguments and the output are as in worker.hpp.
"""

import base64
import http.client
import json
import sys
import time


class RedisPy:
    """Uses one node, because redis-py has no Redlock."""

    def __init__(self, uris):
        import redis

        self.name = f"redis-py Lock {redis.__version__}"
        self.client = redis.Redis.from_url(uris[0])

    def lock(self, resource):
        self.held = self.client.lock(resource, timeout=10)
        self.held.acquire()

    def unlock(self):
        self.held.release()


class Etcd:
    """Uses etcd's lock service through JSON. Asks another server if one does not answer within a second."""

    def __init__(self, uris):
        self.addresses = [uri.partition("://")[2] for uri in uris]
        self.connection = None
        version = self.get("/version")["etcdserver"]
        self.name = f"etcd {version}"
        self.lease = self.ask("/v3/lease/grant", {"TTL": 60})["ID"]

    def get(self, path):
        connection = http.client.HTTPConnection(self.addresses[0], timeout=5)
        connection.request("GET", path)
        return json.loads(connection.getresponse().read())

    def ask(self, path, body, timeout=1):
        while True:
            try:
                request = json.dumps(body() if callable(body) else body)
                if not self.connection:
                    self.connection = http.client.HTTPConnection(self.addresses[0], timeout=timeout)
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

    def __init__(self, uris):
        import kazoo
        import kazoo.client

        hosts = ",".join(uri.partition("://")[2] for uri in uris)
        self.client = kazoo.client.KazooClient(hosts=hosts, timeout=4)
        self.client.start(timeout=20)
        version = ".".join(str(part) for part in self.client.server_version())
        self.name = f"ZooKeeper {version}"

    def lock(self, resource):
        self.held = self.client.Lock("/" + resource.replace("/", "-"))
        self.held.acquire()

    def unlock(self):
        self.held.release()


class PostgreSQL:
    """Uses a session-level advisory lock."""

    def __init__(self, uris):
        import psycopg2

        host, port = uris[0].partition("://")[2].split(":")
        self.connection = psycopg2.connect(host=host, port=port, user="bench", dbname="postgres")
        self.connection.autocommit = True
        self.cursor = self.connection.cursor()
        self.name = f"PostgreSQL {self.connection.server_version // 10000}"

    def lock(self, resource):
        self.resource = resource
        self.cursor.execute("SELECT pg_advisory_lock(hashtextextended(%s, 0))", (resource,))

    def unlock(self):
        self.cursor.execute("SELECT pg_advisory_unlock(hashtextextended(%s, 0))", (self.resource,))


CLIENTS = {"redis-py": RedisPy, "etcd": Etcd, "zookeeper": ZooKeeper, "postgresql": PostgreSQL}


def main():
    name, mode, seconds, resource, uris = sys.argv[1:]
    client = CLIENTS[name](uris.split(","))
    client.lock(f"{resource}/warm-up/{time.monotonic_ns()}")
    client.unlock()
    print("ready", client.name, flush=True)
    sys.stdin.readline()
    if mode == "hold":
        getattr(client, "hold", client.lock)(resource)
        print(time.monotonic_ns(), flush=True)
        sys.stdin.readline()
        return
    end = time.monotonic_ns() + int(seconds) * 10**9
    cycles = []
    while time.monotonic_ns() < end:
        try:
            asked = time.monotonic_ns()
            client.lock(resource)
            got = time.monotonic_ns()
            if mode != "alone":
                time.sleep(0.001)
            given = time.monotonic_ns()
            client.unlock()
            cycles.append((asked, got, given, time.monotonic_ns()))
        except Exception as error:  # pylint: disable=broad-except  # each library has its own; the cycle does not count
            print(repr(error), file=sys.stderr)
    print("\n".join(" ".join(map(str, cycle)) for cycle in cycles), flush=True)


if __name__ == "__main__":
    main()
