mod advice;
mod corrections;
mod date_tests;
mod dispatchers;
mod equal_lines;
mod install;
mod proportion;
mod review;

use std::sync::LazyLock;

use super::write::convert::EditedCrontab;
use super::*;
use crate::cli::CrontabFormat as Format;

/// The host web-1, with the users `deploy` and `mail`, and with dblock and mail in /usr/bin. Its
/// store is PostgreSQL without a password, unless a line has `--local`. Lines with `PATH=/bare`
/// find none.
pub(super) struct FakeHost;

const SCRIPTS: [(&str, &str); 7] = [
    ("/opt/bare", "echo ${BASH_VERSION}\n"),
    ("/opt/portable", "echo done\n"),
    ("/opt/functions", "nightly() {\n  :\n}\n"),
    (
        "/opt/careful.sh",
        "#!/bin/sh\npgrep -f \"$0\" | grep -v $$ && exit\n",
    ),
    ("/opt/wary.sh", "#!/bin/sh\nps ax | grep -c '[w]ary'\n"),
    (
        "/opt/curious.sh",
        "#!/bin/sh\n# pgrep curious\npgrep mysqld\nfind /tmp/own -delete\n",
    ),
    ("/opt/weekly.sh", "#!/bin/sh\nsudo apt-get -y upgrade\n"),
];

impl NameLookup for FakeHost {
    fn has_user(&self, name: &str) -> bool {
        ["root", "deploy", "mail"].contains(&name)
    }

    fn finds_program(&self, program: &str, path: &str) -> bool {
        let is_in_path = path.split(':').any(|directory| directory == "/usr/bin");
        ["/opt/dblock", "/bin/sh", "/bin/dash"].contains(&program)
            || (["dblock", "mail", "rm", "true"].contains(&program) && is_in_path)
    }
}

impl CronHost for FakeHost {
    fn name(&self) -> &str {
        "web-1.example"
    }

    fn has_debian_cron(&self) -> bool {
        false
    }

    fn can_send_mail(&self) -> bool {
        true
    }

    fn busybox(&self) -> &BusyBoxCron {
        static BUSYBOX: LazyLock<BusyBoxCron> = LazyLock::new(|| BusyBoxCron {
            obeys_path_line: Some(true),
            inherited_path: SYSTEM_PATH.to_owned(),
        });
        &BUSYBOX
    }

    fn is_dash(&self, shell: &str, _: &str) -> bool {
        ["sh", "/bin/sh"].contains(&shell)
    }

    fn read_script(&self, file: &str, _: Option<&str>, _: &str) -> Option<String> {
        let (_, text) = SCRIPTS
            .iter()
            .find(|(path, _)| *path == file.replace("/./", "/"))?;
        Some((*text).to_owned())
    }

    fn why_password_is_unreadable(
        &self,
        launch: &Launch<'_>,
        file: Option<&str>,
        _: Option<&str>,
    ) -> Option<String> {
        Some(format!("{} cannot read {}", launch.user?, file?))
    }

    fn file_for_settings(&self, _: Option<&str>) -> &'static str {
        "/etc/dblock/config.toml"
    }

    fn why_settings_fail(&self, _: &Launch<'_>, _: &[String]) -> Option<String> {
        None
    }

    fn has_any_default(&self, _: &Launch<'_>, _: &str, _: &[&str]) -> bool {
        false
    }

    fn store_setting(&self, launch: &Launch<'_>) -> StoreSetting {
        let hidden: &[&str] = if launch.store.local {
            &[]
        } else {
            &["PGPASSWORD"]
        };
        let is_unconfigured = launch.settings().contains(&("PATH", "/bare"));
        match &launch.store.url {
            Some(url) if url == "wrong" => StoreSetting::Refused("no URL".to_owned()),
            None if is_unconfigured => StoreSetting::Missing,
            _ => StoreSetting::Found {
                hidden,
                has_password_command: false,
            },
        }
    }
}

