#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# The library and every subcommand share a server with a replica, other clients and their data, and disturb none.
#   [REDIS_SERVER=PROGRAM] [PORT=NUMBER] check_guest.sh REDLOCK GUEST
set -euo pipefail

# shellcheck source=tests/command/parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/parts.sh"
# shellcheck source=tests/support/will_parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/../support/will_parts.sh"

guest=$2
socket=$directory/master.sock
export REDLOCK_NODES=unix://$socket
port=${PORT:-$(python3 -c 'import socket; print(socket.create_server(("127.0.0.1", 0)).getsockname()[1])')}

on_master() { query master "$@" >/dev/null; }
shows() { grep -qE -e "$1" <<<"$(query master "${@:2}")"; }

# data_of <server> <pattern>: prints each key, a digest of its value, and whether it lasts for ever or for long.
data_of() {
    query "$1" eval "
        local lines = {}
        for i, key in ipairs(redis.call('KEYS', ARGV[1])) do
          lines[i] = key .. ' ' .. redis.sha1hex(redis.call('DUMP', key)) .. ' ' .. math.min(redis.call('TTL', key), 900)
        end
        table.sort(lines)
        return lines" 0 "$2"
}

# Prints what must not change: the other clients, the number of syncs, the settings and the data.
state() {
    query master client list | grep -E ' flags=S | name=neighbour ' | grep -oE '^id=[0-9]+| (flags|p?sub)=[^ ]+' | xargs -n 4 | sort
    query master info stats | grep '^sync_'
    query master config get '*' | paste - - | sort
    data_of master 'app:*'
}
has_neighbours() { [[ $(state | grep -cE '^id=.* flags=[SPb]') -eq 4 ]]; }

# neighbour <log> <command>: connects a client that sends this command.
neighbour() {
    redis-cli -s "$socket" <<<"client setname neighbour"$'\n'"$2" >"$directory/$1" 2>&1 &
    pids+=("$!")
}

set_up() {
    server_options=(--bind 127.0.0.1 --port "$port" --appendonly yes --repl-diskless-sync no --slowlog-log-slower-than 0
        --slowlog-max-len 100000)
    start_servers master
    master=${pids[-1]}
    on_master mset app:text hello app:number 7
    on_master set app:session 0123456789abcdef0123456789abcdef01234567 ex 100000
    on_master hset app:hash field value
    on_master rpush app:list a b
    on_master sadd app:set 1 2
    on_master zadd app:ranks 1 a
    on_master xadd app:stream 1-1 field value
    server_options=(--replicaof 127.0.0.1 "$port" --dbfilename replica.rdb)
    start_new_servers replica
    neighbour subscriber.out 'subscribe news'
    neighbour listener.out 'psubscribe *'
    neighbour worker.out 'blpop app:jobs 0'
    await 'the replica does not connect' shows state=online info replication
    await 'the other clients do not connect' has_neighbours
    state >"$directory/before"
}

is_untouched() { state | diff "$directory/before" - || fail "$1 has disturbed the server"; }

# use <status> <subcommand> <argument>...
use() {
    expect "$1" '' "${@:2}"
    echo "$2" >>"$directory/used"
    is_untouched "redlock ${*:2}"
}

subcommands() {
    local name
    use 0 check
    use 0 check locks/job
    use 0 run --also locks/other --ttl 10m --hold 10m locks/job -- true
    use 0 run --shared locks/read -- "$redlock" run --shared locks/read -- true
    use 0 run --permits 2 locks/permit -- true
    use 1 run --wait 50ms locks/job -- true
    use 0 list
    use 0 list --all
    use 0 inspect locks/job
    use 0 inspect locks/free
    use 0 watch --count 1 locks/job app:text app:hash
    use 0 break --yes --node-timeout 200ms locks/job
    for name in app:text app:hash; do
        use 0 check "$name"
        use 1 run --nonblock "$name" -- true
        use 1 break --yes "$name"
    done
    use 0 wills "$wills"
    grep -q "^Freed 'locks/will'" "$directory/out" || fail 'no will was executed'

    expect 125 'expected a subcommand: '
    diff <(sed 's/.*subcommand: //; s/;.*//; s/, /\n/g' "$directory/out" | sort) <(sort -u "$directory/used") ||
        fail 'this test must run every subcommand'
}

# A client that reconnects kills its previous connection.
reconnection() {
    local id
    start waiter.out run locks/other -- true
    await 'it does not wait' shows 1 exists '{locks/other}:redlock-queue'
    id=$(query master client list | sed -n 's/^id=\([0-9]*\) .* name=redlock[^ ]* .* flags=U .*/\1/p')
    on_master client kill type normal id "$id"
    on_master del locks/other
    ends_with 0
    kills | grep -qx "CLIENT KILL ID $id" || fail 'it has not killed its previous connection'
    is_untouched 'a reconnection'
}

# Prints each CLIENT KILL that we have sent. This test writes its own in lower case.
kills() { query master slowlog get 100000 | tr '\n' ' ' | grep -oE 'CLIENT KILL [^ ]+ [^ ]+'; }

set_up
"$guest" "$socket" "$wills" app:{text,number,session,hash,list,set,ranks,stream} || fail 'the library has failed'
is_untouched 'the library'
subcommands
reconnection

# Redis 7 refuses the ID 0, but older servers take it for every client.
! kills | grep -vE '^CLIENT KILL ID [1-9][0-9]*$' || fail 'it kills clients other than by their ID'
! query master keys '*' | grep -vE '^(app:|\{?locks/|redlock-(since|lists)$|\{app:[a-z]+\}:redlock-queue$)' || fail 'it leaves other keys'

on_master publish news last
says subscriber.out '^last$'
says listener.out '^last$'
[[ $(xargs <"$directory/subscriber.out") == 'OK subscribe news 1 message news last' ]] || fail 'the subscriber has got a message'
! sed -n '/^pmessage$/{n;n;p}' "$directory/listener.out" | grep -vE '^(news|redlock:.*[0-9a-f]{40})$' || fail 'it uses other channels'
on_master rpush app:jobs work
says worker.out '^work$'

# The replica and the append-only file have all that the master has. Only the keys that expire soon are left out.
lasting_data_of() { data_of "$1" '*' | grep -E ' (-1|900)$'; }
is_as_on_master() { [[ $(lasting_data_of "$1") == "$data" ]]; }
data=$(lasting_data_of master)
await 'the replica has other data' is_as_on_master replica
kill -TERM "$master"
await 'the master does not stop' has_ended "$master"
server_options=(--appendonly yes)
start_new_servers master
await 'the append-only file has other data' is_as_on_master master
