#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Prints the figures for Shards, in about ten minutes; the argument `tags` or `growth` selects one table.
# It starts and stops three clusters of six servers. Set $REDIS_SERVER to use another binary.
# It needs Linux with glibc, and 5,000 file descriptors.
set -eu

cd "$(dirname "$0")/.."
bench/configure.sh >&2
cmake --build --preset release --target redlock_bench_shards >&2
exec build/release/bench/redlock_bench_shards "$@"
