//! The lines for which the filter's output differs from that of version 0.2.1, and its warnings.

use super::*;

fn output(text: &str, format: Option<Format>) -> String {
    converted(text, format).expect(text).text
}

#[test]
fn only_host_local_commands_stay_with_each_host() {
    let table = r#"
        /usr/sbin/logrotate /etc/logrotate.conf >/dev/null 2>&1          => stays
        sudo nice -n 5 certbot renew -q && systemctl reload nginx        => stays
        test -x /usr/bin/certbot && perl -e 'sleep int(rand(9))' && certbot -q renew => stays
        flock -n /run/l sh -c 'docker image prune -af | logger'          => stays
        find /tmp /var/log/app -mtime +7 -print0 | xargs -0 rm           => stays
        test -x /usr/sbin/anacron || { cd / && run-parts --report /etc/cron.daily; } => stays
        command -v debian-sa1 > /dev/null && debian-sa1 1 1              => stays
        [ -x /usr/lib/php/sessionclean ] && if [ ! -d /run/systemd/system ]; then /usr/lib/php/sessionclean; fi => stays
        test -e /run/systemd/system || SERVICE_MODE=1 /sbin/e2scrub_all -A -r => stays
        run-parts /etc/periodic/15min                                    => stays
        systemctl start invoices                                         => is converted
        systemctl reload nginx                                           => is converted
        logrotate /etc/app.conf && /opt/report.sh                        => is converted
        ssh db1 logrotate /etc/logrotate.conf                            => is converted
        docker exec app artisan model:prune                              => is converted
        docker -H tcp://builder system prune                             => is converted
        find /tmpdata -delete                                            => is converted
        find /tmp /srv/shared -delete                                    => is converted
        find /tmp/../srv -delete                                         => is converted
        /srv/bin/export && find /tmp/export -delete                      => is converted
        . ./billing.sh; find /tmp -delete                                => is converted
        command /opt/charge; find /tmp -delete                           => is converted
        echo "$(/opt/charge)"; find /tmp -delete                         => is converted
        echo reminder | mail boss; find /tmp -delete                     => is converted
        find /tmp -delete; systemctl restart invoices                    => is converted
        find /tmp -delete; python3 -c 'time.sleep(5); bill()'            => is converted
        find /tmp/outbox -exec /opt/send {} +                            => is converted
        find /tmp -exec /bin/rm {} + >>/var/log/$(date +\%F)             => stays
        docker exec prune /app/run                                       => is converted
        /srv/bin/sessionclean --db prod                                  => is converted
        run-parts /opt/nightly                                           => is converted
        /opt/report.sh --about logrotate                                 => is converted"#;
    for (command, expected) in cases(table) {
        let text = format!("0 2 * * * {command}");
        let stays = output(&text, None) == text;
        assert_eq!(stays, expected == "stays", "{command}");
    }
}

#[test]
fn host_local_command_with_a_comment_or_a_lock_is_under_the_lock() {
    let chosen = output("# dblock: --ttl 1m\n@daily certbot renew\n", None);
    let (_, line) = chosen.split_once('\n').expect("two lines");
    assert!(line.contains("--key certbot-renew-"), "{line}");
    assert_eq!(output(line, None), line);
    let twice = output(&format!("{line}0 14 * * * certbot renew\n"), None);
    assert_eq!(twice.matches(" --key certbot-renew-").count(), 2, "{twice}");
}

#[test]
fn only_a_word_that_is_piped_in_as_a_password_changes_a_key() {
    let table = r#"
        echo sesame | gpg --batch --passphrase-fd 0 -c dump       => gpg
        cd /srv && printf sesame | openssl enc -pass stdin        => openssl-enc
        /bin/echo sesame | docker login -u me --password-stdin    => docker-login
        echo sesame | sudo -S /opt/report.sh                      => report
        echo sesame | restic backup --password-file=/dev/stdin    => restic-backup
        echo 'S3same!' | gpg --passphrase-fd 0 -c dump            => echo
        echo go | ssh -p 2222 mysql1 job                          => echo-go
        echo go | sudo -u app sort -S 1G                          => echo-go
        echo go | tool --max-tokens 0 --passive -                 => echo-go
        echo flush | nc cache 11211                               => echo-flush
        echo begin; gpg --passphrase-fd 0 -c dump                 => echo-begin
        cat phrase | gpg --passphrase-fd 0 -c dump                => cat-phrase"#;
    for (command, name) in cases(table) {
        let text = format!("@daily {command}");
        let key = keys(&text).remove(0);
        assert_eq!(without_checksum(&key), name, "{command}");

        let notes = converted(&text, None).expect(&text).new_keys;
        let is_mentioned = notes
            .iter()
            .any(|note| note.text.contains("'dblock status'"));
        assert_eq!(is_mentioned, command.contains("sesame"), "{notes:?}");
        assert!(!format!("{notes:?}").contains("sesame"), "{notes:?}");
    }
}

