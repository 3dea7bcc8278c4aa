#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Plants each kind of skip, and expects the gate to fail unless the list allows it.
set -euo pipefail
# shellcheck source=tests/runner/check_parts.sh
. "$(dirname -- "${BASH_SOURCE[0]}")/check_parts.sh"

cat >tests/runner/legs.sh <<'END'
gate_legs=(only)
declare -A about=([only]=stand-in) reads=()
leg_only() { run_tests_in build/plant "$LABELS"; }
END
cat >plant.cpp <<'END'
#include <gtest/gtest.h>
TEST(Plant, passes) {}
TEST(Plant, skips) { GTEST_SKIP() << "planted"; }
TEST(Plant, fails) { FAIL() << "planted failure"; }
TEST(Off, DISABLED_test) {}
TEST(Early, exits) { std::exit(0); }
END
cat >CMakeLists.txt <<'END'
cmake_minimum_required(VERSION 4.4)
project(plant CXX)
enable_testing()
find_package(GTest REQUIRED)
add_executable(plant plant.cpp)
target_link_libraries(plant GTest::gtest_main)
function(entry label)
  add_test(NAME ${label}.entry COMMAND ${ARGN})
  set_tests_properties(${label}.entry PROPERTIES LABELS ${label} SKIP_RETURN_CODE 77)
endfunction()
entry(clean plant --gtest_filter=Plant.passes)
entry(shard plant --gtest_filter=Plant.*s-*fails --gtest_brief=1 --gtest_output=xml:results/shard.entry.xml)
entry(disabled plant --gtest_filter=Off.*:Plant.passes --gtest_output=xml:results/disabled.entry.xml)
entry(unreported plant --gtest_filter=Plant.skips)
entry(empty plant --gtest_filter=Renamed.*)
entry(hollow plant --gtest_filter=Renamed.* --gtest_output=xml:results/hollow.entry.xml)
entry(early plant --gtest_filter=Early.* --gtest_output=xml:results/early.entry.xml)
entry(script sh -c "exit 77")
entry(partial sh -c "seq 2000 && echo 'skipped: half of it'")
entry(failing plant --gtest_filter=Plant.fails)
END
exits_with 0 cmake -B build/plant
exits_with 0 cmake --build build/plant
: >tests/runner/allowed_skips.txt

# gate <status> <label>
gate() { LABELS="clean $2" exits_with "$1" tests/run.sh --gate --no-setup; }

gate 0 clean
gate 1 shard && said 'skipped: shard.Plant.skips: planted (not in tests/runner/allowed_skips.txt)'
gate 1 disabled && said 'disabled.Off.DISABLED_test: it is disabled'
gate 1 unreported && said 'unreported.entry: [  SKIPPED ]'
gate 1 empty && said 'empty.entry: [==========] 0 tests'
gate 1 hollow && said 'hollow.entry: it has no tests'
gate 1 early && said 'early.entry: it has exited before its last test'
gate 1 script && said 'script.entry: it has not run'
gate 1 partial && said 'partial.entry: half of it'
gate 1 unbuilt && said 'label unbuilt: no such test was built'
gate 1 failing && said '    Plant.fails'

printf '%s\n' 'fine other * shard.*' 'fine only elsewhere shard.*' 'fine only * script.*' >tests/runner/allowed_skips.txt
gate 1 shard
echo 'fine other,on* * shard.Plant.skips: *' >tests/runner/allowed_skips.txt
gate 0 shard
gate 1 'shard script'
