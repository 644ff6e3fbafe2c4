//! The roster: the hosts that start a scheduled job, and when each was last seen.

use crate::system::moment::StoreTime;

/// The most entries in a roster. A larger fleet is represented by a sample.
pub(crate) const ROSTER_MAX: usize = 8;

const MILLIS_PER_MINUTE: i64 = 60_000;

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct Roster {
    pub entries: Vec<RosterEntry>,
    /// The id of each notice that `dblock alert` has sent, and when. All recipients share them.
    pub notices: Vec<(u32, StoreTime)>,
}

/// One user on one host.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct RosterEntry {
    pub host: String,
    pub user: String,
    /// Tells apart machines that have one name. It changes at each boot.
    pub machine: u16,
    pub version: [u8; 3],
    pub limits: RunLimits,
    /// Whether `dblock rerun` finds the job in the host's crontabs, under this user.
    pub can_rerun: bool,
    pub first_seen: StoreTime,
    /// The host's schedules for this job, including former ones.
    pub lines: Vec<SeenLine>,
}

/// The options that limit the runs for one due time.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct RunLimits {
    /// 0 if there is no limit.
    pub tries: u16,
    pub at_most_once: bool,
}

/// A value of `--every`, and the first and the last start with it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct SeenLine {
    pub every: String,
    pub first: StoreTime,
    pub last: StoreTime,
}

impl RosterEntry {
    pub(crate) fn last_seen(&self) -> StoreTime {
        let starts = self.lines.iter().map(|line| line.last);
        starts.max().unwrap_or(self.first_seen)
    }

    /// A Pod never is, because it gets a new name for each run.
    pub(crate) fn was_seen_twice(&self) -> bool {
        self.first_seen < self.last_seen()
    }

    pub(crate) fn line(&self, every: &str) -> Option<&SeenLine> {
        self.lines.iter().find(|line| line.every == every)
    }
}

/// Returns a time as the roster stores it.
pub(crate) fn to_whole_minute(time: StoreTime) -> StoreTime {
    from_minute(to_minute(time))
}

pub(super) fn to_minute(time: StoreTime) -> i64 {
    time.unix_millis().div_euclid(MILLIS_PER_MINUTE)
}

pub(super) fn from_minute(minute: i64) -> StoreTime {
    StoreTime::from_unix_millis(minute.saturating_mul(MILLIS_PER_MINUTE))
}
