#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Tests the redlock::c that a user's project builds: c_target.sh <case> <scratch directory>. Only the case "program"
# compiles the real library. The others use a stub.
# shellcheck disable=SC2016  # the variables in single quotes are CMake's
set -euo pipefail
# shellcheck source=tests/consumer/projects.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/projects.sh"

library=redlock_c
find_it='find_package(redlock REQUIRED COMPONENTS c)'
caller=$scratch/caller.c
printf '%s\n' '#include <redlock/c.h>' 'int main(void) { return redlock_version() != REDLOCK_C_VERSION; }' >"$caller"
c_app=("add_executable(app \"$caller\")" 'target_link_libraries(app PRIVATE redlock::c)')

if [[ $case_name == program ]]; then
    install_redlock "$source_dir/src/redlock_c.cpp"
else
    install_redlock "$here/c_target/stub.cpp"
fi

# build_and_run <cmake argument...>
build_and_run() {
    configure "$@"
    output=$("$cmake" --build "$build" -j 1 2>&1) || fail "$output"
    [[ $output != *warning* ]] || fail "$output"
    "$build/app" || fail 'the program fails'
}

# Prints the flags of the project's own file.
own_flags() { ninja -C "$build" -t commands app | sed -n 's/ -MD .*main[.]cpp.*//p'; }

case $case_name in
found)
    # The program gets our include directory, and nothing else.
    old=('set(CMAKE_CXX_STANDARD 11)' 'add_executable(app main.cpp)')
    project "${old[@]}"
    configure
    alone=$(own_flags)
    for way in "$find_it" 'find_package(redlock REQUIRED)' "$add_it"; do
        rewrite "$way" "${old[@]}"
        configure
        [[ -z $(library_commands) ]] || fail 'it is compiled, although nothing links it'
        rewrite 'add_library(hiredis INTERFACE)' 'target_include_directories(hiredis INTERFACE /var)' \
            'target_compile_definitions(hiredis INTERFACE OWN_HIREDIS)' "$way" "${old[@]}" 'target_link_libraries(app PRIVATE redlock::c)'
        configure
        expect_library -DOWN_HIREDIS -fPIC -fvisibility=hidden '!REDLOCK_C_EXPORT'
        [[ $(own_flags | sed 's/ -isystem "[^"]*include"//' | tr -s ' ') == "$(tr -s ' ' <<<"$alone")" ]] || fail "it gets $(own_flags)"
        [[ $(ninja -C "$build" -t commands app | tail -n 1) != *stdc++* ]] || fail '-static-libstdc++ would have no effect'
    done
    ;;
only_c)
    language=C
    strict='add_compile_options(-std=c99 -pedantic -Wall -Werror -Wstrict-prototypes -Werror=implicit-function-declaration)'
    for way in "$find_it" $'function(find_it)\n'"$find_it"$'\nendfunction()\nfind_it()' "$add_it" \
        $'find_package(redlock REQUIRED)\nadd_subdirectory(dependencies)' "$fetch_it"; do
        project "$strict" "$way" "${c_app[@]}"
        directory dependencies "$find_it"
        build_and_run
    done
    minimum=3.5 project "$find_it" 'enable_language(CXX)' "${c_app[@]}" 'add_executable(other main.cpp)' \
        'target_link_libraries(other redlock::c)'
    build_and_run -G 'Unix Makefiles'
    project 'add_definitions(-std=gnu11 -Werror -Wstrict-prototypes)' "$find_it" "${c_app[@]}"
    configure
    "$cmake" --build "$build" -j 1
    # The package is a build tree. The C flags must reach the linker.
    project "$find_it" "${c_app[@]}"
    build_and_run -DCMAKE_PREFIX_PATH= -Dredlock_DIR="$scratch/package" -DCMAKE_C_FLAGS=--coverage -G 'Unix Makefiles'

    # A C compiler must link the standard library that the project chooses.
    if clang++-22 -stdlib=libc++ "$scratch/user/main.cpp" -o "$scratch/probe" 2>/dev/null; then
        project "$find_it" 'add_compile_options($<$<COMPILE_LANGUAGE:CXX>:-stdlib=libc++>)' "${c_app[@]}"
        CC=clang-22 CXX=clang++-22 build_and_run
    else
        echo 'not tried: libc++'
    fi

    # A project that does not ask for the component needs no C++ compiler.
    project 'find_package(redlock REQUIRED)' 'add_executable(app main.c)'
    build_and_run
    if grep '^CMAKE_CXX_COMPILER:' "$build/CMakeCache.txt"; then fail 'C++ is enabled'; fi
    ;;
