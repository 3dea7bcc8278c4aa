#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Offers 0.1 to 10 times the capacity, prints grants per second, waits and errors, and writes goodput.jsonl and
# goodput.svg.
#
#   bench/goodput.sh         seven loads in each of nine settings, about three minutes
#   --quick                  only 0.1, 1 and 10 times the capacity
#   --only SETTING           lock, readers or permits; 0.2ms, 2ms or 60ms; or both, as in permits/2ms
#   --out DIR                where the results go (default: build/goodput)
#
# The exit status is 1 if the benchmark failed, or a value is impossible or missing. A target of bench/targets.txt
# that was missed is printed as missed, and does not change the exit status.
# The benchmark starts and stops its own servers; set $REDIS_SERVER to use another binary.
set -eu

cd "$(dirname "$0")/.."
out=build/goodput
quick=
only=

while [ $# -gt 0 ]; do
    case $1 in
        --quick) quick=--quick ;;
        --only) only=${2:?--only needs a setting}; shift ;;
        --out) out=${2:?--out needs a folder}; shift ;;
        -h | --help) sed -n '3,/^set/{/^set/d;s/^# \{0,1\}//;p}' bench/goodput.sh; exit 0 ;;
        *) echo "bench/goodput.sh: unknown option $1 (see --help)" >&2; exit 2 ;;
    esac
    shift
done

mkdir -p "$out"
build() {
    bench/configure.sh && cmake --build --preset release --target redlock_bench_goodput
}
if ! build >"$out/build.log" 2>&1; then
    cat "$out/build.log" >&2
    echo "bench/goodput.sh: the build failed (is hiredis installed?)" >&2
    exit 1
fi

build/release/bench/redlock_bench_goodput ${quick:+"$quick"} ${only:+--only "$only"} >"$out/goodput.jsonl"

status=0
python3 -B bench/goodput_report.py ${only:+--partial} "$out/goodput.jsonl" --svg "$out/goodput.svg" || status=$?
echo
echo "Written: $out/goodput.jsonl, $out/goodput.svg"
exit "$status"
