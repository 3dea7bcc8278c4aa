#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# redlock run --shared and --permits, and what the subcommands for operators make of readers.
# shellcheck disable=SC2016  # the jobs expand their own variables
set -euo pipefail

# shellcheck source=tests/command/parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/parts.sh"
# shellcheck source=tests/command/reports.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/reports.sh"

# job <log> <argument of run>...: starts a job that reports its variables, and runs until `finish <log>`.
job() {
    rm -f -- "$directory/$1.end"
    start "$1.out" -v run "${@:2}" sh -c \
        'echo "began $REDLOCK_NAME ${REDLOCK_PERMIT-}"; until test -e "$0"; do sleep 0.05; done' "$directory/$1.end"
}
running_job() { job "$@" && says "$1.out" '^began'; }
finish() { touch "$directory/$1.end" && says "$1.out" unlocked; }
has_members() { [[ $(at_nodes zcard "$2" | sort -u) == "$1" ]]; }
has_readers() { [[ $("$redlock" inspect "$2" | grep -cE "held +$1 reader") -eq 3 ]]; }
lasts() { (($(at_nodes pttl "$1" | sort -n | sed -n 2p) > $2)); }

# plant_readers <name> <token>...: writes a reading as clients without fencing do. It makes one call per node, so that
# it fits between the two passes of a break.
plant_readers() {
    everywhere eval "
        redis.call('DEL', KEYS[2])
        redis.call('SET', KEYS[1], 'redlock:readers 0', 'EX', 600)
        for i = 2, #ARGV do redis.call('ZADD', KEYS[2], ARGV[1], ARGV[i]) end
        redis.call('EXPIRE', KEYS[2], 600)" 2 "$1" "{$1}:redlock-readers" $(($(date +%s%3N) + 600000)) "${@:2}"
}

readers_share_and_writers_wait() {
    running_job one -s doc
    running_job two --shared doc
    expect 0 '^doc [1-9][0-9]+$' run -n -s doc -c 'echo "$REDLOCK_NAME $REDLOCK_FENCING_TOKEN"'
    expect 1 "another client holds 'doc': held by 2 readers" -v run -n doc true
    expect 1 '' run -n -s -x doc true
    expect 0 '' run -n -x -s doc true
    expect 0 '' run -n -s other --also doc true

    job writer doc
    await 'the writer does not wait' has_members 1 '{doc}:redlock-queue'
    expect 1 'held by 2 readers.*a waiting writer goes first' -v run -n -s doc true
    finish one
    finish two
    says writer.out '^began'
    expect 1 "another client holds 'doc': held by [^ ]+:$wrapper," -v run -n -s doc true
    finish writer
}

permits_limit_the_jobs() {
    local i
    for i in 0 1 2; do job "gpu$i" -n --permits 3 gpu; done
    for i in 0 1 2; do says "gpu$i.out" '^began'; done
    [[ $(grep -h ^began "$directory"/gpu?.out | sort | xargs) == 'began gpu/0 0 began gpu/1 1 began gpu/2 2' ]] ||
        fail "the permits are not distinct: $(cat "$directory"/gpu?.out)"
    expect 9 "another client holds 'gpu/2'" -v run -n -E 9 --permits 3 gpu true
    expect 0 "Held: gpu/0, gpu/1, gpu/2\\. See redlock inspect gpu/0" inspect gpu
    expect 1 'Held: gpu/0, gpu/1, gpu/2' break --yes gpu
    plant big/1023 app1:1
    on 1 set big/7 "app1:1:$random"
    everywhere hset big/8 field data
    expect_json 0 "j['held_permits'] == ['big/1023']" inspect --json big
    expect_output 0 inspect other
    never_said permits
    job next --permits 3 gpu
    says next.out "waiting for 'gpu/0'"
    finish gpu1
    says next.out "^$(grep ^began "$directory/gpu1.out")$"
    for i in gpu0 gpu2 next; do finish "$i"; done

    expect 0 '^[1-9][0-9]+$' run --permits 1 solo -c 'echo "$REDLOCK_FENCING_TOKEN"'
    expect 0 '^none$' run --permits 2 outer "$redlock" run inner -c 'echo "${REDLOCK_PERMIT-none}"'
    expect 1 'they deadlock' run --permits 1 solo "$redlock" run -n --permits 1 solo true
}

