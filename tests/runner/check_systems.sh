#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Tests that tests/run.sh --all runs the other systems only after a change to their files, and --release in any case.
set -euo pipefail
# shellcheck source=tests/runner/check_parts.sh
. "$(dirname -- "${BASH_SOURCE[0]}")/check_parts.sh"

cat >tests/runner/legs.sh <<'END'
all_legs=(here other)
system_legs=(other)
declare -A about=([here]=stand-in [other]=stand-in) reads=([here]=include [other]=include [systems]=include/platform)
leg_here() { echo here >>build/ran; }
leg_other() { echo other >>build/ran && ${OTHER:-}; }
END
mkdir -p include/platform tests/compat
touch include/platform/linux.hpp include/lock.hpp
commit
echo "0.1.0 $(git rev-parse --short HEAD) 1" >tests/compat/releases.txt

echo more >include/lock.hpp
runs here 0 && said 'left for --release: other'
runs '' 1 --status && said '--release still needs other'
OTHER=false runs other 1 --release
runs other 0
runs '' 0 --status

for change in 'touch include/platform/new.hpp' 'echo more >>include/platform/linux.hpp && commit'; do
    eval "$change"
    OTHER=false runs 'here other' 1
    runs other 0
    echo more >>include/lock.hpp
    runs here 0
done

runs other 0 --release

echo '0.2.0 1234567 1' >>tests/compat/releases.txt # a shallow clone lacks the commit
rm -r -- "$XDG_CACHE_HOME"
runs 'here other' 0
