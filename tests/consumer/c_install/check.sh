#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Installs the prebuilt C library outside the checkout, builds the call sites of tests/c with CMake and with pkg-config,
# and runs them against one server and three: check.sh <variant> <redlock's build tree>.
#
#   same_tools    with the compiler and the CMake that built the library
#   system_tools  with those in /usr/bin, and only the system's C++ runtime. The command must run with that too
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
if [[ $variant == system_tools ]]; then
    cxx=/usr/bin/g++
    [[ ! -x /usr/bin/cmake ]] || cmake=/usr/bin/cmake
    if [[ ! -x $cxx ]]; then
        echo "skipped: there is no $cxx"
        exit 77
    fi
    # The loader may prefer the runtime of a newer compiler.
    mkdir -- "$directory/runtime"
    for name in libstdc++.so.6 libgcc_s.so.1; do ln -s -- "$("$cxx" "-print-file-name=$name")" "$directory/runtime"; done
    export CXX=$cxx LD_LIBRARY_PATH=$directory/runtime LD_BIND_NOW=1
fi
cc=${cxx/clang++/clang}
cc=${cc/g++/gcc}
export CC=${cc/%c++/cc}
prefix=$directory/prefix
start_servers a b c

# Older sanitizers fail if the kernel randomises too many address bits.
launcher=()
if setarch -R true 2>/dev/null; then launcher=(setarch -R); fi
strict=(-pedantic -Wall -Wextra -Wconversion -Wshadow -Werror)

for component in redlock-dev redlock-c redlock-c-dev tools; do
    "${CMAKE:-cmake}" --install "$tree" --component $component --prefix "$directory/first place" >/dev/null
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
        write_old_marks a b c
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
for source in loop.c callbacks.cpp mutex.cpp; do
    site=${source%.*}
    compiler=("$CC" -std=c99)
    [[ $source == *.c ]] || compiler=("$cxx" -std=c++11 -pthread)
    compiler+=("${strict[@]}")
    "${compiler[@]}" "${flags[@]}" -c "sites/$source"
    "${compiler[@]}" "$site.o" "${shared[@]}" -o "$site"
    LD_LIBRARY_PATH=$libdir:${LD_LIBRARY_PATH:-} run "$site" shared
    "${compiler[@]}" "$site.o" -l:libredlock-c.a -Wl,--as-needed "${static[@]}" -o "${site}_with_archive"
    run "${site}_with_archive" static
    "${compiler[@]}" -static "$site.o" "${static[@]}" -o "${site}_static"
    run "${site}_static" static
done

if [[ $variant == same_tools ]]; then
    # The remedy for ThreadSanitizer's false reports.
    "$cxx" -std=c++11 -fsanitize=thread "${flags[@]}" sites/mutex.cpp "${shared[@]}" -o suppressed
    echo 'race:libredlock-c.so' >suppressions
    LD_LIBRARY_PATH=$libdir TSAN_OPTIONS=suppressions=suppressions run suppressed shared
    exit
fi

# The library's C++ runtime stays apart from the program's.
if nm --defined-only --extern-only --format=just-symbols "$libdir/libredlock-c.a" | grep -v '^redlock_'; then
    fail 'the archive exposes the symbols above'
fi
if nm "$libdir/libredlock-c.a" | grep ' w pthread_'; then fail 'a static program would lack the functions above'; fi
"$cxx" -std=c++11 "${strict[@]}" "${flags[@]}" -c "$here/own_runtime.cpp"
"$cxx" own_runtime.o "${shared[@]}" -o own_runtime
LD_LIBRARY_PATH=$libdir:$LD_LIBRARY_PATH run own_runtime shared
for way in -Wl,--as-needed -static-libstdc++ -static; do
    "$cxx" own_runtime.o -l:libredlock-c.a "$way" -Wl,--as-needed "${static[@]}" -o own_runtime
    run own_runtime static
done

if [[ -e $prefix/bin/redlock ]]; then
    REDLOCK_NODES=$(uris_of a) "$prefix/bin/redlock" run job true || fail 'the command does not run'
fi
