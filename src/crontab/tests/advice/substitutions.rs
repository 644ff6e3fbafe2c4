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
        if [ -d a ]; then m=$(JOB 2>&1) || echo "$m"; fi   => if job fails [host check]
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
        m=$(JOB); s=$?; logger "$m"; rm tmp; exit $s       =>
        m=$(JOB) || { echo "$m"; exit 1; }                 =>
        m=$(JOB) || true                                   =>
        m=$(JOB); [ "$m" = OK ]                            =>
        m=$(JOB); s=$?; n=$(/opt/b "$m"); echo $n; exit $s =>
        t=$(/opt/b); m=$(JOB $t); s=$?; echo $m; exit $s   =>
        day=$(/opt/day); JOB $day                          =>"#;
    assert_remarks(table);
}

#[test]
fn a_second_job_in_a_substitution_is_not_left_hidden() {
    let table = r#"
        /opt/prep; m=$(JOB) || echo no                     => job may be one of them
        /opt/prep; m=$(JOB); echo "$m" | mail ops          => job may be one of them
        sh -c '/opt/prep; m=$(JOB); echo $m' >log          => job may be one of them
        /opt/list | while read d; do m=$(JOB $d); done     => job may be one of them
        /opt/check || m=$(JOB)                             => if check is the job
        /opt/prep || exit; m=$(JOB) || echo no             => if a failure of job is to count
        set -e; /opt/prep; m=$(JOB) || echo no             => if a failure of job is to count
        for d in a b; do m=$(JOB $d); done                 => if a failure of job is to count
        m=$(JOB); if [ $? != 0 ]; then /opt/notify; fi     => if a failure of job is to count
        n=$(JOB | wc -l) && curl -f u/$n                   => if a failure of job is to count
        set -o pipefail; n=$(JOB | wc -l) && curl -f u/$n  =>
        n=$(JOB | wc -l) || true                           =>
        /opt/prep | ts; n=$(JOB | wc -l)                   => good run, write instead
        /opt/prep; m=$(JOB)                                => good run, write instead
        /opt/prep; m=$(JOB)                                => the last assignment, not of prep
        /opt/prep | ts; m=$(JOB) || true                   => good run, write instead
        /opt/prep && m=$(JOB) && echo "$m"                 =>"#;
    assert_remarks(table);
}

#[test]
fn a_program_that_computes_a_value_is_not_taken_for_a_second_job() {
    let table = r#"
        JOB; s=$?; rm tmp; n=$(/opt/count); echo $n; exit $s =>
        JOB || { s=$?; m=$(/opt/why); logger $m; exit $s; } =>
        [ -f done ] || { day=$(/opt/day); JOB $day; }      => [host check]
        day=$(/opt/day); [ -f $day ] || JOB $day           => [host check]
        JOB | ts; s=$?; n=$(/opt/count); echo $n; exit $s  => a failure of count may still count
        JOB; n=$(/opt/count || true); echo $n              => good run, write instead"#;
    assert_remarks(table);
}

#[test]
fn a_new_entry_names_each_program_whose_failure_is_lost_in_a_substitution() {
    let table = r#"
        day=$(/opt/day); JOB $day | gzip                   => a failure of day may still count
        JOB "$(/opt/day)" `/opt/day` | gzip                => a failure of day may still count
        DAY=$(/opt/day) JOB | gzip                         => a failure of day may still count
        JOB "${DAY:-$(/opt/day)}" | gzip                   => a failure of day may still count
        JOB $(( $(/opt/day) - 1 )) | gzip                  => a failure of day may still count
        { JOB; date; } >>log-$(/opt/day)                   => a failure of day may still count
        bash -c "day=$(/opt/day) && JOB | gzip"            => a failure of day may still count
        JOB && curl https://a/$(/opt/day)                  => a failure of day may still count
        d=$(/opt/day); [ $d = 1 ] || exit 0; JOB | ts      => a failure of day may still count [host check]
        for d in $(psql -l); do JOB $d | gzip >$d; done    => a failure of psql may still count
        /opt/prep; echo "$(JOB)" | mail ops                => a failure of job may still count
        /opt/prep | ts; m=$(JOB; date)                     => a failure of job may still count
        /opt/prep; sh -c 'm=$(JOB)'; date                  => a failure of job may still count
        /opt/list | xargs sh -c 'm=$(JOB); echo $m'        => a failure of job may still count
        /opt/prep; m=$(rsync a b) || echo no               => a failure of rsync may still count
        JOB; m=$(rsync a b); rm a                          => a failure of rsync may still count
        day=$(/opt/day) && JOB $day | gzip                 => good run, write instead
        sh -c 'day=$(/opt/day) && JOB $day | gzip' >log    => good run, write instead
        file=$(mktemp); JOB $file $(hostname) | gzip       => good run, write instead
        JOB '`/opt/a`'$N "\$(/opt/b) $N" | gzip            => good run, write instead
        env $(cat .env | xargs) JOB | logger               => not of the command with $(…),"#;
    assert_remarks(table);
}
