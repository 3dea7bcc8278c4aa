#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Checks that only one of four processes of examples/cache computes the value:  check_cache.sh PROGRAM
set -euo pipefail

# shellcheck source=tests/support/script_parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/../support/script_parts.sh"

all_wait() { [[ $(query a ZCARD '{example/cache/lock}:redlock-queue') == 4 ]]; }

start_servers a b c data
# The lock is taken until all four have missed the value.
for node in a b c; do query "$node" SET example/cache/lock taken PX 60000 >/dev/null; done
processes=()
for _ in 1 2 3 4; do
    "$1" "$(uris_of a b c)" "$(uris_of data)" >>"$directory/cache.log" 2>&1 &
    processes+=("$!")
    pids+=("$!")
done
await 'not all four wait for the lock' all_wait
for node in a b c; do query "$node" DEL example/cache/lock >/dev/null; done
for process in "${processes[@]}"; do wait "$process" || fail 'a process did not end well'; done

value=$(query data GET example/cache)
[[ $(grep -cx computing "$directory/cache.log") -eq 1 ]] || fail 'the value was not computed exactly once'
[[ $(grep -cxF "$value" "$directory/cache.log") -eq 4 ]] || fail 'not all four have the cached value'
[[ $("$1" "$(uris_of absent)" "$(uris_of data)") == "$value" ]] || fail 'a hit needs the nodes'
