//! Lost runs that a mismatch, a long run or another command could hide.

use crate::support::fleet::{
    Fleet, NIGHTLY, due_half_a_day_ago, on_every_fleet, on_fleets_with_one_clock,
};

on_fleets_with_one_clock!(
    another_command_hides_no_lost_night,
    another_command_neither_repeats_nor_replaces_an_interval_job,
);
on_every_fleet!(only_the_jobs_own_command_clears_its_failure);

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

    clean_up("01-05 02:30");
    assert_silent(fleet);
    assert_sends(fleet.at("01-05 03:05"), "trouble critical NOT TRIED");
    clean_up("01-05 03:30");
    assert_silent(fleet);
    fleet.dblock("status --check").code(2);
    fleet.dblock("status --check --max-age 12h $K").code(2);
    fleet.dblock("status --check --max-age 36h $K").code(0);

    // A rerun by hand has the job's own command.
    assert!(fleet.at("01-05 04:00").runs(""));
    assert_sends(fleet, "recovered");
}

fn another_command_neither_repeats_nor_replaces_an_interval_job(fleet: &Fleet) {
    assert!(fleet.at("01-04 10:00").runs("--every 1h"));
    for (other, status) in [("true", 0), ("false", 1)] {
        fleet
            .dblock(&format!("run --key $K -- {other}"))
            .code(status);
        assert!(!fleet.runs("--every 1h"));
    }
    assert!(!fleet.at("01-04 10:32").runs("--every 1h"));

    let other = fleet
        .at("01-04 10:55")
        .dblock("run --key $K --once-per 1h -- true");
    other.code(0);
    assert!(fleet.at("01-04 11:00").runs("--every 1h"));
}

fn only_the_jobs_own_command_clears_its_failure(fleet: &Fleet) {
    fleet.exits_with(&due_half_a_day_ago(), 3);
    assert_sends(fleet, "trouble critical FAILING");

    for (clean_up, status) in [("false", 1), ("true", 0)] {
        let other = fleet.dblock(&format!("run --key $K -- {clean_up}"));
        other.code(status).quiet();
        assert_silent(fleet);
        let alarm = fleet.dblock("status --check --match $K").code(2);
        assert!(alarm.text().contains("(exit 3)"), "{alarm:?}");
    }

    fleet.exits_with("", 0);
    assert_sends(fleet, "recovered");
}

#[test]
fn a_terminal_is_told_to_resolve_a_job_that_another_command_has_left_in_trouble() {
    let fleet = Fleet::embedded();
    fleet
        .at("01-04 02:00")
        .cron(NIGHTLY, "exit 3")
        .wait()
        .code(3);
    let said = fleet.at("01-04 09:00").typed("");
    let advice = format!("resolve {} --reason TEXT", fleet.key);
    assert!(said.contains(&advice), "{said}");

    fleet.dblock(&advice).code(0);
    fleet.dblock("status --check").code(0);
    assert_eq!(fleet.typed(""), "ran");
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
