//! What the conversion and `--check` advise without changing their exit status.

mod arguments;
mod host_checks;
mod remarks;
mod stray_comments;
mod undoing;

use super::*;

const START: &str = "0 2 * * * dblock run --every '0 2 * * *' --key ";

fn advice_for(text: &str) -> Vec<Advice> {
    collect_advice(&Table::read(text, None, &FakeHost).expect(text), &FakeHost)
}

/// Asserts that a crontab gets the advice with these words, and no mistake or other warning.
fn assert_only_advice(text: &str, words: &str) {
    let notes = Vec::from_iter(advice_for(text).into_iter().map(|it| it.note));
    assert_one_note(&notes, words, text);
    let table = Table::read(text, None, &FakeHost).expect(text);
    assert_eq!(find_mistakes(&table, &FakeHost), [], "{text}");
    assert_eq!(review(&table, &FakeHost), [], "{text}");
}

fn is_on_host_check(advice: &Advice) -> bool {
    advice.note.text.contains("decide whether the job runs")
}

/// Returns the converted crontab with one nightly command, in which JOB is a script of the user's.
fn converted_entry(command: &str) -> String {
    let text = format!("0 2 * * * {}", command.replace("JOB", "/opt/job"));
    converted(&text, Some(Format::User)).expect(&text).text
}

