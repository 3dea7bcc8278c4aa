#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Compares this library with other ways to lock: Redlock clients in other languages, etcd, ZooKeeper and
# PostgreSQL. It installs them from Debian, Ubuntu or npm, and starts its own servers. It skips those that are
# not available.
#
#   bench/compare.sh            about ten minutes
#   bench/compare.sh --quick    one second per figure
#   --seconds N                 seconds per figure (default: 5)
#   --way NAME                  only the ways whose names start with NAME; may be repeated
#   --no-setup                  install nothing
#   --out DIR                   where compare.json and compare.svg go (default: build/compare)
#
# redis-plus-plus is measured if CMake finds it (CMAKE_PREFIX_PATH).
set -euo pipefail

cd -- "$(dirname -- "${BASH_SOURCE[0]}")/.."
out=build/compare
setup=yes
options=()

while [[ $# -gt 0 ]]; do
    case $1 in
    --quick) options+=(--seconds 1) ;;
    --seconds) options+=(--seconds "$2") && shift ;;
    --way) options+=(--way "$2") && shift ;;
    --no-setup) setup=no ;;
    --out) out=$2 && shift ;;
    -h | --help) sed -n '3,/^set/{/^set/d;s/^# \{0,1\}//;p}' bench/compare.sh && exit 0 ;;
    *) printf 'bench/compare.sh: unknown option %s (see --help)\n' "$1" >&2 && exit 2 ;;
    esac
    shift
done

[[ $setup == no ]] || tools/setup.sh build run bench compare
mkdir -p -- "$out/packages"
out=$(realpath -- "$out")
if command -v npm >/dev/null && [[ $setup == yes ]]; then
    (cd -- "$out/packages" && npm install --no-audit --no-fund redlock redis-semaphore ioredis) >"$out/npm.log" 2>&1 ||
        printf 'cannot install the Node.js packages: %s\n' "$(tail -n 1 -- "$out/npm.log")" >&2
fi
build() {
    bench/configure.sh && cmake --preset release -DREDLOCK_BUILD_TOOLS=ON || return
    local targets=(redlock_compare redlock_compare_delay redlock_command)
    if grep -q '^redis++_DIR:PATH=/' build/release/CMakeCache.txt; then targets+=(redlock_compare_redis_plus_plus); fi
    cmake --build --preset release --target "${targets[@]}"
}
build >"$out/build.log" 2>&1 || {
    cat -- "$out/build.log" >&2
    exit 1
}
# Debian's packages install into its own Python.
python=python3
if [[ -x /usr/bin/python3 ]]; then python=/usr/bin/python3; fi
"$python" -B bench/compare/compare.py --build build/release/bench --packages "$out/packages" --out "$out" \
    ${options[@]+"${options[@]}"}
printf '\nWritten: %s, %s\n' "$out/compare.json" "$out/compare.svg"
