#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# with_node.sh PROGRAM [ARGUMENT...]: starts a node, runs the program with the node's URI as its last argument, and stops the node.
# The node has an old mark, so the program meets no quarantine.
set -euo pipefail

server=${REDIS_SERVER:-$(command -v redis-server || echo valkey-server)}
directory=$(mktemp -d /tmp/redlock.XXXXXX) # a socket's path must be short
timeout 120 "$server" --port 0 --unixsocket "$directory/node" --dir "$directory" --save '' >"$directory/log" 2>&1 &
node=$!
trap 'kill "$node" || true; wait; rm -rf -- "$directory"' EXIT

if ! "$(dirname -- "${BASH_SOURCE[0]}")/../support/old_mark.sh" -s "$directory/node" || ! "$@" "unix://$directory/node"; then
    cat -- "$directory/log"
    exit 1
fi
