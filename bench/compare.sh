#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Compares this library with other ways to lock: other Redlock clients, etcd, ZooKeeper and PostgreSQL, each
# with its defaults and tuned. It installs them from Debian, Ubuntu or npm, starts its own servers on loopback,
# and prints Markdown. It names the peers that are not available, and leaves them out.
#
#   bench/compare.sh            about 19 minutes after the build
#   bench/compare.sh --quick    one short turn, to see that it works
#   --only PART                 new-names (about 4 minutes), one-name, holders or one-server (2 minutes); may be repeated
#   --seconds N                 how long a rate is measured; the other times scale with it (default: 1)
#   --repetitions N             the number of turns (default: 3)
#   --way NAME                  only the ways whose names start with NAME; may be repeated
#   --no-setup                  install nothing
#   --out DIR                   where compare.md, compare.json, compare.svg and the servers' data go; it must be
#                               on a disk (default: build/compare)
#
# The clients from npm are measured if Node.js 26 and npm are in PATH, and redis-plus-plus if CMake finds version 1.3.15
# (CMAKE_PREFIX_PATH). new-names needs the git history.
# The exit status is 1 if an installed way could not be measured, or two processes held a lock at once. A missed
# target does not change it.
set -euo pipefail

cd -- "$(dirname -- "${BASH_SOURCE[0]}")/.."
release=$(bench/last_release.sh)
out=build/compare
setup=yes
parts=
options=()

while [[ $# -gt 0 ]]; do
    case $1 in
    --quick) options+=(--seconds 0.2 --repetitions 1) ;;
    --only) options+=("$1" "${2:?$1 needs a value}") && parts+=" $2" && shift ;;
    --seconds | --repetitions | --way) options+=("$1" "${2:?$1 needs a value}") && shift ;;
    --no-setup) setup=no ;;
    --out) out=${2:?$1 needs a value} && shift ;;
    -h | --help) sed -n '3,/^set/{/^set/d;s/^# \{0,1\}//;p}' bench/compare.sh && exit 0 ;;
    *) printf 'bench/compare.sh: unknown option %s (see --help)\n' "$1" >&2 && exit 2 ;;
    esac
    shift
done
wants() { [[ -z $parts || $parts == *"$1"* ]]; }

if [[ $setup != no ]]; then
    toolchain=$(tools/toolchain.sh c++ cmake)
    eval "$toolchain"
    tools/setup.sh build run bench compare >&2
fi
mkdir -p -- "$out/packages"
out=$(realpath -- "$out")
if command -v npm >/dev/null && [[ $setup == yes ]]; then
    cp -- bench/compare/package{,-lock}.json "$out/packages"
    (cd -- "$out/packages" && npm ci --engine-strict --ignore-scripts --no-audit --no-fund) >"$out/npm.log" 2>&1 ||
        printf 'cannot install the Node.js packages; see %s\n' "$out/npm.log" >&2
fi
targets=()
if wants one-name || wants holders; then targets+=(redlock_compare redlock_compare_delay redlock_command); fi
if wants one-name || wants one-server; then targets+=(redlock_compare_by_hand); fi
if wants one-server; then targets+=(redlock_compare_production redlock_compare_delay); fi
if wants new-names; then
    if ! git cat-file -e "$release"; then
        echo "git finds no commit $release here; use a full clone, or run 'git fetch --unshallow'" >&2
        exit 1
    fi
    mkdir -p build/release/bench/release
    git archive "$release" include | tar -xC build/release/bench/release
    targets+=(redlock_compare redlock_compare_release)
fi
build() {
    bench/configure.sh && cmake --preset release -DREDLOCK_BUILD_TOOLS=ON || return
    if grep -q '^redis++_DIR:PATH=/' build/release/CMakeCache.txt; then targets+=(redlock_compare_redis_plus_plus); fi
    cmake --build --preset release --target "${targets[@]}"
}
printf 'building; see %s\n' "$out/build.log" >&2
build >"$out/build.log" 2>&1 || {
    cat -- "$out/build.log" >&2
    exit 1
}
# Debian's packages install into its own Python.
python=python3
if [[ -x /usr/bin/python3 ]]; then python=/usr/bin/python3; fi
exec "$python" -B bench/compare/compare.py --build build/release/bench --packages "$out/packages" --out "$out" \
    ${options[@]+"${options[@]}"}
