# shellcheck shell=bash
# SPDX-License-Identifier: Apache-2.0
# Starts a private PostgreSQL for the example `fencing`, if it is installed. examples/run.sh sources this file.
# shellcheck disable=SC2034,SC2154  # it shares the variables of run.sh

# Finds the folder of PostgreSQL's programs: $POSTGRES_BIN, the one in PATH, or Debian's newest.
find_postgres() {
    local folder folders=()
    if [[ -n ${POSTGRES_BIN:-} ]]; then
        folders=("$POSTGRES_BIN")
    else
        folder=$(command -v initdb) && folders=("$(dirname -- "$(readlink -f -- "$folder")")")
        mapfile -t -O "${#folders[@]}" folders < <(printf '%s\n' /usr/lib/postgresql/*/bin | sort -rV)
    fi
    for folder in "${folders[@]}"; do
        if [[ -x $folder/initdb && -x $folder/postgres ]]; then
            printf '%s\n' "$folder"
            return
        fi
    done
}

# PostgreSQL refuses to run as root, so root starts it as one of these users.
find_postgres_user() {
    local name
    for name in postgres nobody; do
        if id -u "$name" >/dev/null 2>&1; then
            printf '%s\n' "$name"
            return
        fi
    done
}

# Sets `postgres`, or `why_no_postgres` if PostgreSQL cannot be started; the example then runs without it.
start_postgres() {
    local bin home log user='' as_user tries
    bin=$(find_postgres)
    if [[ -z $bin ]]; then
        why_no_postgres='initdb and postgres are not installed here, and --postgres gave no other'
        return
    fi
    as_user=("${with_us[@]}" QUIT) # on QUIT PostgreSQL ends at once, with all its processes
    if [[ $EUID -eq 0 ]]; then
        user=$(find_postgres_user)
        if [[ -z $user ]]; then
            why_no_postgres='it refuses to run as root, and there is no other user'
            return
        fi
        as_user+=("--reuid=$user" "--regid=$(id -g "$user")" --clear-groups)
    fi
    make_directory
    home=$directory/postgres
    log=$directory/postgres.log
    mkdir -m 700 -- "$home"
    if [[ -n $user ]]; then
        chmod 711 -- "$directory" # so that the user can reach its own folder
        chown -- "$user" "$home"
    fi
    as_user=(env "--chdir=$home" LC_ALL=C "${as_user[@]}" --)
    say 'starting a private PostgreSQL ...'
    run "${as_user[@]}" "$bin/initdb" --pgdata "$home/data" --auth=trust --username=example --no-sync \
        --locale=C >"$log" 2>&1 || {
        why_no_postgres="initdb failed: $(tail -n 1 -- "$log")"
        return
    }
    "${as_user[@]}" "$bin/postgres" -D "$home/data" -k "$home" -p 5432 -c listen_addresses= -c fsync=off \
        </dev/null >"$log" 2>&1 &
    postgres_pid=$!
    disown "$postgres_pid"
    for ((tries = 0; ; ++tries)); do
        grep -qs '^ready' "$home/data/postmaster.pid" && break
        if [[ $tries -eq 200 ]] || ! is_ours "$postgres_pid"; then
            why_no_postgres="it did not start: $(tail -n 1 -- "$log")"
            return
        fi
        sleep 0.05
    done
    postgres="host=$home port=5432 user=example dbname=postgres"
}
