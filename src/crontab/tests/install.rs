//! What `--install` proposes, and how it records the answers.

use super::*;

const INSTALL: ConvertOptions<'_> = ConvertOptions {
    mode: Mode::Install,
    ..OPTIONS
};

pub(super) fn proposals(text: &str) -> Vec<Proposal> {
    let table = Table::read(text, None, &FakeHost).expect(text);
    propose(&table, &INSTALL, &FakeHost).expect(text)
}

/// Returns the installed crontab. Each question gets this answer, or else the proposed one.
pub(super) fn installed(text: &str, answer: Option<Placement>) -> String {
    let mut proposals = proposals(text);
    for proposal in proposals.iter_mut().filter(|proposal| proposal.is_open) {
        proposal.placement = answer.unwrap_or(proposal.placement);
        proposal.is_answered = answer.is_some();
    }
    let table = Table::read(text, None, &FakeHost).expect(text);
    let draft = Answers::from_proposals(&proposals).apply(&table, &INSTALL, &FakeHost);
    draft.expect(text).text
}

#[test]
fn the_advice_to_edit_an_entry_also_names_the_comment_that_keeps_it_unlocked() {
    for text in [
        "@daily /opt/is-primary && report\n",
        "@daily report $(hostname)\n",
    ] {
        assert!(
            installed(text, None).starts_with("# dblock: skip"),
            "{text}"
        );
        let reasons = proposals(text).remove(0).reasons.concat();
        assert!(reasons.contains("remove any '# dblock: skip'"), "{reasons}");
    }
}

