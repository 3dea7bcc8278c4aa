#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Measures how long a user waits after an edit of examples/production.cpp, with redlock::compiled and
# with redlock::redlock. It installs only the headers, from the release archive of the current commit.
#
#   bench/edit_cost.sh [BUILD_TYPE [RUNS]]    by default Release, and three runs; $CXX chooses the compiler
#
# The times are medians of the wall time of `cmake --build`, so use an idle machine. The exit status is 1 if an edit
# takes more than 3 times as long as the baseline of compile_cost.sh, or more than a tenth of the header-only time.
set -euo pipefail

root=$(cd -- "$(dirname -- "${BASH_SOURCE[0]}")/.." && pwd)
build_type=${1:-Release}
runs=${2:-3}
if [[ $build_type == -* || ! $runs =~ ^[1-9][0-9]*$ ]]; then
    sed -n '3,/^set/{/^set/d;s/^# \{0,1\}//;p}' "${BASH_SOURCE[0]}"
    exit 2
fi
scratch=$(mktemp -d)
trap 'rm -rf -- "$scratch"' EXIT
cd -- "$scratch"
export CCACHE_DISABLE=1 LC_ALL=C TIMEFORMAT=%R

# quietly <command>...: shows the output only after a failure.
quietly() { "$@" >log 2>&1 || { cat log >&3 && exit 2; }; }
exec 3>&2
# timed <name> <command>...: appends the seconds to the file of that name.
timed() { { time quietly "${@:2}"; } 2>>"$1"; }
median() { sort -n "$1" | sed -n "$((($(wc -l <"$1") + 1) / 2))p"; }

git -C "$root" archive --prefix=redlock/ HEAD | tar -x
quietly cmake -S redlock -B redlock/build -DREDLOCK_BUILD_TESTS=OFF -DREDLOCK_BUILD_BENCH=OFF -DREDLOCK_BUILD_EXAMPLES=OFF
quietly cmake --install redlock/build --prefix "$scratch/prefix"

mkdir app
cp redlock/examples/production.cpp app
cat >app/CMakeLists.txt <<'END'
cmake_minimum_required(VERSION 4.4)
project(app CXX)
find_package(redlock REQUIRED COMPONENTS compiled)
foreach(library IN ITEMS compiled redlock)
  add_executable(with_${library} production.cpp)
  target_link_libraries(with_${library} PRIVATE redlock::${library})
endforeach()
END
quietly cmake -S app -B build "-DCMAKE_PREFIX_PATH=$scratch/prefix" "-DCMAKE_BUILD_TYPE=$build_type"

timed first cmake --build build --target with_compiled
for ((run = 1; run <= runs; ++run)); do
    echo "// edit $run" >>app/production.cpp
    timed baseline "${CXX:-c++}" -std=c++23 -O2 -c redlock/bench/compile_cost/baseline.cpp
    timed compiled cmake --build build --target with_compiled
    timed headers cmake --build build --target with_redlock
done

awk -v first="$(median first)" -v baseline="$(median baseline)" -v compiled="$(median compiled)" \
    -v headers="$(median headers)" 'BEGIN {
    printf "the baseline                     %5.1f s\n", baseline
    printf "the first build, with compiled   %5.1f s\n", first
    printf "an edit, header-only             %5.1f s\n", headers
    printf "an edit, with compiled           %5.1f s: %.2f × the baseline, %.3f × header-only\n",
        compiled, compiled / baseline, compiled / headers
    exit compiled > 3 * baseline || compiled > headers / 10
}'
