#!/bin/bash
# Plays one case of the tables next to this file, in the current directory. The argument is the
# case's title. Its steps are shell commands in variables of the same names, in upper case:
#
#   given    brings the problem about
#   shown    prints the advice
#   advice   is no command, but a line of that output with {} where the advice stands
#   harm     is optional, and succeeds if it can bring about what the advice warns of
#   follow   does what is in $advice; without this step, $advice is run as it is
#   cured    has conditions, one on each line, which all hold only once the advice is followed
set -u
title=$1
# Without a TERM, dblock would take the steps for jobs of cron.
export TERM=dumb

mkdir -p .config/dblock
echo "url = '${URL:-sqlite:$PWD/locks.db}'" >.config/dblock/config.toml

# Runs the statements in the arguments, or on standard input, as the server's administrator.
admin() {
    if (($#)); then $CLIENT <<<"$*"; else $CLIENT; fi
}

# Sends a command to the Redis of a case, and fails unless it answers with OK.
redis() {
    local reply
    exec 3<>"/dev/tcp/127.0.0.1/$PORT"
    printf 'AUTH %s\r\n%s\r\n' "$DBLOCK_PASSWORD" "$*" >&3
    read -r -u 3 && read -r -u 3 reply
    exec 3>&-
    [[ $reply == +OK* ]]
}

# Sets the clock of a case of file.txt to a day of March 2030 and a time, such as: at 1 02:00
at() {
    local now
    now=$(env -u LD_PRELOAD date +%s)
    printf '%+d\n' $(($(date -d "2030-03-$1 $2" +%s) - now)) >offset
    mv offset "$FAKETIME_TIMESTAMP_FILE"
}

# Waits until a command succeeds.
eventually() {
    for _ in {1..1000}; do
        "$@" >/dev/null 2>&1 && return
        sleep 0.05
    done
    return 1
}

# Writes a program of this name, with this shell script.
program() {
    printf '#!/bin/sh\n%s\n' "$2" >"$1"
    chmod +x "$1"
}

# Runs the commands of the crontab in the file $1 as cron would, and fails if one of them does.
cron() {
    local command
    while IFS= read -r command; do
        sh -c "$command" </dev/null || return
    done < <(sed -E -n '/^[0-9*]/{ s/^([^ ]+ +){5}//; s/([^\\])%.*/\1/; s/\\%/%/g; p; }' "$1")
}

# Starts `dblock run` with the given options in the background, and waits for its job to start.
# The job's pid is in the file `job`. It goes on while the file `running` exists.
hold() {
    rm -f job
    dblock run "$@" -- sh -c 'echo $$ >job; while test -e running; do sleep 0.05; done' &
    eventually test -s job
}

fail() {
    printf '%s: %s\n\n' "$title" "$1" >&2
    tail -n 40 ./*.log >&2
    exit 1
}

end_jobs() {
    rm -f running
    jobs -p | xargs -r kill 2>/dev/null
    wait
}
trap end_jobs EXIT
touch running

eval "$GIVEN" >1-given.log 2>&1
eval "$SHOWN" >2-shown.log 2>&1

# shellcheck disable=SC2153 # It comes from the environment.
before=${ADVICE%%\{\}*} after=${ADVICE#*\{\}}
found=$(grep -F -m 1 -e "$before" 2-shown.log) || fail "the output lacks: $before"
advice=${found#*"$before"}
if [[ -n $after ]]; then
    [[ $advice == *"$after"* ]] || fail "the output lacks: $after"
    advice=${advice%%"$after"*}
fi

is_cured() {
    local condition
    while IFS= read -r condition; do
        eval "$condition" </dev/null || return
    done <<<"$CURED"
}

eval "$HARM" >3-harm.log 2>&1 || fail "there is no harm"
is_cured >3-before.log 2>&1 && fail "there is no problem"
eval "${FOLLOW:-$advice}" >4-followed.log 2>&1 || fail "the advice fails: $advice"
is_cured >5-after.log 2>&1 || fail "the advice does not help: $advice"
[[ -z $HARM ]] || ! eval "$HARM" >6-harm.log 2>&1 || fail "the harm remains: $advice"
