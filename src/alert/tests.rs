//! The parts of a story that the simulation in `simulation/fleet/alerts/` does not play.

use std::time::Duration;

use super::*;
use crate::health::tests::overview_of;

/// One key, as one receiver hears of it.
#[derive(Default)]
struct Listener {
    entry: LedgerEntry,
    minute: u64,
    /// Whether its command fails.
    is_failing: bool,
}

impl Listener {
    /// Lets some minutes pass, and returns what is told about a key with this story.
    fn after(&mut self, minutes: u64, story: &str) -> String {
        self.minute += minutes;
        let now = StoreTime::EPOCH + Duration::from_secs(60 * self.minute);
        let key = Key::from_store("k".into());
        let update = story::continue_story(
            &overview_of(&[("k", story)]),
            &key,
            self.entry.clone(),
            memory::Causes::default(),
            now,
        );
        if self.is_failing {
            self.entry = update.entry_meanwhile.expect("a beginning or an end");
        } else {
            self.entry = update.entry;
        }
        let words = update.notices.iter().map(|notice| match notice {
            Notice::Trouble(it) => format!("{} {:?}", it.diagnosis.kind, it.severity),
            Notice::Reminder(it) => format!("still {}", it.diagnosis.kind),
            Notice::Recovered { from, .. } => format!("recovered from {from}"),
            Notice::Missed(_) | Notice::Restarted { .. } | Notice::Suspected { .. } => {
                "other".to_owned()
            }
        });
        Vec::from_iter(words).join(", ")
    }
}

const WELL: &str = "daily, ok 1h";
const FAILING: &str = "daily, ok 2h, failed 1h";
const STUCK: &str = "daily, ok 9h, held 5h";
const DIED: &str = "daily, ok 2h, expired 1h";

#[test]
fn a_first_recovery_is_told_at_once_and_a_second_after_a_calm() {
    let mut listener = Listener::default();
    let told = [FAILING, WELL, FAILING, WELL, FAILING, WELL].map(|story| listener.after(5, story));
    assert_eq!(
        told,
        [
            "FAILING Critical",
            "recovered from FAILING",
            "FAILING Critical",
            "",
            "",
            ""
        ]
    );
    assert_eq!(listener.after(175, WELL), "");
    assert_eq!(listener.after(5, WELL), "recovered from FAILING");
    assert_eq!(listener.after(12 * 60, WELL), "");
    assert_eq!(listener.entry, LedgerEntry::default());
}

#[test]
fn diagnoses_that_alternate_fall_silent_but_a_new_one_is_told() {
    let mut listener = Listener::default();
    let told = [STUCK, FAILING, STUCK, FAILING, STUCK, DIED].map(|story| listener.after(5, story));
    let [stuck, failing] = ["STUCK Critical", "FAILING Critical"];
    assert_eq!(told, [stuck, failing, stuck, "", "", "HOST DIED Critical"]);
}

#[test]
fn a_warning_is_told_again_when_it_becomes_critical_but_not_the_other_way_round() {
    let stopped = "stopped 2h, stopped 1h";
    let failed = "failed 2h, failed 1h";
    let mut listener = Listener::default();
    let told = [stopped, stopped, failed, stopped, "ok 1h"].map(|story| listener.after(5, story));
    assert_eq!(
        told,
        [
            "FAILING Warning",
            "",
            "FAILING Critical",
            "",
            "recovered from FAILING"
        ]
    );
}

#[test]
fn a_reminder_does_not_turn_a_critical_incident_into_a_warning() {
    let mut listener = Listener::default();
    assert_eq!(
        listener.after(5, "failed 2h, failed 1h"),
        "FAILING Critical"
    );
    assert_eq!(
        listener.after(24 * 60, "stopped 2h, stopped 1h"),
        "still FAILING"
    );
    assert!(!listener.entry.story.is_downgraded);
}

#[test]
fn a_run_that_is_being_handed_over_is_no_trouble() {
    let mut listener = Listener::default();
    assert_eq!(listener.after(5, "daily, ok 25h, stopped 1s, waiter"), "");
    assert_eq!(
        listener.after(5, "daily, ok 25h, stopped 5m"),
        "FAILING Critical"
    );
}

