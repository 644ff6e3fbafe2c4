//! What the conversion and `--check` advise without changing their exit status.

use super::*;

const START: &str = "0 2 * * * dblock run --every '0 2 * * *' --key ";

fn advice_for(text: &str) -> Vec<Advice> {
    advice(&Table::read(text, None, &FakeHost).expect(text), &FakeHost)
}

/// Returns the converted crontab with one nightly command, in which JOB is a script of the user's.
fn converted_entry(command: &str) -> String {
    let text = format!("0 2 * * * {}", command.replace("JOB", "/opt/job"));
    converted(&text, Some(Format::User)).expect(&text).text
}

/// Commands, and what follows the key in the entry to write instead.
const REPLACEMENTS: &str = r#"
    JOB 2>&1 | logger -t a             => -- bash -o pipefail -c 'JOB 2>&1 | logger -t a'
    pg_dump db | gzip >/b/$(date +\%F) => -- bash -o pipefail -c 'pg_dump db | gzip >/b/$(date +\%F)'
    (cd /srv && JOB) | logger          => -- bash -o pipefail -c '(cd /srv && JOB) | logger'
    { JOB; echo done; } | logger       => -- bash -o pipefail -c '{ JOB; s=$?; echo done; exit $s; } | logger'
    curl -f https://a/x | /opt/import  => -- bash -o pipefail -c 'curl -f https://a/x | /opt/import'
    if [ -d a ]; then JOB; fi | ts     => -- bash -o pipefail -c 'if [ -d a ]; then JOB; fi | ts'
    JOB | while read l; do logger $l; done => -- bash -o pipefail -c 'JOB | while read l; do logger $l; done'
    logger go; (JOB; curl u/$?)        => -- /bin/sh -c 'logger go; (JOB; s=$?; curl u/$s; exit $s)'
    nice bash -c 'JOB | logger'        => -- nice bash -o pipefail -c 'JOB | logger'
    sh -c "JOB | logger"               => -- bash -o pipefail -c "JOB | logger"
    flock /l -c 'JOB | ts'             => -- flock /l -c 'bash -o pipefail -c '"'"'JOB | ts'"'"''
    JOB || echo failed                 => -- /bin/sh -c 'JOB || { s=$?; echo failed; exit $s; }'
    JOB || curl https://a/$?           => -- /bin/sh -c 'JOB || { s=$?; curl https://a/$s; exit $s; }'
    pg_dump db || mail ops             => -- /bin/sh -c 'pg_dump db || { s=$?; mail ops; exit $s; }'
    JOB || echo no | mail ops          => -- /bin/sh -c 'JOB || { s=$?; echo no | mail ops; exit $s; }'
    JOB; [ $? = 0 ] || mail ops        => -- /bin/sh -c 'JOB; s=$?; [ $s = 0 ] || mail ops; exit $s'
    borgmatic && wget -qO- https://a   => --on-success 'wget -qO- https://a' -- borgmatic
    rsync a b && curl https://a        => --on-success 'curl https://a' -- rsync a b
    pg_dumpall >/b/d && curl https://a => --on-success 'curl https://a' -- /bin/sh -c 'pg_dumpall >/b/d'
    JOB >log || tail log | mail ops    => -- /bin/sh -c 'JOB >log || { s=$?; tail log | mail ops; exit $s; }'
    JOB; curl -f https://a/cron.php    => -- /bin/sh -c 'JOB; s=$?; curl -f https://a/cron.php || s=$?; exit $s'
    date; dump >>log; date             => -- /bin/sh -c 'date; dump >>log; s=$?; date; exit $s'
    dump; curl https://a/$?            => -- /bin/sh -c 'dump; s=$?; curl https://a/$s; exit $s'
    JOB; echo $?; /opt/other           => -- /bin/sh -c 'JOB; s=$?; echo $s; /opt/other || s=$?; exit $s'
    dump | gzip >d && ls d* | xargs ln => -- bash -o pipefail -c 'dump | gzip >d && ls d* | xargs ln'
    JOB | mail -s "head count" ops     => -- bash -o pipefail -c 'JOB | mail -s "head count" ops'
    cd /srv && JOB && curl https://a/$(wc -l <f) => -- /bin/sh -c 'cd /srv && JOB && { curl https://a/$(wc -l <f) || true; }'
    bash -c 'JOB && curl u &>/dev/null' => -- bash -c 'JOB && { curl u &>/dev/null || true; }'
    JOB; curl https://a/$?             => -- /bin/sh -c 'JOB; s=$?; curl https://a/$s; exit $s'
    JOB $s; echo "$?x" \$?             => -- /bin/sh -c 'JOB $s; rc=$?; echo "${rc}x" \$?; exit $rc'
    curl https://a/go; JOB; echo done  => -- /bin/sh -c 'curl https://a/go; JOB; s=$?; echo done; exit $s'
    JOB; curl https://hc-ping.com/0b1c2d3e-0000-4000-8000-0b1c2d3e4f5a/$? => -- /bin/sh -c 'JOB; s=$?; (exit $s); curl https://hc-ping.com/***; exit $s'
    JOB; /opt/other                    => -- /bin/sh -c 'JOB; s=$?; /opt/other || s=$?; exit $s'
    JOB; [ $? = 0 ] || echo no         => -- /bin/sh -c 'JOB; s=$?; [ $s = 0 ] || echo no; exit $s'
    JOB; if [ $? = 0 ]; then curl u; fi => -- /bin/sh -c 'JOB; s=$?; if [ $s = 0 ]; then curl u; fi; exit $s'
    (cd /srv && JOB) || echo failed    => -- /bin/sh -c '(cd /srv && JOB) || { s=$?; echo failed; exit $s; }'
    find /srv -print0 | xargs -0 JOB   => -- bash -o pipefail -c 'find /srv -print0 | xargs -0 JOB'
    JOB; curl https://a &              => -- /bin/sh -c 'JOB; s=$?; curl https://a & exit $s'
    JOB || echo no; echo end           => -- /bin/sh -c 'JOB || { s=$?; echo no; (exit $s); }; s=$?; echo end; exit $s'
    JOB &                              => -- JOB
    nohup JOB >/dev/null 2>&1 &        => -- /bin/sh -c 'nohup JOB >/dev/null 2>&1'
    JOB &>/dev/null                    => -- /bin/sh -c 'JOB >/dev/null 2>&1'
    JOB &>>/log &                      => -- /bin/sh -c 'JOB >>/log 2>&1'
    JOB && curl -fsS https://a         => --on-success 'curl -fsS https://a' -- JOB
    JOB && wget -qO- -T 5 $URL         => --on-success 'wget -qO- -T 5 $URL' -- JOB
    JOB && curl https://a &>/dev/null  => --on-success 'curl https://a >/dev/null 2>&1' -- JOB
    cd /srv && JOB && curl -m 5 https://a => --on-success 'curl -m 5 https://a' -- /bin/sh -c 'cd /srv && JOB'
    JOB | ts && curl https://a         => --on-success 'curl https://a' -- bash -o pipefail -c 'JOB | ts'
    cd /srv && JOB && curl u >>log     => -- /bin/sh -c 'cd /srv && JOB && { curl u >>log || true; }'
    . /etc/env; JOB && curl $URL       => -- /bin/sh -c '. /etc/env; JOB && { curl $URL || true; }'
    JOB && curl https://a || curl https://b => -- /bin/sh -c 'JOB && { curl https://a || true; } || { s=$?; curl https://b; exit $s; }'
    [ $(date +\%u) = 7 ] && JOB && curl https://a => -- /bin/sh -c '! [ $(date +\%u) = 7 ] || { JOB && { curl https://a || true; }; }'
    JOB -pvR -p8080:80 -p/srv | ts        => -- bash -o pipefail -c 'JOB -pvR -p8080:80 -p/srv | ts'
    /opt/check || exit 0; JOB | ts     => -- bash -o pipefail -c '/opt/check || exit 0; JOB | ts'
    /opt/check || exit 0; JOB &        => -- /bin/sh -c '/opt/check || exit 0; JOB'
    /opt/pre || exit 1; JOB; curl u/$? => -- /bin/sh -c '/opt/pre || exit 1; JOB; s=$?; curl u/$s; exit $s'
    /opt/pre || exit 0; JOB && curl u  => -- /bin/sh -c '/opt/pre || exit 0; JOB && { curl u || true; }'
    /opt/pre && pg_dump db | psql b    => -- bash -o pipefail -c '/opt/pre && pg_dump db | psql b'
    /opt/pre; pg_dump db | psql b      => -- bash -o pipefail -c '/opt/pre; s=$?; pg_dump db | psql b || s=$?; exit $s'
    JOB; /opt/b && curl u/$?           => -- /bin/sh -c 'JOB; s=$?; /opt/b && { curl u/$? || true; } || s=$?; exit $s'
    JOB &>/dev/null && curl u          => --on-success 'curl u' -- /bin/sh -c 'JOB >/dev/null 2>&1'
    JOB && curl u && echo done         => --on-success 'curl u && echo done' -- JOB
    curl u/start && JOB && curl u      => --on-success 'curl u' -- /bin/sh -c '{ curl u/start || true; } && JOB'
    curl u/start && JOB; curl u/$?     => -- /bin/sh -c '{ curl u/start || true; } && JOB; s=$?; curl u/$s; exit $s'
    m=$(JOB 2>&1); curl -d "$m" u/$?   => -- /bin/sh -c 'm=$(JOB 2>&1); s=$?; curl -d "$m" u/$s; exit $s'
    m="$(JOB 2>&1)" || echo "$m"       => -- /bin/sh -c 'm="$(JOB 2>&1)" || { s=$?; echo "$m"; exit $s; }'
    m=$(JOB 2>&1) && curl -d "$m" u    => -- /bin/sh -c 'm=$(JOB 2>&1) && { curl -d "$m" u || true; }'
    JOB >log; grep -q OK log           => -- /bin/sh -c 'JOB >log; s=$?; grep -q OK log || s=$?; exit $s'
    JOB; echo $?; cmp a b              => -- /bin/sh -c 'JOB; s=$?; echo $s; cmp a b || s=$?; exit $s'
    JOB; test -s out                   => -- /bin/sh -c 'JOB; s=$?; test -s out || s=$?; exit $s'
    dump | gzip >d || exit 1; scp d b: => -- bash -o pipefail -c 'dump | gzip >d || exit 1; scp d b:'
    rsync a b; /opt/notify $?          => -- /bin/sh -c 'rsync a b; s=$?; /opt/notify $s; exit $s'
    s=1; JOB; echo $((s))              => -- /bin/sh -c 's=1; JOB; rc=$?; echo $((s)); exit $rc'
    JOB; rm tmp || true                => -- /bin/sh -c 'JOB; s=$?; rm tmp || true; exit $s'
    JOB; curl u | logger               => -- /bin/sh -c 'JOB; s=$?; curl u | logger; exit $s'
    JOB; curl u || logger down         => -- /bin/sh -c 'JOB; s=$?; curl u || logger down; exit $s'
    JOB; date >stamp                   => -- /bin/sh -c 'JOB; s=$?; date >stamp || s=$?; exit $s'
    { . ./env; JOB; } && curl u/$ID    => -- /bin/sh -c '{ . ./env; JOB; } && { curl u/$ID || true; }'
    JOB >log; grep ERROR log || true   => -- /bin/sh -c 'JOB >log; s=$?; grep ERROR log || true; exit $s'
    for d in a b; do JOB $d && rm $d; done => -- /bin/sh -c '{ loop_status=0; for d in a b; do JOB $d && rm $d || loop_status=$?; done && (exit $loop_status); }'
    cd /srv && for s in *; do [ -f $s ] && JOB $s; done >log => -- /bin/sh -c 'cd /srv && { loop_status=0; for s in *; do [ -f $s ] && { JOB $s || loop_status=$?; }; done >log && (exit $loop_status); }'
    mysql | while read d; do dump $d | gzip >$d; done => -- bash -o pipefail -c 'mysql | { loop_status=0; while read d; do dump $d | gzip >$d || loop_status=$?; done && (exit $loop_status); }'
    for d in a b; do JOB $d; done | ts => -- bash -o pipefail -c '{ loop_status=0; for d in a b; do JOB $d || loop_status=$?; done && (exit $loop_status); } | ts'
    for d in a b; do JOB $d; done; curl u/$? => -- /bin/sh -c '{ loop_status=0; for d in a b; do JOB $d || loop_status=$?; done && (exit $loop_status); }; s=$?; curl u/$s; exit $s'
    for d in a b; do JOB $d; done && curl u => -- /bin/sh -c '{ loop_status=0; for d in a b; do JOB $d || loop_status=$?; done && (exit $loop_status); } && { curl u || true; }'
    grep -v a l >m && JOB m | gzip >d  => -- bash -o pipefail -c 'grep -v a l >m && JOB m | gzip >d'
    JOB | logger%input                 => -- bash -o pipefail -c 'JOB | logger'%input"#;

