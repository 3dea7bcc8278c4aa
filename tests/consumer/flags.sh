#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Tests the flags of the libraries that a user's project builds: flags.sh <case> <scratch directory>. No case compiles
# the real library.
# shellcheck disable=SC2016  # the variables in single quotes are CMake's
set -euo pipefail
# shellcheck source=tests/consumer/projects.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/projects.sh"

install_redlock "$here/c_target/stub.cpp"
both=("${app[@]}" 'target_link_libraries(app PRIVATE redlock::c)')

# expect_macros <pattern...>: the compiler defines these macros for both libraries. "!" in front forbids one.
expect_macros() {
    local command macros pattern library
    for library in redlock redlock_c; do
        command=$(library_commands -f "${ninja_file:-build.ninja}")
        macros=$(cd -- "$build" && sh -c "${command%% -MD *} -E -dM -x c++ /dev/null") || fail "this fails: $command"
        for pattern in "$@"; do
            if grep -qE "^#define ${pattern#!}( |$)" <<<"$macros"; then
                [[ $pattern != '!'* ]] || fail "$pattern does not hold for $command"
            else
                [[ $pattern == '!'* ]] || fail "$pattern does not hold for $command"
            fi
        done
    done
}

# in_each_order <lines> <pattern...>: the project has these lines before or after redlock, which is in the same
# directory or below it. The patterns are those of expect_macros.
in_each_order() {
    local way lines
    for way in "$find_it" 'add_subdirectory(dependencies)'; do
        for lines in "$1"$'\n'"$way" "$way"$'\n'"$1"; do
            rewrite "$lines" "${both[@]}"
            directory dependencies "$find_it"
            configure -DCMAKE_BUILD_TYPE=Debug
            expect_macros "${@:2}"
        done
    done
}

cxx23='__cplusplus 202302L'

case $case_name in
late)
    flags='add_compile_definitions(_GLIBCXX_DEBUG)
add_compile_options(-DA "$<$<CONFIG:Debug>:-DB;-DC>" "$<$<CONFIG:Release>:-DNO_1;-DNO_2>" "SHELL:-D D")
add_library(their INTERFACE IMPORTED)
add_compile_options("$<$<CONFIG:Debug>:-g;$<TARGET_PROPERTY:their,INTERFACE_COMPILE_OPTIONS>>" -DE)
add_library(ours INTERFACE)
target_compile_options(ours INTERFACE -DF)
add_compile_options($<TARGET_PROPERTY:ours,INTERFACE_COMPILE_OPTIONS>)
string(APPEND CMAKE_CXX_FLAGS " -fsanitize=thread")
string(APPEND CMAKE_CXX_FLAGS_DEBUG " \"-DTEXT=a > b, c\"")
string(APPEND CMAKE_CXX_FLAGS_RELEASE " -DNO_3")'
    in_each_order "$flags" _GLIBCXX_DEBUG {A..F} __SANITIZE_THREAD__ 'TEXT a > b, c' '!NO_[0-9]'
    # An option overrides CMAKE_CXX_FLAGS, as it does for the project's targets.
    in_each_order $'string(APPEND CMAKE_CXX_FLAGS " -fsanitize=address")\nadd_compile_options(-fno-sanitize=address)' \
        '!__SANITIZE_ADDRESS__'

    project "$add_it" 'set(CMAKE_BUILD_TYPE Checked)' 'set(CMAKE_CXX_FLAGS_CHECKED -fsanitize=address)' "${both[@]}"
    configure
    expect_macros __SANITIZE_ADDRESS__

    project "$add_it" "$flags" "${both[@]}"
    configure -G 'Ninja Multi-Config'
    ninja_file=build-Debug.ninja expect_macros B TEXT '!NO_[0-9]'
    ninja_file=build-Release.ninja expect_macros NO_{1,3} '!TEXT'

    # The project's warnings and tools leave the library alone.
    project 'set(CMAKE_CXX_CLANG_TIDY some-linter)' 'set(CMAKE_UNITY_BUILD ON)' 'set(CMAKE_CXX_SCAN_FOR_MODULES ON)' "$find_it" \
        'add_compile_options(-Werror -Wpadded)' "${app[@]}"
    configure
    expect_library '-w -Wno-error -MD' '!some-linter' '!-fmodule'
    ;;
standard)
    for lines in 'string(APPEND CMAKE_CXX_FLAGS " -std=c++17 -fno-exceptions")' 'add_compile_options(-std=c++11 -fno-exceptions)' \
        $'set(CMAKE_CXX_STANDARD 14)\nset(CMAKE_CXX_STANDARD_REQUIRED ON)'; do
        in_each_order "$lines" "$cxx23" __cpp_exceptions
    done
    project 'add_compile_options(-std=c++11 -fno-exceptions)' "$add_it" "${both[@]}"
    configure -DREDLOCK_BUILD_COMPILED=ON -DREDLOCK_BUILD_C=ON
    expect_macros "$cxx23" __cpp_exceptions
    ;;
link_libraries)
    # Every target of the project links the libraries, and so would they themselves.
    for lines in $'link_libraries(redlock::compiled redlock::c m -pthread)\n'"$find_it" "$find_it"$'\nlink_libraries(redlock::compiled redlock::c)' \
        $'link_libraries(redlock::compiled redlock::c)\n'"$add_it"; do
        rewrite "$lines" "${app[0]}"
        configure
        expect_macros "$cxx23"
    done
    ;;
warning)
    # The flags of one target do not reach the library. The linker warns until the user passes them on.
    printf '%s\n' '#include <redlock/detail/base/sanitizer_warning.hpp>' 'int library() { return 0; }' >"$prefix/include/redlock/src.hpp"
    printf '%s\n' '#include <redlock/c.h>' 'int library();' 'int main() { return library() + redlock_version(); }' >"$scratch/caller.cpp"
    for kind in address thread; do
        lines=("$find_it" "add_executable(app \"$scratch/caller.cpp\")" "${both[@]:1}" "target_link_options(app PRIVATE -fsanitize=$kind)")
        for target in app redlock_in_project redlock_c_in_project; do
            lines+=("target_compile_options($target PRIVATE -fsanitize=$kind)")
            rewrite "${lines[@]}"
            configure
            output=$("$cmake" --build "$build" -j 1 2>&1) || fail "$output"
            if [[ $target == redlock_c_in_project ]]; then
                [[ $output != *warning:* ]] || fail "$output"
            else
                [[ $output == *"warning: redlock is built without -fsanitize=$kind"* ]] || fail "no warning: $output"
            fi
        done
    done
    for source in include/redlock/src.hpp src/redlock_c.cpp; do
        grep -q sanitizer_warning.hpp "$source_dir/$source" || fail "$source lacks the warning"
    done
    ;;
*)
    fail "no such case: $case_name"
    ;;
esac