refused)
    language=C project 'find_package(redlock REQUIRED)' "${c_app[@]}"
    expect_error 'is not prebuilt, so your project must compile it as C++. Write find_package(redlock REQUIRED COMPONENTS c)'
    language=C project 'enable_language(CXX)' 'find_package(redlock REQUIRED)' "${c_app[@]}"
    configure
    expect_library

    language=C project "$find_it"
    CXX=/no/compiler expect_error 'no C++ compiler was found'
    configure # after the user has installed one
    language=C project 'find_package(redlock COMPONENTS c)'
    CXX=/no/compiler try_configure || fail "$output"

    rm -r -- "$scratch/redlock/src"
    language='C CXX' project "$add_it" "${c_app[@]}"
    expect_error 'Copy the folder src too'
    ;;
sanitizers)
    for way in "$find_it" "$add_it"; do
        language=C project "$way" 'string(APPEND CMAKE_C_FLAGS " -std=c99 -fsanitize=address,undefined")' "${c_app[@]}"
        build_and_run
        expect_library -fsanitize=address,undefined '!-std=c99'
    done
    language=C project "$find_it" 'set(CMAKE_C_FLAGS -fsanitize=thread)' 'add_library(objects OBJECT main.c)' \
        'add_executable(app $<TARGET_OBJECTS:objects>)' "${c_app[1]}"
    configure
    expect_library -fsanitize=thread
    if clang-22 -fsanitize=undefined "$scratch/user/main.c" -o "$scratch/probe" 2>/dev/null; then
        language=C project 'add_compile_options(-std=c99 -fsanitize=undefined)' 'add_link_options(-fsanitize=undefined)' "$find_it" "${c_app[@]}"
        CC=clang-22 CXX=clang++-22 build_and_run
        # g++ lacks this check.
        language=C project 'string(APPEND CMAKE_C_FLAGS " -fsanitize=integer")' "$find_it" "${c_app[@]}"
        (unset CXX && CC=clang-22 build_and_run)
    else
        echo 'not tried: clang with UBSan'
    fi

    # A C++ program without the sanitizer must still link. The project's sanitizers for C++ win.
    language='C CXX'
    cp -- "$caller" "$caller"pp
    project "$find_it" 'set(CMAKE_C_FLAGS -fsanitize=address)' "${c_app[@]}" "add_executable(other \"${caller}pp\")" \
        'target_link_libraries(other PRIVATE redlock::c)'
    build_and_run
    rewrite "$find_it" 'set(CMAKE_C_FLAGS -fsanitize=address)' 'set(CMAKE_CXX_FLAGS -fsanitize=thread)' "${c_app[@]}"
    configure
    expect_library -fsanitize=thread '!sanitize=address'
    ;;
