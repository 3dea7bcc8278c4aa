# shellcheck shell=bash
# SPDX-License-Identifier: Apache-2.0
# Shows that a long step is still running. Scripts source this file.

# <step> | show_progress <prefix> <state>: shows the state and the seconds so far, until its input ends. Each
# line of input is a new state. A terminal gets one line, which is updated in place and finally erased. A log
# gets a line every three seconds. A step that ends at once shows nothing.
show_progress() {
    local prefix=$1 state=$2 began=$SECONDS shown=$SECONDS interval=3 format='%s\n' line='' part status
    if [[ -t 2 && ${TERM:-dumb} != dumb ]]; then
        interval=1
        format='\r\033[K%.79s' # a line that wraps could not be erased
    fi
    while true; do
        status=0
        IFS= read -r -t 0.5 part || status=$?
        line+=$part # a timeout may come in the middle of a line
        if [[ $status -eq 0 ]]; then
            state=$line
            line=
        elif [[ $status -le 128 ]]; then
            break
        fi
        if ((SECONDS - shown >= interval)); then
            shown=$SECONDS
            # shellcheck disable=SC2059  # one of the two formats above
            printf "$format" "$prefix: $state ($((SECONDS - began)) s)" >&2
        fi
    done
    [[ $interval -ne 1 || $shown -eq $began ]] || printf '\r\033[K' >&2
}
