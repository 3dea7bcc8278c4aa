#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Tests the sources of passwords, and that no output shows one.
set -euo pipefail

# shellcheck source=tests/command/parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/parts.sh"

secret=hunter2
for node in 1 2; do redis-cli -s "$directory/node$node.sock" config set requirepass $secret >/dev/null; done
nodes=unix://$directory/node1.sock,unix://$directory/node2.sock
plain=$REDLOCK_NODES
unset REDLOCK_NODES
unset REDLOCK_NODES_FILE
[[ -e /etc/redlock ]] || expect 3 'no nodes: name them' check
expect 3 'ps\(1\) shows to everybody' --nodes "unix://:$secret@$directory/node1.sock" check
grep -q $secret "$directory/out" && fail 'the password is shown'
printf '# the nodes\nunix://:%s@%s/node1.sock\n\n  unix://:%s@%s/node2.sock\n' $secret "$directory" $secret "$directory" \
    >"$directory/nodes"
expect 0 '^b: available' --nodes-file "$directory/nodes" inspect b
printf '%s\n' $secret >"$directory/password"
expect 0 '^b: available' --nodes "$nodes" --password-file "$directory/password" inspect b
REDLOCK_PASSWORD=$secret expect 0 '^b: available' --nodes "$nodes" inspect b
REDLOCK_PASSWORD=wrong-one expect 2 'login_refused' --nodes "$nodes" check
grep -q wrong-one "$directory/out" && fail 'the password is shown'
printf '%s\r\n' $secret >"$directory/password"
expect 0 '^b: available' --nodes "$nodes" --password-file "$directory/password" inspect b
REDLOCK_PASSWORD=unused expect 0 '^b: available' --nodes-file "$directory/nodes" inspect b
REDLOCK_PASSWORD=$secret REDLOCK_NODES=${nodes/:\/\//://:$secret@} expect 2 'REDLOCK_PASSWORD is ignored' check
expect 3 'already have passwords' --nodes-file "$directory/nodes" --password-file "$directory/password" check
REDLOCK_PASSWORD=$secret expect 1 '' --nodes "$nodes" run b sh -c 'env | grep -q REDLOCK_PASSWORD'
expect 3 'needs a password' --nodes "$nodes" --user alice check
expect 3 'cannot be read' --nodes "$nodes" --password-file "$directory/none" check
expect 3 'cannot be read' --nodes-file "$directory/none" check
expect 3 'file: no such file$' --nodes "$nodes" --password-file $secret check
expect 3 'file: no such file$' --nodes-file "redis://:$secret@127.0.0.1:1" check
REDLOCK_NODES=$plain expect 3 'a time is from 0' --node-timeout -5s check

# A pipe serves every login, and the job gets the rest of it.
expect 0 '^b: available' --nodes "$nodes" --password-file <(echo $secret) inspect b
rest=$(printf '%s\nrest\n' $secret | "$redlock" --nodes "$nodes" --password-file /dev/stdin run -w 10 b cat)
[[ $rest == rest ]] || fail "the job read '$rest'"
expect 3 'more than 16384 bytes' --nodes "$nodes" --password-file /dev/zero check

# A signal ends the wait for a password.
mkfifo "$directory/fifo"
"$redlock" --nodes "$nodes" --password-file "$directory/fifo" run b true &
pids+=("$!")
{
    kill -TERM "$!"
    await 'SIGTERM does not end the wait for a password' has_ended "$!"
} 3>"$directory/fifo"

# A regular file is read again for each login.
echo outdated >"$directory/password"
"$redlock" -v --nodes "$nodes" --password-file "$directory/password" run -w 20 b true >"$directory/rotated.out" 2>&1 &
pids+=("$!")
await 'the outdated password is not refused' grep -q WRONGPASS "$directory/rotated.out"
echo $secret >"$directory/password"
wait "$!" || fail "the new password is not read: $(cat "$directory/rotated.out")"

# The password appears neither in ps nor in any output of a command that logs in.
"$redlock" -vv --nodes-file "$directory/nodes" run c sleep 1000 >"$directory/secret.out" 2>&1 &
pids+=("$!")
await 'it does not run' grep -q "acquired 'c'" "$directory/secret.out"
tr '\0' ' ' <"/proc/$!/cmdline" | grep -q $secret && fail 'ps shows the password'
grep -q $secret "$directory/secret.out" && fail 'the log shows the password'

# --- passwords as people save them ----------------------------------------------------------------------
export REDLOCK_NODES=unix://$directory/node3.sock
file=$directory/password
admin() { redis-cli -s "$directory/node3.sock" --no-auth-warning --user admin --pass admin "$@"; }
redis-cli -s "$directory/node3.sock" acl setuser admin on '>admin' '~*' '&*' +@all >/dev/null
require() { admin config set requirepass "$1" >/dev/null; }
logs_in() { expect 0 '^b: available' "$@" inspect b; }

require $secret
for form in "$secret" "$secret\n" "\xef\xbb\xbf$secret\r\n" "REDLOCK_PASSWORD=$secret" \
    "# secrets\nOTHER=1\nexport REDLOCK_PASSWORD=\"$secret\" # new\nMORE=2\n" "$secret\nREDLOCK_PASSWORD=old\n"; do
    printf %b "$form" >"$file"
    logs_in --password-file "$file"
done
for end in $'\n' $'\r\n' $'\r'; do REDLOCK_PASSWORD=$secret$end logs_in; done

# Quotes and spaces belong to the password.
for text in "\"$secret\"" " $secret " '#a=b' 'YQ=='; do
    require "$text"
    printf '%s\n' "$text" >"$file"
    logs_in --password-file "$file"
    REDLOCK_PASSWORD=$text logs_in
done
[[ -z $(admin acl log) ]] || fail "a wrong password was sent: $(admin acl log)"
for user in $'admin\n' '"admin"' $'\xef\xbb\xbfadmin\r\n'; do
    REDLOCK_USER=$user REDLOCK_PASSWORD=admin logs_in
done
printf 'REDLOCK_NODES=%s\nREDLOCK_USER=admin\nREDLOCK_PASSWORD=admin\n' "$REDLOCK_NODES" >"$file"
logs_in --nodes-file "$file" --password-file "$file"
require 'a"b\c #d'
logs_in --password-file <(printf '%s\n' 'REDLOCK_PASSWORD="a\"b\\c #d"')
require 'ü上🔑'
for encoding in UTF-16LE UTF-16BE; do
    printf '\xef\xbb\xbfü上🔑\r\n' | iconv -f UTF-8 -t $encoding >"$file"
    logs_in --password-file "$file"
    rest=$(echo rest | cat "$file" - | "$redlock" --password-file /dev/stdin run -w 10 d od -An -c | tr -d ' ')
    [[ $rest == 'rest\n' ]] || fail "the job read '$rest'"
done

# explains <status> <pattern> <content of the file>
explains() {
    printf %b "$3" >"$file"
    expect "$1" "--password-file: '$file', line $2" --password-file "$file" check
    if grep -q $secret "$directory/out"; then fail 'the password is shown'; fi
}
require another
for text in "'$secret'" "$secret " '“'"$secret"'”'; do
    echo "$text" >"$file"
    expect 2 'quotes or spaces' --password-file "$file" check
    REDLOCK_PASSWORD=$text expect 125 'quotes or spaces' run -n b true
done
explains 2 '1: the line is empty' "\n$secret"
explains 2 '1: .*alone on this line' "Password\n$secret"
explains 2 '1: the whole line' "REDIS_PASSWORD=$secret"
explains 2 '2: REDLOCK_PASSWORD is empty' 'A=1\nREDLOCK_PASSWORD='
explains 2 '2: .*not expanded' "A=$secret\nREDLOCK_PASSWORD=\$A"
explains 3 '2: .*set twice' "REDLOCK_PASSWORD=$secret\nREDLOCK_PASSWORD=b"
explains 3 '1: .*not text' "$secret\0"
expect 3 'Is a directory' --password-file "$directory" check
expect 2 'give the password in --password-file or REDLOCK_PASSWORD' check

# A hung node neither blocks the others nor looks like a wrong password.
kill -STOP "${pids[2]}"
REDLOCK_PASSWORD=$secret$'\n' expect 0 '^ran$' --nodes "$plain" run -n e echo ran
REDLOCK_PASSWORD=$secret$'\n' expect 2 no_answer --connect-timeout 500ms check
