//! The entry to write in place of one that has a wrong status.

use super::*;

/// Commands, and what follows the key in the entry to write instead.
const REPLACEMENTS: &str = r#"
    JOB 2>&1 | logger -t a             => -- bash -o pipefail -c 'JOB 2>&1 | logger -t a'
    pg_dump db | gzip >/b/$(date +\%F) => -- bash -o pipefail -c 'pg_dump db | gzip >/b/$(date +\%F)'
    (cd /srv && JOB) | logger          => -- bash -o pipefail -c '(cd /srv && JOB) | logger'
    { JOB; echo done; } | logger       => -- bash -o pipefail -c '{ JOB; s=$?; echo done; exit $s; } | logger'
    curl -f https://a/x | /opt/import  => -- bash -o pipefail -c 'curl -f https://a/x | /opt/import'
    curl -f http://localhost/x | tee /var/log/x => -- bash -o pipefail -c 'curl -f http://localhost/x | tee /var/log/x'
    if [ -d a ]; then JOB; fi | ts     => -- bash -o pipefail -c 'if [ -d a ]; then JOB; fi | ts' [host check]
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
    JOB; curl https://a/ping/0123456789abcdefghijkl/$? => -- /bin/sh -c 'JOB; s=$?; curl https://a/ping/***/$s; exit $s'
    JOB; curl https://a/api/push/token/${?} => -- /bin/sh -c 'JOB; s=$?; (exit $s); curl https://a/api/push/***; exit $s'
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
    JOB && curl "$(cat /etc/url)"      => --on-success 'curl "$(cat /etc/url)"' -- JOB
    JOB && curl https://a/$(cat /j.id) => --on-success 'curl https://a/$(cat /j.id)' -- JOB
    JOB && curl -XPOST https://a       => --on-success 'curl -XPOST https://a' -- JOB
    JOB && wget -qO- -T 5 $URL         => --on-success 'wget -qO- -T 5 $URL' -- JOB
    JOB && curl https://a &>/dev/null  => --on-success 'curl https://a >/dev/null 2>&1' -- JOB
    cd /srv && JOB && curl -m 5 https://a => --on-success 'curl -m 5 https://a' -- /bin/sh -c 'cd /srv && JOB'
    JOB | ts && curl https://a         => --on-success 'curl https://a' -- bash -o pipefail -c 'JOB | ts'
    cd /srv && JOB && curl u >>log     => -- /bin/sh -c 'cd /srv && JOB && { curl u >>log || true; }'
    . /etc/env; JOB && curl $URL       => -- /bin/sh -c '. /etc/env; JOB && { curl $URL || true; }'
    JOB && curl https://a || curl https://b => -- /bin/sh -c 'JOB && { curl https://a || true; } || { s=$?; curl https://b; exit $s; }'
    [ $(date +\%u) = 7 ] && JOB && curl https://a => -- /bin/sh -c '! [ $(date +\%u) = 7 ] || { JOB && { curl https://a || true; }; }'
    JOB -pvR -p8080:80 -p/srv | ts        => -- bash -o pipefail -c 'JOB -pvR -p8080:80 -p/srv | ts'
    /opt/check || exit 0; JOB | ts     => -- bash -o pipefail -c '/opt/check || exit 0; JOB | ts' [host check]
    /opt/check || exit 0; JOB &        => -- /bin/sh -c '/opt/check || exit 0; JOB' [host check]
    /opt/pre || exit 1; JOB; curl u/$? => -- /bin/sh -c '/opt/pre || exit 1; JOB; s=$?; curl u/$s; exit $s'
    /opt/pre || exit 0; JOB && curl u  => -- /bin/sh -c '/opt/pre || exit 0; JOB && { curl u || true; }' [host check]
    /opt/pre && pg_dump db | psql b    => -- bash -o pipefail -c '/opt/pre && pg_dump db | psql b'
    /opt/pre; pg_dump db | psql b      => -- bash -o pipefail -c '/opt/pre; s=$?; pg_dump db | psql b || s=$?; exit $s'
    JOB; /opt/b && curl u/$?           => -- /bin/sh -c 'JOB; s=$?; /opt/b && { curl u/$? || true; } || s=$?; exit $s'
    JOB &>/dev/null && curl u          => --on-success 'curl u' -- /bin/sh -c 'JOB >/dev/null 2>&1'
    JOB && curl u && echo done         => --on-success 'curl u && echo done' -- JOB
    curl u/start && JOB && curl u      => --on-success 'curl u' -- /bin/sh -c 'curl u/start && JOB'
    { curl u/start || true; } && JOB && curl u => --on-success 'curl u' -- /bin/sh -c '{ curl u/start || true; } && JOB'
    curl -f https://a/ready && JOB && curl https://a => --on-success 'curl https://a' -- /bin/sh -c 'curl -f https://a/ready && JOB'
    curl -f https://b/ready && JOB && curl $PING => --on-success 'curl $PING' -- /bin/sh -c 'curl -f https://b/ready && JOB'
    curl -f $(cat /b) && JOB && curl $(cat /a) => --on-success 'curl $(cat /a)' -- /bin/sh -c 'curl -f $(cat /b) && JOB'
    curl u/start && JOB; curl u/$?     => -- /bin/sh -c 'curl u/start && JOB; s=$?; curl u/$s; exit $s'
    m=$(JOB 2>&1); curl -d "$m" u/$?   => -- /bin/sh -c 'm=$(JOB 2>&1); s=$?; curl -d "$m" u/$s; exit $s'
    m="$(JOB 2>&1)" || echo "$m"       => -- /bin/sh -c 'm="$(JOB 2>&1)" || { s=$?; echo "$m"; exit $s; }'
    m=$(curl v 2>&1) && JOB $m && curl u => -- /bin/sh -c 'm=$(curl v 2>&1) && JOB $m && { curl u || true; }'
    m=$(JOB 2>&1) && curl -d "$m" u    => -- /bin/sh -c 'm=$(JOB 2>&1) && { curl -d "$m" u || true; }'
    JOB >log; grep -q OK log           => -- /bin/sh -c 'JOB >log; s=$?; grep -q OK log || s=$?; exit $s'
    JOB; echo $?; cmp a b              => -- /bin/sh -c 'JOB; s=$?; echo $s; cmp a b || s=$?; exit $s'
    JOB; test -s out                   => -- /bin/sh -c 'JOB; s=$?; test -s out || s=$?; exit $s'
    dump | gzip >d || exit 1; scp d b: => -- bash -o pipefail -c 'dump | gzip >d || exit 1; scp d b:'
    JOB; sh -c "notify ${?}"           => -- /bin/sh -c 'JOB; s=$?; sh -c "notify $s"; exit $s'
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
        let (expected, has_host_check) = split_host_check(expected);
        let text = converted_entry(&command);
        let key = text[START.len()..].split(' ').next().expect(&text);
        let expected = format!("{START}{key} {}", expected.replace("JOB", "/opt/job"));
        let mut advice = advice_for(&text);
        advice.retain(|it| !(has_host_check && is_on_host_check(it)));
        let entries = Vec::from_iter(advice.into_iter().map(|it| it.entry));
        assert_eq!(entries, [Some(expected)], "{command}");
    }
}

