#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Checks examples/service through a deploy, an outage of its store, a later holder and a lost lock:  check_service.sh PROGRAM
set -euo pipefail

# shellcheck source=tests/support/script_parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/../support/script_parts.sh"

program=$1
server_options=(--requirepass secret)
REDISCLI_AUTH=secret start_servers a b c store
store=${pids[3]}
export REDISCLI_AUTH=secret REDLOCK_PASSWORD=secret ORDERS_STORE=unix://:secret@$directory/store.sock REDLOCK_NODES
REDLOCK_NODES=$(uris_of a b c)

declare -A pid_of
start() {
    "$program" >"$directory/$1.log" 2>&1 &
    pid_of[$1]=$!
    pids+=("$!")
}
says() { await "$1 does not say '$2'" grep -qE -- "$2" "$directory/$1.log"; }
# ends_with <instance> <status>
ends_with() {
    local status=0
    wait "${pid_of[$1]}" || status=$?
    [[ $status -eq $2 ]] || fail "$1 exits with $status, not $2"
}
has_standbys() { [[ $(query a ZCARD '{orders/42}:redlock-queue') == "$1" ]]; }

ORDERS_STORE='' start unset
ends_with unset 2
says unset ORDERS_STORE

start old
says old 'settled batch 1$'
! grep -E 'append-only|grants no new lock' "$directory/old.log" || fail 'it warns of stock servers'
[[ $(query a GET orders/42) == *":${pid_of[old]}:"* ]] || fail 'the token does not name its owner'
start idle
await 'there is no standby' has_standbys 1
kill -TERM "${pid_of[idle]}"
ends_with idle 0
await 'the standby stays in the queue' has_standbys 0

start new
await 'there is no successor' has_standbys 1
token=$(query a GET orders/42)
kill -TERM "${pid_of[old]}"
ends_with old 0
released=0
for node in a b c; do
    [[ $(query $node GET orders/42) == "$token" ]] || ((++released))
done
((released >= 2)) || fail 'SIGTERM does not release the lock'
says new 'settled batch'

kill -PIPE "${pid_of[new]}" # as a closed connection would
kill -STOP "$store"
says new 'a batch may have failed'
kill -CONT "$store"
query store SET batches:fence 9000000000000000 >/dev/null
ends_with new 1
says new '^fenced'

query store DEL batches:fence >/dev/null
start last
says last 'settled batch'
for node in a b c; do query $node SET orders/42 another-holder >/dev/null; done
says last '^redlock: error: .*lost'
says last '^steps down'
await 'it does not stand by after the loss' has_standbys 1
kill -TERM "${pid_of[last]}"
ends_with last 0
