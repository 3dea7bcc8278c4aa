#!/usr/bin/env bash
# SPDX-License-Identifier: Apache-2.0
# Checks that the manual page is valid and lists every option, and that the completions match the program.
set -euo pipefail

redlock=$1
tools=$(dirname -- "${BASH_SOURCE[0]}")/../../tools/command

fail() {
    printf 'FAILED: %s\n' "$*" >&2
    exit 1
}

options=$(for subcommand in '' run check list inspect watch break wills; do
    "$redlock" ${subcommand:+"$subcommand"} --help
done | grep -oE '^ +(-[a-zA-Z],)?--[a-z-]+' | grep -oE -e '--[a-z-]+' | sort -u)
for option in $options; do
    case $option in --help | --version | --timeout) continue ;; esac
    grep -qE -e "Fl .*-${option#--}( |\$)|, -${option#--}( |\$)" "$tools/redlock.1" || fail "the manual page lacks $option"
    grep -q -e "$option" "$tools/redlock.bash" || fail "the completions lack $option"
done
if command -v mandoc >/dev/null; then
    problems=$(mandoc -T lint -W warning "$tools/redlock.1") || fail "$problems"
else
    echo 'skipped: the manual page, because mandoc is not installed'
fi

help=$("$redlock" run --help)
for fact in 'TIME is in seconds' REDLOCK_{NAME,FENCING_TOKEN,PERMIT} '^ *'{1,124,125,126,127}' ' '\* \* \* redlock run'; do
    grep -q -e "$fact" <<<"$help" || fail "run --help lacks $fact"
done

# complete_words <word>...: what a shell offers for the last word. bash splits words at : and =.
complete_words() {
    bash -c '
        source "$1"; shift
        COMP_LINE=$*
        read -ra COMP_WORDS < <(sed "s/[:=]/ & /g" <<<"$COMP_LINE")
        COMP_CWORD=$((${#COMP_WORDS[@]} - 1))
        _redlock
        printf "%s\n" "${COMPREPLY[@]}"' complete "$tools/redlock.bash" "$@"
}
[[ $(complete_words redlock insp) == inspect ]] || fail 'inspect is not completed'
[[ $(complete_words redlock run --kill) == --kill-after ]] || fail 'an option is not completed'
[[ $'\n'$(complete_words redlock run --ttl 5s a -- tru)$'\n' == *$'\n'true$'\n'* ]] || fail 'a command is not completed'
[[ $(complete_words redlock run --ttl=5s a:b -- redis-cl) == *redis-cli* ]] || fail 'a colon in the name confuses it'
[[ $(complete_words redlock --nodes-file=/dev/nul) == /dev/null ]] || fail 'a file after = is not completed'
[[ $(complete_words redlock run a --al) == --also ]] || fail '--also is not completed after the name'
[[ $(complete_words redlock run a dd if=/dev/nul) == /dev/null ]] || fail "the command's file is not completed"
[[ $(complete_words redlock run -s a redis-cl) == *redis-cli* ]] || fail '-s is taken to have a value'
[[ $(complete_words redlock list a: --js) == --json ]] || fail 'a final colon confuses it'
