//! The remarks about requests with curl or wget, which may be pings or a part of the job.

use super::*;

#[test]
fn a_request_is_pointed_out_unless_its_status_tells_the_truth() {
    let table = r#"
        JOB && curl https://a                  => every host has dblock 0.2.4
        JOB && curl https://a/x.php || echo no => if job fails, dblock sees
        /opt/check && curl https://a/cron.php  => of each mere ping
        logger start; curl https://a/cron.php  => is the job, keep
        curl https://a/health || JOB           => is the job, keep
        date; curl -f https://a/cron.php       =>
        date >>log && curl -f https://a/x.php  =>
        php artisan schedule:run && curl u     => every host has dblock 0.2.4
        JOB && curl https://a | logger         =>
        JOB && curl -F "r=$(report)" https://a => of each mere ping
        JOB && curl -d "`/opt/sum`" https://a  => of each mere ping
        JOB && curl -d "at $(date)" https://a  => if curl is only a ping
        JOB && curl -d "$(date) $(sum f)" u    => of each mere ping
        JOB && wget -q https://a/data.csv      =>
        JOB && curl https://a >>data.csv       =>
        JOB && curl -d "$(cat out)" https://a  =>
        curl https://a/start && JOB            =>
        curl u/health && JOB || curl v         => a check goes before the job
        curl u/health && JOB && curl u || echo standby => a check goes before the job
        curl u/go && JOB && curl u || curl v   => or if a request before the || only reports
        JOB && curl -fd @log u || curl v       => or if a request before the || only reports
        JOB && curl -f -T /dump https://a      =>
        JOB && curl -d @/dump https://a        =>
        JOB && curl -fsSo /new https://a       =>
        JOB && curl https://a >/new            =>
        curl -s https://a/cron.php             => curl is 0 after an HTTP error
        curl -f https://a/b.php; curl -f https://a/c.php => with || s=$? after each later command
        curl u/start && curl -f u/run && curl u => a request that does any work has to stay
        bash -o pipefail -c 'curl https://a | JOB' => unless that request is only a ping
        JOB && curl -f https://a; /opt/other   => status of other, not of job
        JOB && curl https://a/x.php; rm -f a   => status of rm, not of job
        curl -u $LOGIN https://a/run           => give curl the option --fail
        curl https://a/cron.php >/dev/null && rm -f a => give curl the option --fail
        curl https://a/run && JOB              =>
        curl -o $HOME/a https://a/b && JOB     => give curl the option --fail
        JOB && curl -T /dump https://a         => give curl the option --fail
        set -o pipefail; curl https://a | JOB  => give curl the option --fail
        JOB && curl --data-binary @log https://a =>
        curl https://a | grep -q ok            => JOB >FILE && …
        curl https://a/start; curl -f https://a/b.php => whichever program is the job
        JOB && curl https://a/x.php            => curl must have --fail there
        curl -f $BASE/x $BASE/y                => that of its last URL
        curl -fm5 a:80/x a:80/y                => that of its last URL
        curl -f -T '{x,y}' https://a/up/       => that of its last URL
        curl -f --fail-early https://a/x --next https://a/y => give curl the option --fail
        curl -w '\%{time_total}' https://a/x    => give curl the option --fail
        curl -fZ https://a/x https://a/y       =>
        curl -f "https://a/x?id=${IDS:-1,2}"   =>
        curl -fH 'Accept: a/b' --header 'Accept: c/d' $MORE https://a/x =>
        curl https://a/x https://a/y           => and --fail-early too if it has several URLs
        curl -f https://a/x https://a/y        => that of its last URL
        curl -fO 'https://a/{x,y}.csv'         => that of its last URL
        curl -f 'https://a/run?page=[1-9]'     => that of its last URL
        curl -fg 'https://a/run?page=[1-9]'    =>
        curl -f --fail-early https://a https://b =>
        curl -fx http://proxy --referer https://b https://a/x =>
        curl -fsS https://a/cron.php           =>
        curl --fail-with-body https://a        =>
        curl -K /etc/request                   =>
        curl $OPTIONS https://a/cron.php       =>
        curl -T dump sftp://a/                 =>
        curl https://a/cron.php || true        =>
        curl https://a/start; JOB              =>
        JOB && curl https://a/half && /opt/other => of each mere ping
        wget -qO- https://a/cron.php           =>
        JOB && wget --post-file=/d https://a   =>"#;
    assert_remarks(table);
}

