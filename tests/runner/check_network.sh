#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# The part "network" is incomplete without root, and fails if its probe, its cases or its table do.
set -euo pipefail
# shellcheck source=tests/runner/check_parts.sh
. "$(dirname -- "${BASH_SOURCE[0]}")/check_parts.sh"

part() { exits_with "$1" tests/run.sh --leg network --no-setup; }

echo 'build() { :; }' >>tests/runner/build.sh
mkdir tests/network ordinary_user
cp -- "$source_dir/tests/network/run.sh" tests/network
printf '#!/bin/sh\necho 1000\n' >ordinary_user/id
chmod +x ordinary_user/id
commit
PATH=$PWD/ordinary_user:$PATH part 0
said 'This run is incomplete'
said 'skipped: the network tests need root'

cat >tests/network/run.sh <<'END'
#!/bin/sh
[ "$1" != "$FAILING" ] || { echo "FAIL: $1" && exit 1; }
END
FAILING=nothing part 0
FAILING=probe part 1
FAILING=cases part 1 && said '  FAIL: cases'
FAILING=loss part 1 && said '  FAIL: loss'
