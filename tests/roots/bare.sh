#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Does what a newcomer does, in a Debian that has only a shell, apt and this checkout. This reveals any
# package that is missing from tools/packages.txt.
#
#   tests/roots/bare.sh 12|13 [examples] [tests] [packages]
#
#   examples    ./examples/run.sh
#   tests       ./tests/run.sh, and the strict warnings, which differ between versions of g++
#   packages    builds the Debian packages, installs them, and uses them
#
# Without a name, it runs all three. It prints how long each takes, or "skipped: <why>" if no root can be
# created.
set -euo pipefail

cd -- "$(dirname -- "${BASH_SOURCE[0]}")/../.."
# shellcheck source=tests/roots/parts.sh
. tests/roots/parts.sh

become_root "$PWD/tests/roots/bare.sh" "$@"
debian=${1:-}
release_name "$debian" >/dev/null || {
    sed -n '6s/^# *//p' "${BASH_SOURCE[0]}" >&2
    exit 2
}
shift
[[ $# -gt 0 ]] || set -- examples tests packages

declare -A commands=(
    [examples]='./examples/run.sh'
    [tests]='./tests/run.sh && cmake --build build/ci --target redlock_strict_warnings'
    [packages]='tools/setup.sh build packages && tests/packages/make.sh && tests/packages/use.sh build/packages'
)
for name in "$@"; do
    if [[ -z ${commands[$name]:-} ]]; then
        printf 'unknown name "%s"; choose from: examples tests packages\n' "$name" >&2
        exit 2
    fi
done

reason=$(why_no_roots)
if [[ -n $reason ]]; then
    printf 'skipped: %s\n' "$reason"
    exit 0
fi

folder=$(mktemp -d "${TMPDIR:-/tmp}/redlock-root.XXXXXX")
trap 'remove_root "$folder"' EXIT
make_root "$debian" "$folder/root" >"$folder/log" 2>&1 || {
    tail -n 15 -- "$folder/log"
    printf 'skipped: the packages of Debian %s are not available here, see above\n' "$debian"
    exit 0
}

times=()
for name in "$@"; do
    # Each part starts from a fresh checkout, but keeps the packages that earlier parts installed.
    rm -rf -- "$folder/root/redlock"
    copy_checkout "$folder/root/redlock"
    printf '\n--- Debian %s: %s\n' "$debian" "${commands[$name]}"
    began=$SECONDS
    in_root "$folder/root" bash -c "cd /redlock && ${commands[$name]}"
    times+=("Debian $debian, $name: $((SECONDS - began)) s")
done
printf '%s\n' "${times[@]}"
