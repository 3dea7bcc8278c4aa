#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Without -v, redlock run logs a program's warnings. A healthy run writes nothing, because cron mails all output.
set -euo pipefail

# shellcheck source=tests/command/parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/parts.sh"
cd "$directory"

configure_all() { { at_nodes config set "$@" && query only config set "$@"; } >/dev/null; }
is_silent() {
    expect 0 '' "$@"
    [[ ! -s out ]] || fail "cron would send mail for redlock $*: $(cat out)"
}

node_that_is_down_is_reported() {
    expect 0 'none.sock is down' --nodes "$(uris_of node1 node2 none)" run a sleep 0.3
}

healthy_run_is_silent() {
    local policy nodes
    start_servers only
    for policy in noeviction allkeys-lru volatile-lru; do
        configure_all maxmemory-policy $policy
        for nodes in "$(uris_of only)" "$REDLOCK_NODES"; do
            is_silent --nodes "$nodes" run a true
            is_silent --nodes "$nodes" run a sleep 0.2
        done
        configure_all maxmemory 1gb
    done
    is_silent --quarantine 0 run a sleep 0.2
    expect 0 'may grant a lock twice: .*evict' --quarantine 0 -v run a sleep 0.2
}

# The last case leaves another list on the nodes.
run_cases healthy_run_is_silent node_that_is_down_is_reported
