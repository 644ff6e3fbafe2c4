//! What one recipient of `dblock alert` has been sent about one key.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::format::codec::is_default;
use crate::lock::to_millis;
use crate::system::moment::StoreTime;

/// The stable time with which versions up to 0.2.11 mark an incident that has to stay open. A job that
/// really flaps never needs more than 12 hours.
const FAKE_FLAPPING_MILLIS: u64 = 13 * 3_600_000;

/// What the recipient knows about a key. Kinds of trouble are names, because a later version may have more.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct LedgerEntry {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) trouble: Option<String>,
    pub(super) at: StoreTime,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) missed: Option<(StoreTime, u64)>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) unserved: Option<StoreTime>,
    #[serde(rename = "story", skip_serializing_if = "is_default")]
    pub(super) details: Details,
}

/// The details of the open incident, or of a recent one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Details {
    #[serde(rename = "told", skip_serializing_if = "is_default")]
    pub(super) kinds_sent: Vec<String>,
    /// The kind that was last sent, if [`LedgerEntry::trouble`] has another name. Only versions up
    /// to 0.2.11 store such a name.
    #[serde(rename = "heard", skip_serializing_if = "is_default")]
    pub(super) last_kind: Option<String>,
    #[serde(skip_serializing_if = "is_default")]
    pub(super) unconfirmed: Option<String>,
    #[serde(rename = "returned", skip_serializing_if = "is_default")]
    pub(super) has_repeated_a_kind: bool,
    #[serde(rename = "planned", skip_serializing_if = "is_default")]
    pub(super) is_downgraded: bool,
    #[serde(rename = "restored", skip_serializing_if = "is_default")]
    pub(super) restore_noticed: Option<StoreTime>,
    #[serde(rename = "scheduled", skip_serializing_if = "is_default")]
    pub(super) had_schedule: bool,
    #[serde(rename = "calm", skip_serializing_if = "is_default")]
    pub(super) stable_since: Option<StoreTime>,
    #[serde(rename = "needed", skip_serializing_if = "is_default")]
    pub(super) stable_millis_needed: u64,
}

/// How a trouble was sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum SentAs {
    /// With the severity of its kind.
    Usual,
    /// With a lower severity: as maintenance, or as a warning.
    Downgraded,
    /// As the warning about a restore, which a host noticed at that time.
    Restore(StoreTime),
}

/// The accessors of an entry.
impl LedgerEntry {
    /// Returns the kind of the open incident as it is stored.
    pub(crate) fn open_incident(&self) -> Option<&str> {
        self.trouble.as_deref()
    }

    /// Returns the kind of the open incident as it was last sent.
    pub(crate) fn last_sent(&self) -> Option<(&str, SentAs)> {
        let kind = self.details.last_kind.as_deref().or(self.open_incident())?;
        match self.details.restore_noticed {
            Some(noticed) => Some((kind, SentAs::Restore(noticed))),
            None if self.details.is_downgraded => Some((kind, SentAs::Downgraded)),
            None => Some((kind, SentAs::Usual)),
        }
    }

    /// Returns when trouble, a reminder, or lost due times outside an incident were last sent.
    pub(crate) fn sent_at(&self) -> StoreTime {
        self.at
    }

    /// Returns the last missed due time that is dealt with, and how many were missed up to then.
    pub(crate) fn sent_misses(&self) -> Option<(StoreTime, u64)> {
        self.missed
    }

    /// Returns the last due time that was sent as missed, although it counts as done.
    pub(crate) fn last_unserved_due(&self) -> Option<StoreTime> {
        self.unserved
    }

    /// Returns the kind of trouble in an alert or a recovery whose delivery was begun but not
    /// confirmed.
    pub(crate) fn unconfirmed_kind(&self) -> Option<&str> {
        self.details.unconfirmed.as_deref()
    }

    pub(crate) fn has_sent(&self, kind: &str) -> bool {
        self.details.kinds_sent.iter().any(|sent| sent == kind)
    }

    pub(crate) fn sent_kind_count(&self) -> usize {
        self.details.kinds_sent.len()
    }

    pub(crate) fn has_repeated_a_kind(&self) -> bool {
        self.details.has_repeated_a_kind
    }

