# shellcheck shell=bash disable=SC2154  # tests/run.sh sets the options, and legs.sh has the labels
# SPDX-License-Identifier: Apache-2.0
# The parts of tests/run.sh that test the oldest and the newest servers that are supported.

# with_conda <package=version> <command>...: runs the command with the package's program as its last argument.
with_conda() {
    local prefix=${XDG_CACHE_HOME:-${HOME:-/root}/.cache}/redlock/${1/=/-}
    local program=$prefix/bin/${1%=*}
    if [[ ! -x $program ]]; then
        command -v micromamba >/dev/null || { skip "$1 comes from conda-forge, which needs micromamba" && return; }
        [[ $setup == yes ]] || { skip "$1 is not installed, and --no-setup installs nothing" && return; }
        micromamba create -q -y -p "$prefix" --override-channels -c conda-forge "$1"
    fi
    echo "the tests with $1"
    "${@:2}" "$program"
}

# on_server <server>
on_server() {
    build ci redlock_integration_tests redlock_command tests/command/all
    REDIS_SERVER=$1 run_tests ci 'integration integration-slow command'
}

leg_oldest_redis() { with_conda redis-server=6.2.6 on_server; }

# Debian's servers have neither DELEX nor DELIFEQ, and word some errors differently.
leg_newest_redis() {
    local -x REDLOCK_EXPECT_NATIVE_RELEASE=1
    with_conda redis-server=8.8.0 on_server
    with_conda valkey-server=9.1.0 on_server
}
