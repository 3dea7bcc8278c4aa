#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Runs the tests with Debian 13's clang++ and Valkey, on a machine with another Debian release:
#
#   tests/matrix/run.sh [JOBS]
#
# The tests run in a separate root, which is built once from packages.txt and the package source that this
# machine's apt uses. It is kept in ${XDG_CACHE_HOME:-~/.cache}/redlock; remove it to get newer packages. If
# no root can be created, the script prints "skipped: <why>" and exits with 0.
set -euo pipefail

here=$(cd -- "$(dirname -- "${BASH_SOURCE[0]}")" && pwd)
tree=$(cd -- "$here/../.." && pwd)
jobs=${1:-$(nproc)}
debian=13
cache=${XDG_CACHE_HOME:-${HOME:-/root}/.cache}/redlock
root=$cache/debian-13
stamp=$root/etc/redlock-packages # lists its inputs; exists only in a complete root
# shellcheck source=tests/roots/parts.sh
. "$here/../roots/parts.sh"

skip() {
    printf 'skipped: %s\n' "$*"
    exit 0
}

# --- can a root be created? -----------------------------------------------------------------------------

# Create this before becoming root, so that it belongs to the user.
mkdir -p "$tree/build/matrix"

become_root "$0" "$jobs"
reason=$(why_no_roots)
[[ -z $reason ]] || skip "$reason"

# --- the root -------------------------------------------------------------------------------------------

# Prints everything that determines the root's contents.
contents() {
    printf '%s\n' "$debian"
    sed '/^#/d' "$here/packages.txt"
}

is_made() { [[ -e $stamp && $(<"$stamp") == "$(contents)" ]]; }

# Builds the root in a temporary folder, and moves it into place when it is complete.
renew_root() {
    local log=$tree/build/matrix/root.log new=$root.new packages
    printf 'making a root of Debian %s in %s\n' "$debian" "$root"
    rm -rf --one-file-system -- "$new"
    mapfile -t packages < <(contents | sed 1d)
    if ! make_root "$debian" "$new" "${packages[@]}" >"$log" 2>&1; then
        tail -n 15 -- "$log"
        rm -rf --one-file-system -- "$new"
        skip "the packages of Debian $debian are not available here, see above"
    fi
    mkdir -- "$new/redlock" "$new/ccache"
    contents >"$new/etc/redlock-packages"
    rm -rf --one-file-system -- "$root"
    mv -- "$new" "$root"
}

# Several checkouts may use the root at once, but only one at a time may build it.
mkdir -p "$cache/ccache-debian-13"
exec {lock}>"$cache/lock"
until flock --shared "$lock" && is_made; do
    flock --nonblock "$lock" || { echo 'waiting for another checkout to finish with it' && flock "$lock"; }
    is_made || renew_root
done

# --- inside the root ------------------------------------------------------------------------------------

# The tree and the root are read-only. Writes go to build/matrix or to memory.
# shellcheck disable=SC2016  # for the inner shell to expand
inside='
    set -e
    root=$1 tree=$2 ccache=$3 user=$4 jobs=$5
    mount --bind "$root" "$root"
    mount --bind "$tree" "$root/redlock"
    mount -o remount,bind,ro "$root/redlock"
    mount --bind "$tree/build/matrix" "$root/redlock/build"
    mount --bind "$ccache" "$root/ccache"
    mount -t proc proc "$root/proc"
    mount --rbind /dev "$root/dev"
    mount -t tmpfs -o mode=1777 tmpfs "$root/tmp"
    mount -o remount,bind,ro "$root"
    exec env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/tmp LC_ALL=C.UTF-8 CCACHE_DIR=/ccache \
        chroot --userspec="$user" "$root" /redlock/tests/matrix/cells.sh "$jobs"'

user=${SUDO_UID:-0}:${SUDO_GID:-0}
chown -R "$user" "$cache/ccache-debian-13"
status=0
apart bash -c "$inside" matrix "$root" "$tree" "$cache/ccache-debian-13" "$user" "$jobs" || status=$?
exit "$status"