#[test]
fn the_entry_to_write_instead_passes_all_checks_and_can_be_undone() {
    for (command, expected) in cases(REPLACEMENTS) {
        let (_, has_host_check) = split_host_check(expected);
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
        assert_eq!(
            advice_besides_host_check(&entry, has_host_check),
            [],
            "{entry}"
        );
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
        curl u/start && JOB && curl u          => the second curl is PING, and a failure of the first curl DECIDES
        curl u/start && JOB | gzip             => NO_CHECK, and a failure of curl DECIDES
        curl u/start; JOB && curl u            => the second curl is PING
        m=$(curl v 2>&1) && JOB $m | gzip      => NO_CHECK
        JOB; curl u/run                        => NO_CHECK, and curl is PING
        curl -f u/run; curl u/$?               => NO_CHECK, and the second curl is PING
        JOB; /opt/next $?                      => NO_CHECK, and next is PING
        JOB; echo $? && rsync a b && curl u    => NO_CHECK, and rsync and curl are PINGS
        JOB | ts && curl u/run                 => NO_CHECK, and curl is PING
        JOB; [ $? = 1 ] && curl u/run          => NO_CHECK, and curl is PING
        JOB && curl u/a || curl u/b            => NO_CHECK, and the first curl is PING, and NO_FALLBACK
        JOB || curl u/restart                  => NO_CHECK
        flock -n /l JOB || echo busy           => NO_CHECK
        /opt/check && JOB; echo done           => NO_CHECK
        /opt/check && JOB &                    => NO_CHECK
        /opt/check | mail -E ops               => NO_CHECK
        JOB; sleep 5 && curl u                 => NO_CHECK, and curl is PING
        JOB; tar cf a b && rm b; date          => NO_CHECK, and a failure of tar or rm HIDDEN
        docker stop a; JOB; docker start a     => NO_CHECK, and a failure of the first docker HIDDEN
        /opt/check || exit 0; JOB; date        => NO_CHECK
        docker stop a && tar c a | gzip >b && docker start a => NO_CHECK, and SKIPS
        for d in a b; do JOB $d; done && rclone copy a b => NO_CHECK, and SKIPS
        sh -c 'JOB | gzip' && mv a b           => NO_CHECK, and SKIPS
        /opt/pre && JOB | gzip                 => NO_CHECK
        for d in a b; do JOB $d && rm $d; done => NO_CHECK
        JOB >log && curl -fd @log u; date      => NO_CHECK, and a failure of curl COUNTS
        JOB | curl -fd @- u | logger           => NO_CHECK, and a failure of curl COUNTS
        JOB | { curl -fd @- u || true; } | logger => NO_CHECK
        JOB | curl -fd @- u                    => NO_CHECK, and a failure of curl COUNTS
        JOB >log; curl -fd @log u              => NO_CHECK, and a failure of curl COUNTS
        JOB && curl u || (sleep 5; curl u)     => NO_CHECK, and the first curl is PING, and NO_FALLBACK
        JOB && curl u; [ $? = 0 ] || curl v    => NO_CHECK, and the first curl and the second curl are PINGS, and NO_FALLBACK
        JOB && curl u || exit 1                => curl is PING
        JOB >log; curl -d @log u/${?}          => NO_CHECK, and curl is PING
        JOB && curl u || { logger no; exit 1; } => curl is PING, and NO_FALLBACK
        curl -f https://a/x | /opt/import      => NO_CHECK
        JOB; mv a b; echo done                 => NO_CHECK, and a failure of mv HIDDEN
        tar cf a b; JOB; aws s3 cp a c; rm a   => NO_CHECK, and a failure of tar or aws HIDDEN";
    for (command, conditions) in cases(table) {
        let conditions = conditions
            .replace("NO_CHECK", "no part of the command fails in a good run")
            .replace(
                "HIDDEN",
                "may still count as a success (if not, use a script)",
            )
            .replace("SKIPS", "no later command has to run after a failure")
            .replace("COUNTS", "is to fail the job (if not, use a script)")
            .replace(
                "NO_FALLBACK",
                "a failed ping needs no second try or other reaction (otherwise use a script)",
            )
            .replace(
                "DECIDES",
                "is to skip the job (if that is only a ping, write it as { REQUEST || true; }; if \
                 it already picks one host, see CHECKS OF THE HOST in 'man dblock-crontab')",
            )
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
fn no_entry_fails_on_a_day_when_its_test_finds_nothing_to_do() {
    let table = r"
        [ $(date +\%d) = 01 ] && JOB &         => move the command into a script
        { test -f a && JOB; } &                => move the command into a script [host check]
        ([ $(date +\%d) = 01 ] && JOB) | ts    => move the command into a script
        [ $(date +\%d) = 01 ] && JOB | ts      => write instead
        [ -f a ] && JOB &>/dev/null            => move the command into a script
        ! pgrep a && JOB &                     => move the command into a script [host check]
        [ $(date +\%d) = 01 ] && JOB &>log     => write instead
        [ -f a ] || JOB &                      => write instead [host check]
        JOB && test -s out &                   => write instead";
    assert_remarks(table);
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
        "JOB && curl https://a/ping/sesame0123456789abcdef/backup\n",
        "JOB; curl \"https://a/$??token=sesame\"\n",
    ] {
        let said = advice_for(&converted_entry(command))[0].in_one_line().text;
        assert!(!said.contains("sesame") && said.contains("***"), "{said}");
    }
}

#[test]
fn only_the_key_of_a_self_hosted_ping_is_masked() {
    let table = "
        https://a/ping/backup                           => https://a/ping/backup
        https://a/ping/0123456789abcdefghijkl           => https://a/ping/***
        https://a/ping/0123456789abcdefghijkl/db/start  => https://a/ping/***/db/start";
    for (url, shown) in cases(table) {
        let text = converted_entry(&format!("JOB && curl {url}"));
        let entry = advice_for(&text)[0].entry.clone().expect(&text);
        assert!(entry.contains(&format!("'curl {shown}'")), "{entry}");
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
