#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Checks --fence-ttl, and the messages that name it.
set -euo pipefail

# shellcheck source=tests/command/parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/parts.sh"

export REDLOCK_NODES=unix://$directory/node1.sock
patient=(--node-timeout 5s --connect-timeout 5s)

sets_the_life_of_a_counter() {
    local left
    expect 0 '' "${patient[@]}" run --fence-ttl 1d long -- true
    left=$(query node1 ttl '{long}:redlock-fence')
    ((left > 86000)) || fail "the counter lives for $left s"
    expect 0 '' "${patient[@]}" run usual -- true
    left=$(query node1 ttl '{usual}:redlock-fence')
    ((left > 500 && left < 1200)) || fail "by default, the counter lives for $left s"
    expect 125 '--fence-ttl' --fence-ttl 0 run a -- true
    expect 125 '--fence-ttl' --fence-ttl=-1 run a -- true
}

is_the_remedy_for_a_full_node() {
    query node1 config set maxmemory 1 >/dev/null
    expect 125 'lower --fence-ttl' "${patient[@]}" run -n a -- true
    expect 2 'lower --fence-ttl' "${patient[@]}" check
    query node1 config set maxmemory 0 >/dev/null
}

warnings() { grep -c 'behind that of Redis, more than half of --fence-ttl' "$directory/out"; }

limits_the_error_of_the_clock() {
    launch relay.log python3 -B "$(dirname -- "${BASH_SOURCE[0]}")/clock_relay.py" "$directory"/{ahead,node1}.sock 60
    says relay.log listening
    local verbose flags=("${patient[@]}" --nodes "unix://$directory/ahead.sock")
    expect 0 '' "${flags[@]}" run a -- true
    [[ $(warnings) == 0 ]] || fail 'a minute is too much for the default'
    flags+=(--fence-ttl 1m)
    for verbose in '' -v; do
        expect 125 'cannot lock: .* takes no new fenced lock' "${flags[@]}" $verbose run -n a -- touch "$directory/ran"
        sed -i '/cannot lock/d' "$directory/out" # the failure repeats the cause
        [[ $(warnings) == 1 ]] || fail "run $verbose warns $(warnings) times: $(cat "$directory/out")"
    done
    [[ ! -e $directory/ran ]] || fail 'the job has run'
    expect 2 'raise --fence-ttl in all clients' "${flags[@]}" check
    sed -i 1d "$directory/out" # the first line repeats the cause
    [[ $(warnings) == 1 ]] || fail "check warns $(warnings) times"
}

check_is_critical_from_five_minutes() {
    local seconds
    for seconds in 240 360 -360; do
        launch relay.log python3 -B "$(dirname -- "${BASH_SOURCE[0]}")/clock_relay.py" "$directory"/{"off$seconds",node1}.sock $seconds
        says relay.log listening
    done
    expect 2 '^CRITICAL: .* behind that of Redis' "${patient[@]}" --nodes "unix://$directory/off360.sock" check
    expect 2 '^CRITICAL: .* ahead of that of Redis' "${patient[@]}" --nodes "unix://$directory/off-360.sock" check
    REDLOCK_FENCE_TTL=1h expect 1 '^WARNING' "${patient[@]}" --nodes "unix://$directory/off360.sock" check
    expect 1 '^WARNING' "${patient[@]}" --nodes "unix://$directory/off240.sock" check
}

run_cases sets_the_life_of_a_counter is_the_remedy_for_a_full_node limits_the_error_of_the_clock \
    check_is_critical_from_five_minutes
