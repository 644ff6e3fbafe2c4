# shellcheck shell=bash
# The commands of the cases. A case starts in its empty $HOME, with DBLOCK_URL and, if the
# store needs it, DBLOCK_PASSWORD set. fresh.rs provides URL, ADMIN_URL, PASSWORD, and for
# servers PORT, SOCKET, ACCOUNT, NAME and CERTIFICATES. bin/job is the job.
set -u
umask 077

# Calls a program and logs what trial.rs compares. After LIMIT seconds the status is 124.
# ADVICE=1 leaves out warnings, for the commands that may give new ones: `config show`, `doctor`.
record() {
    local start=${EPOCHREALTIME/./} status
    timeout --kill-after 5 "${LIMIT:-10}" "$@" >"$LOG/$start.out" 2>"$LOG/$start.err"
    status=$?
    echo "$start ${EPOCHREALTIME/./} $status" >>"$LOG/calls"
    [ -z "${ADVICE:-}" ] || sed -i "/^dblock: warning: /{/$PASSWORD/!d}" "$LOG/$start.err"
    [ ! -s "$LOG/$start.out" ] || cat "$LOG/$start.out"
    return "$status"
} 2>/dev/null

# The program under test.
dblock() { record dblock "$@"; }

# The release, also in the trial of the new program: what happened before the upgrade.
old() { record "$RELEASE" "$@"; }

# Adds a fact to what is compared, as if a job had recorded it.
note() { echo "$*" >>"$LOG/jobs"; }

# Usage: write FILE LINE...; backslash escapes work.
write() {
    [[ $1 != */* ]] || mkdir -p "${1%/*}"
    printf '%b\n' "${@:2}" >"$1"
}

# Writes the user's configuration file.
config() { write ~/.config/dblock/config.toml "$@"; }

# Writes a crontab with these lines, as they are. Cron finds dblock in its PATH, so that a converted
# line does not name the program, whose place differs between trials. Usage: table FILE LINE...
table() {
    [[ $1 != */* ]] || mkdir -p "${1%/*}"
    printf '%s\n' "PATH=$PATH" "${@:2}" >"$1"
}

# Adds the lines of a file that `table` has written to what is compared.
note_table() { note "$(grep -v ^PATH= "$1")"; }

# Runs the job in the last line of a user's crontab. It must not have a %.
run_last_line() { record sh -c "$(tail -n 1 "$1" | cut -d ' ' -f 6-)"; }

# Starts `dblock run` with these options, and returns once it holds its key. It holds it
# until the case ends, or for HOLD seconds.
hold() {
    rm -f "$LOG/held"
    # shellcheck disable=SC2016
    command dblock run "$@" -- timeout "${HOLD:-60}" sh -c \
        ': >$LOG/held; until [ -e $LOG/finished ]; do sleep 0.05; done' >/dev/null 2>&1 &
    until [ -e "$LOG/held" ] || ! kill -0 $! 2>/dev/null; do sleep 0.01; done
    [ -e "$LOG/held" ] || note "nothing is held"
}

# Sends one command to the case's Redis, and prints the answer.
redis() {
    {
        printf '%s\r\n' "AUTH $PASSWORD" "$*" QUIT >&3
        cat <&3
    } 3<>"/dev/tcp/127.0.0.1/$PORT"
}

# Waits until the case's Redis has been up for this many seconds.
redis_up_for() {
    until [[ $(redis INFO server) =~ uptime_in_seconds:([0-9]+) && ${BASH_REMATCH[1]} -ge $1 ]]; do
        sleep 0.3
    done
}

# shellcheck source-path=SCRIPTDIR source=weeks.sh
source "${BASH_SOURCE[0]%/*}/weeks.sh"

finish() {
    stop_clock
    : >"$LOG/finished"
    wait
}
