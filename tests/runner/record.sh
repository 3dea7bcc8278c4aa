# shellcheck shell=bash disable=SC2154  # legs.sh and reads.sh have the tables
# SPDX-License-Identifier: Apache-2.0
# Remembers which parts of tests/run.sh have passed, and on which state of the files that they read. Checkouts share the
# record.

record=${XDG_CACHE_HOME:-${HOME:-/root}/.cache}/redlock/passed
read_by_all=$(echo tests/run.sh tests/runner/{allowed_skips.txt,build.sh,legs.sh,record.sh,results.py,skips.sh})

# If git refuses the checkout, as it does for another user, all files count.
project_files() {
    [[ -e .git ]] && git ls-files -z --cached --others --exclude-standard 2>/dev/null | tr '\0' '\n' && return
    find . \( -path ./build -o -name .git -o -name __pycache__ \) -prune -o -type f -printf '%P\n'
}

# Converts the patterns of reads.sh, one on each line.
as_regexes() { sed '/^$/d; s/[.]/[.]/g; s/[*]/.*/g; s,.*,^&(/|$),'; }

# Prints the project's files that the given ones include, and the sources that go with those headers.
includes_of() {
    grep -H '^ *#include "' -- "$@" |
        sed -E 's|^(.*)/[^/:]*: *#include "([^"]*)".*|\1/\2\ntests/\2|' | sort -u |
        sed -E 'p; s|[.]hpp$|.cpp|p; s|[.]cpp$|_parts.cpp|' | xargs -r -d '\n' realpath -eq --relative-base=. -- | grep -v '^/'
}

# files_of <part>: prints the files that it reads.
files_of() {
    local words files count=0
    words=$(tr -s ' ' '\n' <<<"$read_by_all ${reads[$1]:-*}")
    mapfile -t files < <(project_files | grep -Ef <(grep -v '^!' <<<"$words" | as_regexes) |
        grep -vEf <(sed -n 's/^!//p' <<<"$words" | as_regexes) | LC_ALL=C sort -u)
    while [[ $count -ne ${#files[@]} ]]; do
        count=${#files[@]}
        mapfile -t files < <({ printf '%s\n' "${files[@]}" && includes_of "${files[@]}" 2>/dev/null; } | LC_ALL=C sort -u)
    done
    printf '%s\n' "${files[@]}"
}

contents_of() {
    sha256sum -- "$@"
    find "${@/#/./}" -maxdepth 0 -perm -u+x
}
change_times_of() { stat -c '%z %n' -- "$@"; }

# hash_of <function> <part>: hashes what the function prints for the part's files.
hash_of() {
    local file files=()
    while IFS= read -r file; do
        [[ ! -f $file ]] || files+=("$file") # git still lists a file that was deleted
    done < <(files_of "$2")
    "$1" "${files[@]}" | sha256sum | cut -c 1-20
}

# entry_of <part> <run> <hash>: prints the file that says that the part has passed.
entry_of() { echo "$record/$1-$3/$2"; }

# open_rounds <part> <hash>: prints the rounds of the search that it has not passed, beginning with today's.
open_rounds() {
    local round today
    today=$(date -u +%u)
    for round in $(seq "$today" 7) $(seq 1 "$((today - 1))"); do
        [[ -e $(entry_of "$1" "round$round" "$2") ]] || echo "$round"
    done
}

last_release() { awk '/^[0-9]/ { last = $2 } END { print last }' tests/compat/releases.txt; }

is_system_leg() { [[ " ${system_legs[*]:-} " == *" $1 "* ]]; }

# system_entry_of <part>: prints the file that says that the part has passed on today's files for the systems.
system_entry_of() { entry_of "$1" systems "$(hash_of contents_of systems)"; }

# can_wait_for_release <part>: it tests another system, has not failed, and the systems' files are as in the last release
# or the part's last pass.
can_wait_for_release() {
    local commit paths changes
    is_system_leg "$1" && [[ ! -e $record/$1-failed ]] || return 1
    [[ ! -e $(system_entry_of "$1") ]] || return 0
    read -r -d '' -a paths <<<"${reads[systems]}" || true
    commit=$(last_release)
    changes=$(git diff -U0 "$commit" -- "${paths[@]}" 2>/dev/null) || return 1
    [[ -z $changes && -z $(git ls-files --others --exclude-standard -- "${paths[@]}") ]]
}

# Prints what a release still needs on these files.
lacking() {
    local leg count
    for leg in "${all_legs[@]}"; do
        [[ -e $(entry_of "$leg" all "$(hash_of contents_of "$leg")") ]] || echo "tests/run.sh --release still needs $leg"
    done
    for leg in "${search_legs[@]}"; do
        count=$(open_rounds "$leg" "$(hash_of contents_of "$leg")" | wc -l)
        [[ $count -eq 0 ]] || echo "tests/run.sh --search still needs $count of 7 rounds of $leg"
    done
    open_findings
}
