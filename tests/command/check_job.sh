#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# What happens to the processes of a job if the lock is lost, if redlock is killed, and in a container.
# shellcheck disable=SC2016  # the jobs expand their own variables
set -euo pipefail

# shellcheck source=tests/command/parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/parts.sh"
cd "$directory"

other_user=''
if setpriv --reuid 65534 true 2>/dev/null && [[ $EUID -eq 0 ]]; then other_user='setpriv --reuid 65534 --regid 65534 --clear-groups'; fi
has_namespaces() { unshare --pid --fork --mount-proc true 2>/dev/null || ! echo 'skipped: no namespaces'; }

# Six processes that ignore SIGTERM: a child, one in a new group, one in a new session, a daemon, one with an odd name
# as another user, and the command.
cat >family.sh <<END
trap '' TERM
member='echo "member \$\$"; exec sleep 100'
sh -c "\$member" &
bash -c 'set -m; sh -c "\$0" & wait' "\$member" &
setsid sh -c "\$member" &
(setsid sh -c "\$member" &)
$other_user sh -c 'printf "a) Z 1 (b" >/proc/self/comm; echo "member \$\$"; sleep 100; true' &
exec $other_user sh -c "\$member"
END
has_all_members() { [[ $(grep -c ^member family.out) -eq 6 ]]; }
# start_family <name> <option>...
start_family() {
    launch family.out setsid "$redlock" run "${@:2}" "$1" sh family.sh
    await 'the job does not run' has_all_members
    mapfile -t members < <(sed -n 's/^member //p' family.out)
    pids+=("${members[@]}")
}
family_has_ended() {
    for member in "${members[@]}"; do has_ended "$member" || fail "$1: $(ps -f "$member")"; done
}

loss_ends_the_whole_job() {
    start_family a --ttl 1s --kill-after 200ms
    at_nodes del a >/dev/null
    ends_with 124
    says family.out "the lock 'a' is lost: ending the command"
    family_has_ended 'a process outlives the lock'
}

clean_exit_after_loss_is_no_success() {
    start clean.out run --ttl 1s --kill-after 1m a sh -c "trap 'exit 0' TERM; echo ready; while :; do sleep 0.05; done"
    says clean.out ready
    at_nodes del a >/dev/null
    ends_with 124
}

late_loss_is_reported() {
    expect 0 'the lock was gone' run a sh -c 'for n in 1 2 3; do redis-cli -s node$n.sock set a other px 1; done'
}

unconfirmed_release_is_reported() {
    expect 0 'the release is not confirmed' run unconfirmed \
        sh -c 'for n in 1 2 3; do redis-cli -s node$n.sock acl setuser default -@write; done'
    at_nodes acl setuser default +@all >/dev/null
}

# This happens with `2>&1 | less`.
full_stderr_does_not_delay_the_end() {
    mkfifo full
    exec 7<>full
    "$redlock" run --ttl 1s --kill-after 100ms a sh -c 'trap "" TERM; echo $$ >writer; exec yes' >full 2>&1 7>&- &
    wrapper=$!
    pids+=("$wrapper")
    await 'the job does not run' test -s writer
    at_nodes del a >/dev/null
    await 'the job outlives the lock' has_ended "$(<writer)"
    exec 7>&-
    ends_with 124
}

