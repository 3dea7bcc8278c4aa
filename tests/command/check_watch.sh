#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# redlock watch on a terminal.
set -euo pipefail

# shellcheck source=tests/command/tmux.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/tmux.sh"
# shellcheck source=tests/command/reports.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/reports.sh"

# Five nodes and thirty locks on 80 x 24.
start_servers node4 node5
five=$REDLOCK_NODES,unix://$directory/node4.sock,unix://$directory/node5.sock
for number in {01..30}; do plant "orders/$number" "web-7c9d5b6f4-x2k8p:47$number"; done
open_terminal small 80 24
screen() { tmux -u capture-pane -p -t small; }
counts() { [[ $(screen | grep -oE -e "$2" | wc -l) -eq $1 ]]; }
has_state() { [[ $(tmux display -p -t small '#{alternate_on} #{cursor_flag} #{wrap_flag}') == "$1" ]]; }
is_restored() { has_state '0 1 1'; }
shows_all() { counts 30 'orders/[0-9]+ +web[^ ]+:47[0-9]+ +[0-9.]+ s' && counts 5 'sock +up' && has_state '1 0 0'; }

type_in small "export LC_ALL=C REDLOCK_NODES=$five; $redlock watch --interval 20ms orders/{01..30}"
await 'not all locks are shown' shows_all
shows small 'no room for VOTES' || fail 'it does not say which column it leaves out'
everywhere del orders/30
await 'a release is not seen' shows small 'orders/30 +available'
[[ $(tmux display -p -t small '#{history_size}') -eq 0 ]] || fail 'watch fills the scrollback'
tmux send-keys -t small C-c
await 'Ctrl-C does not restore the terminal' is_restored
type_in small 'echo "status $?"'
await 'the shell does not see the signal' shows small 'status 130'

# It redraws at once after a resize and after fg, however long the interval is.
plant orders/30 web-7c9d5b6f4-x2k8p:4730
type_in small "$redlock watch --interval 1h free orders/{01..30}"
await 'there is no table' shows small '^free +available'
tmux resize-window -t small -x 40 -y 14
await 'it does not count what it leaves out' shows small '^locks not shown: 25 held, 1 available$'
counts 5 '^orders/' || fail "held locks do not come first: $(screen)"
tmux resize-window -t small -x 40 -y 4
await 'it does not count the nodes' shows small '^5 nodes not shown \(5 up\)'
tmux resize-window -t small -x 100 -y 50
await 'it does not use a large terminal' counts 30 'held +web-7c9d5b6f4-x2k8p:47[0-9]+ +3 of 5'
for _ in 1 2; do
    tmux send-keys -t small C-z
    await 'Ctrl-Z does not restore the terminal' is_restored
    type_in small fg
    await 'fg does not redraw' counts 30 '3 of 5'
done
tmux send-keys -t small C-z
await 'Ctrl-Z does not restore the terminal' is_restored
type_in small 'kill %%; clear'

# Wide characters are cut by cells, and the last frame of --count stays.
plant "$(printf '東京%.0s' {1..40})x" $'\e]0;title\a'
printf '%s\n' "$(printf '東京%.0s' {1..40})x" >"$directory/name"
type_in small "clear; $redlock watch --count 2 --interval 1ms \$(cat name) b; echo \"ended \$?\""
await 'watch does not end' shows small 'ended 0'
screen | python3 -c '
import sys, unicodedata
text = sys.stdin.buffer.read().decode()
lines = "".join("##" if unicodedata.east_asian_width(c) == "W" else c for c in text).splitlines()
columns = [line.index(" of 5") for line in lines if " of 5" in line]
sys.exit(len(columns) != 2 or columns[0] != columns[1] or r"\x1b]0;title\x07" not in text)' ||
    fail "the columns are wrong: $(screen)"

# A hung node costs one timeout, not one for each lock.
kill -STOP "${pids[4]}"
timeout 20 "$redlock" --nodes "$five" watch --count 1 orders/{01..99} >"$directory/out" || fail 'a hung node slows watch down'
said 'orders/30 held by'

open_terminal once
type_in once "$redlock watch --count 1"
await 'it does not say how to see locks' shows once 'give their names'

# The live table shows a node that hangs and is then killed. The terminal is new, so a table on it proves that watch
# has connected. A node that hangs before that is down, not silent.
open_terminal live
type_in live "$redlock watch --interval 100ms b"
await 'there is no table' shows live 'node1.sock +up +master'
kill -STOP "${pids[0]}"
await 'the hung node is not seen' shows live 'node1.sock +silent'
kill -CONT "${pids[0]}"
kill -KILL "${pids[2]}"
await 'the dead node is not seen' shows live 'node3.sock +down'
await 'the node is not back' shows live 'node1.sock +up +master'
type_in once "$redlock run b sleep 1000"
await 'the holder is not seen' shows live "^b +held +[^ ]+:[0-9]+ +2 of 3"
