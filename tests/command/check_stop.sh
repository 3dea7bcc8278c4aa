#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# redlock run --stop-time ends a job while it still has the lock.
set -euo pipefail

# shellcheck source=tests/command/parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/parts.sh"
cd "$directory"

majority=("${pids[@]:0:2}")
cut_off() { kill -STOP "${majority[@]}"; }
reconnect() { kill -CONT "${majority[@]}"; }
lasts_over() { (($(query node1 pttl "$1") > $2)); }

# It reports SIGTERM, and runs until the file `go` exists.
cat >job.sh <<'END'
trap 'echo stopping' TERM
echo ready
until [ -e go ]; do sleep 0.05; done
END
before_case() { rm -f go; }
# start_job <argument>...
start_job() {
    start job.out run --ttl 4s --stop-time 1.5s "$@"
    says job.out ready
}

bad_times_are_refused_before_the_wait() {
    at_nodes set taken other >/dev/null
    expect 125 '--stop-time is 20000 ms, .* at most 19748 ms; raise --ttl' run --stop-time 20s taken true
    expect 125 'at most 0 ms' run --ttl 3s --node-timeout 2s --stop-time 1ms taken true
    expect 125 '--stop-time' run --stop-time=-1s taken true
    expect 125 '--stop-time' run --stop-time soon taken true
    expect 0 '' run --stop-time 19748ms free true
    expect 0 '' run --ttl 3s --node-timeout 2s --stop-time 0 free true
}

advice_is_not_for_cron() {
    expect 0 'lock expires \(6s,' run --help
    expect 0 'shorter than --kill-after' run -v --stop-time 1s --kill-after 5s free true
    expect 0 '' run -v --stop-time 1s free true
    ! grep -e --kill-after out || fail 'the default of --kill-after does not fit'
    expect 7 '' run --stop-time 1s --kill-after 5s free -c 'exit 7'
    [[ ! -s out ]] || fail "cron would send mail: $(cat out)"
}

lock_is_renewed_while_the_job_stops() {
    start_job --kill-after 1m --metrics-file job.prom a sh job.sh
    cut_off
    says job.out stopping
    reconnect
    says job.out "the lock 'a' could not be renewed, and expires within --stop-time: ending the command"
    await 'the lock is not renewed' lasts_over a 3000
    expect 1 '' run -n a true
    touch go
    ends_with 124
    expect 0 '' run -n a true
    grep -q 'outcome="lock_lost".* 1$' job.prom || fail "the run does not count as lost: $(cat job.prom)"
}

whole_job_is_stopped_and_the_hold_stays() {
    start_job --kill-after 1m --hold 10m --single-child b sh -c 'sh job.sh; true'
    cut_off
    says job.out stopping
    reconnect
    touch go
    ends_with 124
    await 'the hold is dropped' lasts_over b 60000
}

stubborn_job_is_killed() {
    start_job --kill-after 100ms --shared c sh job.sh
    cut_off
    ends_with 124
    reconnect
    says job.out 'expires within --stop-time'
}

deleted_lock_leaves_no_time() {
    start_job --kill-after 0 d sh job.sh
    at_nodes del d >/dev/null
    ends_with 124
    says job.out "the lock 'd' is lost: ending the command"
}

run_cases bad_times_are_refused_before_the_wait advice_is_not_for_cron lock_is_renewed_while_the_job_stops \
    whole_job_is_stopped_and_the_hold_stays stubborn_job_is_killed deleted_lock_leaves_no_time
