#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Runs the real Conan, without remotes, on the checkout's recipe and on the recipe that a release has for Conan
# Center. The system's hiredis and OpenSSL stand in for their packages.
#
#   tests/packages/conan.sh DIR DIST    creates DIR for scratch files; DIST is the release of tests/packages/release.sh
#
# It takes Conan from PATH. Otherwise it installs Conan in ~/.cache/redlock if micromamba exists, or prints "skipped:".
set -euo pipefail

source_dir=$(cd -- "$(dirname -- "${BASH_SOURCE[0]}")/../.." && pwd)
dist=$(cd -- "$2" && pwd)

fail() {
    printf 'FAILED: %s\n' "$*" >&2
    exit 1
}

if ! program=$(command -v conan); then
    prefix=${XDG_CACHE_HOME:-${HOME:-/root}/.cache}/redlock/conan
    program=$prefix/bin/conan
    if [[ ! -x $program ]] && command -v micromamba >/dev/null; then
        micromamba create -q -y -p "$prefix" --override-channels -c conda-forge 'conan>=2,<3' >/dev/null || true
    fi
fi
if [[ ! -x $program || $("$program" --version) != *'version 2.'* ]]; then
    echo 'skipped: Conan 2 is not installed'
    exit 0
fi

mkdir -- "$1"
mkdir -p -- "$1/home"
cd -- "$1"
export CONAN_HOME=$PWD/home
echo '{"remotes": []}' >home/remotes.json
echo 'tools.cmake.cmaketoolchain:generator=Ninja' >home/global.conf
# conda-forge's Conan is older than our compilers.
echo 'compiler: {gcc: {version: ["16"]}, clang: {version: ["22"]}}' >home/settings_user.yml

conan() { "$program" "$@" >log 2>&1 || fail "conan $*: $(tail -n 30 log)"; }

# stand_in <name> <version> <libraries, as in a Python list>
stand_in() {
    mkdir -- "$1"
    cat >"$1/conanfile.py" <<END
from conan import ConanFile
class StandIn(ConanFile):
    package_type = "shared-library"
    def package_info(self):
        self.cpp_info.includedirs = self.cpp_info.libdirs = self.cpp_info.bindirs = []
        self.cpp_info.system_libs = [$3]
END
    conan create "$1" --name "$1" --version "$2"
}

conan profile detect
stand_in hiredis 1.5.1 '"hiredis"'
stand_in openssl 3.0.0 '"ssl", "crypto"'
settings=(-s compiler.cppstd=23 -s build_type=Debug -c "tools.cmake.cmake_layout:test_folder=$PWD/test")

conan create "$source_dir/packaging/conan" "${settings[@]}"
[[ $(grep -c '^redlock .* without TLS$' log) -eq 2 ]] || fail "the checkout's test programs did not run"

if ! pkg-config --exists 'libssl >= 3.0'; then
    echo 'skipped: the recipe for Conan Center, because OpenSSL 3 is not installed'
    exit 0
fi
settings+=(-o 'redlock/*:with_openssl=True')
conan create "$dist/conan/recipes/redlock/all" --version 7.8.9 "${settings[@]}"
grep -qx 'redlock 7.8.9 with TLS' log || fail "the release's test program did not run"
grep -qx 'redlock for C with TLS' log || fail "the release's C library has no TLS"

conan install --requires redlock/7.8.9 "${settings[@]}" -g PkgConfigDeps --output-folder pc
flags=$(PKG_CONFIG_LIBDIR=$PWD/pc pkg-config --cflags --libs redlock redlock-tls)
[[ $flags == *-I*/include* && $flags == *-lhiredis* && $flags == *-lssl* ]] || fail "pkg-config gives: $flags"
