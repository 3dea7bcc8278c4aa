# shellcheck shell=bash
# SPDX-License-Identifier: Apache-2.0
# Shared setup for the tests of the command: three nodes, and the program $redlock, configured to find them.
# shellcheck disable=SC2154  # $directory and $pids are those of script_parts.sh

# shellcheck source=tests/support/script_parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/../support/script_parts.sh"

redlock=$(realpath -- "$1")
start_servers node1 node2 node3
export REDLOCK_NODES=unix://$directory/node1.sock,unix://$directory/node2.sock,unix://$directory/node3.sock

# expect <status> <pattern> <argument>...: redlock must exit with this status and print this pattern.
expect() {
    local wanted=$1 text=$2 status=0
    shift 2
    "$redlock" "$@" >"$directory/out" 2>&1 </dev/null || status=$?
    [[ $status -eq $wanted ]] || fail "redlock $*: exit status $status, not $wanted: $(cat -- "$directory/out")"
    [[ -z $text ]] || grep -qE -e "$text" "$directory/out" || fail "redlock $*: does not say '$text': $(cat -- "$directory/out")"
}

# at_nodes <argument>...: runs redis-cli on each node.
at_nodes() {
    local node
    for node in 1 2 3; do redis-cli -s "$directory/node$node.sock" "$@"; done
}

is_held() { "$redlock" inspect "$1" | grep -q "^$1: held"; }
has_ended() { ! kill -0 "$1" 2>/dev/null || has_state "$1" Z; }
has_state() { grep -q "^State:.$2" "/proc/$1/status"; }

# launch <log> <command>...: runs it in the background, and sets `wrapper`.
launch() {
    local log=$directory/$1
    shift
    : >"$log"
    "$@" >"$log" 2>&1 </dev/null &
    wrapper=$!
    pids+=("$wrapper")
}
# start <log> <argument>...: launches redlock.
start() { launch "$1" "$redlock" "${@:2}"; }
# says <log> <pattern>: waits for that output.
says() { await "$1 does not say '$2'" grep -qE -e "$2" "$directory/$1"; }
# ends_with <status>: waits for `wrapper`.
ends_with() {
    local status=0
    await "it does not end with $1" has_ended "$wrapper"
    wait "$wrapper" || status=$?
    [[ $status -eq $1 ]] || fail "it ended with $status, not $1: $(tail -- "$directory"/*.out)"
}

# Prints a free port whose cluster bus, 10,000 above it, is free too.
free_cluster_port() {
    python3 -c '
import contextlib, random, socket
while True:
    port = random.randrange(12000, 22000)
    with contextlib.suppress(OSError), socket.create_server(("127.0.0.1", port)), socket.create_server(("127.0.0.1", port + 10000)):
        break
print(port)'
}

# run_cases <function>...: runs each function, or only those listed in the variable $CASES.
run_cases() {
    local case
    for case in ${CASES:-"$@"}; do
        echo "--- $case"
        before_case
        "$case"
    done
}
before_case() { :; }
