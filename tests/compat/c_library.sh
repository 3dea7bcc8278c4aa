#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Tests the promises of today's shared C library: c_library.sh LIBRARY <case>. The cases are:
#
#   exports             it exports what the frozen headers and today's header declare, and keeps its SONAME and flags
#   recompiled          each frozen program compiles with today's header, and runs
#   stub X_Y            that release's frozen program is linked with a stub of its library, and runs with today's
#   released X_Y COMMIT the frozen programs up to that release are linked with its real library, from the git history,
#                       and run with today's. The exit status is 77 if the checkout does not have the commit
set -euo pipefail

library=$(realpath -- "$1")
cd -- "$(dirname -- "${BASH_SOURCE[0]}")"
# shellcheck source=tests/support/script_parts.sh
. ../support/script_parts.sh
touch "$directory/empty.log"
export LC_ALL=C
soname=libredlock-c.so.1
cc=("${CC:-cc}" -std=c99 -pedantic -Wall -Wextra -Werror)

functions_of() { sed -n 's/^[a-z][^(]*[ *]\(redlock_[a-z0-9_]*\)(.*/\1/p' "$@" | sort -u; }
soname_of() { readelf -d "$1" | sed -n 's/.*soname: \[\(.*\)\]/\1/p'; }

# link_and_run <source> <include folder> <library>: links with that library, and runs with today's in its place.
link_and_run() {
    local program=$directory/${1%.c} today=$directory/today
    "${cc[@]}" "-I$2" "$1" "$3" -o "$program"
    mkdir -p -- "$today"
    cp -- "$library" "$today/$(soname_of "$library")"
    [[ $(LD_LIBRARY_PATH=$today ldd "$program") == *" => $today/"* ]] || fail "$1 does not find today's library"
    LD_LIBRARY_PATH=$today LD_BIND_NOW=1 ./with_node.sh "$program"
}

case $2 in
exports)
    exported=$(nm -D --defined-only "$library" | awk '{ print $3 }' | sort)
    diff <(functions_of ../../include/redlock/c.h) - <<<"$exported" || fail 'the exports (>) differ from c.h (<)'
    diff <(functions_of release_*_c.h) - <<<"$exported" ||
        fail 'the exports (>) differ from the frozen headers (<). Remove none, and put new ones into a new frozen header'
    [[ $(soname_of "$library") == "$soname" ]] || fail "the SONAME is not $soname"
    [[ $(readelf -d "$library") == *NODELETE* ]] || fail 'dlclose() would unload the library'
    ! ldd -r "$library" 2>&1 | grep -E 'undefined symbol|not found' || fail 'the library lacks a dependency'
    [[ $(nm -D --undefined-only "$library") == *' redisReaderFeed'* ]] || fail 'the library has its own copy of hiredis'
    ;;
recompiled)
    for source in release_*_c.c; do link_and_run "$source" ../../include "$library"; done
    ;;
stub)
    mkdir -- "$directory/redlock"
    cp -- "release_$3_c.h" "$directory/redlock/c.h"
    functions_of "release_$3_c.h" | sed 's/.*/void &(void) {}/' |
        "${cc[@]}" -shared -fPIC "-Wl,-soname,$soname" -x c - -o "$directory/stub.so"
    link_and_run "release_$3_c.c" "$directory" "$directory/stub.so"
    diff <(functions_of "release_$3_c.h") <(nm -u "$directory/release_$3_c" | grep -o 'redlock_.*' | sort) ||
        fail 'the frozen program does not call every function'
    ;;
released)
    if ! git cat-file -e "$4"; then
        echo "skipped: git finds no commit $4 here; use a full clone, or run 'git fetch --unshallow'"
        exit 77
    fi
    git -C ../.. archive --prefix=old/ "$4" | tar -xC "$directory"
    cmake -S "$directory/old" -B "$directory/build" -DREDLOCK_BUILD_{BENCH,EXAMPLES,TESTS}=OFF -DREDLOCK_BUILD_C=ON
    cmake --build "$directory/build" --target redlock_c
    for source in release_*_c.c; do
        printf '%s\n' "$source" "release_$3_c.c" | sort -C -V || continue
        link_and_run "$source" "$directory/old/include" "$directory/build/libredlock-c.so"
    done
    ;;
*) fail "no such case: $2" ;;
esac
