# shellcheck shell=bash
# SPDX-License-Identifier: Apache-2.0
# How examples/run.sh runs each example, once it is built and the nodes are up.
# shellcheck disable=SC2154  # run.sh sets the variables

# start_example <argument>...: starts the example in the background, and adds its pid to `started`.
start_example() {
    "${with_us[@]}" TERM "$build/examples/$example" "$nodes" "$@" &
    programs+=("$!")
    started+=("$!")
}

play_cron() {
    local first i started=()
    for i in 1 2 3; do
        start_example "instance-$i"
        run sleep 0.3
    done
    run sleep 3.5
    first=${started[0]}
    is_ours "$first" || fail 'instance-1 has ended'
    say "--- kill -9 $first: instance-1 dies; its lock expires after its ttl"
    kill -KILL "$first"
    wait "$first" 2>/dev/null || true
    run sleep 5
    say '--- SIGTERM to the others: the holder releases the lock'
    kill -TERM "${started[1]}" "${started[2]}"
    wait "${started[1]}" "${started[2]}"
}

play_leader() {
    local role started=()
    for role in app1:8080 app2:8080 app3:8080 --follow; do
        start_example "$role"
        run sleep 0.5
    done
    is_ours "${started[0]}" || fail 'app1 has ended'
    say '--- kill -9: app1 dies, and a standby takes over after the ttl'
    kill -KILL "${started[0]}"
    wait "${started[0]}" 2>/dev/null || true
    run sleep 3
    say '--- SIGTERM: app2 exits, and app3 takes over at once'
    kill -TERM "${started[1]}"
    run sleep 1
    kill -TERM "${started[@]:2}"
    wait "${started[@]:1}"
}

play_cache() {
    local pid started=()
    say 'four processes want the same value at once'
    for _ in 1 2 3 4; do start_example "${data_node:-${nodes%%,*}}"; done
    for pid in "${started[@]}"; do wait "$pid"; done
}

play_fencing() {
    local program=$build/examples/fencing why_no_postgres=
    if [[ -z $postgres ]] && "$program" --has-postgres; then
        start_postgres
    fi
    run "$program" "$nodes" "${data_node:-${nodes%%,*}}" ${postgres:+--postgres "$postgres"} \
        ${why_no_postgres:+--no-postgres "$why_no_postgres"}
}

play() {
    local program=$build/examples/$example
    case $example in
    tour) run "$program" --nodes "$nodes" ${node_timeout:+--node-timeout "$node_timeout"} \
        "${break_options[@]}" ;;
    quickstart | prefix) run "$program" "$nodes" ;;
    cron) play_cron ;;
    leader) play_leader ;;
    cache) play_cache ;;
    fencing) play_fencing ;;
    stream) run "$program" "$nodes" "${data_node:-${nodes%%,*}}" ;;
    esac
}
