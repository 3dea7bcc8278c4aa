#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Builds the tests with g++ and runs them, on Debian or Ubuntu. Installs missing packages first.
# It needs GCC 16 and CMake 4.4. tools/toolchain.sh gets them from apt, or with micromamba from conda-forge.
#
#   tests/run.sh                  unit tests, simulations, and integration tests on private Redis servers
#   tests/run.sh --gate           what CI runs for each change: the linters, the sanitizers and most tests
#   tests/run.sh --all            for each night: all repeatable checks not marked "long", but the other systems
#                                 only if their code or the build has changed
#   tests/run.sh --release        the same, with the other systems in any case
#   tests/run.sh --long           the same, and the tests that take hours
#   tests/run.sh --search         one round of fresh schedules, fuzzing, chaos and planted defects; adds to tests/findings.txt
#   tests/run.sh --status         lists what a release still needs on these files
#   tests/run.sh --afresh         ignores which parts have passed
#   tests/run.sh --leg NAME       only that part (may be repeated); with --long, as that run does it
#   tests/run.sh --fuzz SECONDS   only the fuzz targets, each for that long
#   tests/run.sh --chaos SECONDS  only fault injection on real nodes and clients, for that long (3 or more)
#   tests/run.sh --no-setup       installs nothing
#
# --all, --release and --long skip each part that has passed on the files that it reads, so you can stop and continue them.
#
# The exit status is 1 if a part has failed, or has skipped something that tests/runner/allowed_skips.txt does not list.
# It is also 1 for --search while a finding is open, and for --status if it lists something. A wrong option gives 2.
set -euo pipefail

cd -- "$(dirname -- "${BASH_SOURCE[0]}")/.."
fuzz_seconds=60
chaos_seconds=60
declare -A needs=()

# shellcheck source=tests/runner/build.sh
. tests/runner/build.sh
# shellcheck source=tests/runner/legs.sh
. tests/runner/legs.sh
# shellcheck source=tests/runner/search.sh
. tests/runner/search.sh
# shellcheck source=tests/runner/record.sh
. tests/runner/record.sh
# shellcheck source=tests/runner/skips.sh
. tests/runner/skips.sh

# --- parts in the background ----------------------------------------------------------------------------

declare -A background_pids=()

# The parts run one at a time, at the lowest priority. Each gets its own process group, so that it can be ended with this
# script.
start_in_background() {
    set -m
    (
        chrt --idle --pid 0 "$BASHPID" || renice -n 19 -p "$BASHPID" || true
        exec {turn}<build/skips
        flock "$turn"
        skips_file=build/skips/$1
        is_in_background=yes
        began=$SECONDS
        "leg_${1//-/_}"
        echo "it ran for $((SECONDS - began)) s in the background"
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
    describe 'The parts of --all' "${all_legs[@]}"
    describe 'The parts that --long adds' "${long_legs[@]}"
    describe 'The parts of --search' "${search_legs[@]}"
    describe 'Other parts' asan suites tests
    printf '\nThe parts of --gate: %s\n' "${gate_legs[*]}"
}

# describe <title> <part>...
describe() {
    local leg
    printf '\n%s:\n' "$1"
    for leg in "${@:2}"; do printf '  %-12s %s\n' "$leg" "${about[$leg]}"; done
}

legs=()
setup=yes
gate=no
all=no
release=no
long=no
search=no
afresh=no
counts=yes # whether a pass goes into the record
while [[ $# -gt 0 ]]; do
    case $1 in
    --gate) gate=yes ;;
    --all) all=yes ;;
    --release) all=yes release=yes ;;
    --long) all=yes release=yes long=yes ;;
    --search) search=yes ;;
    --status)
        open=$(lacking)
        echo "${open:-These files have passed all that a release needs.}"
        [[ -z $open ]]
        exit
        ;;
    --afresh) afresh=yes ;;
    --no-setup) setup=no ;;
    --fuzz)
        if [[ ! ${2:-} =~ ^[1-9][0-9]*$ ]]; then
            printf -- '--fuzz needs a number of seconds, not "%s"\n' "${2:-}" >&2
            exit 2
        fi
        fuzz_seconds=$2 counts=no
        legs+=(fuzz)
        shift
        ;;
    --chaos)
        if [[ ! ${2:-} =~ ^[1-9][0-9]{0,5}$ || $2 -lt 3 ]]; then
            printf -- '--chaos needs a number of seconds from 3 to 999999, not "%s"\n' "${2:-}" >&2
            exit 2
        fi
        chaos_seconds=$2 counts=no
        legs+=(chaos)
        shift
        ;;
    --leg)
        if [[ -z ${2:-} || -z ${about[$2]:-} ]]; then
            printf -- '--leg needs a part that --help lists, not "%s"\n' "${2:-}" >&2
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

[[ $all == no && $search == no ]] || gate=no # .ci/run passes --gate with these too

