#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Under a limit of the system, an error says what was refused, and names the limit.
set -euo pipefail

# shellcheck source=tests/command/parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/parts.sh"

# raise <option of prlimit> <first value> <pattern> <command>...: raises the limit until the command succeeds. Each
# failure must print the pattern.
raise() {
    local value said
    for ((value = $2; value < 40; ++value)); do
        if said=$("${user[@]}" prlimit "$1=$value" "${@:4}" 2>&1); then
            ((value > $2)) || fail "$1=$value does not limit ${*:4}"
            return
        fi
        # If we have inherited descriptors, the loader fails first.
        grep -qE -e "$3|loading shared libraries" <<<"$said" || fail "with $1=$value, ${*:4} says: $said"
    done
    fail "${*:4} never succeeds: $said"
}

descriptors() {
    local user=() pattern='cannot open .*see ulimit -n'
    raise --nofile 4 "$pattern" "$redlock" run -n --ttl 2s a true
    raise --nofile 4 "$pattern" "$redlock" inspect b
    raise --nofile 4 "$pattern" "$redlock" list
    # The first limit that lets it start leaves no descriptor for the lookup, so it connects nowhere.
    local limit said
    for ((limit = 4; limit < 40; ++limit)); do
        said=$(prlimit --nofile=$limit "$redlock" --nodes redis://localhost:1 check 2>&1) || true
        [[ $said != CRITICAL* ]] || break
    done
    [[ $said == *'see ulimit -n'* ]] || fail "a lookup without a descriptor says: $said"
}

# The limit counts all tasks of a user, and does not apply to root.
tasks() {
    local user=(setpriv --reuid $((62000 + $$ % 3000))) pattern='cannot start the (thread|process) .*see ulimit -u'
    if ! "${user[@]}" true 2>/dev/null; then echo 'skipped: a limit on tasks needs root and setpriv' && return; fi
    cp -- "$redlock" "$directory/redlock"
    chmod a+rx -- "$directory" "$directory/redlock"
    chmod a+rw -- "$directory"/*.sock
    raise --nproc 1 "$pattern" "$directory/redlock" run --ttl 2s c true
    redlock=$(command -v setpriv) expect 125 "$pattern" "${user[@]:1}" prlimit --nproc=1 "$directory/redlock" wills "$directory"
}

run_cases descriptors tasks
