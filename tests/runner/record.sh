# shellcheck shell=bash
# SPDX-License-Identifier: Apache-2.0
# Remembers which parts of tests/run.sh --all have passed, and on which state of the files. Checkouts share the record.

record=${XDG_CACHE_HOME:-${HOME:-/root}/.cache}/redlock/passed
documents='^(docs/.*[.](md|svg)|[^/]*[.]md|.*/(README|RESULTS)[.]md)$'

# If git refuses the checkout, as it does for another user, all files count.
project_files() {
    [[ -e .git ]] && git ls-files -z --cached --others --exclude-standard 2>/dev/null && return
    find . \( -path ./build -o -name .git -o -name __pycache__ \) -prune -o -type f -printf '%P\0'
}

contents_of() {
    local file
    sha256sum -- "$@"
    for file in "$@"; do [[ ! -x $file ]] || echo "$file"; done
}
change_times_of() { stat -c '%z %n' -- "$@"; }

# hashes_of <function>: hashes what it prints for everything but the documents, and then for the documents.
hashes_of() {
    local file code=() pages=()
    while IFS= read -r -d '' file; do
        [[ -f $file ]] || continue # git still lists a file that was deleted
        if [[ $file =~ $documents ]]; then pages+=("$file"); else code+=("$file"); fi
    done < <(project_files | LC_ALL=C sort -zu)
    echo "$("$1" "${code[@]}" | sha256sum | cut -c 1-20) $("$1" tests/run.sh "${pages[@]}" | sha256sum | cut -c 1-20)"
}

# entry_of <part> <hashes> <run>: prints the file that says that the part has passed.
entry_of() {
    local entry=$record/${2% *}/$3-$1
    if [[ " ${legs_of_documents[*]:-} " == *" $1 "* ]]; then entry+=-${2#* }; fi
    if [[ " ${legs_of_the_day[*]:-} " == *" $1 "* ]]; then entry+=-$today; fi
    echo "$entry"
}
today=$(date -u +%F)

# finding_of <part> <hashes>: prints the file that keeps the failure of a part of the day. Another day tries other
# seeds and mutants, so its pass must not hide that.
finding_of() { echo "$record/${2% *}/failed-$1"; }

# Prints the checkout's commit, or nothing if it has uncommitted changes.
clean_commit() {
    local changes
    if [[ -e .git ]] && changes=$(git status --porcelain 2>/dev/null) && [[ -z $changes ]]; then
        git rev-parse -q --verify HEAD || true
    fi
}
