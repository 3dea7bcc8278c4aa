# shellcheck shell=bash
# SPDX-License-Identifier: Apache-2.0
# Installs programs from conda-forge into the user's cache, which checkouts share. Scripts source this file.

conda_cache=${XDG_CACHE_HOME:-${HOME:-/root}/.cache}/redlock

# conda_has <folder> <package>...: succeeds if conda_install has completed with these arguments.
conda_has() { [[ $(cat -- "$1/redlock-packages" 2>/dev/null) == "${*:2}" ]]; }

# conda_install <folder> <package>...: needs micromamba. If $after_conda names a function, that gets the new folder.
conda_install() (
    mkdir -p -- "$conda_cache" && exec {lock}>>"$conda_cache/conda.lock" && flock "$lock" || exit
    conda_has "$@" && exit
    rm -rf -- "$1"
    micromamba create -q -y -p "$1" --override-channels -c conda-forge "${@:2}" </dev/null >&2 || exit
    "${after_conda:-true}" "$1" && echo "${*:2}" >"$1/redlock-packages"
)
