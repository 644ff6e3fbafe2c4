//! Where a key's last starts came from. The journal shortens commands and host names, which is
//! good enough to show them but proves nothing, so this record has digests of the whole ones.

use serde::{Deserialize, Serialize};

use super::codec::{self, ROW_CHARS, is_default};
use super::job_identity::JobIdentity;
use crate::lock::rules::Rows;
use crate::lock::{Now, ORIGINS_SLOT};
use crate::system::moment::HostTime;

/// The most entries in [`WatchList::machines`].
pub(crate) const WATCHED_MAX: usize = 8;

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Origins {
    /// The origin of the last run. It has no time, so it changes only with the host or the command.
    #[serde(skip_serializing_if = "is_default")]
    pub runner: Option<RunOrigin>,
    /// The line and the machine of the last run under another line.
    #[serde(skip_serializing_if = "is_default")]
    pub other_line: Option<(u32, u32)>,
    #[serde(skip_serializing_if = "is_default")]
    pub watch: WatchList,
    #[serde(rename = "clash", skip_serializing_if = "is_default")]
    pub double_start: Option<DoubleStart>,
    /// The last start that has reported that no try was left.
    #[serde(skip_serializing_if = "is_default")]
    pub out_of_tries: Option<HostTime>,
    /// Version 0.2.2 drops this, and the next run puts it back.
    #[serde(rename = "absent", skip_serializing_if = "is_default")]
    pub absent_favourite: Option<AbsentFavourite>,
}

/// The first host of `--prefer`, while other hosts run the job.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct AbsentFavourite {
    pub host: String,
    /// The first due time in a row that another host has begun.
    pub since: HostTime,
}

/// The digests of one start. Those of the command include the schema.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Origin {
    pub machine: u32,
    pub command: u32,
    /// The command without the name of its own host.
    pub anonymous: u32,
    /// The command without times of day.
    pub timeless: u32,
    /// The program without its directory.
    pub program: u32,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct RunOrigin {
    #[serde(flatten)]
    pub origin: Origin,
    /// A checksum of the run's job in the journal. If that is another, an earlier version has run
    /// the job since.
    pub job: u32,
    /// A checksum of the crontab fields.
    pub line: u32,
}

/// The machines whose starts have differed from the run that served them, in their command or, for
/// an interval, in their time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct WatchList {
    pub due: HostTime,
    /// The most suspicious first.
    pub machines: Vec<WatchedMachine>,
    /// A job that did not run for that due time.
    pub other: Option<JobIdentity>,
}

/// The names of the fields are short, so that enough machines fit into the row.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct WatchedMachine {
    #[serde(rename = "m")]
    pub machine: u32,
    /// Its first start for this due time.
    #[serde(rename = "s")]
    pub start: Option<Start>,
    /// Whether one of these starts has differed, so that it is watched at the next due time too.
    #[serde(rename = "d")]
    pub differs: bool,
}

/// One start of a watched machine. It is stored as an array, to save room.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(into = "(u32, u32, HostTime)")]
pub(crate) struct Start {
    /// See [`Origin::command`].
    pub command: u32,
    /// See [`Origin::timeless`].
    pub timeless: u32,
    pub at: HostTime,
}

impl Start {
    pub(crate) fn of(origin: Origin, at: HostTime) -> Self {
        Self {
            command: origin.command,
            timeless: origin.timeless,
            at,
        }
    }
}

impl From<Start> for (u32, u32, HostTime) {
    fn from(start: Start) -> Self {
        (start.command, start.timeless, start.at)
    }
}

/// The last due time for which one machine has started two commands together.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct DoubleStart {
    pub due: HostTime,
    /// The digests of the first two.
    pub commands: [u32; 2],
    /// Whether that has also happened at the due time before.
    pub repeated: bool,
}

impl Origins {
    pub(crate) fn read(rows: &Rows) -> Self {
        codec::read_beside_schedule(rows, ORIGINS_SLOT)
    }

    /// Writes as much as fits into a row, unless that is stored already.
    pub(crate) fn write(mut self, rows: &mut Rows, now: Now) {
        while codec::encode(&self).chars().count() > ROW_CHARS {
            if self.watch.machines.pop().is_none() {
                self.watch = WatchList::default();
            }
        }
        codec::write_beside_schedule(rows, ORIGINS_SLOT, &self, now);
    }
}
