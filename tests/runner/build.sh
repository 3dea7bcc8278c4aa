# shellcheck shell=bash
# SPDX-License-Identifier: Apache-2.0
# Builds the presets and runs their tests, for tests/run.sh.

jobs=$(nproc)
test_slots=$((2 * jobs)) # tests/CMakeLists.txt says which tests take one and which two

# Prints how many compilers may run at once. One of them takes up to 2.5 GB.
compilers_that_fit() {
    local kilobytes limit fit
    kilobytes=$(awk '$1 == "MemTotal:" { print $2 }' /proc/meminfo)
    limit=$(cat /sys/fs/cgroup/memory.max 2>/dev/null) || true # a container's
    if [[ $limit =~ ^[0-9]+$ ]] && ((limit / 1024 < kilobytes)); then kilobytes=$((limit / 1024)); fi
    fit=$((kilobytes / 2500000))
    echo $((fit < 1 ? 1 : fit < jobs ? fit : jobs))
}

# build <preset> <target>...
build() {
    configure "$1"
    build_targets "$@"
}

# configure <preset> [cmake argument...]
# If the compiler in PATH has changed, CMake deletes its cache and configures without the preset's variables, such as
# the sanitizers. A fresh run restores them.
configure() {
    local log=build/configure-$1.log status=0
    cmake --preset "$@" >"$log" 2>&1 || status=1
    if grep -q 'require your cache to be deleted' -- "$log"; then
        status=0
        cmake --preset "$@" --fresh >"$log" 2>&1 || status=1
    fi
    [[ $status -eq 0 ]] || cat -- "$log"
    return "$status"
}

# build_targets <preset> <target>...
build_targets() {
    local preset=$1
    shift
    local -x CMAKE_BUILD_PARALLEL_LEVEL=${CMAKE_BUILD_PARALLEL_LEVEL:-$(compilers_that_fit)}
    cmake --build --preset "$preset" --target "$@" -- -k 0 && return
    # Collect the errors, to repeat them at the end of a long output.
    cmake --build --preset "$preset" --target "$@" -- -k 0 2>&1 | grep -E '(error|FAILED|Killed)' |
        cut -c 1-300 | head -n 12 >>build/leg-reasons
    return 1
}

# note_skips: adds the "skipped:" lines of its input to the running part's list. A script outside tests/run.sh prints
# them instead, for noting_skips.
note_skips() { if [[ -n ${skips_file:-} ]]; then cat >>"$skips_file"; else cat; fi; }

# run_tests <preset> <labels> [ctest argument...]
run_tests() { run_tests_in "build/$1" "$2" --preset "$1" "${@:3}"; }

# run_tests_in <build folder> <labels> [ctest argument...]: runs the tests that have one of the labels. It notes each
# test that was skipped, and each label without a test.
run_tests_in() {
    local folder=$1 labels=$2 status=0 report
    shift 2
    [[ ${1:-} == --preset ]] || set -- --test-dir "$folder" --no-tests=error --output-on-failure "$@"
    rm -rf -- "$folder/results"
    mkdir -p -- "$folder/reports"
    report=$(mktemp "$PWD/$folder/reports/XXXXXX.xml")
    # A run must be repeatable. Only the search draws new seeds.
    local -x REDLOCK_CHAOS_SEED=${REDLOCK_CHAOS_SEED:-1} REDLOCK_STRESS_SEED=${REDLOCK_STRESS_SEED:-1}
    ${ctest_launcher:-} ctest "$@" -j "$test_slots" -L "^(${labels// /|})\$" --output-junit "$report" \
        --test-output-size-passed 1000000 || status=1
    python3 -B tests/runner/results.py skips "$report" "$folder" "$labels" >"$report.skips" || status=1
    note_skips <"$report.skips"
    return "$status"
}

# The package is optional, because not every distribution ships the runtimes separately from clang.
has_clang_sanitizers() {
    echo 'int main() {}' | clang++-22 -fsanitize=thread -x c++ - -o /dev/null 2>/dev/null
}

# libFuzzer comes with the sanitizer runtimes.
has_clang_fuzzer() {
    echo 'extern "C" int LLVMFuzzerTestOneInput(const char*, unsigned long) { return 0; }' |
        clang++-22 -fsanitize=fuzzer -x c++ - -o /dev/null 2>/dev/null
}

# Prints the failed tests of the part that has just run, and the messages of the first few.
failed_tests() {
    find build -path '*/reports/*.xml' -newer build/leg-began -size +0 \
        -exec python3 -B tests/runner/results.py failures {} +
}