#[test]
fn each_kind_of_line_has_its_proposal_and_its_reason() {
    let table = r#"
        @daily /opt/report.sh --config a --log b               => OneHost nothing in the line
        @daily /opt/report.sh && curl https://ping.test/health => OneHost nothing in the line
        @daily pg_dump shop >/b/d && find /b -mtime +9 -delete => OneHost nothing in the line
        @daily /opt/curious.sh                                 => OneHost nothing in the line
        @daily [ $(date +\%u) = 7 ] && /opt/report.sh          => OneHost nothing in the line
        @daily if [ `date +\%d` = 01 ]; then report; fi        => OneHost nothing in the line
        @daily report | grep -v fine || true                   => OneHost nothing in the line
        @daily report /data/report-20270105.csv                => OneHost nothing in the line
        @daily send_updates.sh --env temp                      => OneHost nothing in the line
        @daily /usr/sbin/sendmail boss <report                 => OneHost nothing in the line
        @daily /opt/shop/sync                                  => OneHost nothing in the line
        @daily curl -f db:8008/primary && report               => OneHost may skip the job too
        @daily ./check || exit 0; report                       => OneHost may skip the job too
        @daily journalctl --vacuum-time=7d                     => EveryHost logs
        @daily /usr/bin/php /opt/clearTmp.php                  => Undecided temporary files
        @daily "/opt/.acme.sh"/acme.sh --cron                  => Undecided certificates
        @daily manage.py migrate_admin_logs                    => Undecided logs
        @daily manage.py copy_log | grep -v fine               => Undecided logs
        @daily manage.py copy_log && systemctl reload shop     => EveryHost services
        @daily /opt/clear_cache $(hostname)                    => EveryHost temporary files
        @daily /opt/weekly.sh logs                             => EveryHost packages
        @daily /usr/sbin/rotate-logs                           => EveryHost logs
        @daily certbot renew                                   => EveryHost certificates
        @daily rm cache                                        => EveryHost temporary files
        @daily /opt/weekly.sh                                  => EveryHost packages
        @daily ntpdate -s time.test                            => EveryHost clock
        @daily fstrim -a                                       => EveryHost disks
        @daily /etc/init.d/php-fpm stop                        => EveryHost services
        @daily curl -s http://localhost:8000/health            => Undecided health
        @daily docker compose pull                             => EveryHost images
        @daily puppet agent --onetime                          => EveryHost configuration
        @daily run-parts /opt/nightly                          => EveryHost cron jobs
        @daily rm -rf /srv/cache/*                             => EveryHost files
        @daily /usr/local/cpanel/bin/dbindex                   => EveryHost system
        @reboot /opt/warm-up                                   => EveryHost no scheduled run times
        @daily tar cf /b/$(hostname -s).tar /srv               => Unchanged uses the host's name
        @daily send --as web-1                                 => Unchanged uses the host's name
        @daily if [ -f is-leader ]; then report; fi            => Unchanged checks a condition
        @daily ip addr | grep -q 192.0.2.7 && report           => Unchanged checks a condition
        @daily /opt/is-primary && report                       => Unchanged checks a condition
        @daily if ! /opt/report; then mail ops; fi             => Unchanged is the job itself or a host check
        @daily /opt/report; [ $? = 0 ] || mail ops             => Unchanged is the job itself or a host check
        @daily pgrep worker || worker                          => Unchanged checks a condition
        @daily cd /srv && [ $(date +\%u) = 7 ] && report       => Unchanged checks a condition
        * * * * * cd /srv && php artisan schedule:run          => Undecided dispatcher
        * * * * * php bin/magento cron:run | grep -v Ran       => Undecided dispatcher
        * * * * * test -f a && php artisan schedule:run        => Undecided checks a condition
        #Ansible: app\n* * * * * php artisan schedule:run      => Unchanged dispatcher
        #Ansible: report\n@daily report                        => Unchanged managed by Ansible
        #Ansible: r\n@daily ./check || exit 0; report          => Unchanged may skip the job too
        # Puppet Name: r\nA=1\n@daily report                   => Unchanged managed by Puppet
        # Begin Whenever generated tasks\n@daily report        => Unchanged managed by whenever
        # Begin Whenever\n# End Whenever\n@daily report        => OneHost nothing in the line
        #Ansible: off\n#@daily old\n@daily report              => OneHost nothing in the line
        @daily cd /srv/releases/20270105120000 && rake report  => Unchanged release date
        @daily report 2>&1 | grep -v fine >>log                => OneHost ends in grep
        @daily cd /opt && ./careful.sh                         => OneHost uses pgrep
        @daily bash /opt/wary.sh                               => OneHost uses ps
        @daily dblock alert                                    => Unchanged already uses dblock"#;
    for (text, expected) in cases(table) {
        let (placement, reason) = expected.split_once(' ').expect(expected);
        let proposal = proposals(&text).remove(0);
        assert_eq!(
            format!("{:?}", proposal.placement),
            placement,
            "{proposal:?}"
        );
        assert!(proposal.reasons[0].contains(reason), "{proposal:?}");
    }
}

#[test]
fn a_minutely_line_with_flock_n_gets_a_remark_on_workers_and_keeps_its_proposal() {
    for (line, may_be_worker) in [
        ("* * * * * flock -n /l php artisan queue:work", true),
        ("*/1 * * * * cd /srv && /usr/bin/flock -xn /l ./work", true),
        ("* * * * * flock /l /opt/work -n", false),
        ("*/5 * * * * flock -n /l /opt/work", false),
    ] {
        let text = format!("{line}\n");
        let is_remark = |text: &String| text.ends_with("write it with --service instead");

        let proposal = proposals(&text).remove(0);
        assert_eq!(proposal.placement, Placement::OneHost, "{line}");
        assert_eq!(proposal.reasons.iter().any(is_remark), may_be_worker);
        assert_eq!(proposal.needs_only_confirmation(), !may_be_worker);

        let filtered = converted(&text, None).expect(line);
        let mut notes = filtered.notes.iter();
        assert_eq!(notes.any(|note| is_remark(&note.text)), may_be_worker);
        assert_eq!(filtered.undecided, []);
        assert_eq!(installed(&text, None), filtered.text);
    }
}

const MIXED: &str = "\
    0 2 * * * /opt/report.sh\n\
    # Logs\n\
    0 3 * * * logrotate /etc/app.conf\n\
    0 4 * * * import | grep -v fine\n\
    * * * * * cd /srv; php artisan schedule:run\n\
    #Ansible: mail\n\
    0 5 * * * /opt/mail.sh\n\
    # Begin Whenever generated tasks\n\
    0 6 * * * rake a\n\
    0 7 * * * rake b\n\
    # End Whenever generated tasks\n";

