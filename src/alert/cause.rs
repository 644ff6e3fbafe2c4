//! What a notification may have in common with those of other keys. The message groups them by that, and
//! no decision depends on it.

use super::short_outage::ShortOutage;
use crate::schedule::short_host;

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Background {
    /// The store was unavailable to this host while the run was due or going.
    pub short_outage: Option<ShortOutage>,
    pub cause: Option<SharedCause>,
}

/// A failure has none, because dblock cannot know why a job has failed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum SharedCause {
    CutOff {
        host: String,
    },
    /// A block is in force. The `pid` tells two commands of one user apart.
    Block {
        by: String,
        pid: u32,
    },
    EndedBlock,
    /// An outage that was sent as `store-down`.
    Outage {
        description: String,
    },
}

impl SharedCause {
    /// A job's records have no domains, so no cause has one.
    pub(super) fn cut_off_on(host: &str) -> Self {
        Self::CutOff {
            host: short_host(host),
        }
    }
}