pub(super) const OPTIONS: ConvertOptions<'_> = ConvertOptions {
    prefix: "",
    program: "/opt/dblock",
    store: "",
    has_password: |url| url.contains(":pw@"),
    mode: Mode::Filter,
    is_scheduler_known: true,
    keep_output_lines: &[],
    postponed_lines: &[],
};

pub(super) fn converted(text: &str, format: Option<Format>) -> Result<EditedCrontab, LineNote> {
    convert(&Table::read(text, format, &FakeHost)?, &OPTIONS, &FakeHost)
}

/// Splits a table with `=>` between its columns into crontabs and what is expected of each.
fn cases(table: &str) -> impl Iterator<Item = (String, &str)> {
    table.lines().skip(1).map(|line| {
        let (text, expected) = line.split_once("=>").expect(line);
        let text = text.trim().replace("\\n", "\n") + "\n";
        let text = text.replace("RUN", "dblock run --every '0 2 * * *' --key k --");
        (text, expected.trim())
    })
}

/// Checks that there is one note with these words, or without words that there is none.
#[track_caller]
fn assert_one_note(notes: &[LineNote], words: &str, text: &str) {
    match notes {
        [] if words.is_empty() => {}
        [one] if !words.is_empty() && one.text.contains(words) => {}
        _ => panic!("{text}should give {words:?}, not {notes:?}"),
    }
}

/// Returns the conversion with `X` for each checksum, after checking that it is stable, passes the
/// check and can be undone.
#[track_caller]
fn round_trip(text: &str, format: Option<Format>) -> String {
    let once = converted(text, format).expect(text).text;
    assert_eq!(converted(&once, format).expect(text).text, once);
    let table = Table::read(&once, format, &FakeHost).expect(text);
    assert_eq!(undo(&table).expect(text).text, text);
    let before = find_mistakes(
        &Table::read(text, format, &FakeHost).expect(text),
        &FakeHost,
    );
    let after = find_mistakes(&table, &FakeHost);
    assert!(
        after.iter().all(|note| before.contains(note)),
        "{once}{after:?}"
    );
    let words = once.split(' ').map(|word| {
        if read::naming::looks_generated(word) {
            format!("{}X", &word[..word.len() - 4])
        } else {
            word.to_owned()
        }
    });
    Vec::from_iter(words).join(" ")
}

