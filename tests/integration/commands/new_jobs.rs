//! The first due times of a job that has only just been declared or tried out.

use crate::support::fleet::{Fleet, ran};
use crate::support::running::Running;

/// 02:00 on these hosts. An hourly start cannot show which zone cron uses, so the schedule names it.
const NIGHTLY: &str = "--every 'CRON_TZ=UTC 0 1 * * *'";

/// Starts the job on a host that keeps its state files.
fn start(fleet: &Fleet, options: &str) -> Running {
    let line = format!("dblock run --key $K {options} -- sh -c 'echo ran'");
    let state = fleet.store.file("state");
    fleet.shell(&line).env("XDG_STATE_HOME", state).start()
}

/// Returns a fleet whose nightly job is started every hour, and was first declared at 10:20.
fn declared_by_day(options: &str) -> Fleet<'static> {
    let fleet = Fleet::embedded();
    let key = &fleet.key;
    let entry = format!("0 * * * * dblock run --key {key} {options} -- sh -c 'echo ran'\n");
    let declare = fleet.at("01-04 10:20").shell("dblock crontab --declare");
    declare.stdin(&entry).run().code(0);
    fleet
}

#[test]
fn an_at_most_once_job_skips_the_due_time_before_its_declaration_and_says_so_once() {
    let options = format!("{NIGHTLY} --grace 1d --at-most-once");
    let fleet = declared_by_day(&options);

    let first = start(fleet.at("01-04 11:00"), &options).wait();
    first
        .code(0)
        .stdout("")
        .one_line(&["declared after that time", "--trigger manual"]);
    let sent = fleet.alerts();
    let [warning] = &sent[..] else {
        panic!("{sent:?}");
    };
    assert!(warning.contains("warning MISSED: its run at"), "{warning}");
    assert!(warning.contains("declared after that time"), "{warning}");

    assert!(!ran(start(fleet.at("01-04 12:00"), &options)));
    assert!(!ran(start(fleet.at("01-05 01:00"), &options)));
    assert_eq!(fleet.alerts(), [""; 0]);

    assert!(fleet.at("01-05 02:00").runs(&options));
    assert!(!fleet.at("01-05 03:00").runs(&options));
    assert_eq!(fleet.alerts(), [""; 0]);
}

#[test]
fn the_skipped_due_time_can_be_run_by_hand() {
    let options = format!("{NIGHTLY} --grace 1d --at-most-once");
    let fleet = declared_by_day(&options);
    start(fleet.at("01-04 11:00"), &options).wait().code(0);

    let card = fleet.dblock("status $K").text().to_owned();
    assert!(card.contains("with --trigger manual"), "{card}");

    assert!(fleet.runs(&format!("{options} --trigger manual")));
    assert_eq!(fleet.alerts(), [""; 0]);
    assert!(fleet.at("01-05 02:00").runs(&options));
}

#[test]
fn once_the_job_is_due_again_no_rerun_is_advised_for_the_skipped_due_time() {
    let options = format!("{NIGHTLY} --grace 1d --at-most-once");
    let fleet = declared_by_day(&options);
    start(fleet.at("01-04 11:00"), &options).wait().code(0);
    assert!(fleet.at("01-05 02:00").runs(&options));

    let card = fleet.dblock("status $K").text().to_owned();
    assert!(card.contains("was skipped"), "{card}");
    assert!(!card.contains("--trigger manual"), "{card}");
}

#[test]
fn any_other_job_catches_up() {
    let options = format!("{NIGHTLY} --grace 1d");
    assert!(declared_by_day(&options).at("01-04 11:00").runs(&options));
}

#[test]
fn an_at_most_once_job_runs_if_its_start_is_only_minutes_late() {
    let options = "--every '15 10 * * *' --grace 1d --at-most-once";
    assert!(declared_by_day(options).at("01-04 10:25").runs(options));
}

/// The advice in `docs/reference/other-schedules.md`.
#[test]
fn a_manual_run_of_true_keeps_a_new_job_from_catching_up() {
    let options = format!("{NIGHTLY} --grace 1d --tries 3");
    let fleet = declared_by_day(&options);
    let advice = format!("run --key $K {NIGHTLY} --trigger manual -- true");
    fleet.at("01-04 10:30").dblock(&advice).code(0);

    for hour in ["01-04 11:00", "01-04 12:00", "01-05 01:00"] {
        assert!(!fleet.at(hour).runs(&options));
        assert_eq!(fleet.alerts(), [""; 0]);
    }
    assert!(fleet.at("01-05 02:00").runs(&options));
    assert_eq!(fleet.alerts(), [""; 0]);
}

#[test]
fn the_alert_does_not_deny_a_start_that_was_skipped() {
    let fleet = Fleet::embedded();
    assert!(fleet.at("01-04 10:00").runs("--every 1d"));
    assert!(!fleet.at("01-05 02:00").runs("--every 1d"));

    let sent = fleet.at("01-05 16:05").alerts();
    let [page] = &sent[..] else {
        panic!("{sent:?}");
    };
    assert!(page.contains("NOT TRIED: it was not due yet"), "{page}");
    assert!(page.contains("02:00"), "{page}");
}
