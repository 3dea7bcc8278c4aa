# shellcheck shell=bash
# SPDX-License-Identifier: Apache-2.0
# Makes a throw-away repository with the runner in it, and changes to it.

source_dir=$(cd -- "$(dirname -- "${BASH_SOURCE[0]}")/../.." && pwd)
directory=$(mktemp -d)
trap 'rm -rf -- "$directory"' EXIT
mkdir -- "$directory/my repository"
(cd -- "$source_dir" && cp -R --parents -- .gitignore tests/run.sh tests/runner tests/integration/short_set.txt \
    tools/*.sh "$directory/my repository")
cd -- "$directory/my repository" || exit 1

# Neither the caller's repository nor the caller's settings may be used.
# shellcheck disable=SC2046  # several words
unset $(git rev-parse --local-env-vars)
export GIT_CONFIG_GLOBAL=/dev/null GIT_CONFIG_NOSYSTEM=1 XDG_CACHE_HOME=$directory/cache
export GIT_{AUTHOR,COMMITTER}_NAME=Test GIT_{AUTHOR,COMMITTER}_EMAIL=test@redlock.invalid
git init -q -b main

fail() {
    printf 'FAILED: %s\n' "$*" >&2
    sed 's/^/> /' -- "$directory/output" >&2
    exit 1
}

commit() { git add -A && git commit -q --allow-empty -m 'Change'; }

# exits_with <status> <command>...
exits_with() {
    local status=0
    "${@:2}" >"$directory/output" 2>&1 || status=$?
    [[ $status -eq $1 ]] || fail "${*:2} exited with $status"
}

said() { grep -qF -- "$1" "$directory/output" || fail "the output lacks: $1"; }

# runs <parts> <status> [argument...]: the stand-ins write their names to build/ran. By default the argument is --all.
runs() {
    local expected=$1 status=$2
    shift 2
    mkdir -p build && : >build/ran
    exits_with "$status" tests/run.sh --no-setup "${@:---all}"
    [[ $(xargs <build/ran) == "$expected" ]] || fail "it ran '$(xargs <build/ran)', not '$expected'"
}
