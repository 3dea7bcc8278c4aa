#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# A global Redlock logs its last events to spdlog, and the program ends well:  check_global_log.sh PROGRAM
set -euo pipefail

# shellcheck source=tests/support/script_parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/../support/script_parts.sh"

start_servers a b
for run in $(seq 20); do
    REDLOCK_NODES=$(uris_of a b down) "$1" >>"$directory/log" 2>&1 || fail "run $run has ended with $?: $(tail "$directory/log")"
done
grep -q "unlocked 'example/global'" "$directory/log" || fail "no release is logged: $(tail "$directory/log")"
