#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
# Tests that configure.sh keeps the optimisation if the compiler in PATH changes. It uses our presets on an
# empty project. The exit status is 77 if the tools of the release preset are missing.
set -eu

bench=$(cd -- "$(dirname -- "$0")" && pwd)
compiler=$(command -v g++) && command -v ninja >/dev/null || exit 77
project=$(mktemp -d)
trap 'rm -rf -- "$project"' EXIT
cd -- "$project"
cp -- "$bench/../CMakePresets.json" .
printf '%s\n' 'cmake_minimum_required(VERSION 4.4)' 'project(empty CXX)' 'add_executable(empty empty.cpp)' \
    >CMakeLists.txt
touch empty.cpp
mkdir other
ln -s -- "$compiler" other/g++

"$bench/configure.sh"
PATH=$project/other:$PATH "$bench/configure.sh"
if ! grep -q 'FLAGS = .*-O3' build/release/build.ninja; then
    echo "the build is not optimised after the compiler changed" >&2
    exit 1
fi