#[test]
fn the_entry_to_write_instead_keeps_the_key_and_the_status_of_the_job() {
    for (command, expected) in cases(REPLACEMENTS) {
        let text = converted_entry(&command);
        let key = text[START.len()..].split(' ').next().expect(&text);
        let expected = format!("{START}{key} {}", expected.replace("JOB", "/opt/job"));
        let entries = Vec::from_iter(advice_for(&text).into_iter().map(|it| it.entry));
        assert_eq!(entries, [Some(expected)], "{command}");
    }
}

#[test]
fn the_entry_to_write_instead_passes_all_checks_and_can_be_undone() {
    for (command, _) in cases(REPLACEMENTS) {
        let text = converted_entry(&command);
        let warnings_before = review(
            &Table::read(&text, None, &FakeHost).expect(&text),
            &FakeHost,
        );
        let entry = advice_for(&text)[0].entry.clone().expect(&command) + "\n";
        let table = Table::read(&entry, None, &FakeHost).expect(&entry);
        assert_eq!(check(&table, &FakeHost), [], "{entry}");
        assert!(
            review(&table, &FakeHost)
                .iter()
                .all(|it| warnings_before.contains(it)),
            "{entry}"
        );
        assert_eq!(advice(&table, &FakeHost), [], "{entry}");
        assert_eq!(converted(&entry, None).expect(&entry).text, entry);
        let undone = undo(&table).expect(&entry).text;
        assert!(!undone.contains("dblock run"), "{undone}");
        assert_eq!(
            undone.contains("curl"),
            command.contains("curl"),
            "{undone}"
        );
    }
}

