#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Builds the Debian packages in build/packages. Also runs the vcpkg port and the Conan recipe, with stubs for
# both tools.
#
#   tests/packages/make.sh           the default packages, optimised
#   tests/packages/make.sh shared    with the shared library, not optimised; checks them with lintian and CMake. Also
#                                    tests the release script and its recipes, with the real Conan if there is one
set -euo pipefail

cd -- "$(dirname -- "${BASH_SOURCE[0]}")/../.."
project=$PWD/tests/consumer/project
out=$PWD/build/packages
rm -rf -- "$out"
mkdir -p -- "$out"

fail() {
    printf 'FAILED: %s\n' "$*" >&2
    exit 1
}

printf 'vcpkg and Conan ...\n'
cmake "-DOUT=$out/vcpkg" -P tests/packages/vcpkg.cmake >"$out/vcpkg.log" 2>&1 || fail "$(tail -n 20 "$out/vcpkg.log")"
python3 -B tests/packages/conan_test.py

options=(-DCMAKE_BUILD_TYPE=Release)
count=4
if [[ ${1:-} == shared ]]; then
    options=(-DREDLOCK_BUILD_COMPILED=ON -DBUILD_SHARED_LIBS=ON)
    count=5
fi

printf 'making the packages ...\n'
{
    cmake -S . -B "$out/tree" -G Ninja "${options[@]}" -DREDLOCK_BUILD_TESTS=OFF -DREDLOCK_BUILD_BENCH=OFF \
        -DREDLOCK_BUILD_EXAMPLES=OFF -DREDLOCK_BUILD_C=ON -DREDLOCK_BUILD_TOOLS=ON -DREDLOCK_UNITY=ON \
        -DCMAKE_INSTALL_PREFIX=/usr
    cmake --build "$out/tree"
    cd -- "$out" && cpack -G DEB --config "$out/tree/CPackConfig.cmake"
} >"$out/build.log" 2>&1 || fail "$(tail -n 20 "$out/build.log")"
rm -rf -- "$out/_CPack_Packages"
packages=("$out"/*.deb)
[[ ${#packages[@]} -eq $count ]] || fail "there are ${#packages[@]} packages, not $count"
for package in "${packages[@]}"; do
    [[ $package != *_all.deb || $(dpkg-deb --contents "$package") != */lib/*-linux-* ]] ||
        fail "$package is for all architectures but has the directory of one"
done
[[ ${1:-} == shared ]] || exit 0

printf 'checking them ...\n'
lintian --allow-root --fail-on error,warning "${packages[@]}" || fail 'lintian objects, see above'
library=$(dpkg-deb --field libredlock[0-9]*.deb Package)
[[ $(dpkg-deb --field redlock-dev*.deb Depends) == *"$library (= "* ]] || fail "redlock-dev does not depend on $library"
[[ $(dpkg-deb --field libredlock[0-9]*.deb Breaks) == 'libstdc++6 (<< 16)' ]] || fail "$library installs where it cannot start"
for package in libredlock-c1_*.deb redlock-tools_*.deb; do
    [[ $(dpkg-deb --field "$package" Depends) != *libstdc++* ]] || fail "$package does not carry its C++ runtime"
done

# finds <target> [cmake argument...]: succeeds if a user's project finds the target in the unpacked packages.
finds() {
    cmake -S "$project" -B user -G Ninja -DREDLOCK_FROM=find_package -DREDLOCK_LINK="$1" -DCMAKE_PREFIX_PATH="$out/root/usr" \
        "${@:2}" >/dev/null
}
dpkg-deb --extract redlock-dev*.deb root
finds redlock::redlock || fail 'header-only users need the shared library'
finds redlock::compiled || fail 'without the shared library, the project does not compile its own'
dpkg-deb --extract libredlock[0-9]*.deb root
finds redlock::compiled -DREDLOCK_PREBUILT=ON || fail 'the shared library is not found'

[[ $(dpkg-deb --field redlock-dev*.deb Depends) != *libredlock-c* ]] || fail 'redlock-dev needs the C library'
[[ $(dpkg-deb --field libredlock-c-dev_*.deb Depends) == *'libredlock-c1 (= '*'redlock-dev (= '* ]] ||
    fail 'libredlock-c-dev lacks a dependency'
[[ $(dpkg-deb --info libredlock-c1_*.deb shlibs) == 'libredlock-c 1 libredlock-c1 (>= '* ]] ||
    fail "dpkg-shlibdeps would not make a user's package depend on libredlock-c1"
for package in redlock-dev redlock-tools libredlock-c1; do
    [[ $(dpkg-deb --contents "$package"_*.deb) == *"/usr/share/doc/$package/docs/operate/nodes.md"* ]] ||
        fail "$package lacks the pages that its messages name"
done
for package in libredlock-c*.deb; do dpkg-deb --extract "$package" root; done
libdir=$(dirname -- root/usr/lib/*/libredlock-c.so.1)
# shellcheck disable=SC2046  # several words
cc "$project/../../compat/release_0_7_c.c" $(PKG_CONFIG_PATH=$libdir/pkgconfig pkg-config --cflags --libs redlock-c) -o frozen
LD_LIBRARY_PATH=$libdir "$project/../../compat/with_node.sh" ./frozen

printf 'a release and its recipes ...\n'
tests=$project/../../packages
"$tests/release.sh" "$out/release"
features=
if pkg-config --exists 'libssl >= 3.0'; then features=tls; fi
cmake "-DOUT=$out/vcpkg-release" "-DPORT_DIR=$out/release/dist/vcpkg/ports/redlock" "-DFEATURES=$features" \
    -P "$tests/vcpkg.cmake" >"$out/vcpkg.log" 2>&1 || fail "$(tail -n 20 "$out/vcpkg.log")"
"$tests/conan.sh" "$out/conan" "$out/release/dist"