#[test]
fn answers_become_comments_and_are_not_asked_again() {
    let start = |hour, key| format!("dblock run --every '0 {hour} * * *' --key {key}");
    let [report, _, import, ..] = &keys(&MIXED.replace("logrotate", "other"))[..] else {
        panic!("too few keys");
    };
    let expected = MIXED
        .replace(
            "/opt/report.sh",
            &format!("{} -- /opt/report.sh", start(2, report)),
        )
        .replace("0 3 ", "# dblock: skip\n0 3 ")
        .replace(
            "0 4 * * * import | grep -v fine",
            &format!(
                "# dblock: --key {import} --success-exit 1\n\
                 0 4 * * * {} --success-exit 1 -- /bin/sh -c 'import | grep -v fine'",
                start(4, import)
            ),
        )
        .replace(
            "#Ansible",
            "# dblock: skip\n# The skip above belongs to this entry: Ansible: mail\n#Ansible",
        );
    assert_eq!(installed(MIXED, None), expected);

    for answer in [None, Some(Placement::OneHost), Some(Placement::EveryHost)] {
        let once = installed(MIXED, answer);
        // Without an answer, the dispatcher on line 7 stays undecided.
        let open = proposals(&once).into_iter().filter(|it| it.is_open);
        let expected: &[usize] = if answer.is_none() { &[7] } else { &[] };
        assert_eq!(Vec::from_iter(open.map(|it| it.line)), expected, "{once}");
        assert_eq!(installed(&once, None), once);
    }
}

#[test]
fn line_to_write_instead_is_correct_and_outlasts_a_release() {
    let instead = |release| {
        let text = format!("@daily cd /srv/releases/{release} && rake report | grep -v fine\n");
        let line = proposals(&text).remove(0).line_instead.expect("a line");
        line.replace(release, "RELEASE") + "\n"
    };
    let line = instead("20270105120000");
    assert_eq!(line, instead("20270206080000"));
    assert!(line.contains("--success-exit 1"), "{line}");
    let table = Table::read(&line, None, &FakeHost).expect(&line);
    assert_eq!(find_mistakes(&table, &FakeHost), []);
    assert_eq!(undo(&table).expect(&line).text, line);
}

#[test]
fn lock_that_dblock_has_not_written_survives_an_old_comment() {
    for line in [
        "#Ansible: r\n@daily dblock run --every @daily --key r-5a19 -- report",
        "@daily dblock run --every @daily --key r.5a19 -- report",
    ] {
        let text = installed(&format!("# dblock: skip\n{line}\n"), None);
        assert!(text.starts_with("# dblock: skip\n"), "{text}");
        assert!(text.ends_with(&format!("\n{line}\n")), "{text}");
    }
}

#[test]
fn another_key_joins_the_comment_that_a_job_has() {
    let text = "@daily other\n# dblock: --ttl 1m\n@daily report\n";
    let table = Table::read(text, None, &FakeHost).expect(text);
    let mut answers = Answers::default();
    answers.set_key(1, "first");
    answers.set_key(3, "second");
    let draft = answers.apply(&table, &INSTALL, &FakeHost).expect(text);
    for part in [
        "# dblock: --key second --ttl 1m\n",
        " --key first -- other\n",
    ] {
        assert!(draft.text.contains(part), "{}", draft.text);
    }
    assert_eq!([2, 4].map(|line| draft.original_line(line)), [1, 3]);
}

#[test]
fn host_local_command_that_0_2_1_has_converted_changes_only_with_an_answer() {
    let text = "@daily dblock run --every '@daily' --key logrotate-5a19 -- logrotate x\n";
    assert!(proposals(text)[0].reasons[1].contains("logs"));
    assert_eq!(installed(text, None), text);
    let confirmed = installed(text, Some(Placement::OneHost));
    assert_eq!(confirmed, format!("# dblock: --key logrotate-5a19\n{text}"));
    let unwrapped = installed(text, Some(Placement::EveryHost));
    assert_eq!(unwrapped, "# dblock: skip\n@daily logrotate x\n");
}

