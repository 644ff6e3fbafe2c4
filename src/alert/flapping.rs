//! Keeps trouble that comes and goes in one incident.
//!
//! A first failure and a first recovery are sent at once. If trouble returns within
//! [`FLAP_WINDOW`], that is sent too, and the job is *flapping*: the incident now stays open, with
//! its daily reminder, until the job has been *stable* for three times its longest pause between
//! troubles, 3 to 12 hours.

use std::time::Duration;

use crate::health::{DiagnosisKind, Facts};
use crate::output::text::format_duration;
use crate::records::LedgerEntry;
use crate::system::moment::StoreTime;

/// How long an incident is remembered once the job is stable. Trouble that is rarer causes at most
/// four messages a day, even if each one has a beginning and an end.
pub(super) const FLAP_WINDOW: Duration = Duration::from_secs(12 * 3600);

pub(super) const STABLE_MIN: Duration = Duration::from_secs(3 * 3600);
const STABLE_TIME_FACTOR: u32 = 3;

/// Records that the job was in trouble `at` this time. If that ends a stable period, the job is
/// flapping.
pub(super) fn note_trouble(entry: &mut LedgerEntry, facts: Facts<'_>, at: StoreTime) {
    if let Some(stable_since) = entry.stable_since() {
        let needed = at.since(stable_since).saturating_mul(STABLE_TIME_FACTOR);
        entry.note_flap(
            needed.clamp(STABLE_MIN, FLAP_WINDOW),
            facts.schedule.is_some(),
        );
    }
}

pub(super) fn is_flapping(entry: &LedgerEntry) -> bool {
    !entry.required_stable_time().is_zero()
}

pub(super) fn stable_for(entry: &LedgerEntry, now: StoreTime) -> Duration {
    now.since(entry.stable_since().unwrap_or(now))
}

/// Returns whether the job has been well for long enough. That is always true if it is not
/// flapping.
pub(super) fn is_stable(entry: &LedgerEntry, now: StoreTime) -> bool {
    stable_for(entry, now) >= entry.required_stable_time()
}

/// Two diagnoses may alternate, as when a job hangs until its timeout at each run. After any
/// diagnosis has been sent twice, one that was sent before does not count as a change for
/// [`FLAP_WINDOW`].
pub(super) fn is_alternating_kind(
    entry: &LedgerEntry,
    kind: DiagnosisKind,
    now: StoreTime,
) -> bool {
    entry.has_repeated_a_kind()
        && entry.has_sent(kind.name())
        && now.since(entry.sent_at()) < FLAP_WINDOW
}

pub(super) fn describe(entry: &LedgerEntry) -> String {
    let needed = format_duration(entry.required_stable_time());
    format!(
        "the problem keeps coming back, so this alert stays open until the job has been healthy \
         for {needed}"
    )
}