# Node 3 is up, but slower than the node timeout. Each look at a permit waits for it: 50 s for all of them.
permits_give_up_soon_beside_a_slow_node() {
    local node began=$SECONDS
    for node in 1 3; do on "$node" eval "for i = 0, 999 do redis.call('SET', 'many/' .. i, 'theirs', 'EX', 600) end" 0; done
    # On the servers that have os.clock, TIME stands still during a script.
    launch busy.out redis-cli -s "$directory/node3.sock" -r 400 eval "
        local function now() local time = redis.call('TIME') return time[1] + time[2] / 1e6 end
        now = rawget(_G, 'os') and os.clock or now
        local done = now() + 0.3
        while now() < done do end" 0
    "$redlock" --connect-timeout 5s --node-timeout 50ms run -n --ttl 1s --permits 1000 many true 2>"$directory/many.out" &&
        fail 'it ran without a permit'
    kill "$wrapper"
    ((SECONDS - began < 30)) || fail "it gave up only after $((SECONDS - began)) s"
}

permits_refuse_what_cannot_work() {
    local count
    for count in 0 1025 -1 many; do expect 125 '^redlock: .*--permits' run --permits "$count" gpu true; done
    expect 125 'cannot be combined with --shared' run -s --permits 2 gpu true
    expect 125 'cannot be combined with --also' run --permits 2 gpu --also disk true
}

hold_applies_to_readers_and_permits() {
    local ttl
    for ttl in 5s 20m; do
        expect 0 '' run -s --ttl $ttl --hold 10m "read/$ttl" true
        expect 0 '' run --permits 1 --ttl $ttl --hold 10m "pool/$ttl" true
        for name in "read/$ttl" "pool/$ttl/0"; do
            lasts "$name" 580000 || fail "$name ends early"
            ! lasts "$name" 607000 || fail "$name ends late"
        done
        expect 0 '' run -n -s "read/$ttl" true
        expect 1 '' run -n "read/$ttl" true
        expect 1 '' run -n --permits 1 "pool/$ttl" true
    done
}

