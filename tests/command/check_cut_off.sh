#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# By default, a job that is cut off from the nodes is gone before another machine can start it.
set -euo pipefail

# shellcheck source=tests/command/parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/parts.sh"
export REDLOCK_NODES=unix://$directory/node1.sock
launch relay.log python3 -B "$(dirname -- "${BASH_SOURCE[0]}")/clock_relay.py" "$directory"/{relay,node1}.sock 0
relay=$wrapper
says relay.log listening
cd "$directory"

# It reports SIGTERM, and runs until the file `go` exists.
cat >job.sh <<'END'
trap 'echo stopping' TERM
echo $$ >job.pid; echo ready
until [ -e go ]; do sleep 0.05; done
END
before_case() {
    rm -f go
    kill -CONT "$relay"
}
# start_job <argument>...: only this job goes through the relay.
start_job() {
    start job.out --nodes "unix://$directory/relay.sock" run "$@" sh job.sh
    says job.out ready
    pids+=("$(<job.pid)")
}
cut_off() { kill -STOP "$relay"; }
# successor_finds <lock> <gone or running>: what the next holder sees of the job.
successor_finds() { expect 0 "^$2\$" run -w 20s "$1" -c "kill -0 $(<job.pid) && echo running || echo gone"; }

job_is_gone_before_its_lock_expires() {
    start_job --ttl 3s a
    cut_off
    successor_finds a gone
    ends_with 124
    says job.out stopping
    says job.out 'expires within --stop-time'
}

grace_of_max_time_ends_before_the_lock() {
    start_job --ttl 3s --max-time 500ms b
    says job.out stopping
    cut_off
    successor_finds b gone
    await 'it does not end' has_ended "$wrapper"
}

grace_of_max_time_is_whole_while_the_lock_is_renewed() {
    start_job --ttl 3s --max-time 500ms c
    says job.out stopping
    expect 1 '' run -w 1s c true
    ! has_ended "$(<job.pid)" || fail 'the job is killed early'
    touch go
    ends_with 123
}

stop_time_0_lets_the_job_work_until_the_loss() {
    start_job --ttl 1.5s --stop-time 0 d
    cut_off
    successor_finds d running
    says job.out "the lock 'd' is lost: ending the command"
    touch go
    ends_with 124
}

explicit_kill_after_is_not_shortened() {
    start_job --ttl 1.5s --kill-after 1m e
    cut_off
    successor_finds e running
    says job.out 'expires within --stop-time'
    touch go
    ends_with 124
}

run_cases job_is_gone_before_its_lock_expires grace_of_max_time_ends_before_the_lock \
    grace_of_max_time_is_whole_while_the_lock_is_renewed stop_time_0_lets_the_job_work_until_the_loss \
    explicit_kill_after_is_not_shortened
