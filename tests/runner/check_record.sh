#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Tests that tests/run.sh --all runs only the parts that have not passed on these files.
set -euo pipefail
# shellcheck source=tests/runner/check_parts.sh
. "$(dirname -- "${BASH_SOURCE[0]}")/check_parts.sh"

cat >tests/runner/legs.sh <<'END'
legs_in_order=(one two pages)
gate_legs=(one)
legs_of_documents=(pages)
legs_of_the_day=(two)
declare -A about=([one]=stand-in [two]=stand-in [pages]=stand-in)
leg_one() { echo one >>build/ran && ${ONE:-}; }
leg_two() { echo two >>build/ran && ${TWO:-}; }
leg_pages() { echo pages >>build/ran; }
END
echo 'incomplete * * a tool is missing' >tests/runner/allowed_skips.txt
mkdir -p build docs/guide
touch code.hpp README.md docs/guide/lock.md docs/site.sh tests/golden.md
commit

# runs <parts> <status> [argument...]: by default the argument is --all.
runs() {
    local expected=$1 status=$2
    shift 2
    : >build/ran
    exits_with "$status" tests/run.sh --no-setup "${@:---all}"
    [[ $(xargs <build/ran) == "$expected" ]] || fail "it ran '$(xargs <build/ran)', not '$expected'"
}
may_be_released() { [[ $(cat build/all-passed 2>/dev/null) == "$(git rev-parse HEAD)" ]]; }

runs one 0 --gate
ONE=false runs 'one two pages' 1
! may_be_released || fail 'a part has failed'
runs one 0
may_be_released || fail 'all parts have passed'
runs '' 0
runs 'one two pages' 0 --all --afresh
runs 'one two pages' 0 --long

for document in README.md docs/guide/lock.md tests/README.md tests/RESULTS.md; do
    echo more >>"$document"
    runs pages 0
done
! may_be_released || fail 'there are uncommitted changes'
commit
runs '' 0
may_be_released || fail 'a commit changes no file'

for change in 'echo more >>code.hpp' 'echo more >>docs/site.sh' 'echo more >>tests/golden.md' 'touch new.hpp' \
    'chmod +x code.hpp' 'mv code.hpp moved.hpp'; do
    eval "$change"
    runs 'one two pages' 0
done

# A single part counts, and so does its failure.
echo more >>moved.hpp
runs one 0 --leg one
runs 'two pages' 0
commit && runs '' 0
ONE=false runs one 1 --leg one
! may_be_released || fail 'a part has failed since'
runs one 0

# What a part of the day has found stays, although its next run would try other cases.
TWO=false runs two 1 --leg two
runs '' 1
said 'two has failed on these files'
runs two 0 --leg two --afresh
runs '' 0

# A part does not count if it has skipped something, or if a file has changed meanwhile.
echo more >>moved.hpp && commit
ONE='eval skip "a tool is missing"' runs 'one two pages' 0
said 'This run is incomplete'
! may_be_released || fail 'a part was incomplete'
ONE='touch edited' runs one 0 && rm edited
ONE='eval echo more >>moved.hpp; git checkout -q moved.hpp' runs one 0
runs one 0

# If git refuses the checkout, a change still shows.
mv .git/HEAD "$directory"
for _ in first second; do
    echo more >>moved.hpp
    runs 'one two pages' 0
done
mv "$directory/HEAD" .git && git checkout -q moved.hpp

# Another checkout continues the run, and another day repeats its own parts.
git clone -q . "$directory/clone" && cd -- "$directory/clone" && mkdir build
runs '' 0
for entry in "$XDG_CACHE_HOME"/redlock/passed/*/all-two-*; do mv -- "$entry" "${entry%-two-*}-two-2001-02-03"; done
runs two 0
