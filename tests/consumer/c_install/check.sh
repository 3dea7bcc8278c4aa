#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Installs the prebuilt C library outside the checkout, builds the call sites of tests/c with CMake and with pkg-config,
# and runs them against one server and three: check.sh <variant> <redlock's build tree> <scratch directory>.
#
#   installed          the library of that build tree
#   without_tls        a new build with REDLOCK_TLS=OFF
#   address, thread    a new build with that sanitizer, which the call sites get too
#
# ctest sets CXX and CMAKE.
set -euo pipefail

variant=$1
tree=$2
here=$(cd -- "$(dirname -- "${BASH_SOURCE[0]}")" && pwd)
source_dir=$(cd -- "$here/../../.." && pwd)
# shellcheck source=tests/support/script_parts.sh
. "$source_dir/tests/support/script_parts.sh"
cmake=${CMAKE:-cmake}
cxx=${CXX:-c++}
cc=${cxx/clang++/clang} # the two must have the same sanitizers
cc=${cc/g++/gcc}
export CC=${cc/%c++/cc}
prefix=$directory/prefix
start_servers a b c

sanitizer=()
[[ $variant != @(address|thread) ]] || sanitizer=("-fsanitize=$variant")
# Older sanitizers fail if the kernel randomises too many address bits.
launcher=()
if setarch -R true 2>/dev/null; then launcher=(setarch -R); fi
strict=(-pedantic -Wall -Wextra -Wconversion -Wshadow -Werror "${sanitizer[@]}")

if [[ $variant != installed ]]; then
    tree=$3
    tls=AUTO
    [[ $variant != without_tls ]] || tls=OFF
    rm -f -- "$tree/CMakeCache.txt"
    "$cmake" -S "$source_dir" -B "$tree" -DREDLOCK_BUILD_{BENCH,EXAMPLES,TESTS}=OFF -DREDLOCK_BUILD_C=ON \
        "-DREDLOCK_TLS=$tls" "-DCMAKE_CXX_FLAGS=${sanitizer[*]}"
    "$cmake" --build "$tree"
fi
for component in redlock-dev redlock-c redlock-c-dev; do
    "$cmake" --install "$tree" --component $component --prefix "$directory/first place" >/dev/null
done
mv -- "$directory/first place" "$prefix"
libdir=$(dirname -- "$(find "$prefix" -name libredlock-c.so.1)")
cp -R -- "$source_dir/tests/c/sites" "$directory/sites"
cp -- "$here/project/CMakeLists.txt" "$directory/sites"
cd -- "$directory"

# run <program> <"shared" if it must load the installed library, or else "static">
run() {
    local needed nodes
    needed=$(readelf -d "$1")
    [[ $2 == shared && $needed == *'[libredlock-c.so.1]'* || $2 == static && $needed != *libredlock* ]] ||
        fail "$1 is not linked with the $2 library"
    for nodes in "$(uris_of a)" "$(uris_of a b c)"; do
        for node in a b c; do query $node FLUSHALL >/dev/null; done
        "${launcher[@]}" "./$1" nodes "$nodes" || fail "$1 has failed on $nodes"
    done
}

for languages in C 'C;CXX'; do
    build=cmake-${languages/;/-}
    "$cmake" -S sites -B "$build" "-DLANGUAGES=$languages" "-DCMAKE_PREFIX_PATH=$prefix" -DCMAKE_{C,CXX}_FLAGS="${strict[*]}" \
        -DCMAKE_EXPORT_COMPILE_COMMANDS=ON --no-warn-unused-cli
    "$cmake" --build "$build"
    ! grep -E '[+][+](14|17|2)|hiredis' "$build/compile_commands.json" || fail 'redlock::c passes on more than its headers'
    for program in "$build"/bin/*_c; do run "$program" shared; done
    for program in "$build"/bin/*_c_static; do run "$program" static; done
done

export PKG_CONFIG_PATH=$libdir/pkgconfig
read -r -a flags < <(pkg-config --cflags redlock-c)
[[ ${flags[*]} == -I* && ${flags[0]#-I} -ef $prefix/include && ${#flags[@]} -eq 1 ]] || fail "the compiler gets ${flags[*]}"
read -r -a shared < <(pkg-config --libs redlock-c)
read -r -a static < <(pkg-config --static --libs redlock-c)
[[ $variant != without_tls || ${static[*]} != *ssl* ]] || fail "it needs OpenSSL: ${static[*]}"
for source in loop.c callbacks.cpp mutex.cpp; do
    site=${source%.*}
    compiler=("$CC" -std=c99)
    [[ $source == *.c ]] || compiler=("$cxx" -std=c++11 -pthread)
    compiler+=("${strict[@]}")
    "${compiler[@]}" "${flags[@]}" -c "sites/$source"
    "${compiler[@]}" "$site.o" "${shared[@]}" -o "$site"
    LD_LIBRARY_PATH=$libdir run "$site" shared
    "${compiler[@]}" "$site.o" -l:libredlock-c.a -Wl,--as-needed "${static[@]}" -o "${site}_with_archive"
    run "${site}_with_archive" static
    [[ ${#sanitizer[@]} -eq 0 ]] || continue # sanitizers need the dynamic loader
    "${compiler[@]}" -static "$site.o" "${static[@]}" -o "${site}_static"
    run "${site}_static" static
done

# builds_its_own <components> <cmake argument...>: the prebuilt library must not be used for this project.
builds_its_own() {
    mkdir -p own
    printf '%s\n' 'cmake_minimum_required(VERSION 3.22)' 'project(own C)' "find_package(redlock REQUIRED COMPONENTS $1)" \
        'get_target_property(type redlock_c_in_project TYPE)' >own/CMakeLists.txt
    "$cmake" -S own -B own/build "-DCMAKE_PREFIX_PATH=$prefix" "${@:2}" || fail "the prebuilt library is used for $*"
}

case $variant in
without_tls) builds_its_own 'c tls' ;;
installed)
    # The two remedies for ThreadSanitizer's false reports.
    builds_its_own c -DCMAKE_C_FLAGS=-fsanitize=thread
    "$cxx" -std=c++11 -fsanitize=thread "${flags[@]}" sites/mutex.cpp "${shared[@]}" -o suppressed
    echo 'race:libredlock-c.so' >suppressions
    LD_LIBRARY_PATH=$libdir TSAN_OPTIONS=suppressions=suppressions run suppressed shared
    ;;
esac
