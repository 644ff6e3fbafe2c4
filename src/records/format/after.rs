//! The record of what `--after` needs: the keys that a job follows, and a failure that holds back its followers.

use serde::{Deserialize, Serialize};

use super::codec::{self, JobRecord, Record};
use crate::lock::{AFTER_SLOT, Key};
use crate::records::Job;
use crate::system::moment::StoreTime;

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(in crate::records) struct After {
    keys: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    failed_at: Option<StoreTime>,
}

impl After {
    pub(in crate::records) fn new(keys: &[Key], failed_at: Option<StoreTime>) -> Self {
        let keys = keys.iter().map(Key::to_string).collect();
        Self { keys, failed_at }
    }

    pub(super) fn fill(self, job: &mut Job) {
        job.options.after = self.keys.into_iter().map(Key::from_store).collect();
        job.done.unscheduled_failure = self.failed_at;
    }
}

impl JobRecord for After {
    const SLOT: u16 = AFTER_SLOT;
    const IS_DELETED_IF_EMPTY: bool = true;
}

impl Record for After {}

/// Returns whether the record has room for all of these keys. It cannot do without any of them.
pub(crate) fn can_store_leaders(keys: &[Key]) -> bool {
    let longest_time = StoreTime::from_unix_millis(i64::MAX);
    codec::fits_in_row(&After::new(keys, Some(longest_time)))
}