#[test]
fn password_that_is_piped_in_is_not_shown() {
    let proposal = proposals("#Ansible: a\n@daily echo 'S3same!' | sudo -S report").remove(0);
    assert!(proposal.line_instead.is_some());
    assert!(!format!("{proposal:?}").contains("S3same"), "{proposal:?}");
}

#[test]
fn a_job_that_needs_a_comment_stays_as_it_is_among_those_that_get_one() {
    let postponed = "@daily manage.py copy_log\n\
        @daily php cron.php?secret_key_base=x\n\
        @hourly php cron.php?secret_key_base=x\n";
    let with_others = format!("@daily logrotate x\n{postponed}@daily report\n");

    let text = installed(&with_others, None);

    let start = format!("# dblock: skip\n@daily logrotate x\n{postponed}@daily dblock run ");
    assert!(text.starts_with(&start), "{text}");
}

#[test]
fn a_comment_decides_for_all_lines_of_its_job() {
    for job in ["manage.py copy_log", "php cron.php?secret_key_base=x"] {
        let text = format!("# dblock: --key mine\n0 2 * * * {job}\n0 14 * * * {job}\n");
        let text = installed(&text, None);
        assert_eq!(text.matches("--key mine -- ").count(), 2, "{text}");
    }
}

#[test]
fn a_suggested_line_has_no_secret_in_its_key() {
    let proposal = proposals("#Ansible: a\n@daily php cron.php?secret_key_base=x").remove(0);
    let line = proposal.line_instead.expect("a line");
    assert!(line.contains(" --key NAME "), "{line}");
}

#[test]
fn last_line_gets_its_line_end() {
    assert_eq!(installed("@reboot job", None), "@reboot job\n");
}

#[test]
fn a_narrower_every_stays_if_its_grace_covers_the_further_starts() {
    for (options, stays) in [
        ("--every '0 2 * * *' --grace 4h", true),
        ("--every 1d --grace 5h", true),
        ("--every '0 2 * * *' --grace 3h", false),
        ("--every 1d --grace 3h", false),
        ("--every '0 2 * * *'", false),
    ] {
        let text = format!("0 2-6 * * * dblock run {options} --key k -- job\n");
        assert_eq!(installed(&text, None) == text, stays, "{options}");
    }
}

#[test]
fn a_comment_replaces_an_option_that_is_joined_to_others() {
    for (comment, options, expected) in [
        ("--key new", "-qk old", "-q --key new"),
        ("-qk new", "-qk=old", "-q -k new"),
        ("-vk new", "-k old", "-k new --verbose"),
    ] {
        let line = |options| {
            format!("# dblock: {comment}\n@daily dblock run --every '@daily' {options} -- job\n")
        };
        assert_eq!(installed(&line(options), None), line(expected));
    }
}

/// The markers of programs whose lines can be followed by others, with what ends them.
const MANAGED: [(&str, &str); 6] = [
    ("#Ansible: feed\n", ""),
    ("# Puppet Name: feed\nA=1\n", ""),
    ("# Chef Name: feed\n", ""),
    ("# SALT_CRON_IDENTIFIER:feed\n", ""),
    (
        "# Begin Whenever generated tasks for: app at: 2027-01-05 12:00:00 +0000\n",
        "# End Whenever generated tasks for: app at: 2027-01-05 12:00:00 +0000\n",
    ),
    ("#~ MAGENTO START 69dd\n", "#~ MAGENTO END 69dd\n"),
];

