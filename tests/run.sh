#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Builds the tests with g++ and runs them, on Debian or Ubuntu. Installs missing packages first.
#
#   tests/run.sh                  unit tests, simulations, and integration tests on private Redis servers
#   tests/run.sh --gate           what CI runs for each change: the linters, the sanitizers and most tests
#   tests/run.sh --all            for each night and each release: all checks not marked "long"
#   tests/run.sh --long           everything, including the tests that take hours
#   tests/run.sh --afresh         ignores which parts have passed or failed on these files
#   tests/run.sh --leg NAME       only that part (may be repeated); with --gate or --long, as that run does it
#   tests/run.sh --fuzz SECONDS   only the fuzz targets, each for that long
#   tests/run.sh --chaos SECONDS  only fault injection on real nodes and clients, for that long (3 or more)
#   tests/run.sh --no-setup       installs nothing
#
# --all and --long run only the parts that have not yet passed on these files, so you can stop and continue them.
#
# Ends with ctest's summary. The exit status is 1 if a part has failed, or has skipped something that
# tests/runner/allowed_skips.txt does not list.
set -euo pipefail

cd -- "$(dirname -- "${BASH_SOURCE[0]}")/.."
fuzz_seconds=
chaos_seconds=60

# shellcheck source=tests/runner/build.sh
. tests/runner/build.sh
# shellcheck source=tests/runner/legs.sh
. tests/runner/legs.sh
# shellcheck source=tests/runner/record.sh
. tests/runner/record.sh
# shellcheck source=tests/runner/skips.sh
. tests/runner/skips.sh

# --- parts in the background ----------------------------------------------------------------------------

# These parts only compute and have no deadlines, and the others often leave a processor idle. So --gate and --all
# start them first, at the lowest priority.
background_legs=(model tidy)
declare -A background_pids=()

# The part gets its own process group, so that it can be ended with this script.
start_in_background() {
    set -m
    (
        chrt --idle --pid 0 "$BASHPID" || renice -n 19 -p "$BASHPID" || true
        skips_file=build/skips/$1
        "leg_$1"
    ) </dev/null >"build/$1.log" 2>&1 &
    background_pids[$1]=$!
    set +m
    trap end_background_legs EXIT
}

finish_in_background() {
    local status=0
    wait "${background_pids[$1]}" || status=$?
    unset "background_pids[$1]"
    cat -- "build/$1.log"
    return "$status"
}

end_background_legs() {
    local pid
    for pid in "${background_pids[@]}"; do kill -- "-$pid" 2>/dev/null || true; done
}

# --- the options ----------------------------------------------------------------------------------------

usage() {
    sed -n '3,/^set /s/^# \{0,1\}//p' "${BASH_SOURCE[0]}"
    local leg
    printf '\nThe parts:\n'
    for leg in "${legs_in_order[@]}"; do
        printf '  %-12s %s\n' "$leg" "${about[$leg]}"
    done
    printf '\nThe parts of --gate: %s\n' "${gate_legs[*]}"
}

legs=()
setup=yes
gate=no
all=no
long=no
afresh=no
while [[ $# -gt 0 ]]; do
    case $1 in
    --gate) gate=yes ;;
    --all) all=yes ;;
    --long) all=yes long=yes ;;
    --afresh) afresh=yes ;;
    --no-setup) setup=no ;;
    --fuzz)
        if [[ ! ${2:-} =~ ^[1-9][0-9]*$ ]]; then
            printf -- '--fuzz needs a number of seconds\n' >&2
            exit 2
        fi
        fuzz_seconds=$2
        legs+=(fuzz)
        shift
        ;;
    --chaos)
        if [[ ! ${2:-} =~ ^[1-9][0-9]{0,5}$ || $2 -lt 3 ]]; then
            printf -- '--chaos needs a number of seconds from 3 to 999999, not "%s"\n' "${2:-}" >&2
            exit 2
        fi
        chaos_seconds=$2
        legs+=(chaos)
        shift
        ;;
    --leg)
        if [[ -z ${2:-} || -z ${about[$2]:-} ]]; then
            printf 'unknown part "%s"; the parts are: %s\n' "${2:-}" "${legs_in_order[*]}" >&2
            exit 2
        fi
        legs+=("$2")
        shift
        ;;
    -h | --help)
        usage
        exit 0
        ;;
    *)
        printf 'unknown option "%s"; see --help\n' "$1" >&2
        exit 2
        ;;
    esac
    shift
done

[[ $all == no ]] || gate=no # .ci/run --all passes both

# Names the run in the record. It is empty if the parts do less than in --all.
run=all
[[ $long == no ]] || run=long
[[ $gate == no && -z $fuzz_seconds ]] || run=

if [[ -z $fuzz_seconds ]]; then
    fuzz_seconds=15
    [[ $long == no ]] || fuzz_seconds=120
fi

is_whole=no # whether this run is all that a release needs
if [[ ${#legs[@]} -gt 0 ]]; then
    : # named parts override --gate and --all
elif [[ $all == yes ]]; then
    is_whole=yes
    for leg in "${legs_in_order[@]}"; do
        case $leg in
        asan | suites | tests | chaos) ;; # asan-ubsan and main include these
        tsan | posix | long) [[ $long == no ]] || legs+=("$leg") ;;
        *) legs+=("$leg") ;;
        esac
    done
    [[ $long == yes ]] || echo 'With empty caches, this takes about four hours on two cores.'
