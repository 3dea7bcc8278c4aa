#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# redlock run before it has the lock: when it gives up, and what it says.
# shellcheck disable=SC2016  # the jobs expand their own variables
set -euo pipefail

# shellcheck source=tests/command/parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/parts.sh"
cd "$directory"

# --- a split vote is not a holder -----------------------------------------------------------------------

# split_votes <name> <milliseconds>
split_votes() {
    for node in 1 2; do redis-cli -s "$directory/node$node.sock" set "$1" "contender$node" px "$2" >/dev/null; done
}
split_votes split/1 1200
expect 0 '^ran$' run -n -E 0 split/1 echo ran
split_votes split/2 600000
expect 125 'cannot lock.*split vote' run -n -E 0 --ttl 500ms split/2 true
expect 1 'split vote' run -w 100ms split/2 true
at_nodes del split/2 >/dev/null

# --- another client has the lock ------------------------------------------------------------------------

start holder.out run --ttl 3s orders/1 sh -c "echo \$\$ >'$directory/job'; exec sleep 1000"
await 'the job does not run' grep -q . "$directory/job"
expect 1 '' run -n orders/1 true
expect 1 '' run -w 300ms orders/1 true
[[ ! -s out ]] || fail "cron would mail this: $(cat out)"
expect 0 '' run -n -E 0 orders/1 false
[[ ! -s out ]] || fail "cron would mail this: $(cat out)"
expect 10 '' run -n -E 010 orders/1 true
expect 42 "another client holds 'orders/1': held by .*:$wrapper," -v run --nonblock --conflict-exit-code 42 orders/1 true
at_nodes SET orders/2 other PX 60000 >/dev/null
expect 1 "another client holds 'orders/2'" -v run -n orders/1 --also orders/2 true
grep -q "another client holds 'orders/1': held by" out || fail "it names only one holder: $(cat out)"
at_nodes DEL orders/2 >/dev/null

# A signal ends the wait as it would end any program.
start waiter.out -vv run orders/1 true
await 'it does not wait' grep -q "must wait for 'orders/1'" "$directory/waiter.out"
kill -TERM "$wrapper"
ends_with 143

# A signal that was ignored at the start, as under nohup, stays ignored. Lower numbers are delivered first.
(
    trap '' HUP INT USR1
    exec "$redlock" -vv run orders/1 true
) >"$directory/nohup.out" 2>&1 &
wrapper=$!
pids+=("$wrapper")
await 'it does not wait' grep -q "must wait for 'orders/1'" "$directory/nohup.out"
for signal in HUP INT USR1 TERM; do kill -"$signal" "$wrapper"; done
ends_with 143

# --- messages while waiting -----------------------------------------------------------------------------

start verbose.out -v run orders/1 touch ran
says verbose.out "waiting for 'orders/1': held by .*:[0-9]+, .* since [-0-9: ]+ \("
at_nodes set orders/1 "next:$(printf 'a%.0s' {1..40})" px 100000 >/dev/null
says verbose.out "waiting for 'orders/1': held by next"

# A killed waiter leaves nothing behind that could start the job.
keeper=$(pgrep -P "$wrapper" lock-keeper)
kill -KILL "$wrapper"
await 'the keeper still waits' has_ended "$keeper"

start nested.out run nested env -i "$redlock" --nodes "$REDLOCK_NODES" run nested true
says nested.out "waiting for 'nested'.* outer redlock run"
kill -TERM "$wrapper"
ends_with 143
expect 1 'outer redlock run' run nested "$redlock" run -n nested true

at_nodes set eternal value >/dev/null
expect 0 'no ttl' run -n -E 0 eternal false
start eternal.out run eternal true
says eternal.out "waiting for 'eternal'.* no ttl"
at_nodes del eternal >/dev/null
ends_with 0

for rights in '~other +@all' '~* +@all -set' '~* +@all -eval -evalsha' '~rights +@all'; do
    # shellcheck disable=SC2086  # one word per rule
    at_nodes acl setuser limited reset on '>secret' $rights >/dev/null
    REDLOCK_PASSWORD=secret start rights.out --user limited run rights true
    ends_with 125
    says rights.out 'lacks a right'
done
REDLOCK_PASSWORD=wrong start login.out --user limited run rights true
says login.out 'no lock can be granted now.*WRONGPASS'
kill -TERM "$wrapper"
ends_with 143

# --- a promoted node has one quarantine, not one for each process ---------------------------------------

start_servers master promoted
at_master() { redis-cli -s "$directory/master.sock" "$@"; }
at_promoted() { redis-cli -s "$directory/promoted.sock" "$@"; }
listens() { port=$((20000 + RANDOM % 10000)) && [[ $(at_master config set port "$port") == OK ]]; }
is_synced() { [[ $(at_promoted info replication) == *master_link_status:up* ]]; }
at_master config set bind 127.0.0.1 >/dev/null
at_master config set repl-diskless-sync-delay 0 >/dev/null
await 'the master finds no port' listens
at_promoted replicaof 127.0.0.1 "$port" >/dev/null
await 'the replica does not sync' is_synced
at_promoted replicaof no one >/dev/null
expect 0 '^ran$' --nodes "unix://$directory/promoted.sock" --quarantine 1s run -n orders/3 echo ran
grep -q 'its quarantine lasts' out || fail "the first run does not wait: $(cat out)"
expect 0 '' --nodes "unix://$directory/promoted.sock" --quarantine 1s run -n orders/3 true
[[ ! -s out ]] || fail "the second run waits too: $(cat out)"

# --- nodes: hung, killed, all gone ----------------------------------------------------------------------

kill -STOP "${pids[0]}"
expect 0 'still works' run -w 10s orders/2 echo still works
kill -KILL "${pids[1]}"
expect 125 'cannot lock: unreachable' run -n orders/2 true
expect 125 'no lock can be granted now' run -w 2s orders/2 true
kill -CONT "${pids[0]}"

# One stray key beside a dead node is not a holder.
redis-cli -s node1.sock set stray value >/dev/null
expect 125 'cannot lock.*no holder has a quorum' run -n -E 0 --ttl 500ms stray true
start stray.out run stray true
says stray.out "no majority for 'stray'.* no ttl"
