//! The remarks about a program within `NAME=$(…)`.

use super::*;

#[test]
fn a_command_whose_output_is_kept_in_a_variable_is_judged_like_any_other() {
    let table = r#"
        JOB && m=$(curl -f https://a/x.php 2>&1)           => has to stay where it is
        JOB && m=$(curl -f https://a/x.php 2>&1) || exit 1 => has to stay where it is
        JOB && m=$(curl u 2>&1)                            => if curl is only a ping
        m=$( JOB 2>&1 ) || echo "$m"                       => if job fails
        m=`JOB 2>&1` || echo "$m"                          => if job fails
        m=$(JOB 2>&1 >/dev/null) || echo "$m"              => if job fails
        m=$(JOB 2>&1 | tail) || { echo "$m"; exit 1; }     => status of tail, not of job
        ok=$(/opt/check >/dev/null 2>&1 && echo y); JOB $ok =>
        s=$(JOB >/dev/null 2>&1; echo $?); curl u; exit $s =>
        v=$(java -version 2>&1 | head -1); JOB "$v"        =>
        for d in a b; do m=$(JOB $d 2>&1) || echo "$m"; done => if job fails
        if [ -d a ]; then m=$(JOB 2>&1) || echo "$m"; fi   => if job fails
        m=$( (JOB | gzip >f) 2>&1); curl -d "$m" u/$?      => into a script
        m=$({ JOB; /opt/b; } 2>&1) || echo "$m"            => into a script
        m=$({ JOB && curl u; } 2>&1) || echo "$m"          => then check again
        m=$({ JOB && curl u; } 2>&1) || exit 1             => status of curl too
        sh -c 'm=$(JOB 2>&1)' | logger                     => status of logger, not of job
        JOB && curl u -d m="$(/opt/b 2>&1)"                => has to stay where it is
        cd a && JOB && m=$(curl --cacert ca u 2>&1)        => a message, write instead
        m=$(sh -c 'JOB | gzip' 2>&1) || { echo "$m"; exit 1; } => status of gzip, not of job
        m=$(cd /srv && JOB 2>&1) || echo "$m"              => write instead
        LC_ALL=C m=$(JOB 2>&1) || echo "$m"                => write instead
        m=$(JOB 2>&1 | tail) 2>/dev/null || echo "$m"      => into a script
        m=$(JOB 2>&1 | sed 's/a//;s/b//') || exit 1        => status of sed, not of job
        JOB && m=$(curl -f u 2>&1 >dump)                   =>
        set -o pipefail; m=$( (JOB | gzip) 2>&1) || exit 1 =>
        m=$( (JOB | gzip) 2>&1) || true                    =>"#;
    assert_remarks(table);
}

#[test]
fn a_job_that_may_stand_in_a_substitution_gets_no_new_entry() {
    let table = r#"
        m=$(JOB) || echo "$m" | mail ops                   => if a failure of job is to count
        m=$(JOB); echo "$m" | mail ops                     => if a failure of job is to count
        m=$(JOB); curl -f -d "$m" u/$?                     => if a failure of job is to count
        m=$(JOB) || /opt/notify "$m"                       => if a failure of job is to count
        d=$(date) m=$(JOB 2>&1) || echo "$m"               => if a failure of job is to count
        m=$(JOB) && curl -f u || echo "$m"                 => into a script
        m=$(rsync a b) && curl -f u || echo "$m"           => into a script
        export m=$(JOB 2>&1); curl -f u || echo no         => into a script
        curl -f -d "$(JOB)" u || echo no                   => into a script
        t=$(/opt/login) && curl -f u/$t | logger           => status of logger, not of curl
        to=$(/opt/who); cat report | mail $to              => status of mail, not of cat
        t=$(/opt/login) && curl -f u/$t                    =>
        m=$(JOB); s=$?; echo "$m" | mail ops; exit $s      =>
        m=$(JOB) || { echo "$m"; exit 1; }                 =>
        m=$(JOB) || true                                   =>
        m=$(JOB); [ "$m" = OK ]                            =>
        m=$(JOB); s=$?; n=$(/opt/b "$m"); echo $n; exit $s =>
        t=$(/opt/b); m=$(JOB $t); s=$?; echo $m; exit $s   =>
        day=$(/opt/day); JOB $day                          =>"#;
    assert_remarks(table);
}
