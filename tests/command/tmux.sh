# shellcheck shell=bash
# SPDX-License-Identifier: Apache-2.0
# Adds terminals to parts.sh.

command -v tmux >/dev/null || exit 77

# shellcheck source=tests/command/parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/parts.sh"

tmux() { command tmux -S "$directory/tmux" -f /dev/null "$@"; }
type_in() { tmux send-keys -t "$1" "$2" Enter; }
shows() { tmux capture-pane -p -t "$1" | grep -qE -e "$2"; }
end_tmux() {
    tmux kill-server 2>/dev/null || true
    clean_up
}
trap end_tmux EXIT

# open_terminal <name> [columns] [rows]: starts an interactive bash with the prompt "<name>> ".
open_terminal() {
    tmux new-session -d -s "$1" -x "${2:-120}" -y "${3:-40}" -c "$directory" \
        "HISTFILE= PS1='$1> ' exec bash --norc --noprofile -i"
    await 'there is no prompt' shows "$1" "^$1>"
}
