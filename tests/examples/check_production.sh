#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Checks that examples/production reports bad settings, needs no input, hands over on SIGTERM, keeps its lock while the nodes
# restart in turn, and competes again after a loss:  check_production.sh PROGRAM
# check_copies.py has the cases that take longer.
set -euo pipefail

# shellcheck source=tests/support/script_parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/../support/script_parts.sh"

program=$1
declare -A pid_of
export REDISCLI_AUTH=secret REDLOCK_PASSWORD=secret REDLOCK_NODES
REDLOCK_NODES=$(uris_of a b c)

start_node() {
    rm -f -- "$directory/$1.sock"
    server_options=(--requirepass secret --appendonly yes --appendfsync always --appendfilename "$1.aof")
    start_new_servers "$1"
    pid_of[$1]=${pids[-1]}
}
start() {
    "$program" </dev/null >"$directory/$1.log" 2>&1 &
    pid_of[$1]=$!
    pids+=("$!")
}
says() { await "$1 does not say '$2'" grep -qE -- "$2" "$directory/$1.log"; }
has_ended() { ! kill -0 "${pid_of[$1]}"; }
# ends_with <copy> <status>
ends_with() {
    local status=0
    await "$1 does not exit" has_ended "$1"
    wait "${pid_of[$1]}" || status=$?
    [[ $status -eq $2 ]] || fail "$1 exits with $status, not $2"
}
shut_down() {
    kill -TERM "${pid_of[$1]}" || fail "$1 has exited by itself"
    ends_with "$1" 0
}
has_held() { [[ $(grep -c '^holds the lock$' "$directory/$1.log") -eq $2 ]]; }
has_lock() { [[ $(query "$1" EXISTS orders/42) == 1 ]]; }
lasts_over() { (($(query "$1" PTTL orders/42) > $2)); }
has_standbys() { [[ $(query a ZCARD '{orders/42}:redlock-queue') == "$1" ]]; }

for node in a b c; do start_node "$node"; done
write_old_marks a b c

REDLOCK_NODES='' start unset
ends_with unset 1
says unset REDLOCK_NODES
REDLOCK_QUARANTINE=soon start malformed
ends_with malformed 1
says malformed REDLOCK_QUARANTINE

# The password may be in the middle of a change, so the program stands by.
REDLOCK_PASSWORD=hunter2 start refused
says refused WRONGPASS
shut_down refused
! grep -q 'hunter2\|holds the lock' "$directory/refused.log" || fail 'it shows a wrong password, or locks with it'

start old
await 'it does not take the lock' has_held old 1
start idle
await 'there is no standby' has_standbys 1
shut_down idle
await 'the standby stays in the queue' has_standbys 0

REDLOCK_QUARANTINE=0 start new # the nodes are durable, and must vote right after their restarts
await 'there is no successor' has_standbys 1
has_held new 0 || fail 'a standby holds the lock'
shut_down old
released=0
for node in a b c; do
    [[ $(query $node GET orders/42) == *":${pid_of[old]}:"* ]] || ((++released))
done
((released >= 2)) || fail 'SIGTERM does not release the lock'
await 'the successor does not take over' has_held new 1

for node in a b c; do await "node $node does not get the lock" has_lock "$node"; done
token=$(query c GET orders/42)
[[ $token == *":${pid_of[new]}:"* ]] || fail 'the token does not name its owner'
for node in a b c; do
    kill -KILL "${pid_of[$node]}"
    wait "${pid_of[$node]}" 2>/dev/null || true
    start_node "$node"
    await "node $node has forgotten the lock" has_lock "$node"
done
query c PEXPIRE orders/42 8000 >/dev/null
await 'it does not renew the lock after the restarts' lasts_over c 8000
[[ $(query c GET orders/42) == "$token" ]] || fail 'it has lost the lock in the restarts'

for node in a b c; do query "$node" SET orders/42 another-holder >/dev/null; done
says new 'orders/42.* lost|lost.*orders/42'
await 'it does not stand by after the loss' has_standbys 1
has_held new 1 || fail "it holds another's lock"
for node in a b c; do query "$node" DEL orders/42 >/dev/null; done
await 'it does not take the lock again' has_held new 2
shut_down new
