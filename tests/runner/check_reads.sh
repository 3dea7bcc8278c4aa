#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Checks reads.sh against the project: a pattern with a typo, or a folder that no part lists, would hide an edit.
set -euo pipefail
cd -- "$(dirname -- "${BASH_SOURCE[0]}")/../.."
# shellcheck source=tests/runner/legs.sh
. tests/runner/legs.sh
# shellcheck source=tests/runner/record.sh
. tests/runner/record.sh

fail() {
    printf 'FAILED: %s\n' "$*" >&2
    exit 1
}

project=$(project_files)
while read -r pattern; do
    grep -qE -- "$pattern" <<<"$project" || fail "no file matches $pattern"
done < <(tr -s ' ' '\n' <<<"$read_by_all ${reads[*]}" | sed 's/^!//' | sort -u | as_regexes)

# The linters and the compiler read every source, so they prove nothing here.
table=$(for leg in "${all_legs[@]}"; do
    [[ $leg == @(format|shell|python|tidy*|compile|docs|site) ]] || files_of "$leg" | sed "s/\$/ $leg/"
done)
unread=$(grep -E '^(include|src|cmake|tools|examples|packaging|bench|tests)/' <<<"$project" |
    grep -vE '[.]md$|^tests/(mutants/|boundary/|docs/|findings)' | grep -vxFf <(cut -d ' ' -f 1 <<<"$table")) || true
[[ -z $unread ]] || fail "no part in tests/runner/reads.sh reads $unread"

# repeats <file> <parts>
repeats() {
    local found
    found=$(awk -v file="$1" '$1 == file { print $2 }' <<<"$table" | xargs)
    [[ $found == "$2" ]] || fail "an edit to $1 repeats '$found', not '$2'"
}
repeats tests/integration/late_test.cpp 'main oldest-redis newest-redis tsan-clang asan-ubsan'
repeats tests/integration/basics_test.cpp \
    'main oldest-redis newest-redis tsan-clang asan-ubsan optimised libcxx'
repeats tests/chaos/judge.cpp 'faults network'
repeats tests/model/will.hpp 'model'
repeats README.md 'manual'
