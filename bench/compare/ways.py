# SPDX-License-Identifier: Apache-2.0
"""Lists the ways to lock: each is a client with its settings, and its servers."""

import dataclasses
import importlib.util
import os
import pathlib
import shutil
import sys
from collections.abc import Iterator

import servers

HERE = pathlib.Path(__file__).resolve().parent
OURS = "this library"
RELEASE = "the last release"
BY_HAND = "`SET NX PX` over hiredis"
NEW_NAMES, ONE_NAME, HOLDERS, ONE_SERVER = PARTS = ("new-names", "one-name", "holders", "one-server")


@dataclasses.dataclass(frozen=True)
class Way:
    name: str
    language: str
    settings: str
    servers: servers.Servers
    command: tuple[str, ...]
    parts: tuple[str, ...] = (NEW_NAMES, ONE_NAME, HOLDERS)
    needs: tuple[str, ...] = ()  # files, programs, or "python:" and a module
    frees_at_once: bool = False  # if its holder is killed
    shares_thread: bool = False  # on one server, its callers have no threads of their own

    def missing(self) -> list[str]:
        def exists(need: str) -> object:
            if need.startswith("python:"):
                return importlib.util.find_spec(need.removeprefix("python:"))
            return shutil.which(need) or os.path.exists(need)

        return [need for need in self.needs if not exists(need)]


def all_ways(build: pathlib.Path, packages: pathlib.Path, wills: str) -> Iterator[Way]:
    ours = (str(build / "redlock_compare"), "defaults")
    no_new_names = (ONE_NAME, HOLDERS)
    both = ("defaults", "tuned")
    yield Way(OURS, "C++", "defaults", servers.Redis(5), ours)
    yield Way(RELEASE, "C++", "defaults", servers.Redis(5), (str(build / "redlock_compare_release"), "defaults"),
              (NEW_NAMES,))
    yield Way(OURS, "C++", "appendfsync always", servers.DurableRedis(5), ours)
    yield Way(OURS, "C++", "a will", servers.WatchedRedis(5, build / "../bin/redlock", wills),
              ("env", f"WILLS={wills}", *ours), no_new_names, frees_at_once=True)
    for settings in both:
        program = str(build / "redlock_compare_redis_plus_plus")
        yield Way("redis-plus-plus", "C++", settings, servers.Redis(5), (program, settings), needs=(program,))
    for package in ("redlock4", "redlock5", "@sesamecare-oss/redlock", "redis-semaphore"):
        for settings in both:
            yield Way(package.rstrip("45"), "Node.js", settings, servers.Redis(5),
                      ("node", str(HERE / "clients.mjs"), str(packages), package, settings),
                      needs=("node", str(packages / "node_modules" / package)))
    # A long pause gives the most locks, and a short one the most changes of holder.
    for pause_ms in ("0.1", "1", "200"):
        yield Way(BY_HAND, "C++", f"polls every {pause_ms} ms", servers.Redis(1),
                  (str(build / "redlock_compare_by_hand"), pause_ms), (ONE_NAME,))
    yield Way(OURS, "C++", "defaults", servers.Redis(1), ours, no_new_names)
    for name, kind, count, needs in (("redis-py", servers.Redis, 1, ("python:redis",)),
                                     ("PostgreSQL", servers.Postgres, 1, (servers.INITDB, "python:psycopg2")),
                                     ("etcd", servers.Etcd, 3, ("etcd",)),
                                     ("ZooKeeper", servers.ZooKeeper, 3, (servers.ZOOKEEPER_JAR, "python:kazoo"))):
        for settings in both:
            yield Way(name, "Python", settings, kind(count, settings == "tuned"),
                      (sys.executable, str(HERE / "clients.py"), name.lower(), settings),
                      (NEW_NAMES, *no_new_names) if kind is servers.Etcd else no_new_names, needs,
                      frees_at_once=kind is servers.Postgres)
    for name, settings, client, argument in ((BY_HAND, "a connection per thread", "by_hand", "1"),
                                             (OURS, "the scope ends", "production", "scope"),
                                             (OURS, "`unlock()`", "production", "unlock"),
                                             ("redis-plus-plus", "`RedMutex`, tuned", "redis_plus_plus", "tuned"),
                                             (BY_HAND, "a pipeline", "by_hand", "pipeline"),
                                             (OURS, "coroutines", "production", "coroutines")):
        program = str(build / f"redlock_compare_{client}")
        yield Way(name, "C++", settings, servers.Redis(1), (program, argument), (ONE_SERVER,),
                  needs=(program,) if name == "redis-plus-plus" else (),
                  shares_thread=argument in ("pipeline", "coroutines"))
