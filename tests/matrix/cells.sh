#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Runs inside the root that run.sh creates. It checks each public header on its own, the suites with the
# POSIX calls, the simulator's model of Redis against the real server, OpenTelemetry, Catch2 3, the module
# and std::format.
#
#   tests/matrix/cells.sh JOBS
set -euo pipefail

cd -- "$(dirname -- "${BASH_SOURCE[0]}")/../.."
# shellcheck source=tests/runner/build.sh
. tests/runner/build.sh
jobs=$1
test_slots=$((2 * jobs))
printf 'clang++ %s, hiredis %s, %s\n' "$(clang++ -dumpversion)" "$(pkg-config --modversion hiredis)" "$(valkey-server --version)"

# OpenTelemetry's package looks for gRPC's RE2, which no test links. pkg-config needs a minute to find it.
export REDLOCK_CMAKE_FLAG=-DCMAKE_DISABLE_FIND_PACKAGE_re2=ON
cmake --preset matrix "$REDLOCK_CMAKE_FLAG" >build/configure.log 2>&1 || {
    cat -- build/configure.log
    exit 1
}
cmake --build build/matrix --target example_testing_{catch2,doctest,googletest} redlock_compat_release_0_3_opentelemetry \
    redlock_{header,unit,sim,integration,tls,async,asio,testing,memory,opentelemetry}_tests -- -j "$jobs" -k 0

status=0
export REDIS_SERVER=valkey-server
run_tests_in build/matrix 'header header-slow unit integration tls async asio testing memory' || status=1
run_tests_in build/matrix docs -R '^docs[.]code$' || status=1
run_tests_in build/matrix 'opentelemetry frameworks' || status=1
run_tests_in build/matrix sim -R AgainstRedis || status=1
unset REDIS_SERVER
CXX=clang++ tests/consumer/check.sh module build/module || status=1
CXX=clang++ tests/consumer/check.sh std_format build/std_format || status=1
exit "$status"
