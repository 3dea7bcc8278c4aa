#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# redlock wills, once and with --watch:  check_wills.sh REDLOCK HOLDER
set -euo pipefail

# shellcheck source=tests/command/parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/parts.sh"
# shellcheck source=tests/command/reports.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/reports.sh"
# shellcheck source=tests/support/will_parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/../support/will_parts.sh"

program=$2

# hold <name> [<directory> [<shards>]]: sets `holder`.
hold() {
    launch holder.out "$program" "$REDLOCK_NODES" "${2:-$wills}" "$1" "${@:3}"
    holder=$wrapper
    says holder.out '^holds'
}
kill_holder() {
    kill -KILL "$holder"
    wait "$holder" 2>/dev/null || true
}
start_watcher() {
    start watcher.out wills --watch "$@"
    watcher=$wrapper
    says watcher.out '^Watching'
}
stop_watcher() {
    kill -TERM "$watcher"
    wrapper=$watcher ends_with 0
}
says_once() { [[ $(grep -cE -e "$1" "$directory/watcher.out") -eq 1 ]] || fail "not once: $(cat "$directory/watcher.out")"; }
before_case() { find "$wills" -mindepth 1 -delete; }

once() {
    hold $'orders/\e[2J'
    kill -STOP "$holder"
    expect 0 'no dead process has a will' wills -v "$wills"
    kill_holder
    expect_output 0 wills "$wills"
    said "^Freed 'orders/.x1b.2J'.$"
    has_copies 0 $'orders/\e[2J' || fail 'the lock is not free'
    has_no_will || fail 'the will is left'
    expect_output 0 wills "$wills/"
    [[ ! -s $directory/out ]] || fail 'it says something although there is nothing to do'

    hold expired
    kill_holder
    everywhere del expired
    expect 0 '^Left 1 of 1 alone' wills "$wills"
}

