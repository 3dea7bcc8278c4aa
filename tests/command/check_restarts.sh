#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# `redlock run` while its nodes restart empty, long before a renewal is due.
set -euo pipefail

# shellcheck source=tests/command/parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/parts.sh"
cd "$directory"

is_on_all_nodes() { [[ $(at_nodes exists "$1" | grep -c 1) -eq 3 ]]; }

# restart <name>...: they are all down before the first one returns.
restart() {
    local node
    for node in "$@"; do
        query "$node" shutdown nosave
        await "$node does not stop" test ! -S "$node.sock"
    done
    start_new_servers "$@"
}

# start_job <resource>: the job runs until the file <resource>.done exists.
start_job() {
    start "$1.out" run --ttl 10m "$1" sh -c "echo ready; until [ -e $1.done ]; do sleep 0.05; done"
    says "$1.out" ready
    await 'a node does not get the key' is_on_all_nodes "$1"
}

job_outlasts_restarts_in_turn() {
    local -x REDLOCK_QUARANTINE=0
    local node
    start_job a
    for node in node1 node2 node3; do
        restart "$node"
        expect 42 '' run --nonblock --conflict-exit-code 42 a true
        await "the key does not return to $node" is_on_all_nodes a
    done
    touch a.done
    ends_with 0
    expect 0 '' run --wait 10s a true
}

job_ends_if_a_quorum_forgets_without_a_quarantine() {
    local -x REDLOCK_QUARANTINE=0
    start_job b
    restart node1 node2
    ends_with 124
    says b.out "the lock 'b' is lost"
}

job_outlasts_a_quorum_that_forgets() {
    write_old_marks node1 node2 node3
    start_job c
    restart node1 node2
    await 'the key does not return' is_on_all_nodes c
    expect 42 '' run --nonblock --conflict-exit-code 42 c true
    touch c.done
    ends_with 0
    ! grep -E 'lost|gone|not confirmed' c.out || fail 'the job has lost its lock'
}

run_cases job_outlasts_restarts_in_turn job_ends_if_a_quorum_forgets_without_a_quarantine job_outlasts_a_quorum_that_forgets
