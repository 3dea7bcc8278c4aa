#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Runs the tests on a private network. It builds nothing; see README.md.
#
#   tests/network/run.sh probe                        only finds out whether this machine can run them
#   tests/network/run.sh cases BUILD [-k PATTERN]     the cases, or those whose name matches
#   tests/network/run.sh loss BUILD                   prints the table of failed calls under packet loss
#
# BUILD is CMake's build folder. The exit status is 77 if this machine cannot run the tests.
set -euo pipefail
PATH=$PATH:/usr/sbin:/sbin

skip() {
    echo "skipped: the network tests need $1"
    exit 77
}

# The command gets its own network, processes and /run. The kernel removes them all when the command or this script
# ends, even by SIGKILL.
isolated() {
    setpriv --pdeathsig KILL unshare --net --mount --pid --kill-child --mount-proc \
        sh -c 'mount -t tmpfs tmpfs /run && TMPDIR=/run exec "$@"' sh "$@" &
    wait "$!"
}

probe() {
    local tool
    [[ $(id -u) -eq 0 ]] || skip root
    for tool in setpriv unshare mount ip ss nft; do command -v "$tool" >/dev/null || skip "the program $tool"; done
    isolated ip netns add probe || skip 'network namespaces'
    isolated sh -c 'ip link add type veth && ip tuntap add mode tun && ip rule add table 1' ||
        skip 'a kernel with veth, tun and routing rules'
    isolated nft 'add table ip t; add chain ip t c
        add rule ip t c numgen random mod 2 0 counter reject with tcp reset' || skip 'a kernel with nftables'
}

case ${1:-}:$# in
probe:1) probe ;;
cases:[2-9] | loss:2)
    probe
    # The cases depend on timing, so other work on this machine must not come first.
    REDLOCK_BUILD=$2 isolated nice -n -15 python3 -B "$(dirname -- "${BASH_SOURCE[0]}")/$1.py" "${@:3}"
    ;;
*)
    sed -n '3,/^set /s/^# \{0,1\}//p' "${BASH_SOURCE[0]}" >&2
    exit 2
    ;;
esac
