#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Checks what examples/run/build.sh rebuilds, where it finds libraries, and how progress is shown:
#   check_build.sh COMPILER
# The compiler is real. The library, the examples and hiredis are stand-ins of a few lines.
set -euo pipefail

source_dir=$(cd -- "$(dirname -- "${BASH_SOURCE[0]}")/../.." && pwd)
# shellcheck source=tests/support/script_parts.sh
source "$source_dir/tests/support/script_parts.sh"

compiler=$1
checkout="$directory/a checkout"
prefix="$directory/a prefix"
mkdir -p -- "$checkout"/{examples/run,tools,include,src,build} "$prefix"/{include/hiredis,lib}
cp -- "$source_dir/examples/run/build.sh" "$checkout/examples/run"
cp -- "$source_dir/tools/progress.sh" "$checkout/tools"
cd -- "$checkout"

echo 'int private_hiredis();' >"$prefix/include/hiredis/hiredis.h"
echo 'int private_hiredis() { return 10; }' | "$compiler" -shared -fPIC -x c++ - -o "$prefix/lib/libhiredis.so"
cat >"$prefix/hiredis.pc" <<EOF
Name: hiredis
Description: a stand-in
Version: 1
Cflags: -I${prefix// /\\ }/include/hiredis
Libs: -L${prefix// /\\ }/lib -lhiredis
EOF
echo '#define NUMBER 1' >include/number.hpp
printf '#include <hiredis/hiredis.h>\n#include "number.hpp"\nint library() { return private_hiredis() + NUMBER; }\n' >src/redlock.cpp
echo 'int library(); int main() { return library(); }' >examples/tour.cpp
printf 'int main() {\n#ifdef REDLOCK_HAS_LIBPQ\nreturn 1;\n#endif\n}\n' >examples/fencing.cpp

# Notes each source that it compiles. If the file `edit` exists, it then becomes the header.
cat >"$directory/a compiler" <<EOF
#!/usr/bin/env bash
printf '%s\n' "\$@" | grep '[.]cpp\$' >>"$directory/compiled"
"$compiler" "\$@" || exit
if [[ \$* == *src/redlock.cpp* && -e edit ]]; then cat edit >include/number.hpp && rm edit; fi
EOF
chmod 755 "$directory/a compiler"
export CXX="$directory/a compiler" PKG_CONFIG_PATH=$prefix
unset CXXFLAGS LDFLAGS CMAKE_PREFIX_PATH
command -v pkg-config >/dev/null || export CMAKE_PREFIX_PATH=$prefix

build() { examples/run/build.sh build "${1:-tour}" >>"$directory/build.log" 2>&1; }

# expect <case> <exit status of the example> <compiled sources> [example]: builds and runs it.
expect() {
    local status=0 compiled
    build "${4:-tour}" || fail "$1: the build failed"
    "build/examples/${4:-tour}" || status=$?
    compiled=$(sort -- "$directory/compiled" | xargs)
    [[ $status -eq $2 && $compiled == "$3" ]] || fail "$1: it compiled '$compiled', and the example returned $status"
    : >"$directory/compiled"
}
both='examples/tour.cpp src/redlock.cpp'

build &
other=$!
expect 'two builds at once' 11 "$both"
wait "$other" || fail 'the other of two builds at once'
expect 'no change' 11 ''
echo '#define NUMBER 2' >include/number.hpp
expect 'a changed header' 12 src/redlock.cpp
echo 'int library(); int main() { return library() + 10; }' >examples/tour.cpp
expect 'a changed example' 22 examples/tour.cpp
echo '// upgraded' >>"$prefix/include/hiredis/hiredis.h"
echo '#define NUMBER 3' >edit
expect 'a changed hiredis' 22 src/redlock.cpp
expect 'an edit during the last build' 23 src/redlock.cpp
rm build/examples/tour
expect 'a removed program' 23 ''
CXXFLAGS='-O1 -g' expect 'other flags' 23 "$both"
PKG_CONFIG=false CMAKE_PREFIX_PATH=$prefix expect 'a prefix without pkg-config' 23 "$both"

export CMAKE_PREFIX_PATH=$prefix
echo 'int PQlibVersion();' >"$prefix/include/libpq-fe.h"
echo 'int PQlibVersion() { return 0; }' | "$compiler" -shared -fPIC -x c++ - -o "$prefix/lib/libpq.so"
expect 'with libpq' 1 examples/fencing.cpp fencing
echo '#error unusable' >"$prefix/include/libpq-fe.h"
expect 'without libpq' 0 examples/fencing.cpp fencing

echo '#error a mistake' >include/number.hpp
for attempt in first second; do
    : >"$directory/build.log"
    build && fail "the $attempt build ignores an error"
    grep -q 'a mistake' "$directory/build.log" || fail "the $attempt build does not show the error"
done

# A step that says nothing more is still reported, with its latest state and without control characters.
# shellcheck source=tools/progress.sh
source tools/progress.sh
# shellcheck disable=SC2094  # the step waits for its own report
{
    echo second
    await 'a silent step is not reported' grep -qx 'step: second ([0-9]* s)' "$directory/progress.log"
} | show_progress step first 2>"$directory/progress.log"
