#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Tests that the gate demands a higher version for the first change to the headers after a release.
set -euo pipefail
# shellcheck source=tests/runner/check_parts.sh
. "$(dirname -- "${BASH_SOURCE[0]}")/check_parts.sh"

mkdir -p include/redlock tests/compat
says() { echo "#define REDLOCK_VERSION \"$1\"" >include/redlock/version.hpp; }
says 0.9.0
touch include/redlock/lock.hpp
commit
printf '# a comment\n0.1.0 0000000 1\n0.9.0 %s 2 the keys\n' "$(git rev-parse --short HEAD)" >tests/compat/releases.txt
exits_with 0 tools/release.sh raised

says 0.9.1 # a patch release may change anything but the headers
exits_with 0 tools/release.sh raised
says 0.9.0

touch include/redlock/new.hpp
exits_with 1 tools/release.sh raised
said 'the headers differ from release 0.9.0, but say 0.9.0'
rm include/redlock/new.hpp

echo '// changed' >include/redlock/lock.hpp
commit
for version in 0.9.0 0.9.1 0.8.0; do
    says "$version"
    exits_with 1 tools/release.sh raised
done
for version in 0.10.0 1.0.0; do
    says "$version"
    exits_with 0 tools/release.sh raised
done

commit && git tag v1.0.0
exits_with 0 tools/release.sh raised
echo '// changed again' >include/redlock/lock.hpp
exits_with 1 tools/release.sh raised
said 'the headers differ from release 1.0.0'
git tag -d v1.0.0 >/dev/null

echo '0.9.5 1234567 2' >>tests/compat/releases.txt
exits_with 1 tools/release.sh raised
said 'git finds no commit 1234567'
