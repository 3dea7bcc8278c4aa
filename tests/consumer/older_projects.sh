#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Tests that redlock fits a project's own standard, flags and policies: older_projects.sh <case> <scratch directory>.
# No case compiles the library.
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

# in_each_order <lines> <command...>: the project has these lines before or after redlock, which is in the same
# directory or below it. The command checks each.
in_each_order() {
    local way lines
    for way in "$find_it" 'add_subdirectory(dependencies)'; do
        for lines in "$1"$'\n'"$way" "$way"$'\n'"$1"; do
            rewrite "$lines" "${both[@]}"
            directory dependencies "$find_it"
            configure -DCMAKE_BUILD_TYPE=Debug
            "${@:2}"
        done
    done
}

# program <name> <library> [option...]: prints the lines of a program with options of its own.
program() { echo "add_executable($1 main.cpp)"$'\n'"target_link_libraries($1 PRIVATE $2)"$'\n'"target_compile_options($1 PRIVATE ${*:3})"; }

cxx20='__cplusplus 202002L'
cxx23='__cplusplus 202[1-3][0-9]+L'

case $case_name in
standard)
    for lines in 'string(APPEND CMAKE_CXX_FLAGS " -std=c++17 -fno-exceptions")' 'set(CMAKE_CXX_FLAGS_DEBUG -std=gnu++1y)' \
        'add_compile_options(-std=c++23 -std=gnu++20 -fexceptions -std=c++0x -fno-exceptions)' 'add_definitions(-std=c++1z)' \
        'add_compile_options("$<$<COMPILE_LANGUAGE:CXX>:-ansi;-fno-exceptions>" $<$<CONFIG:Release>:-std=c++2b>)' \
        'set(CMAKE_CXX_STANDARD 98)' $'set(CMAKE_CXX_STANDARD 14)\nset(CMAKE_CXX_STANDARD_REQUIRED ON)' \
        $'add_library(old INTERFACE)\ntarget_compile_options(old INTERFACE -std=c++11)\nlink_libraries(old)'; do
        in_each_order "$lines" expect_macros "$cxx20" __cpp_exceptions
    done
    in_each_order 'add_compile_options(-std=c++11 -fno-rtti)' expect_macros "$cxx20" __STRICT_ANSI__ '!__GXX_RTTI'
    in_each_order 'string(APPEND CMAKE_CXX_FLAGS " -std=gnu++2b")' expect_macros "$cxx23" '!__STRICT_ANSI__'
    in_each_order $'set(CMAKE_CXX_STANDARD 23)\nadd_compile_options(-std=c++17)' expect_macros "$cxx23"

    printf '%s\n' 'set(CMAKE_CXX_FLAGS_INIT -std=gnu++11)' 'set(CMAKE_CXX_STANDARD 11)' 'add_compile_options(-std=c++14)' \
        >"$scratch/toolchain.cmake"
    project "$add_it" "${both[@]}"
    configure -DCMAKE_TOOLCHAIN_FILE="$scratch/toolchain.cmake"
    expect_macros "$cxx20"
    configure -DREDLOCK_BUILD_COMPILED=ON -DREDLOCK_BUILD_C=ON
    expect_macros "$cxx20"

    project "$add_it" 'string(APPEND CMAKE_CXX_FLAGS_RELEASE " -std=c++17")' "${both[@]}"
    configure -G 'Ninja Multi-Config'
    ninja_file=build-Release.ninja expect_macros "$cxx20"
    ;;
