#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Runs the examples that plug into an external event loop:  check_loops.sh PROGRAM...
# Starts three redis-servers; set $REDIS_SERVER to use another binary.
set -euo pipefail

# shellcheck source=tests/support/script_parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/../support/script_parts.sh"

start_servers a b c
nodes=$(uris_of a b c)

# expect <program> <line of its output> <argument>...
expect() {
    timeout 30 "$1" "$nodes" "${@:3}" >"$directory/output.log" 2>&1 || fail "$(basename -- "$1") did not end well"
    grep -q "$2" "$directory/output.log" || fail "$(basename -- "$1") does not say '$2'"
}

# book <request>...: sends the lines to the accounts example and prints its replies.
book() {
    local port connection answer
    port=$(sed -n 's/^listening on port //p' "$directory/accounts.log")
    exec {connection}<>"/dev/tcp/127.0.0.1/$port"
    printf '%s\n' "$@" >&"$connection"
    for _ in "$@"; do
        read -r -t 20 answer <&"$connection"
        printf '%s\n' "$answer"
    done
    exec {connection}>&-
}

for program in "$@"; do
    case $(basename -- "$program") in
    epoll) expect "$program" '^200 of 200 tasks had the lock' orders 200 ;;
    libuv) expect "$program" '^did 100 of 100 jobs' thumbnails ;;
    accounts)
        "$program" "$nodes" 0 >"$directory/accounts.log" 2>&1 &
        pids+=("$!")
        await 'accounts does not listen' grep -q '^listening' "$directory/accounts.log"
        book 'alice 5' 'bob 7' >"$directory/first.log" &
        first=$!
        book 'alice 5' 'rubbish' >"$directory/second.log" || fail 'accounts does not answer'
        wait "$first" || fail 'accounts does not answer the first of two'
        [[ $(book 'alice 1') == 'alice has 11' ]] || fail 'an amount is lost'
        grep -q '^expected: ACCOUNT AMOUNT' "$directory/second.log" || fail 'rubbish is booked'
        kill -TERM "${pids[-1]}"
        wait "${pids[-1]}" || fail 'accounts did not end well'
        ;;
    *) fail "there is no check for $program" ;;
    esac
done
