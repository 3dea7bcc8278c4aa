#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Checks that the standbys of examples/leader take over, and that its client follows them:  check_leader.sh PROGRAM
set -euo pipefail

# shellcheck source=tests/support/script_parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/../support/script_parts.sh"

program=$1
declare -A pid_of
start() {
    "$program" "$nodes" "$1" >"$directory/${1#--}.log" 2>&1 &
    pid_of[$1]=$!
    pids+=("$!")
}
talks_to() { [[ $(grep "^the client" "$directory/follow.log" | tail -n 1) == "the client talks to $1" ]]; }
token_of() { sed -n 's/.* leads, fencing token //p' "$directory/$1.log" | tail -n 1; }
has_standby() { [[ $(query a EXISTS '{example/leader}:redlock-queue') == 1 ]]; }

start_servers a b c
nodes=$(uris_of a b c)
start --follow
start app1:80
await 'the client does not find the leader' talks_to app1:80

start app2:80
await 'app2 does not stand by' has_standby
[[ -z $(token_of app2:80) ]] || fail 'a standby leads'
kill -KILL "${pid_of[app1:80]}"
await 'the client does not follow a crash' talks_to app2:80
await 'app2 does not lead' grep -q leads "$directory/app2:80.log"
(($(token_of app2:80) > $(token_of app1:80))) || fail 'the fencing token has not grown'

kill -TERM "${pid_of[app2:80]}"
wait "${pid_of[app2:80]}" || fail 'the leader did not end well'
grep -q 'steps down' "$directory/app2:80.log" || fail 'the leader did not step down'
await 'the client keeps an address although nobody leads' talks_to nobody
