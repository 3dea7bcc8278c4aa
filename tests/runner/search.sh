# shellcheck shell=bash disable=SC2154  # tests/run.sh sets the options and the round
# SPDX-License-Identifier: Apache-2.0
# The parts of tests/run.sh --search, which try something new in each run. A release needs seven rounds of each.

schedules_per_round=150000
large_schedules_per_round=20
schedules_per_mistake=500
findings=tests/findings.txt

open_findings() { [[ ! -e $findings ]] || sed -n 's/^[^#[:space:]]/open finding: &/p' "$findings"; }

# found <part>: keeps each line of its input as a finding, at once, because the run may be interrupted.
found() {
    local line commit
    commit=$(git describe --always --dirty --exclude '*' 2>/dev/null) || commit=unknown
    while IFS= read -r line; do
        [[ -z $(tail -c 1 -- "$findings" 2>/dev/null) ]] || echo >>"$findings" # its last line lacks the newline
        printf '%s %s %s: %s\n' "$(date -u +%F)" "$commit" "$1" "$line" | tee -a "$findings" >>build/leg-reasons
    done
}

# in_parallel <function> <argument>...: calls it with each argument, on all processors. Fails if a call does.
in_parallel() {
    local argument status=0 running=0
    for argument in "${@:2}"; do
        if ((++running > jobs)); then wait -n || status=1; fi
        "$1" "$argument" &
    done
    for ((running = running < jobs ? running : jobs; running > 0; --running)); do wait -n || status=1; done
    return "$status"
}

leg_seeds() {
    build release-clang redlock_simulator
    # shellcheck disable=SC2046  # several words
    in_parallel try_fresh_schedules large $(seq "$jobs")
}

# try_fresh_schedules <large, or the number of a share of the other families>
try_fresh_schedules() {
    local log=build/seeds-$1.log amount=(--family all --schedules "$((schedules_per_round / jobs + 1))") status=0
    [[ $1 != large ]] || amount=(--family large --schedules "$large_schedules_per_round")
    local told='assertion failed|^it happened in|^too many' violation='^--family .* violates '
    # The simulator prints a violation again after it has shrunk the schedule.
    stdbuf -oL build/release-clang/tests/sim/redlock_simulator --seed fresh "${amount[@]}" 2>&1 | tee -- "$log" |
        sed -u -n -E "/$told/p; 0,/$violation/{/$violation/p}" | found seeds || status=$?
    tail -n 200 -- "$log"
    [[ $status -ne 0 ]] || return 0
    # A crash names no schedule, but the log begins with the first seed.
    grep -qE "$told|$violation" -- "$log" || echo "exit status $status (${amount[*]}, $(head -n 1 -- "$log"))" | found seeds
    return 1
}

leg_fuzz() {
    if ! has_clang_fuzzer; then
        skip 'clang++ has no libFuzzer here'
        return 0
    fi
    build fuzz redlock_fuzz
    in_parallel fuzz build/fuzz/tests/fuzz/redlock_fuzz_*
}

# Runs one target until an input violates a property. The inputs that libFuzzer adds to the corpus stay in build/ for the
# next run.
fuzz() {
    local target=${1##*redlock_fuzz_} status=0
    local log=build/fuzz/$target.log input=build/fuzz/found-$target
    mkdir -p "build/fuzz/corpus/$target"
    rm -f -- "$input"
    "$1" -max_total_time="$fuzz_seconds" -timeout=60 -rss_limit_mb=2048 -print_final_stats=1 -exact_artifact_path="$input" \
        "build/fuzz/corpus/$target" "tests/fuzz/corpus/$target" >"$log" 2>&1 || status=1
    printf '%-10s %s\n' "$target" "$(grep -aE '(INITED|DONE)' -- "$log" | tail -n 1)"
    [[ $status -ne 0 ]] || return 0
    grep -av '^#[0-9]' -- "$log" | tail -n 60
    printf '%s: %s; the input in base64: %s\n' "$target" \
        "$(grep -a -m 1 -E '^(NOT SO|==[0-9]+== ?ERROR)|runtime error' -- "$log" | cut -c 1-300)" "$(base64 -w 0 -- "$input")" |
        found fuzz
    return 1
}

leg_chaos() {
    configure ci -DREDLOCK_BUILD_TOOLS=OFF
    build_targets ci redlock_chaos
    try_fresh_faults build/ci/tests/chaos/redlock_chaos --seconds "$chaos_seconds"
    [[ $counts == yes ]] || return 0
    # These integration tests draw from a seed too.
    build_targets ci redlock_integration_tests
    try_fresh_faults build/ci/tests/redlock_integration_tests --gtest_brief=1 \
        '--gtest_filter=FastPaths.*:FencingFaults.*:FencingStress.*:ClusterChaos.*:ClusterGrowth.*'
}

# try_fresh_faults <command...>
try_fresh_faults() {
    local seed=$((RANDOM * 32768 + RANDOM))
    local seeds=("REDLOCK_CHAOS_SEED=${REDLOCK_CHAOS_SEED:-$seed}" "REDLOCK_STRESS_SEED=${REDLOCK_STRESS_SEED:-$seed}")
    env "${seeds[@]}" "$@" 2>&1 | tee build/chaos.log && return
    [[ $? -eq 130 ]] || echo "${seeds[*]} $*: $(tail -n 1 build/chaos.log)" | found chaos
    return 1
}

leg_mutants() {
    echo 'build/mutants.log shows the progress'
    python3 -B tests/mutants/run.py --day "$round" --jobs "$(compilers_that_fit)" 2>&1 | tee build/mutants.log |
        sed -u -n -E 's/^\[.*\] (.*DOES NOT CATCH IT.*)/\1/p; /does not pass on the unchanged library/p' | found mutants &&
        tail -n 1 build/mutants.log && return
    tail -n 20 build/mutants.log >>build/leg-reasons
    return 1
}

leg_boundary() {
    python3 -B tests/boundary/run.py --seed fresh --schedules "$schedules_per_mistake" --jobs "$jobs" 2>&1 |
        tee build/boundary.log | sed -u -n 's/^found: //p' | found boundary && cat build/boundary.log && return
    cat build/boundary.log
    grep -q '^found: ' build/boundary.log || tail -n 20 build/boundary.log >>build/leg-reasons
    return 1
}
