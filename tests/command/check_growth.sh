#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# The command with a cluster as a node, and beside clients with another list of nodes.
set -euo pipefail

# shellcheck source=tests/command/parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/parts.sh"
# shellcheck source=tests/command/reports.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/reports.sh"

has_run_for_two_seconds() { ! ask 4 info server | grep -qE '^uptime_in_seconds:[01]\b'; }
is_caught() { [[ $("$redlock" --nodes "$1" check) == 'CRITICAL: another list of nodes is in use; 3 of 3'* ]]; }

another_list() {
    local other=${REDLOCK_NODES/node3/node4}
    start_servers node4
    await 'the server does not age' has_run_for_two_seconds
    start holder.out run job sleep 100
    await 'the other list is not caught' is_caught "$other"
    expect_json 2 "j['findings'][0]['code'] == 'other_list' and 'redlock-command@' in j['findings'][0]['what']" \
        --nodes "$other" check --json
    expect 0 'another list of 3 nodes.* can grant the same lock now' --nodes "$other" run other true
    expect 0 '^OK: 3 of 3' --nodes "$other" --meta-prefix other- check
    expect 0 '^job ' list --all
    never_said redlock-lists
    kill "$wrapper"
}

# Starts a cluster of one server, and sets `port`. Its bus listens 10000 above.
start_cluster() {
    local tries
    find_cluster_options
    for ((tries = 0; tries < 10; ++tries)); do
        port=$((12000 + RANDOM % 10000))
        launch cluster.log "${REDIS_SERVER:-$(command -v redis-server || command -v valkey-server)}" --bind 127.0.0.1 \
            --port "$port" --unixsocket "$directory/node5.sock" --save '' --dir "$directory" "${cluster_options[@]}"
        says cluster.log 'eady to accept|in use'
        if ! grep -q 'in use' "$directory/cluster.log"; then break; fi
    done
    on 5 cluster addslots {0..16383}
    await 'the cluster does not come up' is_cluster_up
}
is_cluster_up() { ask 5 cluster info | grep -q cluster_state:ok; }

cluster() {
    local port
    start_cluster
    local flags=(--nodes "[redis+cluster://127.0.0.1:$port/{t}]")
    expect 2 ', quarantine 53.5 s,' "${flags[@]}" check
    expect 0 "quarantined at 127.0.0.1:$port, slot 15891, epoch 0" "${flags[@]}" watch --count 1
    write_old_marks --key '{t}:redlock-epoch' node5
    expect 0 '' "${flags[@]}" run --ttl 1 '{t}job' true
    expect_json 0 "j['nodes'][0]['slot'] == 15891 and j['voters'] == 1" "${flags[@]}" check --json
    expect 2 '^CRITICAL: 0 of 3 shards are OK; t-0: Redis cannot grant locks' "${flags[@]}" check --shards 3
    expect 2 ' of 10 shards are OK' "${flags[@]}" check --shards 010
    [[ $(ask 5 get '{t-2}:redlock-epoch') == [1-9]* ]] || fail 'the last shard was not checked'
    expect 3 'only a redis\+cluster:// URI has a tag' check --shards 3
    expect 0 'only names with the tag of the URIs' "${flags[@]}" list '{t-1}*'
    for subcommand in 'run job true' 'inspect job' 'watch job' 'break job'; do
        # shellcheck disable=SC2086  # the words are the arguments
        expect 125 "write '\{t\}job'" "${flags[@]}" $subcommand
    done
    on 5 set '{t}a' "app1:1:$random" ex 600
    on 5 set '{other}b' "app1:1:$random" ex 600
    expect 0 '^\{t\}a +held +app1:1' "${flags[@]}" list --all
    never_said 'other|redlock-'
    expect 0 'deleted on 1 of 1' "${flags[@]}" break --yes '{t}a'
}

run_cases another_list cluster
