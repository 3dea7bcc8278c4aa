#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Finds or installs tools that are new enough for redlock, and prints the commands that make a shell use them:
#
#   eval "$(tools/toolchain.sh [--no-setup] TOOL...)"
#
#   g++      GCC 16 or later, as g++, c++, gcc and cc
#   c++      the same, unless $CXX is a clang++ that can compile the library
#   cmake    CMake 4.4 or later
#   clang    makes clang 22, if it is installed, use the standard library of that g++
#
# It takes the first of $CXX, g++ and g++-16 that is new enough, and the first such cmake in PATH. Otherwise it asks
# apt, and then conda-forge if micromamba is in PATH. What comes from conda-forge goes into ~/.cache/redlock, and
# later runs take it from there. --no-setup installs nothing. If the tools in PATH will do, it prints nothing.
set -euo pipefail

here=$(cd -- "$(dirname -- "${BASH_SOURCE[0]}")" && pwd)
# shellcheck source=tools/conda.sh
source "$here/conda.sh"
# shellcheck source=tools/progress.sh
source "$here/progress.sh"

gcc_version=16
clang_version=22
cmake_version=4.4

say() { printf '%s\n' "setup: $*" >&2; }

usage() {
    sed -n '3,/^set /s/^# \{0,1\}//p' "${BASH_SOURCE[0]}" >&2
    exit 2
}

setup=yes
declare -A wanted=()
for argument in "$@"; do
    case $argument in
    --no-setup) setup=no ;;
    g++ | c++ | cmake | clang) wanted[$argument]=yes ;;
    *) usage ;;
    esac
