//! The stored form of a due time.

use serde::{Deserialize, Serialize};

use crate::system::moment::HostTime;

/// A due time, with what another host needs to match it to the due time that it has computed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Stamp {
    pub at: HostTime,
    /// The exclusive upper bound of due times that count as the same one.
    pub until: HostTime,
    /// A checksum of the crontab fields; 0 for an interval.
    pub line: u32,
}

impl Stamp {
    pub(crate) fn is_interval_based(self) -> bool {
        self.line == 0
    }
}
