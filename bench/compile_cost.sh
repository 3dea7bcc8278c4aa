#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Measures the cost of compiling a file that uses the library: user time and peak memory of the compiler, as
# medians and as ratios to those of a baseline, which includes only hiredis and standard headers.
#
#   bench/compile_cost.sh    g++ and clang++-22 if installed, -O0 and -O2, all three modes, five runs
#   --runs N                 runs N times
#   --compiler NAME          uses this compiler (may be repeated)
#   --level OPTION           uses this optimisation level, such as -O0 (may be repeated)
#   --program NAME           measures one program of bench/compile_cost/, such as second_file (may be repeated)
#   --before DIR             also measures the older checkout DIR, alternating with ours, and prints our cost
#                            divided by its cost
#   --at-most RATIO          with --before: fails if our header-only user time is more than RATIO times theirs
#   --markdown               prints the table as markdown
#
# The modes are header-only (the installed headers), single-header (from tools/single_header.py) and compiled.
# "Compiled" means a user of the compiled library (REDLOCK_COMPILED): it must include no hiredis header and cost at
# most 1.5 times the baseline. $CPPFLAGS goes to all compilers, for example to find your own hiredis.
#
# The exit status is 2 if a prerequisite is missing, and 1 if a program does not compile, includes a hiredis
# header in compiled mode, or exceeds a limit. A message says which.
set -euo pipefail

cd -- "$(dirname -- "${BASH_SOURCE[0]}")/.."
programs=()
levels=()
runs=5
compilers=()
before=
table_options=()
read -r -a flags <<<"${CPPFLAGS-}"

refuse() {
    printf 'bench/compile_cost.sh: %s\n' "$*" >&2
    exit 2
}

fail() {
    printf 'bench/compile_cost.sh: %s\n' "$*" >&2
    exit 1
}

while [[ $# -gt 0 ]]; do
    case $1 in
    --runs | --compiler | --level | --program | --before | --at-most)
        [[ $# -gt 1 ]] || refuse "$1 needs a value (see --help)"
        ;;&
    --runs) runs=$2 && shift ;;
    --compiler) compilers+=("$2") && shift ;;
    --level) levels+=("$2") && shift ;;
    --program) programs+=("$2") && shift ;;
    --before) before=$2 && shift ;;
    --at-most) table_options+=("$1" "$2") && shift ;;
    --markdown) table_options+=("$1") ;;
    -h | --help) sed -n '3,/^set/{/^set/d;s/^# \{0,1\}//;p}' bench/compile_cost.sh && exit 0 ;;
    *) refuse "unknown option $1 (see --help)" ;;
    esac
    shift
done

# --- the measurements -----------------------------------------------------------------------------------

# measure <name of the headers> <include directory> <compiler> <level> <mode> <program>: adds a line to results.
measure() {
    local defines=()
    [[ $5 != compiled ]] || defines=(-DREDLOCK_COMPILED)
    # wait4 reports the total time of the compiler's processes and the peak memory of the largest.
    python3 -c '
import os, sys
_, status, usage = os.wait4(os.posix_spawnp(sys.argv[6], sys.argv[6:], os.environ), 0)
if status: sys.exit(1)
print(*sys.argv[1:6], usage.ru_utime, usage.ru_maxrss, sep="\t")' \
        "$1" "$3" "$4" "$5" "$6" \
        "$3" -std=c++23 "$4" ${flags[@]+"${flags[@]}"} ${defines[@]+"${defines[@]}"} "-I$2" \
        -c "bench/compile_cost/$6.cpp" -o "$scratch/out.o" >>"$scratch/results.tsv" ||
        fail "$6.cpp does not compile with $3 $4, $5, headers in $2"
}

measure_all_once() {
    local compiler level program mode
    for compiler in "${compilers[@]}"; do
        for level in "${levels[@]}"; do
            printf 'run %d of %d: %s %s\n' "$run" "$runs" "$compiler" "$level" >&2
            measure now include "$compiler" "$level" - baseline
            for program in "${programs[@]}"; do
                for mode in "${modes_before[@]}"; do
                    measure before "$before" "$compiler" "$level" "$mode" "$program"
                done
                for mode in "${modes[@]}"; do
                    measure now include "$compiler" "$level" "$mode" "$program"
                done
                measure now "$scratch/single" "$compiler" "$level" single-header "$program"
            done
        done
    done
}

# Fails if a user of the compiled library includes a hiredis header (*.h, unlike ours).
check_no_hiredis() {
    local compiler program seen
    for compiler in "${compilers[@]}"; do
        for program in "${programs[@]}"; do
            seen=$("$compiler" -std=c++23 ${flags[@]+"${flags[@]}"} -DREDLOCK_COMPILED -Iinclude -M \
                "bench/compile_cost/$program.cpp") ||
                fail "$compiler cannot list the headers of $program.cpp"
            seen=$(tr ' ' '\n' <<<"$seen" | grep -m 1 'hiredis/[^/]*\.h$') || continue
            fail "in compiled mode, $program.cpp includes $seen with $compiler"
        done
    done
}

# --- main -----------------------------------------------------------------------------------------------

[[ $runs =~ ^[1-9][0-9]*$ ]] || refuse "--runs must be a positive integer, not '$runs'"
[[ ${#levels[@]} -gt 0 ]] || levels=(-O0 -O2)
[[ ${#programs[@]} -gt 0 ]] || programs=(include_only one_try_lock second_file interface_only many_uses)
for program in "${programs[@]}"; do
    [[ $program != baseline && -e bench/compile_cost/$program.cpp ]] || refuse "unknown program $program (see --help)"
done
command -v python3 >/dev/null || refuse 'python3 is not installed'
if [[ ${#compilers[@]} -eq 0 ]]; then
    for compiler in g++ clang++-22; do
        if command -v "$compiler" >/dev/null; then compilers+=("$compiler"); fi
    done
    [[ ${#compilers[@]} -gt 0 ]] || refuse 'neither g++ nor clang++-22 is installed'
fi
for compiler in "${compilers[@]}"; do
    command -v "$compiler" >/dev/null || refuse "$compiler is not installed"
done

modes=(header-only compiled)
modes_before=()
if [[ -n $before ]]; then
    [[ ! -e $before/include/redlock/redlock.hpp ]] || before=$before/include
    [[ -e $before/redlock/redlock.hpp ]] || refuse "$before does not contain the redlock headers"
    modes_before=("${modes[@]}")
fi

scratch=$(mktemp -d)
trap 'rm -rf -- "$scratch"' EXIT
# A cached result would cost nothing.
export CCACHE_DISABLE=1

# In this folder, the programs' includes lead to the single header.
python3 -B tools/single_header.py "$scratch/single/redlock"
echo '#include "redlock.hpp"' >"$scratch/single/redlock/mutex.hpp"

check_no_hiredis
for ((run = 1; run <= runs; ++run)); do
    measure_all_once
done
python3 -B bench/compile_cost/table.py ${table_options[@]+"${table_options[@]}"} "$scratch/results.tsv"
