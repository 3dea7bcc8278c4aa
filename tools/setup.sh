#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Installs missing packages on a Debian or Ubuntu machine:
#
#   tools/setup.sh <group>...     the groups of tools/packages.txt, for example: tools/setup.sh build run
#
# If nothing is missing, it calls no package manager, needs no privileges and prints nothing. It never
# prompts. Redis and PostgreSQL packages normally start a service when they are installed. This script
# prevents that, so no new service runs, now or after the next boot.
set -euo pipefail

here=$(cd -- "$(dirname -- "${BASH_SOURCE[0]}")" && pwd)
list=$here/packages.txt
policy=/usr/sbin/policy-rc.d
policy_mark='written by redlock tools/setup.sh'

# shellcheck source=tools/progress.sh
source "$here/progress.sh"

say() { printf '%s\n' "setup: $*" >&2; }

if [[ $# -eq 0 ]]; then
    sed -n '3,/^set /s/^# \{0,1\}//p' "${BASH_SOURCE[0]}" >&2
    exit 2
fi

# --- what is missing ------------------------------------------------------------------------------------

has_header() {
    local compiler
    compiler=$(command -v g++ || command -v -- "${CXX:-}") || return 1
    printf '#include <%s>\n' "$1" | "$compiler" -E -x c++ - >/dev/null 2>&1
}

# Distribution packages go to /usr/bin/python3, which need not be the first in PATH.
has_python_module() {
    local python
    for python in python3 /usr/bin/python3; do
        "$python" -c "import $1" 2>/dev/null && return
    done
    return 1
}

# Succeeds if the compiler can link ThreadSanitizer's runtime.
has_sanitizer() {
    command -v "$1" >/dev/null || return 1
    printf 'int main() {}\n' | "$1" -fsanitize=thread -x c++ - -o /dev/null 2>/dev/null
}

# Debian and Ubuntu keep the server's programs out of PATH.
has_postgres_program() {
    command -v "$1" >/dev/null || compgen -G "/usr/lib/postgresql/*/bin/$1" >/dev/null
}

present() {
    case $1 in
    *'|'*) present "${1%%|*}" || present "${1#*|}" ;;
    cmd:*) command -v "${1#cmd:}" >/dev/null ;;
    file:*) [[ -e ${1#file:} ]] ;;
    header:*) has_header "${1#header:}" ;;
    python:*) has_python_module "${1#python:}" ;;
    sanitizer:*) has_sanitizer "${1#sanitizer:}" ;;
    postgres:*) has_postgres_program "${1#postgres:}" ;;
    never) false ;;
    *) say "packages.txt: unknown probe $1" && exit 2 ;;
    esac
}

