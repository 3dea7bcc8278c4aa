#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# redlock run: exit statuses, signals, and what becomes of the job when the lock is lost or redlock dies.
set -euo pipefail

# shellcheck source=tests/command/parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/parts.sh"

# --- exit statuses --------------------------------------------------------------------------------------

# shellcheck disable=SC2016  # for the job to expand
expect 0 'name=orders/1 token=[1-9][0-9]+$' run orders/1 -- sh -c 'echo "name=$REDLOCK_NAME token=$REDLOCK_FENCING_TOKEN"'
expect 7 '' run orders/1 sh -c 'exit 7'
expect 0 '^\[0-9\],\[a,b\],\[\],--,-x,$' run orders/1 -- sh -c 'printf "%s," "$@"' sh '[0-9]' '[a,b]' '[]' -- -x
# shellcheck disable=SC2016
expect 0 '^orders/2$' run orders/1 "$redlock" run orders/2 sh -c 'echo "$REDLOCK_NAME"; test "$(env | grep -c ^REDLOCK_NAME=)" = 1'
expect 0 'ended' run orders/1 sh -c "trap '' CHLD; '$redlock' run orders/2 echo ended"
expect 143 '' run orders/1 sh -c 'kill -TERM $$'
expect 127 'there is no such command' run orders/1 no-such-command
expect 126 'cannot be run' run orders/1 /etc/passwd
expect 125 'COMMAND is required' run orders/1
expect 125 'options stand before the NAME' run orders/1 --ttl 5s -- true
expect 125 'the ttl is 1 ms' run --ttl 1ms orders/1 true
expect 0 '' run orders/1 -- test -- = --

# start <log> <argument>...: sets `wrapper`.
start() {
    local log=$1
    shift
    "$redlock" "$@" >"$directory/$log" 2>&1 </dev/null &
    wrapper=$!
    pids+=("$wrapper")
}
ends_with() {
    local status=0
    wait "$wrapper" || status=$?
    [[ $status -eq $1 ]] || fail "it ended with $status, not $1: $(cat -- "$directory"/*.out)"
}

# --- a split vote is no holder --------------------------------------------------------------------------

# split_votes <name> <milliseconds>
split_votes() {
    for node in 1 2; do redis-cli -s "$directory/node$node.sock" set "$1" "contender$node" px "$2" >/dev/null; done
}
split_votes split/1 1200
expect 0 '^ran$' run -n -E 0 split/1 echo ran
split_votes split/2 600000
expect 125 'split vote' run -n -E 0 --ttl 500ms split/2 true
expect 1 'split vote' run -w 100ms split/2 true
at_nodes del split/2 >/dev/null

# --- another has the lock -------------------------------------------------------------------------------

start holder.out run --ttl 3s orders/1 sh -c "echo \$\$ >'$directory/job'; exec sleep 1000"
await 'the job does not run' grep -q . "$directory/job"
expect 1 '' run -n orders/1 true
expect 1 '' run -w 200ms orders/1 true
expect 0 '' run -n -E 0 orders/1 false
expect 42 'contended' -v run --nonblock --conflict-exit-code 42 orders/1 true

# A signal ends the wait as it would end any program.
holder=$wrapper
start waiter.out -vv run orders/1 true
await 'it does not wait' grep -q "waits for 'orders/1'" "$directory/waiter.out"
kill -TERM "$wrapper"
ends_with 143

# A signal that was ignored at the start, as under nohup, stays ignored. Lower numbers are delivered first.
(
    trap '' HUP INT USR1
    exec "$redlock" -vv run orders/1 true
) >"$directory/nohup.out" 2>&1 &
wrapper=$!
pids+=("$wrapper")
await 'it does not wait' grep -q "waits for 'orders/1'" "$directory/nohup.out"
for signal in HUP INT USR1 TERM; do kill -"$signal" "$wrapper"; done
ends_with 143

# --- signals are passed on ------------------------------------------------------------------------------

wrapper=$holder
kill -TERM "$wrapper"
ends_with 143
await 'the job outlives a SIGTERM' has_ended "$(cat "$directory/job")"
start signals.out run orders/1 bash -c "trap 'exit 5' USR1; echo ready; while :; do sleep 0.05; done"
await 'the job does not run' grep -q ready "$directory/signals.out"
kill -USR1 "$wrapper"
ends_with 5
is_held orders/1 && fail 'the lock outlives the job'

