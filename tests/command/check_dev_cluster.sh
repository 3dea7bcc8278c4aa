#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# The manual's recipe for a development cluster starts its members, also on a server that acts as Redis 8.12 does.
set -euo pipefail

here=$(realpath -- "$(dirname -- "${BASH_SOURCE[0]}")")
# shellcheck source=tests/command/parts.sh
source "$here/parts.sh"
cd "$directory"
server=$(command -v "${REDIS_SERVER:-redis-server}" || command -v valkey-server)
find_cluster_options

port=$(free_cluster_port)
ask() { "$(command -v redis-cli || command -v valkey-cli)" -p "$port" "$@"; }
is_member() { [[ $(ask cluster info) == cluster_state:* ]]; }
is_gone() { ! ask ping; }

# Runs the recipe's loop for one port, with the function redis-server.
starts_a_member() {
    local recipe
    recipe=$(sed -n "/^for port in 7000/,/^done/{s/7000 7001 7002/$port/;p}" "$here/../../docs/operate/clusters.md")
    (eval "$recipe") >recipe.log 2>&1 || fail 'the recipe fails'
    await 'no member starts' is_member
    ask shutdown nosave
    await 'the member does not stop' is_gone
}

on_this_server() {
    # shellcheck disable=SC2317,SC2329  # the recipe calls it
    redis-server() { "$server" "$@"; }
    starts_a_member
}

on_a_server_that_protects_its_bus() {
    # shellcheck disable=SC2317,SC2329
    redis-server() { [[ ${*: -2} == '--cluster-bus-port-protected-mode no' ]] && "$server" "${@:1:$#-2}" "${cluster_options[@]}"; }
    starts_a_member
}

run_cases on_this_server on_a_server_that_protects_its_bus
