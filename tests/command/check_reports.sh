#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# redlock check, inspect and watch.
set -euo pipefail

# shellcheck source=tests/command/parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/parts.sh"
# shellcheck source=tests/command/reports.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/reports.sh"

# --- check ----------------------------------------------------------------------------------------------

# verdict <status> <first line> <argument>...: the text and the JSON agree.
verdict() {
    local status=$1 line=$2
    shift 2
    expect_json "$status" "re.fullmatch('$line', j['status'] + ': ' + j['summary'])
        and {'fit', 'worst', 'nodes', 'findings', 'has_quorum', 'voters', 'quorum'} < set(j)" check --json "$@"
    expect_output "$status" check "$@"
    [[ $(head -n 1 "$directory/out") =~ ^$line$ ]] || fail "the first line is not '$line': $(cat "$directory/out")"
}

verdict 0 'OK: 3 of 3 nodes can vote'
verdict 1 'WARNING: 3 of 3 nodes can vote; found not_durable: all 3 nodes: appendonly is no.*' --quarantine 0
said '^warning not_durable: all 3 nodes: appendonly is no'
[[ $(grep -c -e '^warning' -e '^  set:' "$directory/out") -eq 2 ]] || fail "it repeats itself: $(cat "$directory/out")"
expect 1 '"fit":false' --quarantine 0 check --json orders/42
for node in 1 2 3; do configure "$node" appendonly yes appendfsync always; done
await 'check does not pass' "$redlock" --quarantine 0 check >/dev/null
verdict 0 'OK: 3 of 3 nodes can vote'
said 'no problems'
begin_quarantine
verdict 2 'CRITICAL: 0 of 3 nodes can vote, but a lock needs 2; quarantined: .+'
said ' s more'
expect 1 '^free: undecided: no node can vote' inspect free
write_old_marks node1 node2 node3
verdict 1 'WARNING: 3 of 5 nodes can vote; unreachable: .*none.sock and .*no.sock: No such file.*' --nodes "$REDLOCK_NODES,$two_dead"
said 'error unreachable'
never_said 'not fit'
as_user verdict 2 'CRITICAL: 0 of 3 nodes can vote, but a lock needs 2; login_refused: all 3 nodes: .*WRONGPASS.*'
expect_json 1 "(j['has_quorum'], j['voters'], j['quorum']) == (True, 3, 3)" --nodes "$REDLOCK_NODES,$two_dead" check --json
expect_json 2 "(j['has_quorum'], j['voters'], j['quorum']) == (False, 1, 2)" --nodes "$no_quorum" check --json
configure 1 maxmemory 100mb maxmemory-policy allkeys-lru
verdict 2 'CRITICAL: 3 of 3 nodes can vote; found evicts: .*node1.sock: .*allkeys-lru.*' --quarantine 0
configure 1 maxmemory 0 min-replicas-to-write 1
verdict 1 'WARNING: 2 of 3 nodes can vote; writes_refused: .*node1.sock: .+'
everywhere acl setuser locks on '>secret' '~orders/*' '~{orders/*' '~redlock-since' '&*' +@all
as_user verdict 1 'WARNING: 2 of 3 nodes can vote; writes_refused: .+; give a NAME to test writes'
configure 1 min-replicas-to-write 0 maxmemory-policy noeviction maxmemory 1
as_user verdict 1 'WARNING: 2 of 3 nodes can vote; writes_refused: .+; found memory_nearly_full: .+; give a NAME to test writes'
on 1 config set maxmemory 0
as_user verdict 0 'OK: 3 of 3 nodes can vote; give a NAME to test writes'
on 1 acl setuser locks -client '+client|id' '+client|setname'
as_user expect_output 1 check
never_said '\|'
sed -n 's/^  set: \(ACL SETUSER\) <user>/\1 locks/p' "$directory/out" | on 1 # the remedy works as it is printed
as_user expect_output 0 check
verdict 3 'UNKNOWN: .*no nodes.*' --nodes-file /dev/null
verdict 3 'UNKNOWN: --node-timeout.*' --node-timeout soon
verdict 3 'UNKNOWN: --nodes.*' --nodes
verdict 3 'UNKNOWN: the option --password was not expected; see --help' --password=hunter2
expect_output 3 check '--a|b'
said '^UNKNOWN: [^|]+$'
expect 3 'has 70000 bytes' check "$(printf 'x%.0s' {1..70000})"
expect 3 '--ca is|built without OpenSSL' --nodes rediss://127.0.0.1:1 --ca "$directory/none.pem" check

# --- inspect and watch ----------------------------------------------------------------------------------

for words in 'check' 'inspect --json a' 'watch a'; do
    # shellcheck disable=SC2086  # several words
    if "$redlock" $words >/dev/full 2>"$directory/out"; then fail "$words succeeds without its output"; fi
    said 'could not be written'
done

# A socket must not take the number of a closed descriptor.
everywhere config resetstat
"$redlock" -v watch --count 3 --interval 50ms a <&- >&- 2>&- || fail 'closed descriptors break watch'
[[ $(at_nodes info errorstats) != *errorstat_ERR* ]] || fail 'messages went to a node'

start roles.out watch --interval 50ms
says roles.out 'node1.sock up'
on 1 replicaof 127.0.0.1 0
says roles.out 'node1.sock down: it is a replica'
on 1 replicaof no one
write_old_marks node1
kill "$wrapper"
everywhere acl setuser locks -info
everywhere config resetstat
as_user expect 0 '' watch --count 20 --interval 1ms
[[ $(ask 1 info errorstats) != *NOPERM:count=[0-9][0-9]* ]] || fail 'watch repeats a refused INFO'

