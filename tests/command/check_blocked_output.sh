#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# redlock run does its work and exits even if nobody reads its output. A slow reader still gets each message.
set -euo pipefail

here=$(realpath -- "$(dirname -- "${BASH_SOURCE[0]}")")
# shellcheck source=tests/command/parts.sh
source "$here/parts.sh"
cd "$directory"

# The runs of a case wait side by side.
declare -A wrappers
# behind <kind> <reader> <name> <argument>...: starts redlock behind that output.
behind() {
    launch "$3.out" python3 "$here/blocked_output.py" "$1" "$2" "$redlock" "${@:4}"
    wrappers[$3]=$wrapper
}
ended() { wrapper=${wrappers[$1]} ends_with "$2"; }
pid_of() { head -n 1 "$1.out"; }
is_free() { ! is_held "$1"; }

nobody_reads() {
    local kind
    for kind in pipe socket terminal; do
        behind "$kind" none "$kind" run --max-time 500ms "$kind" yes
    done
    # This one has a warning before it locks, and a line for each renewal. It outlives its ttl.
    behind pipe none verbose run -vv --ttl 2s --metrics-file verbose.txt verbose -c 'sleep 3; exit 7'
    behind pipe none stubborn run -v --max-time 500ms --kill-after 100ms stubborn -c 'trap "" TERM; exec yes'
    behind pipe none lost run --ttl 2s lost -c 'touch lost.runs; exec yes'
    behind pipe none no_quorum run -n --nodes "unix://$directory/none.sock" a true
    behind pipe none no_nodes run --nodes-file /dev/null a true
    behind pipe none no_keeper run --ttl 2s no_keeper -c "kill -KILL \$PPID; exec yes"
    await 'the job does not run' test -e lost.runs
    at_nodes del lost >/dev/null

    for kind in pipe socket terminal stubborn; do ended "$kind" 123; done
    ended verbose 7
    ended lost 124
    for kind in no_quorum no_nodes no_keeper; do ended "$kind" 125; done
    for kind in pipe socket terminal stubborn verbose; do is_free "$kind" || fail "$kind is not released"; done
    grep -q 'exit_status.* 7$' verbose.txt || fail "the metrics have another status: $(cat verbose.txt)"
}

slow_reader_gets_the_notices_unless_a_signal_comes() {
    local name
    for name in pipe nonblocking; do behind "$name" slow "$name" run -v --max-time 100ms "$name" sleep 60; done
    behind pipe slow after run --max-time 500ms after -c 'touch after.runs; exec sleep 60'
    behind pipe slow during run -v during -c 'touch during.runs; exec sleep 60'
    for name in after during; do
        await 'the job does not run' test -e "$name.runs"
        says "$name.out" '^[0-9]+$'
    done
    await 'the release waits for the reader' is_free after
    kill -TERM "$(pid_of after)" "$(pid_of during)"
    ended after 123
    ended during 143
    ! grep redlock: after.out during.out || fail 'redlock has waited for its reader'
    for name in pipe nonblocking; do
        ended "$name" 123
        says "$name.out" "^redlock: the job for '$name' has reached --max-time"
    done
}

run_cases nobody_reads slow_reader_gets_the_notices_unless_a_signal_comes
