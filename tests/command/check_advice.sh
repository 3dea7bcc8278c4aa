#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Takes the steps that make a running server durable from docs/operate/nodes.md, and follows them to the letter on a
# server that has data.
set -euo pipefail

# shellcheck source=tests/support/script_parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/../support/script_parts.sh"

redlock=$(realpath -- "$1")
page=$(realpath -- "$(dirname -- "${BASH_SOURCE[0]}")/../../docs/operate/nodes.md")
server=${REDIS_SERVER:-$(command -v redis-server || command -v valkey-server)}
cd -- "$directory"

# The code in the numbered steps, in its order.
# shellcheck disable=SC2016  # Markdown's quotes
mapfile -t steps < <(sed -n '/^## Make a running server durable/,/^## /p' "$page" | grep '^[0-9]\.' | grep -o '`[^`]*`' | tr -d '`')
[[ ${#steps[@]} -gt 0 ]] || fail 'the page has no steps'

answers() { [[ $(query "$node" ping) == PONG ]]; }
start() {
    "$server" "$node/redis.conf" >>"$node.log" 2>&1 &
    pids+=("$!")
    await 'the server does not start' answers
}
# Kills the server, and any child that is writing a file.
crash_and_start() {
    pkill -KILL -P "${pids[-1]}" || true
    kill -KILL "${pids[-1]}"
    wait "${pids[-1]}" 2>/dev/null || true
    unset 'pids[-1]'
    start
}

# new_server <name>: it has Redis's default persistence, 100 keys, and a snapshot of them.
new_server() {
    node=$1
    mkdir "$node"
    printf 'port 0\nunixsocket %s\ndir %s\nrepl-diskless-sync-delay 0\nhz 100\n' "$directory/$node.sock" "$directory/$node" >"$node/redis.conf"
    start
    query "$node" eval 'for i = 1, 100 do redis.call("SET", "user:" .. i, i) end' 0 >/dev/null
    query "$node" save >/dev/null
}

# Starts a snapshot that takes half a second.
start_snapshot() {
    query "$node" config set rdb-key-save-delay 5000 >/dev/null
    await 'no snapshot starts' starts_snapshot
}
starts_snapshot() { [[ $(query "$node" bgsave) == *started ]]; }

# shows <command> <line>...: the command's output has all these lines.
shows() {
    local output line
    # shellcheck disable=SC2086  # several words
    output=$(query "$node" $1 | tr -d '\r')
    for line in "${@:2}"; do grep -qx -e "$line" <<<"$output" || return 1; done
}

# follow_steps <command to run after the backup> [skip-file]
follow_steps() {
    local step command conditions=()
    for step in "${steps[@]}"; do
        case $step in
        redis-cli\ *)
            command=${step#redis-cli }
            eval "query $node $command" >out.log 2>&1 || fail "$step fails"
            ! grep -q '^ERR' out.log || fail "$step fails"
            [[ $command != --rdb* ]] || "$1"
            ;;
        *:*)
            conditions+=("$step")
            await "$command never shows ${conditions[*]}" shows "$command" "${conditions[@]}"
            ;;
        *) [[ $# -gt 1 ]] || echo "$step" >>"$node/redis.conf" ;;
        esac
    done
}

# expect_durable <number of keys>
expect_durable() {
    query "$node" set written-last 1 >/dev/null
    crash_and_start
    [[ $(query "$node" dbsize) -eq $(($1 + 1)) ]] || fail "$node: $(query "$node" dbsize) keys are left"
    "$redlock" --nodes "unix://$directory/$node.sock" --node-timeout 10s --quarantine 0 check >out.log || fail "$node: check does not pass"
}

last_backup() { printf '%s\n' backup*.rdb | tail -n 1; }
is_after() { (($(date +%s) > $1)); }

new_server idle
follow_steps true
expect_durable 100
grep -qa 'user:100' "$(last_backup)" || fail 'the backup lacks the data'

new_server saving
follow_steps start_snapshot
expect_durable 100

new_server restarted-too-early
follow_steps true skip-file
first_backup=$(last_backup)
query "$node" set not-in-the-snapshot 1 >/dev/null
crash_and_start
cp -r -- "$node" copy
query "$node" set not-in-the-old-file 1 >/dev/null
await 'the clock stands still' is_after "$(date +%s)" # no person begins again in the same second
follow_steps true
expect_durable 101
! grep -qa not-in-the-old-file "$first_backup" || fail 'the second backup replaces the first'

# The page's way to restore the backup, which an append-only file would hide.
query "$node" flushall >/dev/null
cp -- "$(last_backup)" "$node/dump.rdb"
echo 'appendonly no' >>"$node/redis.conf"
crash_and_start
follow_steps true
expect_durable 101

# The page's way to the keys that the early restart has lost.
sed -i "s/$node/copy/" copy/redis.conf
echo 'appendonly yes' >>copy/redis.conf
node=copy
start
[[ $(query copy exists not-in-the-snapshot) == 1 ]] || fail 'the copy lacks the key that the restart has lost'