#[test]
fn job_keeps_a_password_only_if_dblock_would_hide_it() {
    let passes = |text: &str, store| {
        let table = Table::read(text, None, &FakeHost).expect(text);
        let edit = convert(&table, &ConvertOptions { store, ..OPTIONS }, &FakeHost);
        edit.expect(text).text.contains(" --pass-credentials -- ")
    };
    assert!(passes("PGPASSWORD=x\n@daily pg_dump\n", ""));
    assert!(!passes("PGPASSWORD=x\n@daily pg_dump\n", " --local"));
    assert!(!passes(
        "PGPASSWORD=x\nDBLOCK_PASSWORD=y\n@daily pg_dump\n",
        ""
    ));
    assert!(!passes("MYSQL_PWD=x\n@daily mysqldump\n", ""));
    assert!(!passes("@daily pg_dump\nPGPASSWORD=x\n", ""));
}

#[test]
fn plain_words_keep_a_shell_that_they_need() {
    for (variables, command, locked) in [
        ("", "/opt/bare", "/bin/bash -c '/opt/bare'"),
        ("", "/opt/curious.sh", "/opt/curious.sh"),
        (
            "BASH_ENV=/opt/functions\n",
            "nightly",
            "/bin/bash -c 'nightly'",
        ),
        ("BASH_ENV=/opt/functions\n", "night", "night"),
    ] {
        let text = format!("SHELL=/bin/bash\n{variables}@daily {command}\n");
        let converted = round_trip(&text, None);
        assert!(
            converted.ends_with(&format!("-X -- {locked}\n")),
            "{converted}"
        );
    }
}

/// Hosts that have converted it with 0.2.1 would otherwise report two jobs under one key.
#[test]
#[cfg(target_env = "gnu")]
fn script_that_works_without_its_shell_keeps_its_line() {
    assert!(
        output("SHELL=/bin/bash\n@daily /opt/portable\n", None).ends_with(" -- /opt/portable\n")
    );
}

#[test]
fn under_busybox_options_stand_in_for_variables() {
    let line = |variable| {
        output(
            &format!("PATH=/bare\n{variable}\n@daily job\n"),
            Some(Format::Busybox),
        )
    };
    assert!(!line("DBLOCK_URL=wrong").contains("--url"));
    // With a store in the configuration file, the line has always worked.
    assert!(!line("PATH=/usr/bin\nDBLOCK_URL=redis://r").contains("--url"));
    assert!(line("DBLOCK_URL=redis://r/0?a=b").ends_with(" --url='redis://r/0?a=b' -- job\n"));
    assert!(line("DBLOCK_CONFIG=/etc/own").ends_with(" --config=/etc/own -- job\n"));
    assert!(!line("DBLOCK_URL=mysql://u:pw@h/d").contains("--url"));
    assert!(!output("DBLOCK_URL=redis://r\n@daily job\n", None).contains("--url"));
}

#[test]
fn doubtful_line_is_converted_with_a_warning() {
    let table = r#"
        @daily systemctl start invoices                  => this host's services
        @daily job | grep -v fine                        => '# dblock: --success-exit 1'
        * * * * * php artisan schedule:run               => --shared --timeout 1h -- php artisan schedule:run
        # dblock: --key a\n@daily systemctl start invoices =>
        @daily /opt/report.sh                            =>"#;
    for (text, words) in cases(table) {
        let mut edit = converted(&text, None).expect(&text);
        assert!(edit.text.contains("dblock run"), "{text}");
        edit.notes.retain(|note| note.text.starts_with("warning"));
        edit.notes.append(&mut edit.undecided);
        assert_one_note(&edit.notes, words, &text);
    }
}

#[test]
fn only_a_word_before_a_path_may_be_a_user() {
    let table = "
        @daily deploy /opt/report.sh    => if that is a user
        @daily (/opt/a && /opt/b) >>log =>";
    for (text, words) in cases(table) {
        let mut edit = converted(&text, Some(Format::User)).expect(&text);
        edit.notes.retain(|note| note.text.contains("a user"));
        assert_one_note(&edit.notes, words, &text);
    }
}

#[test]
fn under_busybox_every_has_no_zone_and_the_key_stays() {
    let text = "CRON_TZ=Asia/Tokyo\n0 2 * * * job\n";
    let [for_cronie, for_busybox] = [Format::User, Format::Busybox]
        .map(|format| converted(text, Some(format)).expect(text).text);
    assert!(for_cronie.contains("'CRON_TZ=Asia/Tokyo 0 2 * * *'"));
    assert_eq!(for_busybox, for_cronie.replace("'CRON_TZ=Asia/Tokyo ", "'"));
    let again = converted(&for_cronie, Some(Format::Busybox)).expect(text);
    assert_eq!(again.text, for_busybox);

    let table = Table::read(&for_busybox, Some(Format::Busybox), &FakeHost).expect(text);
    let declared = expected_jobs(&table).expect(text).remove(0);
    assert!(
        matches!(declared.every, crate::schedule::Every::Calendar(times) if !times.has_named_zone())
    );
}