#[test]
fn a_ping_that_fails_a_finished_job_is_pointed_out_in_any_form() {
    let table = "
        if JOB; then curl u; else curl v; exit 1; fi => status of curl too
        if ! JOB; then curl v; exit 1; else curl u; fi => status of curl too
        JOB; if [ $? = 0 ]; then curl u; else exit 1; fi => job counts as failed
        JOB; s=$?; [ $s = 0 ] || exit $s; curl u => status of curl too
        JOB || exit 1; wget -qO- u             => status of wget too
        JOB || exit 1; curl u || curl v        => as a second try does, move the command into a script
        JOB && { curl u || { sleep 5; curl u; }; } => job counts as failed
        JOB && (curl u || curl v || curl w)    => job counts as failed
        set -e; JOB; curl u || (date; curl v); date => job counts as failed
        set -e; trap 'curl u || curl v' 0; JOB => job counts as failed
        { JOB || exit; curl u; } || exit 1     => job counts as failed
        JOB && echo ok | curl -d @- u || exit 1 => job counts as failed
        JOB; [ $? = 0 ] && curl u || exit 1    => job counts as failed
        JOB; [ $? = 0 ] && curl u || { curl v; exit 1; } => job counts as failed
        JOB || exit; curl -d at=$(hostname) u || curl v => job counts as failed
        set -e; JOB; curl u && curl v || exit 1; /opt/b => job counts as failed
        JOB || exit; curl u || { logger again; curl u; } || exit 1 =>
        JOB && { curl u || { sleep 5; curl u; } || true; } =>
        JOB && { curl u || { curl v; date; }; } =>
        JOB || exit; curl u || exit 1          =>
        JOB || exit; sleep 9 && curl -f u || exit 1 =>
        out=$(JOB 2>&1) || exit; curl u        => status of curl too
        KEY=$(/opt/key 2>&1) JOB || exit; curl u => job counts as failed
        out=$(rsync a b 2>&1) || exit; curl u  => rsync counts as failed
        if ! out=$(JOB 2>&1); then exit 1; fi; curl u => job counts as failed
        if out=$(JOB 2>&1); then curl u; else echo $out | mail ops; fi => if job fails, dblock sees
        if ! out=$(JOB 2>&1); then echo $out | mail ops; fi => if job fails, dblock sees
        if ! out=$(JOB 2>&1); then echo $out | mail ops; exit 1; fi =>
        out=$(JOB 2>&1) && { curl u || curl v; } => status of curl too
        JOB || exit; curl u || curl v || exit 1 =>
        JOB || exit; curl u || { curl v; exit 1; } =>
        rm a; rm b; rm c; rm d; JOB || exit; curl u => job counts as failed
        docker start db && curl -f u/health && JOB =>
        /opt/check || exit 0; rsync a b || exit; curl u => rsync counts as failed [host check]
        rsync a b || exit; curl u              => rsync counts as failed
        set -e; JOB; curl u                    => status of curl too
        set -e; JOB; curl u; echo done         => status of curl too
        set -e; U=u; JOB; curl $U; /opt/clean  => { REQUEST || true; }
        /opt/check || exit 0; JOB || exit 1; curl u => job counts as failed [host check]
        set -e; JOB; { curl u || true; }; date =>
        JOB && { curl https://a/x.php || true; } =>
        if JOB; then curl u || true; else curl v; exit 1; fi =>
        JOB; s=$?; if [ $s = 0 ]; then curl u; else curl v; fi; exit $s =>
        JOB; s=$?; curl -f u || s=$?; exit $s  =>
        JOB || exit 1; curl -f https://a/cron.php =>
        JOB || exit 1; curl -f -T dump u       =>
        bash -o pipefail -c 'JOB && curl u | logger' => status of curl too
        bash -o pipefail -c 'JOB && { curl u || true; } | logger' =>
        bash -o pipefail -c 'JOB && curl u | ts >>log' => status of curl too
        bash -o pipefail -c 'JOB && curl u | /opt/import' =>
        JOB && echo done | curl -d @- u        => status of curl too
        JOB && { echo done | curl -d @- u || true; } =>
        JOB && curl -f -d @- u <dump           =>
        set -e; JOB; { curl u; } | logger      =>
        /opt/check || exit 0; curl -f u        => [host check]";
    assert_remarks(table);
}

#[test]
fn there_is_no_new_entry_that_ignores_a_request_on_which_a_later_command_depends() {
    let table = "
        /opt/pre && curl -f u || exit 1; JOB   => has to stay where it is
        (/opt/pre && curl -f u) && JOB         => has to stay where it is
        (/opt/pre && curl -f u) && curl -f u/run => has to stay where it is
        /opt/pre && curl -f u; [ $? = 0 ] && curl -f u/run => has to stay where it is
        /opt/pre && curl -f u || exit; >flag   => has to stay where it is
        flock /l -c '/opt/pre && curl -f u' && JOB => has to stay where it is
        JOB && curl u || { logger no; exit 1; }; /opt/b | logger => move the command into a script
        JOB && curl u && echo done             => write instead
        cd /srv && JOB && curl u && echo done  => write instead
        curl -f u/primary && curl -f u/run     => has to stay where it is [host check]
        sh -c 'JOB; date' && /opt/b            => write instead";
    assert_remarks(table);
}

#[test]
fn there_is_no_new_entry_in_which_a_ping_would_fail_the_job() {
    let table = "
        JOB | logger && curl u | logger        => a failure of curl must not fail the job
        JOB | ts >>log && curl u | ts >>log    => a failure of curl must not fail the job
        JOB | ts && (curl u) | ts              => a failure of curl must not fail the job
        (set -e; curl u/go; JOB) | ts          => a failure of curl must not fail the job
        (JOB && echo ok | curl -d @- u) | ts   => a failure of curl must not fail the job
        { date; curl -f u/run; } | ts          => write instead
        curl u/go | ts && JOB | ts             => a failure of curl must not fail the job
        (set -e; JOB; curl u) 2>&1 | logger    => a failure of curl must not fail the job
        sh -c 'set -e; JOB; curl u' | logger   => a failure of curl must not fail the job
        { JOB || exit 1; wget -qO- u; } &      => a failure of wget must not fail the job [host check]
        set -e; trap 'curl u | logger' 0; JOB | ts => a failure of curl must not fail the job
        (if JOB; then curl u; else exit 1; fi) | ts => status of ts, not of job
        (set -e; JOB; { curl u || true; }) | logger => write instead
        JOB | ts && { curl u || true; } | ts   => write instead
        JOB | logger; curl u | logger          => write instead
        curl -f u/run | ts                     => write instead";
    assert_remarks(table);
}

#[test]
fn a_request_that_sends_or_saves_a_file_is_not_moved_into_a_hook() {
    let table = r#"
        JOB && curl -fd "$(cat report)" u              =>
        JOB && curl -fd@report u                       =>
        JOB && curl -f --data-urlencode text@report u  =>
        JOB && curl -f -H "Token: $(cat token)" u      =>
        JOB && wget -qO- --post-data="$(cat report)" u =>
        JOB && wget -q "$(cat mirror)/data.csv"        =>
        JOB && curl -f "$(cat server)/cron.php"        => has to stay where it is"#;
    assert_remarks(table);
}
