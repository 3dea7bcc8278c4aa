#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Checks that Universal Ctags finds every class that a header defines, and finds it in the right namespace.
# Exits with 77 (skipped) if Universal Ctags is not installed.
set -euo pipefail
export LC_ALL=C

cd -- "$(dirname -- "${BASH_SOURCE[0]}")/../../include"
ctags=$(command -v ctags-universal || command -v ctags) || exit 77
[[ $("$ctags" --version 2>&1) == 'Universal Ctags'* ]] || exit 77

# Both lists have lines of the form file:line. A forward declaration has a semicolon before any brace.
defined=$(grep -rnE --include='*.hpp' '^ *(template <.*> )?(class|struct) [^;{]*(\{.*)?$' redlock | cut -d: -f1,2 | sort -u)
found=$("$ctags" --options=NONE -R -x --kinds-C++=cs --_xformat='%F:%n %s' redlock 2>/dev/null |
    awk '$2 ~ /^(redlock::REDLOCK_ABI|redlock::cxx11::v2|std|fmt)(::|$)/ { print $1 }' | sort -u)

missed=$(comm -23 <(echo "$defined") <(echo "$found"))
if [[ -n $missed ]]; then
    printf 'ctags misses these classes or puts them in the wrong namespace:\n%s\n' "$missed" >&2
    exit 1
fi
echo "ctags finds all $(wc -l <<<"$defined") classes"