#[test]
fn undoing_puts_a_ping_back_behind_its_job() {
    let original = "0 2 * * * /opt/job && curl https://a/$(date +\\%F)\n";
    let text = converted(original, None).expect(original).text;
    let entry = advice_for(&text)[0].entry.clone().expect(&text) + "\n";
    assert!(entry.contains("--on-success"), "{entry}");
    let table = Table::read(&entry, None, &FakeHost).expect(&entry);
    assert_eq!(undo(&table).expect(&entry).text, original);
}

#[test]
fn an_edited_entry_keeps_its_key_if_it_is_undone_and_converted_again() {
    for above in ["", "# dblock: --tries 1\n", "#Ansible: job\n"] {
        let text = converted(&format!("{above}0 2 * * * /opt/job | logger\n"), None);
        let entry = advice_for(&text.expect(above).text)[0].entry.clone();
        let edited = format!("{above}{}\n", entry.expect(above));
        let key = |text: &str| {
            let (_, rest) = text.rsplit_once("--key ").expect(text);
            rest.split(' ').next().map(str::to_owned)
        };
        let undone = undo(&Table::read(&edited, None, &FakeHost).expect(&edited));
        let undone = undone.expect(&edited).text;
        assert!(undone.starts_with("# dblock: --key job-"), "{undone}");
        let again = converted(&undone, None).expect(&undone).text;
        assert!(again.contains("dblock run"), "{again}");
        assert_eq!(key(&again), key(&edited), "{again}");
    }
}

#[test]
fn no_edit_of_a_converted_crontab_makes_undoing_and_converting_change_a_key() {
    let original = "A=1\n0 1 * * * /opt/job\nA=2\n0 2 * * * /opt/job\n0 3 * * * /opt/job\n";
    let text = converted(original, None).expect(original).text;
    let without_first_job = text.lines().filter(|line| !line.starts_with("0 1"));
    let keys = |text: &str| {
        let jobs = text.lines().filter(|line| line.starts_with('0'));
        Vec::from_iter(jobs.map(|line| {
            line.split("--key ")
                .nth(1)
                .expect(line)
                .split(' ')
                .next()
                .map(str::to_owned)
        }))
    };
    for edited in [
        String::from_iter(without_first_job.map(|line| format!("{line}\n"))),
        text.replacen("/opt/job\n0 3", "/opt/job -v\n0 3", 1),
        format!("{} -v\n", text.trim_end()),
        text.replace("--key job-", "--key billing-"),
    ] {
        let table = Table::read(&edited, None, &FakeHost).expect(&edited);
        let undone = undo(&table).expect(&edited).text;
        let again = converted(&undone, None).expect(&undone).text;
        assert_eq!(keys(&again), keys(&edited), "{undone}");
    }
}

#[test]
fn undoing_leaves_a_comment_that_skips_the_job_as_it_is() {
    let text = format!("# dblock: skip\n{START}job-5bb2 -- /opt/job -v\n");
    let table = Table::read(&text, None, &FakeHost).expect(&text);
    let undone = undo(&table).expect(&text).text;
    assert_eq!(undone, "# dblock: skip\n0 2 * * * /opt/job -v\n");
}

#[test]
fn undoing_adds_no_comment_to_entries_that_are_as_they_were_converted() {
    let original = "0 2 * * * /opt/job | logger\nA=1\n0 2 * * * /opt/job | logger\n";
    let text = converted(original, None).expect(original).text;
    let table = Table::read(&text, None, &FakeHost).expect(&text);
    assert_eq!(undo(&table).expect(&text).text, original);
}