reports_count_readers_and_hide_tokens() {
    local name count long_owner
    printf -v long_owner '%064d:1' 0
    everywhere set sole "redlock:readers 1797901903790790 $long_owner:$random" ex 600
    plant_readers pair "app1:1:$random" "app2:2:$random"
    plant written app1:1
    for name in sole:1 pair:2; do
        count=${name#*:} name=${name%:*}
        expect 0 "^$name: held by $count readers?, for" inspect "$name"
        never_said "${random:0:8}"
        has_readers "$count" "$name" || fail 'the nodes do not count readers'
        expect_json 1 "j['holder'] == 'readers' and [x['readers'] for x in [j] + j['nodes']] == [$count] * 4" inspect --json "$name"
        never_said "${random:0:8}"
        expect 0 "$name held by $count reader" watch --count 1 "$name"
        expect 0 "^$name +held +$count readers? +3 of 3" list
        never_said "${random:0:8}|redlock-readers"
    done
    expect_json 0 "[(x['name'], x['readers']) for x in j['locks']] == [('pair', 2), ('sole', 1), ('written', 0)]" list --all --json
    expect 1 'not a lock' break --yes --force '{pair}:redlock-readers'
    expect 0 "^Took 'sole' from 1 reader: deleted on 3 of 3" break --yes sole
    never_said "${random:0:8}"
}

reports_name_readers() {
    local words names='app1:1, app2:2'
    plant_readers doc "app2:2:$random" "app1:1:$random" "app1:1:${random/0/f}" "$random" private "private:${random}0" "a private:$random"
    everywhere zadd '{doc}:redlock-readers' 1 "expired:$random"
    on 1 zadd '{doc}:redlock-readers' inf "leftover:$random"
    for words in 'inspect doc' list 'watch --count 1 doc' '-v run -n -E 0 doc true'; do
        # shellcheck disable=SC2086  # several words
        expect 0 "7 readers.* $names\$" $words
        never_said "${random:8:8}|private|expired"
    done
    expect_json 1 "j['reader_owners'] == ['app1:1', 'app2:2'] and j['nodes'][0]['reader_owners'][2] == 'leftover'" inspect --json doc
    # The node that does not answer may complete its quorum.
    expect 0 "^doc: .*$names, leftover" --nodes "$(uris_of node1 node2 none)" inspect doc

    everywhere set odd "redlock:readers 0 "$'"\e[2J\xc2\x9b\xe2\x80\xae\xff'":$random" ex 600
    expect_output 0 inspect odd
    said 'read by ".x1b.2J.xc2.x9b.xe2.x80.xae.xff$'
    plant_readers many app{30..10}":$random"
    expect 0 '21 readers.*read by app10, .*app19, …$' inspect many
    expect_json 0 "[len(x['reader_owners']) for x in j['locks']] == [2, 10, 1]" list --json
    expect 1 'they deadlock' run -s nested "$redlock" run -n nested true
}

break_ends_a_reading() {
    local first
    running_job one -s --ttl 3s doc
    first=$wrapper
    running_job two -s --ttl 3s doc
    await 'the nodes lack a reader' has_readers 2 doc
    expect 0 "^Took 'doc' from 2 readers" break --yes doc
    [[ $(at_nodes exists doc '{doc}:redlock-readers' | xargs) == '0 0 0' ]] || fail 'a key is left'
    ends_with 124
    wrapper=$first ends_with 124
}

break_calls_the_waiting_writer() {
    plant_readers doc "app1:1:$random" "app2:2:$random"
    job writer doc
    await 'the writer does not wait' has_members 1 '{doc}:redlock-queue'
    job reader -s doc
    await 'the reader does not wait' has_members 2 '{doc}:redlock-queue'
    expect 0 "^Took 'doc' from 2 readers" break --yes doc
    says writer.out '^began'
    finish writer
    says reader.out '^began'
    finish reader
}

break_spares_other_readers_and_data() {
    # Without fencing, only the tokens tell the next reading from the one that was shown.
    plant_readers doc "app1:1:$random" "app2:2:$random"
    start break.out --node-timeout 2s break --yes doc
    await 'the key stays' has_copies 0 doc
    plant_readers doc "app3:3:$random" "app4:4:$random"
    on 1 zadd '{doc}:redlock-readers' $(($(date +%s%3N) + 600000)) "app1:1:$random"
    ends_with 0
    [[ $(at_nodes exists doc '{doc}:redlock-readers' | xargs) == '0 2 2' ]] || fail 'the second pass deletes the wrong keys'

    everywhere set odd 'redlock:readers 0'
    everywhere hset '{odd}:redlock-readers' field private
    expect 0 '^Took.* 3 of 3' break --yes odd
    has_copies 3 '{odd}:redlock-readers' || fail 'data was deleted'

    plant_readers orders/1 "app1:1:$random" "app2:2:$random"
    everywhere acl setuser locks "${minimal_rights[@]}"
    as_user expect 125 'lacks the right \+zrange$' break --yes orders/1
    has_copies 3 orders/1 || fail 'the reading was deleted unseen'
}

before_case() { empty_nodes; }
run_cases readers_share_and_writers_wait permits_limit_the_jobs permits_refuse_what_cannot_work \
    permits_give_up_soon_beside_a_slow_node \
    hold_applies_to_readers_and_permits reports_count_readers_and_hide_tokens reports_name_readers break_ends_a_reading \
    break_calls_the_waiting_writer break_spares_other_readers_and_data
