#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Runs inside the root that run.sh creates. It checks each public header on its own, the unit tests, the
# integration tests, the simulator's model of Redis against the real server, and the module.
#
#   tests/matrix/cells.sh JOBS
set -euo pipefail

cd -- "$(dirname -- "${BASH_SOURCE[0]}")/../.."
jobs=$1
printf 'clang++ %s, hiredis %s, %s\n' "$(clang++ -dumpversion)" "$(pkg-config --modversion hiredis)" "$(valkey-server --version)"

cmake --preset matrix >build/configure.log 2>&1 || {
    cat -- build/configure.log
    exit 1
}
cmake --build build/matrix --target redlock_header_tests redlock_unit_tests redlock_sim_tests redlock_integration_tests -- \
    -j "$jobs" -k 0

status=0
run_tests() {
    REDIS_SERVER=valkey-server ctest --test-dir build/matrix -j "$((2 * jobs))" -LE '^long$' --no-tests=error \
        --output-on-failure "$@" || status=1
}
run_tests -L '^(header|unit|integration)$'
run_tests -R 'AgainstRedis'
CXX=clang++ tests/consumer/check.sh module build/module || status=1
exit "$status"
