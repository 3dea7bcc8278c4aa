#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# redlock on a terminal, with two shells in tmux: Ctrl-C, Ctrl-Z, a job that reads, and the live table.
set -euo pipefail

# shellcheck source=tests/command/tmux.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/tmux.sh"
open_terminal one
open_terminal two

# The job has the terminal: it reads what is typed.
type_in one "$redlock run a -- bash -c 'read -p \"name? \" x; echo \"hello \$x\"'"
await 'the job does not ask' shows one '^name\?'
type_in one reader
await 'the job cannot read' shows one '^hello reader'

# One holds the lock, the other waits for it; Ctrl-C ends the job of the one.
type_in one "$redlock run a sleep 1000; echo ended with \$?"
await 'the lock is not held' is_held a
type_in two "$redlock -vv run a echo it is mine"
await 'the other does not wait' shows two "waits for 'a'"
tmux send-keys -t one C-c
await 'Ctrl-C does not end the job' shows one 'ended with 130'
await 'the other does not get the lock' shows two '^it is mine'

# Ctrl-Z gives the prompt back, and fg goes on.
type_in one "clear; $redlock run a sleep 1000"
await 'the lock is not held' is_held a
tmux send-keys -t one C-z
await 'Ctrl-Z does not stop it' shows one 'Stopped'
type_in one fg
await 'fg does nothing' shows one '^.*redlock run a sleep 1000$'
tmux send-keys -t one C-c
type_in one 'echo back again'
await 'the shell has no terminal' shows one '^back again'
