# shellcheck shell=bash disable=SC2034,SC2154  # record.sh reads the table; legs.sh has the lists of suites
# SPDX-License-Identifier: Apache-2.0
# What each part of tests/run.sh reads. A part runs again only if one of those files has changed, or a file that one of
# them includes. A part that is not listed here reads everything.
#
# A word is a file or a folder. "*" matches any text, also "/", and "!" in front excludes.

code='include src cmake *CMakeLists.txt CMakePresets.json'
library="$code !*README.md"
installed="$library LICENSE tools/command examples/metrics"

# folders_of <suite>...
folders_of() { echo "$library tests/support tests/shims" "${@/#/tests/}"; }

short_set="tests/integration/short_set.txt docs/operate/access.md
    $(sed -n 's|^[a-z]|tests/integration/&|p' tests/integration/short_set.txt)"
platform='tests/platforms/*.sh tests/compat/release_0_7_c.c tests/roots/parts.sh tools/conda.sh'
versions='tests/runner/versions.sh tools/conda.sh'
on_servers="$(folders_of integration command) tools/command docs/operate $versions"
consumed="$installed tests/consumer tests/compat/release_* tests/compat/with_node.sh tests/support/*.sh examples/quickstart.cpp
    tests/c/sites"
linted="$library *.h *.c *.hpp *.cpp *.clang-tidy tests/tidy.py"
cross_built="$(folders_of unit header) $platform examples/hello.cpp examples/testing/googletest.cpp"

# shellcheck disable=SC2086  # lists of words
declare -A reads=(
    [format]='*.h *.c *.hpp *.cpp *.clang-format'
    [shell]='*.sh *.bash .ci/run'
    [python]='*.py .flake8'
    [tidy]=$linted
    [tidy-deep]=$linted
    [site]='*.md docs include'
    [compile]="$library *.h *.c *.hpp *.cpp *.map"
    [unit]="$(folders_of unit memory) tests/platforms/*pp"
    [sim]=$(folders_of sim fuzz)
    [main]=$(folders_of $real_time_suites metrics host)' examples/metrics examples/c'
    [asan-ubsan]=$(folders_of $asan_suites $tsan_suites)' examples/c'
    [tsan-clang]=$(folders_of $tsan_suites)' examples/c'
    [tsan-rest]=$(folders_of $asan_suites)
    [command]="$(folders_of command) tools/command examples/metrics/rules.yml"
    [examples]="$(folders_of examples) examples tools/command tools/progress.sh"
    [consumer]="$consumed tests/header tools/single_header.py"
    [oldest-redis]=$on_servers
    [newest-redis]=$on_servers
    [optimised]="$(folders_of tls async asio command compat) $short_set tools/command examples/metrics/rules.yml"
    [compat]="$(folders_of compat) tools/release.sh"
    [faults]=$(folders_of chaos losses)
    [network]="$(folders_of network) tools/command"
    [mysql]="$(folders_of mysql) *.clang-tidy tests/tidy.py"
    [bench]="$(folders_of) bench"
    [runner]='tests/runner tests/network/run.sh tests/integration/short_set.txt tools/*.sh tools/packages.txt'
    [model]='!*.md tests/model'
    [packages]="$installed CHANGELOG.md packaging tools tests/packages tests/consumer/project
        tests/compat/release_0_7_c.c tests/compat/with_node.sh tests/support/old_mark.sh tests/runner/search.sh"
    [bare]="$installed packaging tools tests/packages tests/roots tests/support/old_mark.sh"
    [opentelemetry]="$(folders_of opentelemetry consumer) $versions tests/docs/blocks.py
        tests/compat/release_* tests/compat/with_node.sh docs/operate/monitoring.md examples/testing *.clang-tidy tests/tidy.py"
    [libcxx]="$(folders_of unit async testing) $short_set $platform"
    [musl]="$(folders_of async testing) $platform"
    [aarch64]="$(folders_of testing) $platform"
    [arm32]="$(folders_of unit testing) $platform"
    [macos]=$cross_built
    [freebsd]=$cross_built
    # This is no part. A change to these files makes --all run the other systems.
    [systems]='include/redlock/detail/platform include/redlock/detail/base cmake CMakeLists.txt CMakePresets.json
        tests/platforms/*.sh'
    # The other parts run these tests too, but only this one runs again if a document changes.
    [manual]="*.md $code tools/command examples tests/support tests/shims tests/command tests/consumer tests/examples/*.py
        tests/examples/check_leader.sh
        tests/sim/timelines* $(echo tests/integration/{readme_errors,rights,native_release,cluster,fencing_postgres}_test.cpp)"
    [seeds]="$(folders_of sim) !*_test.cpp tests/runner/search.sh"
    [fuzz]="$(folders_of fuzz sim) !*_test.cpp tests/runner/search.sh"
    [chaos]="$(folders_of chaos) tests/runner/search.sh
        $(echo tests/integration/{fast_paths,fencing_faults,fencing_stress,cluster_chaos}_test.cpp)"
    [mutants]="$(folders_of mutants sim) tests/*_test.cpp tests/runner/search.sh"
    [boundary]="$(folders_of boundary sim) !*_test.cpp tests/mutants/mutants.py tests/runner/search.sh"
)
