#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Builds the site: the documents and the API reference, as HTML. An undocumented public name or a broken link is an
# error.
#
#   docs/site.sh [DIR]    writes to DIR, or to build/site by default
set -euo pipefail

cd -- "$(dirname -- "${BASH_SOURCE[0]}")/.."
out=${1:-build/site}
tools/setup.sh docs
rm -rf -- "$out"
mkdir -p -- "$out"
version=$(sed -n 's/^#define REDLOCK_VERSION "\(.*\)"$/\1/p' include/redlock/version.hpp)
python3 -B docs/navigation.py >"$out/navigation.dox"
{
    cat docs/Doxyfile
    printf 'INPUT += "%s"\n' "$out/navigation.dox" tests/README.md tests/*/README.md tests/*/*/README.md
    printf 'PROJECT_NUMBER = %s\nOUTPUT_DIRECTORY = "%s"\n' "$version" "$out"
} | doxygen -
rm -- "$out/navigation.dox"
printf 'Written: %s/index.html\n' "$out"
