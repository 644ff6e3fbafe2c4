//! Which commands get a remark about their status, and what it says.

use super::*;

#[test]
fn the_remark_names_whose_status_a_pipe_or_a_list_has() {
    let table = r#"
        JOB | gzip | logger                    => status of logger, not of job
        sh -c 'cd /srv && JOB' | logger        => status of logger, not of job
        /opt/export; date                      => status of date, not of export
        php a.php; php b.php                   => status of b.php, not of a.php
        rsync a b; rsync c d                   => of the last rsync, not of the first
        JOB &                                  => of the shell, not of job in the background
        JOB | grep -v noise | logger           => with pipefail, grep could
        { grep -q a f && JOB; } | logger       => with pipefail, grep could
        JOB | head -5                          => with pipefail, head could
        JOB & /opt/other & wait                => an entry of its own
        JOB || echo no && /opt/more            => into a script
        sh -c "JOB $X; echo done"              => into a script
        JOB | sed 10q                          => with pipefail, sed could
        f=$(ls | head -1) && JOB $f | logger   => with pipefail, head could
        JOB || /opt/page                       => is the job, keep
        /opt/is-primary && JOB || echo standby => is the job, keep [host check]
        pg_isready && JOB || echo standby      => is the job, keep
        (/opt/check && JOB) || echo standby    => is the job, keep
        flock /l -c 'a && JOB' || echo standby => is the job, keep
        git diff --quiet || git commit -am x   => is the job, keep
        /opt/healthy || service app restart    => is the job, keep
        /opt/healthy || { echo down; reboot; } => is the job, keep
        rm -f old; rsync a b                   => is the job, keep
        test -f x && JOB || echo skipped       => is the job, keep [host check]
        test -f x && JOB; echo done            => is the job, keep [host check]
        bash -c 'JOB | ts; a ${PIPESTATUS[0]}' => into a script
        bash -c 'JOB | ts; exit $PIPESTATUS'   =>
        JOB && ls *.bak | xargs rm             => status of xargs, not of ls
        token=$(/opt/login); rsync a b         =>
        JOB; /opt/other || echo failed         => into a script
        JOB; { /opt/other; date; } >>log       => into a script
        JOB; exec /opt/other                   => into a script
        rsync --exclude={a,b} c d | logger     => into a script
        ps ax | grep -q x && exit; JOB         => [host check]
        JOB --host $HOSTNAME | logger          => into a script
        JOB || JOB || echo failed              => is the job, keep
        JOB || sleep 60 && JOB                 =>
        JOB && curl -F message=done https://a  => if curl is only a ping
        JOB && curl -F file=@/dump https://a   =>
        JOB; cd /srv || exit 1; /opt/other     => status of other, not of job
        JOB; /opt/check || exit 0; /opt/other  => is the job, keep [host check]
        JOB; /opt/other || exit 1              => status of other, not of job
        JOB; echo done; exit                   => status of echo, not of job
        JOB && exit 0; mail ops                => status of mail, not of job
        (cd /srv || exit; JOB); echo done      => status of echo, not of job [host check]
        { cd /srv || exit; JOB; }; echo done   => status of echo, not of job
        JOB || (date; exit 1); echo done       => status of echo, not of job
        { JOB || exit 1; } >>log; echo done    =>
        JOB || { echo failed; exit; }          => if job fails, dblock sees the exit status of echo
        JOB || exit                            =>
        case $H in a) JOB || echo no;; esac    => if job fails [host check]
        rm -f a && JOB || rm -f a              => if job fails
        set -e; JOB && /opt/other; echo done   => status of echo, not of job [host check]
        set -e; cd /srv && JOB; echo done      =>
        docker stop a; tar cf b c; docker start a => of the last docker, not of the first
        rsync a b; rm c; rsync d e             => of the last rsync, not of the first
        JOB; exit                              =>
        JOB || exit 1; /opt/other              =>
        JOB                                    =>
        cd /srv && JOB >>log 2>&1              =>
        sleep 5; JOB                           =>
        date; echo start; JOB                  =>
        JOB || true                            =>
        JOB | grep x || :                      =>
        JOB; true                              =>
        JOB; exit 0                            =>
        JOB || exit 1                          =>
        JOB || { echo failed; exit 2; }        =>
        JOB || (sleep 60; JOB)                 =>
        JOB & p=$!; echo started; wait $p      =>
        set -e; JOB; echo done                 =>
        set -o pipefail; JOB | logger          =>
        bash -euo pipefail -c 'JOB | ts; a'    =>
        bash -c 'JOB &>/dev/null'              =>
        echo 'select 1' | mysql                =>
        yes | apt-get upgrade                  =>
        grep ERROR /log | mail ops             =>
        pidof daemon || JOB                    => [host check]
        JOB && /opt/other && echo done         =>
        JOB | gzip >a && aws s3 cp a b || echo no | mail ops => JOB || { s=$?
        JOB | gzip >a && aws s3 cp a b || { s=$?; echo no | mail ops; exit $s; } => write instead
        JOB | ts && curl -f https://a/cron.php => into a script
        JOB | grep ok                          => if a failure of the rest is to count too"#;
    assert_remarks(table);
}