# Without CAP_KILL, root may not signal another user's process. A user whose job runs under sudo has the same
# problem.
forbidden_job_is_reported() {
    local unprivileged=(setpriv --bounding-set -kill --inh-caps -kill) times=(--ttl 1s) shape
    if [[ -z $other_user ]] || ! "${unprivileged[@]}" true 2>/dev/null; then
        echo 'skipped: a job of another user, which needs root and setpriv'
        return
    fi
    start_forbidden() {
        launch other.out "${unprivileged[@]}" "$redlock" run "${times[@]}" --kill-after 100ms a sh -c "$1" sh \
            setpriv --reuid 65534 sh -c 'echo $$; exec sleep 100'
        says other.out '^[0-9]+$'
        pids+=("$(head -n 1 other.out)")
    }
    for shape in 'exec "$@"' '"$@" & wait'; do
        start_forbidden "$shape"
        at_nodes del a >/dev/null
        says other.out "cannot end the command \(no permission to signal process ${pids[-1]} "
        kill -KILL "${pids[-1]}"
        ends_with 124
        if grep 'ending the command' other.out; then fail "$shape: it claims to end the job"; fi
    done

    # If the nodes come back after --stop-time, the survivor keeps the lock.
    times=(--ttl 4s --stop-time 1.5s)
    start_forbidden '"$@" & wait'
    kill -STOP "${pids[@]:0:2}"
    says other.out 'it still runs, and may outlast the lock'
    kill -CONT "${pids[@]:0:2}"
    expect 1 '' run -w 2s a true
    kill -KILL "${pids[-1]}"
    ends_with 124

    start_forbidden 'exec "$@"'
    kill -KILL "$wrapper"
    says other.out 'keeps the lock'
    expect 1 '' run -n a true
    kill -KILL "${pids[-1]}"
    expect 0 '' run -w 10s a true
}

kill_9_ends_the_job_and_then_the_lock() {
    local way
    for way in process group name; do
        start_family "$directory/$way" --ttl 10m
        case $way in
        process) kill -KILL "$wrapper" ;;
        group) kill -KILL -- "-$wrapper" ;;
        name) pkill -KILL -f "run --ttl 10m $directory/name" ;;
        esac
        expect 0 '' run -w 10s "$directory/$way" true
        family_has_ended "a process outlives kill -9 by $way"
    done
}

dead_keeper_ends_the_job() {
    start_family keeper
    pkill -KILL -P "$wrapper" lock-keeper
    ends_with 125
    family_has_ended 'a process outlives the keeper'
}

bystanders_survive() {
    local way
    for way in loss keeper; do
        launch by.out sh -c 'sleep 100 & echo $! >bystander; exec "$@"' sh \
            "$redlock" run --ttl 1s "by/$way" sh -c 'echo ready; exec sleep 100'
        says by.out ready
        pids+=("$(<bystander)")
        if [[ $way == loss ]]; then at_nodes del by/loss >/dev/null; else pkill -KILL -P "$wrapper" lock-keeper; fi
        await 'redlock does not end' has_ended "$wrapper"
        has_state "$(<bystander)" S || fail "$way: a process outside the job was killed"
    done
}

daemon_survives_a_normal_end() {
    expect 0 '' run a sh -c 'sleep 100 & echo $! >daemon'
    pids+=("$(<daemon)")
    expect 0 '' run -n a kill -0 "$(<daemon)"
}

first_process_reaps_orphans() {
    has_namespaces || return 0
    launch init.out unshare --pid --fork --mount-proc --kill-child "$redlock" run a sh -c \
        'orphan=$(sleep 0.1 & echo $!); while test -e /proc/$orphan; do sleep 0.05; done; echo reaped; exec sleep 100'
    says init.out reaped
    local first orphan
    first=$(pgrep -P "$wrapper")
    orphan=$(nsenter --target "$first" --pid sh -c 'sleep 0.1 & echo $!') # as from docker exec
    await 'a foreign orphan stays a zombie' test ! -e "/proc/$first/root/proc/$orphan"
    kill -TERM "$first"
    ends_with 143
}

# This /proc shows the ids of another namespace.
loss_ends_the_job_without_proc() {
    has_namespaces || return 0
    launch blind.out unshare --pid --fork --kill-child sh -c '"$@"; ! kill -0 "$(cat child)"' sh \
        "$redlock" run --ttl 1s --kill-after 100ms a sh -c 'setsid sleep 100 & echo $! >child; echo ready; wait'
    says blind.out ready
    at_nodes del a >/dev/null
    ends_with 0
}

run_cases loss_ends_the_whole_job clean_exit_after_loss_is_no_success late_loss_is_reported full_stderr_does_not_delay_the_end \
    forbidden_job_is_reported kill_9_ends_the_job_and_then_the_lock dead_keeper_ends_the_job bystanders_survive \
    daemon_survives_a_normal_end first_process_reaps_orphans loss_ends_the_job_without_proc unconfirmed_release_is_reported
