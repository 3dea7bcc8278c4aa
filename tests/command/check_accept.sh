#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# redlock check --accept turns a warning into a note, and nothing else.
set -euo pipefail

# shellcheck source=tests/command/parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/parts.sh"
# shellcheck source=tests/command/reports.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/reports.sh"

# With a quarantine, a replica and the lack of an append-only file are no warnings.
export REDLOCK_NODES=unix://$directory/node1.sock REDLOCK_QUARANTINE=0
severities="{f['code']: f['severity'] for f in j['findings']}"

# redis-cli replicates over a socket, which a server cannot.
has_replica() { [[ $(ask 1 info replication) == *state=online* ]]; }
configure 1 repl-diskless-sync-delay 0
launch replica.out redis-cli -s "$directory/node1.sock" --replica
await 'there is no replica' has_replica

warning_names_the_flag() {
    expect_output 1 check
    said '^  set: .*--accept replicated$'
    never_said 'accept not_durable|accepted'
    expect_json 1 "j['accepted'] == [] and not j['fit']" check --json
}

accepted_warning_is_a_note() {
    expect_output 0 check --accept replicated --accept not_durable
    said '^OK: Redis can grant locks.*; accepted not_durable, replicated$'
    said '^note replicated: .* \(accepted\)$'
    said 'node1.sock: [A-Z][a-z]+ [0-9]'
    never_said '^warning|--accept'
    expect_json 0 "(j['status'], j['fit'], j['worst'], j['accepted']) == ('OK', True, 'note', ['not_durable', 'replicated'])
        and ${severities}['replicated'] == 'note'" check --json --accept replicated,not_durable,slow
}

other_warnings_stay() {
    expect_output 1 check --accept replicated
    said '^WARNING: .*; found not_durable: [^;]*; accepted replicated$'
    expect_output 1 check --accept ''
}

lists_pass_as_people_type_them() {
    expect_output 0 check --accept ' replicated, not_durable,'
    expect_output 0 check --accept replicated, not_durable
    expect_output 0 check --accept='replicated not_durable replicated node_count'
    expect_output 0 check --accept replicated,not_durable orders/42
}

no_error_is_accepted() {
    local code
    for code in evicts unreachable quarantined several_servers; do
        expect_output 3 check --accept "replicated,$code"
        said "^UNKNOWN: --accept: $code is never a warning"
    done
    on 1 acl setuser locks on '>secret' '~*' +@all -set
    as_user expect_json 2 "${severities}['missing_rights'] == 'error' and 'missing_rights' not in j['accepted']" \
        check --json --accept missing_rights,replicated,not_durable
}

# The codes that it offers are those that the manual calls warnings.
unknown_code_is_refused() {
    local warnings
    warnings=$(awk -F ' *[|] *' '$3 ~ /warning|depends/ { gsub(/`/, "", $2); printf "%s%s", comma, $2; comma = ", " }' \
        "$(dirname -- "${BASH_SOURCE[0]}")/../../docs/reference/findings.md")
    expect_output 3 check --accept $'replica\e'
    said "^UNKNOWN: --accept: 'replica.+' is not a code; use one of $warnings\$"
    expect_json 3 "j['status'] == 'UNKNOWN' and not j['fit']" check --json --accept all
    expect_output 125 list --accept replicated
}

run_cases warning_names_the_flag accepted_warning_is_a_note other_warnings_stay lists_pass_as_people_type_them \
    no_error_is_accepted unknown_code_is_refused
