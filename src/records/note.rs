//! The outcome of a scheduled job's last runs. Version 0.2 reads and writes it too, and earlier
//! versions ignore it.

use serde::{Deserialize, Serialize};

use super::codec;
use super::stamp::Stamp;
use crate::lock::TEXT_MAX_CHARS;
use crate::system::moment::StoreTime;

/// The JSON in the column `note` of a schedule's row. Only the end of a run or `dblock resolve`
/// changes it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct ScheduleNote {
    /// The token of the last run that has ended, or 0.
    pub(super) token: u64,
    /// The latest due time that a host has tried.
    pub(super) due: Option<Stamp>,
    /// Whether a run for that due time has succeeded.
    pub(super) done: bool,
    /// How many runs for that due time have failed.
    pub(super) failures: u16,
    /// Whether a person started the last run.
    pub(super) attended: bool,
    /// The length of the last successful run, in milliseconds.
    pub(super) took: Option<u64>,
    /// The end of the last unsuccessful run.
    pub(super) failed_at: Option<StoreTime>,
    /// The host of that run, for stores without a history.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) on: Option<String>,
    /// The exit status of that run. 0 without such a run marks a success that was recorded late.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) exit: Option<u8>,
    /// How the last success began, for an interval job or if it was recorded late. Versions before 0.3.0 drop it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) began: Option<SuccessBegin>,
}

/// How a successful run began. It is stored as an array, so that it fits into the note.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(into = "(StoreTime, StoreTime, bool)")]
pub(crate) struct SuccessBegin {
    /// When its dblock was started.
    pub invoked: StoreTime,
    /// When it got the lock.
    pub granted: StoreTime,
    pub is_manual: bool,
}

impl From<SuccessBegin> for (StoreTime, StoreTime, bool) {
    fn from(begin: SuccessBegin) -> Self {
        (begin.invoked, begin.granted, begin.is_manual)
    }
}

impl ScheduleNote {
    pub(super) fn set_failure(&mut self, at: StoreTime, host: &str, exit: Option<u8>) {
        self.failed_at = Some(at);
        self.on = Some(host.to_owned());
        self.exit = exit;
    }

    pub(super) fn clear_failure(&mut self) {
        self.failed_at = None;
        self.on = None;
        self.exit = None;
    }

    pub(super) fn mark_success_as_late(&mut self) {
        self.exit = Some(0);
    }

    pub(super) fn has_late_success(&self) -> bool {
        self.exit == Some(0) && self.failed_at.is_none()
    }

    /// Returns the JSON, without `began` and then without the host if it would not fit into one column.
    pub(super) fn into_json(mut self) -> String {
        let fits = |note: &Self| codec::encode(note).len() <= TEXT_MAX_CHARS;
        if !fits(&self) {
            self.began = None;
        }
        if !fits(&self) {
            self.on = None;
        }
        codec::encode(&self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::system::moment::HostTime;

    #[test]
    fn the_beginning_of_a_success_is_stored_as_an_array() {
        let note = ScheduleNote {
            began: Some(SuccessBegin {
                invoked: StoreTime::from_unix_millis(1),
                granted: StoreTime::from_unix_millis(2),
                is_manual: true,
            }),
            ..ScheduleNote::default()
        };
        let json = note.clone().into_json();
        assert!(json.ends_with(r#""began":[1,2,true]}"#), "{json}");
        assert_eq!(codec::decode::<ScheduleNote>(&json), note);
    }

    #[test]
    fn the_largest_note_fits_into_its_column() {
        let far_future = HostTime::from_unix_millis(200_000_000_000_000);
        let note = ScheduleNote {
            token: u64::MAX,
            due: Some(Stamp {
                at: far_future,
                until: far_future,
                line: u32::MAX,
            }),
            failures: u16::MAX,
            took: Some(u64::MAX),
            failed_at: Some(StoreTime::from_unix_millis(i64::MIN)),
            on: Some("h".repeat(TEXT_MAX_CHARS)),
            exit: Some(u8::MAX),
            ..ScheduleNote::default()
        };
        let json = note.into_json();
        assert!(json.len() <= TEXT_MAX_CHARS, "{json}");
    }
}
