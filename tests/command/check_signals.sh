#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Signals that redlock run receives, and signals that its job dies of.
# shellcheck disable=SC2016  # the jobs expand their own variables
set -euo pipefail

# shellcheck source=tests/command/parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/parts.sh"
cd "$directory"

ignored_signals_stay_ignored() {
    local show=(grep -E '^Sig(Ign|Blk)' /proc/self/status)
    [[ $(trap '' HUP INT TSTP && "$redlock" run a "${show[@]}") == "$(trap '' HUP INT TSTP && flock a "${show[@]}")" ]] ||
        fail 'the job ignores or blocks other signals than under flock'
    launch nohup.out nohup "$redlock" run a sh -c 'echo ready; exec sleep 100'
    says nohup.out ready
    for signal in HUP INT TERM; do kill -"$signal" "$wrapper"; done
    ends_with 143
}

# A shell's $? does not tell a signal from an exit status.
caller_sees_the_signal() {
    local pair seen
    for pair in '-15:kill -TERM $$' '-9:kill -KILL $$' '-11:ulimit -c 0; kill -SEGV $$' '-13:kill -PIPE $$' '143:exit 143'; do
        seen=$(python3 -c 'import subprocess, sys; print(subprocess.call(sys.argv[1:]))' "$redlock" run -n a sh -c "${pair#*:}")
        [[ $seen == "${pair%%:*}" ]] || fail "the caller sees $seen, not $pair"
    done
}

# The job lists the sender of each SIGUSR1, and SIGTERM ends it. Both signals take the same path, in order.
cat >count.py <<'END'
import os, signal, sys
both = {signal.SIGUSR1, signal.SIGTERM}
signal.pthread_sigmask(signal.SIG_BLOCK, both)
if sys.argv[1] == "own-group":
    os.setpgid(0, 0)
print("ready", flush=True)
while (got := signal.sigwaitinfo(both)).si_signo == signal.SIGUSR1:
    print("got it from", got.si_pid, flush=True)
END

each_signal_arrives_once() {
    local group target
    for group in same-group own-group; do
        for target in '' -; do
            launch count.out setsid "$redlock" run a python3 count.py $group
            says count.out ready
            kill -USR1 -- "$target$wrapper"
            says count.out 'got it'
            kill -TERM "$wrapper"
            ends_with 0
            [[ $(grep -c 'got it' count.out) -eq 1 ]] || fail "$group, kill ${target}PID: $(cat count.out)"
        done
    done
}

children_clean_up_under_the_lock() {
    local signal
    cat >clean.sh <<END
trap 'sleep 0.3; "$redlock" inspect a; exit' TERM PWR
echo ready
while :; do sleep 0.05; done
END
    for signal in TERM PWR; do
        start clean.out run --kill-after 1m a sh -c 'bash clean.sh; true'
        says clean.out ready
        kill -s $signal "$wrapper"
        ends_with $((128 + $(kill -l $signal)))
        says clean.out '^a: held'
        expect 0 '' run -n a true
    done
}

slow_cleanup_keeps_the_lock() {
    cat >slow.sh <<'END'
trap 'trap "" HUP TERM; until test -e clean; do sleep 0.05; done; exit' TERM
echo $$ >job; echo ready
while :; do sleep 0.05; done
END
    interrupt() {
        launch slow.out env --default-signal "$redlock" run --ttl 3s --kill-after 100ms a sh -c "$1"
        says slow.out ready
        pids+=("$(<job)")
        kill -TERM "$wrapper"
        says slow.out 'outlives the command'
        expect 1 '' run -w 300ms a true
    }
    interrupt 'timeout 100 sh slow.sh; true'
    kill -TERM "$wrapper" # supervisors repeat it
    expect 1 '' run -w 500ms a true
    ! has_ended "$(<job)" || fail 'a second SIGTERM kills the job'
    kill -INT "$wrapper"
    ends_with 143
    has_ended "$(<job)" || fail 'SIGINT does not kill the job'

    interrupt 'sh slow.sh; true'
    kill -HUP "$wrapper" # the terminal closes
    expect 1 '' run -w 1s a true
    at_nodes del a >/dev/null
    ends_with 124
    has_ended "$(<job)" || fail 'a cleanup outlives the lock'

    interrupt 'trap "exit 2" TERM; sh slow.sh & wait' # as make does
    touch clean
    ends_with 2
}

