//! Lost runs that a mismatch, a long run or another command could hide.

use crate::support::fleet::{Change, Fleet, NIGHTLY, on_fleets_with_one_clock};
use crate::support::host_names::may_name_hosts;

on_fleets_with_one_clock!(another_command_hides_no_lost_night);

#[track_caller]
fn assert_sends(fleet: &Fleet, beginning: &str) {
    let sent = fleet.alerts();
    assert!(
        sent.len() == 1 && sent[0].starts_with(beginning),
        "{sent:?}"
    );
    assert_silent(fleet);
}

#[track_caller]
fn assert_silent(fleet: &Fleet) {
    assert_eq!(fleet.alerts(), [""; 0]);
}

fn with_two_jobs() -> Fleet<'static> {
    let fleet = Fleet::embedded();
    for night in ["01-04 02:00", "01-05 02:00"] {
        assert!(fleet.at(night).runs(NIGHTLY));
        fleet
            .dblock(&format!("run --key $K {NIGHTLY} -- true"))
            .code(0);
    }
    assert_sends(&fleet, "trouble warning MISMATCH");
    fleet
}

#[test]
fn a_job_with_a_mismatch_pages_after_its_second_lost_night() {
    let fleet = with_two_jobs();
    assert_sends(fleet.at("01-06 04:00"), "reminder warning MISMATCH");
    assert_silent(fleet.at("01-07 02:55"));
    assert_sends(
        fleet.at("01-07 03:05"),
        "trouble critical NOT TRIED: the job has stopped",
    );
}

#[test]
fn a_mismatch_hides_no_failure() {
    let fleet = with_two_jobs();
    fleet
        .at("01-06 02:00")
        .cron(NIGHTLY, "exit 3")
        .wait()
        .code(3);
    assert_sends(&fleet, "trouble critical FAILING");
}

fn another_command_hides_no_lost_night(fleet: &Fleet) {
    let clean_up = |time| fleet.at(time).dblock("run --key $K -- true").code(0);
    assert!(fleet.at("01-04 02:00").runs(NIGHTLY));
    clean_up("01-04 02:30");
    assert_silent(fleet.at("01-04 03:05"));
    for day in ["01-05 02:30", "01-06 02:30"] {
        clean_up(day);
        assert_silent(fleet);
        fleet.at(&day.replace("02:30", "03:05"));
        assert_sends(
            fleet,
            "missed warning MISSED: the job itself had no successful run at 02:00",
        );
        fleet.dblock("status --check").code(0);
    }
    // A rerun by hand has the job's own command.
    assert!(fleet.at("01-07 02:20").runs(""));
    clean_up("01-07 02:30");
    assert_silent(fleet.at("01-07 03:05"));
}

#[test]
fn a_job_that_outgrows_its_hour_warns_once_a_week() {
    let fleet = Fleet::embedded();
    let warnings_after = |began: &str, ended: &str| {
        let gate = fleet.store.gate();
        let job = format!("echo began; {}", gate.wait());
        let mut run = fleet.at(began).cron("--every '0 * * * *' --ttl 9h", &job);
        run.lines(1);
        fleet.at(ended);
        gate.open();
        run.wait().code(0).quiet();
        let sent = fleet.alerts().into_iter();
        sent.filter(|it| it.starts_with("missed warning") && it.contains("run lasted until"))
            .count()
    };
    assert_eq!(warnings_after("01-04 02:00", "01-04 02:50"), 0);
    assert_eq!(warnings_after("01-04 03:00", "01-04 04:35"), 1);
    assert_eq!(warnings_after("01-04 05:00", "01-04 06:35"), 0);
    assert_eq!(warnings_after("01-11 03:00", "01-11 04:35"), 1);
}

#[test]
fn another_command_is_reported_once_although_an_earlier_version_removes_the_record() {
    if !may_name_hosts() {
        return;
    }

    let fleet = Fleet::embedded();
    assert!(fleet.at("01-04 02:00").runs(NIGHTLY));
    fleet
        .at("01-05 06:30")
        .dblock("run --key $K -- true")
        .code(0);
    let messages = || Change::all_in(fleet.alert_on("web-1"));
    assert!(
        messages()[0][0]
            .summary
            .contains("the job itself had no successful run")
    );
    // An earlier version removes the warning from the ledger.
    fleet
        .store
        .query("DELETE FROM dblock_lock WHERE lock_key LIKE 'dblock-alert-%'");
    assert!(messages().is_empty());
}
