# shellcheck shell=bash disable=SC2034,SC2154  # tests/run.sh sets the options and reads the tables
# SPDX-License-Identifier: Apache-2.0
# The parts of tests/run.sh.

# The function leg_<name> (with _ for -) runs a part, and fails if it does. reads.sh says which files a part reads.
gate_legs=(format shell python asan tsan-clang tidy suites)
# The parts that mostly wait come early, and those that run in the background meanwhile come last.
all_legs=(format shell python site compile docs runner bench faults network compat main oldest-redis newest-redis command
    examples manual unit packages bare consumer tsan-clang asan-ubsan tsan-rest sim model tidy tidy-deep mysql optimised
    opentelemetry macos freebsd libcxx musl aarch64 arm32)
# Unless a release is due, --all runs these only after a change to the files that reads.sh lists as "systems".
system_legs=(macos freebsd musl aarch64 arm32)
long_legs=(tsan posix long)
search_legs=(seeds fuzz chaos mutants boundary)
# These only compute and have no deadlines, and the others often leave a processor idle.
background_legs=(model tidy tidy-deep macos freebsd)
# These only build in the background, because their tests have deadlines.
prebuilt_legs=(asan-ubsan optimised opentelemetry libcxx musl aarch64 arm32)
declare -A about=(
    [format]='clang-format on the C and C++ files'
    [shell]='shellcheck on the shell scripts'
    [python]='flake8 on the Python files; mypy on those outside tests'
    [tidy]='clang-tidy, quickly, on the files that have changed lately'
    [tidy-deep]='clang-tidy in depth, on the library and the command'
    [site]='builds the documentation site and the API reference; warnings fail'
    [compile]='g++ builds everything, and a part must run each test'
    [docs]='the documents, the licence lines and the lists of mutants and planted mistakes match the code'
    [manual]='the tests that read a document'
    [runner]='the tests of this script'
    [bench]='the tests of the benchmarks'
    [unit]='g++: unit tests, and calls when memory runs out'
    [sim]='fixed schedules and the fuzz corpus; a seed gives the same schedule under g++ and a sanitized clang++'
    [main]='g++: the suites on real servers'
    [oldest-redis]='the integration suite and the command on Redis 6.2.6; needs micromamba'
    [newest-redis]='the same on Redis 8.8 and Valkey 9.1'
    [optimised]='g++ -O2: the short set, TLS, asynchronous calls, the command and the frozen programs'
    [command]='the redlock command'
    [examples]='the examples and their script'
    [consumer]="each public header alone, and a user's project with every way to get the library"
    [compat]='the programs and the client of the last release'
    [faults]='real nodes and clients under faults, rolling restarts and losses of data'
    [network]='resets, lost packets and stalls between hosts in network namespaces; needs root'
    [mysql]='the fence for MySQL and MariaDB, on MariaDB; MYSQL_SERVER names another server program'
    [asan-ubsan]='AddressSanitizer and UndefinedBehaviorSanitizer'
    [tsan-clang]='ThreadSanitizer with clang++, on the suites with real servers except TLS'
    [tsan-rest]='the same on the unit tests and TLS'
    [packages]='the Debian packages, the vcpkg port and the Conan recipe'
    [bare]='builds the Debian packages, and installs and uses them in a bare Debian; needs root'
    [opentelemetry]='OpenTelemetry and Catch2 3; needs micromamba'
    [libcxx]='clang++ 22 with libc++ and the POSIX calls: unit tests and the short set; needs micromamba'
    [musl]='musl, linked statically: asynchronous calls and the test nodes; needs micromamba'
    [aarch64]='64-bit ARM under qemu: the test nodes; needs micromamba'
    [arm32]='32-bit ARM under qemu: unit tests and the test nodes; needs micromamba'
    [macos]='compiles and links for macOS on ARM; needs micromamba'
    [freebsd]='compiles and links for FreeBSD; needs micromamba'
    [model]='explores and proves the models of fencing tokens, readers and permits'
    [tsan]='ThreadSanitizer with g++'
    [posix]='all tests with g++ and the POSIX calls instead of those of Linux'
    [long]='tests that take minutes each, and other slow checks'
    [seeds]='fresh schedules'
    [fuzz]='libFuzzer on each target'
    [chaos]='fresh faults on real nodes and clients; REDLOCK_CHAOS_SEED repeats an earlier run'
    [mutants]='a seventh of the mutants'
    [boundary]='fresh schedules with a random policy, and mistakes outside the core; checks safety alone'
    [asan]='AddressSanitizer on the unit tests and TLS'
    [suites]='g++: simulations, memory, the command, the documents, frozen programs, the last release, find_package'
    [tests]='g++: unit tests, simulations and integration tests'
)
# The groups in tools/packages.txt that each part needs, if it does not need the usual ones.
usual_needs='build run test headers servers main'
declare -A needs=(
    [format]='format'
    [shell]='shell'
    [python]='python'
    [tidy]='build test headers tidy'
    [tidy-deep]='build test headers tidy'
    [site]='docs'
    [asan]='build run test headers servers sanitize'
    [asan-ubsan]='build run test headers servers sanitize'
    [tsan-clang]='build run test headers servers sanitize'
    [tsan-rest]='build run test headers servers sanitize'
    [sim]='build run test sanitize'
    [fuzz]='build test sanitize'
    [bare]='build packages root'
    [opentelemetry]='build run test headers servers tidy'
    [libcxx]='build run test'
    [aarch64]='build run test aarch64'
    [arm32]='build run test arm32'
    [musl]='build run test'
    [macos]='build test'
    [freebsd]='build test'
    [packages]='build run packages lintian'
    [seeds]='build test main'
    [boundary]='build test main'
    [model]='build main'
    [long]="$usual_needs root"
    [mysql]='build run test headers tidy mysql'
    [network]='build run test network'
    [tests]='build run test'
    [chaos]='build run test headers'
)