expect 0 '^a: available' inspect a
"$redlock" run a sh -c "echo >'$directory/running'; exec sleep 1000" &
pids+=("$!")
holder=$(hostname | tr -c '!-~\n' '?'):$!
await 'the job does not run' test -e "$directory/running"
expect 0 "^a: held by $holder, for [0-9.]+ s more" inspect a
expect 0 "held +$holder" inspect a
expect 0 "a held by $holder" watch --count 1 a
grep -q 'node1.sock up$' "$directory/out" || fail 'watch does not say that a node is up'

expect_json 0 "j['state'] == 'available' and j['holder'] is None" inspect --json free
expect_json 1 "j['owner'] == '$holder' and 0 < j['remaining_ms'] <= 30000 and j['votes'] >= 2
    and j['since_us'] in [node['fencing_counter'] for node in j['nodes']]" inspect --json a
expect_json 2 "j['state'] == 'undecided' and j['nodes'][1]['answer'] == 'unreachable'" --nodes "$no_quorum" inspect --json a
expect 1 '^a: undecided: only 1 of 3 nodes can vote' --nodes "$no_quorum" inspect a
expect_json 125 "'NAME' in j['error']" inspect --json

# "Since" comes from the fencing counter, but only if that belongs to the holder.
plant old app1:4711
everywhere set '{old}:redlock-fence' "$((EPOCHSECONDS - 3 * 3600 - 300))000000"
expect 0 '^old: held by app1:4711, for [0-9.]+ s more, since [0-9: -]+ \(3h05m ago\)$' inspect old
everywhere set old another-clients-token ex 600
expect 0 '^old: held by [0-9a-f]{8}, for [0-9.]+ s more$' inspect old
plant old app1:4711
for counter in 7 9007199254740990; do
    everywhere set '{old}:redlock-fence' $counter
    expect 0 ' s more$' inspect old
done
everywhere persist old
expect 0 '^old: held by app1:4711, but the key has no ttl' inspect old
expect_json 1 "j['remaining_ms'] is None" inspect --json old

# The names of two pods may differ only in their last character.
pod=$(printf 'p%.0s' {1..62})1
if unshare --uts hostname "$pod" 2>/dev/null; then
    # shellcheck disable=SC2016  # for the inner shell to expand
    unshare --uts sh -c 'hostname "$1" && "$2" run pod "$2" inspect pod' sh "$pod" "$redlock" >"$directory/out"
    grep -q "held by $pod:" "$directory/out" || fail "the host name is cut: $(cat "$directory/out")"
else
    echo 'skipped: a long host name, which needs namespaces'
fi

# Names, owners and a server's errors stay text. expect_output checks that.
odd=$'a\e[31m\e]0;title\a\xc2\x9b\xe2\x80\xae\xf3\xa0\x80\x81\xff"\\'
plant "$odd" "$odd"
python3 -c '
import os, socket, sys
server = socket.socket(socket.AF_UNIX)
server.bind(sys.argv[1] + ".new")
server.listen()
os.rename(sys.argv[1] + ".new", sys.argv[1])
clients = []
while True:
    clients.append(server.accept()[0])
    clients[-1].recv(65536)
    clients[-1].send(b"-DENIED " + os.fsencode(sys.argv[2]) + b"\r\n")' "$directory/odd.sock" "$odd" &
pids+=("$!")
await 'the mock does not listen' test -S "$directory/odd.sock"
(
    REDLOCK_NODES+=,unix://$directory/odd.sock
    expect_json 1 "j['name'].startswith('a\x1b[31m\x1b]0;title\a\x9b\u202e\U000e0001' + r'\xff')" inspect --json "$odd"
    expect_json 1 "'DENIED' in str(j)" check --json
    expect_json 0 "'DENIED' in j['nodes'][3]['error']" list --json
    expect_json 3 "'title' in j['summary']" check --json "--$odd"
    escapes() {
        expect_output "$@"
        said 'DENIED a\\x1b\[31m'
    }
    escapes 1 check "$odd"
    escapes 0 inspect "$odd"
    escapes 0 watch --count 1 "$odd"
    escapes 0 list
    escapes 0 break --yes "$odd"
    is_plain_text "$directory/node1.log"
)

# Columns count cells, not bytes, in any locale.
combined=$'Ju\xcc\x88rgen'
on 1 set wide "Jürgen:$random"
on 2 set wide "東京:$random"
on 3 set wide "$combined:$random"
for locale in C C.UTF-8; do
    LC_ALL=$locale expect 1 'HOLDER  LEFT' inspect wide
    for cell in 'Jürgen' '東京  ' "$combined"; do said "held    $cell  no end"; done
done

# Without a terminal: a line for each change, and no more.
"$redlock" watch --interval 50ms a >"$directory/watch.out" 2>&1 &
pids+=("$!")
await 'watch says nothing' grep -q 'node2.sock up' "$directory/watch.out"
kill -STOP "${pids[1]}"
await 'a hung node is not seen' grep -q 'node2.sock silent' "$directory/watch.out"
kill -CONT "${pids[1]}"
kill -KILL "${pids[2]}"
await 'a dead node is not seen' grep -q 'node3.sock down' "$directory/watch.out"
[[ $(wc -l <"$directory/watch.out") -le 12 ]] || fail "watch repeats itself: $(cat "$directory/watch.out")"
