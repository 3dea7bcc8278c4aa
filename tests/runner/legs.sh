# shellcheck shell=bash disable=SC2034,SC2154  # tests/run.sh sets the options and reads the tables
# SPDX-License-Identifier: Apache-2.0
# The parts of tests/run.sh.

# --all runs the parts in this order. The function leg_<name> (with _ for -) runs a part, and fails if it
# does.
legs_in_order=(format shell python site asan-ubsan tsan-clang fuzz bare matrix libcxx newest-gcc aarch64 arm32 musl macos freebsd
    packages seeds mutants model tidy tsan posix long docs main mysql network asan suites tests chaos)
gate_legs=(format shell python asan tsan-clang tidy suites)
# --all repeats these if only a document has changed, and these on each new day.
legs_of_documents=(site docs)
legs_of_the_day=(seeds mutants)
declare -A about=(
    [format]='clang-format on the C++ files'
    [shell]='shellcheck on the shell scripts'
    [python]='flake8 on the Python files; mypy on those outside tests'
    [tidy]='clang-tidy on all headers, the examples, the command and the newer tests'
    [site]='builds the documentation site and the API reference; warnings fail'
    [asan-ubsan]='AddressSanitizer and UndefinedBehaviorSanitizer'
    [tsan-clang]='ThreadSanitizer with clang++'
    [fuzz]='libFuzzer, each target for 15 seconds'
    [bare]='the two commands of the README, and the packages, in a bare Debian 13: g++ 14, hiredis 1.2, Redis 8'
    [matrix]='clang++ 19, optimised, with the POSIX calls, Valkey 8 and OpenTelemetry, in a Debian 13 root'
    [libcxx]='clang++ 22 with libc++: unit tests, simulations and integration tests; needs micromamba'
    [newest-gcc]='g++ 16: unit tests, simulations and integration tests; needs micromamba'
    [aarch64]='64-bit ARM under qemu: unit tests and the test nodes'
    [arm32]='32-bit ARM under qemu: unit tests and the test nodes'
    [musl]='musl, linked statically: unit tests, asynchronous calls and the test nodes; needs micromamba'
    [macos]='compiles and links for macOS on ARM; needs micromamba'
    [freebsd]='compiles and links for FreeBSD; needs micromamba'
    [packages]='the Debian packages, the vcpkg port and the Conan recipe'
    [seeds]='ten minutes of fresh schedules; one seed must give one schedule under g++ and clang++'
    [mutants]='a seventh of the mutants, another on each day of the week'
    [docs]='the tests of the documents, and the tests that read one'
    [model]='explores and proves the models of fencing tokens, readers and permits'
    [tsan]='long: ThreadSanitizer with g++'
    [posix]='long: all tests with g++ and the POSIX calls instead of those of Linux'
    [long]='long: tests that take minutes each, all mutants, and other slow checks'
    [main]='g++: all tests except those of the model, the documents and MySQL; with micromamba, some on Redis 6.2, Redis 8.8 and Valkey 9.1'
    [mysql]='the fence for MySQL and MariaDB, on MariaDB; MYSQL_SERVER names another server program'
    [network]='resets, lost packets and stalls between hosts in network namespaces; needs root'
    [asan]='AddressSanitizer on the unit tests and TLS'
    [suites]='g++: simulations, memory, the command, the documents, frozen programs, the last release, find_package'
    [tests]='g++: unit tests, simulations and integration tests'
    [chaos]='fault injection on real nodes and clients; REDLOCK_CHAOS_SEED repeats an earlier run'
)
# The groups in tools/packages.txt that each part needs.
declare -A needs=(
    [format]='format'
    [shell]='shell'
    [python]='python'
    [tidy]='build test headers tidy'
    [site]='docs'
    [asan-ubsan]='build run test headers servers sanitize'
    [tsan-clang]='build run test headers servers sanitize'
    [fuzz]='build test sanitize'
    [bare]='root'
    [matrix]='root build test tidy'
    [libcxx]='build run test servers'
    [newest-gcc]='build run test servers'
    [aarch64]='build run test aarch64'
    [arm32]='build run test arm32'
    [musl]='build run test'
    [macos]='build test'
    [freebsd]='build test'
    [packages]='build packages lintian'
    [seeds]='build test main'
    [mutants]='build run test headers servers main'
    [docs]='build run test headers servers main'
    [model]='build main'
    [tsan]='build run test headers servers'
    [posix]='build run test headers servers main'
    [long]='build run test headers servers main root'
    [main]='build run test headers servers main'
    [mysql]='build run test headers tidy mysql'
    [network]='build run test network'
    [asan]='build run test headers servers sanitize'
    [suites]='build run test headers servers main'
    [tests]='build run test'
    [chaos]='build run test'
)

