//! Entries whose exit status is not their job's: the entry that dblock prints instead records the truth.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;

use super::install::{Host, INSTALL, OUTPUT, PREFER, answer};
use super::{NIGHTLY, crontab};
use crate::support::fleet::Fleet;

/// Returns the entry that the conversion suggests for a nightly command. With `--leftovers kill`,
/// no step is observed.
fn suggested_entry(command: &str) -> String {
    let text = format!("# dblock: --leftovers kill\n{NIGHTLY}{command}\n");
    let converted = crontab(&[], &text).code(0);
    let (_, rest) = converted
        .stderr_text()
        .split_once("use this line instead: ")
        .expect(command);
    let entry = rest.lines().next().unwrap_or_default().to_owned() + "\n";
    let checked = crontab(&["--check", "-v"], converted.text()).code(0);
    assert!(checked.stderr_text().contains(&entry), "{checked:?}");
    entry
}

#[test]
fn the_suggested_entry_fails_if_the_job_fails_and_only_then() {
    // `curl` stands for a ping service that is down.
    for (ending, pings_after_success) in [
        ("2>&1 | cat >>log", ""),
        ("&", ""),
        ("&>log", ""),
        ("&& curl ping", "ping\n"),
    ] {
        for (status, pings) in [(0, pings_after_success), (3, "")] {
            let fleet = Fleet::embedded();
            let directory = fleet.store.file("");
            for (name, script) in [
                ("job", format!("echo run >>runs; exit {status}")),
                ("curl", "echo $1 >>pings; exit 7".to_owned()),
            ] {
                let file = directory.join(name);
                fs::write(&file, format!("#!/bin/sh\n{script}\n")).expect("a file");
                fs::set_permissions(&file, fs::Permissions::from_mode(0o755)).expect("a program");
            }
            let command = format!("./job {}", ending.replace("curl", "./curl"));
            let entry = suggested_entry(&command);
            let with_store = format!("DBLOCK_URL={}\n{entry}", fleet.store.url());
            crontab(&["--check", "--strict"], &with_store)
                .code(0)
                .stdout("no problems\n");

            fleet.at("01-05 02:00");
            let start = || fleet.start_line(&entry, "/bin/sh", &directory).wait();
            let read = |name| fs::read_to_string(directory.join(name)).unwrap_or_default();
            start().code(status);
            assert_eq!(read("pings"), pings, "{entry}");
            // The next host learns whether the job has failed.
            start().code(if status == 0 { 0 } else { 75 });
            assert_eq!(read("runs"), "run\n", "{entry}");
            assert_eq!(read("pings"), pings, "{entry}");
        }
    }
}

#[test]
fn the_advice_changes_no_status_and_is_counted_where_it_is_not_shown() {
    let text = crontab(&["--local"], &format!("{NIGHTLY}/opt/dump | head >dump\n")).code(0);
    for options in [&["--check"][..], &["--check", "--strict"]] {
        crontab(options, text.text())
            .code(0)
            .quiet()
            .stdout("no problems\n1 warning; add --verbose to see it\n");
    }
    crontab(&["--check", "--strict", "-v"], text.text())
        .code(0)
        .stdout("no problems\n1 warning; see above\n")
        .says(&["a pipe hides the job's exit status"]);
}

#[test]
fn a_mistake_in_another_line_does_not_make_cron_mail_the_advice() {
    let text = crontab(&["--local"], &format!("{NIGHTLY}/opt/dump | head >dump\n")).code(0);
    let text = format!("{}{NIGHTLY}/opt/unlocked\n", text.text());
    crontab(&["--check", "--strict"], &text).code(1).quiet();
    crontab(&["--check", "--strict", "-v"], &text)
        .code(1)
        .says(&["a pipe hides the job's exit status"]);
}

#[test]
fn install_shows_the_entry_to_write_instead_and_converts_as_before() {
    let host = Host::new(&format!(
        "{NIGHTLY}/opt/dump && curl https://ping.example\n"
    ));
    host.install("--yes").code(0).says(&[
        "move it to --on-success",
        "--on-success 'curl https://ping.example' -- /opt/dump",
    ]);
    let installed = host.read("installed");
    assert!(
        installed.ends_with("-c '/opt/dump && curl https://ping.example'\n"),
        "{installed}"
    );
}

#[test]
fn install_adds_no_alert_below_an_empty_mailto() {
    let host = Host::new(&format!("MAILTO=\"\"\n{NIGHTLY}/opt/report.sh\n"));
    let mut terminal = host.type_in("dblock crontab --install");
    for question in ["[ONE/every] ", OUTPUT, PREFER] {
        terminal.expect(question);
        terminal.line("");
    }
    terminal.expect("MAILTO is empty");
    assert_eq!(answer(terminal, &[(INSTALL, "")]), 0);
    assert!(!host.read("installed").contains("alert"));
}
