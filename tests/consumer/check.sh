#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Tests one way of consuming the library: check.sh <case> <scratch directory>. ctest sets these variables:
#
#   REDLOCK_BINARY_DIR  a configured build tree of redlock to install from
#   REDLOCK_PREFIX      where the cases "install" and "compiled_install" put the library for later cases
#   REDLOCK_LINK        the target to link: redlock::redlock (the default) or redlock::compiled
#   SHARED              compiled_install and pkg_config only: ON if the compiled library is shared, else OFF
#   CXX, CMAKE          the compiler and the cmake to use; cmake itself reads CMAKE_GENERATOR
#   REDLOCK_HIREDIS_1   hiredis_target only, and optional: the prefix of a real hiredis 1.x to use
#   REDIS_SERVER        optional: the server program to run as the node
set -euo pipefail

case_name=$1
scratch=$2/redlock-scratch # other files in that directory stay
here=$(cd -- "$(dirname -- "${BASH_SOURCE[0]}")" && pwd)
source_dir=$(cd -- "$here/../.." && pwd)
cmake=${CMAKE:-cmake}
link=${REDLOCK_LINK:-redlock::redlock}
# The version that users ask for.
minor_version=$(sed -n 's/^#define REDLOCK_VERSION "\([0-9]*[.][0-9]*\)[.].*/\1/p' "$source_dir/include/redlock/version.hpp")
# A packager sets these options and leaves the rest at their defaults.
library_alone=(-DREDLOCK_BUILD_TESTS=OFF -DREDLOCK_BUILD_BENCH=OFF -DREDLOCK_BUILD_EXAMPLES=OFF)
frozen=$source_dir/tests/compat/release_0_7.cpp
strict=(-Wall -Wextra -Wpedantic -Wconversion -Wshadow -Werror)
compile=(${CMAKE_CXX_COMPILER_LAUNCHER:+"$CMAKE_CXX_COMPILER_LAUNCHER"} "$CXX" -std=c++23 "${strict[@]}")

rm -rf -- "$scratch"
mkdir -p -- "$scratch"

fail() {
    printf 'FAILED: %s\n' "$*" >&2
    exit 1
}

remove_prefix() {
    [[ ! -e $REDLOCK_PREFIX || $REDLOCK_PREFIX == "${REDLOCK_BINARY_DIR:?}"/?* ]] || fail "$REDLOCK_PREFIX exists, outside the build tree"
    rm -rf -- "$REDLOCK_PREFIX"
}

# configure <cmake argument...>: configures the user's project. REDLOCK_FROM says how it gets redlock.
configure() {
    "$cmake" -S "$here/project" -B "$scratch/build" -DCMAKE_BUILD_TYPE=Debug \
        -DCMAKE_CXX_FLAGS="${strict[*]}" -DREDLOCK_LINK="$link" "$@"
}

build_and_run() {
    configure "$@"
    "$cmake" --build "$scratch/build"
    "$scratch/build/consumer"
    [[ $link != redlock::compiled ]] || check_usage
}

# A user of the compiled library must get one macro and one include directory. hiredis is only linked.
check_usage() {
    local usage include
    usage=$(<"$scratch/build/usage.txt")
    grep -qx 'COMPILE_DEFINITIONS=REDLOCK_COMPILED' <<<"$usage" || fail "expected exactly one macro: $usage"
    grep -qxE 'COMPILE_OPTIONS=(-pthread)?' <<<"$usage" || fail "unexpected compiler options: $usage"
    # In a subproject the list ends with an empty element.
    include=$(sed -n 's/^INCLUDE_DIRECTORIES=\([^;]*\);*$/\1/p' <<<"$usage")
    [[ -e $include/redlock/redlock.hpp ]] || fail "expected exactly one include directory: $usage"
}

# expect_no_compiled <prefix>: the prefix has no compiled library, so the user's project gets one of its own.
expect_no_compiled() {
    local found
    found=$(find "$1" -name '*.a' -o -name '*.so*' -o -name '*.dylib' -o -name 'redlock-compiled*')
    [[ -z $found ]] || fail "installed although not requested: $found"
    link=redlock::compiled configure -DREDLOCK_FROM=find_package -DCMAKE_PREFIX_PATH="$1"
    check_usage
    rm -rf -- "$scratch/build"
}