#[test]
fn advice_names_whose_status_dblock_sees_and_is_silent_if_that_is_the_job() {
    let table = r#"
        JOB | gzip | logger                    => status of logger, not of job
        php a.php; php b.php                   => status of b.php, not of a.php
        rsync a b; rsync c d                   => of the last rsync, not of the first
        JOB &                                  => of the shell, not of job in the background
        JOB && curl https://a                  => every host has dblock 0.2.4
        JOB | grep -v noise | logger           => with pipefail, grep could
        { grep -q a f && JOB; } | logger       => with pipefail, grep could
        JOB | head -5                          => with pipefail, head could
        JOB & /opt/other & wait                => an entry of its own
        JOB || echo no && /opt/more            => into a script
        sh -c "JOB $X; echo done"              => into a script
        JOB | sed 10q                          => with pipefail, sed could
        f=$(ls | head -1) && JOB $f | logger   => with pipefail, head could
        JOB || /opt/page                       => is the job, keep
        /opt/is-primary && JOB || echo standby => is the job, keep
        pg_isready && JOB || echo standby      => is the job, keep
        (/opt/check && JOB) || echo standby    => is the job, keep
        flock /l -c 'a && JOB' || echo standby => is the job, keep
        git diff --quiet || git commit -am x   => is the job, keep
        /opt/check; [ $? = 0 ] && JOB          =>
        /opt/check; [ $? = 1 ] && JOB; date    => is the job, keep
        JOB; [ $? = 0 ] && curl https://a      => status of curl too
        /opt/check; if [ $? = 1 ]; then a; fi  => is the job, keep
        /opt/healthy || service app restart    => is the job, keep
        /opt/healthy || { echo down; reboot; } => is the job, keep
        JOB && curl https://a/x.php || echo no => if job fails, dblock sees
        JOB; [ $? = 0 ] && curl https://a/x.php => for a mere ping
        /opt/check && curl https://a/cron.php  => for a mere ping
        rm -f old; rsync a b                   => is the job, keep
        logger start; curl https://a/cron.php  => is the job, keep
        curl https://a/health || JOB           => is the job, keep
        test -f x && JOB || echo skipped       => is the job, keep
        test -f x && JOB; echo done            => is the job, keep
        for d in a b; do JOB $d | gzip; done   => status of gzip, not of job
        bash -c 'JOB | ts; a ${PIPESTATUS[0]}' => into a script
        bash -c 'JOB | ts; exit $PIPESTATUS'   =>
        rsync a b || [ $? -eq 24 ]             =>
        date; curl -f https://a/cron.php       =>
        date >>log && curl -f https://a/x.php  =>
        php artisan schedule:run && curl u     => every host has dblock 0.2.4
        JOB && ls *.bak | xargs rm             => status of xargs, not of ls
        if JOB; then curl u; else curl v; fi   => if job fails, dblock sees the exit status of the 'if'
        if JOB; then curl u; else exit 1; fi   =>
        if /opt/is-primary; then JOB; fi       =>
        JOB && curl https://a | logger         =>
        token=$(/opt/login); rsync a b         =>
        JOB; /opt/other; curl u/$?             => into a script
        JOB; /opt/other || echo failed         => into a script
        JOB; { /opt/other; date; } >>log       => into a script
        JOB; exec /opt/other                   => into a script
        rsync --exclude={a,b} c d | logger     => into a script
        source ./env; JOB | logger             => into a script
        ps ax | grep -q x && exit; JOB         =>
        JOB --host $HOSTNAME | logger          => into a script
        JOB || JOB || echo failed              => is the job, keep
        JOB || sleep 60 && JOB                 =>
        JOB && curl -F message=done https://a  => if curl is only a ping
        JOB && curl -F file=@/dump https://a   =>
        JOB && curl -F "r=$(report)" https://a => for a mere ping
        JOB && curl -d "`/opt/sum`" https://a  => for a mere ping
        JOB && curl -d "at $(date)" https://a  => if curl is only a ping
        JOB; cd /srv || exit 1; /opt/other     => status of other, not of job
        JOB; /opt/check || exit 0; /opt/other  => is the job, keep
        JOB; /opt/other || exit 1              => status of other, not of job
        JOB; echo done; exit                   => status of echo, not of job
        JOB; echo $?; exit $?                  => status of echo, not of job
        JOB && exit 0; mail ops                => status of mail, not of job
        (cd /srv || exit; JOB); echo done      => status of echo, not of job
        { cd /srv || exit; JOB; }; echo done   => status of echo, not of job
        JOB || (date; exit 1); echo done       => status of echo, not of job
        { JOB || exit 1; } >>log; echo done    =>
        JOB; [ $? = 0 ] || exit 1; /opt/other  =>
        JOB; s=$?; cd / || exit; a; exit $s    =>
        JOB || e=1; /opt/other || e=1; exit $e =>
        JOB || { echo failed; exit; }          => if job fails, dblock sees the exit status of echo
        JOB || { mail ops; exit $?; }          => is the job, keep
        JOB || exit                            =>
        if [ -d a ]; then JOB; curl u/$?; fi   => status of curl, not of job
        if a; then :; else JOB && curl u; fi   => status of curl too
        case $H in a) JOB || echo no;; esac    => if job fails
        for d in a b; do JOB $d; done          => of job only in the loop's last round
        for i in 1 2; do JOB && break; sleep 9; done => status of sleep, not of job
        for d in a b; do JOB $d || exit; done  =>
        for d in a b; do JOB $d || true; done  =>
        set -e; for d in a b; do JOB $d; done  =>
        for d in a b; do JOB $d || e=1; done; exit $e =>
        for i in 1 2; do JOB && exit; sleep 9; done; exit 1 =>
        for d in a b; do JOB $d | ts || e=1; done; exit $e => status of ts, not of job
        for i in 1 2; do JOB && break; sleep 5; done; curl u/$? => into a script
        rm -f a && JOB || rm -f a              => if job fails
        until JOB || [ $n = 3 ]; do n=$((n+1)); sleep 5; done => if job fails, dblock sees the exit status of the 'until'
        until JOB; do [ $n = 3 ] && break; n=$((n+1)); done => of the 'until'
        until JOB; do [ $n = 3 ] && exit 1; n=$((n+1)); done =>
        s=0; for d in a b; do JOB $d || s=$?; done; exit $s =>
        . /opt/job.sh; curl https://a/b        => status of curl, not of job.sh
        . ~/.profile; curl -f https://a/b      =>
        . ./env; curl -f https://a/cron.php    =>
        find /srv -exec JOB {} \;              => status of find, not of job
        find /srv -exec JOB {} +               =>
        find /srv -mtime +9 -exec rm {} \;     =>
        set -e; JOB && /opt/other; echo done   => status of echo, not of job
        set -e; cd /srv && JOB; echo done      =>
        set -e; for d in a b; do JOB $d && date; done => last round
        docker stop a; tar cf b c; docker start a => of the last docker, not of the first
        rsync a b; rm c; rsync d e             => of the last rsync, not of the first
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
        ssh db 'for d in $(psql); do JOB $d || exit; done' => ignores the exit status of psql
        ssh db "bash -c 'JOB; s=$?; exit $s'"  => write \$ for each $
        s=0; mysql | while read d; do JOB $d || s=$?; done; exit $s => its own shell does not exit with that
        s=0; (for d in a b; do JOB $d || s=$?; done); exit $s => its own shell does not exit with that
        mysql | grep -v a | while read d; do JOB $d; done => JOB >FILE && …
        mysql | grep -v a | (s=0; while read d; do JOB $d || s=$?; done; exit $s) => JOB >FILE && …
        mysql >l && grep -v a l | (s=0; while read d; do JOB $d || s=$?; done; exit $s) =>
        (rc=0; for d in a b; do [ -f $d ] && { JOB $d || rc=$?; }; done; exit $rc) =>
        (rc=0; { l=$(psql); for d in ${l:?}; do { JOB $d || rc=$?; }; done; }; exit $rc) =>
        (rc=0; for d in a b; do { JOB $d | gzip || rc=$?; }; done; exit $rc) => status of gzip, not of job
        ssh db "JOB || exit $?"                => replaces $? before the job runs
        ssh db "bash -o pipefail -c 'JOB | gzip'" =>
        JOB || ssh db "/opt/page $?"           => is the job, keep
        mysql | (s=0; while read d; do JOB $d || s=$?; done; exit $s) => write instead
        cd /srv && (s=0; for d in a b; do JOB $d || s=$?; done; exit $s) =>
        { list=$(mysql | tail) && for d in ${list:?}; do JOB $d || exit; done; } =>
        l=$(mysql | grep -v sys) || exit; for d in $l; do JOB $d || exit; done =>
        l=$(cd /srv && psql) || exit; for d in $l; do JOB $d || exit; done =>
        for d in $(psql || true); do JOB $d || exit; done =>
        for h in $(/opt/hosts); do JOB $h && exit 0; done; exit 1 =>
        restic backup a; curl u; s=$?; exit $s => status of curl, not of restic
        if restic backup a; then logger ok; else logger failed; fi => if restic fails
        l=$(psql -l) || exit; for d in $l; do JOB $d || exit; done =>
        l=$(psql -l) && for d in $l; do JOB $d || exit; done =>
        l=$(psql -l); [ -n "$l" ] || exit 1; for d in $l; do JOB $d || exit; done =>
        set -e; l=$(psql -l); for d in ${l}; do JOB $d; done =>
        l=$(/opt/login); for d in $list; do JOB $d $l || exit; done =>
        for i in $(seq 3); do JOB $i || exit; done =>
        for d in $(psql -l); do JOB $d; done || true =>
        JOB; /opt/other; [ $? -le 1 ]          => not of job
        JOB; /opt/other; s=$?; date; exit $s   => not of job
        rm -f a; rsync a b; s=$?; date; exit $s =>
        for d in a; do JOB || e=1; done; date; exit $e =>
        ssh db 'ps ax | grep -q x || JOB'      => the shell that ssh starts
        ssh db -p 22 'dump | gzip'             => status of gzip, not of dump
        docker run -v a:/etc/ssh i sh -c 'dump | gzip' => status of gzip, not of dump
        JOB && curl -d "$(date) $(sum f)" u    => for a mere ping
        if [ -d a ]; then JOB; else exit 1; fi; curl u/$? => status of curl, not of the 'if'
        JOB; [ $? = 0 ] && exit 0; mail ops    => status of mail, not of job
        /opt/check; [ $? = 1 ] && exit 0; JOB  =>
        for d in a b; do JOB $d; done || exit 1 => of job only in the loop's last round
        for d in a b; do JOB $d; done; s=$?; date; exit $s => of job only in the loop's last round
        JOB; echo $?; /opt/b; s=$?; exit $s    => not of job
        rsync a b; s=$?; [ $s = 0 ] || [ $s = 24 ] =>
        JOB; s=$?; rm -f a; (exit $s)          =>
        for d in a b; do JOB $d || e=1; done; [ -z "$e" ] =>
        for i in 1 2; do JOB && break; done    =>
        for i in 1 2; do /opt/up && break; sleep 5; done; JOB =>
        until JOB; do date | logger; sleep 9; done =>
        . ~/.profile; mail ops <report         =>
        . ~/.profile; cat a >b                 =>
        . ~/.profile; env >b                   =>
        . /opt/job.sh; echo done               => status of echo, not of job.sh
        JOB; exit                              =>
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
        rsync -e ssh a b                       =>
        JOB || exit 1; /opt/other              =>
        JOB; s=$?; rm -f tmp; exit $s          =>
        JOB && wget -q https://a/data.csv      =>
        JOB && curl https://a >>data.csv       =>
        JOB && curl -d "$(cat out)" https://a  =>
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
        JOB; s=$?; echo done; exit $s          =>
        JOB; [ $? -le 1 ]                      =>
        JOB & p=$!; echo started; wait $p      =>
        set -e; JOB; echo done                 =>
        set -o pipefail; JOB | logger          =>
        bash -euo pipefail -c 'JOB | ts; a'    =>
        bash -c 'JOB &>/dev/null'              =>
        echo 'select 1' | mysql                =>
        yes | apt-get upgrade                  =>
        grep ERROR /log | mail ops             =>
        pidof daemon || JOB                    =>
        JOB && /opt/other && echo done         =>
        curl https://a/start && JOB            =>
        JOB && curl -f -T /dump https://a      =>
        JOB && curl -d @/dump https://a        =>
        JOB && curl -fsSo /new https://a       =>
        JOB && curl https://a >/new            =>
        for d in a b; do JOB $d || e=1; done; cd /x || exit 1; echo done => its own shell does not exit with that
        for d in a b; do JOB $d || e=1; done; cd $x || exit $n => its own shell does not exit with that
        for d in a b; do JOB $d || e=1; done; [ $e ] && date; cd /x || exit 1 => its own shell does not exit with that
        for d in a b; do JOB $d || e=1; done; [ -d "$x" ] => its own shell does not exit with that
        for d in a b; do JOB $d || e=1; done; cd /x || exit 1; exit $e =>
        for d in a b; do JOB $d || e=1; done; if [ $e ]; then mail ops; exit 1; fi =>
        for d in a b; do JOB $d || e=1; done; exit 0 =>
        JOB || e=1; [ -d $x ] || exit 1; date  => if job fails
        JOB || e=1; [ $e ] && mail ops; date   => if job fails
        JOB; s=$?; [ -d $x ] || exit 1; date   => not of job
        JOB; a=$?; /opt/b; t=$((a + $?)); exit $t =>
        JOB; s=$?; case $s in 0) ;; *) exit 1;; esac =>
        for d in a b; do JOB $d; e=$((e+$?)); done; /opt/other; exit $e =>
        for d in a b; do if ! JOB $d; then echo no; fi; done => into a script
        for d in a b; do if ! JOB $d; then e=1; fi; done; curl u/$e => if job fails
        for d in a b; do if ! JOB $d; then e=1; fi; done; [ -z "$e" ] =>
        for d in a b; do if ! JOB $d; then e=1; fi; done; exit $e =>
        if ! JOB; then mail ops; fi; date      => into a script
        if ! /opt/check; then exit; fi; JOB    =>
        curl -s https://a/cron.php             => curl is 0 after an HTTP error
        curl -f https://a/b.php; curl -f https://a/c.php => with || s=$? after each later command
        curl u/start && curl -f u/run && curl u => a request that does any work has to stay
        curl -f u/start; curl -f u/a.php; s=$?; curl u/$s; exit $s =>
        bash -o pipefail -c 'curl https://a | JOB' => unless that request is only a ping
        JOB; s=$?; curl -T log u/$s; exit $s   =>
        JOB && curl -f https://a; /opt/other   => status of other, not of job
        JOB && curl https://a/x.php; rm -f a   => status of rm, not of job
        curl -u $LOGIN https://a/run           => give curl the option --fail
        curl https://a/cron.php >/dev/null && rm -f a => give curl the option --fail
        curl https://a/run && JOB              =>
        curl -o $HOME/a https://a/b && JOB     => give curl the option --fail
        JOB && curl -T /dump https://a         => give curl the option --fail
        set -o pipefail; curl https://a | JOB  => give curl the option --fail
        JOB && curl --data-binary @log https://a =>
        for s in a b; do curl -f https://$s; done => of curl only in the loop's last round
        curl https://a | grep -q ok            => JOB >FILE && …
        JOB | grep ok                          => if a failure of the rest is to count too
        curl https://a/start; curl -f https://a/b.php => if the first curl is the job
        { JOB || e=1; } 2>&1 | logger; exit $e => into a script
        for d in a b; do if ! JOB $d; then echo no; else rm $d; fi; done => into a script
        for d in a b; do if ! /opt/check $d; then continue; fi; JOB $d || exit; done =>
        for d in a b; do if JOB $d; then echo ok; else echo no; fi; done => into a script
        if ! JOB; then mail ops; fi; rm -f a   => if job fails
        if [ -d a ]; then curl -O https://a/b; fi => give curl the option --fail
        JOB; s=$?; (exit $s); echo done        => not of job
        JOB; s=$?; (date; exit $s) || mail ops => not of job
        JOB; s=$?; { date; exit $s; } | ts     => not of job
        JOB; s=$?; [ $s = 0 ] || (mail ops; exit 1); date => not of job
        JOB; s=$?; [ $s = 0 ] || false; date   => not of job
        JOB; s=$?; (exit $s) || exit 1; date   =>
        JOB; s=$?; (exit $s) && rm -f a        =>
        JOB; s=$?; (exit $s); t=$?; date; exit $t =>
        JOB; s=$?; (exit $s); curl u/$?; exit $s =>
        for d in a b; do JOB $d || e=1; done; (exit $e); date => its own shell does not exit with that
        JOB; s=$?; /opt/other; s=$?; exit $s   => not of job
        JOB || e=1; e=0; /opt/b || e=1; exit $e => if job fails
        for d in a b; do e=0; JOB $d || e=1; done; exit $e => only in the loop's last round
        for d in a b; do e=0; JOB $d || e=1; n=$((n+e)); done; exit $n =>
        JOB; s=$?; t=$s; /opt/other; s=$?; exit $((s + t)) =>
        JOB; s=$?; [ $s = 24 ] && s=0; exit $s =>
        JOB; s=$?; if [ $s = 24 ]; then date; s=0; fi; exit $s =>
        JOB; s=$?; /opt/other || s=$?; exit $s =>
        JOB; [ $? = 0 ] || e=1; date; exit $e  =>
        if [ -d a ]; then JOB || e=1; else date; e=0; fi; exit $e =>
        for d in a b; do if ! JOB $d; then echo no; fi; done; rm -f a || true => if job fails
        if ! JOB; then mail ops || true; fi    => if job fails
        for d in a b; do if ! JOB $d; then echo no; fi; done || true =>
        if ! JOB; then mail ops; fi; rm -f a; true =>
        if ! JOB; then mail ops; fi; (cd /tmp && rm -f a) || true => if job fails
        if JOB; then echo ok; else true; fi; date =>
        e=0; JOB; if [ $? != 0 ]; then mail ops; fi; /opt/b || e=1; exit $e => not of job
        JOB; s=$?; [ $s != 0 ] && mail ops; /opt/b; s=$?; exit $s => not of job
        JOB; s=$?; { /opt/b; s=$?; } >>log; exit $s => not of job
        JOB; if [ $? != 0 ]; then mail ops; exit $?; fi => not of job
        JOB; [ $? != 0 ] && mail ops; exit $?  => not of job
        JOB || (mail ops; e=1); exit ${e:-0}   => if job fails
        JOB; if [ $? != 0 ]; then mail ops; false; else logger ok; fi =>
        JOB; s=$?; case $s in 1|2) false;; *) true;; esac =>
        JOB; s=$?; ([ $s = 0 ] || exit $s; rm -f a) >>log =>
        JOB; s=$?; [ $s -eq 0 -o $s -eq 24 ]   =>
        JOB; s=$?; [ -f stop ] && exit 1; exit $s =>
        bash -c 'JOB; s=$?; if [[ $s -ne 0 && $s -ne 24 ]]; then exit 1; fi' =>
        JOB; s=$?; [ $s -eq 24 ] && exit 0; logger $s => not of job
        JOB; if [ $? -eq 124 ]; then exit 1; fi => not of job
        JOB; if [ $? != 0 ]; then [ -s log ] && mail ops <log; fi => not of job
        JOB; [ $? = 0 ] || grep -v DEBUG log   => not of job
        JOB; s=$?; if [ -s log ]; then exit $s; fi => not of job
        if ! JOB; then s=$?; logger no; exit $s; fi => if job fails
        if JOB; then logger ok; else logger no; exit $?; fi => if job fails
        if JOB; then logger ok; else s=$?; logger no; exit $s; fi =>
        if ! JOB; then logger no; exit $E_FAILED; fi =>
        if ! JOB; then logger no; s=1; fi; /opt/clean; exit $s =>
        for i in 1 2 3; do JOB && break; [ $i -gt 3 ] && exit 1; sleep 9; done => not of job
        for i in 1 2 3; do JOB && break; [ $i = 3 ] && exit 1; sleep 9; done =>
        for d in a b; do JOB $d || n=$((n+1)); done; echo $n => its own shell does not exit with that
        o=$(JOB 2>&1); if [ $? != 0 ]; then [ -n "$o" ] && mail ops; fi => not of job
        n=0; for d in a b; do JOB $d || : $((n+=1)); done; exit $n =>
        JOB || e=$((e|2)); /opt/b || e=$((4+e)); exit $e =>
        JOB; s=$?; date; exit $((s == 24 ? 0 : s)) =>
        JOB; s=$(echo $?); date; exit $s       =>
        if ! JOB; then logger no; s=1; fi; rm -f a; exit $s =>
        bash -c 'JOB; s=$?; if (( $s != 0 )); then exit $s; fi' =>
        JOB || [ $? = 24 ]; exit               =>
        rsync a b; s=$?; [ $s -eq 24 ] && s=0; curl u/$s => for each status N that is no failure
        JOB; s=$?; if [ $s -ne 0 ] && [ $s -ne 24 ]; then mail ops; fi => for each status N that is no failure
        JOB; [ $? -gt 1 ] && mail ops; date    => for each status N that is no failure
        JOB; case $? in 0|24) ;; *) mail ops;; esac => for each status N that is no failure
        JOB || [ $? = 24 ] || mail ops         => for each status N that is no failure
        JOB; s=$?; [ $s = 24 ] && s=0; curl u/$s; exit $s =>
        JOB; s=$?; curl https://a/x.php || s=$?; exit $s => give curl the option --fail
        curl -f u/a; s=$?; curl u/b || s=$?; exit $s => give curl the option --fail
        JOB; s=$?; curl https://a/ping.php; exit $s =>
        JOB && curl https://a/x.php            => curl then needs --fail
        ok=false; JOB && ok=true; date; $ok    =>
        JOB && ok=1 || ok=0; date; exit $((!ok)) =>
        s=1; JOB && s=0; date; exit $s         =>
        { JOB; s=$?; } >log; rm -f a; exit $s  =>
        s=$(JOB >log; echo $?); rm -f a; exit $s =>
        JOB; s=$?; date; /usr/bin/test $s -eq 0 =>
        JOB; s=$?; [ \( $s -eq 0 \) -o \( $s -eq 24 \) ] =>
        bash -c 'JOB; s=$?; date; (( s == 0 )) || exit $s' =>
        bash -c 'JOB; if (( $? != 0 )); then exit 1; fi' =>
        bash -c 'JOB; let s=$?; date; exit $s' =>
        bash -c 'JOB; s=$?; [[ $s > 0 ]] && exit 1; date' =>
        /opt/pre; [ $? != 0 ] && exit 1; JOB | gzip => status of gzip, not of job
        JOB; if [ $? = 0 ]; then exit 0; else mail ops; fi => not of job
        e=0; JOB || e=1; [ $e != 0 ] && exit 2; [ -d $x ] || exit 1 =>
        ok=1; JOB || ok=0; [ $ok = 1 ]         =>
        for d in a b; do if ! JOB $d; then e=1; fi; done; mail ops; exit $e =>
        if ! /opt/check; then exit 1; fi; JOB; date => not of job
        ok=true; JOB || ok=false; date; $ok    =>
        for d in a b; do JOB $d || bad=$d; done; [ -z "$bad" ] =>
        for d in a b; do JOB $d || n=$(expr $n + 1); done; exit $n =>
        for i in 1 2; do s=0; JOB || s=$?; [ $s = 0 ] && break; sleep 9; done; exit $s =>
        for i in 1 2; do JOB; s=$?; [ $s = 0 ] && break; sleep 9; done; exit $s =>
        for d in a b; do JOB $d; s=$?; [ $s = 0 ] || break; done; exit $s =>
        s=1; while [ $s != 0 ] && [ $n -lt 3 ]; do JOB; s=$?; n=$((n+1)); done; exit $s =>
        while read d; do JOB $d; s=$?; done <list; exit $s => into a script
        for d in a b; do e=0; if ! JOB $d; then e=1; fi; done; exit $e => if job fails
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
        JOB && curl https://a/half && /opt/other =>
        wget -qO- https://a/cron.php           =>
        JOB && wget --post-file=/d https://a   =>"#;
    for (command, words) in cases(table) {
        // The comment has host-local jobs converted too.
        let text = format!(
            "# dblock: --tries 1\n0 2 * * * {}",
            command.replace("JOB", "/opt/job")
        );
        let text = converted(&text, Some(Format::User)).expect(&text).text;
        let notes = Vec::from_iter(advice_for(&text).into_iter().map(|it| it.note));
        assert_one_note(&notes, words, &text);
    }
}

