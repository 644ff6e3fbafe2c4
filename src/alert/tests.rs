//! Examples of the rules of incidents. `simulation/fleet/` crosses them with every other feature.

use std::time::Duration;

use anyhow::Error;

use super::memory::Causes;
use super::sent::Sent;
use super::update::advance_incident;
use super::*;
use crate::health::tests::overview_of;
use crate::lock::rules::Rows;
use crate::lock::{Key, Now};
use crate::records::LedgerEntry;
use crate::system::moment::{HostTime, StoreTime};

/// One key, and what was sent about it to one recipient.
#[derive(Default)]
struct Recipient {
    entry: LedgerEntry,
    minute: u64,
    /// Whether its command fails.
    is_failing: bool,
}

impl Recipient {
    /// Lets some minutes pass, and returns what is sent about a key with these events: see `overview_of`.
    fn after(&mut self, minutes: u64, events: &str) -> String {
        self.minute += minutes;
        let now = StoreTime::EPOCH + Duration::from_secs(60 * self.minute);
        let key = Key::from_store("k".into());
        let update = advance_incident(
            &overview_of(&[("k", events)]),
            &key,
            &self.entry,
            Causes::default(),
            now,
        );
        if self.is_failing {
            self.entry = update.entry_before_delivery.expect("a beginning or an end");
        } else {
            self.entry = update.entry;
        }
        let words = update
            .notifications
            .iter()
            .map(|notification| match notification {
                Notification::Trouble(it) => format!("{} {:?}", it.diagnosis.kind, it.severity),
                Notification::Reminder(it) => format!("still {}", it.diagnosis.kind),
                Notification::Recovered { from, .. } => format!("recovered from {from}"),
                Notification::Missed(_)
                | Notification::Restarted { .. }
                | Notification::Suspected { .. }
                | Notification::Host(_) => "other".to_owned(),
            });
        Vec::from_iter(words).join(", ")
    }
}

const WELL: &str = "daily, ok 1h";
const FAILING: &str = "daily, ok 2h, failed 1h";
const STUCK: &str = "daily, ok 9h, held 5h";
const DIED: &str = "daily, ok 2h, expired 1h";

#[test]
fn a_first_recovery_is_sent_at_once_and_a_second_after_a_stable_time() {
    let mut recipient = Recipient::default();
    let sent =
        [FAILING, WELL, FAILING, WELL, FAILING, WELL].map(|events| recipient.after(5, events));
    assert_eq!(
        sent,
        [
            "FAILING Critical",
            "recovered from FAILING",
            "FAILING Critical",
            "",
            "",
            ""
        ]
    );
    assert_eq!(recipient.after(175, WELL), "");
    assert_eq!(recipient.after(5, WELL), "recovered from FAILING");
    assert_eq!(recipient.after(12 * 60, WELL), "");
    assert_eq!(recipient.entry, LedgerEntry::default());
}

#[test]
fn a_commands_pause_is_announced_only_after_15_minutes_but_hides_no_failure() {
    let sent = |events| Recipient::default().after(5, events);
    assert_eq!(sent("daily, ok 3d, deploying 14m"), "");
    assert_eq!(sent("daily, ok 3d, deploying 15m"), "BLOCKED Info");
    assert_eq!(sent("daily, ok 3d, paused 1m"), "BLOCKED Info");
    assert!(sent("daily, ok 3d, failed 1h, deploying 1m").ends_with("Critical"));
}

#[test]
fn alternating_diagnoses_stop_being_sent_but_a_new_one_is_sent() {
    let mut recipient = Recipient::default();
    let sent =
        [STUCK, FAILING, STUCK, FAILING, STUCK, DIED].map(|events| recipient.after(5, events));
    let [stuck, failing] = ["STUCK Critical", "FAILING Critical"];
    assert_eq!(sent, [stuck, failing, stuck, "", "", "HOST DIED Critical"]);
}

