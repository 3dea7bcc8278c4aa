#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Does what a newcomer does, in a Debian that has only a shell, apt and this checkout. This reveals any
# package that is missing from tools/packages.txt.
#
#   tests/roots/bare.sh [12|13] NAME...
#
#   examples    ./examples/run.sh, which must install once, and neither install nor compile when it runs again
#   tests       ./tests/run.sh
#   readme      the README's commands for the first lock and for installing
#   packages    installs and uses the Debian packages that tests/packages/make.sh has built on this machine
#
# The default is this machine's release, which "packages" needs. For the other names, the root also gets this
# machine's micromamba and certificates. It prints how long each takes, or "skipped: <why>" if it cannot run here.
set -euo pipefail

cd -- "$(dirname -- "${BASH_SOURCE[0]}")/../.."
# shellcheck source=tests/roots/parts.sh
. tests/roots/parts.sh

MICROMAMBA=${MICROMAMBA:-$(command -v micromamba || true)} # sudo has another PATH
become_root env "MICROMAMBA=$MICROMAMBA" "$PWD/tests/roots/bare.sh" "$@"
# shellcheck disable=SC1091  # not a file of ours
debian=$(. /etc/os-release && echo "${VERSION_ID:-}")
if release_name "${1:-}" >/dev/null; then debian=$1 && shift; fi

# readme_commands <heading>: prints the section's block of commands, for a root that has no sudo and no terminal.
readme_commands() {
    echo 'set -ex; export DEBIAN_FRONTEND=noninteractive'
    sed -n "/^#* $1/,\$p" README.md | sed -n '/^sudo /,/^```/p' | sed '/^```/,$d; s/sudo //g; s/apt-get install/& -qy/; s/ && /; /g'
}

declare -A commands=(
    [examples]='./examples/run.sh'
    [tests]='./tests/run.sh'
    [readme]="the README's commands"
    [packages]='tests/packages/use.sh build/packages'
)
for name in "${@:-none}"; do
    if [[ -z ${commands[$name]:-} ]]; then
        sed -n '6,/^set /s/^# \{0,1\}//p' "${BASH_SOURCE[0]}" >&2
        exit 2
    fi
done

reason=$(why_no_roots)
[[ -n $reason || $* == packages || -n $MICROMAMBA ]] || reason='GCC 16 comes from conda-forge, which needs micromamba'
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
    [[ -e $folder/root/usr/include/hiredis && -e $folder/root/usr/bin/redis-server ]] || expected=$((expected + 1))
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

# The root shares this machine's network, so the README's server gets a port that is free.
check_readme() {
    local port
    port=$(python3 -c 'import socket; print(socket.create_server(("127.0.0.1", 0)).getsockname()[1])')
    in_root "$folder/root" bash -c "cd /redlock; $(readme_commands 'Redlock for' | sed "s/6399/$port/")"
    in_root "$folder/root" bash -c "cd /redlock; $(readme_commands Install)"
    in_root "$folder/root" /usr/local/bin/redlock --version
}

# Debian has no micromamba, so a newcomer downloads it.
add_micromamba() {
    install -- "$MICROMAMBA" "$folder/root/usr/bin/micromamba"
    install -D -m 644 -- "${SSL_CERT_FILE:-/etc/ssl/certs/ca-certificates.crt}" "$folder/root/etc/ssl/certs/ca-certificates.crt"
}

times=()
for name in "$@"; do
    # Each part starts from a fresh checkout, but keeps the packages that earlier parts installed.
    rm -rf -- "$folder/root/redlock"
    copy_checkout "$folder/root/redlock"
    if [[ $name == packages ]]; then cp --parents -- build/packages/*.deb "$folder/root/redlock"; else add_micromamba; fi
    printf '\n--- Debian %s: %s\n' "$debian" "${commands[$name]}"
    began=$SECONDS
    case $name in
    examples) check_examples ;;
    readme) check_readme ;;
    *) run_part "$name" ;;
    esac
    times+=("Debian $debian, $name: $((SECONDS - began)) s")
done
printf '%s\n' "${times[@]}"
