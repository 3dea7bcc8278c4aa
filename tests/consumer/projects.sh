# shellcheck shell=bash disable=SC2034  # the scripts that source this file use the variables
# SPDX-License-Identifier: Apache-2.0
# Writes and configures small projects that use redlock. The script that sources this file gets the arguments
# <case> <scratch directory>. ctest sets CXX and CMAKE as for check.sh.

case_name=$1
mkdir -p -- "$2"
root=$(cd -- "$2" && pwd)
scratch="$root/redlock $case_name" # every path has a space
here=$(cd -- "$(dirname -- "${BASH_SOURCE[0]}")" && pwd)
source_dir=$(cd -- "$here/../.." && pwd)
cmake=${CMAKE:-cmake}
prefix=$scratch/prefix
build=$scratch/build
export CMAKE_GENERATOR=Ninja

rm -rf -- "$scratch"
mkdir -p -- "$scratch"

fail() {
    printf 'FAILED: %s\n' "$*" >&2
    if [[ -e $scratch/user ]]; then find "$scratch/user" -name CMakeLists.txt -exec cat {} + >&2; fi
    exit 1
}

# Installs a copy of redlock, and moves the result. Nothing may be compiled. The copy has src/ only if it gets a file
# to use as src/redlock_c.cpp.
# shellcheck disable=SC2120
install_redlock() {
    mkdir -- "$scratch/redlock"
    cp -R -- "$source_dir"/{CMakeLists.txt,LICENSE,cmake,include} "$scratch/redlock"
    if [[ $# -gt 0 ]]; then
        cp -R -- "$source_dir/src" "$scratch/redlock"
        cp -- "$1" "$scratch/redlock/src/redlock_c.cpp"
    fi
    "$cmake" -S "$scratch/redlock" -B "$scratch/package" -DREDLOCK_BUILD_{TESTS,BENCH,EXAMPLES}=OFF -DCMAKE_INSTALL_LIBDIR=lib
    "$cmake" --build "$scratch/package"
    "$cmake" --install "$scratch/package" --prefix "$scratch/first place"
    mv -- "$scratch/first place" "$prefix"
    if find "$scratch/package" -name '*.cpp.o' | grep . >&2; then fail 'redlock compiles the files above by default'; fi
} >/dev/null

# project <line...>: starts a project that has these lines, with the source files main.cpp and main.c.
project() {
    rm -rf -- "$build"
    rewrite "$@"
}

# rewrite <line...>: as project, but keeps the build tree and its cache, which saves detecting the compilers.
rewrite() {
    rm -rf -- "$scratch/user"
    mkdir -- "$scratch/user"
    echo 'int main() {}' >"$scratch/user/main.cpp"
    echo 'int main(void) { return 0; }' >"$scratch/user/main.c"
    printf '%s\n' "cmake_minimum_required(VERSION ${minimum:-4.4})" 'set(CMAKE_CXX_SCAN_FOR_MODULES OFF)' \
        "project(user ${language:-CXX})" "$@" \
        >"$scratch/user/CMakeLists.txt"
}

# directory <name> <line...>: gives the project a directory.
directory() {
    mkdir -- "$scratch/user/$1"
    cp -- "$scratch/user"/main.c{,pp} "$scratch/user/$1"
    printf '%s\n' "${@:2}" >"$scratch/user/$1/CMakeLists.txt"
}

# try_configure <cmake argument...>: sets $output, in one line.
try_configure() {
    output=$("$cmake" -S "$scratch/user" -B "$build" -DCMAKE_PREFIX_PATH="$prefix" "$@" 2>&1 | tr -s '\n ' ' ')
}

# configure <cmake argument...>: CMake may warn only of an old version in the first line.
configure() {
    try_configure "$@" || fail "$output"
    [[ ${output#*at CMakeLists.txt:1 \(cmake_minimum_required\)} != *CMake*' Warning '* ]] || fail "$output"
}

# expect_error <text> <cmake argument...>
expect_error() {
    if try_configure "${@:2}"; then fail "it configures, instead of saying: $1"; fi
    [[ $output == *"$1"* ]] || fail "failed for the wrong reason: $output"
    [[ $output != *'CMake Error'*'CMake Error'* ]] || fail "there is more than one error: $output"
}

# Prints the commands of the default build that compile the library. The arguments are for ninja. For redlock::c,
# set library=redlock_c.
library_commands() { ninja -C "$build" "$@" -t commands | grep -E " -c .*/${library:-redlock}[.]cpp'?$" || true; }

# expect_library <flag...>: the default build compiles the library once, with these flags. "!" in front forbids one.
expect_library() {
    local command flag
    command=$(library_commands -f "${ninja_file:-build.ninja}")
    [[ $(grep -c . <<<"$command") -eq 1 ]] || fail "the library is not compiled once: $command"
    for flag in "$@"; do
        if [[ $flag == '!'* ]]; then
            [[ $command != *"${flag#!}"* ]] || fail "the library gets ${flag#!}: $command"
        else
            [[ $command == *" $flag "* ]] || fail "the library does not get $flag: $command"
        fi
    done
}

find_it='find_package(redlock REQUIRED COMPONENTS compiled)'
add_it="add_subdirectory(\"$scratch/redlock\" redlock)"
fetch_it="include(FetchContent)
FetchContent_Declare(redlock SOURCE_DIR \"$scratch/redlock\")
FetchContent_MakeAvailable(redlock)"
app=('add_executable(app main.cpp)' 'target_link_libraries(app PRIVATE redlock::compiled)')