# hiredis_headers <source> [flag...]: lists the hiredis headers (*.h, unlike ours) that the source includes.
hiredis_headers() {
    local headers
    headers=$("$CXX" -std=c++23 "-I$source_dir/include" "${@:2}" -M "$1") || fail "$1 does not compile"
    tr ' ' '\n' <<<"$headers" | grep 'hiredis/[^/]*\.h$' || true
}

# is_usable <header>: succeeds if the header's optional dependency is installed.
is_usable() {
    local needed=
    case $1 in
    */tls.hpp) needed=openssl/ssl.h ;;
    */boost_asio.hpp) needed=boost/asio.hpp ;;
    */asio.hpp) needed=asio.hpp ;;
    */fmt.hpp) needed=fmt/format.h ;;
    */opentelemetry.hpp) needed=opentelemetry/version.h ;;
    esac
    [[ -z $needed ]] || "$CXX" -E -x c++ - <<<"#include <$needed>" >/dev/null 2>&1
}

# prints <text> <file in printing/> [compiler argument...]: builds the program, which must print this text.
prints() {
    local output
    "$CXX" -std=c++23 "${strict[@]}" "-I$source_dir/include" "$here/printing/$2" "${@:3}" -o "$scratch/printing"
    output=$("$scratch/printing")
    [[ $output == "$1" ]] || fail "${*:2} prints: $output"
}

# run_with_node <program>: starts a node and runs the program with the node's URI.
run_with_node() { "$here/../compat/with_node.sh" "$1"; }

# expect_mismatch_detected <program>: preloads a hiredis whose readers look like those of the other major version.
expect_mismatch_detected() {
    local output
    "$CXX" -shared -fPIC -x c++ - -o "$scratch/other_hiredis.so" <<'END'
#include <hiredis/hiredis.h>
alignas(redisReader) static char memory[4096];
redisReader* redisReaderCreate() {
    auto* reader = reinterpret_cast<redisReader*>(memory);
    (&reader->maxbuf)[1] = HIREDIS_MAJOR == 0 ? 0xffffffff : 0;
    return reader;
}
void redisReaderFree(redisReader*) {}
END
    output=$(ulimit -c 0 && LD_LIBRARY_PATH=$scratch LD_PRELOAD=other_hiredis.so "$1" 2>&1) && fail 'the mismatch went undetected'
    grep -q 'headers of hiredis [01].x but linked with hiredis [01].x' <<<"$output" || fail "failed for the wrong reason: $output"
}

# expect_refused <version>: find_package(redlock <version>) must fail because of the version.
expect_refused() {
    local output
    if output=$(configure -DREDLOCK_FROM=find_package -DCMAKE_PREFIX_PATH="$REDLOCK_PREFIX" \
        -DREDLOCK_WANTED="$1" 2>&1); then
        fail "find_package(redlock $1) accepted an incompatible version"
    fi
    grep -q "redlock-config.cmake, version: 0" <<<"$output" ||
        fail "find_package(redlock $1) failed, but not because of the version: $output"
    rm -rf -- "$scratch/build"
}

