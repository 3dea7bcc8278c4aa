#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# redlock check notes a variable whose name is close to a known one.
set -euo pipefail

# shellcheck source=tests/command/parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/parts.sh"
# shellcheck source=tests/command/reports.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/reports.sh"

program=$redlock
# with <NAME=value> <helper> <status> <argument>...: a shell cannot set every name.
with() { redlock=$(command -v env) "$2" "$3" "$1" "$program" "${@:4}"; }

note_names_the_right_variable() {
    local pair
    for pair in RESTART_QUARANTINE:QUARANTINE QUARANTAINE:QUARANTINE RESTART_QUARANTAINE:QUARANTINE QUARANTINE_MS:QUARANTINE \
        NODE:NODES NDOES:NODES NODE_LIST:NODES NODE_FILE:NODES_FILE PASSWD:PASSWORD PASS:PASSWORD PASSWD_FILE:PASSWORD_FILE \
        FENCETTL:FENCE_TTL FENCING_TTL:FENCE_TTL USERNAME:USER TLS_CA:CA CA_FILE:CA KEYFILE:KEY _NODES:NODES \
        SENTINEL_PASS:SENTINEL_PASSWORD SENTINELS_PASSWORD_FILE:SENTINEL_PASSWORD_FILE quarantine:QUARANTINE 'NODES :NODES'; do
        with "REDLOCK_${pair%:*}=hunter2" expect_output 0 check
        said "^note unknown_variable: 'REDLOCK_${pair%:*}' is set, but redlock reads REDLOCK_${pair#*:}\$"
        never_said hunter2
    done
    with redlock_nodes=a expect_output 0 check
    said "'redlock_nodes' is set"
}

note_names_a_part_of_the_uri() {
    local name
    for name in DB DATABASE REDIS_DB HOST TLS; do
        with "REDLOCK_$name=hunter2" expect_output 0 check
        said "^note unknown_variable: 'REDLOCK_$name' is set, but redlock reads .* from the URIs\$"
        said 'redis://HOST/DB'
        never_said hunter2
    done
}

note_changes_no_status() {
    local -x REDLOCK_QUARANTAINE=1h
    expect_json 0 "j['fit'] and ('note', 'unknown_variable', None) in [(f['severity'], f['code'], f['node']) for f in j['findings']]" \
        check --json
}

note_appears_without_nodes() {
    local -x REDLOCK_NODE=$REDLOCK_NODES REDLOCK_NODES='' REDLOCK_NODES_FILE=/dev/null
    expect_output 3 check
    [[ $(head -n 1 "$directory/out") == UNKNOWN:* ]] || fail "the first line is no verdict: $(cat "$directory/out")"
    said "'REDLOCK_NODE' is set, but redlock reads REDLOCK_NODES"
    expect_json 3 "not j['fit'] and [f['code'] for f in j['findings']] == ['unknown_variable']" check --json
}

name_is_printable_and_has_no_value() {
    with $'REDLOCK_NODES\e\xff=a' expect_output 0 check
    said 'REDLOCK_NODES\\x1b\\xff'
    with 'REDLOCK_PASSWORD: hunter2==' expect_output 0 check
    never_said hunter2
}

others_go_unmentioned() {
    local name
    for name in NAME NAME_2 FENCING_TOKEN FENCING_TOKEN_2 PERMIT PORT SERVICE_HOST SERVICE_PORT PORT_6379_TCP PORT_6379_TCP_ADDR \
        NODES_PORT NODES_SERVICE_HOST SENTINEL_PORT TEST_NODES TEST_PASSWORD BUILD_TESTS PREFIX VERSION DB_NAME TLS_VERSION MODE KEY_PREFIX \
        CACHE NODE_NAME NODE_TIMEOUT TTL; do
        local -x "REDLOCK_$name=1"
    done
    REDLOCK_NODE='' REDLOCK_FENCE_TTL=1h REDIS_PASSWORD=a expect_output 0 check
    never_said unknown_variable
}

only_check_says_it() {
    local -x REDLOCK_QUARANTAINE=1h
    expect_output 0 run -v a true
    never_said QUARANT
    expect_output 0 list -v
    never_said QUARANT
}

run_cases note_names_the_right_variable note_names_a_part_of_the_uri note_changes_no_status \
    note_appears_without_nodes name_is_printable_and_has_no_value others_go_unmentioned only_check_says_it