real_time_suites='integration tls async asio testing c'
# To fit its time, the gate runs each suite under one sanitizer. --all runs each under both.
asan_suites='unit tls'
tsan_suites='integration async asio testing c'

# The labels of the tests that these parts run in the plain g++ build.
declare -A part_labels=(
    [docs]='docs mutants boundary'
    [manual]='manual'
    [runner]='runner'
    [bench]='bench'
    [unit]='unit memory pretended'
    [sim]='sim sim-slow fuzz'
    [main]="$real_time_suites integration-slow metrics unsanitized"
    [command]='command'
    [examples]='examples'
    [consumer]='consumer header header-slow'
    [compat]='compat'
    [faults]='chaos losses'
    [mysql]='mysql'
)

# shellcheck source=tests/runner/reads.sh
. tests/runner/reads.sh
# shellcheck source=tests/runner/versions.sh
. tests/runner/versions.sh

leg_format() {
    command -v clang-format-22 >/dev/null || { skip 'clang-format-22 is not installed' && return; }
    find include src tests bench examples tools packaging \( -name '*.[ch]pp' -o -name '*.[ch]' \) -print0 |
        xargs -0 -r -n 60 -P "$jobs" clang-format-22 --dry-run -Werror && return
    echo 'clang-format-22 -i FILE fixes it'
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
    command -v clang-tidy-22 >/dev/null && return
    skip 'clang-tidy-22 is not installed'
    return 1
}

leg_tidy() {
    local passed=4538cc29 # a commit that CI has passed; if this part grows slow, name a later one
    has_our_clang_tidy || return 0
    configure dev-clang
    { own_sources examples && new_tests; } | xargs -0 tests/tidy.py --quick "--since=$passed" build/dev-clang
}

# Each file includes the whole library, so the examples, the benchmarks and the tests take too long for each night.
leg_tidy_deep() {
    has_our_clang_tidy || return 0
    configure dev-clang
    if [[ $long == yes ]]; then own_sources examples bench && new_tests; else own_sources; fi |
        xargs -0 tests/tidy.py build/dev-clang
}

# own_sources [folder...]: lists the sources of the library, the command and these folders.
own_sources() {
    printf '%s\0' build/dev-clang/tests/header/all_headers.cpp
    find tools src/redlock_c.cpp "$@" \( -name '*.cpp' -o -name '*.c' \) -not -path 'bench/compare/*' -print0
}

