#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Tests that tests/run.sh --all runs only the parts that have not passed on the files that they read.
set -euo pipefail
# shellcheck source=tests/runner/check_parts.sh
. "$(dirname -- "${BASH_SOURCE[0]}")/check_parts.sh"

cat >tests/runner/legs.sh <<'END'
all_legs=(one two rest)
gate_legs=(one)
prebuilt_legs=(two)
declare -A about=([one]=stand-in [two]=stand-in [rest]=stand-in) reads=([one]='tests/one !*.md' [two]=tests/two)
leg_one() { echo one >>build/ran && ${ONE:-}; }
leg_two() { if [[ -n ${is_in_background:-} ]]; then ${BUILD:-}; else echo two >>build/ran; fi; }
leg_rest() { echo rest >>build/ran; }
END
echo 'incomplete * * a tool is missing' >tests/runner/allowed_skips.txt
mkdir tests/{one,two}
echo '#include "two/shared.hpp"' >tests/one/test.cpp
echo '#include "../../deep.hpp"' >tests/two/shared.hpp
touch tests/one/README.md tests/two/{shared,test}.cpp deep.hpp
commit

ONE=false runs 'one two rest' 1
runs '' 1 --status && said 'still needs one'
runs one 0 && said 'in all'
runs '' 0 --status
runs '' 0
runs 'one two rest' 0 --all --afresh
BUILD=false runs 'one rest' 1 --all --afresh
runs two 0
runs 'one two rest' 0 --long

# repeats <parts> <change>
repeats() { eval "$2" && runs "$1" 0; }
repeats rest 'echo more >>tests/one/README.md'
repeats '' commit
repeats 'two rest' 'echo more >>tests/two/test.cpp'
for change in 'touch tests/one/new\ file' 'chmod +x tests/one/test.cpp' 'mv tests/one/{test,moved}.cpp'; do
    repeats 'one rest' "$change"
done
for file in tests/two/shared.{hpp,cpp} deep.hpp tests/runner/build.sh; do repeats 'one two rest' "echo >>$file"; done

# A single part counts, and so does its failure.
echo >>deep.hpp
runs one 0 --leg one
runs 'two rest' 0
ONE=false runs one 1 --leg one
runs one 0

# The gate runs all its parts each time, and they count too.
echo >>deep.hpp
for _ in first second; do runs one 0 --gate; done
runs 'two rest' 0

# A part does not count if it has skipped something, or if one of its files has changed meanwhile.
echo >>deep.hpp && commit
ONE='eval skip "a tool is missing"' runs 'one two rest' 0
said 'This run is incomplete'
ONE='touch tests/one/edited' runs one 0 && rm tests/one/edited
ONE='eval echo >>deep.hpp; git checkout -q deep.hpp' runs one 0
ONE='touch tests/two/test.cpp' runs one 0
runs '' 0

# If git refuses the checkout, a change still shows.
mv .git/HEAD "$directory"
for _ in first second; do repeats 'one two rest' 'echo >>deep.hpp'; done
mv "$directory/HEAD" .git && git checkout -q deep.hpp

# Another checkout continues the run, also on another day.
git clone -q . "$directory/clone" && cd -- "$directory/clone"
mkdir "$directory/bin" && printf '#!/bin/sh\necho 3\n' >"$directory/bin/date" && chmod +x "$directory/bin/date"
PATH=$directory/bin:$PATH runs '' 0
