#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Tests that tests/run.sh --search keeps its findings, and that a release needs seven rounds and no open finding.
set -euo pipefail
# shellcheck source=tests/runner/check_parts.sh
. "$(dirname -- "${BASH_SOURCE[0]}")/check_parts.sh"

cat >tests/runner/legs.sh <<'END'
search_legs=(seeds mutants boundary)
declare -A about=([seeds]=stand-in [mutants]=stand-in [boundary]=stand-in)
declare -A reads=([seeds]=code [mutants]=code [boundary]=code)
build() { :; }
END
simulator=build/release-clang/tests/sim/redlock_simulator
mkdir -p tests/mutants tests/boundary "${simulator%/*}"
cat >"$simulator" <<'END'
#!/bin/sh
echo 'from seed 7'
[ "$4" = large ] || [ -z "$SAYS" ] || { echo "$SAYS" && exit 1; }
END
cat >tests/mutants/run.py <<'END'
import os, sys
print(sys.argv[2], file=open("build/days", "a"))
sys.exit("MISSED" in os.environ and "[1/1, 9 s] " + os.environ["MISSED"] or 0)
END
cat >tests/boundary/run.py <<'END'
import os, sys
sys.exit("BREACH" in os.environ and "found: " + os.environ["BREACH"] or 0)
END
chmod +x "$simulator"
touch code
commit

for lacking in 7 6 5 4 3 2 1; do
    runs '' 1 --status && said "$lacking of 7 rounds of mutants"
    runs '' 0 --search
done
[[ $(sort build/days | xargs) == '1 2 3 4 5 6 7' ]] || fail "the rounds were $(xargs <build/days)"
runs '' 0 --status

printf '# no newline' >tests/findings.txt
SAYS='--family plain --seed 9 violates exclusion' MISSED='late: A.test DOES NOT CATCH IT' runs '' 1 --search
BREACH='--only late --seed 3 --timeline violates covered' runs '' 1 --leg boundary
SAYS='a crash' runs '' 1 --leg seeds
runs '' 1 --search # it passes, and the findings stay
runs '' 1 --status
said "$(git rev-parse --short HEAD) seeds: --family plain --seed 9 violates exclusion"
said 'seeds: exit status 1 (--family all'
said 'mutants: late: A.test DOES NOT CATCH IT'
said 'boundary: --only late --seed 3 --timeline violates covered'
echo '# none' >tests/findings.txt
runs '' 0 --status

echo more >>code
runs '' 1 --status && said '7 of 7 rounds of seeds'