child_of_a_killed_shell_keeps_the_lock() {
    local signal
    echo 'echo $$ >job; echo ready; until test -e finish; do sleep 0.05; done' >child.sh
    for signal in KILL TERM; do
        rm -f finish
        start orphan.out run --kill-after 100ms a sh -c 'echo $$ >shell; sh child.sh; true'
        says orphan.out ready
        pids+=("$(<job)")
        kill -s $signal "$(<shell)"
        says orphan.out 'outlives the command, and keeps the lock'
        expect 1 '' run -n a true
        touch finish
        ends_with $((128 + $(kill -l $signal)))
        expect 0 '' run -n a true
    done
}

background_does_not_keep_the_lock() {
    expect 143 'continues without the lock' run --single-child --kill-after 100ms a sh -c 'sleep 30 & echo $! >job; kill $$'
    pids+=("$(<job)")

    start stopped.out run a sh -c 'sh -c "echo \$\$ >job; echo ready; kill -STOP \$\$" & wait'
    says stopped.out ready
    await 'the child is not stopped' has_state "$(<job)" T
    kill -TERM "$wrapper"
    ends_with 143

    echo 'echo $$ >job; echo ready; while :; do env --default-signal sleep 3; done' >spinner.sh
    launch spinner.out env --default-signal "$redlock" run a \
        sh -c 'trap "sleep 0.3; trap - INT; kill -INT $$" INT; sh spinner.sh & wait'
    says spinner.out ready
    pids+=("$(<job)")
    kill -INT "$wrapper"
    ends_with 130
}

# timeout(1) moves to a process group of its own.
signal_reaches_other_groups() {
    start group.out run a sh -c 'setsid sh -c "sleep 100 & echo \$! >daemon"
        timeout 100 sh -c "echo \$\$ >job; echo ready; exec sleep 100"; true'
    says group.out ready
    pids+=("$(<job)" "$(<daemon)")
    kill -TERM "$wrapper"
    ends_with 143
    has_ended "$(<job)" || fail 'a process continues without the lock'
    has_state "$(<daemon)" S || fail 'the daemon got the signal'
}

# The job prints each signal. A direct SIGUSR2 follows the earlier signals, so it marks the end of a step.
burst_hides_no_later_signal() {
    python3 - "$redlock" <<'END'
import os, signal, subprocess, sys, time
job = """
import signal
both = {signal.SIGUSR1, signal.SIGUSR2}
signal.pthread_sigmask(signal.SIG_BLOCK, both)
print("SIGUSR2", flush=True)
while True:
    print(signal.Signals(signal.sigwait(both)).name, flush=True)
"""
run = subprocess.Popen([sys.argv[1], "run", "a", "python3", "-c", job], stdout=subprocess.PIPE, start_new_session=True)

def received():
    os.kill(run.pid, signal.SIGUSR2)
    lines = []
    while (line := run.stdout.readline()) not in (b"SIGUSR2\n", b""):
        lines.append(line)
    return lines

try:
    run.stdout.readline()
    for count in range(2, 42):
        for _ in range(count):
            os.killpg(run.pid, signal.SIGUSR1)
            time.sleep(0)
        received()
        os.kill(run.pid, signal.SIGUSR1)
        assert received(), f"a signal was lost after a burst of {count}"
finally:
    run.terminate()
    run.wait()
END
}

