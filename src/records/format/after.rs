//! The record of the keys that a job's `--after` names.

use serde::{Deserialize, Serialize};

use super::codec::{self, JobRecord, Record};
use crate::lock::{AFTER_SLOT, Key};

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub(in crate::records) struct After {
    keys: Vec<String>,
}

impl After {
    pub(in crate::records) fn from_keys(keys: &[Key]) -> Self {
        let keys = keys.iter().map(Key::to_string).collect();
        Self { keys }
    }

    pub(super) fn into_keys(self) -> Vec<Key> {
        self.keys.into_iter().map(Key::from_store).collect()
    }
}

impl JobRecord for After {
    const SLOT: u16 = AFTER_SLOT;
    const IS_DELETED_IF_EMPTY: bool = true;
}

impl Record for After {}

/// Returns whether the record has room for all of these keys. It cannot do without any of them.
pub(crate) fn can_store_leaders(keys: &[Key]) -> bool {
    codec::fits_in_row(&After::from_keys(keys))
}
