# shellcheck shell=bash
# SPDX-License-Identifier: Apache-2.0
# Helpers that the tests in shell source. All files go into $directory, which is removed on exit.

directory=$(mktemp -d /tmp/redlock.XXXXXX)
pids=()
server_options=() # for start_servers
old_mark=$(realpath -- "$(dirname -- "${BASH_SOURCE[0]}")/old_mark.sh")
clean_up() {
    exec 2>/dev/null # silences the shell's report of each killed process
    [[ ${#pids[@]} -eq 0 ]] || kill -KILL "${pids[@]}" || true
    wait
    rm -rf -- "$directory"
}
trap clean_up EXIT

fail() {
    printf 'FAILED: %s\n' "$*" >&2
    cat -- "$directory"/*.log >&2
    exit 1
}

# await <failure> <command>...: waits until the command succeeds, or fails with that text.
await() {
    local what=$1 tries
    shift
    for ((tries = 0; tries < 400; ++tries)); do
        if "$@" 2>/dev/null; then return; fi
        sleep 0.05
    done
    fail "$what"
}

# start_new_servers <name>...: each listens on $directory/<name>.sock. $REDIS_SERVER overrides the binary.
start_new_servers() {
    local server node
    server=${REDIS_SERVER:-$(command -v redis-server || command -v valkey-server)}
    for node in "$@"; do
        "$server" --port 0 --unixsocket "$directory/$node.sock" --save '' --dir "$directory" "${server_options[@]}" \
            >"$directory/$node.log" 2>&1 &
        pids+=("$!")
    done
    for node in "$@"; do await 'a server did not start' test -S "$directory/$node.sock"; done
}

# Sets `cluster_options` to those of a cluster's member. Redis 8.12 needs one that other servers refuse.
find_cluster_options() {
    cluster_options=(--cluster-enabled yes)
    if grep -q cluster-bus-port-protected-mode "$(command -v "${REDIS_SERVER:-redis-server}" || command -v valkey-server)"; then
        cluster_options+=(--cluster-bus-port-protected-mode no)
    fi
}

# start_servers <name>...: like start_new_servers, with an old mark, so that the first lock begins no quarantine.
start_servers() {
    start_new_servers "$@"
    write_old_marks "$@"
}

# write_old_marks [--key <key>] <name>...
write_old_marks() {
    local node key=()
    if [[ $1 == --key ]]; then key=("$1" "$2") && shift 2; fi
    for node in "$@"; do "$old_mark" "${key[@]}" -s "$directory/$node.sock" || fail "$node takes no mark"; done
}

# uris_of <name>...: prints the servers as a list of nodes.
uris_of() {
    local node uris=
    for node in "$@"; do uris+=,unix://$directory/$node.sock; done
    printf '%s\n' "${uris#,}"
}

# query <name> <word>...: runs a command on that server.
query() { "$(command -v redis-cli || command -v valkey-cli)" -s "$directory/$1.sock" "${@:2}"; }