done
[[ ${#wanted[@]} -gt 0 ]] || usage

# --- conda-forge's packages -----------------------------------------------------------------------------

# Programs load libraries from the compiler's folder first. So it gets none of its dependencies, such as zlib, and CMake
# with its OpenSSL has a folder of its own. The C library is the system's.
platform=linux-${HOSTTYPE/x86_/}
conda_gcc=("$conda_cache/gcc-$gcc_version" --no-deps {gcc_impl,gxx_impl,libgcc-devel,libstdcxx-devel}"_$platform=$gcc_version"
    {libgcc,libgomp,libsanitizer,libstdcxx}"=$gcc_version" {binutils,ld}"_impl_$platform")
conda_cmake=("$conda_cache/cmake-$cmake_version" "cmake=$cmake_version")

# adjust_gcc <folder>
adjust_gcc() {
    local specs=("$1"/lib/gcc/*/*/specs)
    # It writes its folder into each program, which then finds the C++ runtime. A program that has the runtime built in
    # may be installed for all users, and must not load libraries from one user's cache.
    sed -i 's/%{!static:-rpath \([^}]*\)}/%{!static:%{!static-libgcc:-rpath \1}}/' "${specs[0]}" || return
    # Its runtime has only weak references to these, so a static program could start no thread.
    printf '\n*lib:\n+ %%{static:%s}\n\n' \
        "$(printf -- '-u pthread_%s ' create join detach once key_create {get,set}specific cond_{wait,signal,broadcast,destroy})" \
        >>"${specs[0]}"
}

# from_conda <name> <folder> <package>...
from_conda() {
    say "installing $1 from conda-forge in $2"
    # The subshell keeps the pipe open until micromamba has ended.
    (conda_install "${@:2}" || exit) | show_progress setup installing && return
    say "micromamba could not install $1"
    exit 1
}

# --- what is there --------------------------------------------------------------------------------------

# macro <name> <header or ''> <compiler>...: prints the number that the macro stands for, or 0.
macro() {
    local value
    value=$(printf '%s\n' "${2:+#include <$2>}" "$1" | "${@:3}" -std=c++2b -E -P -x c++ - 2>/dev/null | tail -n 1) || true
    [[ $value =~ ^([0-9]+)L?$ ]] && echo "${BASH_REMATCH[1]}" || echo 0
}

is_new_gcc() { [[ $(macro __GNUC__ '' "$@") -ge $gcc_version && $(macro __clang__ '' "$@") -eq 0 ]]; }

# A new clang++ may still have an old standard library.
is_new_clang() {
    [[ $(macro __clang_major__ '' "$@") -ge $clang_version ]] || return 1
    [[ $(macro _GLIBCXX_RELEASE version "$@") -ge $gcc_version || $(macro _LIBCPP_VERSION version "$@") -ge ${clang_version}0000 ]]
}

# describe_compiler <compiler>...
describe_compiler() {
    local version
    version=$("$@" -dumpversion 2>/dev/null) || { echo "no $*" && return; }
    if [[ $(macro __clang_major__ '' "$@") -ge $clang_version ]] && ! is_new_clang "$@"; then
        version+=' with an older standard library'
    fi
    echo "$* $version"
}

version_of_cmake() { "$1" --version 2>/dev/null | sed -n 's/^cmake version \([0-9.]*\).*/\1/p'; }

# $CXX is a path, or several words such as "ccache g++".
users_compiler=()
if command -v -- "${CXX:-}" >/dev/null; then users_compiler=("$CXX"); else read -r -a users_compiler <<<"${CXX:-}"; fi

# Sets `gxx` to the command.
find_gcc() {
    local name cached=() others=()
    gxx=("${users_compiler[@]}")
    [[ ${#gxx[@]} -gt 0 ]] && is_new_gcc "${gxx[@]}" && return
    if conda_has "${conda_gcc[@]}"; then cached=("${conda_gcc[0]}"/bin/*-g++); fi
    mapfile -t others < <(type -ap g++)
    for name in g++ "g++-$gcc_version" "${others[@]:1}" "${cached[@]}"; do
        gxx=("$name")
        is_new_gcc "$name" && return
    done
    return 1
}

# Sets `cmake` to the path.
find_cmake() {
    local candidates
    mapfile -t candidates < <(type -ap cmake)
    if conda_has "${conda_cmake[@]}"; then candidates+=("${conda_cmake[0]}/bin/cmake"); fi
    for cmake in "${candidates[@]}"; do
        printf '%s\n' "$cmake_version" "$(version_of_cmake "$cmake")" | sort --version-sort --check=quiet && return
    done
    return 1
}

needs_gcc=${wanted[g++]:-}${wanted[clang]:-}
if [[ -n ${wanted[c++]:-} ]] && ! { [[ -n ${CXX:-} ]] && is_new_clang "${users_compiler[@]}"; }; then needs_gcc=yes; fi

# Sets `lacking` to groups of packages.txt.
find_tools() {
    lacking=()
    [[ -z $needs_gcc ]] || find_gcc || lacking+=(new-gcc)
    [[ -z ${wanted[cmake]:-} ]] || find_cmake || lacking+=(new-cmake)
}
lacks() { [[ " ${lacking[*]} " == *" $1 "* ]]; }

# --- getting the rest -----------------------------------------------------------------------------------

give_up() {
    local needed='' found='' remedy='put micromamba (https://mamba.readthedocs.io) into PATH, and run this again'
    if lacks new-gcc; then
        needed="GCC $gcc_version"
        found=${CXX:+$(describe_compiler "${users_compiler[@]}") in \$CXX, }$(describe_compiler g++)
    fi
    if lacks new-cmake; then
        needed+="${needed:+ and }CMake $cmake_version"
        cmake=$(version_of_cmake cmake) || true
        found+="${found:+ and }${cmake:+CMake }${cmake:-no CMake}"
    fi
    [[ $setup == yes ]] || remedy='put micromamba into PATH unless apt is new enough, and run this without --no-setup'
    say "redlock needs $needed, but found $found."
    say "To get $needed from conda-forge, $remedy. Or put your own into PATH."
    exit 1
}

find_tools
if [[ ${#lacking[@]} -gt 0 && $setup == yes ]]; then
    "$here/setup.sh" "${lacking[@]}" >&2 || true
    find_tools
    if command -v micromamba >/dev/null; then
        if lacks new-gcc; then after_conda=adjust_gcc from_conda "GCC $gcc_version" "${conda_gcc[@]}"; fi
        if lacks new-cmake; then from_conda "CMake $cmake_version" "${conda_cmake[@]}"; fi
        find_tools
    fi
fi
[[ ${#lacking[@]} -eq 0 ]] || give_up

# --- the tools under their usual names ------------------------------------------------------------------

declare -A files=() # of a folder that goes into PATH

# provide <name> <command>...: the folder gets a script that runs the command. PATH would now lead back to the script,
# so it names programs by their paths.
provide() {
    local word path text='#!/bin/sh'$'\n''exec'
    for word in "${@:2}"; do
        if path=$(type -P -- "$word"); then word=$(realpath -s -- "$path"); fi
        text+=" '${word//\'/\'\\\'\'}'"
    done
    files[$1]="$text \"\$@\""
}

provide_gcc() {
    local flags=() gcc=() word name
    # conda-forge's would not see the system's headers and libraries, such as hiredis.
    if [[ $("${gxx[@]}" -dumpmachine) == *-conda-* && $("${gxx[@]}" -print-sysroot) != / ]]; then flags=(--sysroot=/); fi
    [[ ${gxx[*]} != g++ || ${#flags[@]} -gt 0 ]] || ! is_new_gcc c++ || return 0
    for name in g++ c++; do provide "$name" "${gxx[@]}" "${flags[@]}"; done
    for word in "${gxx[@]}"; do
        name=${word##*/}
        gcc+=("${word%"$name"}${name/[gc]++/gcc}")
    done
    if [[ ${gcc[*]} != "${gxx[*]}" ]] && is_new_gcc "${gcc[@]}"; then
        for name in gcc cc; do provide "$name" "${gcc[@]}" "${flags[@]}"; done
    fi
}

# Only these programs go into PATH, or CMake would find the libraries beside them too.
provide_cmake() {
    local name
    [[ $cmake != "$(type -P cmake)" ]] || return 0
    for name in cmake cpack ctest; do provide "$name" "${cmake%/*}/$name"; done
}

# clang looks for libstdc++ only below /usr. The options go into a file beside the compiler, where clang-scan-deps
# finds them too.
provide_clang() {
    local clang=clang++-$clang_version headers runtime config name
    command -v "$clang" >/dev/null && ! is_new_clang "$clang" || return 0
    headers=$(realpath -- "$("${gxx[@]}" -print-libgcc-file-name)")
    runtime=$(realpath -- "$("${gxx[@]}" -print-file-name=libstdc++.so.6)")
    config=$("$clang" -dumpmachine).cfg
    files[$config]=$(printf '"%s"\n' "--gcc-install-dir=${headers%/*}" "-L${runtime%/*}" "-Wl,-rpath,${runtime%/*}")
    for name in clang clang++; do
        # The one in PATH may be ccache, which would call the script again.
        provide "$name-$clang_version" "$("$clang" "-print-prog-name=$name")"
        files[$name-$clang_version]=${files[$name-$clang_version]% *}" \"--config=\${0%/*}/$config\" \"\$@\""
    done
}

if [[ -n $needs_gcc && -n ${wanted[g++]:-}${wanted[c++]:-} ]]; then
    if [[ -n ${CXX:-} && ${gxx[*]} != "${users_compiler[*]}" ]]; then
        say "\$CXX is $(describe_compiler "${users_compiler[@]}"), so this uses ${gxx[*]} instead"
    fi
    provide_gcc
    [[ -z ${CXX:-} || $CXX == g++ ]] || echo 'export CXX=g++'
fi
[[ -z ${wanted[cmake]:-} ]] || provide_cmake
[[ -z ${wanted[clang]:-} ]] || provide_clang
[[ ${#files[@]} -gt 0 ]] || exit 0

# The folder is named after its contents and never changes, so CMake and ccache notice another compiler.
folder=$conda_cache/path/$(printf '%s\n' "${!files[@]}" "${files[@]}" | sha256sum | cut -c 1-12)
if [[ ! -d $folder ]]; then
    mkdir -p -- "$folder.$$"
    for name in "${!files[@]}"; do printf '%s\n' "${files[$name]}" >"$folder.$$/$name"; done
    chmod +x -- "$folder.$$"/*
    mv -T -- "$folder.$$" "$folder" 2>/dev/null || rm -r -- "$folder.$$" # another run was faster
fi
# shellcheck disable=SC2016  # for the caller to expand
printf 'export PATH=%q:"$PATH"\n' "$folder"
