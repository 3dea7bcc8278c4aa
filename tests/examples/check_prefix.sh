#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Checks which name the user of examples/prefix.acl can lock:  check_prefix.sh PROGRAM
set -euo pipefail

here=$(cd -- "$(dirname -- "${BASH_SOURCE[0]}")" && pwd)
# shellcheck source=tests/support/script_parts.sh
source "$here/../support/script_parts.sh"

server_options=(--aclfile "$here/../../examples/prefix.acl")
start_new_servers node
write_old_marks --key app:redlock-since node
"$1" "unix://app:secret@$directory/node.sock" >"$directory/prefix.log" 2>&1 || fail 'it did not end well'

grep -qx 'app:{orders/42}: locked' "$directory/prefix.log" || fail 'the name with a hash tag is not locked'
grep -q '^app:orders/42: unreachable: ' "$directory/prefix.log" || fail 'the name without a hash tag is locked'
[[ $(query node EXISTS app:redlock-lists) == 1 ]] || fail 'the list of nodes is not announced under the prefix'
denied=$(query node ACL LOG | sed -n '/^object$/{n;p}' | sort -u)
[[ $denied == '{app:orders/42}:redlock-fence' ]] || fail "the node has denied: $denied"
