#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Counts a node's instructions per operation, for this library and the classic Redlock, and prints Markdown.
# A second table shows what the quarantine costs.
#
#   bench/node_cost.sh     takes under a minute after the build
#   --against COMMIT       measures that commit too
#   --out DIR              where the builds are kept (default: build/node_cost)
#
# The exit status is 1 if a limit is missed, and 2 if it cannot be run. The limits apply to Redis 7.0.
# It needs valgrind, and starts and stops its own server. Set $REDIS_SERVER or $CXX to use another server or compiler.
set -euo pipefail

give_up() {
    echo "bench/node_cost.sh: $*" >&2
    exit 2
}

out=build/node_cost
against=
while (($# > 0)); do
    case $1 in
        --against | --out)
            [[ -n ${2:-} ]] || give_up "$1 needs a value"
            if [[ $1 == --against ]]; then against=$2; else out=$2; fi
            shift
            ;;
        -h | --help) sed -n '3,/^set/{/^set/d;s/^# \{0,1\}//;p}' "$0"; exit 0 ;;
        *) give_up "unknown argument $1 (see --help)" ;;
    esac
    shift
done

command -v valgrind >/dev/null || give_up "install valgrind"
server=$(command -v "${REDIS_SERVER:-redis-server}" || command -v "${REDIS_SERVER:-valkey-server}") ||
    give_up "cannot find ${REDIS_SERVER:-redis-server}"
REDIS_SERVER=$(realpath -s -- "$server")
unset REDLOCK_QUARANTINE
export REDIS_SERVER LC_ALL=C # Lua compares strings by the server's locale
cd "$(dirname "$0")/.."

versions=(tree ${against:+"$against"})
counts=()
for version in "${versions[@]}"; do
    bench/build_program.sh "$out" "$version" bench/node_cost/node_cost.cpp || give_up "the build of $version failed"
done
for version in "${versions[@]}"; do
    counts+=("$out/$version/counts.tsv")
    timeout --foreground 300 "$out/$version/node_cost" >"${counts[-1]}" || give_up "$version ended with status $?"
done
product=$("$REDIS_SERVER" --version | sed -E 's/( server)? v=([^ ]*).*/ \2/')
paste "${counts[@]}" | awk -v server="$product" -v against="$against" -f bench/node_cost/table.awk
