#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Checks that examples/quickstart takes its locks:  check_quickstart.sh PROGRAM
set -euo pipefail

here=$(dirname -- "${BASH_SOURCE[0]}")
# shellcheck source=tests/support/script_parts.sh
source "$here/../support/script_parts.sh"

start_servers node
"$1" "$(uris_of node)" >"$directory/quickstart.log" 2>&1 || fail 'it did not end well'
grep -qx 'page 3' "$directory/quickstart.log" || fail 'it did not get the lock that it waits for'
"$1" "$(uris_of absent)" >"$directory/absent.log" 2>&1 && fail 'it ends well without a node'
grep -q '^unreachable: ' "$directory/absent.log" || fail 'it does not say why it failed'