exported)
    language=C
    printf '%s\n' '#include <redlock/c.h>' 'int store(void) { return redlock_version() != REDLOCK_C_VERSION; }' >"$scratch/store.c"
    printf '%s\n' 'int store(void);' 'int main(void) { return store(); }' >"$scratch/store_user.c"
    user=("add_executable(app \"$scratch/store_user.c\")" 'target_link_libraries(app PRIVATE store)')
    for kind in STATIC SHARED; do
        project "$add_it" "add_library(store $kind \"$scratch/store.c\")" 'target_link_libraries(store PRIVATE redlock::c)' "${user[@]}" \
            'install(TARGETS store EXPORT store DESTINATION lib)' 'install(EXPORT store DESTINATION lib)' 'export(EXPORT store)'
        build_and_run
        "$cmake" --install "$build" --prefix "$scratch/$kind" >/dev/null
        if grep -rE 'in_project|hiredis' "$scratch/$kind"/lib/*.cmake; then fail 'the export names more than redlock::c'; fi
        project "$find_it" "include(\"$scratch/$kind/lib/store.cmake\")" "${user[@]}"
        build_and_run
    done
    exported=$(nm -D --defined-only "$scratch/SHARED/lib/libstore.so")
    [[ $exported == *' store'* && $exported != *redlock_version* ]] || fail "the shared library exports $exported"

    # Every target of the project links one that links redlock::c. Tools read its usage requirements.
    project 'add_library(common INTERFACE)' 'link_libraries(common)' "$find_it" 'target_link_libraries(common INTERFACE redlock::c)' \
        'target_compile_options(common INTERFACE -DCOMMON)' "${c_app[0]}" \
        'file(GENERATE OUTPUT usage CONTENT "$<TARGET_PROPERTY:common,INTERFACE_INCLUDE_DIRECTORIES>")'
    build_and_run
    expect_library -DCOMMON
    ;;
prebuilt)
    language=C
    project 'find_package(redlock REQUIRED COMPONENTS c_static)'
    expect_error 'c_static needs a library that was built with REDLOCK_BUILD_C'

    # The package was configured with the library, but that part is not installed.
    "$cmake" "$scratch/package" -DREDLOCK_BUILD_C=ON >/dev/null
    "$cmake" --install "$scratch/package" --prefix "$prefix" --component redlock-dev >/dev/null
    project "$find_it" "${c_app[@]}"
    configure
    expect_library

    "$cmake" --build "$scratch/package" -j 1
    for name in c c_static; do
        link=("${c_app[0]}" "target_link_libraries(app PRIVATE redlock::$name)")
        project "find_package(redlock REQUIRED COMPONENTS $name)" "${link[@]}"
        CXX=/no/compiler build_and_run -DCMAKE_PREFIX_PATH= -Dredlock_DIR="$scratch/package"
        project "$add_it" "${link[@]}"
        build_and_run -DREDLOCK_BUILD_C=ON
    done

    # ThreadSanitizer comes too late to choose another library. AddressSanitizer needs none.
    for kind in address thread; do
        project 'find_package(redlock REQUIRED COMPONENTS c_static)' "${link[@]}" "string(APPEND CMAKE_C_FLAGS \" -fsanitize=$kind\")"
        configure -DCMAKE_PREFIX_PATH= -Dredlock_DIR="$scratch/package"
        output=$("$cmake" --build "$build" -j 1 2>&1) || fail "$output"
        [[ $kind == thread && $output == *'without -fsanitize=thread'* || $kind == address && $output != *warning* ]] || fail "$output"
    done

    # The project builds its own library if it needs ThreadSanitizer or TLS, and the prebuilt one lacks that.
    "$cmake" "$scratch/package" -DREDLOCK_TLS=OFF >/dev/null
    if grep ssl "$scratch/package/redlock-c.pc"; then fail 'it needs OpenSSL'; fi
    for way in $'set(CMAKE_C_FLAGS -fsanitize=thread)\n'"$find_it" 'find_package(redlock REQUIRED COMPONENTS c OPTIONAL_COMPONENTS tls)'; do
        project "$way" "${c_app[@]}"
        configure -DCMAKE_PREFIX_PATH= -Dredlock_DIR="$scratch/package"
        expect_library
    done

    # A sanitizer must see the calls into the C++ runtime.
    "$cmake" "$scratch/package" -DCMAKE_CXX_FLAGS=-fsanitize=thread >/dev/null
    grep -qF -- -lstdc++ "$scratch/package/redlock-c.pc" || fail 'a sanitized library has a private runtime'
    ;;
tls)
    language=C
    expect_tls() {
        expect_library -DREDLOCK_C_TLS
        [[ $(ninja -C "$build" -t commands app | tail -n 1) == *in_project.a*libssl* ]] || fail 'OpenSSL is not linked'
    }
    for way in 'find_package(redlock REQUIRED COMPONENTS c tls)' "$find_it"$'\nadd_subdirectory(later)' "$add_it"; do
        rewrite "$way" "${c_app[@]}"
        directory later 'find_package(redlock REQUIRED COMPONENTS tls)'
        configure
        expect_tls
    done
    for way in "$find_it" "$add_it"; do
        rewrite "$way" "${c_app[@]}"
        configure -DREDLOCK_TLS=OFF --no-warn-unused-cli
        expect_library '!REDLOCK_C_TLS'
    done
    configure -DREDLOCK_TLS=ON
    expect_tls
    ;;
program)
    # The project has neither exceptions nor RTTI, and an old standard.
    language='C CXX' project "$find_it" 'string(APPEND CMAKE_CXX_FLAGS " -std=c++11 -fno-exceptions -fno-rtti")' \
        "add_executable(loop \"$source_dir/tests/c/sites/loop.c\")" 'add_executable(app text.cpp)' \
        "add_executable(beside \"$here/c_target/beside.cpp\")" 'target_link_libraries('{loop,app,beside}' PRIVATE redlock::c)' \
        'target_link_libraries(beside PRIVATE redlock::compiled)' 'target_compile_options(beside PRIVATE -std=c++23 -fexceptions)'
    printf '%s\n' '#include <redlock/cxx11.hpp>' 'int main() { const char* text = u8""; return *text + (__cplusplus > 201103); }' \
        >"$scratch/user/text.cpp"
    build_and_run
    "$here/../compat/with_node.sh" "$build/beside"
    status=0
    output=$("$build/loop" nodes rediss://127.0.0.1:1 2>&1) || status=$?
    [[ $status -eq 7 && $output == *REDLOCK_TLS=ON*'add the component tls'* ]] || fail "status $status without TLS: $output"
    ;;
*)
    fail "no such case: $case_name"
    ;;
esac
