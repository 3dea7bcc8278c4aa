#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Tests the compiled library that a user's project builds: in_project.sh <case> <scratch directory>. The cases "store"
# and "app" compile the library, and "app" uses what "store" has installed in the same directory. The others only
# configure.
# shellcheck disable=SC2016  # the variables in single quotes are CMake's
set -euo pipefail
# shellcheck source=tests/consumer/projects.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/projects.sh"

# Runs a program that was built with TSan. Old versions of TSan fail with the address randomisation of new kernels.
run_with_node() {
    local launcher=()
    if setarch -R true 2>/dev/null; then launcher=(setarch -R); fi
    TSAN_OPTIONS=halt_on_error=1 "${launcher[@]}" "$here/../compat/with_node.sh" "$1"
}

expect_instrumented() {
    [[ $(find "$build" -name redlock.cpp.o | wc -l) -eq 1 ]] || fail 'the library is not compiled once'
    [[ $(find "$build" -name redlock.cpp.o -exec nm -u {} +) == *__tsan_read* ]] || fail 'the library is built without TSan'
}

case $case_name in
found)
    install_redlock
    for way in "$find_it" 'find_package(redlock REQUIRED)' "$add_it"; do
        project "$way" "${app[@]}"
        configure -DBUILD_SHARED_LIBS=ON
        expect_library -fPIC -fvisibility=hidden
        [[ $(ninja -C "$build" -t commands | grep ' -c .*main[.]cpp') == *' -DREDLOCK_COMPILED -isystem '* ]] ||
            fail "the program lacks the macro, or would show warnings from our headers, with $way"
    done
    ;;
unused)
    # A project that does not link the library builds, installs and lints nothing of it.
    install_redlock
    for way in "$find_it" "$add_it"; do
        project "$way" 'add_executable(app main.cpp)' 'target_link_libraries(app PRIVATE redlock::redlock)' \
            'install(TARGETS app)' 'add_executable(tool IMPORTED)' 'set_property(TARGET tool PROPERTY IMPORTED_LOCATION /bin/sh)' \
            'add_compile_definitions(TOOL=$<TARGET_FILE:tool>)'
        configure -DCMAKE_EXPORT_COMPILE_COMMANDS=ON
        [[ -z $(library_commands) ]] || fail "it is compiled with $way"
        if grep -F redlock.cpp "$build/compile_commands.json"; then fail 'tools would read the library'; fi
        "$cmake" --build "$build"
        "$cmake" --install "$build" --prefix "$scratch/installed"
        [[ $(find "$scratch/installed" -type f) == */bin/app ]] || fail "it installs more than the program with $way"
    done

    # These projects cannot have our target, and must configure all the same.
    language=C project 'find_package(redlock REQUIRED)'
    configure
    language=C project "$find_it"
    expect_error 'the language CXX'
    for way in "$find_it" "$add_it"; do
        project 'add_library(redlock_compiled INTERFACE)' 'add_library(redlock::compiled ALIAS redlock_compiled)' "$way" "${app[@]}"
        configure
        [[ -z $(library_commands) ]] || fail "the project's own target is replaced with $way"
    done
    ;;
