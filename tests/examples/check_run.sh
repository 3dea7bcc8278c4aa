#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Checks examples/run.sh when it runs twice at once, cannot write to its checkout or is killed with -9, and
# when Docker fails, and what it installs:  check_run.sh QUICKSTART CRON
# The arguments are the built programs. Stub scripts replace build.sh, setup.sh, toolchain.sh and docker, to show how
# run.sh uses them. check_build.sh checks build.sh.
set -euo pipefail

source_dir=$(cd -- "$(dirname -- "${BASH_SOURCE[0]}")/../.." && pwd)
# shellcheck source=tests/support/script_parts.sh
source "$(dirname -- "${BASH_SOURCE[0]}")/../support/script_parts.sh"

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

mkdir -p -- "$directory"/{checkout/examples,checkout/tools,bin,tmp}
cp -R -- "$source_dir"/examples/{run.sh,run} "$directory/checkout/examples"
cp -- "$source_dir/tools/progress.sh" "$directory/checkout/tools"
cp -- "$1" "$directory/bin/built-quickstart"
cp -- "$2" "$directory/bin/built-cron"

cat >"$directory/checkout/examples/run/build.sh" <<'EOF'
#!/usr/bin/env bash
set -e
mkdir -p -- "$1/examples"
cp -- "$(command -v "built-$2")" "$1/examples/new$$"
mv -- "$1/examples/new$$" "$1/examples/$2"
EOF
printf '#!/bin/sh\necho "setup.sh $*"\n' >"$directory/checkout/tools/setup.sh"
cat >"$directory/checkout/tools/toolchain.sh" <<'EOF'
#!/bin/sh
[ -z "$TOO_OLD" ] || exit 1
echo "echo toolchain.sh $*"
EOF
# A Docker engine that answers, but cannot start anything.
printf '#!/bin/sh\ncase " $* " in *" up "*) echo no ports; exit 1 ;; esac\n' >"$directory/bin/docker"
chmod 755 "$directory" "$directory"/bin/* "$directory"/checkout/tools/{setup,toolchain}.sh
chmod 1777 "$directory/tmp"
export PATH=$directory/bin:$PATH TMPDIR=$directory/tmp
run=$directory/checkout/examples/run.sh

# Run twice at once, in a checkout without a build.
"$run" quickstart --no-setup --local >"$directory/first.log" 2>&1 &
first=$!
"$run" quickstart --no-setup --local >"$directory/second.log" 2>&1 || fail 'the second of two at once'
wait "$first" || fail 'the first of two at once'

"$run" quickstart --no-setup >"$directory/docker.log" 2>&1 || fail 'where docker compose fails'

# expect_setup <groups> <option>...: on a machine without a server, setup.sh is called once before the build.
expect_setup() {
    local groups=$1
    shift
    # Without built-tour, the build fails and ends the run.
    PATH=$directory/serverless REDIS_SERVER='' "$run" "$@" >"$directory/setup.log" 2>&1 && fail 'a failed build is ignored'
    [[ $(grep '^setup.sh' "$directory/setup.log") == "setup.sh $groups" ]] || fail "with '$*', it does not install $groups"
}
mkdir -- "$directory/serverless"
for program in bash cp dirname mkdir; do ln -s -- "$(command -v "$program")" "$directory/serverless"; done
expect_setup 'examples run'
expect_setup examples --nodes "unix://$directory/none.sock"
ln -s -- "$directory/bin/docker" "$directory/serverless"
expect_setup examples --docker
expect_setup 'examples run' --local

grep -qx 'toolchain.sh c++' "$directory/setup.log" || fail 'it does not use the compiler that toolchain.sh chooses'
grep -qx 'toolchain.sh --no-setup c++' "$directory/first.log" || fail 'with --no-setup, it may install a compiler'
TOO_OLD=yes "$run" quickstart --local >"$directory/old.log" 2>&1 && fail 'it goes on without a compiler'
[[ ! -s $directory/old.log ]] || fail 'without a compiler, it installs or says something'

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