case $case_name in
install)
    # Install and then move the tree. No installed file may refer to the old location.
    remove_prefix
    "$cmake" --install "$REDLOCK_BINARY_DIR" --prefix "$scratch/first place"
    mv -- "$scratch/first place" "$REDLOCK_PREFIX"
    # Binaries are exempt because of their debug information; "compiled_install" checks one that has none.
    if grep -rlF --exclude='libredlock*' --exclude-dir=bin -e "$source_dir" -e "$scratch" -- "$REDLOCK_PREFIX"; then
        fail "the installed files above refer to the build's directories"
    fi
    cmp -- "$source_dir/LICENSE" "$REDLOCK_PREFIX/share/licenses/redlock/LICENSE" ||
        fail 'the licence is not installed'
    for file in rules.yml dashboard.json; do
        cmp -- "$source_dir/examples/metrics/$file" "$REDLOCK_PREFIX/share/redlock/$file" || fail "$file is not installed"
    done
    for component in redlock-dev redlock-c tools; do
        "$cmake" --install "$REDLOCK_BINARY_DIR" --prefix "$scratch/$component" --component $component
        while read -r page; do
            [[ -s $scratch/$component/share/doc/redlock/$page ]] || fail "$component lacks $page, which a message names"
        done < <(grep -rhE '^[^/]*"' "$source_dir"/{include,src,tools/command} | grep -oE 'docs/[a-z/-]+\.md' | sort -u)
    done
    for component in redlock-dev redlock-c redlock-c-dev tools; do
        "$cmake" --install "$REDLOCK_BINARY_DIR" --prefix "$scratch/component" --component $component
    done
    diff -r -- "$REDLOCK_PREFIX" "$scratch/component" || fail 'the components do not add up to the full install'
    ;;
build_tree)
    # Only configure: the case find_package covers the build.
    configure -DREDLOCK_FROM=find_package -Dredlock_DIR="$REDLOCK_BINARY_DIR" -DREDLOCK_WANTED="$minor_version"
    ;;
readme)
    # Run the README's command verbatim, with cmake's default generator.
    unset CMAKE_GENERATOR
    cp -R -- "$source_dir"/{CMakeLists.txt,CMakePresets.json,LICENSE,cmake,examples,include,src,tools} "$scratch"
    command=$(grep -m 1 '^cmake --preset ' "$source_dir/README.md")
    read -r -a words <<<"$command"
    [[ ${words[0]-} == cmake ]] || fail 'README.md does not say how to install'
    cd -- "$scratch"
    "$cmake" "${words[@]:1}"
    # The command takes minutes to build, and other cases install it.
    "$cmake" --install build/install --component redlock-dev --prefix "$scratch/prefix"
    [[ -f $scratch/prefix/include/redlock/redlock.hpp ]] || fail 'the headers are not installed'
    grep -q redlock_command build/install/Makefile || fail 'the preset does not build the command'
    ;;
sub_project)
    # By default, a parent project installs none of our files.
    "$cmake" -S "$here/parent" -B "$scratch/build" -DREDLOCK_SOURCE="$source_dir" -DREDLOCK_IN_OUR_EXPORT=ON
    "$cmake" --install "$scratch/build" --prefix "$scratch/prefix"
    if find "$scratch/prefix" -type f -not -path '*/cmake/parent/*' | grep .; then
        fail 'the files above were installed although not requested'
    fi
    ;;
sub_project_install)
    # With REDLOCK_INSTALL, users of the parent's exported target find redlock too.
    "$cmake" -S "$here/parent" -B "$scratch/parent" -DREDLOCK_SOURCE="$source_dir" -DREDLOCK_INSTALL=ON
    "$cmake" --install "$scratch/parent" --prefix "$scratch/prefix"
    configure -DREDLOCK_FROM=find_package -DCMAKE_PREFIX_PATH="$scratch/prefix" -DREDLOCK_WANTED="$minor_version" \
        -DPARENT_TARGETS="$scratch/prefix/lib/cmake/parent/parent-targets.cmake"
    ;;
add_subdirectory)
    # Only configure: in_project.sh builds a subproject.
    configure -DREDLOCK_FROM=add_subdirectory -DREDLOCK_SOURCE="$source_dir"
    link=redlock::compiled
    for prebuilt in OFF ON; do
        configure -DREDLOCK_FROM=add_subdirectory -DREDLOCK_SOURCE="$source_dir" -DREDLOCK_BUILD_COMPILED=$prebuilt
        check_usage
    done
    ;;
fetch_content)
    # Only configure: in_project.sh builds a subproject.
    configure -DREDLOCK_FROM=fetch_content -DFETCHCONTENT_SOURCE_DIR_REDLOCK="$source_dir"
    ;;
find_package)
    build_and_run -DREDLOCK_FROM=find_package -DCMAKE_PREFIX_PATH="$REDLOCK_PREFIX" \
        -DREDLOCK_WANTED="$minor_version"
    expect_mismatch_detected "$scratch/build/consumer"
    ;;
