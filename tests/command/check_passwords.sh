#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Where passwords come from, and that no output shows one.
set -euo pipefail

# shellcheck source=tests/command/parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/parts.sh"

secret=hunter2
for node in 1 2; do redis-cli -s "$directory/node$node.sock" config set requirepass $secret >/dev/null; done
nodes=unix://$directory/node1.sock,unix://$directory/node2.sock
plain=$REDLOCK_NODES
unset REDLOCK_NODES
expect 3 'no nodes: name them' check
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
expect 3 'have passwords already' --nodes-file "$directory/nodes" --password-file "$directory/password" check
REDLOCK_PASSWORD=$secret expect 1 '' --nodes "$nodes" run b sh -c 'env | grep -q REDLOCK_PASSWORD'
expect 3 'needs a password' --nodes "$nodes" --user alice check
expect 3 'cannot be read' --nodes "$nodes" --password-file "$directory/none" check
expect 3 'cannot be read' --nodes-file "$directory/none" check
expect 3 'file: there is no such file$' --nodes "$nodes" --password-file $secret check
expect 3 'file: there is no such file$' --nodes-file "redis://:$secret@127.0.0.1:1" check
REDLOCK_NODES=$plain expect 3 'a time is from 0' --node-timeout -5s check

# A pipe serves every login, and the job gets the rest of it.
expect 0 '^b: available' --nodes "$nodes" --password-file <(echo $secret) inspect b
rest=$(printf '%s\nrest\n' $secret | "$redlock" --nodes "$nodes" --password-file /dev/stdin run -w 10 b cat)
[[ $rest == rest ]] || fail "the job read '$rest'"
expect 2 'more than 16384 bytes' --nodes "$nodes" --password-file /dev/zero check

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

# What ps shows of a command that logs in, and all that it says, has no password.
"$redlock" -vv --nodes-file "$directory/nodes" run c sleep 1000 >"$directory/secret.out" 2>&1 &
pids+=("$!")
await 'it does not run' grep -q "acquired 'c'" "$directory/secret.out"
tr '\0' ' ' <"/proc/$!/cmdline" | grep -q $secret && fail 'ps shows the password'
grep -q $secret "$directory/secret.out" && fail 'the log shows the password'
exit 0
