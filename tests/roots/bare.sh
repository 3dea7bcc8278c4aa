#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Does what a newcomer does, in a Debian that has only a shell, apt and this checkout. This reveals any
# package that is missing from tools/packages.txt.
#
#   tests/roots/bare.sh 12|13 [--ccache] [examples] [tests] [short] [packages]
#
#   --ccache    all but "examples" reuse what earlier runs compiled, so their times are not a newcomer's. A missing
#               package still fails them. The cache is in ${XDG_CACHE_HOME:-~/.cache}/redlock
#   examples    ./examples/run.sh, which must install once, and neither install nor compile when it runs again
#   tests       ./tests/run.sh, and then the slow tests and the strict warnings, which differ between versions of g++
#   short       the part "short" of that script, and the strict warnings
#   packages    builds the Debian packages, installs them, and uses them
#
# Without a name, it runs all but "short". It prints how long each takes, or "skipped: <why>" if no root can be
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
if [[ ${1:-} == --ccache ]]; then
    compiler_cache=${XDG_CACHE_HOME:-${HOME:-/root}/.cache}/redlock/ccache-bare-$debian
    shift
fi
[[ $# -gt 0 ]] || set -- examples tests packages

declare -A commands=(
    [examples]='./examples/run.sh'
    [tests]='./tests/run.sh'
    [short]='./tests/run.sh --leg short && cmake --build build/ci --target redlock_strict_warnings'
    [packages]='tools/setup.sh build packages && tests/packages/make.sh && tests/packages/use.sh build/packages'
)
for name in "$@"; do
    if [[ -z ${commands[$name]:-} ]]; then
        printf 'unknown name "%s"; choose from: examples tests short packages\n' "$name" >&2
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

fail() {
    printf 'FAILED: %s\n' "$*" >&2
    exit 1
}

run_part() { in_root "$folder/root" bash -c "cd /redlock && ${commands[$1]}"; }
count_installs() { cat -- "$folder/root/var/log/apt/history.log" 2>/dev/null | grep -c '^Commandline:.* install ' || true; }
list_built() { find "$folder/root/redlock/build" -type f -printf '%p %T@\n' | sort; }

# Copies its input, and notes in a file when the tour's first line comes.
watch_for_tour() {
    local line began=$SECONDS
    while IFS= read -r line; do
        printf '%s\n' "$line"
        [[ $line != 'One lock, two processes'* ]] || echo "$((SECONDS - began))" >"$folder/tour-began"
    done
}

check_examples() {
    local expected built
    expected=$(count_installs)
    # An earlier part may have installed everything.
    [[ -e $folder/root/usr/bin/g++ && -e $folder/root/usr/bin/redis-server ]] || expected=$((expected + 1))
    run_part examples 2>&1 | watch_for_tour
    [[ -s $folder/tour-began ]] || fail 'the tour did not begin'
    times+=("Debian $debian, examples: the tour began after $(<"$folder/tour-began") s")
    [[ $(count_installs) -eq $expected ]] || fail "apt has installed $(count_installs) times, not $expected"

    printf '\n--- Debian %s: the same again\n' "$debian"
    built=$(list_built)
    run_part examples 2>&1 | tee -- "$folder/again"
    if [[ $(count_installs) -ne $expected ]] || grep -q '^setup:' "$folder/again"; then fail 'the second run called apt'; fi
    [[ $(list_built) == "$built" ]] || fail 'the second run built something'
}

check_tests() {
    local began=$SECONDS
    run_part tests
    times+=("Debian $debian, tests: ./tests/run.sh took $((SECONDS - began)) s")
    in_root "$folder/root" bash -c 'cd /redlock && cmake --build build/ci --target redlock_strict_warnings &&
        . tests/runner/build.sh && run_tests ci "sim-slow integration-slow" && run_tests ci sim -R _deep_'
}

times=()
for name in "$@"; do
    # Each part starts from a fresh checkout, but keeps the packages that earlier parts installed.
    rm -rf -- "$folder/root/redlock"
    copy_checkout "$folder/root/redlock"
    if [[ -n ${compiler_cache:-} && $name != examples ]]; then in_root "$folder/root" /redlock/tools/setup.sh cache; fi
    printf '\n--- Debian %s: %s\n' "$debian" "${commands[$name]}"
    began=$SECONDS
    case $name in
    examples) check_examples ;;
    tests) check_tests ;;
    *) run_part "$name" ;;
    esac
    times+=("Debian $debian, $name: $((SECONDS - began)) s")
done
printf '%s\n' "${times[@]}"
