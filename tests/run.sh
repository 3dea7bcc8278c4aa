#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Builds the tests with g++ and runs them, on Debian or Ubuntu. Installs missing packages first.
#
#   tests/run.sh                  unit tests, simulations, and integration tests on private Redis servers
#   tests/run.sh --gate           what CI runs for each change: the linters, the sanitizers and most tests
#   tests/run.sh --all            what CI runs each night, and what a release needs: all checks not marked "long"
#   tests/run.sh --long           everything, including the tests that take hours
#   tests/run.sh --leg NAME       only that part (may be repeated); with --gate or --long, as that run does it
#   tests/run.sh --fuzz SECONDS   only the fuzz targets, each for that long
#   tests/run.sh --chaos SECONDS  only fault injection on real nodes and clients, for that long (3 or more)
#   tests/run.sh --no-setup       installs nothing
#
# Ends with ctest's summary. The exit status is 1 if any part failed. A skipped part is no failure.
set -euo pipefail

cd -- "$(dirname -- "${BASH_SOURCE[0]}")/.."
fuzz_seconds=
chaos_seconds=60

# shellcheck source=tests/runner/build.sh
. tests/runner/build.sh
# shellcheck source=tests/runner/legs.sh
. tests/runner/legs.sh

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

# --- the record for tools/release.sh --------------------------------------------------------------------

# Prints the checkout's commit, or nothing if it has uncommitted changes.
clean_commit() {
    local changes
    if [[ -e .git ]] && changes=$(git status --porcelain 2>/dev/null) && [[ -z $changes ]]; then
        git rev-parse -q --verify HEAD || true
    fi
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
while [[ $# -gt 0 ]]; do
    case $1 in
    --gate) gate=yes ;;
    --all) all=yes ;;
    --long) all=yes long=yes ;;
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
    [[ $long == yes ]] || echo 'With empty caches, this takes about two and a half hours on two cores.'
elif [[ $gate == yes ]]; then
    legs=("${gate_legs[@]}")
    echo 'With empty caches, this takes about 25 minutes on two cores.'
else
    legs=(tests)
    echo 'The first run takes about 7 minutes on two cores, mostly for installing and compiling.'
fi

# --- running the parts ----------------------------------------------------------------------------------

if [[ $setup == yes ]]; then
    groups=()
    for leg in "${legs[@]}"; do read -r -a groups <<<"${groups[*]} ${needs[$leg]}"; done
    [[ ${#legs[@]} -eq 1 ]] || groups+=(cache)
    tools/setup.sh "${groups[@]}"
fi

# Keep the checkout's path out of ccache's hash, so that checkouts share their results.
export CCACHE_BASEDIR=$PWD CCACHE_NOHASHDIR=1

failed=()
reasons=()
said=()
mkdir -p build
: >build/skipped
if [[ $is_whole == yes ]]; then
    rm -f build/all-passed
    tested_commit=$(clean_commit)
fi
for leg in "${background_legs[@]}"; do
    if [[ ($gate == yes || $all == yes) && " ${legs[*]} " == *" $leg "* ]]; then start_in_background "$leg"; fi
done
for index in "${!legs[@]}"; do
    leg=${legs[$index]}
    printf '\n=== %d of %d, after %d s: %s (%s)\n' \
        "$((index + 1))" "${#legs[@]}" "$SECONDS" "$leg" "${about[$leg]}"
    began=$SECONDS
    touch build/leg-began
    : >build/leg-reasons
    set +e
    if [[ -n ${background_pids[$leg]:-} ]]; then
        finish_in_background "$leg"
    else
        # Use a subshell, because -e has no effect inside a condition.
        (
            set -e
            "leg_${leg//-/_}"
        )
    fi
    status=$?
    set -e
    if [[ $status -ne 0 ]]; then
        failed+=("$leg")
        mapfile -t -O "${#reasons[@]}" reasons < <(reasons_of_failure)
        mapfile -t -O "${#said[@]}" said < <(first_failures)
        printf -- '--- %s FAILED after %d s\n' "$leg" "$((SECONDS - began))"
    elif [[ $((index + 1)) -lt ${#legs[@]} ]]; then
        printf -- '--- %s passed in %d s\n' "$leg" "$((SECONDS - began))"
    fi
done

if [[ -s build/skipped ]]; then
    printf '\nThis run is incomplete:\n'
    sort -u build/skipped
    tested_commit=
fi
if [[ ${#failed[@]} -gt 0 ]]; then
    printf '\nFAILED: %s\n' "${failed[*]}"
    [[ ${#reasons[@]} -eq 0 ]] || printf '  %s\n' "${reasons[@]}"
    [[ ${#said[@]} -eq 0 ]] || printf '%s\n' "${said[@]}"
    exit 1
fi
if [[ -n ${tested_commit:-} && $tested_commit == "$(clean_commit)" ]]; then echo "$tested_commit" >build/all-passed; fi
