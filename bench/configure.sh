#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Configures the release preset of the current folder, for run.sh and compare.sh.
#
# If the compiler in PATH has changed, CMake deletes its cache and configures without the preset's variables,
# so the build has no optimisation. A second run restores them.
set -eu

for _ in first second; do
    cmake --preset release
    if grep -q '^CMAKE_BUILD_TYPE:[A-Z]*=Release$' build/release/CMakeCache.txt; then exit 0; fi
done
echo "bench/configure.sh: the build type is not Release; delete build/release and try again" >&2
exit 1
