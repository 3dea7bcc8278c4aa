#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Checks that examples/production waits for its lock, keeps it while the nodes restart in turn, and stops if it is
# lost:  check_production.sh PROGRAM
set -euo pipefail

# shellcheck source=tests/support/script_parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/../support/script_parts.sh"

declare -A pid_of
start_node() {
    rm -f -- "$directory/$1.sock"
    server_options=(--appendonly yes --appendfsync always --maxmemory-policy noeviction --appendfilename "$1.aof")
    start_servers "$1"
    pid_of[$1]=${pids[-1]}
}
has_lock() { [[ $(query "$1" EXISTS orders/42) == 1 ]]; }
lasts_over() { (($(query "$1" PTTL orders/42) > $2)); }
has_done() { grep -q "^$1, fencing token [1-9]" "$directory/service.log"; }

env -u REDLOCK_NODES "$1" 2>"$directory/unset.log" && fail 'it ends well without nodes'
grep -q 'node' "$directory/unset.log" || fail 'it does not say that it has no nodes'

for node in a b c; do start_node "$node"; done
mkfifo "$directory/jobs"
REDLOCK_NODES=$(uris_of a b c) "$1" <"$directory/jobs" >"$directory/service.log" 2>&1 &
service=$!
pids+=("$service")
exec 3>"$directory/jobs"
echo first >&3
await 'it does not wait out the quarantine of new nodes' has_done first
grep -q 'does not vote' "$directory/service.log" || fail 'it has no quarantine'

for node in a b c; do await "node $node does not get the lock" has_lock "$node"; done
for node in a b c; do
    kill -KILL "${pid_of[$node]}"
    wait "${pid_of[$node]}" 2>/dev/null || true
    start_node "$node" 3>&- # or the node would keep the program's input open
    await "node $node has forgotten the lock" has_lock "$node"
done
query c PEXPIRE orders/42 8000 >/dev/null
await 'it does not renew the lock after the restarts' lasts_over c 8000
echo second >&3
await 'it has lost the lock in the restarts' has_done second

for node in a b c; do query "$node" SET orders/42 another-holder >/dev/null; done
await 'it does not log the loss' grep -q 'orders/42.* lost\|lost.*orders/42' "$directory/service.log"
echo third >&3
exec 3>&-
status=0
wait "$service" || status=$?
[[ $status -eq 1 ]] || fail "it exits with $status after it has lost the lock"
! has_done third || fail 'it works without the lock'
