#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# The command reads the variables of Settings::from_environment(), and its flags win.
set -euo pipefail

# shellcheck source=tests/command/parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/parts.sh"

has_key() { [[ $(query node1 exists "$1") == 1 ]] || fail "there is no key $1"; }
export REDLOCK_NODES=unix://$directory/node1.sock

keys_follow_the_variables() {
    local -x REDLOCK_FENCE_SUFFIX=f REDLOCK_META_PREFIX=m- REDLOCK_FENCE_TTL=10m
    write_old_marks --key m-since node1
    expect 0 '' run a true
    has_key '{a}:f'
    has_key m-lists
    (($(query node1 ttl '{a}:f') < 1200)) || fail 'REDLOCK_FENCE_TTL is ignored'
    expect 0 '' --fence-suffix g --fence-ttl 1h run b true
    (($(query node1 ttl '{b}:g') > 3000)) || fail 'the flags do not win'

    # Only its counter shows that this key is a lock.
    query node1 set a foreign >/dev/null
    expect 0 '^a  ' list
    query node1 set '{c}:f' 1 >/dev/null
    expect 1 '' break --yes --force '{c}:f'
    has_key '{c}:f'
}

quarantine_follows_its_variable() {
    local -x REDLOCK_QUARANTINE=1h
    expect 0 'quarantine 3600.0 s$' check
    expect 1 'quarantine off$' --quarantine 0 check
    expect 0 'quarantine 30.0 s$' --quarantine -1 check
}

messages_name_what_the_user_set() {
    REDLOCK_FENCE_TTL=soon expect 125 '^redlock: REDLOCK_FENCE_TTL is not a time' list
    REDLOCK_FENCE_TTL=soon expect 0 '' --fence-ttl 1h list
    REDLOCK_QUARANTINE=400d expect 3 'REDLOCK_QUARANTINE is [0-9]+ ms, but must' check
    REDLOCK_QUEUE_SUFFIX=a expect 125 'REDLOCK_QUEUE_SUFFIX must be different from --fence-suffix' --fence-suffix a list
    REDLOCK_CA=ca.pem expect 125 'REDLOCK_CA is for nodes with rediss://' list
    REDLOCK_CA=ca.pem expect 0 '' --nodes "$REDLOCK_NODES" list
    REDLOCK_KEY=orders/42 expect 0 '' --nodes '' --user '' --ca '' list
}

flag_may_have_a_variable_as_its_partner() {
    local -x REDLOCK_NODES=rediss://127.0.0.1:1
    touch "$directory/key.pem"
    REDLOCK_KEY=$directory/key.pem expect 125 "^redlock: --cert is '|without OpenSSL" --cert "$directory/none.pem" list
    expect 125 'but --key is not set|without OpenSSL' --cert "$directory/key.pem" list
    expect 125 '--key is for nodes with rediss://' --nodes 127.0.0.1:1 --key "$directory/key.pem" list
}

# After `sudo -u`, the working directory may be closed to us. That does not make the secret a file name.
closed_directory_shows_no_secret() {
    local as_user=()
    [[ $EUID -ne 0 ]] || as_user=(setpriv --bounding-set '-dac_override,-dac_read_search')
    mkdir "$directory/closed"
    (
        cd "$directory/closed"
        chmod 0 .
        REDLOCK_PASSWORD_FILE=hunter2 "${as_user[@]}" "$redlock" list >"$directory/out" 2>&1 || true
    )
    chmod 700 "$directory/closed"
    grep -qx 'redlock: REDLOCK_PASSWORD_FILE: Permission denied' "$directory/out" || fail "it says: $(cat "$directory/out")"
}

password_has_one_order() {
    query node1 config set requirepass right >/dev/null
    echo right >"$directory/right"
    echo wrong >"$directory/wrong"
    REDLOCK_PASSWORD_FILE=$directory/right expect 0 '' list
    REDLOCK_PASSWORD_FILE=$directory/wrong REDLOCK_PASSWORD=wrong expect 0 '' --password-file "$directory/right" list
    REDLOCK_PASSWORD_FILE=$directory/none REDLOCK_PASSWORD=right expect 0 '' list
    REDLOCK_PASSWORD_FILE=$directory/right REDLOCK_PASSWORD=wrong expect 2 'REDLOCK_PASSWORD_FILE is ignored' check
    REDLOCK_PASSWORD_FILE=$directory/wrong REDLOCK_NODES=unix://:right@$directory/node1.sock expect 0 '' list
}

run_cases keys_follow_the_variables quarantine_follows_its_variable messages_name_what_the_user_set \
    flag_may_have_a_variable_as_its_partner closed_directory_shows_no_secret password_has_one_order