#[test]
fn advice_points_out_alerts_and_preferences_without_effect() {
    let table = r#"
        MAILTO=""\n*/5 * * * * dblock alert                        => MAILTO is empty
        MAILTO=\n*/5 * * * * dblock alert 2>&1                     => MAILTO is empty
        */5 * * * * dblock alert >/dev/null 2>&1                   => goes to /dev/null
        MAILTO=" "\n*/5 * * * * dblock alert                       => MAILTO is empty
        MAILTO=/dev/null\n*/5 * * * * dblock alert                 => MAILTO is /dev/null
        MAILTO="a@b.test, c@b.test"\n*/5 * * * * dblock alert      => only a comma
        MAILTO=a@b.test # team\n*/5 * * * * dblock alert           => only a comma
        MAILTO=a;b\n*/5 * * * * dblock alert                       => only a comma
        MAILTO=$ADMIN\n*/5 * * * * dblock alert                    => does not expand
        MAILTO=a+x@b.test,c_d@b-e.test\n*/5 * * * * dblock alert   =>
        */5 * * * * chronic dblock alert                           => without that wrapper
        */5 * * * * chronic dblock alert --command page            =>
        */5 * * * * -n dblock alert                                => remove the -n
        MAILTO=""\n*/5 * * * * dblock alert --command page         =>
        MAILTO=""\n*/5 * * * * dblock alert | logger               =>
        MAILTO=""\n*/5 * * * * dblock alert >>/log; send /log      =>
        MAILTO=""\n*/5 * * * * dblock alert && ping >/dev/null     => MAILTO is empty
        MAILTO=""\nMAILTO=ops\n*/5 * * * * dblock alert 2>/dev/null =>
        DBLOCK_PREFER=192.0.2.1\n0 2 * * * RUN x                   => it is an address
        DBLOCK_PREFER=web-1,2001:db8::1\n0 2 * * * RUN x           => it is an address
        DBLOCK_PREFER=localhost\n0 2 * * * RUN x                   => it is an address
        0 2 * * * DBLOCK_PREFER=192.0.2.1 RUN x                    => it is an address
        0 2 * * * DBLOCK_PREFER=$FIRST RUN x                       =>
        DBLOCK_PREFER=a;b\n0 2 * * * RUN x                         => it is not a host name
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
fn strict_counts_an_alert_whose_own_output_nobody_reads() {
    let table = r#"
        */5 * * * * dblock alert >/dev/null                         => goes to /dev/null
        */5 * * * * dblock alert &>/dev/null && curl "$URL" | cat   => goes to /dev/null
        */5 * * * * chronic dblock alert >/dev/null                 => goes to /dev/null
        # dblock: skip\n*/5 * * * * dblock alert >/dev/null         => goes to /dev/null
        */5 * * * * dblock alert >>/var/log/alerts 2>&1             => '# dblock: skip'
        */5 * * * * cd /srv && dblock alert >>alerts.log;           => goes to a file
        */5 * * * * dblock alert >>$HOME/alerts-$(hostname)         => goes to a file
        */5 * * * * if true; then dblock alert >/log; fi            => goes to a file
        # dblock: skip\n*/5 * * * * dblock alert >>/log             =>
        */5 * * * * dblock alert >/log && send </log                =>
        */5 * * * * dblock alert >/proc/1/fd/1                      =>
        */5 * * * * dblock alert >/dev/stderr                       =>
        */5 * * * * dblock alert >>$LOG                             =>
        */5 * * * * dblock alert $OPTIONS >/dev/null                =>
        */5 * * * * dblock alert 2>>/log                            =>
        */5 * * * * dblock alert --command page >/dev/null          =>
        */5 * * * * dblock alert >>/log --command=page              =>
        */5 * * * * dblock alert && curl -fsS example.com >/dev/null =>"#;
    for (text, words) in cases(table) {
        assert_only_advice(&text, words);
        let table = Table::read(&text, None, &FakeHost).expect(&text);
        let counted = crate::crontab::advice_counted_by_strict(&table, &FakeHost);
        assert_one_note(&counted, words, &text);
    }
}

#[test]
fn a_variable_as_the_program_and_a_long_ttl_are_pointed_out_and_are_no_mistakes() {
    let table = r#"
        0 2 * * * RUN RAILS_ENV=production /opt/job => insert 'env' before RAILS_ENV
        0 2 * * * RUN env RAILS_ENV=production /opt/job =>
        0 2 * * * RAILS_ENV=production RUN /opt/job =>
        0 2 * * * RUN /opt/a=b =>
        */2 * * * * dblock run -k k --every '*/2 * * * *' --ttl 5m -- /opt/job => --ttl below 1m
        */5 * * * * dblock run -k k --every 5m --ttl 5m -- /opt/job => --ttl below 2m 30s
        0,1 2 * * * dblock run -k k --every '0,1 2 * * *' --ttl 1m -- /opt/job => --ttl below 30s
        */5 * * * * dblock run -k k --every '*/5 * * * *' --ttl 4m -- /opt/job =>
        * * * * * dblock run -k k --every '* * * * *' -- /opt/job =>
        * * * * * dblock run -k k --ttl 5m -- /opt/service =>"#;
    for (text, words) in cases(table) {
        assert_only_advice(&text, words);
    }
}

#[test]
fn a_variable_that_cron_cannot_read_is_pointed_out_and_is_no_mistake() {
    let table = r#"
        MAILTO="" # no mail => one pair of quotes
        HOSTS="a","b"       => one pair of quotes
        A='b                => one pair of quotes
        MAILTO=             => for an empty value
        MAILTO = ""         =>
        A="it's"            =>
        A=b "c" d           =>
        # A="b" c           =>"#;
    for (text, words) in cases(table) {
        let table = Table::read(&text, Some(Format::System), &FakeHost).expect(&text);
        let notes = Vec::from_iter(
            collect_advice(&table, &FakeHost)
                .into_iter()
                .map(|it| it.note),
        );
        assert_one_note(&notes, words, &text);
        assert_eq!(find_mistakes(&table, &FakeHost), [], "{text}");
        assert_eq!(review(&table, &FakeHost), [], "{text}");
    }
}

#[test]
fn a_zone_that_busybox_ignores_is_pointed_out_and_is_no_mistake() {
    let table = "
        0 2 * * * dblock run --every 'CRON_TZ=Asia/Tokyo 0 2 * * *' -k k x => change it to --every '0 2 * * *'
        0 2 * * * dblock run --every '0 2 * * *' -k k x                    => remove CRON_TZ
        0 * * * * dblock run --every 'CRON_TZ=Asia/Tokyo 0 2 * * *' --grace 1d -k k x => remove CRON_TZ";
    for (entry, words) in cases(table) {
        let text = format!("CRON_TZ=Asia/Tokyo\n{entry}");
        let table = Table::read(&text, Some(Format::Busybox), &FakeHost).expect(&text);
        let notes = Vec::from_iter(
            collect_advice(&table, &FakeHost)
                .into_iter()
                .map(|it| it.note),
        );
        assert_one_note(&notes, words, &text);
        assert_eq!(find_mistakes(&table, &FakeHost), [], "{text}");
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
        assert_only_advice(&text, words);
    }
}

#[test]
fn a_password_that_cron_would_mail_is_pointed_out_but_not_shown() {
    let table = r#"
        DBLOCK_URL=mysql://jobs:tulip@db1/ops                      => password-file
        DBLOCK_URL = "redis://:tulip@db1"                          => password-file
        DBLOCK_URL=postgres://db1/ops?password=tulip               => password-file
        DBLOCK_PASSWORD=tulip                                      => password-file
        0 2 * * * DBLOCK_PASSWORD=tulip dblock alert               => password-file
        0 2 * * * DBLOCK_PASSWORD=$(cat /etc/pw) dblock alert      =>
        DBLOCK_URL=mysql://jobs@db1:3306,db2:3306/ops              =>
        DBLOCK_PASSWORD_FILE=/etc/dblock/password                  =>
        DBLOCK_PASSWORD=""                                         =>
        DATABASE_URL=mysql://app:tulip@db1/shop                    =>"#;
    for (text, words) in cases(table) {
        let notes = Vec::from_iter(advice_for(&text).into_iter().map(|it| it.note));
        assert_one_note(&notes, words, &text);
        assert!(!format!("{notes:?}").contains("tulip"), "{notes:?}");
    }
}

#[test]
fn times_that_cron_refuses_get_one_warning_and_are_no_mistake() {
    for text in [
        "0 24 * * * dblock alert\n",
        "# dblock: skip\n2 30 * * * /opt/job\n",
    ] {
        let table = Table::read(text, None, &FakeHost).expect(text);
        assert_one_note(&review(&table, &FakeHost), "in the hour field", text);
        assert_eq!(find_mistakes(&table, &FakeHost), [], "{text}");
        assert_eq!(advice_for(text), [], "{text}");
    }
}

#[test]
fn a_zone_stays_unless_the_user_says_that_busybox_runs_the_crontab() {
    let entry = |hour, every| {
        format!("CRON_TZ=Asia/Tokyo\n0 {hour} * * * dblock run --every '{every}' -k k -- x\n")
    };
    for (is_scheduler_known, hour, every) in [
        (true, 2, "0 2 * * *"),
        (false, 2, "CRON_TZ=Asia/Tokyo 0 2 * * *"),
        (false, 5, "CRON_TZ=Asia/Tokyo 0 5 * * *"),
    ] {
        let text = entry(hour, "CRON_TZ=Asia/Tokyo 0 2 * * *");
        let table = Table::read(&text, Some(Format::Busybox), &FakeHost).expect(&text);
        let options = ConvertOptions {
            is_scheduler_known,
            ..OPTIONS
        };
        assert_eq!(
            convert(&table, &options, &FakeHost).expect(&text).text,
            entry(hour, every)
        );
    }
}

#[test]
fn the_advice_on_a_shared_flock_names_every_entry() {
    let text = ["a", "b", "c"]
        .map(|task| converted_entry(&format!("flock /l JOB {task}\n")))
        .concat();
    let table = Table::read(&text, None, &FakeHost).expect(&text);
    assert_one_note(
        &check_shared_flocks(&table, |line| line),
        "the jobs on lines 2, 3",
        &text,
    );
}

#[test]
fn only_a_frequent_entry_with_flock_n_is_advised_to_skip() {
    let advice_on = |entries: &str| {
        let text = converted(entries, Some(Format::User)).expect(entries).text;
        let table = Table::read(&text, None, &FakeHost).expect(&text);
        check_shared_flocks(&table, |line| line).remove(0).text
    };
    let dump = "0 2 * * * flock -n /l /opt/dump\n";

    for (entry, may_skip) in [
        ("*/5 * * * * flock -n /l /opt/job", true),
        ("*/5 * * * * /usr/bin/flock -E 0 -xn /l /opt/job", true),
        ("*/30 * * * * cd /srv;flock --nonblock '/l' ./job", true),
        ("*/5 * * * * flock /l /opt/job -n", false),
        ("*/5 * * * * flock -w 9 /l /opt/job", false),
        ("*/5 * * * * flock -n /own flock /l /opt/job", false),
        ("*/5 * * * * flock -n /l.own flock /l /opt/job", false),
        ("0 * * * * flock -n /l /opt/job", false),
    ] {
        let advice = advice_on(&format!("{dump}{entry}\n"));
        assert_eq!(advice.contains("--busy-exit"), may_skip, "{advice}");
        assert_eq!(advice.contains("; on line 2, "), may_skip, "{advice}");
    }

    let advice = advice_on(&format!(
        "* * * * * flock -n /l /opt/a\n{dump}* * * * * flock -n /l /opt/b\n"
    ));
    assert!(advice.contains("; on lines 1, 3, "), "{advice}");
    assert!(advice.ends_with("counts as a success)"), "{advice}");
}

#[test]
fn the_advice_on_a_shared_flock_waits_quietly_and_leaves_the_inner_ttl_to_its_default() {
    let text = format!("{START}a --ttl 90s -- flock /l a\n{START}b --ttl 5m -- flock /l b\n");
    let table = Table::read(&text, None, &FakeHost).expect(&text);
    let notes = check_shared_flocks(&table, |line| line);
    assert_one_note(&notes, "'dblock run --key /l --quiet --wait --'", &text);
}

#[test]
fn a_service_that_cron_keeps_starting_must_not_wait() {
    let line = |start: &str, options: &str| {
        format!("{start} dblock run --service -k w {options} -- /opt/w\n")
    };
    for options in ["", "--wait"] {
        assert_only_advice(&line("* * * * *", options), "add --no-wait");
    }

    for (start, options) in [
        ("* * * * *", "--no-wait --quiet --busy-exit 0"),
        ("* * * * *", "-n"),
        ("* * * * *", "--wait 30s"),
        ("* * * * * flock -n /run/w.lock", ""),
        ("@reboot", ""),
    ] {
        assert!(
            advice_for(&line(start, options)).is_empty(),
            "{start} {options}"
        );
    }
}
