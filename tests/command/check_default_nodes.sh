#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# The default nodes file, in a mount namespace with its own /etc.
set -euo pipefail

# shellcheck source=tests/command/parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/parts.sh"

mkdir -p "$directory/etc/redlock"
[[ ! -e /etc/ld.so.cache ]] || cp /etc/ld.so.cache "$directory/etc"
with_own_etc() {
    # shellcheck disable=SC2016  # the inner shell expands them
    unshare --map-root-user --mount sh -c 'mount -n --bind "$0" /etc && exec "$@"' "$directory/etc" "$@"
}
if ! with_own_etc true; then
    echo 'skipped: mount namespaces are not permitted'
    exit 77
fi
program=$redlock
redlock=with_own_etc
nodes=$REDLOCK_NODES
unset REDLOCK_NODES REDLOCK_NODES_FILE

expect 3 'no nodes: name them .*/etc/redlock/nodes' "$program" check
echo "$nodes" >"$directory/etc/redlock/nodes"
expect 0 '^ran$' "$program" run x echo ran
REDLOCK_NODES_FILE=$directory/none expect 125 'cannot be read' "$program" run x true
echo nonsense >>"$directory/etc/redlock/nodes"
expect 125 "'/etc/redlock/nodes', line 2: " "$program" run x true
REDLOCK_NODES=$nodes expect 0 '^ran$' "$program" run x echo ran