#[test]
fn no_recovery_is_told_that_an_earlier_version_would_take_back() {
    let mut listener = Listener::default();
    assert_eq!(
        listener.after(5, "stopped 2h, stopped 1h"),
        "FAILING Warning"
    );
    assert_eq!(listener.after(5, "stopped 2h, stopped 1h, held 1m"), "");

    let late_loss = "daily, ok 2h, frozen 1h";
    assert_eq!(listener.after(5, late_loss), "");
    let mut listener = Listener::default();
    assert_eq!(listener.after(5, DIED), "HOST DIED Critical");
    assert_eq!(listener.after(5, late_loss), "recovered from HOST DIED");
}

#[test]
fn retiring_an_unsteady_job_ends_its_story_at_once() {
    let mut listener = Listener::default();
    for story in [FAILING, WELL, FAILING, WELL] {
        listener.after(5, story);
    }
    assert_eq!(listener.after(5, "ok 1h"), "recovered from FAILING");
    assert_eq!(listener.entry, LedgerEntry::default());
}

#[test]
fn a_block_that_loses_its_end_becomes_trouble() {
    let mut listener = Listener::default();
    assert_eq!(
        listener.after(5, "daily, ok 3d, paused 60h"),
        "BLOCKED Info"
    );
    assert_eq!(listener.after(3000, "daily, ok 3d, paused 60h"), "");
    assert_eq!(
        listener.after(5, "daily, ok 3d, blocked 60h"),
        "BLOCKED Critical"
    );
    assert_eq!(
        listener.after(1440, "daily, ok 3d, blocked 60h"),
        "still BLOCKED"
    );
}

#[test]
fn a_slow_run_keeps_the_name_that_an_earlier_version_gives_it() {
    const SLOW: &str = "daily, ok 5d, long 4d, ok 3d, ok 2d, held 5h";
    let mut listener = Listener::default();
    assert_eq!(listener.after(5, SLOW), "LATE Critical");
    assert_eq!(listener.entry.trouble.as_deref(), Some("STUCK"));
    assert_eq!(listener.after(5, WELL), "recovered from LATE");

    let mut listener = Listener::default();
    listener.entry.trouble = Some("STUCK".to_owned());
    assert_eq!(
        listener.after(5, "ok 5d, long 4d, ok 3d, ok 2d, held 5h"),
        ""
    );
    assert_eq!(listener.after(5, SLOW), "");
}

#[test]
fn after_a_failed_delivery_the_receiver_is_put_right_whatever_has_reached_it() {
    let mut listener = Listener::default();
    let mut told = |is_failing, story| {
        listener.is_failing = is_failing;
        listener.after(24 * 60 - 1, story)
    };
    told(true, FAILING);
    assert_eq!(told(false, WELL), "FAILING Warning, recovered from FAILING");
    assert_eq!(told(false, WELL), "");
    told(false, FAILING);
    told(true, WELL);
    assert_eq!(told(false, FAILING), "FAILING Critical");
}

#[test]
fn maintenance_hides_no_failure() {
    const BLOCKED_AFTER_FAILURE: &str = "daily, ok 3d, failed 2d, paused 49h";
    let mut listener = Listener::default();
    assert_eq!(
        listener.after(5, "daily, ok 3d, paused 49h"),
        "BLOCKED Info"
    );
    assert_eq!(listener.after(5, BLOCKED_AFTER_FAILURE), "BLOCKED Critical");
    assert_eq!(listener.after(3000, BLOCKED_AFTER_FAILURE), "");

    let mut listener = Listener::default();
    listener.after(5, FAILING);
    assert_eq!(listener.after(5, BLOCKED_AFTER_FAILURE), "");
}

#[test]
fn a_service_has_recovered_once_it_has_run_for_hours() {
    let mut listener = Listener::default();
    assert_eq!(
        listener.after(5, "failed 2h, failed 1h"),
        "FAILING Critical"
    );
    assert_eq!(listener.after(5, "failed 4h, failed 3h, held 170m"), "");
    assert_eq!(
        listener.after(5, "failed 5h, failed 4h, held 3h"),
        "recovered from FAILING"
    );
}