#[test]
fn set_e_counts_only_where_the_shell_applies_it() {
    let table = "
        set -e; JOB; { curl u; echo done; }; date => status of curl too
        set -e; if [ -d a ]; then JOB; curl u; fi; date => status of curl too [host check]
        bash -ec 'for d in a b; do JOB $d; curl u; done; date' => status of curl too
        set -e; JOB; set +e; curl u; echo done =>
        set -e; JOB; curl u && echo sent; date =>
        set -e; JOB; curl u &                  =>
        JOB || exit 1; curl u &                =>
        set -e; cd /srv; set +e; JOB; date     => status of date, not of job
        set +o errexit; JOB; date              => status of date, not of job
        JOB; set -e; date                      => status of date, not of job
        (set -e; JOB; date); echo done         => status of echo, not of job
        set -e; { JOB; date; } || exit 1       => status of date, not of job
        set -e; { JOB; date; } || echo failed  => into a script
        set -e; { JOB && /opt/b; } >log; date  => status of date, not of job [host check]
        set -e; ( JOB && echo ok ); date       =>
        set -e; { JOB; date; } >log 2>&1; echo done =>
        set -e; JOB || { logger no; false; }; date =>
        set -e; JOB && /opt/b; { curl u || true; } => not of job [host check]
        set -e; if [ -d a ]; then JOB && /opt/b; fi; date => status of date, not of job [host check]
        set -e; JOB; /opt/b || echo failed     => if b fails
        set -e; JOB; rm -f a || echo failed    =>
        set -e; df | mail ops; JOB             =>
        set -e; curl u & JOB; curl v &         =>
        set -e; /opt/tunnel & JOB; date        => not a helper
        set -e; JOB || { s=$?; curl u; exit $s; } =>
        set -e; pg_dump a >f; curl -T f https://a/ => HTTP error
        2>/dev/null set -e; JOB; date          =>";
    assert_remarks(table);
}

#[test]
fn a_trap_for_exit_counts_whichever_way_its_shell_ends() {
    let table = "
        set -e; trap 'curl u/$?' EXIT; JOB     => status of curl too
        set -e; trap 'curl u/$?' EXIT; JOB; exit 0 => status of curl too
        trap 'curl u' 0; set -e; JOB; exit     => status of curl too
        set -e; trap 'curl u' EXIT; exec >>log; JOB => status of curl too
        set -e; (trap 'curl u' EXIT; JOB); date => status of curl too
        set -e; trap 'curl u/$? || true' EXIT; JOB =>
        set -e; trap '[ $? = 0 ] || curl u' EXIT; JOB =>
        set -e; trap '$ok || curl u' EXIT; ok=false; JOB; ok=true =>
        trap 'curl u/$?' EXIT; (set -e; JOB)   =>
        set -e; trap 'curl u' EXIT; JOB; set +e =>
        set -e; trap 'curl u/fail' EXIT; JOB; trap - EXIT =>
        set -e; trap 'curl u/fail' 0; JOB; trap 0 =>
        set -e; trap 'curl u' EXIT; exec JOB   =>
        set -e; trap 'curl u' TERM; JOB        =>
        trap 'rm -f a; exit $?' INT TERM EXIT; JOB => of the trap for EXIT, not of job
        trap 'curl u/$?; exit $?' EXIT; JOB    => with $s in place of the next $?
        trap '/opt/b; exit $?' EXIT; JOB       => with || s=$? after each later command
        trap 's=$?; /opt/b || s=$?; exit $s' EXIT; JOB =>
        trap 'rm -f a; exit 0' 0 1 2 15; JOB   => of the trap for EXIT, not of job
        trap 'rm -f a; exit $?' EXIT; JOB; date => into a script
        trap 'rm -f a; exit 0' EXIT; rsync a b | ts => into a script
        trap 's=$?; rm -f a; exit $s' EXIT; JOB =>
        trap 's=$?; rm -f a; exit $s' EXIT; rc=0; JOB; exit $rc => 0 even if job fails
        trap 'rm -f a; exit' INT TERM EXIT; JOB =>";
    assert_remarks(table);
}

