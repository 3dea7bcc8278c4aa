# shellcheck shell=bash disable=SC2154  # tests/run.sh names the running part's file
# SPDX-License-Identifier: Apache-2.0
# Compares what a part of tests/run.sh has skipped with allowed_skips.txt.

# skip <reason>
skip() { echo "skipped: $1" | note_skips; }

# noting_skips <command...>: for a script that prints "skipped: <reason>" itself.
noting_skips() {
    local status=0
    "$@" | tee "$skips_file.output" || status=$?
    { grep '^skipped: ' "$skips_file.output" || true; } | note_skips
    return "$status"
}

# Prints what the column "where" of the list can name.
this_machine() {
    # shellcheck disable=SC1091  # not a file of ours
    (. /etc/os-release 2>/dev/null && echo "$ID-${VERSION_ID:-}") || true
    [[ $EUID -eq 0 ]] || echo not-root
    unshare --mount --pid --fork true 2>/dev/null || echo no-namespaces
    command -v micromamba >/dev/null || echo no-micromamba
}

# matches_any <text> <patterns with commas between them>
matches_any() {
    local pattern patterns
    IFS=, read -r -a patterns <<<"$2"
    for pattern in "${patterns[@]}"; do
        # shellcheck disable=SC2053  # it is a pattern
        [[ $1 != $pattern ]] || return 0
    done
    return 1
}

# verdict_on_skip <part> <what was skipped> <fact about the machine>...: prints fine, incomplete or forbidden.
verdict_on_skip() {
    local part=$1 skipped=$2 verdict parts where pattern fact
    shift 2
    while read -r verdict parts where pattern; do
        # shellcheck disable=SC2053  # it is a pattern
        [[ $verdict == @(fine|incomplete) && $skipped == $pattern ]] || continue
        matches_any "$part" "$parts" || continue
        for fact in "$@" unknown; do
            if matches_any "$fact" "$where"; then echo "$verdict" && return; fi
        done
    done <tests/runner/allowed_skips.txt
    echo forbidden
}

# judge_skips <part> <file>: appends those that leave the run incomplete to build/skipped, and those that are not
# allowed to build/leg-reasons. Returns 1 if there is one of the second kind.
judge_skips() {
    local line facts status=0
    mapfile -t facts < <(this_machine)
    while IFS= read -r line; do
        case $(verdict_on_skip "$1" "${line#skipped: }" "${facts[@]}") in
        incomplete) echo "$line" >>build/skipped ;;
        forbidden)
            echo "$line (not in tests/runner/allowed_skips.txt)" >>build/leg-reasons
            status=1
            ;;
        esac
    done < <(sort -u -- "$2")
    return "$status"
}
