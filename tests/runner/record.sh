# shellcheck shell=bash
# SPDX-License-Identifier: Apache-2.0
# Remembers which parts of tests/run.sh --all have passed, and on which state of the files. Checkouts share the record.

record=${XDG_CACHE_HOME:-${HOME:-/root}/.cache}/redlock/passed
documents='^(docs/.*[.](md|svg)|[^/]*[.]md|.*/README[.]md)$'

project_files() {
    if [[ -e .git ]]; then
        git ls-files -z --cached --others --exclude-standard
    else
        find . -path ./build -prune -o -name __pycache__ -prune -o -type f -printf '%P\0'
    fi
}

# hash_of_files <grep argument>...: hashes the names, contents and run bits of the files that grep selects.
hash_of_files() {
    local file files=()
    while IFS= read -r -d '' file; do
        [[ ! -f $file ]] || files+=("$file") # git still lists a file that was deleted
    done < <(project_files | grep -zE "$@" | LC_ALL=C sort -zu)
    {
        sha256sum -- /dev/null "${files[@]}"
        for file in "${files[@]}"; do [[ ! -x $file ]] || echo "$file"; done
    } | sha256sum | cut -c 1-20
}

# Prints two hashes: that of everything but the documents, and that of the documents.
state_of_files() { echo "$(hash_of_files -v "$documents") $(hash_of_files "$documents")"; }

# entry_of <part> <state> <run>: prints the file that says that the part has passed.
entry_of() {
    local entry=$record/${2% *}/$3-$1
    if [[ " ${legs_of_documents[*]:-} " == *" $1 "* ]]; then entry+=-${2#* }; fi
    if [[ " ${legs_of_the_day[*]:-} " == *" $1 "* ]]; then entry+=-$today; fi
    echo "$entry"
}
today=$(date -u +%F)

# Prints the checkout's commit, or nothing if it has uncommitted changes.
clean_commit() {
    local changes
    if [[ -e .git ]] && changes=$(git status --porcelain 2>/dev/null) && [[ -z $changes ]]; then
        git rev-parse -q --verify HEAD || true
    fi
}
