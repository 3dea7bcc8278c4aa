#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Measures contended locks, readers and permits beside the last release, and prints medians and ratios.
# Each row must reach 0.95 of its rate.
#
#   bench/waiting.sh   runs the rows goodput/, passing/, processes/, brief/, crowds/ and mixed/
#   --only REGEX       only the rows whose names match
#   --against COMMIT   compares with this commit instead
#   --turns N          how often each version runs each row (default: 3); a turn takes a little over two minutes
#   --out DIR          where the builds and turns.txt are kept (default: build/waiting)
#
# The exit status is 1 if a row misses its target, and 2 if it cannot be run.
# The benchmark starts and stops its own servers. Set $REDIS_SERVER or $CXX to use another server or compiler.
# $REDLOCK_BENCH_WINDOW_MS (default: 750) sets how long a rate is measured, except for goodput.
set -euo pipefail

cd "$(dirname "$0")/.."
export REDLOCK_BENCH_WINDOW_MS=${REDLOCK_BENCH_WINDOW_MS:-750}
out=build/waiting
only=
against=$(bench/last_release.sh)
turns=3

give_up() {
    echo "bench/waiting.sh: $*" >&2
    exit 2
}

build() { bench/build_program.sh "$out" "$1" bench/waiting/row.cpp || give_up "the build of $1 failed"; }

# measure <turn> <name> <release> <judged rate> <least ratio>: prints a line of turns.txt.
measure() {
    local version versions=(tree "$3")
    local -A rates
    if (($1 % 2 == 0)); then versions=("$3" tree); fi
    for version in "${versions[@]}"; do
        rates[$version]=$(timeout --foreground 120 "$out/$version/row" "$2") ||
            give_up "the row $2 ended with status $? for $version"
    done
    echo "${*:2} ${rates[tree]} ${rates[$3]}"
}

while (($# > 0)); do
    case $1 in
        --only) only=${2:-} ;;
        --against) against=${2:-} ;;
        --turns) turns=${2:-} ;;
        --out) out=${2:-} ;;
        -h | --help) sed -n '3,/^set/{/^set/d;s/^# \{0,1\}//;p}' bench/waiting.sh; exit 0 ;;
        *) give_up "unknown argument $1 (see --help)" ;;
    esac
    [[ -n ${2:-} ]] || give_up "$1 needs a value"
    shift 2
done
[[ $turns =~ ^[1-9][0-9]*$ ]] || give_up "--turns needs a number above zero, not '$turns'"

build tree
chosen=$("$out/tree/row" | awk -v only="$only" -v against="$against" '$1 ~ only { print $1, against, $2, 0.95 }')
[[ -n $chosen ]] || give_up "no row matches '$only'; $out/tree/row lists them"
build "$against"
for ((turn = 1; turn <= turns; ++turn)); do
    echo "turn $turn of $turns" >&2
    while read -r -a row; do measure "$turn" "${row[@]}"; done <<<"$chosen"
done >"$out/turns.txt"
python3 -B bench/waiting_report.py "$out/turns.txt"
