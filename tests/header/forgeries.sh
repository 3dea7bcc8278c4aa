#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Checks that a compiler refuses the marked lines of forgeries.cpp for the marked reason, and no other line:
# forgeries.sh COMPILER
set -euo pipefail
export LC_ALL=C

cd -- "$(dirname -- "${BASH_SOURCE[0]}")"
fail() {
    printf '%s\nFAILED: %s\n' "$output" "$*" >&2
    exit 1
}

flags=(-std=c++23 -fsyntax-only -DFORGED -DREDLOCK_COMPILED -isystem ../../include)
if [[ $("$1" --version) == *clang* ]]; then flags+=(-ferror-limit=0); fi
output=$("$1" "${flags[@]}" forgeries.cpp 2>&1) && fail 'it compiles'

marks=$(grep -nE '// fails: [a-z]+$' forgeries.cpp | sed 's/:.* / /')
while read -r line reason; do
    case $reason in
        const) words="const|read-only|no viable overloaded" ;;
        explicit) words="explicit|no matching constructor" ;;
        *) words=$reason ;;
    esac
    grep -qE "^forgeries.cpp:$line:[0-9]+: error: .*($words)" <<<"$output" || fail "line $line is not refused as $reason"
done <<<"$marks"

refused=$(sed -n 's/^forgeries.cpp:\([0-9]*\):[0-9]*: error: .*/\1/p' <<<"$output" | sort -nu)
[[ $refused == "$(cut -d' ' -f1 <<<"$marks")" ]] || fail 'an honest line is refused'