#[test]
fn whole_command_runs_under_the_lock() {
    let table = r##"
        0 2 * * * /opt/report.sh --all
        0 2 * * * dblock run --every '0 2 * * *' --key report-X -- /opt/report.sh --all
        @daily	pg_dump shop | gzip >/shared/dump.gz # it's big
        @daily	dblock run --every '@daily' --key pg_dump-shop-X -- /bin/sh -c 'pg_dump shop | gzip >/shared/dump.gz' # it's big
        0 22 * * 1-5 mail -s "It's late" joe %Joe,%%go home
        0 22 * * 1-5 dblock run --every '0 22 * * 1-5' --key mail-X -- mail -s "It's late" joe %Joe,%%go home
        * * * * * cd /srv && php8.2 artisan schedule:run >>"$(date +\%F)"
        * * * * * dblock run --every '* * * * *' --key artisan-schedule-run-X -- /bin/sh -c 'cd /srv && php8.2 artisan schedule:run >>"$(date +\%F)"'
        @hourly echo 'a b'
        @hourly dblock run --every '@hourly' --key echo-X -- /bin/sh -c 'echo '"'"'a b'"'"''
        @midnight /bin/sh -c 'sync'
        @midnight dblock run --every '@midnight' --key sync-X -- /bin/sh -c '/bin/sh -c '"'"'sync'"'"''
        0 3 * * * flock -w 5 /run/x.lock nice -n 19 /opt/index.py full
        0 3 * * * dblock run --every '0 3 * * *' --key index-full-X -- flock -w 5 /run/x.lock nice -n 19 /opt/index.py full
        0 4 * * * sleep $((RANDOM \% 1800)); /opt/renew
        0 4 * * * sleep $((RANDOM \% 1800)); dblock run --every '0 4 * * *' --key renew-X --grace 90m -- /opt/renew
        * * * * * sleep $((RANDOM\%50)) && /opt/poll
        * * * * * dblock run --every '* * * * *' --key poll-X -- /bin/sh -c 'sleep $((RANDOM\%50)) && /opt/poll'
        -10~40 2 * * * -n /opt/quiet
        -10~40 2 * * * -n dblock run --every '10 2 * * *' --key quiet-X --grace 90m -- /opt/quiet
        0 9 8-14 * * [ $(date +\%u) = 7 ] && cd /srv && ./monthly
        0 9 8-14 * * dblock run --every '0 9 8-14 * *' --key monthly-X -- /bin/sh -c '! [ $(date +\%u) = 7 ] || { cd /srv && ./monthly; }'
        0 1 * * * tar cf "$(date +%F).tar" .
        0 1 * * * dblock run --every '0 1 * * *' --key tar-cf-X -- /bin/sh -c 'tar cf "$(date +%F).tar" .'
        17 * * * * root cd / && run-parts /opt/hourly
        17 * * * * root dblock run --every '17 * * * *' --key run-parts-X -- /bin/sh -c 'cd / && run-parts /opt/hourly'
        5 5 * * * deploy A=1 sync
        5 5 * * * deploy dblock run --every '5 5 * * *' --key sync-X -- /bin/sh -c 'A=1 sync'
        @daily uv run -m jobs.report
        @daily dblock run --every '@daily' --key jobs-report-X -- uv run -m jobs.report
        @daily /opt/slow &
        @daily dblock run --every '@daily' --key slow-X -- /bin/sh -c '/opt/slow &'
        @daily /opt/dblock-report.sh run
        @daily dblock run --every '@daily' --key dblock-report-run-X -- /opt/dblock-report.sh run
        @reboot /opt/warm-up
        @reboot /opt/warm-up
        0 0 31 2 * /opt/disabled
        0 0 31 2 * /opt/disabled
        */5 * * * * dblock alert
        */5 * * * * dblock alert
        0 2 * * * dblock run --every 1d --key own -- x >>log 2>&1
        0 2 * * * dblock run --every 1d --key own -- x >>log 2>&1"##;
    let lines = Vec::from_iter(table.lines().skip(1).map(str::trim_start));
    for pair in lines.chunks(2) {
        for end in ["\n", "\r\n", ""] {
            assert_eq!(
                round_trip(&(pair[0].to_owned() + end), None),
                pair[1].to_owned() + end
            );
        }
    }
}

#[test]
fn variables_and_comments_apply_to_the_lines_below_them() {
    let before = "\u{feff}# Jobs\n SHELL = \"/bin/bash\"\nPATH='/sbin'\nCRON_TZ=Asia/Tokyo\n\n\
        # dblock: --key nightly --on-failure 'echo 1%'\n# Why\n0 2 * * 1-5 a | b\n0 6 * * 0,6 a | b\n\
        # dblock: skip\n@daily logrotate x\n";
    let start =
        "/opt/dblock run --every 'CRON_TZ=Asia/Tokyo 0 2 * * 1-5; 0 6 * * 0,6' --key nightly";
    let after = before
        .replace(
            "1-5 a | b",
            &format!("1-5 {start} --on-failure 'echo 1\\%' -- /bin/bash -c 'a | b'"),
        )
        .replace("0,6 a | b", &format!("0,6 {start} -- /bin/bash -c 'a | b'"));
    assert_eq!(round_trip(before, None), after);
}

#[test]
fn busybox_has_no_percent_and_its_own_days() {
    assert_eq!(
        round_trip("0 2 */2 * * date +%F >x#y\n", Some(Format::Busybox)),
        "0 2 */2 * * dblock run --every '0 2 2-31/2 * *' --key date-X -- /bin/sh -c 'date +%F >x'#y\n"
    );
}

fn keys(text: &str) -> Vec<String> {
    let text = converted(text, None).expect(text).text;
    let keys = text.split("--key ").skip(1);
    keys.filter_map(|rest| Some(rest.split_once(' ')?.0.to_owned()))
        .collect()
}

