#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Checks that `redlock check` and examples/service agree on whether they can lock, and name the same cause:
#
#   check_environments.sh SERVICE REDLOCK
set -euo pipefail

# shellcheck source=tests/support/script_parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/../support/script_parts.sh"

service=$(realpath -- "$1")
redlock=$(realpath -- "$2")
cd "$directory"
secret=hunter2
start_servers store
server_options=(--requirepass "$secret" --user alice on ">$secret" '~*' '&*' +@all)
export REDISCLI_AUTH=$secret
start_servers a b c
write_old_marks --key other-since a b
nodes=$(uris_of a b c)

# agree <can or cannot> <pattern> <variable=value>...: both must print the pattern, and neither the password.
agree() {
    local wanted=$1 pattern=$2 verdict=can status=0
    shift 2
    env -i "$@" "$redlock" check --json >check.log 2>&1 || true
    grep -q '"has_quorum":true' check.log || verdict=cannot
    [[ $verdict == "$wanted" ]] || fail "$*: check says that it $verdict lock"
    grep -qE -- "$pattern" check.log || fail "$*: check does not say '$pattern'"

    : >service.log
    env -i "$@" "ORDERS_STORE=$(uris_of store)" "$service" >service.log 2>&1 &
    pids+=("$!")
    [[ $wanted == cannot ]] || pattern='settled batch'
    await "$*: the service does not say '$pattern'" grep -qE -- "$pattern" service.log
    kill -TERM "$!" 2>/dev/null || true
    wait "$!" || status=$?
    [[ $status -ne 1 && $status -lt 128 ]] || fail "$*: the service exits with $status"
    if [[ $wanted == cannot ]] && grep -q 'holds the lock' service.log; then fail "$*: the service locks"; fi
    if grep -q "$secret" check.log service.log; then fail "$*: the password is shown"; fi
}

printf '\xef\xbb\xbf# the nodes\r\n%s\r\n' "${nodes//,/$'\r\n'}" >nodes.txt
printf 'REDLOCK_NODES="%s"\nREDLOCK_USER=alice\nREDLOCK_PASSWORD=%s\n' "$nodes" "$secret" >redlock.env
printf '%s\r\n' "$secret" | iconv -t UTF-16 >password.txt
good=("REDLOCK_NODES=$nodes" "REDLOCK_PASSWORD=$secret")

agree can '' "${good[@]}"
agree can '' "REDLOCK_NODES=${nodes//:\/\//://:$secret@}"
agree can '' "REDLOCK_NODES=${nodes//,/$'\n'}" "REDLOCK_PASSWORD=$secret"$'\n' REDLOCK_USER=alice
agree can '' REDLOCK_NODES= REDLOCK_NODES_FILE=nodes.txt REDLOCK_PASSWORD_FILE=password.txt REDLOCK_QUARANTINE=
agree can '' REDLOCK_NODES_FILE=redlock.env REDLOCK_PASSWORD_FILE=redlock.env 'REDLOCK_FENCE_TTL="1h"'
agree can '' "${good[@]}" "REDLOCK_NODES=$(uris_of a b down)" REDLOCK_META_PREFIX=other-

agree cannot 'NOAUTH' "REDLOCK_NODES=$nodes"
agree cannot 'WRONGPASS' "${good[@]}" REDLOCK_USER=bob
agree cannot 'REDLOCK_PASSWORD_FILE is ignored' "${good[@]}" REDLOCK_PASSWORD=wrong REDLOCK_PASSWORD_FILE=password.txt
agree cannot 'REDLOCK_PASSWORD_FILE: no such file' "REDLOCK_NODES=$nodes" "REDLOCK_PASSWORD_FILE=$secret"
agree cannot 'REDLOCK_NODES, line 1: .*empty entry' "${good[@]}" "REDLOCK_NODES=${nodes/,/,,}"
agree cannot 'gone.sock' "${good[@]}" "REDLOCK_NODES=$(uris_of a down gone)" REDLOCK_META_PREFIX=third-
# A first lock gives the nodes a new mark.
env -i "${good[@]}" REDLOCK_META_PREFIX=new- "$redlock" --quarantine 1h run -n warm-up true 2>/dev/null && fail 'new nodes grant a lock'
agree cannot 'may have forgotten locks' "${good[@]}" REDLOCK_META_PREFIX=new-
agree cannot 'REDLOCK_FENCE_TTL is not a time' "${good[@]}" REDLOCK_FENCE_TTL=10,5m
agree cannot 'REDLOCK_CA is for nodes with rediss://' "${good[@]}" REDLOCK_CA=ca.pem
[[ ! -e /etc/redlock ]] || exit 0
agree cannot 'no nodes: .*REDLOCK_NODES' "REDLOCK_PASSWORD=$secret"

# A setgid program ignores even good variables. It needs a group other than ours, and a mount that allows setgid.
group=$(id -G | tr ' ' '\n' | grep -vxm 1 "$(id -g)") || group=$(($(id -g) + 1))
cp -- "$service" "$redlock" "$(command -v id)" .
if chgrp "$group" service redlock id 2>/dev/null && chmod g+s service redlock id && [[ $(./id -g) == "$group" ]]; then
    service=./service redlock=./redlock agree cannot 'REDLOCK_NODES is ignored, .*setgid' "${good[@]}"
else
    echo 'skipped: this user cannot make a setgid program'
fi
