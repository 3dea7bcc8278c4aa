#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Lets a test's server seem to have forgotten nothing since 1970, so that new clients with the default quarantine lock at once.
# A client that has seen another mark still pauses. It waits up to 20 s for a server that is starting.
#
#   old_mark.sh [--key KEY] OPTION...    the options are those of redis-cli, as in -s SOCKET -n 3
set -euo pipefail

key=redlock-since
if [[ ${1:-} == --key ]]; then
    key=$2
    shift 2
fi
cli=("$(command -v redis-cli || command -v valkey-cli)" "${1:?name the server}" "${@:2}")

give_up() {
    printf 'old_mark.sh: %s\n' "$1" >&2
    exit 1
}
field() { [[ $info =~ $'\n'$1:([-[:alnum:]]+) ]] && printf %s "${BASH_REMATCH[1]}"; }

until info=$("${cli[@]}" info 2>&1) && [[ $info == *$'\nloading:0'* ]]; do
    [[ $SECONDS -lt 20 && $info != *@(NOAUTH|NOPERM|WRONGPASS)* ]] || give_up "$info"
    sleep 0.01
done
promotion=-
[[ $info == *$'\nsecond_repl_offset:-1'* ]] || promotion=$(field master_replid)
reply=$("${cli[@]}" set "$key" "0 $(field run_id) $(field evicted_keys) $promotion")
[[ $reply == OK ]] || give_up "$reply"
