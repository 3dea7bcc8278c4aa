#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Builds the site: the documents, the files that they link to and the API reference, as HTML.
# An undocumented public name or a broken link is an error.
#
#   docs/site.sh [DIR]    writes to DIR, or to build/site by default
#
# DIR/.redlock-site lists the files of the last run. The script replaces or deletes only those, and only if they are
# unchanged. It fails if another file is in its way, unless DIR is left out.
set -euo pipefail

out=${1:+$(realpath -m -- "$1")}
cd -- "$(dirname -- "${BASH_SOURCE[0]}")/.."
out=${out:-$PWD/build/site}
tools/setup.sh docs
work=$(mktemp -d)
trap 'rm -rf -- "$work"' EXIT
mkdir -p -- "$out" "$work/site"
version=$(sed -n 's/^#define REDLOCK_VERSION "\(.*\)"$/\1/p' include/redlock/version.hpp)
{ python3 -B docs/navigation.py && python3 -B docs/files.py "$work/site"; } >"$work/navigation.dox"
{
    cat docs/Doxyfile
    printf 'INPUT += "%s"\n' "$work/navigation.dox" tests/README.md tests/*/README.md tests/*/*/README.md
    printf 'PROJECT_NUMBER = %s\nOUTPUT_DIRECTORY = "%s"\n' "$version" "$work/site"
} | doxygen -
(cd -- "$work/site" && find . -type f -exec sha256sum -- {} +) >"$work/new"

cd -- "$out"
{ LC_ALL=C sha256sum --check .redlock-site 2>/dev/null || true; } | sed -n 's/: OK$//p' >"$work/ours"
while read -r _ file; do
    if [[ -n ${1:-} && (-e $file || -L $file) ]] && ! grep -qxF -e "$file" "$work/ours"; then
        printf 'site: %s is in the way; move it, or choose another directory\n' "$out/${file#./}" >&2
        exit 1
    fi
done <"$work/new"
xargs -r -d '\n' rm -- <"$work/ours"
cp -- "$work/new" .redlock-site
cp -R -- "$work/site/." .
printf 'Written: %s/index.html\n' "$out"
