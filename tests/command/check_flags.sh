#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Times and key suffixes; messages name flags and leave the text of users alone.
set -euo pipefail

# shellcheck source=tests/command/parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/parts.sh"

# Common slips get a hint, which never repeats a value.
for words in '' 'lsit' '-n hunter true'; do
    # shellcheck disable=SC2086  # several words
    expect 125 '^redlock: expected a subcommand: run, check, list, inspect, watch, break, wills; see --help$' $words
done
echo "$REDLOCK_NODES" >"$directory/nodes"
expect 125 'use --nodes-file' --nodes "$directory/nodes" list
REDLOCK_NODES=$directory/nodes expect 125 'use REDLOCK_NODES_FILE' list
expect 2 "set: .*unixsocket" --nodes "unix://$directory/none.sock" check
for subcommand in inspect 'watch --count 1'; do
    # shellcheck disable=SC2086
    expect 0 'only redlock list takes patterns' -v $subcommand 'a*'
done
expect 0 'end in .prom' -v run --metrics-file "$directory/job.txt" a true
expect 0 '' run -e -o --close a true
expect 0 'quarantine 1.0 s$' --quarantine 1ms check
expect 0 "acquired 'a'" -v run a true
expect 0 "unlocked 'a'" -v run a true

# The message about a time that is too long shows how it was read.
for time in 90 +90 9e1 90s '90 S' ' 90sec ' 1.5m .025h 90000ms 90_000ms 1m30s '1 minute 30 seconds' 1m29s1000ms; do
    expect 125 '^redlock: --node-timeout is 90000 ms' --node-timeout "$time" inspect x
done
for pair in 30min=1800000 1h=3600000 1d=86400000 1w1d1h1m1s1ms=694861001; do
    expect 125 "is ${pair#*=} ms" --node-timeout "${pair%=*}" inspect x
done
for time in 1h30 1,5s 1:30 1s1m 1m-5s '1 2' 1month nan inf; do
    expect 125 "--ttl: '$time' is not a time" run --ttl "$time" x true
done
# An empty variable leaves only the unit, as in ${TTL}s.
for time in s ms ' H ' minutes; do
    expect 125 "--ttl: '$time' has a unit, but no number" run --ttl "$time" x true
done
expect 125 "--quarantine: 's' has a unit, but no number" --quarantine s inspect x
REDLOCK_FENCE_TTL=m expect 125 'REDLOCK_FENCE_TTL has a unit, but no number' inspect x
# Its author meant milliseconds.
for time in 1000 30000 30_000 3e4; do
    expect 125 '--quarantine needs a unit' --quarantine "$time" inspect x
    REDLOCK_QUARANTINE=$time expect 125 'REDLOCK_QUARANTINE needs a unit' inspect x
done
for time in 999 30000ms 1000s; do expect 0 '' --quarantine "$time" list; done
expect 0 '^86[34][0-9]{5}$' --nodes "${REDLOCK_NODES%%,*}" --quarantine -1 run --ttl 1d -w 1m30s --kill-after 90sec x \
    redis-cli -s "$directory/node1.sock" pttl x
expect 0 '' watch --interval 1sec --count 1
expect 0 '' watch --interval 1ms --count 09 # not octal
expect 125 '--quarantine: a time is from 0' --quarantine 9999d inspect x

expect 0 '' --fence-suffix fence --queue-suffix queue run old true
[[ $(at_nodes keys '{old}*' | sort -u | xargs) == '{old}:fence' ]] || fail "the counter is $(at_nodes keys '{old}*')"
at_nodes set old other >/dev/null
"$redlock" --fence-suffix fence --queue-suffix queue run old true &
pids+=("$!")
is_queued() { [[ $(at_nodes exists '{old}:queue') == *1* ]]; }
await 'the waiter does not use --queue-suffix' is_queued
kill "$!"

expect 125 '--queue-suffix must be different from --fence-suffix' --fence-suffix a --queue-suffix a inspect x
expect 125 '--connect-timeout is 0 ms' --connect-timeout 0 inspect x
expect 125 '--quarantine is ' --quarantine 400d inspect x
expect 125 "--ca is '$directory/node_timeout'|without OpenSSL" --nodes VALKEYS://a.invalid --ca "$directory/node_timeout" inspect x
for name in node_timeout Options::tls "it's Options::tls" 東京; do
    expect 0 "acquired '$name'" -vv run "$name" true
done
expect 2 "$directory/Options::tls/restart_quarantine" --nodes "unix://$directory/Options::tls/restart_quarantine" check
expect 125 'ü\\x1b\[31m\\x0ab' --nodes-file "$directory/ü"$'\e[31m\nb' inspect x
expect 125 '\\x1b' --node-timeout $'\e[31m' inspect x
kill -STOP "${pids[0]}"
expect 2 'raise --connect-timeout and --node-timeout' --nodes "${REDLOCK_NODES%%,*}" --connect-timeout 50ms check
