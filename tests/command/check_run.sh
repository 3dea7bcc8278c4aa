#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# redlock run: its command line and its exit statuses.
# shellcheck disable=SC2016  # the jobs expand their own variables
set -euo pipefail

# shellcheck source=tests/command/parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/parts.sh"

# --- exit statuses --------------------------------------------------------------------------------------

expect 0 'name=orders/1 token=[1-9][0-9]+$' run orders/1 -- sh -c 'echo "name=$REDLOCK_NAME token=$REDLOCK_FENCING_TOKEN"'
expect 7 '' run orders/1 sh -c 'exit 7'
expect 0 '^\[0-9\],\[a,b\],\[\],--,-x,$' run orders/1 -- sh -c 'printf "%s," "$@"' sh '[0-9]' '[a,b]' '[]' -- -x
expect 0 '^orders/2$' run orders/1 "$redlock" run orders/2 sh -c 'echo "$REDLOCK_NAME"; test "$(env | grep -c ^REDLOCK_NAME=)" = 1'
expect 0 'ended' run orders/1 sh -c "trap '' CHLD; '$redlock' run orders/2 echo ended"
expect 143 '' run orders/1 sh -c 'kill -TERM $$'
expect 127 'command not found' run orders/1 no-such-command
expect 126 'cannot execute' run orders/1 /etc/passwd
expect 125 'COMMAND is required' run orders/1
expect 125 'options go before the NAME' run orders/1 --ttl 5s -- true
expect 125 'the ttl is 1 ms' run --ttl 1ms orders/1 true
expect 0 '' run orders/1 -- test -- = --

printf '#!/bin/sh\r\ntrue\r\n' >"$directory/dos.sh"
chmod +x "$directory/dos.sh"
expect 127 'interpreter is missing' run orders/1 "$directory/dos.sh"

# The job gets the caller's descriptors, and no others.
[[ $("$redlock" run a ls /proc/self/fd) == "$(ls /proc/self/fd)" ]] || fail 'the job has other descriptors'
"$redlock" -vv run a sh -c '! test -e /proc/$$/fd/2' <&- >&- 2>&- || fail 'closed descriptors break the run'

# --- -c, beside flock -----------------------------------------------------------------------------------

cd "$directory"
line='echo "$0" | tr a-z A-Z; exit 3'
for shell in /bin/bash /bin/sh ''; do
    for flag in -c --command; do
        SHELL=$shell expect 3 "^$(SHELL=$shell flock -x a "$flag" "$line")\$" run -x a "$flag" "$line"
    done
done
for shell in /bin/false /usr/sbin/nologin nologin; do
    SHELL=$shell expect 126 "SHELL is $shell, " run --metrics-file shell.prom untouched -c true
done
[[ $(at_nodes keys '*untouched*') != *untouched* ]] || fail 'it took the lock for a shell that runs nothing'
grep -q '^redlock_runs_total.*"error".* 3$' shell.prom || fail 'the metrics lack those runs'
SHELL=/bin/none expect 127 'SHELL is /bin/none, which does not exist' run a -c true
SHELL=/bin/false expect 0 '' run a true
expect 1 '' run a -- /bin/false -c true
export SHELL=/bin/sh
expect 0 '^before$' run -c 'echo before' a
expect 0 '' run a -c '[ a,b = a,b ]'
expect 0 '' run -c '[ a,b = a,b ]' a
expect 125 'one quoted shell line' run a -c echo two words
expect 125 'needs an argument' run a -c
expect 127 'put -c before it' run a 'echo hello'

# --- several names --------------------------------------------------------------------------------------

at_nodes set '{b}:redlock-fence' 8000000000000000 px 100000 >/dev/null
expect 0 '^a b \[c,d\] 8000000000000001$' run --also b a --also '[c,d]' \
    -c 'echo "$REDLOCK_NAME $REDLOCK_NAME_2 $REDLOCK_NAME_3 $REDLOCK_FENCING_TOKEN_2"'
expect 0 '^b: held' run a --also=b -- "$redlock" inspect b
expect 0 '^none$' run a --also b "$redlock" run c -c 'echo "${REDLOCK_FENCING_TOKEN_2-none}"'
at_nodes set b other px 100000 >/dev/null
expect 1 "another client holds 'b'" -v run -n a --also b true
expect 0 '' run -n a true
expect 127 'write --also second-name' run a second-name -- true

# --- --hold ---------------------------------------------------------------------------------------------

# expires_in <name> <least ms> <most ms>
expires_in() {
    local left
    left=$(at_nodes pttl "$1" | sort -n | sed -n 2p)
    ((left >= $2 && left <= $3)) || fail "$1 expires in $left ms"
}
expect 7 '' run --hold 10m long --also long/2 -c 'exit 7'
expires_in long 580000 600000
expires_in long/2 580000 600000
expect 1 '' run -n long true
expect 0 '' run --ttl 10m --hold 20s short sleep 0.5
expires_in short 1 19700 # the rest of the hold, plus 1% for clock drift
expect 0 '' run --hold 100ms over sleep 0.2
expect 0 '' run -n over true
for flags in '--hold 20s' '--hold 10m' '--hold 10m -s'; do
    # shellcheck disable=SC2086  # several words
    expect 127 'not found' run -n $flags unstarted ./missing
    # shellcheck disable=SC2086
    expect 126 'cannot execute' run -n $flags unstarted /dev/null
    expect 0 '' run -n unstarted true
done

# A waiter gets the lock when the --hold time is over, without waiting for the original ttl.
begin=$(date +%s%3N)
start hold.out run --ttl 10m --hold 1s next -c 'echo ready; until test -e go; do sleep 0.02; done'
says hold.out ready
start next.out -v run next date +began=%s%3N
says next.out "waiting for 'next'"
touch go
ends_with 0
(($(sed -n 's/^began=//p' next.out) - begin >= 1000)) || fail 'the waiter got the lock early'
