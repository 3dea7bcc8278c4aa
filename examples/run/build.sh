#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Builds one example for examples/run.sh, as FOLDER/examples/EXAMPLE:  build.sh FOLDER EXAMPLE
#
# Someone is waiting for it, so it needs only a compiler and does not optimize. The library is compiled once for
# all examples, at the same time as the first of them. It prints nothing if the program is up to date.
set -euo pipefail

build=$(cd -- "$1" && pwd)
example=$2
cd -- "$(dirname -- "${BASH_SOURCE[0]}")/../.."
# shellcheck source=tools/progress.sh
source tools/progress.sh

say() { printf '%s\n' "build: $*" >&2; }

# --- the compiler and the libraries ---------------------------------------------------------------------

# split <array> <text>: splits the text into words. A backslash protects a space.
split() {
    # shellcheck disable=SC2162  # the backslashes are escapes
    read -d '' -a "$1" <<<"$2" || true
}

compiler=("${CXX:-$(command -v g++ || echo g++)}")
command -v -- "${compiler[0]}" >/dev/null || split compiler "${compiler[0]}" # such as "ccache g++"
version=$("${compiler[@]}" --version 2>/dev/null) || {
    say "the compiler '${compiler[*]}' does not run; install GCC 16, or set \$CXX"
    exit 1
}
split cxxflags "${CXXFLAGS:-}"
split ldflags "${LDFLAGS:-}"
# shellcheck disable=SC2154  # split() sets it
compiler+=(-std=c++23 -pthread -pipe -DNDEBUG "${cxxflags[@]}")
includes=(-Iinclude)
# shellcheck disable=SC2154  # split() sets it
libraries=("${ldflags[@]}")

# use_flags <flag>...: adds the flags of a library. The program finds it without $LD_LIBRARY_PATH.
use_flags() {
    local flag
    for flag in "$@"; do
        case $flag in
        -I*) includes+=("${flag%/hiredis}") ;; # hiredis.pc names that folder, but we include <hiredis/hiredis.h>
        -L*) libraries+=("$flag" -Xlinker -rpath -Xlinker "${flag#-L}") ;;
        *) libraries+=("$flag") ;;
        esac
    done
}

# use_library <package> <header> <name>: looks in $CMAKE_PREFIX_PATH, then asks pkg-config if it is installed,
# and otherwise leaves the search to the compiler.
use_library() {
    local prefix prefixes flags=("-l$3") answer
    IFS=: read -r -a prefixes <<<"${CMAKE_PREFIX_PATH:-}"
    for prefix in "${prefixes[@]}"; do
        if [[ -e $prefix/include/$2 ]]; then
            use_flags "-I$prefix/include" "-L$prefix/lib" "-L$prefix/lib64" "-l$3"
            return
        fi
    done
    if answer=$("${PKG_CONFIG:-pkg-config}" --cflags-only-I --libs "$1" 2>/dev/null); then split flags "$answer"; fi
    use_flags "${flags[@]}"
}

# Adds libpq if a program links with it. Without it, the example uses only Redis.
try_libpq() {
    local includes_before=("${includes[@]}") libraries_before=("${libraries[@]}")
    use_library libpq libpq-fe.h pq
    includes+=(-I/usr/include/postgresql -I/usr/include/pgsql -DREDLOCK_HAS_LIBPQ)
    printf '#include <libpq-fe.h>\nint main() { return PQlibVersion(); }\n' |
        "${compiler[@]}" "${includes[@]}" -x c++ - "${libraries[@]}" -o "$objects/probe" 2>/dev/null && return
    includes=("${includes_before[@]}")
    libraries=("${libraries_before[@]}")
}

# --- what is up to date ---------------------------------------------------------------------------------
#
# Each step has a name. NAME.d lists its inputs as a rule of make, and NAME.made has the fingerprint of its last
# success.

# Sets `inputs` to the files that the step read.
read_inputs() { [[ -e $objects/$1.d ]] && split inputs "$(sed '1s/^[^:]*://; s/\$\$/$/g' "$objects/$1.d")"; }

# fingerprint <name> <command>...: prints all that the output depends on.
fingerprint() {
    local inputs
    read_inputs "$1" && printf '%s\n' "$version" "${@:2}" && cksum -- "${inputs[@]}" 2>/dev/null
}

# is_current <name> <output> <command>...
is_current() {
    [[ -e $2 && -e $objects/$1.made ]] && [[ $(fingerprint "$1" "${@:3}") == "$(<"$objects/$1.made")" ]]
}

# update <name> <output> <command>...: runs the command, unless the output is up to date.
update() {
    local name=$1 output=$2 inputs
    is_current "$@" && return
    shift 2
    rm -f -- "$objects/$name.made"
    : >"$objects/$name.began"
    "$@" -o "$objects/$name.new" >>"$log" 2>&1 {lock}>&- || return
    mv -f -- "$objects/$name.new" "$output" || return # the old program may be running
    read_inputs "$name" || return
    # If a file was edited meanwhile, the output may lack the edit.
    if [[ -z $(find "${inputs[@]}" -maxdepth 0 -newer "$objects/$name.began" ! -newermt now) ]]; then
        fingerprint "$name" "$@" >"$objects/$name.made"
    fi
}

# --- building -------------------------------------------------------------------------------------------

objects=$build/objects
log=$build/build.log
mkdir -p -- "$objects" "$build/examples"

# One build at a time in one folder.
exec {lock}>>"$build/lock"
flock "$lock" | show_progress build 'waiting for another build'

use_library hiredis hiredis/hiredis.h hiredis
library_step=(redlock "$objects/redlock.o"
    "${compiler[@]}" "${includes[@]}" -MD -MT inputs -MF "$objects/redlock.d" -c src/redlock.cpp)
[[ $example != fencing ]] || try_libpq
example_step=("$example" "$objects/$example.o"
    "${compiler[@]}" "${includes[@]}" -DREDLOCK_COMPILED -MD -MT inputs -MF "$objects/$example.d" -c "examples/$example.cpp")
link_step=("$example-link" "$build/examples/$example"
    "${compiler[@]}" "$objects/$example.o" "$objects/redlock.o" "${libraries[@]}")

if ! is_current "${library_step[@]}"; then
    say "compiling the library and examples/$example.cpp, which takes about half a minute"
elif ! is_current "${example_step[@]}"; then
    say "compiling examples/$example.cpp, which takes a few seconds"
elif is_current "${link_step[@]}"; then
    exit 0
fi

run_steps() {
    # The pipe carries nothing. It runs both at once, and unlike background jobs they get Ctrl-C.
    update "${library_step[@]}" | update "${example_step[@]}" || return
    echo linking
    printf 'inputs: %s\n' "$(printf '%s\n' "$objects/$example.o" "$objects/redlock.o" | sed 's/[\\[:space:]]/\\&/g; s/\$/$$/g')" \
        >"$objects/$example-link.d"
    update "${link_step[@]}"
}

began=$SECONDS
: >"$log"
run_steps | show_progress build compiling || {
    tail -n 40 -- "$log" >&2
    say 'failed'
    exit 1
}
say "done in $((SECONDS - began)) s"
