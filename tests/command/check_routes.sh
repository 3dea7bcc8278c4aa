#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# The subcommands for operators through sentinels, a password, a database and TLS.
set -euo pipefail

# shellcheck source=tests/command/parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/parts.sh"
# shellcheck source=tests/command/reports.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/reports.sh"

free_port() { python3 -c 'import socket; s = socket.socket(); s.bind(("127.0.0.1", 0)); print(s.getsockname()[1])'; }

# uses_node1 <URI> <database> <flag>...
uses_node1() {
    local flags=(--nodes "$1" "${@:3}")
    "$old_mark" -s "$directory/node1.sock" -n "$2"
    on 1 -n "$2" set a "app1:1:$random" ex 600
    if [[ $1 == redis+sentinel:* && $(redis-cli -s "$directory/node1.sock" info server) =~ redis_version:6\.2\.[0-6][^0-9] ]]; then
        as_user expect 1 '^WARNING: Redis can grant locks.*scripts ignore min-replicas-to-write' "${flags[@]}" check
    else
        as_user expect 0 '^OK: Redis can grant locks' "${flags[@]}" check
    fi
    as_user expect 0 '^a +held +app1:1' "${flags[@]}" list
    as_user expect 0 'a held by app1:1' "${flags[@]}" watch --count 1 a
    as_user expect 0 'deleted on 1 of 1' "${flags[@]}" break --yes a
    as_user expect 0 '"state":"available"' "${flags[@]}" inspect --json a
    REDLOCK_USER=locks REDLOCK_PASSWORD=mistyped expect 125 WRONGPASS "${flags[@]}" list
    never_said mistyped
}

on 1 acl setuser locks on '>secret' '~*' '&*' +@all
port=$(free_port)
on 1 config set bind 127.0.0.1
on 1 config set port "$port"
sentinel=$(free_port)
printf '%s\n' 'bind 127.0.0.1' "port $sentinel" "sentinel monitor main 127.0.0.1 $port 1" >"$directory/sentinel.conf"
"${REDIS_SERVER:-$(command -v redis-server || command -v valkey-server)}" "$directory/sentinel.conf" --sentinel \
    >"$directory/sentinel.log" 2>&1 &
pids+=("$!")
await 'the sentinel does not start' grep -q '+monitor' "$directory/sentinel.log"
uses_node1 "redis+sentinel://127.0.0.1:$sentinel/main/3" 3

# The sentinel gets a password.
redis-cli -p "$sentinel" acl setuser default '>of sentinel' >/dev/null
echo 'of sentinel' >"$directory/of-sentinel"
route=(--nodes "redis+sentinel://127.0.0.1:$sentinel/main")
expect 2 'password in --sentinel-password-file or REDLOCK_SENTINEL_PASSWORD$' "${route[@]}" check
expect 0 '' "${route[@]}" --sentinel-user default --sentinel-password-file "$directory/of-sentinel" list
REDLOCK_SENTINEL_PASSWORD_FILE=$directory/of-sentinel expect 0 '' "${route[@]}" list
REDLOCK_SENTINEL_PASSWORD=mistyped expect 2 'password in --sentinel-user and REDLOCK_SENTINEL_PASSWORD;' "${route[@]}" check
never_said mistyped
REDLOCK_SENTINEL_PASSWORD=mistyped expect 0 '' --nodes "${route[1]}?sentinel_password=of%20sentinel" list
REDLOCK_SENTINEL_PASSWORD='of sentinel' expect 0 '^REDLOCK_NAME=b$' "${route[@]}" run b env
never_said 'of sentinel'

expect_output 3 --ca "$directory/none.pem" check
if ! command -v openssl >/dev/null || grep -q 'without OpenSSL' "$directory/out"; then
    echo 'skipped: TLS needs openssl(1), and a redlock that was built with OpenSSL'
    exit
fi
openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=node -addext subjectAltName=IP:127.0.0.1 \
    -keyout "$directory/key.pem" -out "$directory/cert.pem" 2>"$directory/openssl.log"
port=$(free_port)
configure 1 tls-cert-file "$directory/cert.pem" tls-key-file "$directory/key.pem" tls-auth-clients no tls-port "$port"
uses_node1 "rediss://127.0.0.1:$port" 0 --ca "$directory/cert.pem"
