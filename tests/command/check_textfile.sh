#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# redlock run --metrics-file: what the file says after each kind of run, and what is never overwritten.
# shellcheck disable=SC2016  # the jobs' shells expand these
set -euo pipefail

here=$(cd -- "$(dirname -- "${BASH_SOURCE[0]}")" && pwd)
# shellcheck source=tests/command/parts.sh
source "$here/parts.sh"
mkdir "$directory/metrics"
cd "$directory/metrics"

# value <metric> [<more labels>]: the value for the lock `job` in job.prom.
value() { grep -F "redlock_$1{file=\"job.prom\",resource=\"job\"${2:-}} " job.prom | cut -d ' ' -f 2; }
has() { [[ $(value "run_$1") == "$2" ]] || fail "$1 is not $2: $(cat job.prom)"; }
counts() { [[ $(value runs_total ",outcome=\"$1\"") == "$2" ]] || fail "$1 is not $2: $(cat job.prom)"; }
is_running() { [[ $(value run_running) == 1 ]]; }
# between <gauge> <least> <most>
between() {
    awk -v x="$(value "run_$1")" -v least="$2" -v most="$3" 'BEGIN { exit !(x >= least && x <= most) }' ||
        fail "$1 is not between $2 and $3: $(cat job.prom)"
}
run=(run --metrics-file job.prom)

# A success, with a umask that would hide the file from node_exporter.
umask 077
began=$EPOCHSECONDS
expect 0 '' "${run[@]}" job -- sleep 0.2
[[ $(stat -c %a job.prom) == 644 ]] || fail 'node_exporter cannot read the file'
counts succeeded 1
counts failed 0
has running 0
has last_failure_timestamp_seconds 0
between last_start_timestamp_seconds "$began" $((EPOCHSECONDS + 2))
between last_success_timestamp_seconds "$began" $((EPOCHSECONDS + 2))
between last_duration_seconds 0.1 60
success=$(value run_last_success_timestamp_seconds)

# Failures. A reader that has the file open keeps a complete version.
before=$(cat job.prom)
{
    expect 3 '' "${run[@]}" job -- sh -c 'exit 3'
    [[ $(cat) == "$before" ]] || fail 'the file was changed in place'
} <job.prom
has last_exit_status 3
between last_failure_timestamp_seconds "$success" $((EPOCHSECONDS + 2))
expect 143 '' "${run[@]}" job -- sh -c 'kill $$'
has last_exit_status 143
counts failed 2

# Runs that do not get the lock leave the running job's state alone.
"$redlock" "${run[@]}" --ttl 3 job -- sleep 100 2>"$directory/holder.log" &
holder=$!
pids+=("$holder")
await 'the job is not reported as running' is_running
gauges=$(grep ^redlock_run_ job.prom)
expect 9 '' "${run[@]}" -n -E 9 job -- true
counts contended 1
[[ $(grep ^redlock_run_ job.prom) == "$gauges" ]] || fail 'a contended run changed a gauge'
REDLOCK_NODES=unix://$directory/none.sock expect 125 '' "${run[@]}" -n job -- true
REDLOCK_NODES=nonsense:// expect 125 '' "${run[@]}" -n job -- true
counts error 2
has running 1

at_nodes DEL job >/dev/null
wait "$holder" && fail 'a job that lost its lock succeeded'
counts lock_lost 1
has running 0
has last_success_timestamp_seconds "$success"

# The wait is measured separately from the job.
at_nodes SET job other PX 60000 >/dev/null
"$redlock" "${run[@]}" -v job -- true 2>"$directory/waiter.log" &
pids+=("$!")
await 'the run does not wait' grep -q 'waiting for' "$directory/waiter.log"
at_nodes PEXPIRE job 300 >/dev/null
wait "$!"
between last_wait_seconds 0.25 60

# Concurrent runs lose no update, whether they share a lock or only the file.
writers=()
for name in job job job other{1..9}; do
    "$redlock" "${run[@]}" "$name" -- true &
    writers+=("$!")
done
wait "${writers[@]}"
counts succeeded 5
has running 0
[[ $(grep -c 'resource="other.",outcome="succeeded"} 1$' job.prom) == 9 ]] || fail "lost updates: $(cat job.prom)"

# The order of several names does not matter.
expect 0 '' "${run[@]}" --also a b -- true
expect 0 '' "${run[@]}" --also b a -- true
grep -qF 'resource="a, b",outcome="succeeded"} 2' job.prom || fail "several names: $(cat job.prom)"

# Odd names survive being read back.
for _ in 1 2; do expect 0 '' run --metrics-file 'o"dd.prom' $'a",resource="\\\n\xff東京"} 1' -- true; done
grep -qF '{file="o\"dd.prom",resource="a\",resource=\"\\\\x0a\\xff東京\"} 1",outcome="succeeded"} 2' 'o"dd.prom' ||
    fail "wrong escapes: $(cat 'o"dd.prom')"

# No series is in two files, even if one began as a copy.
cp job.prom copy.prom
expect 0 '' run --metrics-file copy.prom job -- true
[[ -z $(sed -n 's/^\(redlock.*\) .*/\1/p' ./*.prom | sort | uniq -d) ]] || fail 'two files have the same series'
[[ -z $(find . -type f ! -name '*.prom') ]] || fail 'a temporary file is left'
if command -v promtool >/dev/null; then
    for file in ./*.prom; do promtool check metrics <"$file" || fail "promtool rejects $file"; done
else
    echo 'skipped: the format, because promtool is not installed'
fi

# The rules and the document name only series that exist.
used=$(grep -ohE 'redlock_runs?_[a-z_]+(\{outcome="[a-z_]+")?' "$here"/../../{examples/metrics/rules.yml,docs/reference/metrics.md})
for series in $used; do
    grep -q "^${series/\{/\{.*}[{}]" job.prom || fail "$series is not exported"
done

# If the file cannot be written, the job still runs and keeps its status.
refuses() { expect 7 "no metrics written to '$1': $2" run --metrics-file "$1" job -- sh -c 'exit 7'; }
for text in '#!/bin/sh' 'backup_bytes{file="a",resource="b"} 1' 'redlock_run_running{file="a'; do
    echo "$text" >foreign
    refuses foreign 'line 1 is not a metric'
    [[ $(cat foreign) == "$text" ]] || fail "overwrote $text"
done
mkfifo pipe
touch empty
ln -s empty link
truncate -s 1G huge
refuses pipe 'it is not a regular file'
refuses . 'it is not a regular file'
refuses link 'it is a symbolic link'
refuses huge '.*4 MiB'
refuses missing/job.prom '.*No such file'
[[ $(grep -c 'no metrics' "$directory/out") -eq 1 ]] || fail 'the error is repeated'
[[ -p pipe && -L link && ! -s empty ]] || fail 'replaced a pipe or a link'
{
    flock 3
    REDLOCK_NODES=nonsense:// expect 125 'keeps it locked' "${run[@]}" job -- true
} 3<job.prom
