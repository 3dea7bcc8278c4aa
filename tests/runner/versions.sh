# shellcheck shell=bash disable=SC2154  # tests/run.sh sets the options, and legs.sh has the labels
# SPDX-License-Identifier: Apache-2.0
# The parts of tests/run.sh that need packages from conda-forge.

# shellcheck source=tools/conda.sh
. tools/conda.sh

# from_conda <package=version>...: sets `prefix` to their folder. It stays empty if they must be skipped.
from_conda() {
    local folder=$conda_cache/${1/=/-}
    prefix=
    if ! conda_has "$folder" "$@"; then
        command -v micromamba >/dev/null || { skip "$1 comes from conda-forge, which needs micromamba" && return; }
        [[ $setup == yes ]] || { skip "$1 is not installed, and --no-setup installs nothing" && return; }
        conda_install "$folder" "$@"
    fi
    prefix=$folder
}

# with_conda <package=version> <command>...: runs the command with the package's program as its last argument.
with_conda() {
    local prefix
    from_conda "$1"
    [[ -n $prefix ]] || return 0
    echo "the tests with $1"
    "${@:2}" "$prefix/bin/${1%=*}"
}

# on_server <server>
on_server() {
    build ci redlock_integration_tests redlock_command tests/command/all
    REDIS_SERVER=$1 run_tests ci 'integration integration-slow command'
}

leg_oldest_redis() { with_conda redis-server=6.2.6 on_server; }

# Debian's servers have neither DELEX nor DELIFEQ, and word some errors differently.
leg_newest_redis() {
    local -x REDLOCK_EXPECT_NATIVE_RELEASE=1
    with_conda redis-server=8.8.0 on_server
    with_conda valkey-server=9.1.0 on_server
}

# Debian 12 has neither OpenTelemetry nor Catch2 3.
leg_opentelemetry() {
    local prefix status=0
    from_conda libopentelemetry-cpp=1.27.0 catch2=3.16.0
    [[ -n $prefix ]] || return 0
    local -x CMAKE_PREFIX_PATH=$prefix # also for the user's project
    build opentelemetry example_testing_catch2 redlock_compat_release_0_7 redlock_opentelemetry_tests
    [[ -z ${is_in_background:-} ]] || return 0
    run_tests opentelemetry opentelemetry || status=1
    run_tests opentelemetry compat -R '^compat[.]release_' || status=1
    run_tests opentelemetry frameworks -R catch2 || status=1
    # The part "docs" skips the examples of traces.
    CPLUS_INCLUDE_PATH=$prefix/include run_tests opentelemetry docs -R '^docs[.]code$' || status=1
    if has_our_clang_tidy; then
        tests/tidy.py tests/opentelemetry/*.cpp tests/consumer/project/opentelemetry.cpp \
            -- -std=c++23 -Iinclude -Itests -DREDLOCK_COMPILED -idirafter "$prefix/include" || status=1
    fi
    return "$status"
}