#[test]
fn a_skip_takes_no_lock_off_the_next_job_once_a_program_has_removed_its_entry() {
    for (begin, end) in MANAGED {
        let entry = format!("{begin}0 1 * * * /opt/feed.sh\n{end}");
        let text = format!("# dblock: skip\n{entry}0 6 * * * /opt/invoices.sh\n");
        let first = installed(&text, None);
        assert_eq!(first.matches("The skip above").count(), 1, "{first}");
        assert_eq!(installed(&first, None), first);

        // A deployment changes the time in the marker of whenever.
        let deployed = first.replace("12:00:00", "13:00:00");
        let table = Table::read(&deployed, None, &FakeHost).expect(&deployed);
        assert!(!table.jobs[0].is_directive_stray, "{deployed}");

        let removed = first.replace(&entry, "");
        assert!(removed.contains("dblock run"), "{removed}");
        assert_eq!(installed(&removed, None), removed);
        assert_eq!(converted(&removed, None).expect(&removed).text, removed);

        let table = Table::read(&removed, None, &FakeHost).expect(&removed);
        assert_eq!(review(&table, &FakeHost), [], "{removed}");
        let notes = Vec::from_iter(
            collect_advice(&table, &FakeHost)
                .into_iter()
                .map(|it| it.note),
        );
        assert_one_note(&notes, "removed", &removed);
    }
}

#[test]
fn a_skip_whose_entry_is_gone_gives_way_to_the_comment_of_the_next_job() {
    let [feed, mail] = ["feed", "mail"].map(|name| format!("#Ansible: {name}\n@daily {name}\n"));
    let first = installed(&format!("{feed}{mail}"), None);

    let without_feed = first.replace(&feed, "");
    assert_eq!(installed(&without_feed, None), without_feed);

    // At the end of the crontab, the skip would apply to whichever job is added next.
    let without_mail = first.replace(&mail, "");
    let table = Table::read(&without_mail, None, &FakeHost).expect(&without_mail);
    assert_one_note(&table.warnings, "remove the comment", &without_mail);
}

#[test]
fn the_skip_of_a_disabled_entry_is_tied_to_it_too() {
    let disabled = "#Ansible: feed\n#@daily feed\n";
    let locked = installed("0 6 * * * /opt/invoices.sh\n", None);

    let first = installed(&format!("# dblock: skip\n{disabled}{locked}"), None);

    let removed = first.replace(disabled, "");
    assert_eq!(installed(&removed, None), removed);
}

#[test]
fn a_job_that_stays_without_a_lock_by_the_skip_of_a_removed_entry_is_pointed_out() {
    let entry = "#Ansible: feed\n@daily feed\n";
    let text = installed(entry, None).replace(entry, "0 6 * * * /opt/invoices.sh\n");

    let table = Table::read(&text, None, &FakeHost).expect(&text);
    let notes = Vec::from_iter(
        collect_advice(&table, &FakeHost)
            .into_iter()
            .map(|it| it.note),
    );
    assert_one_note(&notes, "every host", &text);
}

#[test]
fn a_skip_that_the_program_writes_itself_gets_no_second_comment() {
    let text = "# Puppet Name: feed\n# dblock: skip\n0 1 * * * /opt/feed.sh\n";
    assert_eq!(installed(text, None), text);
}

#[test]
fn a_proposed_line_gets_the_remark_on_its_exit_status() {
    let text = "@daily curl u\n# Puppet Name: import\n0 2 * * * /opt/import && curl u\n";
    let table = Table::read(text, None, &FakeHost).expect(text);

    let remarks = remarks_on_proposed_lines(&table, &proposals(text), &FakeHost);

    let [remark] = &remarks[..] else {
        panic!("one remark is expected: {remarks:?}");
    };
    assert_eq!(remark.note.line, 3);
    let entry = remark.entry.as_deref().expect("an entry");
    assert!(entry.contains("'curl u' -- /opt/import"), "{entry}");
}

#[test]
fn the_archiver_of_matomo_gets_advice_until_it_has_exec() {
    let converted = installed("5 * * * * php /srv/console core:archive >/srv/log\n", None);
    let with_exec = converted.replace("dblock run", "exec dblock run");

    for (text, words) in [(converted, "'exec' before"), (with_exec, "")] {
        let table = Table::read(&text, None, &FakeHost).expect(&text);
        let notes = Vec::from_iter(
            collect_advice(&table, &FakeHost)
                .into_iter()
                .map(|it| it.note),
        );
        assert_one_note(&notes, words, &text);
        assert_eq!(find_mistakes(&table, &FakeHost), [], "{text}");
        assert_eq!(review(&table, &FakeHost), [], "{text}");
        assert_eq!(expected_jobs(&table).expect(&text).len(), 1, "{text}");
    }
}
