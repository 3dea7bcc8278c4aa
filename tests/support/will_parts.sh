# shellcheck shell=bash
# SPDX-License-Identifier: Apache-2.0
# Adds $wills to script_parts.sh: a directory that suits wills even if /tmp is on overlayfs.
# shellcheck disable=SC2154  # $directory is that of script_parts.sh

wills=$(mktemp -d /dev/shm/redlock.XXXXXX || mktemp -d "$directory/wills.XXXXXX")
trap 'clean_up; rm -rf -- "$wills"' EXIT

has_no_will() { [[ -z $(find "$wills" -name '*.will') ]]; }

# Runs a command in a mount and a pid namespace of its own, as a container does.
in_namespaces=(unshare --user --map-root-user --mount --pid --kill-child --mount-proc)
has_namespaces() { "${in_namespaces[@]}" true 2>/dev/null; }
