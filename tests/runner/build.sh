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
# the sanitizers. A second run restores them.
configure() {
    local log=build/configure-$1.log status
    for _ in first second; do
        status=0
        cmake --preset "$@" >"$log" 2>&1 || status=1
        grep -q 'require your cache to be deleted' -- "$log" || break
        status=1
    done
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

# run_tests <preset> [ctest argument...]
run_tests() {
    local preset=$1
    shift
    ctest --preset "$preset" -j "$test_slots" "$@"
}

# The package is optional, because not every distribution ships the runtimes separately from clang.
has_clang_sanitizers() {
    echo 'int main() {}' | clang++ -fsanitize=thread -x c++ - -o /dev/null 2>/dev/null
}

# libFuzzer comes with the sanitizer runtimes.
has_clang_fuzzer() {
    echo 'extern "C" int LLVMFuzzerTestOneInput(const char*, unsigned long) { return 0; }' |
        clang++ -fsanitize=fuzzer -x c++ - -o /dev/null 2>/dev/null
}

# Older ThreadSanitizer runtimes fail if the kernel randomises too many address bits.
without_address_randomness() {
    local wrapper=()
    if setarch -R true 2>/dev/null; then wrapper=(setarch -R); fi
    "${wrapper[@]}" "$@"
}

# Prints the failed tests and other failures of the part that has just run.
reasons_of_failure() {
    cat -- build/leg-reasons
    find build -path '*/Testing/Temporary/LastTestsFailed.log' -newer build/leg-began \
        -exec sed 's/^[0-9]*://' {} +
    # Under a sanitizer one process runs many tests, so take their names from its output.
    find build -path 'build/*san*/Testing/Temporary/LastTest.log' -newer build/leg-began \
        -exec sed -n 's/^\[  FAILED  \] \([^ ,]*[.][^ ,]*\).*/\1/p' {} + | sort -u
}

# Prints the messages of the first few failed tests.
first_failures() {
    find build -path '*/Testing/Temporary/LastTest.log' -newer build/leg-began -exec awk '
        / Testing: / { name = substr($0, index($0, " Testing: ") + 10) }
        /: Failure$/ && name != last && count++ < 5 {
            last = name
            print "\n" name "\n" $0
            for (i = 0; i < 6 && (getline line) > 0 && line != ""; ++i) print substr(line, 1, 300)
        }' {} +
}
