#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# docs/site.sh must touch only the files that it has written. This runs a copy of it, with stubs for its tools.
set -euo pipefail

project=$(cd -- "$(dirname -- "${BASH_SOURCE[0]}")/../.." && pwd)
# shellcheck source=tests/support/script_parts.sh
source "$project/tests/support/script_parts.sh"

mkdir -p -- "$directory"/{copy/tools,bin,'web root/search'}
(cd -- "$project" && cp --parents docs/site.sh docs/Doxyfile include/redlock/version.hpp "$directory/copy")
cd -- "$directory"
echo '#!/bin/sh' | tee bin/python3 >copy/tools/setup.sh
cat >bin/doxygen <<'END'
#!/bin/sh
cd "$(sed -n 's/^OUTPUT_DIRECTORY = "\(.*\)"/\1/p')" && mkdir -p search || exit 1
for page in $PAGES; do echo "$PAGES" >"$page"; done
END
chmod +x bin/* copy/tools/setup.sh
www="$directory/web root"
site() { PAGES=$1 PATH=$directory/bin:$PATH copy/docs/site.sh "${2:-$www}" >site.log 2>&1; }
is_mine() { grep -qx mine "$www/$1" || fail "$1 is deleted or overwritten"; }

echo mine | tee "$www/notes.html" >"$www/search/notes.js"
site 'index.html edited.html search/old.js'
echo mine >"$www/edited.html"
site index.html 'web root'
for file in notes.html search/notes.js edited.html; do is_mine $file; done
[[ ! -e $www/search/old.js ]] || fail 'a page of the last run is left'
! site 'index.html notes.html' || fail 'it accepts a file in its way'
is_mine notes.html
grep -qx index.html "$www/index.html" || fail 'the site is not that of the last good run'
