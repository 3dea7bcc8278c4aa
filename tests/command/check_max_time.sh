#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# redlock run --max-time ends a job that hangs, and releases the lock only after the job has ended.
set -euo pipefail

# shellcheck source=tests/command/parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/parts.sh"
cd "$directory"

lasts_over() { (($(query node1 pttl "$1") > $2)); }

# It reports SIGTERM, and runs until the file `go` exists.
cat >job.sh <<'END'
trap 'echo stopping' TERM
echo $$ >job.pid
until [ -e go ]; do sleep 0.05; done
END
before_case() { rm -f go job.pid; }

job_in_time_keeps_its_status() {
    expect 7 '' run --max-time 1h a -c 'exit 7'
    [[ ! -s out ]] || fail "cron would send mail: $(cat out)"
    expect 0 '' run --max-time 0 a sleep 0.1
    expect 127 'not found' run --max-time 1h a no-such-command
    expect 125 '--max-time' run --max-time=-1s a true
    expect 125 '--max-time' run --max-time soon a true
    expect 0 '--max-time 6h' run --help
}

wait_does_not_count() {
    at_nodes set b other px 2500 >/dev/null
    expect 0 '^ran$' run --max-time 2s b echo ran
}

lock_is_held_until_the_whole_job_has_ended() {
    start job.out run --max-time 1s --kill-after 1m --metrics-file job.prom c sh -c 'sh job.sh; true'
    says job.out stopping
    says job.out "the job for 'c' has reached --max-time: ending the command"
    expect 1 '' run -n c true
    touch go
    ends_with 123
    expect 0 '' run -n c true
    grep -q 'outcome="failed".* 1$' job.prom || fail "the run does not count as failed: $(cat job.prom)"
    grep -q 'exit_status.* 123$' job.prom || fail "the metrics have another status: $(cat job.prom)"
}

stubborn_job_is_killed_and_the_hold_stays() {
    expect 123 'stopping' run --max-time 1s --kill-after 500ms --hold 10m d sh job.sh
    has_ended "$(cat job.pid)" || fail 'the job still runs'
    await 'the hold is dropped' lasts_over d 60000
}

stopped_job_is_ended_too() {
    # shellcheck disable=SC2016  # the job expands it
    expect 123 'reached --max-time' run --max-time 500ms --kill-after 1m --permits 2 e -c 'kill -STOP $$'
}

job_that_outlives_a_signal_is_ended_too() {
    start job.out run --max-time 2s --kill-after 100ms f sh -c 'sh job.sh; true'
    await 'the job does not start' test -s job.pid
    kill -TERM "$wrapper"
    ends_with 123
    has_ended "$(cat job.pid)" || fail 'the job still runs'
}

loss_counts_more_than_the_limit() {
    start job.out run --ttl 3s --max-time 1s --kill-after 1m g sh job.sh
    says job.out stopping
    at_nodes del g >/dev/null
    says job.out 'lost'
    touch go
    ends_with 124
}

run_cases job_in_time_keeps_its_status wait_does_not_count lock_is_held_until_the_whole_job_has_ended \
    stubborn_job_is_killed_and_the_hold_stays stopped_job_is_ended_too job_that_outlives_a_signal_is_ended_too \
    loss_counts_more_than_the_limit