failures() {
    expect 125 "^redlock: '$wills/none' cannot be used for wills: No such file" wills "$wills/none"
    expect 125 'need tmpfs, ext4 or XFS' wills --watch /proc
    expect 125 'DIR is required' wills
    hold kept
    cp "$wills"/*.will "$wills/copy.will"
    expect 125 "copy.will' is a copy" wills "$wills"
    kill_holder
    expect 125 "could not confirm the release of 'kept'.*none.sock" --nodes "unix://$directory/none.sock" wills "$wills"
    is_held kept || fail 'the lock is gone'
    expect 125 "^Freed 'kept'" wills "$wills"
    mv "$wills/copy.will" "$wills/12345678901234-1-1.will"
    expect 0 'from an earlier boot' wills "$wills"
    has_no_will || fail 'a will is left'
}

# The directory appears later, and has a file that is no will.
watching() {
    start_watcher "$wills/later"
    says_once '^Watching .*, which does not exist yet'
    for name in first second; do
        hold "$name" "$wills/later"
        echo 'my last will' >"$wills/later/notes.will"
        ln -sf nowhere "$wills/later/link.will"
        launch waiter.out "$redlock" run "$name" -- echo 'next holder'
        kill -STOP "$holder"
        at_nodes client kill type normal >/dev/null
        says watcher.out 'is not a will'
        is_held "$name" || fail 'a stopped holder has lost its lock'
        kill_holder
        says waiter.out 'next holder'
        says watcher.out "^Freed '$name'"
    done
    says_once "notes.will' is not a will"
    says_once "link.will' is not a regular file"
    stop_watcher
}

watching_with_a_blocked_output() {
    local pipe
    mkfifo "$directory/pipe"
    exec {pipe}<>"$directory/pipe"
    dd if=/dev/zero of="$directory/pipe" oflag=nonblock bs=1 count=1M 2>/dev/null || true
    "$redlock" wills --watch "$wills" >&"$pipe" 2>&1 &
    watcher=$!
    pids+=("$watcher")
    for name in one two; do
        hold "$name"
        kill_holder
        await "the will for $name is not executed" has_no_will
    done
    stop_watcher
    exec {pipe}>&-
}

watching_through_an_outage() {
    start_watcher --node-timeout 100ms "$wills"
    hold outage
    kill -STOP "${pids[0]}" "${pids[1]}"
    kill_holder
    says watcher.out 'could not confirm'
    kill -CONT "${pids[0]}" "${pids[1]}"
    await 'the will is not executed after the outage' has_no_will
    says_once 'could not confirm'
    ! is_held outage || fail 'the lock is not free'
    stop_watcher
}

in_a_container() {
    if ! has_namespaces; then return; fi
    # shellcheck disable=SC2016  # the inner shell expands them
    launch full.out "${in_namespaces[@]}" sh -c 'mount -t tmpfs -o size=256k none "$2" && exec "$0" "$@"' \
        "$program" "$REDLOCK_NODES" "$wills" full
    ends_with 1
    says full.out 'cannot create a will of 524800 bytes in .*: No space left on device'

    # A container loses its own /run and /dev/shm at each restart.
    mkdir "$wills"/{image,upper,work,root}
    # shellcheck disable=SC2016
    launch overlay.out "${in_namespaces[@]}" sh -c \
        'cd "$2/.." && mount -t overlay -o lowerdir=image,upperdir=upper,workdir=work none root && exec "$0" "$@"' \
        "$program" "$REDLOCK_NODES" "$wills/root" refused
    ends_with 1
    says overlay.out 'is on overlayfs, .*: mount a volume there that outlives the container$'
    chmod -R u+rwx "$wills/work"

    # The first process of a container gets only the signals that it handles.
    launch watcher.out "${in_namespaces[@]}" "$redlock" wills --watch "$wills"
    says watcher.out '^Watching'
    kill -TERM "$(<"/proc/$wrapper/task/$wrapper/children")"
    ends_with 0
}

any_umask() {
    local mask plain=()
    [[ $EUID -ne 0 ]] || plain=(setpriv --bounding-set -all --inh-caps -all) # or root would ignore the modes
    for mask in 0277 0777 0027; do
        launch holder.out "${plain[@]}" sh -c "umask $mask; exec \"\$@\"" sh "$program" "$REDLOCK_NODES" "$wills/$mask/new/" masked
        holder=$wrapper
        says holder.out '^holds'
        kill_holder
        [[ $(stat -c %a "$wills/$mask"/new/*.will) == 600 ]] || fail "the umask $mask changes the mode of the will"
        launch user.out "${plain[@]}" "$redlock" wills "$wills/$mask/new"
        ends_with 0
        says user.out "^Freed 'masked'"
    done
    [[ $(stat -c %a "$wills"/{0777,0027}/new | xargs) == '700 750' ]] || fail 'the umask does not apply to other users'
}

another_user() {
    if [[ $EUID -ne 0 ]]; then echo "skipped: another user's will needs root" && return; fi
    hold theirs
    kill_holder
    chown 61001 "$wills"/*.will
    hold ours
    kill_holder
    launch user.out setpriv --bounding-set -all --inh-caps -all "$redlock" wills "$wills"
    ends_with 0
    says user.out 'skipping the wills of other users'
    says user.out "^Freed 'ours'"
    expect 0 "^Freed 'theirs'" wills "$wills"
}

# The will has 49 MiB.
little_memory() {
    CAPACITY=100000 hold large
    kill_holder
    launch large.out prlimit --data=$((40 << 20)) "$redlock" wills "$wills"
    ends_with 0
    says large.out "^Freed 'large'"
}

during_a_quarantine() {
    hold paused
    kill_holder
    begin_quarantine
    expect 0 "^Freed 'paused'" wills "$wills"
    has_copies 0 paused || fail 'the lock is not free'
    has_no_will || fail 'the will is left'
    write_old_marks node1 node2 node3
}

is_up() { query member cluster info | grep -q 'cluster_state:ok'; }
shards() {
    local port
    # A member also listens 10,000 above its port.
    port=$(python3 -c '
import contextlib, random, socket
for port in random.sample(range(10000, 20000), 100):
    with contextlib.suppress(OSError):
        probes = [socket.create_server(("127.0.0.1", each)) for each in (port, port + 10000)]
        break
print(port)')
    find_cluster_options
    server_options=(--bind 127.0.0.1 --port "$port" "${cluster_options[@]}" --cluster-announce-ip 127.0.0.1)
    start_new_servers member
    query member cluster addslots {0..16383} >/dev/null
    await 'the cluster does not start' is_up
    local REDLOCK_NODES=redis+cluster://127.0.0.1:$port/locks
    REDLOCK_QUARANTINE=0 hold orders "$wills" 4
    kill_holder
    expect 0 'has wills that this does not execute: .*--shards' wills "$wills"
    expect 0 "^Freed '.locks-[0-3].orders'" wills --shards 4 "$wills"
    has_no_will || fail 'a will is left'
}

run_cases once failures watching watching_with_a_blocked_output watching_through_an_outage in_a_container another_user \
    any_umask little_memory during_a_quarantine shards
