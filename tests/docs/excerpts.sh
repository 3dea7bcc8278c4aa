#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Checks that the code in the documents matches the examples, which are compiled. The code block after the
# line
#   <!-- examples/FILE.cpp NAME -->
# must equal the lines of that file between "// [NAME]" and "// [NAME end]", without their indentation.
set -euo pipefail

cd -- "$(dirname -- "${BASH_SOURCE[0]}")/../.."

# Prints the first code block after line $2 of the document $1.
block_of() { awk -v after="$2" 'NR > after && /^```/ { if (inside) exit; inside = 1; next } inside' "$1"; }

# Prints the region $2 of the file $1, without the indentation of its first line.
region() {
    awk -v begin="// [$2]" -v end="// [$2 end]" '
        index($0, end) { exit }
        inside { print substr($0, substr($0, 1, indent) ~ /^ *$/ ? indent + 1 : 1) }
        index($0, begin) { inside = 1; indent = index($0, begin) - 1 }' "$1"
}

count=0
failed=0
while IFS=: read -r document line marker; do
    read -r _ file name _ <<<"$marker"
    if ! diff -u --label "$file: $name" --label "$document:$line" <(region "$file" "$name") <(block_of "$document" "$line"); then
        failed=1
    fi
    count=$((count + 1))
done < <(grep -rn --include='*.md' '^<!-- examples/' README.md docs)

if [[ $count -eq 0 ]]; then
    echo 'the documents have no code from the examples'
    exit 1
fi
exit "$failed"
