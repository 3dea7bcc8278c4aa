#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# What the manual says about a single server that also has other data: flushes, restarts, crashes and backups.
set -euo pipefail

# shellcheck source=tests/command/parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/parts.sh"
cd "$directory"
export REDLOCK_NODES="unix://$directory/node1.sock?db=3" REDLOCK_QUARANTINE=3s

# A new process reads the server's age in whole seconds, so its quarantine can end a little later than a waiter's.
await_new_processes() { await 'the quarantine does not end' "$redlock" run --nonblock --ttl 3s other true; }

# hold <resource>: starts a job that runs until the file <resource>.done exists.
hold() {
    start "$1.out" run --wait 20s --ttl 10m "$1" sh -c "echo ready; until [ -e $1.done ]; do sleep 0.05; done"
    says "$1.out" ready
}

# restart <save or nosave>: without a snapshot, the server returns as after a crash.
restart() {
    rm -f dump.rdb
    query node1 shutdown "$1"
    await 'the server does not stop' test ! -S node1.sock
    start_servers node1
}

flushdb_in_another_database_spares_the_lock() {
    hold a
    query node1 flushdb
    expect 1 '' run --nonblock a true
    touch a.done
    ends_with 0
}

flush_gives_a_second_holder() {
    hold "$1"
    query node1 -n 3 "$1"
    expect 0 '' run --nonblock --ttl 3s "$1" true
    ends_with 124
}
flushdb_in_our_database_starts_no_quarantine() { flush_gives_a_second_holder flushdb; }
flushall_starts_no_quarantine() { flush_gives_a_second_holder flushall; }

a_lock_outlasts_a_clean_restart() {
    hold b
    restart save
    expect 125 quarantined run --nonblock --ttl 3s other true
    expect 0 '' run --wait 20s --ttl 3s other true
    await_new_processes
    expect 1 '' run --nonblock b true
    touch b.done
    ends_with 0
}

a_crash_ends_the_lock_and_a_wait_outlasts_the_quarantine() {
    hold c
    restart nosave
    expect 125 quarantined run --nonblock --ttl 3s c true
    ends_with 124
    expect 0 '' run --wait 20s --ttl 3s c true
}

await_new_processes
run_cases flushdb_in_another_database_spares_the_lock flushdb_in_our_database_starts_no_quarantine \
    flushall_starts_no_quarantine a_lock_outlasts_a_clean_restart a_crash_ends_the_lock_and_a_wait_outlasts_the_quarantine