packages)
    install_redlock
    # The directories cannot see each other's imported targets, and the first is not built.
    project 'add_subdirectory(first EXCLUDE_FROM_ALL)' 'add_subdirectory(second)' "${app[@]}"
    directory first 'function(find_it)' "$find_it" 'endfunction()' 'find_it()' 'find_it()'
    directory second "$find_it" 'add_library(second SHARED main.cpp)' 'target_link_libraries(second PRIVATE redlock::compiled)'
    configure
    expect_library
    [[ $(ninja -C "$build" -t commands app | tail -n 1) == *libredlock_in_project.a*hiredis* ]] || fail 'hiredis is not linked'

    # The policies are those of CMake 3.5, and the package is a build tree.
    minimum=3.5 project "$find_it" "${app[@]}"
    configure -Wno-deprecated -DCMAKE_PREFIX_PATH= -Dredlock_DIR="$scratch/package"
    expect_library -fvisibility=hidden

    # An export names only our public target, and a subproject's package provides that.
    for installs in OFF ON; do
        project "$add_it" 'add_library(lib INTERFACE)' 'target_link_libraries(lib INTERFACE redlock::compiled)' \
            'install(TARGETS lib EXPORT lib)' 'install(EXPORT lib DESTINATION lib)' 'export(EXPORT lib)'
        configure -DREDLOCK_INSTALL=$installs
        "$cmake" --install "$build" --prefix "$scratch/parent" >/dev/null
        grep -q 'INTERFACE_LINK_LIBRARIES "redlock::compiled"' "$scratch/parent/lib/lib.cmake" || fail 'the export names another target'
    done
    project "$find_it" "${app[@]}"
    configure -DCMAKE_PREFIX_PATH="$scratch/parent"
    expect_library

    # An earlier release has left its library in the prefix.
    echo 'message(FATAL_ERROR "this library is unusable")' >"$prefix/lib/cmake/redlock/redlock-compiled-targets.cmake"
    project "$find_it" "${app[@]}"
    configure
    expect_library

    # The package has a shared library, which is not installed.
    mkdir -- "$scratch/redlock/src"
    cp -- "$source_dir"/src/* "$scratch/redlock/src"
    "$cmake" "$scratch/package" -DREDLOCK_BUILD_COMPILED=ON >/dev/null
    cp -- "$scratch/package/redlock-config.cmake" "$prefix/lib/cmake/redlock"
    project "$find_it" "${app[@]}"
    expect_error 'this library is unusable'
    ln -s libredlock.so.0 "$prefix/lib/libredlock.so"
    configure
    expect_library
    ;;
module)
    # The module needs no prebuilt library, and a library that imports it can be exported. check.sh compiles it.
    install_redlock "$here/c_target/stub.cpp"
    for way in 'find_package(redlock REQUIRED COMPONENTS module)' $'set(REDLOCK_BUILD_MODULE ON)\n'"$add_it"; do
        project "$way" 'add_library(lib STATIC main.cpp)' \
            'target_link_libraries(lib PRIVATE $<BUILD_LOCAL_INTERFACE:redlock::module> $<INSTALL_INTERFACE:$<1:redlock::module>>)' \
            'install(TARGETS lib EXPORT lib)' 'install(EXPORT lib DESTINATION lib)' 'export(EXPORT lib)' "${app[0]}" \
            'target_link_libraries(app PRIVATE lib)'
        configure
        expect_library
        grep -rqF 'redlock::module' "$build/CMakeFiles/Export" || fail 'the export lacks the module'
    done
    project 'find_package(redlock REQUIRED COMPONENTS module)'
    expect_error 'the generator Ninja' -G 'Unix Makefiles'
    ;;
policies)
    # The project fails if redlock changes one of its variables or policies.
    install_redlock "$here/c_target/stub.cpp"
    cat >"$scratch/state.cmake" <<'END'
set(state "")
foreach(policy CMP0077 CMP0128 CMP0155)
  cmake_policy(GET ${policy} value)
  string(APPEND state " ${policy}=${value}")
endforeach()
foreach(name CMAKE_MODULE_PATH CMAKE_MINIMUM_REQUIRED_VERSION CMAKE_CXX_FLAGS CMAKE_CXX_STANDARD CMAKE_CXX_SCAN_FOR_MODULES
             CMAKE_PROJECT_VERSION PROJECT_VERSION PACKAGE_PREFIX_DIR source directory error version target)
  string(APPEND state " ${name}=${${name}}")
endforeach()
END
    read_state="include(\"$scratch/state.cmake\" NO_POLICY_SCOPE)"
    optional='asio boost_asio c_static module opentelemetry prometheus tls'
    for way in "find_package(redlock REQUIRED NO_POLICY_SCOPE COMPONENTS c compiled OPTIONAL_COMPONENTS $optional)" "$add_it" "$fetch_it"; do
        minimum=3.10 project 'unset(CMAKE_CXX_SCAN_FOR_MODULES)' 'set(CMAKE_MODULE_PATH /mine)' 'set(PACKAGE_PREFIX_DIR /mine)' \
            "$read_state" 'set(before "${state}")' "$way" "$read_state" \
            'if(NOT before STREQUAL state)' 'message(FATAL_ERROR "${before} became ${state}")' 'endif()' "${app[@]}"
        configure
        expect_library -fvisibility=hidden
    done
    rewrite 'find_package(redlock QUIET)' 'if(redlock_FOUND)' 'message(FATAL_ERROR "found without hiredis")' 'endif()'
    configure -DCMAKE_DISABLE_FIND_PACKAGE_hiredis=ON
    ;;
store)
    "$cmake" -S "$here/in_project/store" -B "$build" -DFETCHCONTENT_SOURCE_DIR_REDLOCK="$source_dir" -DBUILD_SHARED_LIBS=ON
    "$cmake" --build "$build" -j 1
    expect_instrumented
    run_with_node "$build/store_test"
    "$cmake" --install "$build" --prefix "$prefix"
    if find "$prefix" -name '*redlock*' | grep .; then fail 'the files above were installed although not requested'; fi
    names=$(grep -rhoE 'redlock[a-z_:]*' "$prefix"/lib/cmake/store/store-targets*.cmake | sort -u)
    [[ $names == redlock::compiled ]] || fail "the export names $names"
    ;;
app)
    install_redlock
    "$cmake" -S "$here/in_project/app" -B "$build" -DCMAKE_PREFIX_PATH="$prefix;$root/redlock store/prefix" \
        -DCMAKE_CXX_FLAGS='-fsanitize=thread -Werror -Wall -Wextra'
    "$cmake" --build "$build" -j 1
    expect_instrumented
    run_with_node "$build/store_user"
    run_with_node "$build/program"
    # The headers make a few names visible on purpose, so that all copies of the library share them.
    exported=$(nm -DC --defined-only "$build/libplugin.so" | cut -d ' ' -f 3-)
    [[ $exported == *throw_in_plugin* ]] || fail 'nm does not list what the shared library exports'
    if grep -E '^([a-z ]* for )?redlock::' <<<"$exported" | grep -vE '::(Error|SleepCounter|sleep_counter|shared_category)\b'; then
        fail 'the shared library exports the symbols above'
    fi
    ;;
*)
    fail "no such case: $case_name"
    ;;
esac
