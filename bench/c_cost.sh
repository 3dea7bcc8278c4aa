#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Measures what the C interface costs, as ratios:
#
# - the processor time to compile a file with <redlock/c.h>, against one with <stdio.h> alone. The bound is 1.5.
# - the instructions of a lock through the shared library of the preset "install", against those of the same lock in a
#   header-only program with the same flags. callgrind counts all threads. The bound is 1.05.
#
#   bench/c_cost.sh    builds in build/c_cost; $CC and $CXX choose the compilers. The exit status is 1 above a bound
set -euo pipefail

cd -- "$(dirname -- "${BASH_SOURCE[0]}")/.."
if [[ $# -gt 0 ]]; then
    sed -n '3,/^set/{/^set/d;s/^# \{0,1\}//;p}' "${BASH_SOURCE[0]}"
    exit 2
fi
toolchain=$(tools/toolchain.sh c++ cmake)
eval "$toolchain"
tools/setup.sh build run bench
# shellcheck source=tests/support/script_parts.sh
. tests/support/script_parts.sh
export LC_ALL=C TIMEFORMAT='%3U %3S'
out=$PWD/build/c_cost
cycles=1000
status=0

{
    cmake -S bench/c_cost -B "$out" -G Ninja
    cmake --build "$out" -j 1
} >"$directory/build.log" 2>&1 || fail 'the build has failed'

# compile_time <header>: prints the seconds of 20 compilations.
compile_time() {
    printf '#include <%s>\nint main(void) { return 0; }\n' "$1" >"$directory/file.c"
    { time for _ in {1..20}; do "${CC:-cc}" -O2 -Iinclude -c "$directory/file.c" -o "$directory/file.o"; done; } 2>&1 |
        awk '{ print $1 + $2 }'
}

# instructions <program> <nodes> <wait> <renew> <unlock> <also>: prints those of one lock.
instructions() {
    valgrind --tool=callgrind --instr-atstart=no --callgrind-out-file=/dev/null "$out/$1" "${@:2}" "$cycles" \
        2>"$directory/callgrind.log" || fail "$1 has failed"
    awk -v cycles="$cycles" '/Collected/ { print $4 / cycles }' "$directory/callgrind.log"
}

# row <title> <bound> <format>: reads pairs of figures, and prints the pair with the median ratio.
row() {
    awk '{ print $1 / $2, $0 }' "$directory/pairs" | sort -g | awk -v title="$1" -v bound="$2" -v format="$3" '
        { pairs[NR] = $0 }
        END {
            split(pairs[int((NR + 1) / 2)], median)
            printf "%-44s " format " ÷ " format " = %.3f%s\n", title, median[2], median[3], median[1],
                (median[1] > bound ? ", above " bound : "")
            exit median[1] > bound
        }' || status=1
}

for _ in {1..9}; do
    compile_time redlock/c.h
    compile_time stdio.h
done | paste - - >"$directory/pairs"
row 'seconds for 20 files, c.h ÷ stdio.h' 1.5 %6.3f

start_servers a b c
echo 'instructions of a lock, C ÷ C++'
for servers in a 'a b c'; do
    read -r -a names <<<"$servers"
    while read -r wait renew unlock also title; do
        for _ in 1 2 3; do
            for program in in_c in_cxx; do instructions $program "$(uris_of "${names[@]}")" "$wait" "$renew" "$unlock" "$also"; done
        done | paste - - >"$directory/pairs"
        row "  ${#names[@]} node(s), $title" 1.05 %6.0f
    done <<'ROWS'
0 0 0 - try once, free
0 0 1 - try once, unlock
5000 0 0 - wait, free
5000 0 1 - wait, unlock
5000 1 0 - wait, renew, free
5000 1 1 - wait, renew, unlock
5000 1 0 o wait, renew, limits, free
0 0 0 i try once, inspect, free
0 0 0 l try once, on_lost, free
0 0 0 h try once, hand over, free
ROWS
done
exit "$status"
