//! What `--install` says and offers, so that a crontab which was written for one machine works on several.

use std::fs::{self, File};
use std::os::unix::fs::symlink;
use std::time::SystemTime;

use rustix::fs::{XattrFlags, getxattr, setxattr};

use super::install::{ALERT, Host, INSTALL, OUTPUT, PREFER, answer};
use crate::support::PASSWORD;
use crate::support::dblock::PROGRAM;
use crate::support::host_names::{may_name_hosts, on_host};
use crate::support::pty::Terminal;
use crate::support::store::TestStore;

const CRONTAB: &str = "\
0 2 * * * /opt/dump.sh
*/5 * * * * /opt/sync.sh
0 3 * * * restic backup /etc
0 4 * * * logrotate /etc/app.conf
";

const ONE: &str = "[ONE/every] ";

fn on_server(crontab: &str, settings: &str) -> Host {
    let host = Host::with(TestStore::on_server(), crontab);
    let url = host.store.url();
    host.configure(&format!(
        "url = '{url}'\npassword = '{PASSWORD}'\n{settings}"
    ));
    host
}

/// Starts the dialogue under another host name.
fn install_on(host: &Host, name: &str) -> Terminal {
    host.type_in(&format!("{} dblock crontab --install", on_host(name)))
}

#[test]
fn the_second_host_gets_the_answers_of_the_first_with_one_confirmation() {
    if !may_name_hosts() {
        return;
    }

    let host = on_server(CRONTAB, "");
    let first = [
        (ONE, "3"),
        ("[EVERY/one] ", ""),
        (OUTPUT, ""),
        (PREFER, ""),
        (ALERT, ""),
        (INSTALL, ""),
    ];
    assert_eq!(answer(install_on(&host, "web-1"), &first), 0);
    let converted = host.read("installed");
    let lines = Vec::from_iter(converted.lines());
    assert_eq!(lines[0], "DBLOCK_PREFER=web-1");
    assert!(
        lines[1].contains(" --keep-output -- /opt/dump.sh"),
        "{converted}"
    );
    assert!(
        lines[2].contains(" --keep-output -- /opt/sync.sh"),
        "{converted}"
    );
    assert!(!converted.contains("--t"), "{converted}");
    assert_eq!(lines[3], format!("*/5 * * * * {PROGRAM} alert"));
    assert_eq!(converted.matches("# dblock: skip").count(), 2);

    host.write("installed", CRONTAB, 0o600);
    assert_eq!(
        answer(
            install_on(&host, "web-2"),
            &[("Install it the same way as on web-1? [YES/no] ", "")]
        ),
        0
    );
    assert_eq!(host.read("installed"), converted);
    // A copy of the result needs no answer at all.
    assert_eq!(answer(install_on(&host, "web-3"), &[]), 0);
    assert_eq!(host.declared_keys().len(), 2);

    // Whoever declines is asked, and is offered the same preferred host.
    host.write("installed", CRONTAB, 0o600);
    let mut declining = install_on(&host, "web-3");
    declining.expect("as on web-1? [YES/no] ");
    declining.line("no");
    let last = [
        ("Prefer web-1? [YES/no] ", ""),
        (ALERT, ""),
        (INSTALL, "no"),
    ];
    assert_eq!(answer(declining, &[&first[..3], &last].concat()), 64);
}

#[test]
fn yes_takes_the_answers_on_where_each_job_runs_and_no_others() {
    if !may_name_hosts() {
        return;
    }

    let host = on_server(CRONTAB, "");
    let unusual = [
        (ONE, "3"),
        ("[EVERY/one] ", "one"),
        (OUTPUT, ""),
        (PREFER, ""),
        (ALERT, ""),
        (INSTALL, ""),
    ];
    assert_eq!(answer(install_on(&host, "web-1"), &unusual), 0);
    let install_unattended = |name: &str| {
        let install = format!("{} dblock crontab --install --yes", on_host(name));
        host.shell(&install).run().code(0)
    };

    // A deployment writes the crontab afresh and converts it, first on the host that has answered.
    for name in ["web-1", "web-2", "web-3"] {
        host.write("installed", CRONTAB, 0o600);
        install_unattended(name).says(&["the answers given on web-1"]);
        install_unattended(name).stdout("the crontab is unchanged\n");

        let converted = host.read("installed");
        assert!(converted.contains("skip\n0 3 * * * restic"), "{converted}");
        assert!(converted.contains(" -- logrotate"), "{converted}");
        for option in ["PREFER", "--ttl", "--keep-output", "alert"] {
            assert!(!converted.contains(option), "{converted}");
        }
    }
}

