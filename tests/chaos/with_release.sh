#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Runs redlock_chaos with one client that is built from release 0.2.0, out of the git history.
#
#   with_release.sh PROGRAM [ARGUMENT...]
#
# The client is built next to PROGRAM, with $CXX. The exit status is 77 if the checkout lacks the release.
set -euo pipefail

tests=$(cd "$(dirname "$0")/.." && pwd)
commit=$(awk '$1 == "0.2.0" { print $2 }' "$tests/compat/releases.txt")
scratch=$(cd "$(dirname "$1")" && pwd)/$commit
read -r -a compiler <<<"${CXX:-$(command -v clang++ || echo c++)}"

if ! git -C "$tests" cat-file -e "$commit"; then
    echo "skipped: git finds no commit $commit here; use a full clone, or run 'git fetch --unshallow'"
    exit 77
fi
mkdir -p "$scratch"
git -C "$tests/.." archive "$commit" include | tar -xC "$scratch"
# One translation unit, so that the library is compiled once.
printf '#include "chaos/%s.cpp"\n' client section settings shared_state released_main >"$scratch/client.cpp"
"${compiler[@]}" -std=c++23 -I"$scratch/include" -I"$tests" -c "$scratch/client.cpp" -o "$scratch/client.o"
"${compiler[@]}" "$scratch/client.o" -lhiredis -pthread -o "$scratch/client"
exec "$@" --released "$scratch/client"