#[test]
fn a_second_job_is_not_hidden_by_the_first_nor_by_the_advice_for_it() {
    let table = "
        /opt/b; JOB & wait $!; echo done       => job may be one of them
        /opt/b; JOB &                          => status of the shell, not of b
        { /opt/b; JOB & wait $!; date; } | ts  => job may be one of them
        set -e; if [ -d a ]; then JOB || echo no; fi; /opt/b | ts => job may be one of them [host check]
        rsync a b || exec logger failed        => rsync may be one of them
        docker stop a; tar cf b c; docker start a => whichever program is the job
        JOB; /opt/notify $?; echo done         => notify is only a ping or a message
        set -e; { /opt/b; JOB | ts; } >>log; date => status of ts, not of job
        /opt/b || exit 1 && sh -c 'JOB | ts'   => status of ts, not of job
        JOB | ts & wait $!                     => status of ts, not of job
        /opt/b && { JOB; logger end; } & wait $! => 0 even if job fails
        JOB &>/dev/null; s=$?; /opt/clean; exit $s => write instead
        JOB; s=$?; /opt/report | mail ops; exit $s =>
        JOB; s=$?; [ $s = 0 ] || exit $s; /opt/clean; exit $s =>
        JOB || { /opt/report | mail ops; exit 1; } =>";
    assert_remarks(table);
}

#[test]
fn advice_does_not_skip_later_commands_unasked() {
    let table = "
        set -e; ( JOB || logger failed ); /opt/b => into a script
        set -e; JOB || logger failed; kill $p  => into a script
        { JOB; date; } >>log && docker start a => into a script
        { JOB; date; } >>log && curl u         => write instead
        { JOB || logger failed; } && /opt/b    => into a script
        JOB || /opt/page; /opt/b               => a script if a later command has to run after a failure
        set -e; curl u/go; JOB && curl u || curl v => write instead
        set -e; JOB || logger failed; /opt/b   => into a script
        set -e; JOB || s=$?; mail -s $s ops    => into a script
        /opt/b; (set -e; JOB; rm -f a)         => into a script
        set -e; d=$(cd /a; pwd); JOB $d | ts   => into a script
        set -e; JOB | tee log; mail ops <log   => which set -e would prevent
        set -e; for d in `/opt/list`; do JOB $d; done; date => || exit; for";
    assert_remarks(table);
}

#[test]
fn the_status_of_a_job_in_the_background_is_followed_through_wait() {
    let table = r#"
        JOB & p=$!; date; wait $p              =>
        JOB & p=$!; wait $p; date              => wait for each job
        JOB & p=$!; /opt/b & q=$!; wait $p; wait $q => wait for each job
        JOB & p=$!; /opt/b & q=$!; wait $p && wait $q =>
        set -e; JOB & p=$!; wait $p; curl u    => status of curl too
        s=0; for d in a b; do JOB $d & p="$p $!"; done; for i in $p; do wait $i || s=1; done; exit $s =>
        set -e; for d in a b; do JOB $d & p="$p $!"; done; for i in $p; do wait $i; done =>
        for d in a b; do JOB $d & done; wait   => in the background
        set -e; for d in a b; do JOB $d & done; wait => in the background
        { JOB; s=$?; date; exit $s; } & wait $! =>
        JOB & wait $! || true                  =>
        for d in a b; do JOB $d & wait $!; done => last round
        { /opt/b || exit 1; } & JOB            => wait for each job
        for d in a b; do JOB $d & p="$p $!"; done; wait $p => last round
        for d in a b; do JOB $d & done; wait $(jobs -p) => in the background
        JOB & p=$!; /opt/b & q=$!; s=0; wait $p || s=$?; wait $q || s=$?; /opt/c || s=$?; exit $s =>
        JOB & /opt/b & wait; /opt/c            => after each later command
        set -e; { JOB & wait $!; } >log; date  =>
        /opt/tunnel & JOB                      => not a helper such as a tunnel"#;
    assert_remarks(table);
}

