//! What `status` and `status --check` make of a run that a planned pause has skipped.

use crate::support::fleet::{Fleet, NIGHTLY, on_fleets_with_one_clock};

on_fleets_with_one_clock!(a_skipped_run_is_no_alarm_and_nobody_is_told_to_make_it_up);

#[track_caller]
fn assert_status(fleet: &Fleet, options: &str, code: i32, words: &str) {
    let status = fleet.dblock(&format!("status $K {options}")).code(code);
    assert!(status.text().contains(words), "{status:?}");
}

/// Returns a fleet whose job has succeeded on the 4th, and is paused over its run of the 5th.
fn paused<'a, 'server>(fleet: &'a Fleet<'server>) -> &'a Fleet<'server> {
    fleet.at("01-04 02:00").exits_with(NIGHTLY, 0);
    fleet.at("01-04 20:00").dblock("block $K --for 20h").code(0);
    fleet
}

/// A lock file measures a block by a clock that no test can step.
fn end_pause<'a, 'server>(fleet: &'a Fleet<'server>) -> &'a Fleet<'server> {
    fleet.at("01-05 15:00").dblock("unblock $K").code(0);
    fleet
}

fn a_skipped_run_is_no_alarm_and_nobody_is_told_to_make_it_up(fleet: &Fleet) {
    let assert_excused = |words| {
        assert_status(fleet, "--check", 0, words);
        assert_status(fleet, "--check --max-age 26h", 2, "has not succeeded");
        let card = fleet.dblock("status $K");
        assert!(!card.text().contains("dblock run"), "{card:?}");
    };
    paused(fleet).at("01-05 09:00");
    assert_excused("paused by");
    end_pause(fleet).at("01-05 20:00");
    assert_excused("due during a block");

    fleet.at("01-06 02:00").exits_with(NIGHTLY, 0);
    assert_status(
        fleet,
        "--check",
        0,
        "nothing, because the pause was planned",
    );
}

#[test]
fn the_first_run_that_is_missed_after_the_pause_is_critical() {
    let fleet = Fleet::embedded();
    assert_status(
        end_pause(paused(&fleet)).at("01-06 09:00"),
        "--check",
        2,
        "NOT TRIED",
    );
}

#[test]
fn a_pause_that_is_followed_by_a_block_without_an_end_is_critical() {
    let fleet = Fleet::embedded();
    paused(&fleet).at("01-05 09:00").dblock("block $K").code(0);
    assert_status(&fleet, "--check", 2, "BLOCKED");
}

#[test]
fn a_pause_excuses_no_run_that_failed_or_was_missed_before_it() {
    for (status, blocked_at) in [(3, "01-04 20:00"), (0, "01-05 08:00")] {
        let fleet = Fleet::embedded();
        fleet.at("01-04 02:00").exits_with(NIGHTLY, status);
        fleet.at(blocked_at).dblock("block $K --for 20h").code(0);
        assert_status(fleet.at("01-05 09:00"), "--check", 2, "CRITICAL");
    }
}
