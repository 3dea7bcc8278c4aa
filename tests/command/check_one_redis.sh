#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# What the manual says about a single server that also has other data: flushes, restarts, crashes and backups.
set -euo pipefail

# shellcheck source=tests/command/parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/parts.sh"
cd "$directory"
# A restart on a busy machine must fit into a third of the quarantine.
export REDLOCK_NODES="unix://$directory/node1.sock?db=3" REDLOCK_QUARANTINE=3s

# hold <resource>: starts a job that runs until the file <resource>.done exists.
hold() {
    start "$1.out" run --ttl 10m "$1" sh -c "echo ready; until [ -e $1.done ]; do sleep 0.05; done"
    says "$1.out" ready
}

# restart <save or nosave>: without a snapshot, the server returns as after a crash.
restart() {
    rm -f dump.rdb
    query node1 shutdown "$1"
    await 'the server does not stop' test ! -S node1.sock
    start_new_servers node1
}

# job_outlasts <resource> <command>...: a rival gets the lock neither during the quarantine nor after it.
job_outlasts() {
    hold "$1"
    "${@:2}"
    expect 1 '' run --nonblock "$1" true
    expect 0 'its quarantine lasts' run --nonblock other true
    expect 1 '' run --nonblock "$1" true
    touch "$1.done"
    ends_with 0
    ! grep -E 'lost|gone|not confirmed' "$1.out" || fail 'the job has lost its lock'
    expect 0 '' run --nonblock "$1" true
}

flushdb_in_another_database_starts_no_quarantine() {
    hold a
    query node1 flushdb
    expect 1 '' run --nonblock a true
    expect 0 '' run --nonblock other true
    [[ ! -s out ]] || fail "it says: $(cat out)"
    touch a.done
    ends_with 0
}

job_outlasts_a_flush() { job_outlasts b query node1 -n 3 flushdb; }
job_outlasts_a_clean_restart() { job_outlasts c restart save; }
job_outlasts_a_crash() { job_outlasts d restart nosave; }

without_a_quarantine_a_flush_gives_a_second_holder() {
    local -x REDLOCK_QUARANTINE=0
    hold e
    query node1 flushall
    expect 0 '' run --nonblock e true
    ends_with 124
}

"$old_mark" -s node1.sock -n 3
run_cases flushdb_in_another_database_starts_no_quarantine job_outlasts_a_flush job_outlasts_a_clean_restart \
    job_outlasts_a_crash without_a_quarantine_a_flush_gives_a_second_holder