#[test]
fn a_test_of_the_status_is_pointed_out_unless_a_failure_still_counts() {
    let table = "
        /opt/check; [ $? = 0 ] && JOB          =>
        /opt/check; [ $? = 1 ] && JOB; date    => is the job, keep
        JOB; [ $? = 0 ] && curl https://a      => status of curl too
        /opt/check; if [ $? = 1 ]; then a; fi  => is the job, keep
        JOB; [ $? = 0 ] && curl https://a/x.php => of each mere ping
        JOB >o; [ -s o ] && mail ops <o        => is the job, keep
        rsync a b || [ $? -eq 24 ]             =>
        if JOB; then curl u; else date; fi     => no such branch; then check again
        if JOB; then curl u; else curl v; fi   => if job fails, dblock sees the exit status of the 'if'
        if JOB; then logger ok; else exit 1; fi =>
        if /opt/is-primary; then JOB; fi       => [host check]
        if JOB; then rm -f a; else echo no | mail ops; fi => 0 even if job fails [host check]
        if /opt/check; then JOB; else logger standby; exit 0; fi => [host check]
        JOB; if [ $? != 0 ]; then mail ops; exit $?; fi; /opt/b => with $s in place of the next $? [host check]
        /opt/check && JOB || echo standby      => goes before the job, as CHECK || exit 0
        curl -f u/primary && JOB || echo no    => only if all hosts get the same answer [host check]
        if ! JOB; then s=$?; exit $s; fi       => end the branch for its failure with exit 1
        JOB; /opt/other; curl u/$?             => into a script
        JOB; echo $?; exit $?                  => status of echo, not of job
        JOB; [ $? = 0 ] || exit 1; /opt/other  =>
        JOB || { mail ops; exit $?; }          => is the job, keep
        if [ -d a ]; then JOB; curl u/$?; fi   => status of curl, not of job [host check]
        if a; then :; else JOB && curl u; fi   => status of curl too [host check]
        if restic backup a; then logger ok; else logger failed; fi => if restic fails
        JOB; /opt/other; [ $? -le 1 ]          => not of job
        if [ -d a ]; then JOB; else exit 1; fi; curl u/$? => status of curl, not of job
        JOB; [ $? = 0 ] && exit 0; mail ops    => status of mail, not of job
        /opt/check; [ $? = 1 ] && exit 0; JOB  => [host check]
        JOB; [ $? -le 1 ]                      =>
        if ! JOB; then mail ops; fi; date      => into a script
        if ! /opt/check; then exit; fi; JOB    => [host check]
        if ! JOB; then mail ops; fi; rm -f a   => if job fails
        if [ -d a ]; then curl -O https://a/b; fi => give curl the option --fail [host check]
        if ! JOB; then mail ops || true; fi    => if job fails
        if ! JOB; then mail ops; fi; rm -f a; true =>
        if ! JOB; then mail ops; fi; (cd /tmp && rm -f a) || true => if job fails
        if JOB; then echo ok; else true; fi; date =>
        JOB; if [ $? != 0 ]; then mail ops; exit $?; fi => not of job
        JOB; [ $? != 0 ] && mail ops; exit $?  => not of job
        JOB; if [ $? != 0 ]; then mail ops; false; else logger ok; fi =>
        JOB; if [ $? -eq 124 ]; then exit 1; fi => not of job
        JOB; if [ $? != 0 ]; then [ -s log ] && mail ops <log; fi => not of job
        JOB; [ $? = 0 ] || grep -v DEBUG log   => not of job
        if JOB; then logger ok; else logger no; exit $?; fi => if job fails
        if ! JOB; then logger no; exit $E_FAILED; fi =>
        JOB || [ $? = 24 ]; exit               =>
        JOB; [ $? -gt 1 ] && mail ops; date    => for each status N that is no failure
        JOB; case $? in 0|24) ;; *) mail ops;; esac => for each status N that is no failure
        JOB || [ $? = 24 ] || mail ops         => for each status N that is no failure
        bash -c 'JOB; if (( $? != 0 )); then exit 1; fi' =>
        /opt/pre; [ $? != 0 ] && exit 1; JOB | gzip => status of gzip, not of job
        JOB; if [ $? = 0 ]; then exit 0; else mail ops; fi => not of job
        if ! /opt/check; then exit 1; fi; JOB; date => not of job";
    assert_remarks(table);
}

