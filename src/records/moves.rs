//! The crontab lines that declarations have replaced. Under `--at-most-once`, they share their runs
//! with the declared line.

use serde::{Deserialize, Serialize};

use super::format::codec::keep_last;
use crate::system::moment::{HostTime, StoreTime};

/// The most entries in each list of [`Moves`].
const LINES_MAX: usize = 8;

/// Lines are named by the checksum of their time fields, as in a [`Stamp`](super::Stamp).
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Moves {
    /// The lines of the last declaration.
    pub(super) declared: Vec<u32>,
    /// Each former line and when it was replaced, the oldest first.
    pub(super) replaced: Vec<(u32, StoreTime)>,
    /// The due time of the last run whose host has declared other times since, and so lacks that run's line.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub updated: Option<HostTime>,
}

impl Moves {
    /// Records that `lines` are declared for a job that has lately had the `known` ones.
    pub(crate) fn declare(&mut self, lines: Vec<u32>, known: Vec<u32>, now: StoreTime) {
        // A rollback only swaps two lines, which have shared their runs all along.
        let revived = lines.iter().filter_map(|line| self.replaced_at(*line));
        let since = revived.min().unwrap_or(now);

        for former in std::mem::take(&mut self.declared).into_iter().chain(known) {
            if self.replaced_at(former).is_none() {
                self.replaced.push((former, since));
            }
        }
        self.replaced.retain(|(former, _)| !lines.contains(former));
        keep_last(&mut self.replaced, LINES_MAX);

        // A job that has never moved needs no row.
        if !self.replaced.is_empty() {
            self.declared = lines;
            keep_last(&mut self.declared, LINES_MAX);
        }
    }

    /// Returns since when two different lines have shared their runs, if they do.
    pub(crate) fn shared_since(&self, lines: [u32; 2]) -> Option<StoreTime> {
        let is_known = |line| self.declared.contains(&line) || self.replaced_at(line).is_some();
        if lines[0] == lines[1] || !lines.into_iter().all(is_known) {
            return None;
        }
        lines
            .into_iter()
            .filter_map(|line| self.replaced_at(line))
            .min()
    }

    fn replaced_at(&self, line: u32) -> Option<StoreTime> {
        let (_, at) = self.replaced.iter().find(|(former, _)| *former == line)?;
        Some(*at)
    }
}