leg_format() {
    # Other versions of clang-format format differently.
    local wanted=14 found
    found=$(clang-format --version | sed 's/.*version \([0-9]*\).*/\1/')
    if [[ $found != "$wanted" ]]; then
        skip "this is clang-format $found; the format needs version $wanted"
        return 0
    fi
    find include tests bench examples tools packaging \( -name '*.hpp' -o -name '*.cpp' \) -print0 |
        xargs -0 -r -n 60 -P "$jobs" clang-format --dry-run -Werror && return
    echo 'clang-format -i FILE fixes it'
    return 1
}

leg_shell() {
    { find bench docs examples tests tools \( -name '*.sh' -o -name '*.bash' \) -print0 && printf '.ci/run\0'; } |
        xargs -0 -n 8 -P "$jobs" shellcheck --external-sources
}

# mypy skips these files, which are not fully typed.
untyped_python='./bench/compare/clients.py
./bench/compile_cost/table.py
./bench/compile_cost/table_test.py
./bench/report.py
./bench/report_test.py
./docs/internals/architecture.py
./docs/reference.py
./docs/terminal.py
./packaging/conan/conanfile.py
./packaging/conan/test_package/conanfile.py'

leg_python() {
    find . -name '*.py' -not -path './build/*' -print0 | xargs -0 flake8
    # Check one file at a time, because several have the same name.
    find . -name '*.py' -not -path './build/*' -not -path './tests/*' -print0 |
        { grep -zvxF "$untyped_python" || true; } |
        xargs -0 -r -n 1 -P "$jobs" mypy --strict --no-error-summary
}

# Each version of clang-tidy has different checks.
has_our_clang_tidy() {
    local wanted=14 found
    found=$(clang-tidy --version | sed -n 's/.*version \([0-9]*\).*/\1/p')
    [[ $found == "$wanted" ]] && return
    skip "this is clang-tidy $found; the checks need version $wanted"
    return 1
}

leg_tidy() {
    has_our_clang_tidy || return 0
    configure dev-clang
    # Each benchmark includes the whole library and takes half a minute to check.
    local folders=(examples tools) options=()
    if [[ $long == yes ]]; then folders+=(bench); fi
    if [[ $gate == yes ]]; then
        build_targets dev-clang redlock_tidy_plugin
        options=(--quick)
    fi
    { printf '%s\0' build/dev-clang/tests/header/all_headers.cpp && new_tests &&
        find "${folders[@]}" -name '*.cpp' -not -path 'bench/compare/*' -print0; } |
        xargs -0 tests/tidy.py "${options[@]}" build/dev-clang
}

# Lists the test sources that were added after this commit. clang-tidy checks no other tests.
new_tests() {
    local release=69b8ca7
    if git cat-file -e "$release"; then
        git diff -z --name-only --diff-filter=A "$release" -- 'tests/*.cpp' ':!*opentelemetry*' ':!tests/mysql'
        git ls-files -z --others --exclude-standard -- 'tests/*.cpp' ':!*opentelemetry*' ':!tests/mysql'
    else
        skip 'clang-tidy on the tests, because git cannot tell which are new' >&2
    fi
}