#[test]
fn a_status_in_a_variable_is_pointed_out_unless_the_shell_ends_with_it() {
    let table = r#"
        JOB; s=$?; cd / || exit; a; exit $s    =>
        JOB || e=1; /opt/other || e=1; exit $e =>
        restic backup a; curl u; s=$?; exit $s => status of curl, not of restic
        JOB; /opt/other; s=$?; date; exit $s   => not of job
        rm -f a; rsync a b; s=$?; date; exit $s =>
        JOB; echo $?; /opt/b; s=$?; exit $s    => not of job
        rsync a b; s=$?; [ $s = 0 ] || [ $s = 24 ] =>
        JOB; s=$?; rm -f a; (exit $s)          =>
        JOB; s=$?; rm -f tmp; exit $s          =>
        JOB; s=$?; echo done; exit $s          =>
        JOB || e=1; [ -d $x ] || exit 1; date  => if job fails
        JOB || e=1; [ $e ] && mail ops; date   => if job fails
        JOB; s=$?; [ -d $x ] || exit 1; date   => not of job
        JOB; a=$?; /opt/b; t=$((a + $?)); exit $t =>
        JOB; s=$?; case $s in 0) ;; *) exit 1;; esac =>
        curl -f u/start; curl -f u/a.php; s=$?; curl u/$s; exit $s =>
        JOB; s=$?; curl -T log u/$s; exit $s   =>
        { JOB || e=1; } 2>&1 | logger; exit $e => into a script
        JOB; s=$?; (exit $s); echo done        => not of job
        JOB; s=$?; (date; exit $s) || mail ops => not of job
        JOB; s=$?; { date; exit $s; } | ts     => not of job
        JOB; s=$?; [ $s = 0 ] || (mail ops; exit 1); date => not of job
        JOB; s=$?; [ $s = 0 ] || false; date   => not of job
        JOB; s=$?; (exit $s) || exit 1; date   =>
        JOB; s=$?; (exit $s) && rm -f a        =>
        JOB; s=$?; (exit $s); t=$?; date; exit $t =>
        JOB; s=$?; (exit $s); curl u/$?; exit $s =>
        JOB; s=$?; /opt/other; s=$?; exit $s   => not of job
        JOB || e=1; e=0; /opt/b || e=1; exit $e => if job fails
        JOB; s=$?; t=$s; /opt/other; s=$?; exit $((s + t)) =>
        JOB; s=$?; [ $s = 24 ] && s=0; exit $s =>
        JOB; s=$?; if [ $s = 24 ]; then date; s=0; fi; exit $s =>
        JOB; s=$?; /opt/other || s=$?; exit $s =>
        JOB; [ $? = 0 ] || e=1; date; exit $e  =>
        if [ -d a ]; then JOB || e=1; else date; e=0; fi; exit $e => [host check]
        e=0; JOB; if [ $? != 0 ]; then mail ops; fi; /opt/b || e=1; exit $e => not of job
        JOB; s=$?; [ $s != 0 ] && mail ops; /opt/b; s=$?; exit $s => not of job
        JOB; s=$?; { /opt/b; s=$?; } >>log; exit $s => not of job
        JOB || (mail ops; e=1); exit ${e:-0}   => if job fails
        JOB; s=$?; case $s in 1|2) false;; *) true;; esac =>
        JOB; s=$?; ([ $s = 0 ] || exit $s; rm -f a) >>log =>
        JOB; s=$?; [ $s -eq 0 -o $s -eq 24 ]   =>
        JOB; s=$?; [ -f stop ] && exit 1; exit $s =>
        bash -c 'JOB; s=$?; if [[ $s -ne 0 && $s -ne 24 ]]; then exit 1; fi' =>
        JOB; s=$?; [ $s -eq 24 ] && exit 0; logger $s => not of job
        JOB; s=$?; if [ -s log ]; then exit $s; fi => not of job
        if ! JOB; then s=$?; logger no; exit $s; fi => if job fails
        if JOB; then logger ok; else s=$?; logger no; exit $s; fi =>
        if ! JOB; then logger no; s=1; fi; /opt/clean; exit $s =>
        o=$(JOB 2>&1); if [ $? != 0 ]; then [ -n "$o" ] && mail ops; fi => not of job
        JOB || e=$((e|2)); /opt/b || e=$((4+e)); exit $e =>
        JOB; s=$?; date; exit $((s == 24 ? 0 : s)) =>
        JOB; s=$(echo $?); date; exit $s       =>
        if ! JOB; then logger no; s=1; fi; rm -f a; exit $s =>
        bash -c 'JOB; s=$?; if (( $s != 0 )); then exit $s; fi' =>
        rsync a b; s=$?; [ $s -eq 24 ] && s=0; curl u/$s => for each status N that is no failure
        JOB; s=$?; if [ $s -ne 0 ] && [ $s -ne 24 ]; then mail ops; fi => for each status N that is no failure
        JOB; s=$?; [ $s = 24 ] && s=0; curl u/$s; exit $s =>
        JOB; s=$?; curl https://a/x.php || s=$?; exit $s => give curl the option --fail
        curl -f u/a; s=$?; curl u/b || s=$?; exit $s => give curl the option --fail
        JOB; s=$?; curl https://a/ping.php; exit $s =>
        JOB; if [ $? -eq 0 ]; then /opt/b; rc=$?; else mail ops; fi; exit $rc => not of job [host check]
        rc=0; JOB && /opt/b; exit $rc          => 0 even if b fails
        rc=0; pg_dump >d && rsync d b:; exit $rc => 0 even if rsync fails
        cd /tmp; rc=$?; JOB; exit $rc          => 0 even if job fails
        rc=0; JOB --mode wait; exit $rc        => 0 even if job fails
        rc=0; curl -f https://a/cron.php; exit $rc => 0 even if curl fails
        set -e; rc=0; JOB && logger ok; exit $rc => 0 even if job fails
        mkdir -p a || exit 1; rc=0; JOB; exit $rc => 0 even if job fails
        rc=0; rsync a b || rc=1; rm -f a; exit $rc =>
        n=0; while [ $n -lt 5 ]; do JOB && break; n=$((n+1)); sleep 5; done; [ $n -lt 5 ] =>
        if /opt/check; then opt=--full; fi; JOB $opt =>
        /opt/check && exit 0; JOB; rc=$?; logger done; exit $rc => [host check]
        if /opt/check; then exit 0; fi; JOB; s=$?; logger done; exit $s => [host check]
        rc=0; /opt/check && { JOB; rc=$?; }; logger done; exit $rc => [host check]
        if ! /opt/check; then exit; fi; curl -f https://a/cron.php => [host check]
        rc=0; JOB; exit $rc                    => 0 even if job fails
        rc=0; rsync a b && rc=0; exit $rc      => 0 even if rsync fails
        rc=0; JOB || { mail ops; exit $rc; }; /opt/b => 0 even if job fails [host check]
        rc=0; JOB && curl u; exit $rc          => 0 even if job fails
        JOB && exit 0; mail ops; rc=$?; exit $rc => not of job
        if ! JOB; then mail ops; exit; fi; date => 0 even if job fails
        if ! JOB; then e=1; fi; /opt/b; e=$?; exit $e => job fails
        if ! JOB; then false; fi; /opt/b; s=$?; exit $s => 0 even if job fails
        (if ! JOB; then exit 1; fi); date      => 0 even if job fails
        e=0; if /opt/check; then JOB; e=$?; fi; exit $e => [host check]
        (/opt/check || exit 0; JOB)            => [host check]
        rc=0; JOB && rc=0; rm -f a; exit $rc   => not of job
        JOB && s=0; rm -f a; exit $s           => not of job
        JOB; s=$?; unset s; date; exit $s      => not of job
        JOB; s=$?; exec /opt/other; exit $s    => not of job
        cd /srv && export s=1; JOB && s=0; date; exit $s =>
        if [ -d a ]; then s=1; else s=2; fi; JOB && s=0; date; exit $s =>
        JOB || e=1; [ $e != 0 ] && exit 1; date =>
        ok=false; JOB && ok=true; date; $ok    =>
        JOB && ok=1 || ok=0; date; exit $((!ok)) =>
        s=1; JOB && s=0; date; exit $s         =>
        { JOB; s=$?; } >log; rm -f a; exit $s  =>
        s=$(JOB >log; echo $?); rm -f a; exit $s =>
        JOB; s=$?; date; /usr/bin/test $s -eq 0 =>
        JOB; s=$?; [ \( $s -eq 0 \) -o \( $s -eq 24 \) ] =>
        bash -c 'JOB; s=$?; date; (( s == 0 )) || exit $s' =>
        bash -c 'JOB; let s=$?; date; exit $s' =>
        bash -c 'JOB; s=$?; [[ $s > 0 ]] && exit 1; date' =>
        e=0; JOB || e=1; [ $e != 0 ] && exit 2; [ -d $x ] || exit 1 =>
        ok=1; JOB || ok=0; [ $ok = 1 ]         =>
        ok=true; JOB || ok=false; date; $ok    =>"#;
    assert_remarks(table);
}