/// dblock cannot tell a ping from a request that is the job, nor a job from a check.
#[test]
fn advice_states_the_conditions_without_which_its_entry_would_do_harm() {
    let table = "
        JOB && curl https://a/run              => curl is PING
        pg_isready -h db -p 5432 && curl u/run => curl is PING
        systemctl is-active app && curl u/run  => curl is PING
        . /etc/env; JOB && curl $URL           => curl is PING
        curl -f u/run && curl u/ping           => the second curl is PING
        JOB && wget -qO- u/purge && curl u     => wget and curl are PINGS
        curl u/start && JOB && curl u          => the first curl and the second curl are PINGS
        JOB; curl u/run                        => NO_CHECK, and curl is PING
        curl -f u/run; curl u/$?               => NO_CHECK, and the second curl is PING
        JOB; /opt/next $?                      => NO_CHECK, and next is PING
        JOB; echo $? && rsync a b && curl u    => NO_CHECK, and rsync and curl are PINGS
        JOB | ts && curl u/run                 => NO_CHECK, and curl is PING
        JOB; [ $? = 1 ] && curl u/run          => NO_CHECK, and curl is PING
        JOB && curl u/a || curl u/b            => NO_CHECK, and the first curl is PING
        JOB || curl u/restart                  => NO_CHECK
        flock -n /l JOB || echo busy           => NO_CHECK
        /opt/check && JOB; echo done           => NO_CHECK
        /opt/check && JOB &                    => NO_CHECK
        /opt/check | mail -E ops               => NO_CHECK
        JOB; mv a b; echo done                 => NO_CHECK";
    for (command, conditions) in cases(table) {
        let conditions = conditions
            .replace("NO_CHECK", "no part of the command fails in a good run")
            .replace("PINGS", "only pings or messages")
            .replace("PING", "only a ping or a message");
        let advice = advice_for(&converted_entry(&command)).remove(0);
        let text = advice.note.text;
        assert!(advice.entry.is_some(), "{command}: {text}");
        let (_, rest) = text
            .split_once(&format!("; if {conditions}, "))
            .expect(&text);
        assert!(!rest.starts_with("and "), "{command}: {text}");
    }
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
fn no_entry_moves_an_echo_to_a_shell_that_prints_something_else() {
    let text = converted_entry(r#"(echo "Subject: a\n"; JOB) | sendmail ops"#);
    let advice = advice_for(&text).remove(0);
    assert_eq!(advice.entry, None, "{text}");
}

#[test]
fn a_dispatcher_gets_no_second_entry_to_write_instead() {
    let text = converted_entry("php artisan schedule:run && curl https://a");
    assert_eq!(advice_for(&text), []);
}

#[test]
fn the_entry_for_a_dispatcher_comes_with_a_warning_that_it_hides_failures() {
    let text = "* * * * * curl -fs https://a/cron.php\n";
    let conversion = format!("{:?}", converted(text, Some(Format::User)).expect(text));
    assert!(
        conversion.contains("if dblock need not see its failures"),
        "{conversion}"
    );
}

#[test]
fn the_entry_to_write_instead_shows_no_secret() {
    for command in [
        "mysqldump -psesame db | gzip >/dump\n",
        "echo sesame | sudo -S JOB | logger\n",
        "JOB -p\"sesame\" | logger\n",
        "JOB -psesame1 && curl https://a\n",
        "JOB 'http://bob:sesame'@'host/u' | logger\n",
        "JOB && curl -u me:sesame https://a\n",
        "JOB && curl 'https://a/api/push/sesame?status=up'\n",
        "JOB; curl \"https://a/$??token=sesame\"\n",
    ] {
        let said = advice_for(&converted_entry(command))[0].in_one_line().text;
        assert!(!said.contains("sesame") && said.contains("***"), "{said}");
    }
}

#[test]
fn a_mask_stands_for_a_secret_with_all_its_quotes() {
    let text = converted_entry("mysqldump -p'pa$word' db | gzip >/dump\n");
    let entry = advice_for(&text)[0].entry.clone().expect(&text);
    assert!(
        entry.ends_with("-c 'mysqldump -p*** db | gzip >/dump'"),
        "{entry}"
    );
}

#[test]
fn advice_points_out_alerts_and_preferences_without_effect() {
    let table = r#"
        MAILTO=""\n*/5 * * * * dblock alert                        => MAILTO is empty
        MAILTO=\n*/5 * * * * dblock alert 2>&1                     => MAILTO is empty
        */5 * * * * dblock alert >/dev/null 2>&1                   => goes to /dev/null
        */5 * * * * -n dblock alert                                => remove the -n
        MAILTO=""\n*/5 * * * * dblock alert --command page         =>
        MAILTO=""\n*/5 * * * * dblock alert | logger               =>
        MAILTO=""\n*/5 * * * * dblock alert >>/log                 =>
        MAILTO=""\nMAILTO=ops\n*/5 * * * * dblock alert 2>/dev/null =>
        DBLOCK_PREFER=192.0.2.1\n0 2 * * * RUN x                   => it is an address
        DBLOCK_PREFER=web-1,2001:db8::1\n0 2 * * * RUN x           => it is an address
        DBLOCK_PREFER=a;b\n0 2 * * * RUN x                         => it is no host name
        DBLOCK_PREFER=$(hostname)\n0 2 * * * RUN x                 => cron does not expand it
        0 2 * * * dblock run -k k --every 1d --prefer 'web-*' x    => web-* in --prefer
        0 2 * * * RUN x\nDBLOCK_PREFER=web-1                       => move it above the jobs
        0 2 * * * RUN x\nDBLOCK_PREFER=a\n*/5 * * * * dblock alert => move it above the jobs
        DBLOCK_PREFER=web-1, WEB_2.example.\n0 2 * * * RUN x       =>
        DBLOCK_PREFER=web-1\n0 2 * * * RUN x\nDBLOCK_PREFER=       =>
        DBLOCK_PREFER=web-1\n0 2 * * * /opt/steps.sh               =>
        0 2 * * * dblock run -k k --every 1d --prefer "$FIRST" x   =>
        * * * * * dblock run -k k --leftovers leave -- sh -c 'x &' =>"#;
    for (text, words) in cases(table) {
        let notes = Vec::from_iter(advice_for(&text).into_iter().map(|it| it.note));
        assert_one_note(&notes, words, &text);
    }
}

#[test]
fn a_zone_that_busybox_ignores_is_pointed_out_and_is_no_mistake() {
    let table = "
        0 2 * * * dblock run --every 'CRON_TZ=Asia/Tokyo 0 2 * * *' -k k x => write --every '0 2 * * *'
        0 2 * * * dblock run --every '0 2 * * *' -k k x                    => remove CRON_TZ
        0 * * * * dblock run --every 'CRON_TZ=Asia/Tokyo 0 2 * * *' --grace 1d -k k x => remove CRON_TZ";
    for (entry, words) in cases(table) {
        let text = format!("CRON_TZ=Asia/Tokyo\n{entry}");
        let table = Table::read(&text, Some(Format::Busybox), &FakeHost).expect(&text);
        let notes = Vec::from_iter(advice(&table, &FakeHost).into_iter().map(|it| it.note));
        assert_one_note(&notes, words, &text);
        assert_eq!(check(&table, &FakeHost), [], "{text}");
        assert_eq!(review(&table, &FakeHost), [], "{text}");
        assert_eq!(advice_for(&text), [], "{text}");
    }
}

#[test]
fn an_option_that_needs_every_is_pointed_out_and_is_no_mistake() {
    let table = "
        0 2 * * * dblock run -k k --tries 2 x                   => --tries does nothing without --every
        0 2 * * * dblock run -k k --trigger manual --grace 1h x => --grace and --trigger do nothing
        0 2 * * * dblock run -k k --every 1d --prefer web-1 x   =>
        0 2 * * * dblock run -k k -- x --tries 2                =>";
    for (text, words) in cases(table) {
        let notes = Vec::from_iter(advice_for(&text).into_iter().map(|it| it.note));
        assert_one_note(&notes, words, &text);
        let table = Table::read(&text, None, &FakeHost).expect(&text);
        assert_eq!(check(&table, &FakeHost), [], "{text}");
        assert_eq!(review(&table, &FakeHost), [], "{text}");
    }
}