# Lists the test sources that were added after this commit. clang-tidy checks no other tests.
new_tests() {
    local release=69b8ca7 paths=('tests/*.cpp' 'tests/*.c' ':!*opentelemetry*' ':!tests/mysql')
    paths+=(':!tests/consumer/module') # clang-tidy cannot import the module
    if git cat-file -e "$release"; then
        git diff -z --name-only --diff-filter=A "$release" -- "${paths[@]}"
        git ls-files -z --others --exclude-standard -- "${paths[@]}"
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

leg_compile() {
    build ci all
    python3 -B tests/runner/results.py unknown build/ci "${part_labels[*]} model long opentelemetry" | note_skips
}

# in_plain_build <part> [target...]: builds the targets, and runs the part's labels.
in_plain_build() {
    configure ci
    [[ $# -eq 1 ]] || build_targets ci "${@:2}"
    run_tests ci "${part_labels[$1]}"
}
leg_docs() { in_plain_build docs; }
leg_manual() { in_plain_build manual redlock_manual; }
leg_runner() { in_plain_build runner; }
leg_bench() { in_plain_build bench bench/all; }
leg_unit() { in_plain_build unit redlock_{unit,memory}_tests tests/platforms/all; }
leg_command() { in_plain_build command redlock_command tests/command/all; }
leg_examples() { in_plain_build examples redlock_command examples/all tests/testing_examples/all; }
leg_consumer() { in_plain_build consumer redlock_{c,c_static,command,compiled,header_tests}; }
leg_compat() { in_plain_build compat redlock_compat; }
leg_faults() { in_plain_build faults tests/chaos/all tests/losses/all; }

leg_sim() {
    in_plain_build sim redlock_sim_tests redlock_simulator redlock_fuzz
    local preset=asan-ubsan-clang each pids=()
    has_clang_sanitizers || preset='release-clang'
    build "$preset" redlock_simulator redlock_fuzz
    run_tests "$preset" fuzz
    for each in ci "$preset"; do
        "build/$each/tests/sim/redlock_simulator" --family all --seed 100000 --schedules 2000 >"build/$each/same.log" 2>&1 &
        pids+=("$!")
    done
    wait "${pids[0]}" && wait "${pids[1]}" && diff build/{ci,"$preset"}/same.log && return
    wait "${pids[1]}" || true
    tail -n 100 build/{ci,"$preset"}/same.log
    echo 'g++ and clang++ must pass the same schedules with the same digests' >>build/leg-reasons
    return 1
}

leg_bare() {
    tests/packages/make.sh
    noting_skips tests/roots/bare.sh packages
}

on_platform() {
    local options=()
    [[ $setup == yes ]] || options=(--no-setup)
    [[ -z ${is_in_background:-} ]] || options+=(--build-only)
    noting_skips tests/platforms/run.sh "$1" "${options[@]}"
}
leg_libcxx() { on_platform libcxx; }
leg_aarch64() { on_platform aarch64; }
leg_arm32() { on_platform arm32; }
leg_musl() { on_platform musl; }
leg_macos() { on_platform macos; }
leg_freebsd() { on_platform freebsd; }

# The part "bare" builds the default packages, optimised and with g++.
leg_packages() { CXX=clang++-22 noting_skips tests/packages/make.sh shared; }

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
    # The part "sim" runs the simulators with both sanitizers.
    if [[ $long == yes && -z ${is_in_background:-} ]]; then
        build "$preset" redlock_suites
        run_tests "$preset" 'sim sim-slow metrics'
    fi
}

leg_tsan() { sanitize tsan "$asan_suites $tsan_suites"; }

# Another test of Flight puts the same load on the same threads.
leg_tsan_clang() { with_clang_tsan "$tsan_suites" -E 'Flight.*takes_as_much_memory'; }
leg_tsan_rest() { with_clang_tsan "$asan_suites"; }

# with_clang_tsan <suites> [ctest argument...]
with_clang_tsan() {
    local preset=tsan-clang
    has_clang_sanitizers || preset=tsan
    sanitize "$preset" "$@"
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
    [[ -z ${is_in_background:-} ]] || return 0
    without_address_randomness run_tests "$1" "${2/integration/integration integration-slow}" "${@:3}"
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
    noting_skips tests/roots/bare.sh 12 examples readme tests
    noting_skips tests/roots/bare.sh 13 examples readme tests
}

leg_main() {
    build ci redlock_main
    run_tests ci "${part_labels[main]}"
}

# The other suites compile most of what they test themselves, without optimisation.
leg_optimised() {
    build optimised redlock_{integration,tls,async,asio}_tests redlock_{command,compat_gate} tests/command/all
    [[ -z ${is_in_background:-} ]] || return 0
    run_tests optimised 'integration tls async asio command'
    # The frozen programs use every public name.
    run_tests optimised compat -R 'compat[.](release_0_[0-9]+|c_recompiled)$'
}

leg_mysql() {
    in_plain_build mysql redlock_mysql_tests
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
    # These test the alert rules and our own checkers. --all runs them.
    run_tests ci 'sim unsanitized memory metrics command docs header mutants boundary gate' \
        -E '^(metrics.rules|docs.references_self_test|runner.reads|sim.First/BrokenAssumption.*)$'
}

leg_posix() {
    build posix all
    run_tests posix "$(xargs <<<"${part_labels[*]/mysql/}")"
}

leg_tests() {
    # The rest of the project may need packages that are not installed.
    configure ci -DREDLOCK_BUILD_TOOLS=OFF
    build_targets ci redlock_unit_tests redlock_sim_tests redlock_integration_tests
    local progress=()
    if [[ -t 1 ]]; then progress=(--progress); fi # one line instead of a thousand
    run_tests ci 'unit sim integration' -E '_deep_' "${progress[@]}"
}
