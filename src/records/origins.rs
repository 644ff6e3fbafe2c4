//! Where a key's last invocations of dblock came from. A [`JobIdentity`] shortens commands and host
//! names, which is good enough to show them but proves nothing, so this record has digests of the
//! whole ones.

use serde::{Deserialize, Serialize};

use super::format::codec::is_default;
use super::job_identity::JobIdentity;
use crate::system::moment::HostTime;

/// The most entries in [`WatchList::machines`].
const WATCHED_MAX: usize = 8;

/// The maximum length of a preferred host's name, in characters. No real host name is longer.
const NAME_MAX: usize = 64;

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Origins {
    /// The origin of the last run. It has no time, so it changes only with the host or the command.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) runner: Option<RunOrigin>,
    /// The line and the machine of the last run under another line.
    #[serde(skip_serializing_if = "is_default")]
    pub(super) other_line: Option<(u32, u32)>,
    #[serde(skip_serializing_if = "is_default")]
    pub watch: WatchList,
    #[serde(rename = "clash", skip_serializing_if = "is_default")]
    pub double_start: Option<DoubleStart>,
    /// The start time of the last invocation that has reported that no try was left.
    #[serde(skip_serializing_if = "is_default")]
    pub out_of_tries: Option<HostTime>,
    #[serde(rename = "absent", skip_serializing_if = "is_default")]
    pub absent_preferred_host: Option<AbsentPreferredHost>,
}

/// The first host of `--prefer`, while other hosts run the job.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct AbsentPreferredHost {
    pub host: String,
    /// The first of the consecutive due times that other hosts have begun.
    pub since: HostTime,
}

/// The digests of one invocation. Those of the command include the schema.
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
pub(super) struct RunOrigin {
    #[serde(flatten)]
    pub(super) origin: Origin,
    /// A checksum of the run's job in the journal. If the journal's job no longer matches, an
    /// earlier version has run the job since.
    pub(super) job: u32,
    /// A checksum of the crontab fields.
    pub(super) line: u32,
}

/// The machines on which an invocation was skipped in favour of a run that differed from it: in its
/// command or, for an interval, in its time.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct WatchList {
    pub(super) due: HostTime,
    /// The most suspicious first.
    pub(super) machines: Vec<WatchedMachine>,
    /// A job that did not run for that due time.
    pub other: Option<JobIdentity>,
}

impl WatchList {
    fn contains(&self, machine: u32) -> bool {
        self.machines
            .iter()
            .any(|watched| watched.machine == machine)
    }

    fn begin_due_time(&mut self, due: HostTime) {
        self.due = due;
        self.other = None;
        self.machines.retain(|watched| watched.differs);
        for watched in &mut self.machines {
            watched.start = None;
            watched.differs = false;
        }
    }

    /// Adds a machine to the list. If its command has another id, it goes first, and evicts the
    /// last machine from a full list.
    fn admit(&mut self, machine: u32, has_other_id: bool) {
        let watched = WatchedMachine {
            machine,
            ..WatchedMachine::default()
        };
        let place = if has_other_id { 0 } else { self.machines.len() };
        self.machines.insert(place, watched);
        self.machines.truncate(WATCHED_MAX);
    }
}

/// How a skipped invocation differs from the run that has covered its due time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Difference {
    None,
    /// In its time, or in a part of its command that may be a time of day.
    Slight,
    /// In the [id](JobIdentity::id) of its command, which is more suspicious.
    OtherId,
}

/// The names of the fields are short, so that enough machines fit into the row.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct WatchedMachine {
    #[serde(rename = "m")]
    pub(super) machine: u32,
    /// Its first invocation for this due time.
    #[serde(rename = "s")]
    pub(super) start: Option<WatchedStart>,
    /// Whether one of these invocations has differed, so that it is watched at the next due time
    /// too.
    #[serde(rename = "d")]
    pub(super) differs: bool,
}

/// One invocation of a watched machine. It is stored as an array, to save room.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(into = "(u32, u32, HostTime)")]
pub(crate) struct WatchedStart {
    /// See [`Origin::command`].
    pub command: u32,
    /// See [`Origin::timeless`].
    pub timeless: u32,
    pub at: HostTime,
}

impl WatchedStart {
    pub(crate) fn new(origin: Origin, at: HostTime) -> Self {
        Self {
            command: origin.command,
            timeless: origin.timeless,
            at,
        }
    }
}

impl From<WatchedStart> for (u32, u32, HostTime) {
    fn from(start: WatchedStart) -> Self {
        (start.command, start.timeless, start.at)
    }
}

/// The last due time for which one machine has started two commands together.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct DoubleStart {
    pub due: HostTime,
    /// The digests of the first two commands.
    pub commands: [u32; 2],
    /// Whether that happened at the previous due time too.
    pub repeated: bool,
}

impl Origins {
    /// Returns the origin of the last run, whose job the journal has. Versions before 0.2.2 record none.
    pub(crate) fn origin_of_run(&self, job: &JobIdentity) -> Option<Origin> {
        self.runner
            .filter(|runner| runner.job == job.checksum())
            .map(|runner| runner.origin)
    }

    /// Records the origin of a run that begins. `line` is that of its [`Stamp`](super::Stamp).
    pub(crate) fn begin_run(&mut self, origin: Option<Origin>, job: &JobIdentity, line: u32) {
        if let Some(last) = self.runner
            && last.line != line
        {
            self.other_line = Some((last.line, last.origin.machine));
        }

        let job = job.checksum();
        self.runner = origin.map(|origin| RunOrigin { origin, job, line });
    }

    /// Returns whether the last run under a line is known to have been on a machine.
    pub(crate) fn has_run_on(&self, line: u32, machine: u32) -> bool {
        let last_run = self.runner.map(|run| (run.line, run.origin.machine));
        last_run == Some((line, machine)) || self.other_line == Some((line, machine))
    }

    /// Records an invocation that has not run the job for `due`. Returns the first recorded
    /// invocation of its machine for that due time, which may be this one.
    ///
    /// Recording every invocation would cost a write for each host. So a machine is watched only
    /// once it has differed from the run, and until a due time passes at which it does not.
    pub(crate) fn record_skipped_start(
        &mut self,
        due: HostTime,
        origin: Origin,
        started: HostTime,
        difference: Difference,
    ) -> Option<WatchedStart> {
        let list = &mut self.watch;
        let differs = difference != Difference::None;
        if !differs && !list.contains(origin.machine) {
            return None;
        }

        if list.due != due {
            list.begin_due_time(due);
        }
        if differs && !list.contains(origin.machine) {
            list.admit(origin.machine, difference == Difference::OtherId);
        }

        let watched = list
            .machines
            .iter_mut()
            .find(|watched| watched.machine == origin.machine)?;
        watched.differs |= differs;
        Some(
            *watched
                .start
                .get_or_insert(WatchedStart::new(origin, started)),
        )
    }

    /// Records which preferred host has not begun the run for `due`, if any.
    pub(crate) fn set_absent_preferred_host(&mut self, host: Option<&str>, due: HostTime) {
        let Some(host) = host else {
            self.absent_preferred_host = None;
            return;
        };

        let host: String = host.chars().take(NAME_MAX).collect();
        let since = match &self.absent_preferred_host {
            Some(known) if known.host == host => known.since,
            _ => due,
        };
        self.absent_preferred_host = Some(AbsentPreferredHost { host, since });
    }
}
