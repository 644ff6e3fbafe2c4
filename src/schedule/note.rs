//! The outcome of a scheduled job's last runs, as stored in the row of its schedule. Hosts of
//! version 0.2 read and write it too.

use serde::{Deserialize, Serialize};

use super::due::Stamp;
use crate::lock::{Row, TEXT_MAX_CHARS};

/// The JSON in the row's note, which earlier versions ignore.
#[derive(Clone, Debug, Default, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct LastRun {
    /// The token of the last run.
    pub token: u64,
    /// The latest due time that a host has tried.
    pub due: Option<Stamp>,
    /// Whether a run for it has succeeded, and how many have failed.
    pub done: bool,
    pub failures: u16,
    /// Whether a person started the last run.
    pub attended: bool,
    /// The length of the last successful run, in milliseconds.
    pub took: Option<u64>,
    /// The end of the last unsuccessful run, by the store's clock.
    pub failed_at: Option<i64>,
    /// Its host and exit status, for stores without a history.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub on: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub exit: Option<u8>,
}

impl LastRun {
    pub(super) fn of(row: &Row) -> Self {
        let text = row.claimant.note.as_deref().unwrap_or_default();
        serde_json::from_str(text).unwrap_or_default()
    }

    /// Returns the JSON, without the host if it would not fit into its column.
    pub(super) fn text(self) -> Option<String> {
        let whole = serde_json::to_string(&self).ok();
        let whole = whole.filter(|text| text.len() <= TEXT_MAX_CHARS);
        whole.or_else(|| serde_json::to_string(&Self { on: None, ..self }).ok())
    }
}
