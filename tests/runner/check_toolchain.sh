#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Tests which tools tools/toolchain.sh chooses and installs. The compilers, CMake, apt and micromamba are stand-ins.
set -euo pipefail

source_dir=$(cd -- "$(dirname -- "${BASH_SOURCE[0]}")/../.." && pwd)
# shellcheck source=tests/support/script_parts.sh
source "$source_dir/tests/support/script_parts.sh"

bin="$directory/a user's bin"
export XDG_CACHE_HOME="$directory/a cache" STAND_INS=$directory/stand-ins BIN=$bin
unset CXX
mkdir -- "$directory/base" "$STAND_INS"
for program in awk bash cat chmod cp cut dirname dpkg env flock grep mkdir mktemp mv realpath rm sed sh sha256sum sort tail true; do
    ln -s -- "$(type -P "$program")" "$directory/base"
done

# stand_in <name>: its input is the script.
stand_in() { { echo '#!/usr/bin/env bash' && cat; } >"$STAND_INS/$1" && chmod +x -- "$STAND_INS/$1"; }

# compiler <name> <version> <target> <sed commands that replace its macros>
compiler() {
    stand_in "$1" <<END
case "\$*" in
*' -E '*) sed '$4' ;;
*-dumpversion) echo $2 ;;
*-dumpmachine) echo $3 ;;
--sysroot=/\\ -print-sysroot) echo / ;;
*-print-prog-name=*) echo "\$0" ;;
*-print-*) echo "\$0" ;;
*) echo $1 "\$@" ;;
esac
END
}
compiler gcc12 12 x86_64-linux-gnu s/__GNUC__/12/
compiler gcc16 16 x86_64-linux-gnu s/__GNUC__/16/
compiler conda16 16 x86_64-conda-linux-gnu s/__GNUC__/16/
compiler clang-old 22 x86_64-pc-linux-gnu 's/__clang_major__/22/; s/_GLIBCXX_RELEASE/12/'
compiler clang-new 22 x86_64-pc-linux-gnu 's/__clang_major__/22/; s/_GLIBCXX_RELEASE/16/'
for version in 3.25.1 4.3.9 4.4.4 4.10.0; do stand_in "cmake$version" <<<"echo cmake version $version"; done
stand_in id <<<'echo 0'
stand_in apt-cache <<'END'
# As apt does, it takes an unknown name for a regular expression.
case $2 in
g++-16) printf '%s:\n  Candidate: 16.1.0-1\n' "${APT_GCC:-clang-16}" ;;
cmake) printf 'cmake:\n  Candidate: %s\n' "${APT_CMAKE:-3.31.6-2}" ;;
esac
END
stand_in apt-get <<'END'
[[ $* == *' install '* ]] || exit 0
echo "apt ${*: -1}" >>"$BIN/installed"
[[ $* != *' g++-16'* ]] || cp -- "$STAND_INS/gcc16" "$BIN/g++-16"
[[ $* != *' cmake'* ]] || cp -- "$STAND_INS/cmake4.4.4" "$BIN/cmake"
END
stand_in micromamba <<'END'
echo "conda ${5##*/}" >>"$BIN/installed"
mkdir -p -- "$5/bin" "$5/lib/gcc/target/16"
echo '%{!static:-rpath /there}' >"$5/lib/gcc/target/16/specs"
for name in g++ gcc; do cp -- "$STAND_INS/conda16" "$5/bin/x86_64-conda-linux-gnu-$name"; done
cp -- "$STAND_INS/cmake4.4.4" "$5/bin/cmake"
[[ -z ${OFFLINE:-} ]]
END

# machine <program>[=<stand-in>]...: a Debian 12 with an empty cache, and with these programs too.
machine() {
    local program
    rm -rf -- "$bin" "$XDG_CACHE_HOME"
    mkdir -- "$bin"
    for program in id apt-cache apt-get {g++,c++}=gcc12 cmake=cmake3.25.1 "$@"; do
        cp -- "$STAND_INS/${program#*=}" "$bin/${program%=*}"
    done
}