#[test]
fn a_warning_is_sent_again_when_it_becomes_critical_but_not_the_other_way_round() {
    let stopped = "stopped 2h, stopped 1h";
    let failed = "failed 2h, failed 1h";
    let mut recipient = Recipient::default();
    let sent =
        [stopped, stopped, failed, stopped, "ok 1h"].map(|events| recipient.after(5, events));
    assert_eq!(
        sent,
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
    let mut recipient = Recipient::default();
    assert_eq!(
        recipient.after(5, "failed 2h, failed 1h"),
        "FAILING Critical"
    );
    assert_eq!(
        recipient.after(24 * 60, "stopped 2h, stopped 1h"),
        "still FAILING"
    );
    assert!(Sent::from_entry(&recipient.entry).is_critical());
}

#[test]
fn a_run_that_is_being_handed_over_causes_no_alert() {
    let mut recipient = Recipient::default();
    assert_eq!(recipient.after(5, "daily, ok 25h, stopped 1s, waiter"), "");
    assert_eq!(
        recipient.after(5, "daily, ok 25h, stopped 5m"),
        "FAILING Critical"
    );
}

#[test]
fn a_long_run_whose_host_has_died_causes_no_alert_while_a_standby_waits() {
    let first_alert = |events| Recipient::default().after(5, events);
    assert_eq!(
        first_alert("daily, grace 1m, ok 25h, silent 55m, waiter"),
        ""
    );

    assert_eq!(
        first_alert("daily, grace 1m, ok 25h, silent 55m"),
        "LATE Critical"
    );
    // This run began far too late, so the job was overdue before its host died.
    assert_eq!(
        first_alert("daily, grace 1m, ok 40h, silent 55m, waiter"),
        "LATE Critical"
    );
}

#[test]
fn a_stopped_job_has_not_recovered_while_its_next_run_is_in_progress() {
    let mut recipient = Recipient::default();
    assert_eq!(
        recipient.after(5, "stopped 2h, stopped 1h"),
        "FAILING Warning"
    );
    assert_eq!(recipient.after(5, "stopped 2h, stopped 1h, held 1m"), "");
}

#[test]
fn a_lost_lease_that_is_recorded_after_a_success_does_not_hold_back_the_recovery() {
    for (trouble, kind) in [(FAILING, "FAILING"), (DIED, "HOST DIED")] {
        let mut recipient = Recipient::default();
        assert_eq!(recipient.after(5, trouble), format!("{kind} Critical"));
        assert_eq!(
            recipient.after(5, "daily, ok 2h, frozen 1h"),
            format!("recovered from {kind}")
        );
    }
}

#[test]
fn retiring_a_flapping_job_ends_its_incident_at_once() {
    let mut recipient = Recipient::default();
    for events in [FAILING, WELL, FAILING, WELL] {
        recipient.after(5, events);
    }
    assert_eq!(recipient.after(5, "ok 1h"), "recovered from FAILING");
    assert_eq!(recipient.entry, LedgerEntry::default());
}

#[test]
fn a_block_that_loses_its_end_becomes_trouble() {
    let mut recipient = Recipient::default();
    assert_eq!(
        recipient.after(5, "daily, ok 3d, paused 60h"),
        "BLOCKED Info"
    );
    assert_eq!(recipient.after(3000, "daily, ok 3d, paused 60h"), "");
    assert_eq!(
        recipient.after(5, "daily, ok 3d, blocked 60h"),
        "BLOCKED Critical"
    );
    assert_eq!(
        recipient.after(1440, "daily, ok 3d, blocked 60h"),
        "still BLOCKED"
    );
}

#[test]
fn an_incident_that_is_stored_under_another_name_goes_on_as_it_was_sent() {
    const SLOW: &str = "daily, ok 5d, long 4d, ok 3d, ok 2d, held 5h";
    let stored = r#"{"trouble":"STUCK","story":{"told":["LATE"],"heard":"LATE","scheduled":true}}"#;
    let mut recipient = Recipient {
        entry: serde_json::from_str(stored).expect("JSON"),
        ..Recipient::default()
    };
    assert_eq!(recipient.after(5, SLOW), "");
    assert_eq!(recipient.after(5, STUCK), "STUCK Critical");
    assert_eq!(recipient.after(5, WELL), "recovered from STUCK");
}

#[test]
fn after_a_failed_delivery_the_next_round_sends_the_current_state() {
    let mut recipient = Recipient::default();
    let mut sent = |is_failing, events| {
        recipient.is_failing = is_failing;
        recipient.after(24 * 60 - 1, events)
    };
    sent(true, FAILING);
    assert_eq!(sent(false, WELL), "FAILING Warning, recovered from FAILING");
    assert_eq!(sent(false, WELL), "");
    sent(false, FAILING);
    sent(true, WELL);
    assert_eq!(sent(false, FAILING), "FAILING Critical");
}

#[test]
fn maintenance_hides_no_failure() {
    const BLOCKED_AFTER_FAILURE: &str = "daily, ok 3d, failed 2d, paused 49h";
    let mut recipient = Recipient::default();
    assert_eq!(
        recipient.after(5, "daily, ok 3d, paused 49h"),
        "BLOCKED Info"
    );
    assert_eq!(
        recipient.after(5, BLOCKED_AFTER_FAILURE),
        "BLOCKED Critical"
    );
    assert_eq!(recipient.after(3000, BLOCKED_AFTER_FAILURE), "");

    let mut recipient = Recipient::default();
    recipient.after(5, FAILING);
    assert_eq!(recipient.after(5, BLOCKED_AFTER_FAILURE), "");
}

#[test]
fn an_undeclared_service_has_recovered_once_it_has_run_for_hours() {
    let mut recipient = Recipient::default();
    assert_eq!(
        recipient.after(5, "failed 2h, failed 1h"),
        "FAILING Critical"
    );
    assert_eq!(recipient.after(5, "failed 4h, failed 3h, held 170m"), "");
    assert_eq!(
        recipient.after(5, "failed 5h, failed 4h, held 3h"),
        "recovered from FAILING"
    );
}

#[test]
fn maintenance_hides_no_dead_host() {
    let sent = Recipient::default().after(5, "daily, ok 3d, expired 2d, paused 49h");
    assert_eq!(sent, "BLOCKED Critical");
}

#[test]
fn a_due_time_left_open_by_resolve_is_reported_like_any_other() {
    // It was due six hours ago, and resolved within its grace.
    const OVERDUE: &str = "cron, ok 77h, resolved 350m";
    let mut recipient = Recipient::default();
    assert_eq!(recipient.after(5, OVERDUE), "NOT TRIED Critical");

    // Version 0.2.11 stores this mark for such an incident.
    let fake_flapping = Duration::from_secs(13 * 3600);
    recipient.entry.note_flap(fake_flapping, true);
    assert_eq!(recipient.after(5, OVERDUE), "");
    assert_eq!(
        recipient.after(5, "cron, ok 1h"),
        "recovered from NOT TRIED"
    );

    let paused = format!("{OVERDUE}, paused 1h");
    assert_eq!(Recipient::default().after(5, &paused), "BLOCKED Info");
}

#[test]
fn a_job_has_not_recovered_while_it_is_merely_due() {
    let mut recipient = Recipient {
        // Ten minutes before the moment from which the events count back.
        minute: 1_800_000_000 / 60 - 10,
        ..Recipient::default()
    };
    assert_eq!(recipient.after(5, "daily, ok 40h"), "NOT TRIED Critical");
    assert_eq!(recipient.after(5, "daily, ok 25h"), "");
    assert_eq!(
        recipient.after(5, "daily, ok 1m"),
        "recovered from NOT TRIED"
    );
}

#[test]
fn a_late_job_is_critical_although_a_mismatch_has_been_sent() {
    let mut recipient = Recipient::default();
    recipient
        .entry
        .open_incident_as("MISMATCH", StoreTime::EPOCH);
    assert_eq!(
        recipient.after(5, "daily, ok 3d, refused 1h"),
        "LATE Critical"
    );
}

#[test]
fn a_stuck_run_has_not_recovered_while_it_is_being_stopped() {
    let mut recipient = Recipient::default();
    assert_eq!(recipient.after(5, STUCK), "STUCK Critical");
    assert_eq!(recipient.after(5, "daily, ok 9h, revoked 5h"), "");
}

#[test]
fn a_long_grace_hides_no_failure_under_at_most_once() {
    let sent = |events| Recipient::default().after(5, events);
    assert_eq!(sent("cron, grace 2d, ok 29h, failed 5h"), "");
    assert_eq!(
        sent("cron, grace 2d, at-most-once, ok 29h, failed 5h"),
        "FAILING Critical"
    );
}

/// A host whose store answers, but may refuse writes.
#[derive(Default)]
struct Host {
    is_read_only: bool,
    has_sent_store_up: bool,
}

impl Effects for Host {
    fn deliver(&mut self, report: &AlertReport<'_>) -> Result<(), Error> {
        self.has_sent_store_up |= matches!(
            report,
            AlertReport::Changes {
                store_up: Some(_),
                ..
            }
        );
        Ok(())
    }

    fn amend_jobs(
        &mut self,
        _: &[Key],
        _: &(dyn Fn(&Key, &mut Rows, Now) + Sync),
    ) -> Result<(), Error> {
        Ok(())
    }

    fn amend_slots(
        &mut self,
        _: &Key,
        _: &[u16],
        _: &(dyn Fn(&mut Rows, Now) + Sync),
    ) -> Result<(), Error> {
        anyhow::ensure!(!self.is_read_only, "the store is read-only");
        Ok(())
    }

    fn save_memory(&mut self, _: &HostMemory) -> bool {
        true
    }

    fn set_outage_mark(&mut self, _: Option<HostTime>) {}
}

#[test]
fn only_a_write_ends_an_outage() {
    for is_read_only in [true, false] {
        let key = Key::from_store("recipient".into());
        let mut round = Round::new(key, HostMemory::default(), Some(HostTime::EPOCH));
        let overview = overview_of(&[]);
        let reading = Reading::Keys {
            overview: &overview,
            stored: StoredLedger::from_copies(&[Rows::new()], StoreTime::EPOCH),
            in_use: &[],
            short_outages: &ShortOutages::default(),
        };
        let plan = round.plan(reading, HostTime::EPOCH);
        let mut host = Host {
            is_read_only,
            ..Host::default()
        };
        assert_eq!(round.carry_out(&plan, &mut host).is_err(), is_read_only);
        assert_eq!(host.has_sent_store_up, !is_read_only);
    }
}
