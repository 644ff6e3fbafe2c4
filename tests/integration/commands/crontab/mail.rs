//! An alert entry on a host from which cron cannot send mail.

use super::install::Host;
use crate::support::dblock::{Output, PROGRAM};
use crate::support::host_names::{may_name_hosts, on_host_with_mail};

const NO_SENDMAIL: &str = "cron cannot mail these alerts, because this host has no sendmail";

/// Runs dblock for a user with this crontab, in which ALERT is the beginning of an alert entry.
fn run(arguments: &str, crontab: &str, has_sendmail: bool) -> Output {
    let entry = format!("*/5 * * * * {PROGRAM} alert");
    let host = Host::new(&format!(
        "MAILTO=ops\n{}\n",
        crontab.replace("ALERT", &entry)
    ));
    let machine = on_host_with_mail("web-1", has_sendmail);
    host.shell(&format!("{machine} dblock {arguments}")).run()
}

#[test]
fn the_check_and_doctor_warn_and_only_the_strict_check_fails() {
    if !may_name_hosts() {
        return;
    }

    run("crontab --check --verbose installed", "ALERT", false)
        .code(0)
        .one_line(&[
            "installed:2: ",
            NO_SENDMAIL,
            "--command",
            "'# dblock: skip'",
        ]);

    for (arguments, status) in [
        ("crontab --check --strict installed", 1),
        ("doctor --json", 0),
    ] {
        let output = run(arguments, "ALERT", false).code(status);
        assert!(output.text().contains(NO_SENDMAIL), "{output:?}");

        let output = run(arguments, "ALERT", true).code(0);
        assert!(!output.text().contains("sendmail"), "{output:?}");
    }
}

#[test]
fn only_an_entry_that_relies_on_crons_mail_needs_sendmail() {
    if !may_name_hosts() {
        return;
    }

    for (crontab, needs_sendmail) in [
        ("ALERT --match 'etl-*' 2>/dev/null", true),
        ("ALERT && touch alive >/dev/null", true),
        ("# dblock: skip\nALERT", false),
        ("ALERT --command page", false),
        ("ALERT | logger", false),
        ("ALERT >/proc/1/fd/1", false),
        ("@reboot /opt/warm-up", false),
    ] {
        let check = run("crontab --check --strict installed", crontab, false);
        let check = check.code(needs_sendmail.into());
        assert_eq!(check.text().contains(NO_SENDMAIL), needs_sendmail);
    }
}
