#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Installs the Debian packages in DIR with their dependencies, uses them, and removes them. Run it only in a
# disposable root, because it changes the system.
#
#   tests/packages/use.sh DIR
set -euxo pipefail

old_mark=$(realpath -- "$(dirname -- "${BASH_SOURCE[0]}")/../support/old_mark.sh")
cd -- "$1"
export DEBIAN_FRONTEND=noninteractive
apt-get update -q
apt-get install -q -y --no-install-recommends ./*.deb g++ pkg-config redis-server

cat >/tmp/app.cpp <<'END'
#include <iostream>
#include <redlock/cxx11.hpp>
int main() {
    redlock::cxx11::Client locks{{"host", "/tmp/node.sock"}};
    const auto lock = locks.acquire("a", std::chrono::seconds{10}, std::chrono::seconds{5});
    std::cout << (lock ? "mine" : lock.message()) << '\n';
}
END
# The system's compiler may be too old for the C++23 headers.
# shellcheck disable=SC2046  # several words
g++ -std=c++11 /tmp/app.cpp $(pkg-config --cflags --libs redlock-c) -o /tmp/app

cat >/tmp/app.c <<'END'
#include <redlock/c.h>
#include <stdio.h>
int main(void) {
    const char* settings[] = {"host", "/tmp/node.sock", NULL};
    redlock_client* client;
    redlock_lock* lock = NULL;
    redlock_error error;
    if (!redlock_open(settings, NULL, NULL, &client, &error)) redlock_acquire(client, "c", 10000, 5000, 0, &lock, &error);
    puts(lock ? "mine" : error.message);
    redlock_lock_free(lock);
    redlock_close(client);
}
END
# shellcheck disable=SC2046  # several words
cc /tmp/app.c $(pkg-config --cflags --libs redlock-c) -o /tmp/app_c
# shellcheck disable=SC2046
cc -static /tmp/app.c $(pkg-config --static --cflags --libs redlock-c) -o /tmp/app_static

redis-server --port 0 --unixsocket /tmp/node.sock --save '' --daemonize yes --pidfile /tmp/node.pid
trap 'kill "$(cat /tmp/node.pid)"' EXIT
"$old_mark" -s /tmp/node.sock
for app in app app_c app_static; do "/tmp/$app" | grep -x mine; done
# shellcheck disable=SC2016  # for the inner shell to expand
REDLOCK_NODES=unix:///tmp/node.sock redlock run a sh -c 'echo "token $REDLOCK_FENCING_TOKEN"' | grep -E '^token [1-9]'

dpkg --listfiles redlock-tools | grep -E '/man1/redlock[.]1([.]gz)?$'
dpkg --listfiles redlock-tools | grep -x /usr/share/bash-completion/completions/redlock
[[ -s /usr/share/redlock/rules.yml && -s /usr/share/redlock/dashboard.json ]]
dpkg --remove redlock-tools libredlock-c-dev redlock-dev
/tmp/app_c | grep -x mine
dpkg --remove libredlock-c1
[[ ! -e /usr/include/redlock/redlock.hpp ]]
