#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# A list of nodes is read exactly, or refused with its source, line and cause.
set -euo pipefail

# shellcheck source=tests/command/parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/parts.sh"

IFS=, read -r a b c <<<"$REDLOCK_NODES"
unset REDLOCK_NODES REDLOCK_NODES_FILE
file=$directory/nodes

# finds_all <argument>...: redlock uses the three nodes and no other.
finds_all() {
    expect 0 '^x: available' "$@" inspect x
    [[ $(grep -oE '[a-z]+://[^ ]+' "$directory/out" | xargs) == "$a $b $c" ]] || fail "$*: $(cat "$file" "$directory/out")"
}

forms=(
    "$a\n$b\n$c\n" "$a, $b,$c,\n" "$a;$b;$c;" "$a $b\t$c" "$a,\n$b,\n$c" "$a\r$b\r$c"
    "\xef\xbb\xbf# nodes\r\n$a\r\n$b\r\n$c\r\n" "$a\xc2\xa0\n\xe2\x80\x9c$b\xe2\x80\x9d\n'$c'"
    "; one\n// two\n#$a.old\n$a # Bob's, ask bob@example\n$b # was $b.old\n$c"
    "$a # see https://wiki/a and https://wiki/b\n$b\n$c"
    "\"$a,$b,$c\"" "[$a,$b,$c]" "[\"$a\",\n \"$b\", \"${c//\//\\/}\"]" "{\"nodes\":[\"$a\",\"$b\",\"$c\"]}"
    "---\nredlock:\n  nodes:\n    - $a\n    - '$b'\n    - $c\n" "nodes = ['$a', '$b', '$c']" "1. $a\n2. $b\n3. $c"
    "REDLOCK_NODES=$a,$b,\\\\\n$c" "REDLOCK_NODES='[\"$a\",\"$b\",\"$c\"]'" "${a/unix/UNIX},$b,$c"
    "CACHE=$a.cache\nNOTE='\nREDLOCK_NODES=$a\n'\nexport REDLOCK_NODES=\"$a,\n$b,$c\" # all\nOLD_REDLOCK_NODES=$a.old\n"
)
for form in "${forms[@]}"; do
    printf -v text %b "$form"
    printf %s "$text" >"$file"
    finds_all --nodes-file "$file"
    finds_all --nodes "$text"
    REDLOCK_NODES=$text finds_all
done
REDLOCK_NODES=$a,, expect 125 'empty entry' inspect x
finds_all "--nodes=[$a,$b,$c]"
for encoding in UTF-16LE UTF-16BE; do
    finds_all --nodes-file <(printf %b "\xef\xbb\xbf# 東京\r\n$a\r\n$b\r\n$c" | iconv -f UTF-8 -t $encoding)
    expect 125 'UTF-16 with a byte-order mark' --nodes-file <(echo "$a" | iconv -f UTF-8 -t $encoding) inspect x
done

for broken in '\xff\xfea\0b' '\xff\xfe\0\xd8a\0'; do
    expect 125 'not valid UTF-16' --nodes-file <(printf %b "$broken") inspect x
done