doors)
    # Only the file that constructs a Redlock contains the library.
    "$cmake" -S "$here/doors" -B "$scratch/build" -DCMAKE_PREFIX_PATH="$REDLOCK_PREFIX" -DCMAKE_CXX_FLAGS="${strict[*]}"
    "$cmake" --build "$scratch/build"
    run_with_node "$scratch/build/program"
    library_in() {
        find "$scratch/build" -name "$1.cpp.o" -exec nm -C {} + |
            grep -cE ' [TtW] redlock::[^ (<]*::detail::(Engine|Scheduler|Algorithm|Node|Connection|Survey)\b' || true
    }
    [[ $(library_in main) -gt 100 ]] || fail 'library_in does not find the library in main.cpp'
    for name in face plugin; do
        [[ $(library_in $name) -eq 0 ]] || fail "$name.cpp contains the library"
    done
    headers=$("$CXX" -std=c++23 "-I$source_dir/include" -M "$here/doors/face.cpp")
    if grep -E 'hiredis|/detail/(engine|lock|nodes)/' <<<"$headers"; then fail 'interface.hpp includes the library'; fi
    ;;
tls)
    # Also tests pkg-config if it is installed.
    configure -DREDLOCK_FROM=find_package -DCMAKE_PREFIX_PATH="$REDLOCK_PREFIX" -DREDLOCK_COMPONENTS=tls \
        -DCMAKE_BUILD_TYPE=Debug
    "$cmake" --build "$scratch/build" --target consumer_tls
    "$scratch/build/consumer_tls"
    if command -v pkg-config >/dev/null; then
        config=$(find "$REDLOCK_PREFIX" -name redlock-tls.pc -exec dirname {} \;)
        export PKG_CONFIG_PATH=$config${PKG_CONFIG_PATH:+:$PKG_CONFIG_PATH}
        eval "flags=($(pkg-config --cflags redlock-tls)) libraries=($(pkg-config --libs redlock-tls))"
        # Only the flags differ from the build above, so a syntax check is enough.
        "$CXX" -std=c++23 "${strict[@]}" "${flags[@]}" -DREDLOCK_COMPILED -fsyntax-only "$here/project/tls.cpp"
        [[ " ${libraries[*]} " == *' -lssl '* ]] || fail "no OpenSSL: ${libraries[*]}"
    fi
    ;;
tls_without_openssl)
    # Asking for TLS must report what is missing. Other users must not need OpenSSL.
    without=(-DREDLOCK_FROM=find_package -DCMAKE_PREFIX_PATH="$REDLOCK_PREFIX" -DCMAKE_DISABLE_FIND_PACKAGE_OpenSSL=ON)
    if output=$(configure "${without[@]}" -DREDLOCK_COMPONENTS=tls 2>&1); then fail 'found tls without OpenSSL'; fi
    grep -q "component tls needs OpenSSL 3.0" <<<"$(tr '\n' ' ' <<<"$output" | tr -s ' ')" || fail "failed for the wrong reason: $output"
    rm -rf -- "$scratch/build"
    configure "${without[@]}"
    ;;
asio)
    configure -DREDLOCK_FROM=find_package -DCMAKE_PREFIX_PATH="$REDLOCK_PREFIX" \
        "-DREDLOCK_COMPONENTS=asio;boost_asio" -DCMAKE_BUILD_TYPE=Debug
    "$cmake" --build "$scratch/build" --target consumer_asio consumer_boost_asio
    "$scratch/build/consumer_asio"
    "$scratch/build/consumer_boost_asio"
    ;;
wrong_component)
    if output=$(configure -DREDLOCK_FROM=find_package -DCMAKE_PREFIX_PATH="$REDLOCK_PREFIX" \
        -DREDLOCK_COMPONENTS=tsl 2>&1); then
        fail 'found the misspelt component tsl'
    fi
    grep -q "no component 'tsl'; the components are asio, boost_asio, c, c_static, compiled, module, opentelemetry, prometheus, tls" <<<"$(tr '\n' ' ' <<<"$output" | tr -s ' ')" ||
        fail "failed for the wrong reason: $output"
    ;;
