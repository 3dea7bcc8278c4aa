#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# The subcommands on a server that is new, or has just forgotten its data. check_one_redis.sh has jobs that outlast that.
# A case that waits out a quarantine uses 1 s. The others end during the default one.
set -euo pipefail

# shellcheck source=tests/command/parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/parts.sh"
# shellcheck source=tests/command/reports.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/reports.sh"
balancer=$(realpath -- "$(dirname -- "${BASH_SOURCE[0]}")/balancer.py")
cd "$directory"
three_nodes=$REDLOCK_NODES
REDLOCK_NODES=$(uris_of node1)

now_ms() { echo $((${EPOCHREALTIME//[^0-9]/} / 1000)); }
has_key() { [[ $(ask 1 exists "$1") == 1 ]]; }
before_case() { empty_nodes; }

# --- run ------------------------------------------------------------------------------------------------

run_waits_for_a_new_server_whatever_its_flags() {
    local flags began
    for flags in "-n --nodes $three_nodes" '-n' '-w 50ms'; do
        everywhere flushall
        began=$(now_ms)
        # shellcheck disable=SC2086  # several words
        expect 0 '^ran$' --quarantine 1s run $flags job echo ran
        (($(now_ms) - began >= 1000)) || fail "run $flags has not waited"
        said 'grants no new lock: it is new, .* its quarantine lasts [0-9.]+ s more; .* set --quarantine 0$'
        never_said 'cannot lock|no lock can be granted'
    done
    expect 0 '' --quarantine 1s run -n job true
    [[ ! -s out ]] || fail "the next run says: $(cat out)"
}

run_sees_a_holder_meanwhile() {
    local flags
    for flags in '-n' '-w 50ms'; do
        on 1 flushall
        # shellcheck disable=SC2086  # several words
        start run.out run $flags -E 42 job touch ran
        says run.out 'its quarantine lasts'
        plant job app1:1
        ends_with 42
    done
    [[ ! -e ran ]] || fail 'the job has run'
}

signal_ends_that_wait() {
    on 1 flushall
    start run.out run -n job true
    says run.out 'its quarantine lasts (30|2[0-9])[.][0-9] s more'
    kill -TERM "$wrapper"
    ends_with 143
}

run_does_not_wait_for_a_long_quarantine() {
    on 1 flushall
    expect 125 'cannot lock: .*raise --wait.* quarantined' --quarantine 1h run -n -E 0 job true
    expect 125 'cannot lock: .* quarantined' --quarantine 1h run -w 50ms -E 0 job true
}

run_waits_for_an_outage_as_long_as_it_may() {
    local -x REDLOCK_NODES=unix://$directory/late.sock REDLOCK_QUARANTINE=1s
    local began
    began=$(now_ms)
    expect 125 'cannot lock: unreachable' run -w 500ms job true
    (($(now_ms) - began >= 500)) || fail 'it gives up early'
    start run.out run -w 1h job echo ran
    says run.out 'waiting, but no lock can be granted now'
    start_new_servers late
    ends_with 0
    says run.out 'it is new'
    says run.out '^ran$'
}

job_ends_well_just_after_a_flush() {
    expect 0 '' run job redis-cli -s node1.sock flushall
    never_said 'gone|lost|not confirmed'
}

hold_above_the_ttl_ends_well_just_after_a_flush() {
    expect 0 '' run --ttl 10s --hold 10m job redis-cli -s node1.sock flushall
    never_said 'gone|lost|not confirmed'
    (($(ask 1 pttl job) > 500000)) || fail "the hold lasts $(ask 1 pttl job) ms"
    expect 42 '' run -n -E 42 job true
}

long_stop_time_needs_a_longer_quarantine() {
    expect 0 'needs 15.0 s to stop, but gets only 10.0 s .* set --quarantine to 45.0 s' run --ttl 5m --stop-time 15s job true
    expect 0 'at most a third of --quarantine' -v run --ttl 5m --kill-after 15s job true
    local flags
    for flags in '--ttl 5m' '--ttl 5m --stop-time 10s' '--stop-time 15s' '--ttl 5m --stop-time 15s --quarantine 45s'; do
        # shellcheck disable=SC2086  # several words
        expect 0 '' run $flags job true
        [[ ! -s out ]] || fail "run $flags says: $(cat out)"
    done
}

# outage_ends_job <flag>...: the job ignores SIGTERM, and its ttl outlasts the test.
outage_ends_job() {
    start run.out --quarantine 1s run --ttl 10m "$@" job sh -c 'trap "" TERM; echo $$ >pid; echo ready; exec sleep 1000'
    says run.out ready
    local began=$SECONDS
    kill -STOP "${pids[0]}"
    await 'the job does not end' has_ended "$(<pid)"
    kill -CONT "${pids[0]}"
    ((SECONDS - began < 5)) || fail 'SIGKILL comes too late'
    ends_with 124
}
outage_as_long_as_the_quarantine_ends_a_job() {
    outage_ends_job --stop-time 1m
    says run.out "'job' could not be confirmed, and an outage as long as --quarantine ends it"
    on 1 del job
    outage_ends_job --stop-time 0 --kill-after 0
    says run.out "lost 'job' .*has not confirmed it for the time of the quarantine.* raise the quarantine"
}

# --- the subcommands for operators ----------------------------------------------------------------------

break_works_during_a_quarantine() {
    start run.out run --ttl 6s job sh -c 'echo ready; exec sleep 1000'
    says run.out ready
    on 1 flushall
    await 'the holder does not put its key back' has_key job
    expect 2 'quarantined' check
    expect 0 "^job +held +.*:$wrapper " list
    expect 0 "^job: held by .*:$wrapper," inspect job
    expect 0 'node1.sock quarantined$' watch --count 1 job
    expect 0 'deleted on 1 of 1' break --yes job
    ends_with 124
    ! has_key job || fail 'the holder has undone the break'
}

mark_is_no_lock() {
    write_old_marks --key app:redlock-since node1
    write_old_marks --key '{tag}:redlock-epoch' node1
    expect_json 0 "j['locks'] == []" list --all --json
    expect 1 'holds data that is not a lock' break --yes --force redlock-since
}

missing_right_is_named() {
    on 1 acl setuser locks reset on '>secret' '~job' '~{job}*' '&*' +@all
    as_user expect 125 'lacks a right.* ~redlock-since' run job true
    as_user expect 2 'set: ACL SETUSER .* ~redlock-since' check job
    on 1 acl setuser locks '~redlock-since' -info
    as_user expect 125 'lacks a right.* \+info' run job true
    as_user expect 0 'node1.sock quarantined: .*needs INFO' watch --count 1
}

stock_server_is_ok() {
    server_options=(--save '3600 1')
    start_new_servers stock
    server_options=()
    local -x REDLOCK_NODES=unix://$directory/stock.sock
    expect_output 0 check
    said '^OK: Redis can grant locks$'
    said 'stock.sock: .*, quarantine 30.0 s$'
    said '^note unmarked: '
    never_said '^(warning|error)'
    [[ $(query stock dbsize) -eq 0 ]] || fail 'check has written a mark'
    write_old_marks stock
    expect 0 'quarantine 5.0 s$' --quarantine 5s check
    never_said unmarked
    expect 1 'quarantine off$' --quarantine 0 check
}

check_warns_of_evictions() {
    local -x REDLOCK_NODES=unix://$directory/node4.sock
    start_servers node4
    configure 4 maxmemory-policy allkeys-lru maxmemory 1gb
    expect_output 0 check
    on 4 set cached value
    configure 4 maxmemory 1 maxmemory 1gb
    expect 1 '^WARNING: .*found has_evicted' check
    expect 0 '^OK: .*accepted has_evicted' check --accept has_evicted
}

check_notices_two_servers_behind_one_address() {
    local -x REDLOCK_NODES=unix://$directory/one.sock
    launch one.out python3 "$balancer" one.sock node1.sock
    says one.out ready
    expect_output 0 check
    launch two.out python3 "$balancer" two.sock node1.sock node2.sock
    says two.out ready
    REDLOCK_NODES=unix://$directory/two.sock
    expect 2 '^CRITICAL: .*several_servers: .*its address leads to more than one server' check
}

run_cases run_waits_for_a_new_server_whatever_its_flags run_sees_a_holder_meanwhile signal_ends_that_wait \
    run_does_not_wait_for_a_long_quarantine run_waits_for_an_outage_as_long_as_it_may job_ends_well_just_after_a_flush \
    hold_above_the_ttl_ends_well_just_after_a_flush long_stop_time_needs_a_longer_quarantine \
    outage_as_long_as_the_quarantine_ends_a_job break_works_during_a_quarantine mark_is_no_lock missing_right_is_named \
    stock_server_is_ok check_warns_of_evictions check_notices_two_servers_behind_one_address
