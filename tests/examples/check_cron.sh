#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Checks how examples/cron handles its jobs and signals:  check_cron.sh PROGRAM
# Starts its own redis-server; set $REDIS_SERVER to use another binary.
set -euo pipefail

# shellcheck source=tests/support/script_parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/../support/script_parts.sh"

program=$1
has_failed_twice() { [[ $(grep -c 'the job failed: ended with status 3' "$directory/failing.log") -ge 2 ]]; }
has_ended() { ! kill -0 "$1" 2>/dev/null; }
ends_on_sigint() { ! kill -INT "$cron"; }
microseconds() { echo "${EPOCHREALTIME//[!0-9]/}"; }

# start <name> <job>: starts the program, sets `cron` to its pid and sends its output to <name>.log.
start() {
    # The shell starts a background job with SIGINT ignored.
    env --default-signal=INT "$program" "unix://$directory/node.sock" "$1" "$2" >"$directory/$1.log" 2>&1 &
    cron=$!
    pids+=("$cron")
}

# start_family <name>: starts a job whose shell has a child, and sets `job` to that child's pid.
start_family() {
    start "$1" "sh -c 'echo \$\$ >\"$directory/$1.pid\"; exec sleep 100'; true"
    await 'no job was run' grep -q . "$directory/$1.pid"
    read -r job <"$directory/$1.pid"
}

start_servers node
server=${pids[-1]}

# A job that fails is reported, and run again.
start failing 'exit 3'
await 'a job that fails is not run again' \
    has_failed_twice
kill -TERM "$cron"
await 'SIGTERM did not end it' has_ended "$cron"
wait "$cron" || fail 'it did not end well'

# A job has no signal blocked or ignored, and knows its fencing token.
start inheriting "grep -E '^Sig(Blk|Ign)' /proc/self/status >'$directory/masks'; echo \$FENCING_TOKEN >'$directory/token'"
await 'no job was run' grep -q '^[1-9]' "$directory/token"
kill -TERM "$cron"
await 'SIGTERM did not end it' has_ended "$cron"
wait "$cron" || fail 'it did not end well'
# The numbers of SIGINT and SIGTERM are 2 and 15.
while read -r name mask; do
    (((16#$mask & (1 << 1 | 1 << 14)) == 0)) || fail "a job inherits $name $mask"
done <"$directory/masks"

# A signal that comes more than a second after the first does not wait for the job, and ends the job too.
start_family hanging
first=$(microseconds)
await 'a later signal did not end it' ends_on_sigint
(($(microseconds) - first > 1000000)) || fail 'the first signal did not wait for the job'
await 'the job outlives it' has_ended "$job"

# A job ends before its lock does.
start_family cut_off
kill -STOP "$server"
await 'the job outlives its lock' has_ended "$job"
kill -TERM "$cron"
kill -CONT "$server"
