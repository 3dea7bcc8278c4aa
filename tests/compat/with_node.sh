#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# with_node.sh PROGRAM [ARGUMENT...]: starts a node, runs the program with the node's URI as its last argument, and stops the node.
set -euo pipefail

server=${REDIS_SERVER:-$(command -v redis-server || echo valkey-server)}
directory=$(mktemp -d /tmp/redlock.XXXXXX) # a socket's path must be short
timeout 120 "$server" --port 0 --unixsocket "$directory/node" --dir "$directory" --save '' >"$directory/log" 2>&1 &
node=$!
trap 'kill "$node" || true; wait; rm -rf -- "$directory"' EXIT

while ! grep -qsi 'ready to accept' "$directory/log" && kill -0 "$node"; do sleep 0.01; done
"$@" "unix://$directory/node" || {
    cat -- "$directory/log"
    exit 1
}