    /// Returns whether the job has had a schedule during the incident.
    pub(crate) fn had_schedule(&self) -> bool {
        self.details.had_schedule
    }

    /// Returns since when no trouble has been seen.
    pub(crate) fn stable_since(&self) -> Option<StoreTime> {
        self.details.stable_since
    }

    /// Returns how long the job has to be stable. That is zero until trouble has come back.
    pub(crate) fn required_stable_time(&self) -> Duration {
        Duration::from_millis(self.details.stable_millis_needed)
    }

    /// Returns whether two entries agree in the fields that change only when a message is sent.
    pub(crate) fn has_sent_the_same_as(&self, other: &Self) -> bool {
        self.trouble == other.trouble
            && self.at == other.at
            && self.missed == other.missed
            && self.unserved == other.unserved
    }
}

/// The changes of an entry. Each leaves the other fields as another version may have written them.
impl LedgerEntry {
    pub(crate) fn open_incident_as(&mut self, kind: &str, at: StoreTime) {
        self.trouble = Some(kind.to_owned());
        self.at = at;
    }

    /// Notes how the incident that [`Self::open_incident_as`] has recorded was sent.
    pub(crate) fn note_sent(&mut self, sent_as: SentAs, has_schedule: bool) {
        self.details.last_kind = None;
        self.details.unconfirmed = None;
        self.details.had_schedule = has_schedule;
        self.details.is_downgraded = sent_as == SentAs::Downgraded;
        self.details.restore_noticed = match sent_as {
            SentAs::Restore(noticed) => Some(noticed),
            SentAs::Usual | SentAs::Downgraded => None,
        };
    }

    pub(crate) fn close_incident(&mut self) {
        self.trouble = None;
        self.details.last_kind = None;
        self.details.unconfirmed = None;
        self.details.is_downgraded = false;
        self.details.restore_noticed = None;
    }

    pub(crate) fn note_kind_sent(&mut self, kind: &str) {
        if !self.has_sent(kind) {
            self.details.kinds_sent.push(kind.to_owned());
        }
    }

    pub(crate) fn note_repeated_kind(&mut self) {
        self.details.has_repeated_a_kind = true;
    }

    /// Begins a stable time, unless one has begun. Returns its beginning.
    pub(crate) fn begin_or_keep_stable_time(&mut self, since: StoreTime) -> StoreTime {
        *self.details.stable_since.get_or_insert(since)
    }

    pub(crate) fn restart_stable_time(&mut self, since: StoreTime) {
        self.details.stable_since = Some(since);
    }

    /// Ends the stable time. The next one has to last for at least `needed`.
    pub(crate) fn note_flap(&mut self, needed: Duration, has_schedule: bool) {
        let details = &mut self.details;
        details.stable_since = None;
        details.stable_millis_needed = details.stable_millis_needed.max(to_millis(needed));
        details.had_schedule |= has_schedule;
    }

    /// Removes the mark of [`FAKE_FLAPPING_MILLIS`], which would delay the recovery.
    pub(crate) fn undo_keep_open_for_old_versions(&mut self) {
        if self.details.stable_millis_needed == FAKE_FLAPPING_MILLIS {
            self.details.stable_millis_needed = 0;
            self.details.stable_since = None;
        }
    }

    pub(crate) fn set_sent_at(&mut self, at: StoreTime) {
        self.at = at;
    }

    pub(crate) fn set_sent_misses(&mut self, misses: Option<(StoreTime, u64)>) {
        self.missed = misses;
    }

    pub(crate) fn set_last_unserved_due(&mut self, due: Option<StoreTime>) {
        self.unserved = due;
    }

    pub(crate) fn set_unconfirmed_kind(&mut self, kind: Option<String>) {
        self.details.unconfirmed = kind;
    }

    pub(crate) fn forget_details(&mut self) {
        self.details = Details::default();
    }

    /// Drops the time of an incident that is forgotten. An entry with nothing else is not stored.
    pub(crate) fn without_stale_time(self) -> Self {
        if self.trouble.is_none() && self.missed.is_none() && is_default(&self.details) {
            Self {
                unserved: self.unserved,
                ..Self::default()
            }
        } else {
            self
        }
    }
}
