#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# What the manual says about a single cluster without replicas: backups, and old code that locks with SET NX.
set -euo pipefail

# shellcheck source=tests/command/parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/parts.sh"
cd "$directory"

port=$(free_cluster_port)
export REDLOCK_NODES=redis+cluster://127.0.0.1:$port/locks REDLOCK_QUARANTINE=1s

shows() { grep -qE -e "$1" <<<"$(query master "${@:2}")"; }
runs_at_once() {
    expect 0 '' run --nonblock --ttl 1s '{locks}report' true
    [[ ! -s out ]] || fail "it says: $(cat out)"
}

old_code_is_excluded_only_after_it_has_taken_the_tag() {
    shows OK set lock:42 old nx px 60000
    expect 125 "write '\{locks\}lock:42'" run --nonblock --ttl 1s lock:42 true
    expect 0 '' run --nonblock --ttl 1s '{locks}lock:42' true

    shows OK set '{locks}lock:42' old nx px 60000
    expect 1 '' run --nonblock --ttl 1s '{locks}lock:42' true
    shows 1 del '{locks}lock:42'
    expect 0 '^\(nil\)$' run --nonblock --ttl 1s '{locks}lock:42' -- \
        redis-cli --no-raw -s master.sock set '{locks}lock:42' old nx px 60000
}

bgsave_starts_no_quarantine() {
    query master bgsave
    await 'the snapshot is not written' test -s dump.rdb
    runs_at_once
}

a_copy_over_the_network_starts_no_quarantine_nor_does_the_end_of_its_backlog() {
    query master --rdb backup.rdb
    runs_at_once
    query master config set repl-backlog-ttl 1
    await 'the backlog does not end' shows repl_backlog_active:0 info replication
    runs_at_once
}

find_cluster_options
server_options=(--bind 127.0.0.1 --port "$port" "${cluster_options[@]}" --cluster-announce-ip 127.0.0.1 --repl-diskless-sync no
    --cluster-node-timeout 500)
start_new_servers master
query master cluster addslots {0..16383}
await 'the cluster does not start' shows cluster_state:ok cluster info
expect 0 'it is new, .* its quarantine lasts' run --nonblock --ttl 1s '{locks}report' true

run_cases old_code_is_excluded_only_after_it_has_taken_the_tag bgsave_starts_no_quarantine \
    a_copy_over_the_network_starts_no_quarantine_nor_does_the_end_of_its_backlog
