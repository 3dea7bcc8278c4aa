#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Demonstrates redlock on a Debian or Ubuntu machine; first installs missing packages.
#
#   examples/run.sh                     the tour: about 20 seconds, two processes, five nodes, some disasters
#   examples/run.sh quickstart          the main calls
#   examples/run.sh cron                a periodic job that one of three instances runs
#   examples/run.sh leader              a leader with two standbys, and a client that follows its address
#   examples/run.sh cache               four processes miss a cached value, and one computes it
#   examples/run.sh prefix              locks as an ACL user that is limited to a prefix. With --nodes, first create
#                                       the user of examples/prefix.acl, and put app:secret@ into the URIs
#   examples/run.sh fencing             a holder that wakes up too late, with and without a fence
#   examples/run.sh stream              holders append to a Redis Stream, and a reader drops the late entry
#
#   --nodes URI,URI,...   use these nodes instead of starting any; the examples lock on them but never kill them
#   --node-timeout MS     for the tour: how long a node may take to answer (50)
#   --data-node URI       for cache, fencing and stream: the Redis that stores the data. The default is a server
#                         that this script starts, or the first node with --nodes or Docker
#   --postgres CONNINFO   for fencing: a PostgreSQL that stores data too; the example creates a schema in it, and
#                         drops it. By default the script starts one if initdb and postgres are installed
#   --docker, --local     start the nodes with docker compose, or as local processes. The default is
#                         docker compose if a Docker engine answers and the ports are free
#   --no-setup            install nothing
#
# The first run takes about a minute on two cores to install and build. Later runs start at once.
# It needs GCC 16, or clang 22 as $CXX. tools/toolchain.sh gets GCC 16 from apt, or with micromamba from conda-forge.
# The programs are built in build/examples/examples; each says how to run it by hand. If the checkout is not
# writable, they are rebuilt in a temporary directory on every run. They are not optimized, unless you set
# CXXFLAGS=-O2. The build also uses $CXX, $LDFLAGS, $CMAKE_PREFIX_PATH and pkg-config.
# The nodes start empty, leave nothing on disk and end with the script, even after Ctrl-C or kill -9. For them the script
# sets REDLOCK_QUARANTINE=0. With --nodes it does not, so on a new server the first lock takes 30 seconds.
# $REDIS_SERVER sets the server binary, $REDIS_IMAGE the image, and $POSTGRES_BIN the folder of initdb and
# postgres.
set -euo pipefail

root=$(cd -- "$(dirname -- "${BASH_SOURCE[0]}")/.." && pwd)
build=$root/build/examples
node_count=5
# shellcheck source=tools/progress.sh
source "$root/tools/progress.sh"
# shellcheck source=examples/run/postgres.sh
source "$root/examples/run/postgres.sh"
# shellcheck source=examples/run/plays.sh
source "$root/examples/run/plays.sh"

say() { printf '%s\n' "$*" >&2; }
fail() {
    say "run.sh: $*"
    exit 1
}
fail_usage() {
    say "run.sh: $* (see --help)"
    exit 2
}
usage() { sed -n '3,/^set /{/^set /d;s/^# \{0,1\}//;p}' "${BASH_SOURCE[0]}"; }

# --- the options ----------------------------------------------------------------------------------------

example=
nodes=
data_node=
node_timeout=
postgres=
where=
setup=yes
while [[ $# -gt 0 ]]; do
    case $1 in
    tour | quickstart | cron | leader | cache | prefix | fencing | stream)
        [[ -z $example ]] || fail_usage "one example at a time, not $example and $1"
        example=$1
        ;;
    --nodes | --data-node | --node-timeout | --postgres)
        [[ -n ${2:-} ]] || fail_usage "$1 needs a value"
        case $1 in
        --nodes) nodes=${2#"${2%%[! ]*}"} ;; # strips leading spaces
        --data-node) data_node=$2 ;;
        --node-timeout) node_timeout=$2 ;;
        --postgres) postgres=$2 ;;
        esac
        shift
        ;;
    --docker | --local)
        [[ -z $where || $where == "${1#--}" ]] || fail_usage "--$where or $1: choose one"
        where=${1#--}
        ;;
    --no-setup) setup=no ;;
    -h | --help)
        usage
        exit 0
        ;;
    *) fail_usage "unknown option or example: $1" ;;
    esac
    shift