elif [[ $gate == yes ]]; then
    legs=("${gate_legs[@]}")
    echo 'With empty caches, this takes up to 25 minutes on two cores.'
else
    legs=(tests)
    run=
    echo 'The first run takes about ten minutes on two cores, mostly for installing and compiling.'
fi

state=
if [[ -n $run ]]; then
    change_times=$(hashes_of change_times_of)
    state=$(hashes_of contents_of)
fi
if [[ $is_whole == yes ]]; then
    rm -f build/all-passed
    tested_commit=$(clean_commit)
    missing=()
    for leg in "${legs[@]}"; do
        if [[ $afresh == no && -e $(entry_of "$leg" "$state" "$run") ]]; then
            echo "$leg has passed on these files"
        else
            missing+=("$leg")
        fi
    done
    legs=("${missing[@]}")
fi

# --- running the parts ----------------------------------------------------------------------------------

if [[ $setup == yes && ${#legs[@]} -gt 0 ]]; then
    groups=()
    for leg in "${legs[@]}"; do read -r -a groups <<<"${groups[*]} ${needs[$leg]}"; done
    [[ ${#legs[@]} -eq 1 ]] || groups+=(cache)
    tools/setup.sh "${groups[@]}"
fi

# Keep the checkout's path out of ccache's hash, so that checkouts share their results.
export CCACHE_BASEDIR=$PWD CCACHE_NOHASHDIR=1

# run_leg <part>: sets `status`. It must not be called in a condition, where -e has no effect.
run_leg() {
    local finding
    finding=$(finding_of "$1" "$state")
    [[ -z $run || $afresh == no ]] || rm -f -- "$finding"
    if [[ -n $run && -e $finding ]]; then
        cat -- "$finding" >>build/leg-reasons
        status=1
        return
    fi
    set +e
    if [[ -n ${background_pids[$1]:-} ]]; then
        finish_in_background "$1"
    else
        (
            set -e
            skips_file=build/skips/$1
            "leg_${1//-/_}"
        )
    fi
    status=$?
    set -e
    judge_skips "$1" "build/skips/$1" || status=1
}

# record_leg <part>: no file may have changed since this run began, even if it was changed back.
record_leg() {
    local entry
    entry=$(entry_of "$1" "$state" "$run")
    if [[ $(entry_of "$1" "$change_times" "$run") != "$(entry_of "$1" "$(hashes_of change_times_of)" "$run")" ]]; then
        echo "$1 does not count, because files have changed meanwhile" >>build/skipped
    elif ! { mkdir -p -- "${entry%/*}" && touch -- "$entry"; }; then
        echo "cannot record that $1 has passed" >&2
    fi
}

# record_failure <part>
record_failure() {
    local finding
    finding=$(finding_of "$1" "$state")
    rm -f -- "$(entry_of "$1" "$state" "$run")"
    [[ " ${legs_of_the_day[*]:-} " == *" $1 "* && ! -e $finding ]] || return 0
    mkdir -p -- "${finding%/*}"
    { echo "$1 has failed on these files on $today; mend that, or pass --afresh" && cat build/leg-reasons; } >"$finding"
}

failed=()
mkdir -p build/skips
: >build/skipped
: >build/failures
for leg in "${legs[@]}"; do : >"build/skips/$leg"; done
for leg in "${background_legs[@]}"; do
    if [[ ($gate == yes || $all == yes) && " ${legs[*]} " == *" $leg "* ]]; then start_in_background "$leg"; fi
done
for index in "${!legs[@]}"; do
    leg=${legs[$index]}
    printf '\n=== %d of %d, after %d s: %s (%s)\n' \
        "$((index + 1))" "${#legs[@]}" "$SECONDS" "$leg" "${about[$leg]}"
    began=$SECONDS
    gaps_before=$(wc -l <build/skipped)
    touch build/leg-began
    : >build/leg-reasons
    run_leg "$leg"
    if [[ $status -ne 0 ]]; then
        failed+=("$leg")
        rm -f build/all-passed
        [[ -z $run ]] || record_failure "$leg"
        { sed 's/^/  /' build/leg-reasons && failed_tests; } >>build/failures || true
        printf -- '--- %s FAILED after %d s\n' "$leg" "$((SECONDS - began))"
        continue
    fi
    if [[ -n $run && $(wc -l <build/skipped) -eq $gaps_before ]]; then record_leg "$leg"; fi
    if [[ $((index + 1)) -lt ${#legs[@]} ]]; then printf -- '--- %s passed in %d s\n' "$leg" "$((SECONDS - began))"; fi
done

if [[ -s build/skipped ]]; then
    printf '\nThis run is incomplete:\n'
    sort -u build/skipped
    tested_commit=
fi
if [[ ${#failed[@]} -gt 0 ]]; then
    printf '\nFAILED: %s\n' "${failed[*]}"
    cat -- build/failures
    exit 1
fi
[[ $is_whole == no || -s build/skipped ]] || echo 'All parts have passed on these files.'
if [[ -n ${tested_commit:-} && $tested_commit == "$(clean_commit)" ]]; then echo "$tested_commit" >build/all-passed; fi
