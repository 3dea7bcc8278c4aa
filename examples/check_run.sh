#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Checks examples/run.sh when it runs twice at once, cannot write to its checkout or is killed with -9, and
# when Docker fails:  check_run.sh QUICKSTART CRON
# The arguments are the built programs. Stub scripts replace cmake and docker, to show how run.sh uses them.
set -euo pipefail

source_dir=$(cd -- "$(dirname -- "${BASH_SOURCE[0]}")/.." && pwd)
# shellcheck source=examples/check_parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/check_parts.sh"

# Lists /proc/PID/cmdline for each running process that this script started; they all name the directory. If
# one exits meanwhile, grep fails but still lists the others.
running() { grep -lsF -- "$directory/tmp/" /proc/[0-9]*/cmdline || true; }
clean_up() {
    local file
    for file in $(running); do
        kill -KILL "$(basename -- "$(dirname -- "$file")")" 2>/dev/null || true
    done
    rm -rf -- "$directory"
}

mkdir -p -- "$directory"/{checkout/examples,bin,tmp}
cp -- "$source_dir/examples/run.sh" "$directory/checkout/examples"
cp -- "$1" "$directory/bin/built-quickstart"
cp -- "$2" "$directory/bin/built-cron"

# A stub for cmake. It takes some time, like a build, and fails if another build runs in the same directory.
cat >"$directory/bin/cmake" <<'EOF'
#!/usr/bin/env bash
set -e
if [[ $1 == -S ]]; then
    mkdir -- "$4/configuring" || exit 1
    sleep 0.5
    rmdir -- "$4/configuring"
    exit
fi
mkdir -p -- "$2/examples"
cp -- "$(dirname -- "$0")/built-${4#example_}" "$2/examples/new"
mv -- "$2/examples/new" "$2/examples/${4#example_}"
EOF
# A Docker engine that answers, but cannot start anything.
printf '#!/bin/sh\ncase " $* " in *" up "*) echo no ports; exit 1 ;; esac\n' >"$directory/bin/docker"
chmod 755 "$directory" "$directory"/bin/*
chmod 1777 "$directory/tmp"
export PATH=$directory/bin:$PATH TMPDIR=$directory/tmp
run=$directory/checkout/examples/run.sh

# Run twice at once, in a checkout without a build.
"$run" quickstart --no-setup --local >"$directory/first.log" 2>&1 &
first=$!
"$run" quickstart --no-setup --local >"$directory/second.log" 2>&1 || fail 'the second of two at once'
wait "$first" || fail 'the first of two at once'

"$run" quickstart --no-setup >"$directory/docker.log" 2>&1 || fail 'where docker compose fails'

# Run in another user's checkout. Root can write anywhere, so root runs the script as another user.
as_user=()
if [[ $EUID -eq 0 ]]; then
    as_user=(setpriv "--reuid=nobody" "--regid=$(id -g nobody)" --clear-groups)
fi
rm -rf -- "$directory/checkout/build"
chmod -R a-w "$directory/checkout"
"${as_user[@]}" "$run" quickstart --no-setup --local >"$directory/unwritable.log" 2>&1 || fail 'in a checkout that cannot be written'
chmod -R u+w "$directory/checkout"
[[ -z $(ls -A "$directory/tmp") ]] || fail "left behind: $(ls -A "$directory/tmp")"

is_tidy() { [[ -z $(running) && -z $(ls -A "$directory/tmp") ]]; }

"$run" cron --no-setup --local >"$directory/killed.log" 2>&1 &
killed=$!
await 'cron does not run' grep -q 'has the lock' "$directory/killed.log"
kill -KILL "$killed"
wait "$killed" 2>/dev/null || true
await 'kill -9 leaves something behind' is_tidy