#[test]
fn keys_are_distinct_and_do_not_depend_on_other_lines() {
    let jobs = "@daily /a/run\n@daily /b/run\n@daily /a/run %x\n@daily  sleep 30; /a/run\nDB=b\n@daily /a/run\n";
    let mut all = keys(jobs);
    // Hosts that convert with different versions must agree.
    assert_eq!(all[1], "run-f1cb");
    assert_eq!(keys("0 1 * * *\t/b/run  # moved\n"), [all[1].clone()]);
    all.sort();
    all.dedup();
    assert_eq!(all.len(), 5, "{all:?}");
}

#[test]
fn a_new_key_is_reported_only_if_it_is_made_from_a_secret() {
    let options = ConvertOptions {
        has_password: crate::masking::has_password,
        ..OPTIONS
    };
    let table = r#"
        @daily php /srv/cron.php?secret_key_base=hunter                   => reveal
        @daily cd /srv && php 'cron.php?secret_key_base=a/hunter' >log    => reveal
        @daily sh -c 'cron.php?secret_key_base=hunter now'                => reveal
        # dblock: --tries 2\n@daily php cron.php?secret_key_base=hunter   => add '--key NAME'
        # dblock: -k a\n@daily php cron.php?secret_key_base=hunter        =>
        @daily php cron.php?key=hunter                                    =>
        @daily php cron.php?task=mail                                     =>
        @daily curl https://shop.test/cron?secret_key_base=hunter         =>
        @daily PGPASSWORD=hunter pg_dump shop                             =>
        @daily mysqldump shop -phunter                                    =>
        @daily echo hunter | gpg --passphrase-fd 0 -c file                =>"#;
    for (text, words) in cases(table) {
        let table = Table::read(&text, None, &FakeHost).expect(&text);
        let edit = convert(&table, &options, &FakeHost).expect(&text);
        assert_one_note(&edit.secret_keys, words, &text);
        assert!(!format!("{:?}", edit.notes).contains("hunter"), "{edit:?}");
    }
}

#[test]
fn edits_of_a_converted_crontab_are_followed() {
    let again = |text: &str| converted(text, None).expect(text).text;
    let once = again("0 2 * * * /opt/a\n");
    assert_eq!(
        again(&once.replacen("0 2", "*/5 *", 1)),
        once.replace("0 2", "*/5 *")
    );
    let both = again(&format!("{once}0 14 * * * /opt/a\n"));
    assert_eq!(
        both.matches("--every '0 2 * * *; 0 14 * * *'").count(),
        2,
        "{both}"
    );
    assert!(again(&format!("# dblock: --ttl 1m\n{once}")).contains(" --ttl 1m -- "));
    assert_eq!(
        again(&format!("# dblock: skip\n{once}")),
        "# dblock: skip\n0 2 * * * /opt/a\n"
    );
    for on_purpose in [
        "0 * * * * dblock run --every '0 2 * * *' --grace 1d -k k x\n",
        "0 0 * * * dblock run --every @daily -k k x\n",
        "* * * * * dblock run --every 30s -k k x\n* * * * * sleep 30; dblock run --every 30s -k k x\n",
        "0 9 1-7 * * test $(date +\\%u) = 7 && dblock run --every '0 9 * * SUN#1' -k k x\n",
    ] {
        assert_eq!(again(on_purpose), on_purpose);
    }
}

#[test]
fn user_of_another_machine_is_pointed_out() {
    let doubts = |text| {
        let notes = converted(text, None).expect(text).notes;
        notes
            .iter()
            .any(|note| note.text.contains("--format system"))
    };
    assert!(doubts("@daily ubuntu /opt/job\n"));
    assert!(!doubts("@daily cd /opt && ./job\n@daily mail $TO\n"));
}

