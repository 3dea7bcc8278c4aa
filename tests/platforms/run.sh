#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Builds the library for another compiler, processor or system, and runs the tests that can run on this machine:
#
#   tests/platforms/run.sh PLATFORM [--no-setup] [--build-only]
#
# README.md in this folder lists the platforms. If a compiler or a source is not available, the script prints
# "skipped: <why>" and exits with 0.
set -euo pipefail

cd -- "$(dirname -- "${BASH_SOURCE[0]}")/../.."
# shellcheck source=tools/conda.sh
. tools/conda.sh
# shellcheck source=tests/roots/parts.sh
. tests/roots/parts.sh
# shellcheck source=tests/runner/build.sh
. tests/runner/build.sh
# shellcheck source=tests/platforms/toolchains.sh
. tests/platforms/toolchains.sh

platform=${1:-}
options=${*:2}
platforms=$(compgen -A function toolchain_ | cut -c 11- | tr _ -)
if ! grep -qxF -- "$platform" <<<"$platforms" || [[ ! $options =~ ^(--(no-setup|build-only)\ ?)*$ ]]; then
    echo "usage: $0 PLATFORM [--no-setup] [--build-only]; the platforms are: $(xargs <<<"$platforms")" >&2
    exit 2
fi
cache=$conda_cache/platforms
prefix=$cache/$platform # its compilers, hiredis and GoogleTest
folder=build/platforms/$platform
optimization=-O1
posix=OFF

skip() {
    printf 'skipped: %s: %s\n' "$platform" "$*"
    exit 0
}

# --- the compiler and the dependencies ------------------------------------------------------------------

# alone <command...>: other checkouts share the cache, so only one at a time may fill it.
alone() {
    local lock
    exec {lock}>"$cache/lock"
    flock "$lock"
    "$@"
    exec {lock}>&-
}

may_download() { [[ $options != *--no-setup* ]] || skip "$1 is not installed, and --no-setup installs nothing"; }

# command_file <path> <command...>: writes a script that runs the command, because CMake and ccache expect one word.
command_file() {
    local text
    text="#!/bin/bash"$'\n'"exec$(printf ' %q' "${@:2}") \"\$@\""
    [[ $(cat -- "$1" 2>/dev/null) != "$text" ]] || return 0 # ccache looks at its time
    printf '%s\n' "$text" >"$1"
    chmod +x -- "$1"
}

