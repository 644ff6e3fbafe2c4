# shellcheck shell=bash
# The commands of the cases that play weeks on a false clock. They log four aspects, each with its
# moments: the runs (job), the lines that cron would mail (mail), the status of `status --check`
# (check), and the metrics that alarms rely on (metrics).

# Day 1 is Monday, 1 March 2021, and Berlin's clocks change on day 28. The weeks are in the past,
# because 19563c4 fails with "Invalid argument" under a false clock that is far ahead.
FIRST_DAY=1614556800

# Only metrics that do not depend on how fast the case runs.
STEADY_METRICS='^dblock_(scheduled_keys|overdue_keys|troubled_keys|key_trouble|key_overdue|missed_due_times_total)[{ ]'

# One faketime lives as long as the case, and at its end removes the shared memory of all programs
# under this clock. support/faketime.rs explains the settings.
start_clock() {
    local library shared
    # Without the right to name a host, all programs would fail alike, and the case would pass.
    unshare --map-root-user --uts hostname test || exit
    # shellcheck disable=SC2016
    coproc KEEPER {
        # faketime fails if a killed process with the same pid has left its semaphore behind.
        for _ in {1..20}; do
            faketime -m -f +0 sh -c 'echo "$LD_PRELOAD"; echo "$FAKETIME_SHARED"; unset LD_PRELOAD; exec cat' \
                2>/dev/null && break
        done
    }
    { read -r library && read -r shared; } <&"${KEEPER[0]}" || exit
    FALSE_CLOCK=(
        env "LD_PRELOAD=$library" "FAKETIME_SHARED=$shared" "FAKETIME_TIMESTAMP_FILE=$LOG/offset"
        FAKETIME_NO_CACHE=1 FAKETIME_DONT_FAKE_MONOTONIC=1
    )
    # The lock file is outside $HOME, so its rows are not compared: each release records schedules
    # in its own way.
    export DBLOCK_URL=sqlite:$TMPDIR/weeks.db TZ=UTC
}

stop_clock() {
    local input=${KEEPER[1]:-}
    [ -z "$input" ] || exec {input}>&-
}

# Steps the clock to a second or two after a moment in UTC. Usage: at DAY HH:MM [SECONDS]
at() {
    [ -v FALSE_CLOCK ] || start_clock
    local moment=$((FIRST_DAY + ($1 - 1) * 86400 + 10#${2%:*} * 3600 + 10#${2#*:} * 60 + ${3:-0}))
    printf '%+d\n' $((moment + 1 - EPOCHSECONDS)) >"$LOG/offset"
    export MOMENT="day $1 $2"
}

# Calls a program on a host of this name, with its output in $LOG/output, or in $OUTPUT.
# Usage: on HOST PROGRAM ARGUMENT...
on() {
    # shellcheck disable=SC2016
    record unshare --map-root-user --uts sh -c \
        'hostname "$0" && exec "$@" >"${OUTPUT:-$LOG/output}" 2>"$LOG/messages"' \
        "$1" "${FALSE_CLOCK[@]}" "${@:2}"
    # A release that refuses a line is not compared, so the rest of its weeks would be wasted.
    case $? in 64 | 78) finish && exit ;; esac
}

# One start of the key k by cron. PROGRAM=$RELEASE is a host that has not been upgraded. The cases
# decide which host comes first, so none waits for another.
# Usage: cron HOST EVERY [OPTION...] -- COMMAND...
cron() {
    local line lines=0
    : >"$LOG/output"
    on "$1" "${PROGRAM:-dblock}" run -k k --prefer '' --every "${@:2}"
    while read -r line; do
        if [[ ${SUSPICIONS:-0} -gt 0 && $line == *'may be two jobs'* ]]; then
            SUSPICIONS=$((SUSPICIONS - 1))
        else
            lines=$((lines + 1))
        fi
    done < <(cat "$LOG/output" "$LOG/messages")
    [ "$lines" -eq 0 ] || echo "$MOMENT on $1: $lines lines" >>"$LOG/mail"
}

# Leaves this many lines that say "may be two jobs" out of the mail. If the rest equals the mail
# of a silent release, the suspicion was said no more often.
overlook_suspicions() { SUSPICIONS=$1; }

# The line `dblock alert`, with a PROGRAM as for cron. Its text may be reworded, so only its moments
# are compared.
alert() {
    on monitor "${PROGRAM:-dblock}" alert
    [[ ! -s $LOG/output && ! -s $LOG/messages ]] || echo "$MOMENT: an alert" >>"$LOG/mail"
}

# What a monitor sees at a moment. Zeros are left out, so that a new diagnosis or metric is no
# difference until it reports something. Usage: look DAY HH:MM
look() {
    local line
    # A grace often ends on the minute, a second or two late like the start that it counts from.
    # Looking just then would make the answer depend on the machine's speed.
    at "$1" "$2" 30
    # Not recorded as a call, because the aspect "status" is for the starts.
    timeout 10 "${FALSE_CLOCK[@]}" dblock status --check >/dev/null 2>&1
    echo "$MOMENT: $?" >>"$LOG/check"
    on monitor dblock metrics k
    while read -r line; do
        [[ ! $line =~ $STEADY_METRICS || $line == *' 0' ]] || echo "$MOMENT: $line"
    done <"$LOG/output" >>"$LOG/metrics"
}
