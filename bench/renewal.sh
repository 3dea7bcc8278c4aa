#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Measures how well renewed locks are kept, and prints Markdown.
#
#   bench/renewal.sh [PART]...   runs these parts, or `cells`:
#     cells                      those of bench/renewal/cells.txt, beside the last release; about four minutes
#     slow                       the rows of bench/renewal/slow.txt, beside the last release; about six minutes
#     storm                      200 Redlocks while a node restarts or flaps; about 45 s
#     idle                       the processor time of one renewed lock; 20 s
#     load                       the largest number of locks that are renewed on time; about four minutes
#   --only REGEX                 only the cells or rows whose names match
#   --tree-only                  runs `slow` without the release
#   --against COMMIT             runs `cells` and `slow` beside that commit instead
#   --out DIR                    where the builds are kept (default: build/renewal)
#
# The exit status is 1 if a part misses its target, and 2 if it cannot be run.
# The benchmark starts and stops its own servers. Set $REDIS_SERVER or $CXX to use another server or compiler.
set -euo pipefail

cd "$(dirname "$0")/.."
against=$(bench/last_release.sh)
tree_only=no
out=build/renewal
only=
parts=()
status=0

give_up() {
    echo "bench/renewal.sh: $*" >&2
    exit 2
}

build() { bench/build_program.sh "$out" "$1" "bench/renewal/$2.cpp" || give_up "the build of $1 failed"; }

# choose <file>: prints the lines whose names match --only.
choose() { awk -v only="$only" '/^[a-z]/ && $1 ~ only' "$1" | grep . || give_up "no name in $1 matches '$only'"; }

# print_losses <lost> <not granted>
print_losses() {
    printf '| %s ' "$1"
    if (($2 > 0)); then printf 'and %s not granted ' "$2"; fi
}

# judge_time <this tree's percentage> <the release's>: prints the ratio and its verdict, and fails on a miss.
judge_time() {
    LC_ALL=C awk -v ours="$1" -v theirs="$2" 'BEGIN {
        missed = ours > 1.1 * theirs
        printf "| %.3f | %s |\n", (theirs > 0 ? ours / theirs : 0), (missed ? "MISSED" : "ok")
        exit missed
    }'
}

# cell_row <name> <locks> <width> <round trips> <spread> <fault>
cell_row() {
    local version result lost refused ours verdict=ok
    local -A missing percent
    printf '| %s ' "$@"
    for version in tree "$against"; do
        result=$(timeout --foreground 60 "$out/$version/cell" "${@:2}") ||
            give_up "the cell $1 ended with status $? for $version"
        read -r lost refused "percent[$version]" <<<"$result"
        print_losses "$lost" "$refused"
        printf '(%s %%) ' "${percent[$version]}"
        missing[$version]=$((lost + refused))
        if [[ $version == tree ]]; then ours=$((lost + refused)); fi
        if ((ours > lost + refused)); then verdict=WORSE status=1; fi
    done
    printf '| %s ' "$verdict"
    if ((${missing[$against]} > 0)); then
        echo '| | no target |'
    else
        judge_time "${percent[tree]}" "${percent[$against]}" || status=1
    fi
}

cells() {
    local chosen version cell
    chosen=$(choose bench/renewal/cells.txt)
    for version in tree "$against"; do build "$version" cell; done
    printf 'Locks lost, and the share of a core that the client uses:\n\n'
    printf '| %s ' cell locks width 'round trips, ms' 'spread, ms' fault 'this tree' "$against" losses \
        "time ÷ $against" 'at most 1.1'
    printf '|\n|---|--:|--:|---|--:|---|--:|--:|---|--:|---|\n'
    while read -r -a cell; do cell_row "${cell[@]}"; done <<<"$chosen"
}

# may_lose <all|most|capacity> <locks> <capacity>
may_lose() {
    case $1 in
        all) echo 0 ;;
        most) echo $(($2 / 200)) ;;
        capacity) echo $(($2 - (3 * $3 + 3) / 4)) ;;
        *) give_up "a row cannot keep '$1'" ;;
    esac
}

# slow_row <name> <target|aim> <what it keeps> <argument>...
slow_row() {
    local version result locks capacity lost refused bound verdict=met
    printf '| %s | %s ' "$1" "${*:4}"
    for version in "${slow_versions[@]}"; do
        result=$(timeout --foreground 120 "$out/$version/slow" "${@:4}") ||
            give_up "the row $1 ended with status $? for $version"
        read -r locks capacity lost refused <<<"$result"
        if [[ $version == tree ]]; then
            bound=$(may_lose "$3" "$locks" "$capacity")
            printf '| %s ' "$locks" "${capacity#0}" "$bound"
            if ((lost + refused > bound)); then verdict=missed; fi
        fi
        print_losses "$lost" "$refused"
    done
    if [[ $2 == target && $verdict == missed ]]; then verdict=MISSED status=1; fi
    echo "| $2 $verdict |"
}

slow() {
    local chosen version row compiler
    chosen=$(choose bench/renewal/slow.txt)
    read -r -a compiler <<<"${CXX:-$(command -v clang++-22 || echo g++)}"
    for version in "${slow_versions[@]}"; do
        build "$version" slow
        "${compiler[@]}" -std=c++23 -shared -fPIC tests/support/disk_shim.cpp -o "$out/$version/disk_shim.so" ||
            give_up "the build of the disk shim failed"
    done
    printf 'Locks lost on slow nodes:\n\n'
    printf '| %s ' row arguments locks capacity 'may lose' "${slow_versions[@]/#tree/this tree}" verdict
    printf '|\n|---|---|--:|--:|--:|'
    printf -- '--:|%.0s' "${slow_versions[@]}"
    printf -- '---|\n'
    while read -r -a row; do slow_row "${row[@]}"; done <<<"$chosen"
}

while (($# > 0)); do
    case $1 in
        cells | slow | storm | idle | load) parts+=("$1") ;;
        --tree-only) tree_only=yes ;;
        --only | --out | --against)
            [[ -n ${2:-} ]] || give_up "$1 needs a value"
            case $1 in
                --only) only=$2 ;;
                --out) out=$2 ;;
                --against) against=$2 ;;
            esac
            shift
            ;;
        -h | --help) sed -n '3,/^set/{/^set/d;s/^# \{0,1\}//;p}' bench/renewal.sh; exit 0 ;;
        *) give_up "unknown argument $1 (see --help)" ;;
    esac
    shift
done
slow_versions=(tree)
[[ $tree_only == yes ]] || slow_versions+=("$against")

for part in "${parts[@]:-cells}"; do
    if [[ $part == cells ]]; then
        cells
    elif [[ $part == slow ]]; then
        slow
    else
        build tree "$part"
        ulimit -Sn "$(ulimit -Hn)"
        "$out/tree/$part" || status=$?
        ((status < 2)) || give_up "$part ended with status $status"
    fi
    echo
done
exit "$status"
