#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# With one node, no subcommand speaks of a majority or of other nodes. A key with data is not called a holder.
set -euo pipefail
# shellcheck source=tests/command/parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/parts.sh"
# shellcheck source=tests/command/reports.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/reports.sh"

export REDLOCK_NODES=unix://$directory/node1.sock

# each_says <pattern> <flag>...: runs the subcommands. Only the pattern may explain the fault.
each_says() {
    local words
    for words in 'run -n job true' 'run -w 200ms job true' check 'inspect job' list 'watch --count 1 job' 'break --yes job'; do
        # shellcheck disable=SC2086  # several words
        "$redlock" "${@:2}" $words 2>&1 </dev/null || true
    done >"$directory/out"
    said "$1"
    never_said 'majority|quorum|split|a lock needs|password|(other|the|few|most|each|all|only [0-9]+ of 1) nodes'
}

each_says 'No such file' --nodes "unix://$directory/none.sock"
begin_quarantine
each_says 'quarantined' --quarantine 1h
write_old_marks node1
configure 1 maxmemory 1
each_says 'raise maxmemory'
configure 1 maxmemory 0

on 1 set text value
on 1 hset hash field value
expect 0 '^text: blocked by a key that has no ttl and may be your data' inspect text
expect 0 'text blocked by a key that has no ttl' watch --count 1 text
expect 1 "cannot lock 'text': blocked by a key that has no ttl.*lock another name" run -n text true
never_said 'holds|held by'
expect 1 '^hash: blocked by a key that holds other data' inspect hash
expect 1 "cannot lock 'hash': blocked by a key that holds other data; lock another name" run -n hash true

redis-cli -s "$directory/node1.sock" -r -1 -i 60 config set maxclients 1 >/dev/null &
pids+=("$!")
is_full() { [[ $(query node1 ping 2>&1) == *'max number of clients'* ]]; }
await 'the server takes more clients' is_full
each_says 'raise maxclients'
