#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Measures how well renewed locks are kept, and prints Markdown.
#
#   bench/renewal.sh [PART]...   runs these parts, or `cells`:
#     cells                      those of bench/renewal/cells.txt, beside releases 0.3 and 0.4; about six minutes
#     storm                      200 Redlocks while a node restarts or flaps; about 45 s
#     idle                       the processor time of one renewed lock; 20 s
#     load                       the largest number of locks that are renewed on time; about four minutes
#   --only REGEX                 only the cells whose names match
#   --out DIR                    where the builds are kept (default: build/renewal)
#
# The exit status is 1 if a part misses its target, and 2 if it cannot be run.
# The benchmark starts and stops its own servers. Set $REDIS_SERVER or $CXX to use another server or compiler.
set -euo pipefail

cd "$(dirname "$0")/.."
releases=(a76b7b8 e654e3a)
declare -A node_timeout_ms=([a76b7b8]=1000) # its best setting; 0 stands for the default
out=build/renewal
only=
parts=()
status=0

give_up() {
    echo "bench/renewal.sh: $*" >&2
    exit 2
}

build() { bench/build_program.sh "$out" "$1" "bench/renewal/$2.cpp" || give_up "the build of $1 failed"; }

# row <name> <locks> <width> <round trips> <spread> <fault>
row() {
    local version result lost refused percent ours verdict=ok
    printf '| %s ' "$@"
    for version in tree "${releases[@]}"; do
        result=$(timeout --foreground 60 "$out/$version/cell" "${@:2}" "${node_timeout_ms[$version]:-0}") ||
            give_up "the cell $1 ended with status $? for $version"
        read -r lost refused percent <<<"$result"
        printf '| %s ' "$lost"
        if ((refused > 0)); then printf 'and %s not granted ' "$refused"; fi
        printf '(%s %%) ' "$percent"
        if [[ $version == tree ]]; then ours=$((lost + refused)); fi
        if ((ours > lost + refused)); then verdict=WORSE status=1; fi
    done
    echo "| $verdict |"
}

cells() {
    local chosen version cell
    chosen=$(awk -v only="$only" '/^[a-z]/ && $1 ~ only' bench/renewal/cells.txt)
    [[ -n $chosen ]] || give_up "no cell matches '$only'"
    for version in tree "${releases[@]}"; do build "$version" cell; done
    printf 'Locks lost, and the share of a core that the client uses:\n\n'
    printf '| %s ' cell locks width 'round trips, ms' 'spread, ms' fault 'this tree' "${releases[@]}" verdict
    printf '|\n|---|--:|--:|---|--:|---|--:|--:|--:|---|\n'
    while read -r -a cell; do row "${cell[@]}"; done <<<"$chosen"
}

while (($# > 0)); do
    case $1 in
        cells | storm | idle | load) parts+=("$1") ;;
        --only | --out)
            [[ -n ${2:-} ]] || give_up "$1 needs a value"
            if [[ $1 == --only ]]; then only=$2; else out=$2; fi
            shift
            ;;
        -h | --help) sed -n '3,/^set/{/^set/d;s/^# \{0,1\}//;p}' bench/renewal.sh; exit 0 ;;
        *) give_up "unknown argument $1 (see --help)" ;;
    esac
    shift
done

for part in "${parts[@]:-cells}"; do
    if [[ $part == cells ]]; then
        cells
    else
        build tree "$part"
        ulimit -Sn "$(ulimit -Hn)"
        "$out/tree/$part" || status=$?
        ((status < 2)) || give_up "$part ended with status $status"
    fi
    echo
done
exit "$status"