# refuses <line> <cause> <text>. The invalid timeout keeps a misread list from being connected to.
refuses() {
    printf %b "$3" >"$file"
    expect 125 "^redlock: --nodes-file: '$file', line $1: .*$2" --node-timeout 0 --nodes-file "$file" inspect x
    if grep -qE 'hunter|secret' "$directory/out"; then fail "a password is shown: $(cat "$directory/out")"; fi
}
refuses 2 'empty entry' "$a\n$b,,$c"
refuses 1 'empty entry' "$a,,\n$b,\n$c"
refuses 1 'empty entry' ",$b,$c"
refuses 1 'empty entry' "[\"$a\",\"\"]"
refuses 2 'empty entry' "- $a\n-\n- $c"
refuses 1 'bracket is not closed' "[\"$a\",\n\"$b\""
refuses 1 'no opening one' "\"$a\"]"
refuses 1 'nested too deeply' '[[[[[[[[[['
refuses 2 'second list' "[$a]\n[$b]"
refuses 1 'quote is not closed' "REDLOCK_NODES=\"$a,$b"
refuses 3 'unexpected key' "nodes:\n- $a\ncache:\n- $b"
refuses 1 'unexpected key' "{\"nodes\":[\"$a\"],\"password\":\"hunter\"}"
refuses 1 'unexpected key' "REDIS_URL=$a"
refuses 2 'set twice' "REDLOCK_NODES=$a\nREDLOCK_NODES=$b"
refuses 2 'expected NAME=value' "REDLOCK_NODES=$a,\n$b"
refuses 1 'not expanded' "REDLOCK_NODES=$a,\$MORE"
refuses 1 'may hide a node' "$a, #$b, $c\n"
refuses 1 'may hide a node' "$a # rack 1 $b $c"
refuses 1 'may hide a node' "$a;#$b;$c\n"
refuses 1 'may hide a node' "$a #$b $c\n"
refuses 1 'may hide a node' "REDLOCK_NODES=\"$a #$b $c\"\n"
refuses 1 'may hide a node' 'a:1 #b:1 c:1\n'
refuses 1 'empty entry' "REDLOCK_NODES=$a,,\n"
refuses 1 'password goes before' "$a;password=hunter"
refuses 2 'may hide a node' "$a\n;$b"
refuses 1 'expected a URI' "$a\track1"
refuses 1 'expected a URI' 'hunter\n'
refuses 2 'expected a URI' "$a\n//b:1"
refuses 1 'expected a URI' 'redis:a:1'
refuses 1 'only some nodes' 'rediss://a:1,b:2'
refuses 1 '%2C' 'redis://:hunter,secret@a'
refuses 1 '%20' 'redis://hunter:12 #secret@a'
refuses 1 '%23' 'redis://:hunter#secret@a'
refuses 1 'backslash' '"redis://:hunter\\u0026secret@a"'
refuses 2 'the port' "$a\r\nredis://:hunter@a:99999"
refuses 2 'not text' "$a\n\0"
refuses 1001 'more than 1000 nodes' "$(seq -f "$a%g" 1001)"

# The message about a duplicate shows how an address was read, without a connection to it.
refuses 2 'redis://localhost:6379 is listed twice' 'localhost\nlocalhost:6379'
refuses 1 'redis://\[::1\]:1 is listed twice' '[::1]:1;[::1]:1'
refuses 1 'rediss://\[::1\]:6379 is listed twice' '[REDIS://[::1], valkeys://[::1]]'
refuses 2 'redis://a:1 is listed twice' "redis://a:1\nredis://:hunter;'\"]=\$secret@a:1"
refuses 2 'sentinel://a:1,b:2,c:3/m is listed twice' 'redis+sentinel://a:1/m\nredis+sentinel://a:1,b:2,\n# and/or\n c:3/m'

REDLOCK_NODES="$a,,$b" expect 125 'REDLOCK_NODES, line 1: ' inspect x
expect 125 'names no nodes' --nodes '[]' inspect x
expect 125 'Is a directory' --nodes-file "$directory" inspect x
expect 125 'larger than 1 MiB' --nodes-file /dev/zero inspect x

# Only the scheme decides about TLS.
expect 125 'for nodes with rediss://|without OpenSSL' --nodes "$a.rediss" --server-name a inspect x

echo "$a,$b,$c" >"$file"
REDLOCK_NODES_FILE=$file finds_all
REDLOCK_NODES_FILE=/dev/null REDLOCK_NODES=$a,$b,$c finds_all
REDLOCK_NODES=$a finds_all --nodes-file "$file"
REDLOCK_NODES_FILE=$file.none expect 125 "REDLOCK_NODES_FILE: '$file.none' cannot be read: No such file" inspect x