is_whole=no # whether the options stand for all parts of --all or --search
if [[ ${#legs[@]} -gt 0 ]]; then
    : # named parts override the lists
elif [[ $all == yes || $search == yes ]]; then
    is_whole=yes
    [[ $all == no ]] || legs+=("${all_legs[@]}")
    [[ $long == no ]] || legs+=("${long_legs[@]}")
    [[ $search == no ]] || legs+=("${search_legs[@]}")
elif [[ $gate == yes ]]; then
    legs=("${gate_legs[@]}")
    echo 'With empty caches, this takes up to 20 minutes on two cores.'
else
    legs=(tests)
    counts=no
    echo 'The first run takes about seven minutes on two cores, mostly for installing and compiling.'
fi

# --- what has passed before -----------------------------------------------------------------------------

declare -A entries=() change_times=() rounds=()
times=()
missing=()
postponed=()
for leg in "${legs[@]}"; do
    hash=none run=all
    if [[ $counts == yes ]]; then
        change_times[$leg]=$(hash_of change_times_of "$leg")
        hash=$(hash_of contents_of "$leg")
    fi
    if [[ " ${search_legs[*]:-} " == *" $leg "* ]]; then
        rounds[$leg]=$({ open_rounds "$leg" "$hash" && date -u +%u; } | sed -n 1p)
        run=round${rounds[$leg]}
    elif [[ $long == yes ]]; then
        run=long
    fi
    entries[$leg]=$(entry_of "$leg" "$run" "$hash")
    if [[ $is_whole == yes && $afresh == no && $run != round* && -e ${entries[$leg]} ]]; then
        echo "$leg has passed on these files"
    elif [[ $is_whole == yes && $afresh == no && $release == no ]] && can_wait_for_release "$leg"; then
        postponed+=("$leg")
    else
        missing+=("$leg")
    fi
done
legs=("${missing[@]}")
[[ ${#postponed[@]} -eq 0 ]] || echo "left for --release: ${postponed[*]}"

# --- running the parts ----------------------------------------------------------------------------------

# use_toolchain <tool>...
use_toolchain() {
    local options=() commands
    [[ $setup == yes ]] || options=(--no-setup)
    commands=$(tools/toolchain.sh "${options[@]}" "$@")
    eval "$commands"
}

groups=()
for leg in "${legs[@]}"; do read -r -a groups <<<"${groups[*]} ${needs[$leg]:-${usual_needs:-}}"; done
[[ ${#legs[@]} -le 1 ]] || groups+=(cache)
[[ " ${groups[*]} " != *' build '* ]] || use_toolchain g++ cmake
[[ $setup == no || ${#legs[@]} -eq 0 ]] || tools/setup.sh "${groups[@]}"
[[ " ${groups[*]} " != *' build '* ]] || use_toolchain g++ cmake clang # the setup may have installed clang, or older tools

# Keep the checkout's path out of ccache's hash, so that checkouts share their results.
export CCACHE_BASEDIR=$PWD CCACHE_NOHASHDIR=1

# run_leg <part>: sets `status`. It must not be called in a condition, where -e has no effect.
run_leg() {
    local has_run=${background_pids[$1]:-}
    status=0
    set +e
    [[ -z $has_run ]] || finish_in_background "$1" || status=$?
    if [[ $status -eq 0 && (-z $has_run || " ${prebuilt_legs[*]:-} " == *" $1 "*) ]]; then
        (
            set -e
            skips_file=build/skips/$1
            round=${rounds[$1]:-}
            "leg_${1//-/_}"
        )
        status=$?
    fi
    set -e
    judge_skips "$1" "build/skips/$1" || status=1
}

# record_leg <part>: none of its files may have changed since this run began, even if it was changed back.
record_leg() {
    if [[ ${change_times[$1]} != "$(hash_of change_times_of "$1")" ]]; then
        echo "$1 does not count, because its files have changed meanwhile" >>build/skipped
        return
    fi
    local entry passed=("${entries[$1]}")
    if is_system_leg "$1"; then passed+=("$(system_entry_of "$1")") && rm -f -- "$record/$1-failed"; fi
    for entry in "${passed[@]}"; do
        { mkdir -p -- "${entry%/*}" && touch -- "$entry"; } || echo "cannot record that $1 has passed" >&2
    done
}

failed=()
mkdir -p build/skips
: >build/skipped
: >build/failures
for leg in "${legs[@]}"; do : >"build/skips/$leg"; done
for leg in "${background_legs[@]}" "${prebuilt_legs[@]}"; do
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
    times+=("$leg" "$((SECONDS - began))")
    if [[ $status -ne 0 ]]; then
        failed+=("$leg")
        [[ $counts == no ]] || rm -f -- "${entries[$leg]}" "${entries[$leg]%/*}/all"
        if is_system_leg "$leg"; then mkdir -p -- "$record" && touch -- "$record/$leg-failed"; fi
        { sed 's/^/  /' build/leg-reasons && failed_tests; } >>build/failures || true
        printf -- '--- %s FAILED after %d s\n' "$leg" "$((SECONDS - began))"
        continue
    fi
    if [[ $counts == yes && $(wc -l <build/skipped) -eq $gaps_before ]]; then record_leg "$leg"; fi
    # The gate and the run without options end with ctest's summary.
    [[ $leg == @(suites|tests) ]] || printf -- '--- %s passed in %d s\n' "$leg" "$((SECONDS - began))"
done

if [[ $is_whole == yes && ${#times[@]} -gt 0 ]]; then
    printf '\n'
    printf '%-12s %5d s\n' "${times[@]}" 'in all' "$SECONDS"
fi
if [[ -s build/skipped ]]; then
    printf '\nThis run is incomplete:\n'
    sort -u build/skipped
fi
if [[ ${#failed[@]} -gt 0 ]]; then
    printf '\nFAILED: %s\n' "${failed[*]}"
    cat -- build/failures
    exit 1
fi
if [[ $is_whole == yes && $all == yes && ! -s build/skipped ]]; then
    echo "All parts have passed on these files${postponed[*]:+, except those left for --release}."
fi
# A new round tries other cases, so its pass must not hide what an earlier one has found.
if [[ $search == yes ]] && open_findings | grep .; then exit 1; fi