leg_site() {
    # docs/site.sh would install it.
    if command -v doxygen >/dev/null; then docs/site.sh; else skip 'the site needs doxygen'; fi
}

leg_model() {
    ulimit -t 900 # processor time, because in the background it may wait for long
    tests/model/run.sh && return
    [[ $? -eq 77 ]] && skip 'a model, because a tool is missing' # 77 only if CI is not set
}

leg_seeds() {
    build release-clang redlock_simulator
    build ci redlock_simulator
    local same=(--seed "$((RANDOM * 100000))" --schedules 2000) pids=() pid status=0 job
    rm -f build/seeds-*.log
    simulate ci g++ "${same[@]}" || status=1
    simulate release-clang clang++ "${same[@]}" || status=1
    diff build/seeds-{g++,clang++}.log || { echo "g++ and clang++ differ with ${same[*]}" >>build/leg-reasons && status=1; }
    for ((job = 0; job < jobs; ++job)); do
        simulate release-clang "$job" --seed fresh --seconds 600 &
        pids+=("$!")
    done
    for pid in "${pids[@]}"; do wait "$pid" || status=1; done
    tail -n 200 build/seeds-*.log
    grep -hE '^--family .* violates |assertion failed|^it happened in|^too many' build/seeds-*.log |
        sort -u >>build/leg-reasons || true
    return "$status"
}

# simulate <preset> <name of the log> <argument>...
simulate() { "build/$1/tests/sim/redlock_simulator" --family all "${@:3}" >"build/seeds-$2.log" 2>&1; }

leg_mutants() {
    python3 -B tests/mutants/run.py --day "$(date -u -d "$today" +%u)" --jobs "$(compilers_that_fit)" 2>>build/leg-reasons
}

leg_docs() {
    build ci redlock_manual
    run_tests ci 'docs manual'
}

leg_bare() { noting_skips tests/roots/bare.sh 13 --ccache examples tests packages; }

leg_matrix() {
    noting_skips tests/matrix/run.sh "$jobs"
    tidy_opentelemetry
}

