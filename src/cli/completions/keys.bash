
# Completes keys from the store, and the command of a job as if dblock were not there.
_dblock_or_key() {
    local command=${COMP_WORDS[1]} word=$2 previous=$3 is_key= keys key at
    for ((at = 2; at < COMP_CWORD; at++)); do
        if [[ $command == run && ${COMP_WORDS[at]} == -- ]]; then
            if declare -F _command_offset >/dev/null; then
                _command_offset $((at + 1))
            fi
            return
        fi
    done
    if declare -F _get_comp_words_by_ref >/dev/null; then
        # Bash takes a colon or an equals sign for the end of a word.
        _get_comp_words_by_ref -n := -c word -p previous
    elif [[ $previous == "=" ]]; then
        previous=${COMP_WORDS[COMP_CWORD - 2]}
    fi
    if [[ $word == --key=* ]]; then
        previous=--key word=${word#--key=}
    fi
    case $previous in
        -k | --key) is_key=1 ;;
        OPTIONS_WITH_VALUE) ;;
        *)
            case $command in
                status | history | metrics | force-release | block | unblock | rerun | resolve | retire | check | renew | release)
                    [[ $word == -* ]] || is_key=1
                    ;;
            esac
            ;;
    esac
    if [[ -z $is_key ]]; then
        if [[ $3 == "=" ]]; then
            # The word before the equals sign says what kind of value this is.
            set -- "$1" "$2" "${COMP_WORDS[COMP_CWORD - 2]}"
        fi
        _dblock "$@"
        return
    fi
    # Otherwise bash offers file names if no key fits.
    compopt +o bashdefault +o default 2>/dev/null
    COMPREPLY=()
    # All at once, because the time that this loop takes must not count against the limit.
    keys=$(timeout 1 dblock status --keys --all 2>/dev/null)
    while IFS= read -r key; do
        if [[ -n $key && $key == "$word"* ]]; then
            printf -v key %q "$key"
            COMPREPLY+=("$key")
        fi
    done <<<"$keys"
    if declare -F __ltrim_colon_completions >/dev/null; then
        __ltrim_colon_completions "$word"
    fi
}
complete -F _dblock_or_key -o bashdefault -o default dblock