#[test]
fn yes_takes_the_answers_even_if_one_of_the_hosts_would_lock_no_job() {
    if !may_name_hosts() {
        return;
    }

    let to_one = [
        ("[EVERY/one] ", "one"),
        (OUTPUT, ""),
        (PREFER, "no"),
        (ALERT, "no"),
        (INSTALL, ""),
    ];
    let to_every = [(ONE, "every"), (INSTALL, "")];
    for (crontab, answers, is_locked) in [
        ("*/5 * * * * logrotate /etc/app.conf\n", &to_one[..], true),
        ("*/5 * * * * /opt/sync.sh\n", &to_every[..], false),
    ] {
        let host = on_server(crontab, "");
        assert_eq!(answer(install_on(&host, "web-1"), answers), 0);

        host.write("installed", crontab, 0o600);
        let install = format!("{} dblock crontab --install --yes", on_host("web-2"));
        host.shell(&install).run().code(0);

        assert_eq!(host.read("installed").contains(" run --every "), is_locked);
    }
}

#[test]
fn answers_are_taken_only_for_the_same_jobs_and_while_their_host_stands_by_them() {
    if !may_name_hosts() {
        return;
    }

    let invoices = "*/5 * * * * /opt/invoices.sh\n";
    let host = on_server(invoices, "");
    let all = |last| {
        [
            (ONE, ""),
            (OUTPUT, ""),
            (PREFER, ""),
            (ALERT, ""),
            (INSTALL, last),
        ]
    };
    assert_eq!(answer(install_on(&host, "web-1"), &all("")), 0);
    let converted = host.read("installed");

    // The same user has other jobs on another host.
    host.write("installed", "*/5 * * * * /opt/report.sh\n", 0o600);
    assert_eq!(answer(install_on(&host, "db-1"), &all("")), 0);
    host.write("installed", invoices, 0o600);
    let adopting = [("as on web-1? [YES/no] ", "")];
    assert_eq!(answer(install_on(&host, "web-2"), &adopting), 0);
    assert_eq!(host.read("installed"), converted);

    let corrected = converted.replacen("*/5", "# dblock: --at-most-once\n*/5", 1);
    host.write("installed", &corrected, 0o600);
    assert_eq!(answer(install_on(&host, "web-1"), &[(INSTALL, "")]), 0);
    host.write("installed", invoices, 0o600);
    assert_eq!(answer(install_on(&host, "web-3"), &all("no")), 64);
}

#[test]
fn the_dialogue_proposes_nothing_that_the_settings_or_the_crontab_have() {
    if !may_name_hosts() {
        return;
    }

    let host = on_server(
        "0 2 * * * /opt/dump.sh\n*/5 * * * * dblock alert\n",
        "[run]\nprefer = 'web-2'\nkeep-output = false",
    );
    assert_eq!(
        answer(install_on(&host, "web-1"), &[(ONE, ""), (INSTALL, "")]),
        0
    );
    assert_eq!(host.read("installed").lines().count(), 2);
}

#[test]
fn output_is_offered_only_if_the_store_can_keep_it() {
    let crontab = "*/5 * * * * /opt/sync.sh\n";
    let without_history = on_server(crontab, "history = false");
    let [without_column, without_table] = [
        "ALTER TABLE dblock_history DROP COLUMN output",
        "DROP TABLE dblock_history",
    ]
    .map(|change| {
        let host = on_server(crontab, "");
        host.store.query(change);
        host
    });
    for host in [without_history, without_column, without_table] {
        let answers = [(ONE, ""), (PREFER, ""), (ALERT, ""), (INSTALL, "")];
        assert_eq!(
            answer(host.type_in("dblock crontab --install"), &answers),
            0
        );
        assert!(!host.read("installed").contains("--keep-output"));
    }
}

#[test]
fn without_questions_the_risks_are_named_and_only_what_is_new_is_shown() {
    let host = on_server(CRONTAB, "");
    host.install("--yes").code(0).says(&[
        "runs on only one host",
        "backs up",
        "interrupted",
        "--at-most-once",
    ]);
    let converted = host.read("installed");
    assert!(
        !["PREFER", "--ttl", "--keep-output", "alert", "at-most-once"]
            .iter()
            .any(|word| converted.contains(word)),
        "{converted}"
    );

    host.write(
        "installed",
        &(converted + "0 5 * * * /opt/added.sh\n"),
        0o600,
    );
    let second = host.install("--yes").code(0).says(&["added.sh"]);
    assert!(
        !["dump.sh", "logrotate"]
            .iter()
            .any(|word| second.stderr_text().contains(word)),
        "{second:?}"
    );
}

