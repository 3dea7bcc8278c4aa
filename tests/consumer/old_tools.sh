#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Tests that the system's compilers or CMake, if they are too old, give one error that says what to do:
# old_tools.sh <case> <scratch directory>. c_install/ uses the C library with them.
set -euo pipefail
# shellcheck source=tests/consumer/projects.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/projects.sh"

install_redlock "$here/c_target/stub.cpp"
"$cmake" "$scratch/package" -DREDLOCK_BUILD_C=ON >/dev/null
"$cmake" --build "$scratch/package" -j 1 >/dev/null
minimum=3.22

# expect_refused <text>: tries each way to get the library.
expect_refused() {
    local way
    rm -rf -- "$build"
    for way in "$add_it" "$fetch_it" "$find_it" 'find_package(redlock REQUIRED)' 'find_package(redlock REQUIRED COMPONENTS c)'; do
        rewrite "$way" "${app[@]}"
        expect_error "$1"
    done
    # This package has the C library, which suits old tools. The C++ targets still do not.
    for way in "$find_it" 'find_package(redlock REQUIRED)'; do
        rewrite "$way" "${app[0]}" 'target_link_libraries(app PRIVATE redlock::redlock)'
        expect_error "$1" -Dredlock_DIR="$scratch/package"
    done
    rewrite 'find_package(redlock REQUIRED)' "${app[0]}" 'target_link_libraries(app PRIVATE redlock::c)'
    configure -Dredlock_DIR="$scratch/package"
    has_tried=yes
}

has_tried=
case $case_name in
compiler)
    for compiler in g++:16 clang++:20; do
        export CXX=/usr/bin/${compiler%:*}
        [[ -x $CXX && $("$CXX" -dumpversion | cut -d . -f 1) -lt ${compiler#*:} ]] || continue
        expect_refused "needs GCC 16 or clang 22, but $CXX is version"
        language=C project 'find_package(redlock REQUIRED COMPONENTS c)'
        expect_error 'Configure a new build tree with -DCMAKE_CXX_COMPILER='
    done
    ;;
cmake)
    cmake=/usr/bin/cmake
    if [[ -x $cmake && $("$cmake" --version) =~ version\ (3|4[.][0-3])[.] ]]; then
        expect_refused 'needs CMake 4.4, but this is'
    fi
    ;;
*)
    fail "no such case: $case_name"
    ;;
esac

if [[ -z $has_tried ]]; then
    echo "skipped: /usr/bin has no old $case_name"
    exit 77
fi
