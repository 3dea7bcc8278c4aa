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
{
    cat docs/Doxyfile
    printf 'PROJECT_NUMBER = %s\nOUTPUT_DIRECTORY = "%s"\n' "$version" "$out"
} | doxygen -
# Doxygen copies the documents' images, except those that only the README uses.
cp -- docs/*.svg "$out"
printf 'Written: %s/index.html\n' "$out"