#[test]
fn a_loop_is_pointed_out_unless_each_failed_round_counts() {
    let table = r#"
        for d in a b; do JOB $d | gzip; done   => status of gzip, not of job
        for d in a b; do JOB $d; done          => of job only in the loop's last round
        for i in 1 2; do JOB && break; sleep 9; done => status of sleep, not of job
        for d in a b; do JOB $d || exit; done  =>
        for d in a b; do JOB $d || true; done  =>
        set -e; for d in a b; do JOB $d; done  =>
        for d in a b; do JOB $d; s=$?; date; (exit $s); done => last round
        for d in a b; do JOB $d || e=1; done; exit $e =>
        for i in 1 2; do JOB && exit; sleep 9; done; exit 1 =>
        for d in a b; do JOB $d | ts || e=1; done; exit $e => status of ts, not of job
        for i in 1 2; do JOB && break; sleep 5; done; curl u/$? => into a script
        until JOB || [ $n = 3 ]; do n=$((n+1)); sleep 5; done => if job fails, dblock sees the exit status of the 'until'
        until JOB; do [ $n = 3 ] && break; n=$((n+1)); done => of the 'until'
        until JOB; do [ $n = 3 ] && exit 1; n=$((n+1)); done =>
        s=0; for d in a b; do JOB $d || s=$?; done; exit $s =>
        set -e; for d in a b; do JOB $d && date; done => last round
        until JOB; do sleep 9; done            =>
        for d in $(psql -l); do JOB $d || exit; done => if psql succeeds and prints something in each good run
        set -e; for d in a `/opt/list`; do JOB $d; done => ignores the exit status of list
        for d in $(mysql | tail -n +2); do JOB $d || exit; done => ignores the exit status of mysql
        l=$(mysql | tail) || exit; for d in $l; do JOB $d || exit; done => ignores the exit status of mysql
        l=$(psql -l); for d in $l; do JOB $d || exit; done => ignores the exit status of psql
        l=$(psql) || echo no; for d in $l; do JOB $d || exit; done => ignores the exit status of psql
        bash -c 'while read d; do JOB $d || exit; done <<<"$(psql -l)"' => ignores the exit status of psql
        for d in a b; do JOB $d || e=1; done; curl u/$e => fails if any round has failed
        for d in a b; do JOB $d || e=1; done; [ -z "$e" ] || mail ops => fails if any round has failed
        for d in a b; do JOB $d || e=1; done; /opt/other => fails if any round has failed
        for d in a b; do for e in c; do JOB; done; done => fails if any round has failed
        for d in a b; do JOB $d; e=$((e+$?)); done; exit $e =>
        for d in a b; do JOB $d; s=$?; done; exit $s => into a script
        for d in $(psql); do JOB $d; done      => write instead
        s=0; mysql | while read d; do JOB $d || s=$?; done; exit $s => its own shell does not exit with that
        s=0; (for d in a b; do JOB $d || s=$?; done); exit $s => its own shell does not exit with that
        mysql | grep -v a | while read d; do JOB $d; done => JOB >FILE && …
        mysql | grep -v a | (s=0; while read d; do JOB $d || s=$?; done; exit $s) => JOB >FILE && …
        mysql >l && grep -v a l | (s=0; while read d; do JOB $d || s=$?; done; exit $s) =>
        (rc=0; for d in a b; do [ -f $d ] && { JOB $d || rc=$?; }; done; exit $rc) =>
        (rc=0; { l=$(psql); for d in ${l:?}; do { JOB $d || rc=$?; }; done; }; exit $rc) =>
        (rc=0; for d in a b; do { JOB $d | gzip || rc=$?; }; done; exit $rc) => status of gzip, not of job
        mysql | (s=0; while read d; do JOB $d || s=$?; done; exit $s) => write instead
        cd /srv && (s=0; for d in a b; do JOB $d || s=$?; done; exit $s) =>
        { list=$(mysql | tail) && for d in ${list:?}; do JOB $d || exit; done; } =>
        l=$(mysql | grep -v sys) || exit; for d in $l; do JOB $d || exit; done =>
        l=$(cd /srv && psql) || exit; for d in $l; do JOB $d || exit; done =>
        for d in $(psql || true); do JOB $d || exit; done =>
        for h in $(/opt/hosts); do JOB $h && exit 0; done; exit 1 =>
        l=$(psql -l) || exit; for d in $l; do JOB $d || exit; done =>
        l=$(psql -l) && for d in $l; do JOB $d || exit; done =>
        l=$(psql -l); [ -n "$l" ] || exit 1; for d in $l; do JOB $d || exit; done =>
        set -e; l=$(psql -l); for d in ${l}; do JOB $d; done =>
        l=$(/opt/login); for d in $list; do JOB $d $l || exit; done =>
        for i in $(seq 3); do JOB $i || exit; done =>
        for d in $(psql -l); do JOB $d; done || true =>
        for d in a; do JOB || e=1; done; date; exit $e =>
        for d in a b; do JOB $d; done || exit 1 => of job only in the loop's last round
        for d in a b; do JOB $d; done; s=$?; date; exit $s => of job only in the loop's last round
        for d in a b; do JOB $d || e=1; done; [ -z "$e" ] =>
        for i in 1 2; do JOB && break; done    =>
        for i in 1 2; do /opt/up && break; sleep 5; done; JOB =>
        until JOB; do date | logger; sleep 9; done =>
        for d in a b; do JOB $d || e=1; done; cd /x || exit 1; echo done => its own shell does not exit with that
        for d in a b; do JOB $d || e=1; done; cd $x || exit $n => its own shell does not exit with that
        for d in a b; do JOB $d || e=1; done; [ $e ] && date; cd /x || exit 1 => its own shell does not exit with that
        for d in a b; do JOB $d || e=1; done; [ -d "$x" ] => its own shell does not exit with that
        for d in a b; do JOB $d || e=1; done; cd /x || exit 1; exit $e =>
        for d in a b; do JOB $d || e=1; done; if [ $e ]; then mail ops; exit 1; fi =>
        for d in a b; do JOB $d || e=1; done; exit 0 =>
        for d in a b; do JOB $d; e=$((e+$?)); done; /opt/other; exit $e =>
        for d in a b; do if ! JOB $d; then echo no; fi; done => into a script
        for d in a b; do if ! JOB $d; then e=1; fi; done; curl u/$e => if job fails
        for d in a b; do if ! JOB $d; then e=1; fi; done; [ -z "$e" ] =>
        for d in a b; do if ! JOB $d; then e=1; fi; done; exit $e =>
        for s in a b; do curl -f https://$s; done => of curl only in the loop's last round
        for d in a b; do if ! JOB $d; then echo no; else rm $d; fi; done => into a script
        for d in a b; do if ! /opt/check $d; then continue; fi; JOB $d || exit; done =>
        for d in a b; do if JOB $d; then echo ok; else echo no; fi; done => into a script
        for d in a b; do JOB $d || e=1; done; (exit $e); date => its own shell does not exit with that
        for d in a b; do e=0; JOB $d || e=1; done; exit $e => only in the loop's last round
        for d in a b; do e=0; JOB $d || e=1; n=$((n+e)); done; exit $n =>
        for d in a b; do if ! JOB $d; then echo no; fi; done; rm -f a || true => if job fails
        for d in a b; do if ! JOB $d; then echo no; fi; done || true =>
        for i in 1 2 3; do JOB && break; [ $i -gt 3 ] && exit 1; sleep 9; done => not of job
        for i in 1 2 3; do JOB && break; [ $i = 3 ] && exit 1; sleep 9; done =>
        for d in a b; do JOB $d || n=$((n+1)); done; echo $n => its own shell does not exit with that
        n=0; for d in a b; do JOB $d || : $((n+=1)); done; exit $n =>
        for d in a b; do if ! JOB $d; then e=1; fi; done; mail ops; exit $e =>
        for d in a b; do JOB $d || bad=$d; done; [ -z "$bad" ] =>
        for d in a b; do JOB $d || n=$(expr $n + 1); done; exit $n =>
        for i in 1 2; do s=0; JOB || s=$?; [ $s = 0 ] && break; sleep 9; done; exit $s =>
        for i in 1 2; do JOB; s=$?; [ $s = 0 ] && break; sleep 9; done; exit $s =>
        for d in a b; do JOB $d; s=$?; [ $s = 0 ] || break; done; exit $s =>
        s=1; while [ $s != 0 ] && [ $n -lt 3 ]; do JOB; s=$?; n=$((n+1)); done; exit $s =>
        while read d; do JOB $d; s=$?; done <list; exit $s => into a script
        for d in a b; do e=0; if ! JOB $d; then e=1; fi; done; exit $e => if job fails"#;
    assert_remarks(table);
}

