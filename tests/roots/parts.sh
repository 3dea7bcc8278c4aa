# shellcheck shell=bash
# SPDX-License-Identifier: Apache-2.0
# Helpers for Debian roots: folders that contain another system. mmdebstrap creates them, and only root can
# enter them. Scripts source this file.

# become_root <command...>: runs this script again as root, if sudo needs no password.
become_root() {
    if [[ $EUID -ne 0 ]] && sudo -n true 2>/dev/null; then exec sudo -n -- "$@"; fi
}

# why_no_roots: prints why no root can be created here, or nothing.
why_no_roots() {
    local program
    if [[ $EUID -ne 0 ]]; then echo 'only root can make a root of Debian' && return; fi
    for program in mmdebstrap unshare setpriv; do
        command -v "$program" >/dev/null || { echo "there is no $program here" && return; }
    done
    unshare --mount --pid --fork true 2>/dev/null || { echo 'this machine lets root make no namespaces (unshare)' && return; }
    [[ -n $(debian_archive) ]] || echo 'this machine has no source of Debian packages'
}

# Prints the address of the archive that has this machine's release.
debian_archive() {
    # shellcheck disable=SC1091,SC2154
    (. /etc/os-release && [[ ${ID:-} == debian ]] &&
        apt-get indextargets --format "\$(RELEASE) \$(COMPONENT) \$(REPO_URI)" 'Created-By: Packages' 2>/dev/null |
        awk -v release="$VERSION_CODENAME" '$1 == release && $2 == "main" { print $3; exit }')
}

release_name() {
    case $1 in
    12) echo bookworm ;;
    13) echo trixie ;;
    *) return 1 ;;
    esac
}

# apart <command...>: runs the command in its own namespaces. However this shell ends, all its processes end
# too, and nothing stays mounted.
apart() { setpriv --pdeathsig KILL -- unshare --mount --mount-proc --pid --fork --kill-child -- "$@"; }

# make_root <12 or 13> <folder>: installs the essential packages and apt.
make_root() {
    local release folder=$2 archive proxy=''
    release=$(release_name "$1")
    archive=$(debian_archive)
    eval "$(apt-config shell proxy Acquire::http::Proxy)"
    proxy=${proxy:-${http_proxy:-}}
    http_proxy=$proxy apart timeout 900 mmdebstrap --variant=apt "$release" "$folder" "deb $archive $release main" || return
    printf '127.0.0.1 localhost\n::1 localhost\n' >"$folder/etc/hosts"
    if [[ -n $proxy ]]; then
        printf 'Acquire::http::Proxy "%s";\n' "$proxy" >"$folder/etc/apt/apt.conf.d/99proxy"
    fi
}

# in_root <folder> <command...>: runs the command there as root, with this machine's network but not its
# environment.
in_root() {
    # shellcheck disable=SC2016  # for the inner shell to expand
    apart bash -ec '
        root=$1
        shift
        mount --bind "$root" "$root"
        mount -t proc proc "$root/proc"
        mount --rbind /dev "$root/dev"
        mount -t tmpfs -o mode=1777 tmpfs "$root/tmp"
        exec env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin HOME=/root LC_ALL=C.UTF-8 chroot "$root" "$@"' in_root "$@"
}

# copy_checkout <folder>: copies this checkout without its history and build output.
copy_checkout() {
    mkdir -p -- "$1"
    tar --create --exclude=./.git --exclude=./build . | tar --extract --no-same-owner --directory "$1"
}

# remove_root <folder>: first ends the processes in it, which survive a signal to this script alone.
remove_root() {
    local children
    read -r -a children <"/proc/$$/task/$$/children" || true
    [[ ${#children[@]} -eq 0 ]] || kill -KILL "${children[@]}" 2>/dev/null || true
    wait
    rm -rf --one-file-system -- "$1"
}