# Prints a line "<must or may> <package>..." for each failed probe in the requested groups.
find_missing() {
    local group probe packages need
    while read -r group probe packages; do
        [[ -z $group || $group == \#* ]] && continue
        [[ " $wanted " == *" $group "* ]] || continue
        present "$probe" && continue
        need=must
        if [[ $packages == *optional ]]; then
            need=may
            packages=${packages%optional}
        fi
        printf '%s %s\n' "$need" "$packages"
    done <"$list"
}

wanted=$*
for group in "$@"; do
    if ! grep -q "^$group " "$list"; then
        say "no such group: $group"
        exit 2
    fi
done
missing=$(find_missing | sort -u)
if [[ -z $missing ]]; then
    exit 0
fi

# --- how to install it ----------------------------------------------------------------------------------

if ! command -v apt-get >/dev/null; then
    if grep -q '^must' <<<"$missing"; then
        say 'this machine has no apt-get; please install the equivalents of these packages by hand:'
        sed -n 's/^must /  /p' <<<"$missing" >&2
        exit 1
    fi
    exit 0
fi

as_root=()
if [[ $(id -u) -ne 0 ]]; then
    if ! command -v sudo >/dev/null; then
        # Missing optional packages are no reason to fail.
        grep -q '^must' <<<"$missing" || exit 0
        say 'root or sudo is needed to install:'
        sed -n 's/^must /  /p' <<<"$missing" >&2
        exit 1
    fi
    as_root=(sudo)
fi
apt=(env DEBIAN_FRONTEND=noninteractive apt-get -q -y
    -o DPkg::Lock::Timeout=300 -o Dpkg::Use-Pty=0)

# Allow one run at a time across all checkouts, because two runs would remove each other's policy (see below).
# The lock is on a folder that every machine has. The package manager, which may start services, does not
# inherit it.
exec {one_at_a_time}</usr/sbin
if ! flock -n "$one_at_a_time"; then
    say 'waiting for another run of this script'
    flock "$one_at_a_time" | show_progress setup waiting
    missing=$(find_missing | sort -u)
    [[ -n $missing ]] || exit 0
fi

# --- no service -----------------------------------------------------------------------------------------

# each has the same name as its package
services=(redis-server valkey-server postgresql nutcracker haproxy stunnel4 prometheus)

# Restores the previous policy. Does nothing if ours is not installed.
restore_policy() {
    if grep -qs "$policy_mark" "$policy"; then
        if [[ -e $policy.redlock-saved || -L $policy.redlock-saved ]]; then
            "${as_root[@]}" mv -f -- "$policy.redlock-saved" "$policy"
        else
            "${as_root[@]}" rm -f -- "$policy"
        fi
    fi
}

# Stops the package manager from starting these services until restore_policy. The previous policy still
# decides about other services.
forbid_services() {
    restore_policy # in case an earlier run was killed
    if [[ -e $policy || -L $policy ]]; then
        "${as_root[@]}" mv -- "$policy" "$policy.redlock-saved"
    fi
    "${as_root[@]}" tee -- "$policy" >/dev/null <<EOF
#!/bin/sh
# $policy_mark, and removed by it
for service in ${services[*]}; do
    case " \$* " in *" \$service"*) exit 101 ;; esac
done
[ -x $policy.redlock-saved ] && exec $policy.redlock-saved "\$@"
exit 0
EOF
    "${as_root[@]}" chmod 755 "$policy"
}

# Keeps a newly installed package from starting its service at the next boot.
disable_new_service() {
    local service=$1
    if command -v systemctl >/dev/null; then
        "${as_root[@]}" systemctl disable "$service" >/dev/null 2>&1 || true
    elif command -v deb-systemd-helper >/dev/null; then
        "${as_root[@]}" deb-systemd-helper disable "$service.service" >/dev/null 2>&1 || true
    fi
    if command -v update-rc.d >/dev/null && [[ -e /etc/init.d/$service ]]; then
        "${as_root[@]}" update-rc.d "$service" disable >/dev/null 2>&1 || true
    fi
}

# --- installing -----------------------------------------------------------------------------------------

# has_candidate <package>[>=<version>]
has_candidate() {
    local name=${1%>=*} version
    # apt takes an unknown name for a regular expression, so g++-16 would match clang-16.
    version=$(LC_ALL=C apt-cache policy "$name" 2>/dev/null |
        awk -v title="$name:" '/^[^ ]/ { is_ours = $0 == title } is_ours && $1 == "Candidate:" { print $2 }')
    [[ $version == [0-9]* ]] && { [[ $1 == "$name" ]] || dpkg --compare-versions "$version" ge "${1#*>=}"; }
}

# Turns the missing lines into the packages to install, if the distribution has them.
choose_packages() {
    local need names name chosen
    while read -r need names; do
        chosen=
        for name in $names; do
            if has_candidate "$name"; then
                chosen=${name%>=*}
                break
            fi
        done
        if [[ -n $chosen ]]; then
            printf '%s\n' "$chosen"
        elif [[ $need == must ]]; then
            say "this distribution has none of: $names"
            return 1
        fi
    done <<<"$missing"
}

# There is nothing to do if only optional packages are missing and the distribution is known not to have them.
if ! grep -q '^must' <<<"$missing" && compgen -G '/var/lib/apt/lists/*_Packages*' >/dev/null &&
    [[ -z $(choose_packages) ]]; then
    exit 0
fi

update_log=$(mktemp)
trap 'rm -f -- "$update_log"' EXIT
say 'reading the package lists'
"${as_root[@]}" true # if sudo asks for a password, no progress overwrites the question
# The subshell keeps the pipe open until apt-get has ended.
("${as_root[@]}" "${apt[@]}" update >"$update_log" 2>&1 {one_at_a_time}>&- || exit) | show_progress setup reading || {
    cat -- "$update_log" >&2
    say 'apt-get update failed; trying with the existing lists'
}

chosen=$(choose_packages)
if [[ -z $chosen ]]; then
    exit 0
fi
mapfile -t packages < <(sort -u <<<"$chosen")
say "installing ${packages[*]}"

new_services=()
for service in "${services[@]}"; do
    if [[ " ${packages[*]} " == *" $service "* ]]; then
        new_services+=("$service")
    fi
done
if [[ ${#new_services[@]} -gt 0 ]]; then
    trap 'restore_policy; rm -f -- "$update_log"' EXIT
    trap 'exit 129' HUP
    trap 'exit 130' INT
    trap 'exit 143' TERM
    forbid_services
fi

# Turns apt-get's lines "dlstatus:<number>:<percent>:..." and "pmstatus:<package>:<percent>:..." into states for
# show_progress. The package may end in ":<architecture>". (mawk would hold its input back until the end.)
describe_status() {
    sed -u -n -E 's/^dlstatus:[^:]*:([0-9]+).*/downloading, \1 %/p
        s/^pmstatus:[^:]*(:[a-z][^:]*)?:([0-9]+).*/installing, \2 %/p'
}

# sudo closes all descriptors but the first three, so the one for the status is opened after it.
# shellcheck disable=SC2016  # for the inner shell to expand
if ! "${as_root[@]}" sh -c 'exec 3>&1 >&2; exec "$@"' sh "${apt[@]}" -o APT::Status-Fd=3 \
    install --no-install-recommends "${packages[@]}" 2>"$update_log" {one_at_a_time}>&- |
    describe_status | show_progress setup 'waiting for apt-get'; then
    cat -- "$update_log" >&2
    say "apt-get install failed"
    exit 1
fi
for service in "${new_services[@]}"; do
    disable_new_service "$service"
done
say "done in $SECONDS s"