# download <path in Debian's archive> <SHA-256>: sets $download to the file.
download() {
    local archive
    download=$cache/${1##*/}
    [[ ! -e $download ]] || return 0
    may_download "${1##*/}"
    archive=$(debian_archive) || true
    [[ -n $archive ]] || skip "${1##*/} comes from Debian's archive, which apt does not use here"
    /usr/lib/apt/apt-helper -qq -o APT::Sandbox::User=root download-file "${archive%/}/$1" "$download.new" ||
        skip "cannot download ${1##*/}, see above"
    sha256sum --check --quiet <<<"$2  $download.new"
    mv -- "$download.new" "$download"
}

# conda <package=version>...: installs the packages from conda-forge once, and sets $conda to their folder.
conda() {
    conda=$cache/${1/=/-}
    ! conda_has "$conda" "$@" || return 0
    command -v micromamba >/dev/null || skip "$1 comes from conda-forge, which needs micromamba"
    may_download "$1"
    echo "installing $* in $conda"
    conda_install "$conda" "$@" || skip "cannot install $1, see above"
}

# cmake_for_platform <source> <build folder> [argument...]
cmake_for_platform() {
    mkdir -p -- "$2"
    cmake -S "$1" -B "$2" -G Ninja --no-warn-unused-cli "-DCMAKE_C_COMPILER=$prefix/bin/cc" \
        "-DCMAKE_CXX_COMPILER=$prefix/bin/c++" "${system[@]}" "${@:3}" >"$2/configure.log" 2>&1 && return
    cat -- "$2/configure.log"
    return 1
}

# install_dependency <source> [cmake argument...]
install_dependency() {
    local work=$prefix/work
    rm -rf -- "$work"
    cmake_for_platform "$1" "$work" "-DCMAKE_INSTALL_PREFIX=$prefix" -DBUILD_SHARED_LIBS=OFF \
        -DCMAKE_POSITION_INDEPENDENT_CODE=ON -DCMAKE_POLICY_VERSION_MINIMUM=3.5 "${@:2}"
    cmake --build "$work" --target install >"$work/build.log" 2>&1 || { cat -- "$work/build.log" && return 1; }
    rm -rf -- "$work"
}

install_dependencies() {
    local inputs
    download pool/main/h/hiredis/hiredis_1.2.0.orig.tar.gz 82ad632d31ee05da13b537c124f819eb88e18851d9cb0c30ae0552084811588c
    [[ -d /usr/src/googletest ]] || skip 'the source of GoogleTest is not installed'
    inputs="$download ${cc[*]} ${cxx[*]} ${system[*]}"
    [[ $(cat -- "$prefix/inputs" 2>/dev/null) != "$inputs" ]] || return 0
    echo "building hiredis and GoogleTest for $platform"
    rm -rf -- "$folder" "${prefix:?}"/{inputs,include,lib}
    tar --extract --no-same-owner --file "$download" --directory "$cache"
    install_dependency "$cache/hiredis-1.2.0" -DDISABLE_TESTS=ON -DCMAKE_C_FLAGS=-O1
    install_dependency /usr/src/googletest -DCMAKE_CXX_FLAGS=-w
    echo "$inputs" >"$prefix/inputs"
}

# --- what each platform checks --------------------------------------------------------------------------

# build_for_platform <target>...
build_for_platform() {
    # The libraries of this machine do not fit, so CMake may look only in the platform's prefix.
    cmake_for_platform . "$folder" -DCMAKE_BUILD_TYPE=Debug "-DCMAKE_CXX_FLAGS_DEBUG=$optimization -D_GLIBCXX_ASSERTIONS" \
        "-DCMAKE_FIND_ROOT_PATH=$prefix" -DCMAKE_FIND_ROOT_PATH_MODE_{INCLUDE,LIBRARY,PACKAGE}=ONLY \
        -DCMAKE_FIND_ROOT_PATH_MODE_PROGRAM=NEVER -DCMAKE_PREFIX_PATH=/ -DPKG_CONFIG_EXECUTABLE=false \
        -DREDLOCK_{ASSERTIONS,BUILD_C,BUILD_COMPILED,SHORT_SET,UNITY,WERROR}=ON -DREDLOCK_BUILD_BENCH=OFF "-DREDLOCK_POSIX=$posix"
    cmake --build "$folder" -j "$(compilers_that_fit)" --target redlock_c redlock_c_static "$@" -- -k 0
    link_c_program
}

# The C compiler links the frozen C program with the shared library, and with the archive as pkg-config says.
link_c_program() {
    local compile=("$prefix/bin/cc" -std=c99 -pedantic -Werror -Iinclude tests/compat/release_0_7_c.c) private
    read -r -a private < <(sed -n 's/^Libs.private: //p' "$folder/redlock-c.pc")
    "${compile[@]}" "-L$folder" -lredlock-c -o "$folder/c_shared"
    "${compile[@]}" "$folder/libredlock-c.a" "-L$prefix/lib" "${private[@]}" -o "$folder/c_static"
}

# run_suites <suite>...
run_suites() {
    local suite targets=()
    for suite in "$@"; do targets+=("redlock_${suite}_tests"); done
    build_for_platform "${targets[@]}"
    [[ $options != *--build-only* ]] || exit 0
    run_tests_in "$folder" "$*"
}

# Compiles the headers that need another library, and links them. Only the headers of those libraries are here.
link_optional_headers() {
    conda asio=1.36.0 libboost-headers=1.91.0 openssl=3.6 prometheus-cpp=1.3.0 libopentelemetry-cpp-headers=1.27.0
    echo 'compiling the optional headers'
    printf '#include <redlock/%s.hpp>\n' tls asio prometheus opentelemetry >"$folder/optional.cpp"
    printf '%s\n' '#include <redlock/boost_asio.hpp>' 'int main() {}' >"$folder/main.cpp" # it cannot share a file with asio.hpp
    "$prefix/bin/c++" -std=c++23 -O0 -pthread -W{all,extra,conversion,shadow,error} -Iinclude -isystem "$prefix/include" \
        -idirafter "$conda/include" "$folder"/{main,optional}.cpp "$prefix/lib/libhiredis.a" -o "$folder/optional_headers"
}

# only_link [target...]: for a system whose programs cannot run here.
only_link() {
    optimization=-O0
    build_for_platform example_testing_googletest example_hello "$@"
    link_optional_headers
}

mkdir -p -- "$prefix/bin"
"toolchain_${platform//-/_}"
command_file "$prefix/bin/cc" "${cc[@]}"
command_file "$prefix/bin/c++" "${cxx[@]}"
alone install_dependencies

"$prefix/bin/c++" -dM -E -x c++ /dev/null | sed -n 's/^#define __VERSION__ //p' # zig refuses --version for some targets
case $platform in
libcxx) posix=ON && run_suites unit integration async testing ;; # the closest to macOS that runs here
musl) run_suites async testing ;;
aarch64) run_suites testing ;;
arm32) run_suites unit testing ;;
macos) only_link redlock_header_tests redlock_unit_tests ;;
freebsd) only_link ;;
*) echo "$0 has no checks for $platform" >&2 && exit 2 ;;
esac