sanitizers)
    # The project's sanitizer reaches the library, and no warning is due.
    for lines in 'add_compile_options(-fsanitize=address)' 'string(APPEND CMAKE_CXX_FLAGS_DEBUG " -fsanitize=address")' \
        'add_compile_options("$<$<CONFIG:Debug>:-g;-fsanitize=address,undefined>")'; do
        in_each_order "$lines" eval '[[ $(library_commands) == *" -fsanitize=address"* ]] || fail "no sanitizer"'
    done
    # An option overrides CMAKE_CXX_FLAGS, as it does for the project's targets.
    in_each_order $'string(APPEND CMAKE_CXX_FLAGS " -fsanitize=address")\nadd_compile_options(-fno-sanitize=address)' \
        expect_macros '!__SANITIZE_ADDRESS__'
    # Only these versions tell what add_definitions() has added.
    if [[ $("$cmake" --version) =~ version\ 3[.](2[5-9]|3) ]]; then
        in_each_order 'add_definitions(-fsanitize=thread)' expect_library -fsanitize=thread
        configure -Werror=dev -Werror=deprecated
    fi
    project "$add_it" 'set(CMAKE_BUILD_TYPE Checked)' 'set(CMAKE_CXX_FLAGS_CHECKED -fsanitize=address)' "${app[@]}"
    configure
    expect_library -fsanitize=address

    # The sanitizer comes after some of the targets.
    rewrite "$add_it" "$(program server redlock::compiled)" 'add_compile_options(-fsanitize=address)' "$(program tests redlock::compiled)"
    expect_warnings server
    [[ $output == *'compiled with [-fsanitize=address]. Set these flags for the whole project, before its first target'* ]] || fail "$output"

    for name in redlock::compiled redlock::c; do
        rewrite 'set(CMAKE_BUILD_TYPE Debug)' "$add_it" "$(program plain $name)" "$(program other redlock::redlock -fsanitize=thread)" \
            "$(for kind in address undefined thread memory; do program $kind $name -fsanitize=$kind; done)" \
            "$(program undone $name -fsanitize=address,undefined -fno-sanitize=undefined,address)" \
            "$(program cleared $name -fsanitize=thread -fno-sanitize=all)" \
            "$(program half $name -fsanitize=address,undefined -fno-sanitize=address)" \
            "$(program quoted $name '"SHELL:-g -fsanitize=address"')" \
            "$(program debug $name '"$<$<AND:$<CONFIG:Release,debug>,$<NOT:$<BOOL:OFF>>>:-g;-fsanitize=address>"')" \
            "$(program chosen $name '$<IF:$<COMPILE_LANGUAGE:CXX>,-fsanitize=address$<COMMA>undefined,-g>')" \
            "$(program compared $name '$<$<AND:$<STREQUAL:$<CONFIG>,Debug>,$<STREQUAL:$<LOWER_CASE:$<CONFIG>>,debug>>:-fsanitize=address>')" \
            "$(program unknown $name '$<$<TARGET_EXISTS:plain>:-fsanitize=address>')" \
            "$(program never $name '$<$<'{CONFIG:Release,BOOL:OFF,BOOL:,COMPILE_LANGUAGE:C,CXX_COMPILER_ID:MSVC,PLATFORM_ID:Windows}'>:-fsanitize=address>' \
                '$<$<'{STREQUAL:a\,b,OR:0\,0,COMPILE_LANG_AND_ID:CXX\,MSVC,'VERSION_LESS:$<CXX_COMPILER_VERSION>,5'}'>:-fsanitize=thread>' \
                '$<IF:$<CONFIG:Debug>,-g,-fsanitize=memory>' '$<INSTALL_INTERFACE:-fsanitize=address>')" \
            "$(program property $name)" 'set_property(TARGET property PROPERTY COMPILE_FLAGS -fsanitize=address)'
        expect_warnings address undefined thread memory half quoted debug chosen compared unknown property
    done

    # Spelling, order and details do not count.
    rewrite "$add_it" 'target_compile_options(redlock_in_project PRIVATE -fsanitize=address,undefined,fuzzer-no-link)' \
        "$(program same redlock::compiled -fsanitize=undefined -fsanitize=leak,address -fno-sanitize=vptr -fno-sanitize-recover=all)" \
        "$(program fuzzer redlock::compiled -fsanitize=fuzzer,undefined,address)" "$(program less redlock::compiled -fsanitize=address)"
    expect_warnings less

    project "$add_it" 'add_compile_options($<$<CONFIG:Debug>:-fsanitize=address>)' "$(program same redlock::compiled)" \
        "$(program other redlock::compiled '$<$<CONFIG:Release>:-fsanitize=address>')"
    CMAKE_GENERATOR='Ninja Multi-Config' expect_warnings other
    [[ $output == *'[-fsanitize=address] in Release, but'* ]] || fail "$output"
    ;;