# Debian 12 has no OpenTelemetry, so this takes its headers from the root of the part "matrix".
tidy_opentelemetry() {
    local headers=${XDG_CACHE_HOME:-${HOME:-/root}/.cache}/redlock/debian-13/usr/include
    [[ -d $headers/opentelemetry ]] && has_our_clang_tidy || return 0
    tests/tidy.py tests/opentelemetry/*.cpp tests/compat/*_opentelemetry.cpp tests/consumer/project/opentelemetry.cpp \
        -- -std=c++20 -Iinclude -Itests -DREDLOCK_COMPILED -DHAVE_ABSEIL -idirafter "$headers"
}

on_platform() {
    local options=()
    [[ $setup == yes ]] || options=(--no-setup)
    noting_skips tests/platforms/run.sh "$1" "${options[@]}"
}
leg_libcxx() { on_platform libcxx; }
leg_newest_gcc() { on_platform newest-gcc; }
leg_aarch64() { on_platform aarch64; }
leg_arm32() { on_platform arm32; }
leg_musl() { on_platform musl; }
leg_macos() { on_platform macos; }
leg_freebsd() { on_platform freebsd; }

# The part "bare" builds the default packages, optimised and with g++.
leg_packages() { CXX=clang++ noting_skips tests/packages/make.sh shared; }

# To fit its time, the gate runs each suite under one sanitizer. --all runs each under both.
asan_suites='unit tls'
tsan_suites='integration async asio testing'

leg_asan() {
    local preset=asan-clang
    has_clang_sanitizers || preset=asan-ubsan
    sanitize "$preset" "$asan_suites"
}

leg_asan_ubsan() {
    # clang++ compiles them in a third of the time.
    local preset=asan-ubsan-clang
    has_clang_sanitizers || preset=asan-ubsan
    sanitize "$preset" "$asan_suites $tsan_suites"
    # The part "fuzz" runs a simulator with both sanitizers.
    if [[ $long == yes ]]; then
        build "$preset" redlock_suites
        run_tests "$preset" 'sim sim-slow metrics fuzz'
    fi
}

leg_tsan() { sanitize tsan "$asan_suites $tsan_suites"; }

leg_tsan_clang() {
    local preset=tsan-clang
    has_clang_sanitizers || preset=tsan
    if [[ $gate == yes ]]; then
        # Another test of Flight puts the same load on the same threads.
        sanitize "$preset" "$tsan_suites" -E 'Flight.*takes_as_much_memory'
    else
        sanitize "$preset" "$asan_suites $tsan_suites"
    fi
}

# Older ThreadSanitizer runtimes fail if the kernel randomises too many address bits.
without_address_randomness() {
    local ctest_launcher=
    if setarch -R true 2>/dev/null; then ctest_launcher='setarch -R'; fi
    "$@"
}

# sanitize <preset> <suites> [ctest argument...]: builds and runs the suites, with the slow integration tests.
sanitize() {
    local suite targets=()
    for suite in $2; do targets+=("redlock_${suite}_tests"); done
    build "$1" "${targets[@]}"
    without_address_randomness run_tests "$1" "${2/integration/integration integration-slow}" "${@:3}"
}

# Runs one fuzz target per processor at a time.
leg_fuzz() {
    if ! has_clang_fuzzer; then
        skip 'clang++ has no libFuzzer here'
        return 0
    fi
    build fuzz redlock_fuzz
    local program status=0 running=0
    for program in build/fuzz/tests/fuzz/redlock_fuzz_*; do
        if [[ $running -ge $jobs ]]; then
            wait -n || status=1
            running=$((running - 1))
        fi
        fuzz "$program" "${program##*redlock_fuzz_}" &
        running=$((running + 1))
    done
    while [[ $running -gt 0 ]]; do
        wait -n || status=1
        running=$((running - 1))
    done
    return "$status"
}

# Runs one target until an input violates a property. The inputs that libFuzzer adds to the corpus stay in
# build/ for the next run, and a failing input is saved next to them.
fuzz() {
    local program=$1 target=$2 status=0
    mkdir -p "build/fuzz/corpus/$target"
    "$program" -max_total_time="$fuzz_seconds" -timeout=60 -rss_limit_mb=2048 -print_final_stats=1 \
        -artifact_prefix="build/fuzz/found-$target-" \
        "build/fuzz/corpus/$target" "tests/fuzz/corpus/$target" >"build/fuzz/$target.log" 2>&1 || status=1
    if [[ $status -ne 0 ]]; then
        grep -v '^#[0-9]' -- "build/fuzz/$target.log" | tail -n 60
        {
            printf 'fuzz.%s: ' "$target"
            grep -a -m 1 -E '^(NOT SO|==[0-9]+== ?ERROR)' -- "build/fuzz/$target.log" | cut -c 1-300 || true
            grep -a '^Base64' -- "build/fuzz/$target.log" | cut -c 1-2000 || true # the input
        } >>build/leg-reasons
    fi
    printf '%-10s %s\n' "$target" "$(grep -E '(INITED|DONE)' "build/fuzz/$target.log" | tail -n 1)"
    return "$status"
}

leg_long() {
    # Build file by file, because a unity build can hide a missing include.
    build dev redlock_suites redlock_internal_headers
    build release redlock_bench redlock_bench_goodput  # as in bench/run.sh: g++ gives more warnings at -O3
    build release-clang all
    run_tests release-clang 'unit sim sim-slow memory fuzz'
    run_tests_in build/release-clang long
    build tsan redlock_integration_tests
    without_address_randomness run_tests_in build/tsan long -R 'integration[.]StressLong'
    noting_skips tests/roots/bare.sh 12
}

# Every label but model, long, docs, manual and mysql.
main_labels='unit sim sim-slow integration integration-slow tls async asio testing metrics opentelemetry memory fuzz'
main_labels+=' unsanitized pretended header header-slow consumer compat command mutants runner chaos examples bench'

leg_main() {
    build ci all
    local status=0
    test_other_servers || status=1
    python3 -B tests/runner/results.py unknown build/ci "$main_labels model long docs manual mysql" | note_skips
    run_tests ci "$main_labels"
    return "$status"
}

# Debian's servers have neither DELEX nor DELIFEQ, and word some errors differently. So this runs the tests of
# those on servers from conda-forge. The fast paths also run on the oldest server there.
test_other_servers() {
    if ! command -v micromamba >/dev/null; then
        skip 'the tests on Redis 6.2, Redis 8.8 and Valkey 9.1 need micromamba'
        return 0
    fi
    local package prefix server tests status=0
    for package in redis-server=6.2.6 redis-server=8.8.0 valkey-server=9.1.0; do
        prefix=${XDG_CACHE_HOME:-${HOME:-/root}/.cache}/redlock/${package/=/-}
        server=$prefix/bin/${package%=*}
        if [[ ! -x $server && $setup == no ]]; then
            skip "$package is not installed, and --no-setup installs nothing"
            continue
        fi
        tests='FastPaths.*:UsualRequests.*:*/CounterLife.*'
        [[ $package == *=6.* ]] || tests+=':NativeRelease*:Managed.*:RealCluster.R5*:RealCluster.needs_*'
        echo "the tests on $package"
        { [[ -x $server ]] || micromamba create -q -y -p "$prefix" --override-channels -c conda-forge "$package"; } &&
            REDIS_SERVER=$server REDLOCK_EXPECT_NATIVE_RELEASE=1 timeout 300 build/ci/tests/redlock_integration_tests \
                --gtest_filter="$tests" --gtest_brief=1 \
                --gtest_output=xml:build/new-server.xml &&
            python3 -B tests/runner/results.py skips build/new-server.xml | note_skips && continue
        echo "the tests on $package" >>build/leg-reasons
        status=1
    done
    return "$status"
}