# It is the job that is stopped, and the lock is renewed meanwhile.
start stopped.out run --ttl 2s orders/1 sh -c "echo \$\$ >'$directory/stopped'; exec sleep 1000"
await 'the job does not run' grep -q . "$directory/stopped"
kill -TSTP "$wrapper"
await 'the job is not stopped' grep -q '^State:.T' "/proc/$(cat "$directory/stopped")/status"
grep -q '^State:.T' "/proc/$wrapper/status" && fail 'redlock is stopped'
kill -CONT "$wrapper"
await 'the job does not go on' grep -q '^State:.S' "/proc/$(cat "$directory/stopped")/status"
kill -TERM "$wrapper"
ends_with 143

# --- the lock is lost -----------------------------------------------------------------------------------

# The whole group is ended, those too that do not want to be.
start lost.out run --ttl 2s --kill-after 300ms orders/1 \
    bash -c "trap '' TERM; (exec sleep 1000) & echo \$! >'$directory/child'; echo ready; wait; sleep 1000"
await 'the job does not run' grep -q ready "$directory/lost.out"
at_nodes del orders/1 >/dev/null
ends_with 124
grep -q "the lock 'orders/1' is lost" "$directory/lost.out" || fail 'it does not say that the lock was lost'
await 'a child of the job outlives the lock' has_ended "$(cat "$directory/child")"

# A job that ends well all the same has not succeeded.
start clean.out run --ttl 2s orders/1 bash -c "trap 'exit 0' TERM; echo ready; while :; do sleep 0.05; done"
await 'the job does not run' grep -q ready "$directory/clean.out"
at_nodes del orders/1 >/dev/null
ends_with 124

# Without CAP_KILL, root may not signal another user's process: the situation of a user whose job runs under sudo.
unprivileged=(setpriv --bounding-set -kill --inh-caps -kill)
if [[ $EUID -eq 0 ]] && "${unprivileged[@]}" setpriv --reuid 65534 true 2>/dev/null; then
    # shellcheck disable=SC2016  # for the job to expand
    for launch in 'exec "$@"' '"$@" & wait'; do
        : >"$directory/other"
        "${unprivileged[@]}" "$redlock" run --ttl 2s --kill-after 100ms orders/1 sh -c "$launch" sh \
            setpriv --reuid 65534 sh -c 'echo $$; exec sleep 100' >"$directory/other" 2>"$directory/other.out" </dev/null &
        wrapper=$!
        pids+=("$wrapper")
        await 'the job does not run' grep -q . "$directory/other"
        pids+=("$(cat "$directory/other")")
        at_nodes del orders/1 >/dev/null
        await "$launch: it does not say that the job survives" grep -q 'cannot end the command' "$directory/other.out"
        kill -KILL "${pids[-1]}"
        ends_with 124
    done
fi

# --- redlock dies ---------------------------------------------------------------------------------------

start killed.out run --ttl 2s orders/1 sh -c "echo \$\$ >'$directory/orphan'; exec sleep 1000"
await 'the job does not run' grep -q . "$directory/orphan"
kill -KILL "$wrapper"
await 'the job outlives redlock' has_ended "$(cat "$directory/orphan")"
expect 0 '' run -w 20s orders/1 true

# --- a promoted node is in quarantine for each new process ----------------------------------------------

start_servers master promoted
at_master() { redis-cli -s "$directory/master.sock" "$@"; }
at_promoted() { redis-cli -s "$directory/promoted.sock" "$@"; }
listens() { port=$((20000 + RANDOM % 10000)) && [[ $(at_master config set port "$port") == OK ]]; }
is_synced() { [[ $(at_promoted info replication) == *master_link_status:up* ]]; }
at_master config set bind 127.0.0.1 repl-diskless-sync-delay 0 >/dev/null
await 'the master finds no port' listens
at_promoted replicaof 127.0.0.1 "$port" >/dev/null
await 'the replica does not sync' is_synced
at_promoted replicaof no one >/dev/null
expect 0 '^ran$' --nodes "unix://$directory/promoted.sock" --quarantine 1s run -n orders/3 echo ran

# --- nodes: hung, killed, all gone ----------------------------------------------------------------------

kill -STOP "${pids[0]}"
expect 0 'still works' run -w 10s orders/2 echo still works
kill -KILL "${pids[1]}"
expect 125 'unreachable' run -n orders/2 true
expect 125 'too few nodes can vote' run -w 3s orders/2 true
kill -CONT "${pids[0]}"
