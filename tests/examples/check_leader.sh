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
last_news() { grep 'the client talks to' "$directory/follow.log" | tail -n 1; }
talks_to() { [[ $(last_news) == *"the client talks to $1" ]]; }
finds() { [[ $(last_news) == "$1: the client talks to $2" ]]; }
on_all() { for node in a b c; do query "$node" "$@" >/dev/null; done; }
# A follower of a hand-written election, with the rule that the manual gives it.
page=$(dirname -- "${BASH_SOURCE[0]}")/../../docs/start/other-libraries.md
# shellcheck disable=SC2016 # the backticks are Markdown
suffix=$(sed -n 's/.*the regular expression `\([^`]*\)`.*/\1/p' "$page")
old_follower_reads() { [[ $(query a GET example/leader | sed -E "s/$suffix//") == "$1" ]]; }
token_of() { sed -n 's/.* leads, fencing token //p' "$directory/$1.log" | tail -n 1; }
has_standby() { [[ $(query a EXISTS '{example/leader}:redlock-queue') == 1 ]]; }
has_no_standby() { ! has_standby; }

start_servers a b c
nodes=$(uris_of a b c)
[[ -n $suffix ]] || fail 'the manual has no rule for old followers'

# A hand-written election leads, and stores its address as the value.
on_all SET example/leader old:80 NX PX 600000
start --follow
await 'the client takes an old leader for none' finds 'the leader names no address' nobody
old_follower_reads old:80 || fail 'the rule spoils the address of an old leader'
start app1:80
await 'app1 does not stand by' has_standby
[[ -z $(token_of app1:80) ]] || fail 'app1 leads beside the old leader'
on_all DEL example/leader
await 'the client does not find the leader' finds 'the leader has an address' app1:80
await 'an old follower does not find the leader' old_follower_reads app1:80
await 'app1 stays in the queue' has_no_standby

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
await 'the client keeps an address although nobody leads' finds 'nobody leads' nobody

start app3:80
await 'the client does not find app3' talks_to app3:80
kill -STOP "${pids[0]}" "${pids[1]}" # the servers a and b
await 'the client drops its address without a quorum' finds 'Redis cannot tell' app3:80