wrong_version)
    expect_refused 9
    expect_refused "0.$((${minor_version#0.} + 1))"
    configure -DREDLOCK_FROM=find_package -DCMAKE_PREFIX_PATH="$REDLOCK_PREFIX" -DREDLOCK_WANTED=0.7
    ;;
two_hiredis)
    # The compiler must take the headers of the hiredis that is linked. The stand-in is a marked copy of the system's.
    own=$scratch/own
    system=$(dirname -- "$(hiredis_headers "$source_dir/include/redlock/hiredis/api.hpp" | sed -n 1p)")
    mkdir -p -- "$own"/{include,lib}
    cp -R -- "$system" "$own/include"
    touch -- "$own/lib/libhiredis.so"
    echo '#define OWN_HIREDIS true' >>"$own/include/hiredis/hiredis.h"
    printf '#include <hiredis/hiredis.h>\nstatic_assert(OWN_HIREDIS);\n' >"$own/user.cpp"
    for way in LAYOUT=subproject LAYOUT=installed_1_0 "hiredis_LIBRARY=$own/lib/libhiredis.so" "hiredis_INCLUDE_DIR=$own/include"; do
        "$cmake" -S "$here/two_hiredis" -B "$scratch/build" -DCMAKE_PREFIX_PATH="$REDLOCK_PREFIX" -DOWN="$own" \
            -ULAYOUT '-Uhiredis_*' "-D$way"
        "$cmake" --build "$scratch/build" || fail "the system's headers are used with $way"
    done
    grep -qxF "hiredis_LIBRARY:FILEPATH=$own/lib/libhiredis.so" "$scratch/build/CMakeCache.txt" || fail "the system's library is used"
    if [[ ! -e $system/sockcompat.h ]]; then
        # This is the only directory that hiredis.pc of 1.0 names.
        found=$(hiredis_headers "$source_dir/include/redlock/hiredis/api.hpp" "-I$own/include/hiredis")
        [[ $found == */own/include/hiredis/hiredis.h* ]] || fail "with pkg-config's flags it reads $found"
    fi
    ;;
hiredis_namesake)
    # The project has its own target "hiredis". Only configure: other cases cover the build.
    for kind in utility program alias; do
        for from in find_package add_subdirectory; do
            configure -DOWN_HIREDIS=$kind -DREDLOCK_FROM=$from -DREDLOCK_SOURCE="$source_dir" -DCMAKE_PREFIX_PATH="$REDLOCK_PREFIX"
        done
    done
    ;;
hiredis_target)
    # hiredis 1.x ships a CMake package with the target hiredis::hiredis. We must use that target.
    if [[ -n ${REDLOCK_HIREDIS_1:-} ]]; then
        build_and_run -DREDLOCK_FROM=find_package -DREDLOCK_WANTED="$minor_version" \
            -DCMAKE_PREFIX_PATH="$REDLOCK_PREFIX;$REDLOCK_HIREDIS_1" \
            -DCMAKE_BUILD_RPATH="$REDLOCK_HIREDIS_1/lib" -DHIREDIS_FROM="$REDLOCK_HIREDIS_1"
    else
        # Only configure: the case find_package covers the build.
        configure -DREDLOCK_FROM=find_package -DREDLOCK_WANTED="$minor_version" \
            -DCMAKE_PREFIX_PATH="$REDLOCK_PREFIX" -Dhiredis_DIR="$here/hiredis-1.x" \
            -DHIREDIS_FROM="$here/hiredis-1.x"
    fi
    ;;
default_install)
    # By default, the library is header-only.
    "$cmake" -S "$source_dir" -B "$scratch/library" "${library_alone[@]}"
    "$cmake" --build "$scratch/library"
    "$cmake" --install "$scratch/library" --prefix "$scratch/prefix"
    expect_no_compiled "$scratch/prefix"
    # Only configure: the case find_package covers the build.
    configure -DREDLOCK_FROM=find_package -DCMAKE_PREFIX_PATH="$scratch/prefix" -DREDLOCK_WANTED="$minor_version"
    ;;