# expect <what it installs> <command> <pattern for the command's output, or "stops"> <argument>...
expect() {
    local output
    : >"$bin/installed"
    # shellcheck disable=SC2016  # for the inner shell to expand
    output=$(PATH=$bin:$directory/base bash -c 'commands=$("${@:2}") || { echo stops; exit; }; eval "$commands"; eval "$1"' \
        expect "$2" "$source_dir/tools/toolchain.sh" "${@:4}" 2>"$directory/errors.log")
    # shellcheck disable=SC2053  # it is a pattern
    [[ $output == $3 ]] || fail "line ${BASH_LINENO[0]}: the output is '$output'"
    [[ $(xargs <"$bin/installed") == "$1" ]] || fail "line ${BASH_LINENO[0]}: it installed '$(<"$bin/installed")'"
}
said() { grep -qF -- "$1" "$directory/errors.log" || fail "it does not say: $1"; }
versions='g++ a; c++ b; cmake'

machine {g++,c++}=gcc16 cmake=cmake4.10.0 micromamba
expect '' "$versions" $'gcc16 a\ngcc16 b\ncmake version 4.10.0' g++ cmake clang
[[ ! -e $XDG_CACHE_HOME && ! -s $directory/errors.log ]] || fail 'with new tools, it writes or says something'

machine
expect '' : stops g++ cmake
said 'needs GCC 16 and CMake 4.4, but found g++ 12 and CMake 3.25.1'
said micromamba
[[ $(grep -Evc 'setup: (reading|waiting)' "$directory/errors.log") -eq 2 ]] || fail 'it does not stop with two lines'
machine g++-16=gcc16 gcc-16=gcc16 cmake=cmake4.3.9
expect '' : stops g++ cmake
said 'needs CMake 4.4, but found CMake 4.3.9'
expect '' 'g++ a; cc b' $'gcc16 a\ngcc16 b' g++

machine micromamba
APT_GCC=g++-16 APT_CMAKE=4.4.0-1 expect '' : stops --no-setup g++ cmake
APT_GCC=g++-16 expect 'apt g++-16' 'g++ a' 'gcc16 a' g++
APT_CMAKE=4.4.0-1 expect 'apt cmake' cmake '* 4.4.4' cmake

machine micromamba clang++-22=clang-old
OFFLINE=yes expect 'conda gcc-16' : stops g++ cmake
from_conda=$'conda16 --sysroot=/ a\nconda16 --sysroot=/ b\ncmake version 4.4.4'
expect 'conda gcc-16 conda cmake-4.4' "$versions" "$from_conda" g++ cmake
grep -qF '%{!static-libgcc:-rpath /there}' "$XDG_CACHE_HOME"/redlock/gcc-16/lib/gcc/*/*/specs || fail 'each program gets an rpath'
rm -- "$bin/micromamba"
expect '' "$versions" "$from_conda" --no-setup g++ cmake
# shellcheck disable=SC2016  # for expect to expand
{
    expect '' 'config=$(clang++-22); cat "${config#*--config=}"' '*--gcc-install-dir=*/gcc-16/*-rpath,*/gcc-16/*' clang

    machine g++-16=gcc16 mine=conda16 clang++=clang-new clang++-22=clang-old
    CXX='env mine -O2' expect '' 'g++ a; $CXX b' $'conda16 -O2 --sysroot=/ a\nconda16 -O2 --sysroot=/ b' g++
    CXX=$bin/clang++ expect '' '"$CXX" a' 'clang-new a' c++
    CXX=clang++ expect '' '$CXX a' 'gcc16 a' g++
    CXX=clang++-22 expect '' '$CXX a' 'gcc16 a' c++
    said '$CXX is clang++-22 22 with an older standard library'
}
