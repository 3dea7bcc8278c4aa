# shellcheck shell=bash disable=SC2154  # tests/run.sh sets the options, and legs.sh has the labels
# SPDX-License-Identifier: Apache-2.0
# The parts of tests/run.sh that test the oldest and the newest versions that are supported.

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

leg_oldest_gcc() {
    command -v g++-11 >/dev/null || { skip 'g++-11 is not installed' && return; }
    build oldest-gcc all
    run_tests oldest-gcc 'unit sim memory fuzz integration tls async asio testing command'
    # The frozen programs use every public name.
    run_tests oldest-gcc compat -R 'compat[.](release_0_[0-9]+(_components)?|c_recompiled)$'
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

# with_cmake <cmake>: that CMake configures and installs the library, and the users' projects.
with_cmake() {
    local folder
    folder=build/cmake-$("$1" --version | sed -n 's/^cmake version //p')
    "$1" --preset ci -B "$folder" >"$folder.log" 2>&1 || { cat -- "$folder.log" && return 1; }
    "$1" --build "$folder" -j "$(compilers_that_fit)" --target redlock_{c,c_static,command,compiled}
    # Only ctest goes into PATH, or CMake would find the package's libraries too. The excluded tests do not call CMake.
    mkdir -p -- "$folder/path"
    ln -sf -- "${1%/*}/ctest" "$folder/path"
    PATH=$PWD/$folder/path:$PATH run_tests_in "$folder" consumer \
        -E 'consumer[.](misuse|streams|fmt|requirements|single_header.*|compiled[.](by_hand|no_hiredis))$'
}

leg_cmake() {
    with_conda cmake=3.22.3 with_cmake
    # The last CMake that accepts old policies. Since 3.26, a project's options follow CMake's own -std.
    with_conda cmake=3.31.8 with_cmake
    with_conda cmake=4.4.4 with_cmake
}
