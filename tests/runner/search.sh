# shellcheck shell=bash disable=SC2154  # tests/run.sh sets the options and the round
# SPDX-License-Identifier: Apache-2.0
# The parts of tests/run.sh --search, which try something new in each run. A release needs seven rounds of each.

schedules_per_round=150000
large_schedules_per_round=20
findings=tests/findings.txt

open_findings() { [[ ! -e $findings ]] || sed -n 's/^[^#[:space:]]/open finding: &/p' "$findings"; }

# found <part>: keeps each line of its input as a finding.
found() {
    local line commit
    commit=$(git describe --always --dirty --exclude '*' 2>/dev/null) || commit=unknown
    while IFS= read -r line; do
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
    build/release-clang/tests/sim/redlock_simulator --seed fresh "${amount[@]}" >"$log" 2>&1 || status=$?
    tail -n 200 -- "$log"
    [[ $status -ne 0 ]] || return 0
    # A crash names no schedule, but the log begins with the first seed.
    { grep -E '^--family .* violates |assertion failed|^it happened in|^too many' -- "$log" || echo "exit status $status"; } |
        sort -u | paste -s -d ' ' | sed "s/\$/ (${amount[*]}, $(head -n 1 -- "$log"))/" | found seeds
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
    build/ci/tests/chaos/redlock_chaos --seconds "$chaos_seconds" 2>&1 | tee build/chaos.log && return
    [[ $? -eq 130 ]] || sed -n '1p; $p' build/chaos.log | paste -s -d ' ' | found chaos
    return 1
}

leg_mutants() {
    python3 -B tests/mutants/run.py --day "$round" --jobs "$(compilers_that_fit)" 2>build/mutants.log && return
    cat build/mutants.log >>build/leg-reasons
    grep -E 'DOES NOT CATCH IT|does not pass on the unchanged library' build/mutants.log | found mutants
    return 1
}