compiled_install)
    # Move the tree, as in the case "install". Set no build type, so that there is no debug information.
    remove_prefix
    "$cmake" -S "$source_dir" -B "$scratch/build" "${library_alone[@]}" -DCMAKE_CXX_FLAGS="${strict[*]}" \
        -DREDLOCK_BUILD_COMPILED=ON -DBUILD_SHARED_LIBS="$SHARED"
    "$cmake" --build "$scratch/build"
    "$cmake" --install "$scratch/build" --prefix "$scratch/first place"
    mv -- "$scratch/first place" "$REDLOCK_PREFIX"
    if grep -rlF -e "$source_dir" -e "$scratch" -- "$REDLOCK_PREFIX"; then
        fail "the installed files above refer to the build's directories"
    fi
    [[ $SHARED == OFF ]] || readelf -d "$REDLOCK_PREFIX"/lib*/libredlock.so | grep -F "soname: [libredlock.so.$minor_version]"
    ;;
module)
    # The prefix has the prebuilt library, so only the interface and the programs are compiled.
    "$cmake" -G Ninja -S "$here/module" -B "$scratch/build" -DCMAKE_PREFIX_PATH="$REDLOCK_PREFIX" -DCMAKE_CXX_COMPILER_LAUNCHER=
    "$cmake" --build "$scratch/build" -j 1
    run_with_node "$scratch/build/frozen"
    run_with_node "$scratch/build/service"
    ;;
opentelemetry)
    "$cmake" --install "$REDLOCK_BINARY_DIR" --prefix "$scratch/prefix" >/dev/null
    configure -DREDLOCK_FROM=find_package -DCMAKE_PREFIX_PATH="$scratch/prefix" \
        -DREDLOCK_COMPONENTS=opentelemetry
    "$cmake" --build "$scratch/build" --target consumer_opentelemetry
    "$scratch/build/consumer_opentelemetry"
    ;;
prometheus)
    configure -DREDLOCK_FROM=find_package -DCMAKE_PREFIX_PATH="$REDLOCK_PREFIX" \
        -DREDLOCK_COMPONENTS=prometheus -DCMAKE_BUILD_TYPE=Debug
    "$cmake" --build "$scratch/build" --target consumer_prometheus
    "$scratch/build/consumer_prometheus"
    ;;
mixed)
    # One program takes locks from a header-only unit and from a unit that uses the compiled library.
    configure -DREDLOCK_FROM=find_package -DCMAKE_PREFIX_PATH="$REDLOCK_PREFIX" -DREDLOCK_PREBUILT=ON
    "$cmake" --build "$scratch/build" --target consumer_mixed
    run_with_node "$scratch/build/consumer_mixed"
    ;;
by_hand)
    # Without CMake, a user defines the macro for the whole program and adds one source file.
    printf '#include <redlock/src.hpp>\n' >"$scratch/redlock.cpp"
    headers() {
        "$CXX" -std=c++23 "-I$source_dir/include" "$@" -MM "$scratch/redlock.cpp" | grep -o '[^ ]*[.]hpp' | sort -u
    }
    diff <(headers) <(headers -DREDLOCK_COMPILED) || fail 'with REDLOCK_COMPILED src.hpp lacks the definitions above'
    for source in "$scratch/redlock.cpp" "$frozen"; do
        "${compile[@]}" -DREDLOCK_COMPILED "-I$source_dir/include" -c "$source" \
            -o "$scratch/$(basename -- "$source").o"
    done
    cd -- "$scratch"
    "$CXX" ./*.o -lhiredis -pthread -o consumer
    run_with_node ./consumer
    [[ $CXX == *clang* ]] || exit 0 # the case "module" covers g++
    "$CXX" -std=c++23 -DREDLOCK_COMPILED "-I$source_dir/include" -c "$source_dir/src/redlock.cppm" -fmodule-output=redlock.pcm -o module.o
    "$CXX" -std=c++23 -fmodule-file=redlock=redlock.pcm "$here/module/service.cpp" module.o redlock.cpp.o -lhiredis -o service
    run_with_node ./service
    ;;
no_hiredis)
    # Users of the compiled library must not need the hiredis headers.
    [[ -n $(hiredis_headers "$here/project/main.cpp") ]] || fail 'hiredis_headers finds nothing in a header-only build'
    for header in "$source_dir"/include/redlock/*.hpp; do
        # boost_asio.hpp cannot share a file with asio.hpp.
        [[ $header != */src.hpp && $header != */custom.hpp && $header != */boost_asio.hpp ]] || continue
        is_usable "$header" || continue
        printf '#include <redlock/%s>\n' "$(basename -- "$header")"
    done >"$scratch/public_headers.cpp"
    for source in "$here"/project/{main,other}.cpp "$scratch/public_headers.cpp"; do
        found=$(hiredis_headers "$source" -DREDLOCK_COMPILED)
        [[ -z $found ]] || fail "$source reads $found"
    done
    ;;