#[test]
fn names_lines_that_cannot_be_converted() {
    for (text, words) in [
        ("0 2 * * job\n", "no command"),
        ("0 0 2 * * * job\n", "five time fields"),
        ("61 2 * * * job\n", "minute (0-59)"),
        ("0 2 * * ~ job\n", "random"),
        ("export A=1 B=2\n", "not a job"),
        ("@daily echo 'a\n", "not closed"),
        ("#\0\n", "not a text file"),
        ("CRON_TZ=Mars\n@daily job\n", "unknown time zone"),
        ("# dblock: off\n@daily job\n", "contains 'off'"),
        ("# dblock: --tires 2\n@daily job\n", "contains '--tires'"),
        ("# dblock: --wait\n@daily job\n", "--wait needs a duration"),
        (&format!("@daily job {}\n", "x".repeat(980)), "this long"),
    ] {
        let error = converted(text, None).expect_err(text);
        assert!(error.text.contains(words), "{text}: {error:?}");
        assert_eq!(error.line, text.lines().count(), "{text}");
    }
}

#[test]
fn check_finds_each_kind_of_mistake() {
    let table = r#"
        */15 * * * * RUN x                           => differs from the time fields
        0 2 * * 1-5 RUN x                            => change it to '0 2 * * 1-5'
        0 * * * * dblock run --every 1d -k k x       => differs from the time fields
        */5 * * * * dblock run --every 1m -k k x     => differs from the time fields
        * * * * * sleep 30; dblock run --every 30s -k k x =>
        0 2 * * * RUN dump | gzip >backup.gz         => the | is outside
        0 2 * * * RUN export && send                 => the && is outside
        0 2 * * * RUN dump 2>&1 >out                 => the > is outside
        0 2 * * * dump | RUN load                    => the | is outside
        0 2 * * * export_all; RUN send               => the ; is outside
        0 2 * * * RUN a\n0 2 * * * RUN b             => line 1 uses the key k
        0 2 * * * RUN date +%F                       => within a word
        0 2 * * * echo "50% done"                    => within a quoted string
        PATH=/sbin\n0 2 * * * RUN x                  => cannot find dblock
        DBLOCK_PASSWORD_FILE=/p\n0 2 * * * deploy RUN x => deploy cannot read /p
        0 2 * * * dblock run --evry @daily -k k x    => 64: unexpected argument '--evry'
        0 2 * * * dblock run --every 0 2 * * * -k k x => exit with status 64
        0 2 * * * dblock run --every @daily x        => --key
        0 2 * * * nice dblock run -k $K --ttl 10x x  => invalid value '10x'
        0 2 * * * sh -c 'dblock run -k k -n -w 1 x'  => cannot be used with
        0 2 * * * dblock alert --comand x            => unexpected argument
        0 2 * * * dblock rnu -k k x                  => unrecognized subcommand
        0 2 * * * flock /l dblock run --kye a -- sh -c 'x' => unexpected argument
        0 2 * * * RUN dblock run --kye a x           => unexpected argument
        0 2 * * * cd /srv && nice dblock run -k k --url wrong x => no URL
        0 2 * * * sh -c "dblock run -k k --ttl '$T' x" =>
        0 2 * * * dblock run --{key=a,ttl=9} x       =>
        0 2 * * * flock -xw 5 /run/dblock x          =>
        0 2 * * * ~/bin/dblock report x              =>
        0 2 * * * dblock run $OPTIONS -- x           =>
        0 2 * * * dblock run -k k --ttl "$TTL" x     =>
        0 2 * * * dblock run >>log -k k x            =>
        0 2 * * * test -x /usr/bin/dblock && x       =>
        0 2 * * * dblock --version                   =>
        0 2 * * * cd /srv && RUN x >>log 2>&1        =>
        0 2 * * * RUN x 2>&1 | /usr/bin/logger -t x  =>
        0 2 * * 0-6 RUN x >/dev/null || true         =>
        0 2 * * * RUN sh -c 'a | b >c' %input        =>
        0 2 * * * RUN x\n@reboot RUN x               =>
        0 1 * * * dblock run -k k a\n0 2 * * * dblock run -k k b =>"#;
    for (text, words) in cases(table) {
        let problems = find_mistakes(
            &Table::read(&text, None, &FakeHost).expect(&text),
            &FakeHost,
        );
        assert_one_note(&problems, words, &text);
    }
}
