#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Prints the commit of the last release, beside which the benchmarks run.
exec awk '/^[0-9]/ { commit = $2 } END { print commit }' "$(dirname -- "$0")/../tests/compat/releases.txt"
