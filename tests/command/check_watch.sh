#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# redlock watch on a terminal.
set -euo pipefail

# shellcheck source=tests/command/tmux.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/tmux.sh"
open_terminal one
open_terminal two

# The live table: a node is hung, and killed, while somebody looks.
type_in one "clear; $redlock watch --interval 100ms a"
await 'there is no table' shows one 'node1.sock +up +master'
kill -STOP "${pids[0]}"
await 'the hung node is not seen' shows one 'node1.sock +silent'
kill -CONT "${pids[0]}"
kill -KILL "${pids[2]}"
await 'the dead node is not seen' shows one 'node3.sock +down'
await 'the node is not back' shows one 'node1.sock +up +master'
type_in two "$redlock run b sleep 1000"
tmux send-keys -t one C-c
type_in one "clear; $redlock watch --interval 100ms b"
await 'the holder is not seen' shows one "^b +held +[^ ]+:[0-9]+ +2 of 3"