done
example=${example:-tour}

stores_data() { [[ $example == cache || $example == fencing || $example == stream ]]; }

# check_uris <option> <URI,URI,...>: rejects invalid URIs before the build.
check_uris() {
    local uri uris
    mapfile -t -d , uris < <(printf '%s' "$2")
    for uri in "${uris[@]}"; do
        uri=${uri#"${uri%%[! ]*}"} # strips leading spaces
        # The part that may contain a password is not shown.
        [[ $uri =~ ^(redis|unix)://. ]] ||
            fail_usage "$1: '${uri/*@/***@}' is not a URI such as redis://10.0.0.1:6379 or unix:///run/redis.sock"
    done
}

check_options() {
    local name=${example/#tour/the tour}
    [[ -z $node_timeout || $example == tour ]] || fail_usage "--node-timeout is for the tour, not for $name"
    [[ -z $data_node ]] || stores_data || fail_usage "--data-node is for cache, fencing and stream, not for $name"
    [[ -z $postgres || $example == fencing ]] || fail_usage "--postgres is for fencing, not for $name"
    [[ $example != prefix || $where != docker ]] || fail_usage 'the nodes of --docker lack the user that prefix needs'
    [[ -z $nodes || -z $where ]] || fail_usage "--$where starts nodes, but --nodes names existing ones: choose one"
    [[ -z $node_timeout || ($node_timeout =~ ^[1-9][0-9]{0,4}$ && $node_timeout -le 60000) ]] ||
        fail_usage "--node-timeout needs a number of milliseconds up to 60000, not '$node_timeout'"
    [[ -z $nodes ]] || check_uris --nodes "$nodes"
    [[ $data_node != *,* ]] || fail_usage '--data-node takes one URI, without commas'
    [[ -z $data_node ]] || check_uris --data-node "$data_node"
}
check_options

# --- processes and clean-up -----------------------------------------------------------------------------

programs=()   # pids of the examples and other programs that run() started
servers=()    # pids of the local nodes
postgres_pid= # the PostgreSQL server that this script started
guards=()     # pids of the watchers that guard() started
directory=    # holds the files of all these processes
compose=()    # the docker compose command, once the project has been started
with_us=(setpriv --pdeathsig) # <signal> <program>...: it gets the signal if this script is killed with -9

# Succeeds if the pid is still a child of this script, and has not been reused by another process.
is_ours() { grep -qs "^PPid:[[:space:]]*$$\$" "/proc/$1/status"; }

send() {
    local signal=$1 pid
    shift
    for pid in "$@"; do
        is_ours "$pid" && kill "-$signal" "$pid"
    done
}

# end <signal> <pid>...: sends the signal, waits up to 3 s for each process to clean up and end, then kills them.
end() {
    local tries pid
    send "$@"
    shift
    for pid in "$@"; do
        for ((tries = 0; tries < 60; ++tries)); do
            is_ours "$pid" || break
            sleep 0.05
        done
    done
    send KILL "$@"
}

# guard <command>...: runs the command if this script is killed with -9 and so cannot clean up itself.
guard() {
    # shellcheck disable=SC2016  # for the inner shell to expand
    GUARDED=$$ "${with_us[@]}" TERM bash -c '
        trap "" HUP INT
        trap "kill \$waiting; exit" USR1
        trap "kill \$waiting; \"\$@\" || { sleep 1; \"\$@\"; }; exit" TERM
        sleep infinity & waiting=$!
        [[ $PPID -eq $GUARDED ]] || kill -TERM $$ # the script was killed before the guard started
        wait' guard "$@" </dev/null >/dev/null 2>&1 &
    guards+=("$!")
    disown "$!"
}

clean_up() {
    local status=$?
    set +e # a failure here, such as a kill of an ended process, must not prevent the rest
    trap '' HUP INT TERM
    trap - EXIT
    exec 3>&2 2>/dev/null # silences the shell's report of each killed process
    end TERM "${programs[@]}"
    [[ -z $postgres_pid ]] || end QUIT "$postgres_pid"
    send KILL "${servers[@]}" # a stopped process reacts to no other signal
    wait
    exec 2>&3 3>&-
    if [[ ${#compose[@]} -gt 0 ]]; then
        say 'stopping the nodes ...'
        "${compose[@]}" unpause >/dev/null 2>&1
        "${compose[@]}" down --volumes --timeout 1 >/dev/null 2>&1 ||
            say "this failed: ${compose[*]} down --volumes"
    fi
    if [[ -n $directory ]]; then
        rm -rf -- "$directory"
    fi
    send USR1 "${guards[@]}" # the guards have nothing left to do
    exit "$status"
}
trap clean_up EXIT
trap 'exit 129' HUP
trap 'exit 130' INT
trap 'exit 143' TERM

# Runs a program in the background, so that the script handles a signal at once. (Installing and building run in
# the foreground, and get Ctrl-C themselves.)
run() {
    local pid status=0
    "${with_us[@]}" TERM "$@" &
    pid=$!
    programs+=("$pid")
    wait "$pid" || status=$?
    return "$status"
}

# run_with_progress <prefix> <state> <log> <command>...: like run(), with the output in the log.
run_with_progress() {
    local pid status=0
    "${with_us[@]}" TERM "${@:4}" >"$3" 2>&1 &
    pid=$!
    programs+=("$pid")
    tail --pid="$pid" --sleep-interval=0.1 --follow /dev/null | show_progress "$1" "$2" &
    wait "$pid" || status=$?
    wait "$!" || true
    return "$status"
}

# --- building -------------------------------------------------------------------------------------------

install_missing() {
    [[ $setup == yes ]] || return 0
    "$root/tools/setup.sh" "$@" || exit
}

choose_compiler() {
    local options=() commands
    [[ $setup == yes ]] || options=(--no-setup)
    commands=$("$root/tools/toolchain.sh" "${options[@]}" c++) || exit
    eval "$commands"
}

# The checkout may belong to another user, or be on a read-only file system.
choose_build_directory() {
    if mkdir -p -- "$build" 2>/dev/null && [[ -w $build ]]; then return; fi
    make_directory
    say "$root/build cannot be written: building in $directory"
    build=$directory/build
    mkdir -- "$build"
}

# Installs all that this run needs in one go, and builds the example.
prepare() {
    local groups=(examples)
    [[ $where != local || -n $(find_server) ]] || groups+=(run)
    choose_compiler
    [[ -d $build/objects ]] ||
        say 'the first run installs what is missing and builds, which takes about a minute on two cores'
    install_missing "${groups[@]}"
    choose_build_directory
    "$root/examples/run/build.sh" "$build" "$example" || exit
}

# --- the nodes: docker compose --------------------------------------------------------------------------

has_docker() { docker info >/dev/null 2>&1 && docker compose version >/dev/null 2>&1; }

first_busy_port() {
    local port
    for port in 6379 6380 6381 6382 6383; do
        if (: <>"/dev/tcp/127.0.0.1/$port") 2>/dev/null; then
            printf '%s\n' "$port"
            return
        fi
    done
}

start_docker_nodes() {
    local log
    make_directory
    log=$directory/docker.log
    compose=(docker compose --project-name "redlock-tour-$$" --file "$root/docker-compose.yml")
    guard "${compose[@]}" down --volumes --timeout 1
    say 'starting five nodes with docker compose (the first time, the image is fetched) ...'
    run_with_progress docker starting "$log" "${compose[@]}" up --detach --wait || {
        tail -n 20 -- "$log" >&2
        return 1
    }
    nodes=redis://127.0.0.1:6379,redis://127.0.0.1:6380,redis://127.0.0.1:6381
    nodes+=,redis://127.0.0.1:6382,redis://127.0.0.1:6383
    local quoted
    quoted=$(printf '%q ' "${compose[@]}")
    break_options=(--kill-node2 "${quoted}kill node2" --hang-node4 "${quoted}pause node4"
        --wake-node4 "${quoted}unpause node4")
}

# --- the nodes: processes of this machine ---------------------------------------------------------------

find_server() {
    local name
    for name in "${REDIS_SERVER:-}" redis-server valkey-server; do
        if [[ -n $name ]] && command -v "$name" >/dev/null; then
            printf '%s\n' "$name"
            return
        fi
    done
}

# The path must be short enough for unix sockets, and must have no spaces because it goes into URIs.
make_directory() {
    local parent=${TMPDIR:-/tmp}
    [[ -z $directory ]] || return 0
    if [[ ! $parent =~ ^/[A-Za-z0-9._/-]{0,60}$ || ! -w $parent ]]; then
        parent=/tmp
    fi
    directory=$(mktemp -d "${parent%/}/redlock.XXXXXX")
    guard rm -rf -- "$directory"
}

# start_server <name> <option>...: starts a node on a unix socket in the directory; it stores nothing on disk.
start_server() {
    "${with_us[@]}" KILL "$server" --port 0 --unixsocket "$directory/$1.sock" --unixsocketperm 700 --save '' --appendonly no \
        --daemonize no --dir "$directory" --logfile "$directory/$1.log" "${@:2}" </dev/null >/dev/null 2>&1 &
    servers+=("$!")
    disown "$!" # stops the shell from reporting its death
}

await_servers() {
    local socket tries
    for socket in "$@"; do
        for ((tries = 0; ; ++tries)); do
            [[ -S $directory/$socket.sock ]] && break
            if [[ $tries -eq 100 ]]; then
                tail -n 5 -- "$directory/$socket.log" >&2 || true
                fail "$server did not start"
            fi
            sleep 0.05
        done
    done
}

start_local_nodes() {
    local server names=() login='' options=() i
    server=$(find_server)
    if [[ -z $server ]]; then
        install_missing run # only if docker compose has failed
        server=$(find_server)
    fi
    [[ -n $server ]] || fail 'neither redis-server nor valkey-server is installed'
    make_directory
    if [[ $example == prefix ]]; then
        login=app:secret@
        options=(--aclfile "$root/examples/prefix.acl")
    fi
    say "starting five nodes, each a separate $(basename -- "$server") ..."
    for ((i = 1; i <= node_count; ++i)); do
        names+=("node$i")
        nodes+=${nodes:+,}unix://$login$directory/node$i.sock
        start_server "node$i" "${options[@]}"
    done
    if stores_data && [[ -z $data_node ]]; then
        names+=(data)
        data_node=unix://$directory/data.sock
        start_server data
    fi
    await_servers "${names[@]}"
    break_options=(--kill-node2 "kill -KILL ${servers[1]}" --hang-node4 "kill -STOP ${servers[3]}"
        --wake-node4 "kill -CONT ${servers[3]}")
}

# Sets `where` to docker, local or either, which tries docker first. It stays empty with --nodes.
choose_where() {
    local busy
    if [[ $where == docker ]]; then
        has_docker || fail 'no Docker engine with docker compose answers'
    elif [[ -z $where && -z $nodes ]]; then
        where=local
        [[ $example != prefix ]] && has_docker || return 0
        busy=$(first_busy_port)
        if [[ -n $busy ]]; then
            say "port $busy is in use, so docker compose is not used"
        else
            where=either
        fi
    fi
}

start_nodes() {
    [[ -z $where ]] || export REDLOCK_QUARANTINE=0 # nobody holds a lock that new nodes may have forgotten
    case $where in
    docker) start_docker_nodes || fail 'docker compose could not start the nodes; try --local' ;;
    local) start_local_nodes ;;
    either)
        start_docker_nodes && return
        # Another program may have taken the ports since.
        say 'docker compose could not start the nodes, so they are started without it'
        start_local_nodes
        ;;
    esac
}

break_options=()
choose_where
prepare
start_nodes
[[ $SECONDS -lt 3 ]] || say "ready after $SECONDS s"
play
