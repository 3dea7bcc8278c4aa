# shellcheck shell=bash
# SPDX-License-Identifier: Apache-2.0
# Completions for redlock(1).

_redlock() {
    local current=${COMP_WORDS[COMP_CWORD]#=} line=" $COMP_LINE" words=() last previous word subcommand='' i options
    COMPREPLY=()
    # bash splits words at : and =. Keep the first part of each, but treat --flag=value as two words.
    for word in "${COMP_WORDS[@]:0:COMP_CWORD+1}"; do
        if [[ $line == [[:space:]]* || ($word == = && ${words[*]: -1} == --*) ]]; then words+=("$word"); fi
        line=${line#*"$word"}
    done
    last=$((${#words[@]} - 1))
    previous=${words[last - 1]}
    for ((i = 1; i < last; ++i)); do
        word=${words[i]}
        case $word in
        run | check | list | inspect | watch | break | wills)
            subcommand=$word
            break
            ;;
        esac
    done
    case $previous in
    --nodes-file | --password-file | --sentinel-password-file | --ca | --cert | --key | --metrics-file)
        mapfile -t COMPREPLY < <(compgen -f -- "$current")
        return
        ;;
    --nodes | --user | --sentinel-user | --node-timeout | --quarantine | --server-name | --tls-verify | --ttl | -w | --wait | -E | --kill-after | --interval | --count | \
        --connect-timeout | --fence-ttl | --fence-suffix | --queue-suffix | --meta-prefix | --shards | --accept | --hold | --max-time | --stop-time | --permits | --also | --timeout | --conflict-exit-code | -c | --command)
        return
        ;;
    esac
    options='--nodes --nodes-file --user --password-file --node-timeout --quarantine --ca --cert --key --server-name --tls-verify --verbose --help'
    options+=' --connect-timeout --fence-ttl --fence-suffix --queue-suffix --meta-prefix --sentinel-user --sentinel-password-file'
    case $subcommand in
    run)
        # The lock's name is followed by a command and its arguments.
        for ((++i; i < last; ++i)); do
            case ${words[i]} in
            -n | --nonblock | --nb | -s | --shared | -x | -e | --exclusive | -o | --close | --single-child | -v | -vv | --verbose) ;;
            -*) ((++i)) ;;
            *)
                while [[ ${words[i + 1]} == --also ]] && ((i + 2 < last)); do ((i += 2)); done
                [[ ${words[i + 1]} != -- ]] || ((++i))
                if ((i + 1 == last)) && [[ $current == -* && $previous != -- ]]; then
                    mapfile -t COMPREPLY < <(compgen -W '--also --command' -- "$current")
                elif ((i + 1 == last)); then
                    mapfile -t COMPREPLY < <(compgen -c -- "$current")
                else
                    mapfile -t COMPREPLY < <(compgen -f -- "$current")
                fi
                return
                ;;
            esac
        done
        options+=' --ttl --wait --nonblock --conflict-exit-code --kill-after --hold --also --command --exclusive --close --metrics-file'
        options+=' --shared --permits --single-child --stop-time --max-time'
        ;;
    check) options+=' --json --shards --accept' ;;
    inspect) options+=' --json' ;;
    watch) options+=' --interval --count' ;;
    list) options+=' --all --json' ;;
    break) options+=' --yes --force' ;;
    wills)
        options+=' --watch --shards'
        if [[ $current != -* ]]; then
            mapfile -t COMPREPLY < <(compgen -d -- "$current")
            return
        fi
        ;;
    *) options+=' --version run check list inspect watch break wills' ;;
    esac
    mapfile -t COMPREPLY < <(compgen -W "$options" -- "$current")
}
complete -F _redlock redlock