links)
    # Each program has a sanitizer of its own, and gets the library through another target.
    for name in redlock::compiled redlock::c; do
        lines=("$find_it")
        for kind in STATIC SHARED OBJECT; do
            lines+=("add_library(lib$kind $kind main.cpp)" "target_link_libraries(lib$kind PRIVATE $name)")
        done
        lines+=('add_library(face INTERFACE)' "target_link_libraries(face INTERFACE $name)" 'add_library(my::alias ALIAS libSTATIC)'
            'add_library(imported INTERFACE IMPORTED)' "target_link_libraries(imported INTERFACE $name)"
            'add_library(hen STATIC main.cpp)' 'add_library(egg STATIC main.cpp)' 'target_link_libraries(hen PUBLIC egg)'
            'target_link_libraries(egg PUBLIC hen face)' 'add_library(only INTERFACE)'
            "target_link_libraries(only INTERFACE \$<LINK_ONLY:$name>)" 'add_subdirectory(package)')
        declare -A links=([static]=libSTATIC [shared]=libSHARED [object]=libOBJECT [interface]=face [alias]=my::alias [import]=imported
            [cycle]=hen [link_only]=only [built]="\"\$<BUILD_INTERFACE:m;$name>\"")
        for user in "${!links[@]}"; do lines+=("$(program "$user" "${links[$user]}" -fsanitize=address)"); done
        rewrite "${lines[@]}" "$(program unlinked "\$<\$<BOOL:OFF>:$name>" -fsanitize=address)"
        # The top directory cannot see this imported target.
        directory package "$find_it" 'add_library(their::store INTERFACE IMPORTED)' \
            "target_link_libraries(their::store INTERFACE \$<LINK_ONLY:$name>)" "$(program packaged their::store -fsanitize=address)"
        expect_warnings "${!links[@]}" packaged
    done

    # Flags come through links too, but not through private ones. The macros count only where our classes are visible.
    rewrite "$find_it" 'add_library(checks INTERFACE)' 'target_compile_options(checks INTERFACE -fsanitize=undefined)' \
        'add_library(my::checks ALIAS checks)' 'add_library('{open,closed,store}' STATIC main.cpp)' \
        'target_link_libraries(open PUBLIC my::checks)' 'target_link_libraries(closed PRIVATE checks)' \
        'target_link_libraries(store PRIVATE redlock::compiled)' \
        "$(program inherits 'open redlock::compiled')" "$(program spared 'closed redlock::compiled')" \
        "$(program copies redlock::compiled '$<TARGET_PROPERTY:checks,INTERFACE_COMPILE_OPTIONS>')" \
        "$(program sees redlock::compiled -D_GLIBCXX_DEBUG)" "$(program blind 'store redlock::c' -D_GLIBCXX_DEBUG)" \
        "$(program beside 'redlock::redlock redlock::c' -D_GLIBCXX_DEBUG)"
    expect_warnings inherits copies sees beside
    ;;
expressions)
    expressions='add_library(own INTERFACE)