pkg_config)
    package=redlock
    [[ $link != redlock::compiled ]] || package=redlock-compiled
    config=$(find "$REDLOCK_PREFIX" -name "$package.pc" -exec dirname {} \;)
    export PKG_CONFIG_PATH=$config${PKG_CONFIG_PATH:+:$PKG_CONFIG_PATH}
    pkg-config --exists --print-errors "$package >= $minor_version"
    # --static adds the dependencies of a static library.
    static=()
    [[ ${SHARED:-} != OFF ]] || static=(--static)
    # Use eval, because pkg-config escapes spaces in paths with a backslash.
    declare -a flags libraries
    eval "flags=($(pkg-config --cflags "$package")) libraries=($(pkg-config "${static[@]}" --libs "$package"))"
    [[ $link != redlock::compiled || " ${flags[*]} " == *' -DREDLOCK_COMPILED '* ]] || fail "no macro: ${flags[*]}"
    "${compile[@]}" "${flags[@]}" -c "$frozen" -o "$scratch/main.o"
    # A program may mix standards.
    "${compile[@]}" -std=c++26 "${flags[@]}" -c "$here/project/other.cpp" -o "$scratch/other.o"
    "$CXX" "$scratch/main.o" "$scratch/other.o" "${libraries[@]}" -o "$scratch/consumer"
    LD_LIBRARY_PATH=$(dirname -- "$config"):${LD_LIBRARY_PATH:-} run_with_node "$scratch/consumer"
    ;;
misuse)
    # Each file must fail to compile for the reason in its "expected:" line, and must compile with -DRIGHT.
    compile=("$CXX" -std=c++23 "${strict[@]}" -DREDLOCK_COMPILED -fsyntax-only "-I$source_dir/include")
    for source in "$here"/misuse/*.cpp; do
        "${compile[@]}" -DRIGHT "$source" || fail "$source does not compile with -DRIGHT"
        if output=$("${compile[@]}" "$source" 2>&1); then fail "$source compiles"; fi
        reason=$(sed -n 's|^// expected: ||p' "$source")
        grep -qE -- "$reason" <<<"$output" || fail "$source fails, but not because of '$reason': $output"
    done
    ;;
fmt | std_format)
    prints "lost: '{a}'| lost" formatters.cpp "-D${case_name^^}"
    ;;
requirements)
    # The first error must name the missing requirement, whichever header is included first.
    for header in "$source_dir"/include/redlock/*.hpp; do
        is_usable "$header" || continue
        [[ $header != */cxx11.hpp ]] || continue # it has neither requirement; see tests/c
        for lack in '-std=c++23 -fno-exceptions:redlock needs exceptions' '-std=c++20:redlock needs C++23'; do
            read -r -a flags <<<"${lack%%:*}"
            output=$("$CXX" "${flags[@]}" -Wfatal-errors -fsyntax-only "-I$source_dir/include" -x c++ "$header" 2>&1) &&
                fail "$header compiles with ${lack%%:*}"
            grep -m 1 ' error: ' <<<"$output" | grep -q "${lack#*:}" || fail "$header: $output"
        done
    done
    ;;
*)
    fail "no such case: $case_name"
    ;;
esac
