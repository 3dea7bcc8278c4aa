# shellcheck shell=bash
# SPDX-License-Identifier: Apache-2.0
# Adds helpers for the tests of check, list, inspect, watch and break to parts.sh.
# shellcheck disable=SC2154,SC2034  # variables come from parts.sh, and go to the tests

reference=$(realpath -- "$(dirname -- "${BASH_SOURCE[0]}")/../../docs/reference/command.md")
random=0123456789abcdef0123456789abcdef01234567
two_dead=unix://$directory/none.sock,unix://$directory/no.sock
no_quorum=unix://$directory/node1.sock,$two_dead
minimal_rights=(on '>secret' '~orders/*' '~{orders/*' '~redlock-since' +set +get +del +exists +pttl +pexpire +time +eval +info)

ask() { redis-cli -e -s "$directory/node$1.sock" "${@:2}"; }
on() { ask "$@" >/dev/null; }
everywhere() { on 1 "$@" && on 2 "$@" && on 3 "$@"; }
# configure <node> <setting> <value>...: Redis 6 takes one setting at a time.
configure() {
    local node=$1
    shift
    while [[ $# -gt 0 ]]; do
        on "$node" config set "$1" "$2"
        shift 2
    done
}
has_copies() { [[ $(at_nodes exists "$2" | grep -c 1) -eq $1 ]]; }
empty_nodes() { everywhere flushall && write_old_marks node1 node2 node3; }
as_user() { REDLOCK_USER=locks REDLOCK_PASSWORD=secret "$@"; }

# plant <name> <owner>: writes a lock as a client without fencing does.
plant() { everywhere set "$1" "$2:$random" ex 600; }

# begin_quarantine: gives the nodes a new mark, as the first lock on a new server does. write_old_marks undoes that.
begin_quarantine() {
    everywhere del redlock-since
    expect 125 quarantined --quarantine 1h --meta-prefix '' run --nonblock warm-up true # announces no list
}

said() { grep -qE -e "$1" "$directory/out" || fail "it does not say '$1': $(cat "$directory/out")"; }
never_said() { ! grep -E -e "$1" "$directory/out" || fail "it says '$1'"; }

is_plain_text() {
    ! LC_ALL=C grep -aE $'[\x01-\x09\x0b-\x1f\xff]|\xc2\x9b|\xe2\x80\xae|\xf3\xa0' "$1" >/dev/null ||
        fail "there are control characters: $(cat -v "$1")"
}

# expect_output <status> <argument>...: the file "stdout" gets standard output; "out" gets that, then standard error.
expect_output() {
    local wanted=$1 status=0
    shift
    "$redlock" "$@" >"$directory/stdout" 2>"$directory/stderr" </dev/null || status=$?
    cat "$directory/stdout" "$directory/stderr" >"$directory/out"
    [[ $status -eq $wanted ]] || fail "redlock $*: exit status $status, not $wanted: $(head -c 3000 "$directory/out")"
    is_plain_text "$directory/out"
}

# expect_json <status> <Python condition on j> <argument>...: also checks that each key is documented.
expect_json() {
    expect_output "$1" "${@:3}"
    python3 -c '
import json, re, sys
keys = set()
j = json.loads(sys.stdin.buffer.read().decode(), object_hook=lambda members: keys.update(members) or members)
with open(sys.argv[1], encoding="utf-8") as file:
    missing = keys - set(re.findall(r"\x60(\w+)\x60", file.read()))
sys.exit(f"not documented: {missing}" if missing else not eval(f"({sys.argv[2]})"))' \
        "$reference" "$2" <"$directory/stdout" ||
        fail "redlock ${*:3}: not $2: $(head -c 3000 "$directory/out")"
}