target_compile_definitions(own INTERFACE OWN_1 OWN_2)
add_library(their INTERFACE IMPORTED)
target_compile_options(their INTERFACE -DTHEIR_1 -DTHEIR_2)
add_executable(tool IMPORTED)
set_property(TARGET tool PROPERTY IMPORTED_LOCATION /bin/sh)
add_compile_options("$<$<CONFIG:Debug>:-DA;-DB>" "$<$<CONFIG:Release>:-DNO_1;-DNO_2>" "SHELL:-D SHELL_1" "SHELL:-D SHELL_2"
  "$<$<CONFIG:Debug>:-DC;$<$<BOOL:1>:-DD;-DE>;-DF>" "$<$<COMPILE_LANGUAGE:C>:-DNO_3;-DNO_4>"
  "$<$<STREQUAL:$<TARGET_PROPERTY:TYPE>,STATIC_LIBRARY>:-DG;-DH>" "$<$<TARGET_EXISTS:nothing>:-DNO_5;-DNO_6>"
  "$<$<CONFIG:Debug>:-DI;$<TARGET_PROPERTY:their,INTERFACE_COMPILE_OPTIONS>;-DJ>"
  "$<$<CONFIG:Debug>:-DFIRST;-DTOOL=$<TARGET_FILE_NAME:tool>;-DLAST>" -DK)
add_compile_definitions("$<$<CONFIG:Debug>:L;$<TARGET_PROPERTY:own,INTERFACE_COMPILE_DEFINITIONS>;M>" APP=$<TARGET_FILE_NAME:app>)
string(APPEND CMAKE_CXX_FLAGS_DEBUG " \"-DTEXT=a > b, c\"")'
    in_each_order "$expressions" expect_macros {A..M} OWN_{1,2} THEIR_{1,2} SHELL_{1,2} 'APP app' 'TEXT a > b, c' '!NO_[0-9]'
    ;;
policies)
    # The project fails if redlock changes one of its variables or policies.
    cat >"$scratch/state.cmake" <<'END'
set(policies CMP0007 CMP0011 CMP0012 CMP0048 CMP0054 CMP0057 CMP0077 CMP0128)
set(names CMAKE_MODULE_PATH CMAKE_MINIMUM_REQUIRED_VERSION CMAKE_CXX_FLAGS CMAKE_CXX_STANDARD
          CMAKE_PROJECT_VERSION CMAKE_PROJECT_VERSION_MINOR PROJECT_VERSION PACKAGE_PREFIX_DIR source directory error version target)
set(state "")
foreach(policy ${policies})
  cmake_policy(GET ${policy} value)
  set(state "${state} ${policy}=${value}")
endforeach()
foreach(name ${names})
  set(state "${state} ${name}=${${name}}")
endforeach()
END
    read_state="include(\"$scratch/state.cmake\" NO_POLICY_SCOPE)"
    components='asio boost_asio c c_static compiled module opentelemetry prometheus tls'
    fetch_it="include(FetchContent)
FetchContent_Declare(redlock SOURCE_DIR \"$scratch/redlock\")
FetchContent_MakeAvailable(redlock)"
    versions=(3.5 3.22)
    if [[ $("$cmake" --version) == 'cmake version 3.'* ]]; then versions+=(2.8 2.8.12 3.0 3.1); fi
    for minimum in "${versions[@]}"; do
        for way in "find_package(redlock REQUIRED NO_POLICY_SCOPE COMPONENTS c compiled OPTIONAL_COMPONENTS ${components/c c_static compiled/c_static})" \
            "$add_it" "$fetch_it"; do
            project 'set(CMAKE_MODULE_PATH /mine)' 'set(PACKAGE_PREFIX_DIR /mine)' "$read_state" 'set(before "${state}")' "$way" "$read_state" \
                'if(NOT "${before}" STREQUAL "${state}")' 'message(FATAL_ERROR "${before} became ${state}")' 'endif()' "${both[@]}"
            configure
            expect_library -fvisibility=hidden
            library=redlock_c expect_library -fvisibility=hidden
        done
        rewrite 'find_package(redlock REQUIRED COMPONENTS tsl)'
        expect_error "no component 'tsl'"
        rewrite 'find_package(redlock QUIET)' 'if(redlock_FOUND)' 'message(FATAL_ERROR "found without hiredis")' 'endif()'
        configure -DCMAKE_DISABLE_FIND_PACKAGE_hiredis=ON
    done
    ;;
*)
    fail "no such case: $case_name"
    ;;
esac