# systemd and an outer run signal every process, the keeper too.
signal_to_every_process_arrives_once() {
    launch count.out "$redlock" run a python3 count.py same-group
    says count.out ready
    local keeper
    keeper=$(pgrep -P "$wrapper" lock-keeper)
    pkill -USR1 -P "$keeper"
    says count.out 'got it'
    kill -USR1 "$(pgrep -P "$wrapper" lock-witness)" "$keeper" "$wrapper"
    kill -TERM "$wrapper"
    ends_with 0
    [[ $(grep -c 'got it' count.out) -eq 1 ]] || fail "$(cat count.out)"
    expect 143 '' run a sh -c 'kill $PPID; exec sleep 10'
}

stop_and_continue_reach_the_job() {
    set -m # the kernel does not stop an orphaned process group
    start stop.out run a sh -c 'echo $$ >job; echo ready; exec sleep 100'
    set +m
    says stop.out ready
    kill -TSTP "$wrapper"
    await 'the job is not stopped' has_state "$(<job)" T
    says stop.out "stopped; the lock 'a' stays held"
    kill -CONT "$wrapper"
    await 'the job does not continue' has_state "$(<job)" S
    kill -STOP "$(<job)"
    await 'the job is not stopped' has_state "$(<job)" T
    kill -TERM "$wrapper"
    ends_with 143
}

sigstop_does_not_stop_the_renewal() {
    start frozen.out run --ttl 1s a sh -c 'echo ready; exec sleep 100'
    says frozen.out ready
    pkill -STOP -P "$wrapper" lock-keeper || true
    expect 1 '' run -w 1.5s a true
    kill -STOP "$wrapper"
    expect 1 '' run -w 1.5s a true
    kill -CONT "$wrapper"
    kill -TERM "$wrapper"
    ends_with 143
}

stop_signals_of_containers_reach_the_job() {
    local signal
    for signal in WINCH PWR RTMIN+3 RTMAX; do
        start stop.out run a bash -c 'trap "exit 7" $0; echo ready; while :; do sleep 0.05; done' $signal
        says stop.out ready
        kill -s $signal "$wrapper"
        ends_with 7
    done

    at_nodes set a theirs >/dev/null
    start resized.out -v run a echo began
    says resized.out "waiting for 'a'"
    kill -WINCH "$wrapper"
    at_nodes del a >/dev/null
    ends_with 0
}

single_child_spares_the_workers() {
    local signal
    for signal in USR1 HUP TERM; do
        start server.out run --single-child a sh -c \
            'sleep 100 & echo $! >job; trap "echo handled" $0; echo ready; wait; kill -PIPE $!; wait $!' $signal
        says server.out ready
        pids+=("$(<job)")
        kill -s $signal "$wrapper"
        ends_with 141 # the worker lived until the server ended it
    done

    start left.out run --single-child --kill-after 100ms a sh -c 'sleep 100 & echo $! >job; echo ready; wait'
    says left.out ready
    pids+=("$(<job)")
    kill -TERM "$wrapper"
    ends_with 143
    says left.out 'continues without the lock'
    ! has_ended "$(<job)" || fail 'the worker got the signal'

    start lost.out run --single-child --ttl 1s a sh -c 'sleep 100 & echo $! >job; echo ready; wait'
    says lost.out ready
    at_nodes del a >/dev/null
    ends_with 124
    has_ended "$(<job)" || fail 'a worker outlives a lost lock'
}

run_cases stop_signals_of_containers_reach_the_job single_child_spares_the_workers \
    ignored_signals_stay_ignored caller_sees_the_signal each_signal_arrives_once children_clean_up_under_the_lock \
    slow_cleanup_keeps_the_lock signal_reaches_other_groups burst_hides_no_later_signal signal_to_every_process_arrives_once \
    child_of_a_killed_shell_keeps_the_lock background_does_not_keep_the_lock stop_and_continue_reach_the_job \
    sigstop_does_not_stop_the_renewal
