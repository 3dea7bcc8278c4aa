#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# redlock break.
set -euo pipefail

# shellcheck source=tests/command/tmux.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/tmux.sh"
# shellcheck source=tests/command/reports.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/reports.sh"

stays() { has_copies "${2:-3}" "$1" || fail "$1 was deleted"; }
is_gone() { has_copies 0 "$1" || fail "$1 is still there"; }

# A holder that renews loses its lock for good. The counter stays, and each node logs the break.
"$redlock" run --ttl 2s job sleep 1000 2>"$directory/holder.log" &
holder=$!
pids+=("$holder")
await 'the job has no lock' has_copies 3 job
counters=$(at_nodes get '{job}:redlock-fence')
expect 125 'no terminal.*--yes' break job
stays job
SUDO_USER=alice expect 0 "^Took 'job' from [^ ]+:$holder: deleted on [23] of 3 nodes" break --yes job
said 'only at its next renewal'
await 'the holder goes on' has_ended "$holder"
status=0
wait "$holder" || status=$?
[[ $status -eq 124 ]] || fail "the holder exits with $status"
is_gone job
[[ $(at_nodes get '{job}:redlock-fence') == "$counters" ]] || fail 'the fencing counter has changed'
grep -qE "[0-9:.]{12} # (<lua> )?redlock break: .+ \(sudo by alice\) at [^ ]+ took 'job' from [^ ]+:$holder$" "$directory"/node?.log ||
    fail 'the break is not logged'
expect 1 "found no key 'job'" break --yes job

# A key that a late renewal puts back is deleted again. Another holder's key stays, and so does an adopted one.
plant late app1:1
"$redlock" --node-timeout 2s break --yes late >/dev/null &
breaker=$!
await 'the key stays' has_copies 0 late
on 1 set late "app1:1:$random" ex 600
on 2 set late "app2:2:$random" ex 600
on 3 mset late "app1:1:$random" '{late}:redlock-fence' 7
wait "$breaker"
[[ $(at_nodes exists late | xargs) == '0 1 1' ]] || fail 'the second pass deletes the wrong keys'

# The first waiter is notified, and its lock survives the second pass.
plant queue app1:1
"$redlock" run queue sleep 1000 2>/dev/null &
waiter=$!
pids+=("$waiter")
await 'nobody waits' has_copies 3 '{queue}:redlock-queue'
everywhere config resetstat
expect 0 '^Took' break --yes queue
at_nodes info commandstats >"$directory/out"
said cmdstat_publish
await 'the waiter has no lock' is_held queue
expect 0 "held by [^ ]+:$waiter," inspect queue
kill "$waiter"

# Keys without a ttl, leftovers of a split vote, and a node that has other data under the name.
on 1 set split "app1:1:$random"
on 2 set split "app2:2:$random" ex 600
on 3 hset split field private
expect 0 'from app1:1 and app2:2: deleted on 2 of 3' break --yes split
[[ $(ask 3 hget split field) == private ]] || fail 'data was deleted'
plant mixed app1:1
on 3 set mixed private
expect 0 'from app1:1: deleted on 2 of 3' break --yes mixed
[[ $(ask 3 get mixed) == private ]] || fail 'a short string was deleted'

# Data stays. Only a short string can be another client's lock.
everywhere hset hash field private
everywhere setrange large 200 private
everywhere mset '{old}:fence' 7 '{a}b::fence' 7
for name in hash large '{job}:redlock-fence' '{old}:fence' '{a}b::fence'; do
    expect 1 'not a lock' break --yes --force "$name"
    stays "$name"
done
everywhere mset setting private revision "$random"
for name in setting revision; do
    expect 1 'may be data.*--force' break --yes $name
    never_said "private|$random"
    stays $name
done
on 1 set etag "$random" ex 600
expect 1 'may be data' break --yes etag
stays etag 1
expect 0 '^Took' break --yes --force setting
is_gone setting
everywhere set '{user}:lock' 1766663260123
expect 0 '^Took' break --yes --force '{user}:lock'

# Unreachable nodes, and missing rights.
plant orders/1 app1:1
expect 125 'nothing was deleted: only 1 of 3' --nodes "$no_quorum" break --yes orders/1
everywhere acl setuser locks "${minimal_rights[@]}" -del
as_user expect 125 'lacks the right \+del$' break --yes orders/1
stays orders/1
everywhere acl setuser locks +del
kill -STOP "${pids[2]}"
as_user expect 0 'node3.sock may still have the key' break --yes orders/1
said 'deleted on 2 of 3'
kill -CONT "${pids[2]}"

# answer <name> <text> <status> [command]...: runs the command while break waits for the answer.
open_terminal one
answer() {
    plant "$1" app1:1
    type_in one "clear; $redlock break $1; echo \"status \$?\""
    await 'it does not ask' shows one "^Take '$1' from app1:1\? \[y/N\]"
    "${@:4}"
    type_in one "$2"
    await "$1: the exit status is not $3" shows one "^status $3$"
}
answer declined '' 1
stays declined
answer agreed Yes 0 everywhere client kill type normal
is_gone agreed
answer passed y 1 plant passed app2:2
shows one 'changed hands, and is now held by app2:2' || fail 'the new holder is not named'
stays passed
answer adopted y 1 everywhere set '{adopted}:redlock-fence' 7
stays adopted
