#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# redlock check, inspect and watch.
set -euo pipefail

# shellcheck source=tests/command/parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/parts.sh"

# --- check ----------------------------------------------------------------------------------------------

expect 1 'warning not_durable' check
expect 1 '"fit":false' check --json orders/42
at_nodes config set appendonly yes >/dev/null
at_nodes config set appendfsync always >/dev/null
expect 0 'nothing found' check
expect 2 ' s more' --quarantine 1h check
expect 2 'error unreachable' --nodes "$REDLOCK_NODES,unix://$directory/none.sock,unix://$directory/no.sock" check
expect 3 'has 70000 bytes' check "$(printf 'x%.0s' {1..70000})"
expect 3 'ca_file|built without OpenSSL' --nodes rediss://127.0.0.1:1 --ca "$directory/none.pem" check

# --- inspect and watch ----------------------------------------------------------------------------------

expect 0 '^a: available' inspect a
"$redlock" run a sh -c "echo >'$directory/running'; exec sleep 1000" &
pids+=("$!")
holder=$(hostname | tr -c '!-~\n' '?'):$!
await 'the job does not run' test -e "$directory/running"
expect 0 "^a: held by $holder, for [0-9.]+ s more" inspect a
expect 0 "held +$holder" inspect a
expect 0 "a held by $holder" watch --count 1 a
grep -q 'node1.sock up$' "$directory/out" || fail 'watch does not say that a node is up'

# The names of two pods may differ only in their last character.
pod=$(printf 'p%.0s' {1..62})1
if unshare --uts hostname "$pod" 2>/dev/null; then
    # shellcheck disable=SC2016  # for the inner shell to expand
    unshare --uts sh -c 'hostname "$1" && "$2" run pod "$2" inspect pod' sh "$pod" "$redlock" >"$directory/out"
    grep -q "held by $pod:" "$directory/out" || fail "the host name is cut: $(cat "$directory/out")"
fi

# Without a terminal: a line for each change, and no more.
"$redlock" watch --interval 50ms a >"$directory/watch.out" 2>&1 &
pids+=("$!")
await 'watch says nothing' grep -q 'node2.sock up' "$directory/watch.out"
kill -STOP "${pids[1]}"
await 'a hung node is not seen' grep -q 'node2.sock silent' "$directory/watch.out"
kill -CONT "${pids[1]}"
kill -KILL "${pids[2]}"
await 'a dead node is not seen' grep -q 'node3.sock down' "$directory/watch.out"
[[ $(wc -l <"$directory/watch.out") -le 12 ]] || fail "watch repeats itself: $(cat "$directory/watch.out")"
