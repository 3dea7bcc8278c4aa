#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Checks the algorithms in two ways: explores every state of small models (check.cpp) and proves the claims about
# fencing tokens by induction (prove.py, prove_readers.py). Takes minutes on one core.
#
# usage: run.sh [--long] [--markdown]
#   --long      also explore larger models
#   --markdown  print the results as Markdown
#
# Exit status: 0 if all results are as expected; 1 if any is not; 2 for a usage error or a model checker failure;
# 77 if a tool is missing (a compiler, or Python with z3) and the rest was as expected. If CI is set, a missing
# tool gives 1 instead, because CI must run every check.
# CXX and PYTHON choose the tools.
set -euo pipefail

here=$(cd -- "$(dirname -- "${BASH_SOURCE[0]}")" && pwd)
long=()
markdown=()
for argument in "$@"; do
    case $argument in
        --long) long=(--long) ;;
        --markdown) markdown=(--markdown) ;;
        -h | --help) sed -n '3,/^set /{/^#/s/^# \{0,1\}//p}' "${BASH_SOURCE[0]}"; exit 0 ;;
        *) echo "run.sh: unknown argument: $argument (try --help)" >&2; exit 2 ;;
    esac
done

missing=0
worst=0

note_status() {
    local status=$1
    if [[ $status == 77 ]]; then
        missing=1
    elif ((status > worst)); then
        worst=$status
    fi
}

heading() {
    if ((${#markdown[@]})); then
        printf '\n## %s\n\n' "$1"
    else
        printf '\n== %s\n\n' "$1"
    fi
}

find_compiler() {
    local candidate
    for candidate in ${CXX:-g++ clang++-22}; do
        if command -v "$candidate" >/dev/null; then
            echo "$candidate"
            return
        fi
    done
}

# The first python3 on the path may not be the one that sees the distribution's packages.
find_python() {
    local candidate
    for candidate in ${PYTHON:-python3 /usr/bin/python3}; do
        if "$candidate" -c 'import z3' 2>/dev/null; then
            echo "$candidate"
            return
        fi
    done
}

explore() {
    local compiler build status=0
    compiler=$(find_compiler)
    if [[ -z $compiler ]]; then
        echo "run.sh: exploration skipped: no C++ compiler found" >&2
        return 77
    fi
    build=$(mktemp -d)
    # shellcheck disable=SC2064  # expanded now: the variable is gone when the script ends
    trap "rm -rf -- '$build'" EXIT
    "$compiler" -std=c++23 -O2 -Wall -Wextra -Wpedantic -Wconversion -Wshadow \
        "$here/check.cpp" -o "$build/check" || return 2
    # The default run must fit into the memory that CI has.
    ((${#long[@]})) || ulimit -v $((4 * 1024 * 1024))
    "$build/check" "${long[@]}" "${markdown[@]}" || status=$?
    return "$status"
}

prove() {
    local script=$1 python status=0
    python=$(find_python)
    if [[ -z $python ]]; then
        echo "run.sh: proof skipped: no Python with the z3 module found (Debian: python3-z3)" >&2
        return 77
    fi
    "$python" -B "$here/$script" "${long[@]}" "${markdown[@]}" || status=$?
    return "$status"
}

if ((${#markdown[@]})); then
    echo '# Results'
    echo
    echo "This page is the output of \`tests/model/run.sh ${long[*]:+${long[*]} }--markdown\`. tests/model/README.md explains the terms."
fi

heading 'Induction: the fencing tokens of exclusive locks'
status=0
prove prove.py || status=$?
note_status "$status"

heading 'Induction: the fencing tokens of readers and writers'
status=0
prove prove_readers.py || status=$?
note_status "$status"

status=0
(explore) || status=$?
note_status "$status"

echo
if ((worst)); then
    echo "run.sh: NOT AS EXPECTED" >&2
    exit "$worst"
fi
if ((missing)); then
    echo "run.sh: as expected as far as it ran; parts were skipped, see above" >&2
    [[ -z ${CI:-} ]] || exit 1
    exit 77
fi
echo "run.sh: all as expected" >&2
