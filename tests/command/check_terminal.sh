#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# redlock run at a terminal. Most cases run with flock first, and expect the same of both.
# shellcheck disable=SC2016  # the jobs expand their own variables
set -euo pipefail

# shellcheck source=tests/command/tmux.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/tmux.sh"
cd "$directory"

echo 'echo $$ >job; echo ready; exec sleep 100' >job.sh
echo 'printf "Password: " >/dev/tty; read -r word </dev/tty; echo "got $word"' >ask.sh
echo 'trap "echo cleaned up; exit 0" INT; echo ready; while :; do sleep 0.05; done' >tidy.sh
ln -s "$redlock" redlock

# begin <line>: types the line into a new terminal. Each case has its own lock, "$name".
begin() {
    open_terminal "$name"
    enter "$1"
}
enter() { type_in "$name" "$1"; }
press() { tmux send-keys -t "$name" "$1"; }
see() { await "$tool: the terminal does not show '$1'" shows "$name" "$1"; }
see_prompt() { await "$tool: the prompt does not return" is_at_prompt; }
is_at_prompt() { tmux capture-pane -p -t "$name" | grep -v '^redlock:' | tail -n +2 | grep -q "$name>"; }
# The wait is longer than the ttl.
stays_locked() {
    if [[ $tool == flock ]]; then
        if flock -n "$name" true; then fail 'flock is not locked'; fi
    else
        expect 1 '' run -w 1.5s "$name" true
    fi
}
gets_unlocked() { $tool -w 10 "$name" true || fail "$tool: the lock stays held"; }

interrupt_script() {
    printf '%s\ntouch %s.deployed\n' "$tool $name $1" "$name" >script.sh
    begin 'bash script.sh'
    see ^ready
    press C-c
    see_prompt
    [[ ! -e $name.deployed ]] || fail "$tool: the script continues after Ctrl-C"
    gets_unlocked
}
ctrl_c_ends_a_script() { interrupt_script 'sh job.sh'; }
ctrl_c_ends_a_script_whose_job_exits_cleanly() {
    interrupt_script 'sh tidy.sh'
    see 'cleaned up'
}

ctrl_c_ends_a_loop() {
    begin "while true; do $tool $name sh job.sh; done"
    see ^ready
    press C-c
    see_prompt
}

ctrl_z_keeps_the_lock() {
    echo "$tool $name sh ask.sh; echo status \$?" >script.sh
    begin 'bash script.sh'
    see ^Password
    press C-z
    see_prompt
    [[ $tool == flock ]] || see "the command is stopped; the lock '$name' stays held"
    stays_locked
    enter fg
    see '^bash script.sh'
    enter secret
    see '^status 0'
}

pager_works() {
    begin "$tool $name seq 1000000 | LESS= less"
    see '^1$'
    press Space
    see '^70$'
    stays_locked
    press q
    see_prompt
    gets_unlocked
}

job_asks_while_input_is_a_file() {
    begin "$tool $name sh ask.sh <job.sh"
    see ^Password
    enter secret
    see '^got secret'
}

background_then_fg() {
    begin "set -b; $tool $name sh ask.sh &"
    see Stopped
    stays_locked
    enter fg
    see "^$tool $name"
    enter secret
    see '^got secret'
}

stopped_job_ends_with_its_shell() {
    begin "$tool $name sh job.sh"
    see ^ready
    press C-z
    see_prompt
    enter 'kill -KILL $$'
    gets_unlocked
}

# As with ssh -t: no shell could continue a stopped job, so Ctrl-Z does nothing.
no_shell_on_the_terminal() {
    begin "exec $tool $name sh -c 'sh ask.sh; sh job.sh'"
    see ^Password
    press C-z
    enter secret
    see ^ready
    tmux kill-session -t "$name"
    gets_unlocked
    await "$tool: the job outlives its terminal" has_ended "$(<job)"
}

ctrl_z_while_waiting() {
    # shellcheck disable=SC2086  # $tool has several words
    launch holder.out $tool "$name" sh job.sh
    says holder.out ready
    begin "sh -c 'echo begun; exec $tool $name echo mine'"
    see ^begun
    [[ $tool == flock ]] || see "waiting for '$name': held by .*:$wrapper,"
    press C-z
    see_prompt
    kill "$(<job)"
    gets_unlocked
    if shows "$name" '(^|> )mine'; then fail "$tool: the job started while it was stopped"; fi
    enter fg
    see ^mine
}

# --- cases without flock --------------------------------------------------------------------------------

ctrl_c_reaches_a_job_in_its_own_group() { interrupt_script 'timeout 100 sh job.sh'; }

loss_ends_a_stopped_job() {
    begin "$tool $name sh job.sh"
    see ^ready
    press C-z
    see_prompt
    at_nodes del "$name" >/dev/null
    see 'is lost: ending the command'
    await 'the job outlives the lock' has_ended "$(<job)"
    enter 'fg; echo status $?'
    see '^status 124'
}

loss_repairs_the_terminal() {
    echo 'trap "" TERM; echo ready; stty raw -echo; touch raw; exec sleep 100' >raw.sh
    local job
    for job in 'sh raw.sh' 'bash --norc -ic "sh raw.sh; true"'; do
        before_case
        rm -f raw after
        echo "stty -g >before; $tool --kill-after 100ms $name $job; stty -g >after" >script.sh
        begin 'sh script.sh'
        await 'the job does not run' test -e raw
        at_nodes del "$name" >/dev/null
        await 'the script does not continue' test -s after
        cmp before after || fail "$job: the terminal stays raw"
        see '^redlock: lost'
        see '^redlock: the lock'
    done
    enter "$tool $name sh -c 'stty tostop; exit 124'; stty -a" # timeout(1) exits with 124 too
    see '(^| )tostop '
}

shared=(ctrl_c_ends_a_script ctrl_c_ends_a_script_whose_job_exits_cleanly ctrl_c_ends_a_loop ctrl_z_keeps_the_lock pager_works
    job_asks_while_input_is_a_file background_then_fg stopped_job_ends_with_its_shell no_shell_on_the_terminal ctrl_z_while_waiting)
before_case() { name=t$((++number))x; }
number=0
open_terminal idle # keeps the tmux server alive
tool=flock
run_cases "${shared[@]}"
tool='./redlock run --ttl 1s'
run_cases "${shared[@]}" ctrl_c_reaches_a_job_in_its_own_group loss_ends_a_stopped_job loss_repairs_the_terminal