#[test]
fn a_key_that_loses_its_last_line_is_named_for_retirement() {
    let edits: [fn(&str) -> String; 4] = [
        |_| String::new(),
        |_| "@reboot /opt/warm-up.sh\n".to_owned(),
        |line| line.replacen("0 2 * * *", "0 0 31 2 *", 1),
        |line| format!("# dblock: skip\n{line}"),
    ];
    for edit in edits {
        let host = Host::new("0 2 * * * /opt/report.sh\n");
        host.install("--yes").code(0);
        host.write("installed", &edit(&host.read("installed")), 0o600);
        let output = host.install("--yes").code(0);
        let advice = output.stderr_text().matches("dblock retire report-5a19");
        assert_eq!(advice.count(), 1, "{output:?}");
    }
}

#[test]
fn a_key_that_was_never_declared_is_named_for_retirement_too() {
    for (comment, fields) in [
        ("# dblock: skip\n", "0 2 * * *"),
        ("# dblock: --key other\n", "0 2 * * *"),
        ("", "0 0 31 2 *"),
    ] {
        let run = format!("{PROGRAM} run --every '0 2 * * *' --key report-5a19 -- /opt/report.sh");
        let host = Host::new(&format!("{comment}{fields} {run}\n"));
        let output = host.install("--yes").code(0);
        output.says(&["dblock retire report-5a19"]);
    }

    let kept = format!("{PROGRAM} run --every '0 2 * * *' --key report-5a19 -- /opt/report.sh");
    let host = Host::new(&format!(
        "0 2 * * * {kept}\n# dblock: skip\n0 3 * * * {kept}\n"
    ));
    let output = host.install("--yes").code(0);
    assert!(!output.stderr_text().contains("retire"), "{output:?}");
}

#[test]
fn the_advice_about_a_password_works_if_it_is_followed() {
    let host = Host::with(TestStore::on_server(), CRONTAB);
    let refusal = host
        .install("--yes")
        .code(78)
        .says(&["password-file = \"PATH\""]);
    assert!(
        !refusal.stderr_text().contains("DBLOCK_PASSWORD"),
        "{refusal:?}"
    );
    host.write("secret", PASSWORD, 0o600);
    let (secret, url) = (host.store.file("secret"), host.store.url());
    host.configure(&format!(
        "password-file = \"{}\"\nurl = '{url}'",
        secret.display()
    ));
    host.install("--yes").code(0);
}

#[test]
fn a_file_keeps_its_attributes_and_cron_sees_a_change_beside_its_link() {
    let host = Host::new("");
    let [file, folder, link] = ["app", "cron.d", "cron.d/app"].map(|name| host.store.file(name));
    host.write("app", CRONTAB, 0o644);
    setxattr(&file, "user.origin", b"deployment", XattrFlags::empty()).expect("an attribute");
    fs::create_dir(&folder).expect("a directory");
    symlink(&file, &link).expect("a link");
    File::open(&folder)
        .and_then(|it| it.set_modified(SystemTime::UNIX_EPOCH))
        .expect("a time");

    host.install("--yes --format user cron.d/app").code(0);
    assert!(link.is_symlink() && host.read("app").contains("--every"));
    let mut value = [0_u8; 10];
    getxattr(&file, "user.origin", &mut value[..]).expect("the attribute");
    assert_eq!(&value, b"deployment");
    assert!(
        folder
            .metadata()
            .and_then(|it| it.modified())
            .expect("a time")
            > SystemTime::UNIX_EPOCH
    );
}

#[test]
fn jobs_that_share_a_flock_get_a_suggested_replacement() {
    let host = Host::new(
        "0 0 * * * flock -w 9 /run/data.lock /opt/import\n@hourly cd /srv && flock /run/data.lock ./reindex\n@daily flock /run/own.lock /opt/other\n",
    );
    let advice = [
        "line 1: this job and the job on line 2",
        "dblock run --key /run/data.lock --quiet --wait --",
    ];
    host.shell("crontab -l | dblock crontab")
        .run()
        .code(0)
        .says(&advice);
    let installed = host.install("--yes").code(0).says(&advice);
    assert_eq!(
        installed
            .stderr_text()
            .matches("stop them from overlapping")
            .count(),
        1
    );
}

#[test]
fn a_pipe_into_crontab_leaves_one_copy_although_nothing_changes() {
    for options in ["--yes", "--yse", ""] {
        let host = Host::new("@reboot /opt/warm-up.sh\n");
        for _ in 0..2 {
            host.shell(&format!("dblock crontab --install {options} | cat"))
                .run()
                .code(0);
        }
        let copies = host
            .backups()
            .into_iter()
            .map(|path| fs::read_to_string(path).expect("a copy"));
        assert_eq!(
            Vec::from_iter(copies),
            ["@reboot /opt/warm-up.sh\n"],
            "{options}"
        );
    }
}
