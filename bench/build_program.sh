#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Builds OUT/VERSION/PROGRAM with optimisation, from the root of the checkout. VERSION is a commit, or `tree`.
#
#   bench/build_program.sh OUT VERSION FOLDER/PROGRAM.cpp [all]
#
# With `all`, the program may also use the C interface and TLS.
set -euo pipefail

out=$1 version=$2 source=$3
program=$(basename "$source" .cpp)
read -r -a compiler <<<"${CXX:-$(command -v clang++-22 || echo g++)}"
mkdir -p "$out/$version"
root=.
if [[ $version != tree ]]; then
    root=$out/$version
    if ! git cat-file -e "$version"; then
        echo "git finds no commit $version here; use a full clone, or run 'git fetch --unshallow'" >&2
        exit 1
    fi
    git archive "$version" include src | tar -xC "$root"
fi

# compile <source> <object>: does nothing if the compiler, its flags and the preprocessed source are as before.
compile() {
    local command=("${compiler[@]}" -std=c++23 -O2 -DNDEBUG -DREDLOCK_COMPILED -Itests) key
    key=$({ echo "${command[*]}" && "${compiler[@]}" --version && "${command[@]}" -I"$root/include" -E -P "$1"; } | sha256sum)
    if [[ -f $2 && -f $2.key && $(<"$2.key") == "$key" ]]; then return; fi
    echo "compiling $2" >&2
    rm -f "$2.key"
    "${command[@]}" -I"$root/include" -c "$1" -o "$2"
    echo "$key" >"$2.key"
}

printf '#include "support/%s.cpp"\n' child_process cluster delay_proxy redis_client redis_server >"$out/support.cpp"
compile "$out/support.cpp" "$out/support.o"
compile "$root/src/redlock.cpp" "$out/$version/redlock.o"
compile "$source" "$out/$version/$program.o"
more=()
if [[ ${4:-} == all ]]; then
    compile tests/support/certificates.cpp "$out/certificates.o"
    compile "$root/src/redlock_c.cpp" "$out/$version/redlock_c.o"
    more=("$out/certificates.o" "$out/$version/redlock_c.o" -lssl -lcrypto)
fi
"${compiler[@]}" "$out/$version/"{redlock,"$program"}.o "$out/support.o" "${more[@]}" -lhiredis -pthread -o "$out/$version/$program"
