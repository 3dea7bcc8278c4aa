#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Runs the commands of the two recipes in examples/will/, and kills the service:  check_will.sh PROGRAM REDLOCK
#
# This script plays systemd, and namespaces stand in for containers if the system allows them.
set -euo pipefail

# shellcheck source=tests/support/script_parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/../support/script_parts.sh"
# shellcheck source=tests/support/will_parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/../support/will_parts.sh"

recipes=$(dirname -- "${BASH_SOURCE[0]}")/../../examples/will
mkdir "$directory/bin"
ln -s "$(realpath -- "$1")" "$directory/bin/orders"
ln -s "$(realpath -- "$2")" "$directory/bin/redlock"
start_servers a b c
export REDLOCK_NODES PATH=$directory/bin:$PATH
REDLOCK_NODES=$(uris_of a b c)

# run <log> <command>...: starts it in the background, and sets `last`.
run() {
    "${@:2}" >"$directory/$1.log" 2>&1 &
    last=$!
    pids+=("$last")
}
# The ttl is a minute, and `await` gives up long before.
holds() { await "$1 does not get the lock" grep -q 'holds the lock' "$directory/$1.log"; }
has_standby() { [[ $(query a EXISTS '{example/will}:redlock-queue') == 1 ]]; }
kill_and_wait() {
    kill -KILL "$1"
    wait "$1" 2>/dev/null || true
}

echo '--- under a supervisor'
unit=$directory/orders.service
sed "s|/usr/local/bin|$directory/bin|; s|%t|$wills|" "$recipes/orders.service" >"$unit"
if command -v systemd-analyze >/dev/null; then
    problems=$(systemd-analyze verify "$unit" 2>&1 | grep orders.service || true)
    [[ -z $problems ]] || fail "$problems"
else
    echo 'skipped: the syntax of the unit, because systemd-analyze is not installed'
fi
line_of() { sed -n "s/^$1=-\?/exec /p" "$unit"; }

run first sh -c "$(line_of ExecStart)"
holds first
kill_and_wait "$last"
run second sh -c "$(line_of ExecStart)"
service=$last
holds second
grep -q '^freed 1$' "$directory/second.log" || fail 'the restart has not executed the will'

run standby orders "$wills/another machine"
await 'there is no standby' has_standby
kill_and_wait "$service"
sh -c "$(line_of ExecStopPost)" >"$directory/stop.log" || fail 'ExecStopPost has failed'
holds standby
kill -TERM "$last"
wait "$last" || fail 'the standby did not end well'
has_no_will || fail 'a will is left'

run loser sh -c "$(line_of ExecStart)"
holds loser
for node in a b c; do query "$node" DEL example/will >/dev/null; done
! wait "$last" || fail 'the service ends well after a lost lock, so Restart=on-failure leaves it down'
grep -q 'has lost the lock' "$directory/loser.log" || fail 'the service does not say why it ends'

echo '--- beside a second container'
# in_container <name> <first word of its command>: each has the volume at a path of its own.
in_container() {
    local line path=$directory/$1-volume
    line=$(sed -n "s/^ *command: \($2\)/exec \1/p" "$recipes/compose.yml" | sed "s| /wills| $path|")
    if has_namespaces; then
        mkdir "$path"
        run "$1" "${in_namespaces[@]}" sh -c "mount --bind '$wills' '$path' && $line"
    else
        ln -s "$wills" "$path"
        run "$1" sh -c "$line"
    fi
}
in_container watcher redlock
await 'the watcher does not start' grep -q '^Watching' "$directory/watcher.log"
in_container service orders
service=$last
holds service
run elsewhere orders "$wills/another machine"
await 'there is no standby' has_standby
! grep -q 'holds the lock' "$directory/elsewhere.log" || fail 'a live holder has lost its lock'
kill_and_wait "$service"
holds elsewhere
await 'the watcher has not freed it' grep -q "^Freed 'example/will'" "$directory/watcher.log"
