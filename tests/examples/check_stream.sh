#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Checks which entries the reader of examples/stream accepts, and which keys it leaves:  check_stream.sh PROGRAM
# Starts its own redis-servers; set $REDIS_SERVER to use another binary.
set -euo pipefail

# shellcheck source=tests/support/script_parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/../support/script_parts.sh"

# has_only <node> <key>: apart from the fencing counters and the mark.
has_only() { [[ $(query "$1" KEYS '*' | grep -vE ':redlock-fence$|^redlock-since$') == "$2" ]]; }

start_servers node1 node2 node3
nodes=$(uris_of node1 node2 node3)
query node1 SET foreign untouched >/dev/null

# The stream is on a node, as with run.sh --nodes.
"$1" "$nodes" "${nodes%%,*}" >"$directory/stream.log" 2>&1 || fail 'it did not end well'

diff -u - <(sed -n -E 's/^  ([a-z]+) +token [0-9]+ +/\1 /p' "$directory/stream.log") <<'END' || fail 'other verdicts'
accepted slow: begins
accepted slow: order packed
accepted quick: begins
dropped slow: order shipped
accepted slow: invoice printed
accepted quick: order cancelled
dropped quick: refund paid
END

await 'keys are left on node1' has_only node1 foreign
for node in node2 node3; do await "keys are left on $node" has_only "$node" ''; done
for node in node1 node2 node3; do
    while read -r counter; do
        left=$(query "$node" TTL "$counter")
        ((left > 0 && left < 1200)) || fail "$counter lives for $left s on $node"
    done < <(query "$node" KEYS '*:redlock-fence' | grep .)
done
[[ $(query node1 GET foreign) == untouched ]] || fail 'a foreign key has changed'
