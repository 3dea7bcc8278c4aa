#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# redlock list.
set -euo pipefail

# shellcheck source=tests/command/parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/parts.sh"
# shellcheck source=tests/command/reports.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/reports.sh"

# lists <names, as a Python list> <argument>...
lists() { expect_json 0 "j['complete'] and [lock['name'] for lock in j['locks']] == $1" list --json "${@:2}"; }

lists '[]'
expect 0 '^job +held +[^ ]+:[0-9]+ +[23] of 3 +[0-9.]+ s +[0-9]+s$' run job "$redlock" list
empty_nodes

# Locks of every form, among other data.
plant orders/1 app1:1
plant $'two\nlines 3 x' app1:1
everywhere set unfenced "$random" ex 600
everywhere set endless "app1:2:$random"
on 1 set split "app1:3:$random" ex 600
on 2 set split "app2:3:$random" ex 600
on 3 hset split field private
on 3 set leftover "app1:4:$random" ex 600
everywhere mset '{a}b' private '{a}b::redlock-fence' 1 '{}c}' private '{{}c}}:redlock-fence' 1
everywhere set session private ex 600
everywhere set revision "private:$random"
everywhere hset hash field private
everywhere setrange large 2000000 private
everywhere set '' "$random" ex 600
lists "['endless', 'orders/1', 'split', 'two\nlines 3 x', 'unfenced', '{a}b', '{}c}']"
never_said "private|${random:0:8}|left out"
expect 0 '^endless +held +app1:2 +3 of 3 +no end$' list
said '^split +undecided'
never_said "private|${random:0:8}"
lists "['orders/1']" 'orders/*'
lists "['leftover', 'session', 'split', '{a}b', '{}c}']" --all '[hls{]*'
never_said private
expect_json 125 "'empty' in j['error']" list --json ''
! "$redlock" list >/dev/full 2>"$directory/out" || fail 'a full disk goes unnoticed'

# A limited user learns which right is missing.
everywhere acl setuser locks "${minimal_rights[@]}"
as_user expect 125 'lacks the right \+scan$' list
everywhere acl setuser locks +scan
as_user lists "['orders/1']"
said '"has_denied_keys":true'
said 'key patterns'
as_user lists "['orders/1']" 'orders/*'
never_said 'left out'
everywhere acl setuser locks resetkeys '~orders/*'
as_user expect 125 'lacks the right to the key \{orders/1\}:redlock-fence' list 'orders/*'

expect 0 'none.sock was left out' --nodes "$REDLOCK_NODES,$two_dead" list
expect_json 125 "not j['complete']" --nodes "$no_quorum" list --json
expect 125 '^orders/1 +undecided +1 of 3' --nodes "$no_quorum" list

# fill <count> <length of a name>
fill() {
    empty_nodes
    everywhere eval "for i = 1, $1 do redis.call('SET', string.rep('n', $2) .. i, 'app:1:$random', 'EX', 600) end" 0
}
fill 20 65000
expect_json 0 "len(j['locks']) == 20" --node-timeout 10s list --json

# Thousands of locks take many small steps, and a hung node costs one timeout in all.
fill 3000 5
on 1 config resetstat
kill -STOP "${pids[2]}"
began=$SECONDS
expect_json 0 "[lock['votes'] for lock in j['locks']] == [2] * 3000 and j['nodes'][2]['error']" --node-timeout 1s list --json
((SECONDS - began < 20)) || fail 'each batch waits for the hung node'
ask 1 info commandstats >"$directory/out"
said '^cmdstat_scan:calls=[0-9]{2},'
never_said cmdstat_keys
on 1 config resetstat
expect_json 0 "j['locks'] == []" --node-timeout 1s list --json 'no such name*'
ask 1 info commandstats >"$directory/out"
said '^cmdstat_eval:calls=[1-4],' # one step reads many pages

# This node logs in, and then hangs at the first script.
kill -CONT "${pids[2]}"
on 3 client pause 100000 write
began=$SECONDS
expect 0 'node3.sock was left out' --node-timeout 1s list
((SECONDS - began < 20)) || fail 'each batch waits for the paused node'