leg_mysql() {
    build ci redlock_mysql_tests
    run_tests ci mysql
    # The part "tidy" belongs to the gate, which does not install the client's headers.
    has_our_clang_tidy || return 0
    configure dev-clang
    tests/tidy.py build/dev-clang tests/mysql/*.cpp
}

leg_network() {
    local status=0 tests
    noting_skips tests/network/run.sh probe || return $(($? != 77))
    build ci redlock_network_client redlock_network_referee redlock_command
    for tests in cases loss; do
        tests/network/run.sh "$tests" build/ci 2>&1 | tee "build/network-$tests.log" || status=1
        grep -E '^(FAIL|ERROR|[A-Za-z.]*Error): ' "build/network-$tests.log" | cut -c 1-300 >>build/leg-reasons || true
    done
    return "$status"
}

# The sanitizers' builds run the other suites.
leg_suites() {
    build ci redlock_gate
    run_tests ci 'sim unsanitized memory metrics command docs header mutants runner gate'
}

leg_posix() {
    build posix all
    run_tests posix "$main_labels"
}

leg_tests() {
    # The rest of the project may need packages that are not installed.
    configure ci -DREDLOCK_BUILD_TOOLS=OFF
    build_targets ci redlock_unit_tests redlock_sim_tests redlock_integration_tests
    local progress=()
    if [[ -t 1 ]]; then progress=(--progress); fi # one line instead of a thousand
    run_tests ci 'unit sim integration' -E '_deep_' "${progress[@]}"
}

leg_chaos() {
    configure ci -DREDLOCK_BUILD_TOOLS=OFF
    build_targets ci redlock_chaos
    build/ci/tests/chaos/redlock_chaos --seconds "$chaos_seconds"
}