#[test]
fn a_status_that_another_shell_or_a_sourced_file_loses_is_pointed_out() {
    let table = r#"
        source ./env; JOB | logger             => into a script
        . /opt/job.sh; curl https://a/b        => status of curl, not of job.sh
        . ~/.profile; curl -f https://a/b      =>
        . ./env; curl -f https://a/cron.php    =>
        find /srv -exec JOB {} \;              => status of find, not of job
        find /srv -exec JOB {} +               =>
        find /srv -mtime +9 -exec rm {} \;     =>
        ssh db 'for d in $(psql); do JOB $d || exit; done' => ignores the exit status of psql
        ssh db "bash -c 'JOB; s=$?; exit $s'"  => write \$ for each $
        ssh db "JOB || exit $?"                => replaces $? before the job runs
        ssh db "bash -o pipefail -c 'JOB | gzip'" =>
        JOB || ssh db "/opt/page $?"           => is the job, keep
        ssh db 'ps ax | grep -q x || JOB'      => the shell that ssh starts [host check]
        ssh db -p 22 'dump | gzip'             => status of gzip, not of dump
        docker run -v a:/etc/ssh i sh -c 'dump | gzip' => status of gzip, not of dump
        . ~/.profile; mail ops <report         =>
        . ~/.profile; cat a >b                 =>
        . ~/.profile; env >b                   =>
        . /opt/job.sh; echo done               => status of echo, not of job.sh
        . /opt/job.sh | logger                 => status of logger, not of job.sh
        . ./env; . /opt/job.sh &               => not of job.sh in the background
        source job.sh || echo failed           => if job.sh fails
        . /opt/job.sh; curl u/$?               => status of curl, not of job.sh
        . /opt/job.sh >>log && curl u          => status of curl too
        JOB; . ./more.sh                       => status of more.sh, not of job
        . /opt/job.sh || true                  =>
        . ./env; . /opt/job.sh                 =>
        . ./env; curl -f $URL                  =>
        . ./env >/dev/null; rsync a b          =>
        . ./env || echo missing; JOB           =>
        ssh -p 22 db 'dump | gzip' >d          => the shell that ssh starts
        ssh db 'JOB; echo done'                => status of echo, not of job
        ssh db sudo bash -c "'JOB | ts'"       => status of ts, not of job
        docker exec db sh -c 'dump | gzip >d'  => status of gzip, not of dump
        podman run i bash -c 'JOB "$1" &' _ a  => not of job in the background
        ssh db 'cd /srv && JOB' | gzip >d      => write instead
        ssh db 'set -o pipefail; JOB | ts'     =>
        docker exec db sh -c 'JOB &>/dev/null' =>
        rsync -e ssh a b                       =>"#;
    assert_remarks(table);
}

#[test]
fn a_status_that_crons_shell_replaces_is_pointed_out() {
    let table = r#"
        sh -c "/opt/job; s=$?; curl u/$s; exit $s"    => replaces $? before the job runs
        ssh db "/opt/job || exit $?"                  => replaces $? before the job runs
        sh -c "/opt/job; s=\$?; curl u/\$s; exit \$s" =>"#;
    for (command, words) in cases(table) {
        let text = format!("{START}job -- {command}");
        let notes = Vec::from_iter(advice_for(&text).into_iter().map(|it| it.note));
        assert_one_note(&notes, words, &text);
    }
}

#[test]
fn a_job_that_is_named_after_the_role_of_a_host_is_not_taken_for_a_test() {
    let table = r#"
        /opt/backup-master.sh 2>&1 | logger        => not of backup-master.sh
        JOB; m=$(/opt/backup-master.sh) || echo no => backup-master.sh may be one of them
        dump -h "$(/opt/find-primary)" | gzip >f   => a failure of find-primary may still count
        /opt/check-master && JOB || echo standby   => is the job, keep
        /opt/check-master && JOB; curl u/$?        => whichever program is the job
        /opt/check-master || exit 0; JOB           => [host check]"#;
    assert_remarks(table);
}
