#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Checks that examples/production releases its lock on SIGTERM, keeps it while the nodes restart in turn, and stops if it
# is lost:  check_production.sh PROGRAM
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
exec 3<>"$directory/jobs"
program=$1
start() {
    REDLOCK_NODES=$(uris_of a b c) "$program" <"$directory/jobs" >>"$directory/service.log" 2>&1 3>&- &
    service=$!
    pids+=("$service")
}
is_queued() { [[ $(query a EXISTS '{orders/42}:redlock-queue') == 1 ]]; }

# SIGTERM ends a holder that waits for the rest of a line, and a program that waits for the lock.
start
holder=$service
printf 'zeroth\nhalf a' >&3
await 'it does no work' has_done zeroth
start
await 'the second program does not wait' is_queued
for pid in "$service" "$holder"; do
    kill -TERM "$pid"
    wait "$pid" || fail "it exits with $? on SIGTERM"
done
[[ $(for node in a b c; do query $node EXISTS orders/42; done | grep -c 0) -ge 2 ]] || fail 'SIGTERM does not release the lock'

echo >>"$directory/service.log"
start
echo first >&3
await 'the successor does no work' has_done first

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
status=0
wait "$service" || status=$?
[[ $status -eq 1 ]] || fail "it exits with $status after it has lost the lock"
