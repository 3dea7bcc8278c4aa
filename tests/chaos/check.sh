#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Tests that the checks of redlock_chaos detect deliberate defects, and that an interrupted run leaves nothing
# behind.
#
#   check.sh PROGRAM
set -euo pipefail

program=$1
# Keep this path short, so that the nodes' directories are created in it. They go to /tmp if TMPDIR is too
# long for unix sockets.
parent=${TMPDIR:-/tmp}
[[ ${#parent} -le 40 ]] || parent=/tmp
directory=$(mktemp -d "$parent/redlock.XXXXXX")
child=
trap '[[ -z $child ]] || kill "$child" 2>/dev/null || true; rm -rf -- "$directory"' EXIT
export TMPDIR=$directory

fail() {
    printf 'FAILED: %s\n' "$1" >&2
    cat -- "$directory/output" >&2
    exit 1
}

# The servers' command lines name their directories.
expect_nothing_left() {
    local left
    left=$(find "$directory" -mindepth 1 ! -path "$directory/output")
    [[ -z $left ]] || fail "$1 has left files: $left"
    left=$(grep -lsF -- "$directory" /proc/[0-9]*/cmdline || true)
    [[ -z $left ]] || fail "$1 has left processes: $left"
}

# expect_report <expected texts of the report, separated by ;> <argument...>
expect_report() {
    local texts expected status=0
    IFS=';' read -r -a texts <<<"$1"
    shift
    printf 'redlock_chaos %s\n' "$*"
    "$program" --seconds 3 "$@" >"$directory/output" 2>&1 || status=$?
    [[ $status -eq 1 ]] || fail "$* ended with status $status, not 1"
    for expected in "${texts[@]}"; do
        grep -q -- "^VIOLATION: .*$expected" "$directory/output" || fail "$* did not report '$expected'"
    done
    expect_nothing_left "$*"
}

# This run stops at its first violation, whichever kind that is.
expect_report '\(two holders at once\|a reader beside a writer\|a permit held twice\)' --break validity
overlaps='two holders at once;a reader beside a writer;a permit held twice'
expect_report "$overlaps;fencing tokens out of order;a fence refused the token of a valid holder" --break quorum
expect_report "a permit too many;a reader has a writer's fencing token;a holder before the end of at_least" \
    --break permits --break share --break at_least
expect_report 'lost updates' --break quorum --break fence
expect_report 'has ended by itself, by signal 6' --break crash

printf 'redlock_chaos, interrupted\n'
: >"$directory/output" # otherwise grep may read the previous run's output
"$program" --seconds 60 >"$directory/output" 2>&1 &
child=$!
deadline=$((SECONDS + 30))
until grep -q 'acquisitions' "$directory/output"; do
    [[ $SECONDS -lt $deadline ]] || fail 'it shows no progress'
    sleep 0.1
done
compgen -G "$directory/*/" >/dev/null || fail 'it has its files in another place than is looked at here'
kill -TERM "$child"
status=0
wait "$child" || status=$?
child=
[[ $status -eq 130 ]] || fail "the interrupted run ended with status $status, not 130"
expect_nothing_left 'the interrupted run'
