#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Uses the single header as a user does: single_header.sh <scratch directory>. It reads CXX,
# CMAKE_CXX_COMPILER_LAUNCHER and REDIS_SERVER.
set -euo pipefail

here=$(cd -- "$(dirname -- "${BASH_SOURCE[0]}")" && pwd)
source_dir=$(cd -- "$here/../.." && pwd)
cxx=("${CXX:-g++}" -std=c++23 -O0 -Wall -Wextra -Wpedantic -Wconversion -Wshadow -Werror)
launcher=(${CMAKE_CXX_COMPILER_LAUNCHER:+"$CMAKE_CXX_COMPILER_LAUNCHER"})
installed=(-isystem "$source_dir/include")

fail() {
    printf 'FAILED: %s\n' "$*" >&2
    exit 1
}

includes() { printf '#include "%s"\n' "$@"; }

# one_error <text> [compiler argument...]: the source on standard input gives exactly one error, with this text.
one_error() {
    local errors
    ! errors=$("${cxx[@]}" "${@:2}" -fsyntax-only -x c++ - 2>&1) || fail "no error, expected: $1"
    errors=$(grep 'error: ' <<<"$errors")
    [[ $errors == *"$1"* && $errors != *$'\n'* ]] || fail "expected only '$1', got: ${errors:0:2000}"
}

scratch=$1/redlock-scratch # other files in that directory stay
rm -rf -- "$scratch"
mkdir -p -- "$scratch/my program"
cd -- "$scratch/my program"
python3 -B "$source_dir/tools/single_header.py" ../headers

echo 'a program with only redlock.hpp'
cp -- ../headers/redlock.hpp "$here"/single_header/*.cpp .
"${launcher[@]}" "${cxx[@]}" -c main.cpp
"${launcher[@]}" "${cxx[@]}" -c other.cpp
"${launcher[@]}" "${cxx[@]}" "${installed[@]}" -c installed.cpp
"${cxx[@]}" main.o other.o installed.o -lhiredis -o program
output=$("$source_dir/tests/compat/with_node.sh" ./program) || fail "$output"
[[ $output == $'11 refused\n00 granted' ]] || fail "the program printed: $output"

echo 'the frozen program'
cp -- "$source_dir/tests/compat/release_0_7.cpp" .
"${cxx[@]}" -DINCLUDE_SINGLE_HEADER -fsyntax-only release_0_7.cpp

echo 'what it refuses'
includes redlock.hpp | one_error 'does not support REDLOCK_COMPILED' -DREDLOCK_COMPILED
includes redlock/fwd.hpp redlock.hpp | one_error 'both the single header and the installed headers' "${installed[@]}"
includes redlock.hpp redlock/mutex.hpp | one_error 'both the single header and the installed headers' "${installed[@]}"

echo 'the optional headers'
cp -- ../headers/redlock_*.hpp .
usable=()
for header in redlock_*.hpp; do
    # A file can use only one Asio. single_header_test.py checks the text of both.
    [[ $header != redlock_boost_asio.hpp || " ${usable[*]} " != *' redlock_asio.hpp '* ]] || continue
    # The installed header tells whether this machine has the library that it needs.
    if includes "redlock/${header#redlock_}" | "${cxx[@]}" "${installed[@]}" -E -x c++ - >/dev/null 2>&1; then
        usable+=("$header")
    else
        echo "skipped: $header, whose library is not installed"
    fi
done
includes "${usable[@]}" redlock.hpp | "${cxx[@]}" -fsyntax-only -x c++ -
