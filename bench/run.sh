#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Builds the benchmarks, runs them, prints medians and ratios, and writes results.json and results.svg.
#
#   bench/run.sh             three short repetitions, about six minutes
#   bench/run.sh --full      nine long ones, about half an hour: for figures that you publish
#   bench/run.sh --quick     one short one, to check that everything works and no value is far off
#   --out DIR                where the results go (default: build/bench)
#   --filter REGEX           only these benchmarks
#
# The exit status is 1 if a benchmark failed, or a value is impossible or missing. A target of bench/targets.txt
# that was missed is printed as missed, and does not change the exit status.
# The benchmark starts and stops its own servers; set $REDIS_SERVER to use another binary.
set -eu

cd "$(dirname "$0")/.."
out=build/bench
repetitions=3 min_time=0.05 window_ms=100
filter=.
partial=
export REDLOCK_BENCH_COMMAND="bench/run.sh${*:+ $*}"

while [ $# -gt 0 ]; do
    case $1 in
        --full) repetitions=9 min_time=0.2 window_ms=300 ;;
        --quick) repetitions=1 min_time=0.05 window_ms=100 ;;
        --out) out=${2:?--out needs a folder}; shift ;;
        --filter) filter=${2:?--filter needs a regular expression} partial=--partial; shift ;;
        -h | --help) sed -n '3,/^set/{/^set/d;s/^# \{0,1\}//;p}' "$0"; exit 0 ;;
        *) echo "bench/run.sh: unknown option $1 (see --help)" >&2; exit 2 ;;
    esac
    shift
done

export REDLOCK_BENCH_REPETITIONS="$repetitions"
export REDLOCK_BENCH_WINDOW_MS="${REDLOCK_BENCH_WINDOW_MS:-$window_ms}"

mkdir -p "$out"
build() {
    bench/configure.sh && cmake --build --preset release --target redlock_bench
}
if ! build >"$out/build.log" 2>&1; then
    cat "$out/build.log" >&2
    echo "bench/run.sh: the build failed (are Google Benchmark and hiredis installed?)" >&2
    exit 1
fi

echo "Measuring in random order (repetitions: $repetitions) ..."
# Repetitions of all benchmarks are mixed, so that a slow phase of the machine affects a result and its bound alike.
build/release/bench/redlock_bench \
    --benchmark_filter="$filter" \
    --benchmark_repetitions="$repetitions" \
    --benchmark_min_time="$min_time" \
    --benchmark_enable_random_interleaving=true \
    --benchmark_out="$out/results.json" --benchmark_out_format=json >"$out/console.log" 2>&1 || {
    cat "$out/console.log" >&2
    exit 1
}

status=0
python3 -B bench/report.py ${partial:+"$partial"} "$out/results.json" --svg "$out/results.svg" || status=$?
echo
echo "Written: $out/results.json, $out/results.svg"
exit "$status"
