//! What was done to a simulated fleet and what came of it, in a form that real hosts can replay.
//!
//! `tests/integration/replay/` includes this file, so it imports nothing from dblock. Times are Unix
//! milliseconds.

use std::collections::{BTreeMap, VecDeque};

use serde::{Deserialize, Serialize};

/// The `--ttl` of all runs, on both sides. A replay has to stop at each renewal, and with the default
/// TTL one long job would take minutes.
pub(super) const TTL: i64 = 900_000;

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Script {
    pub seed: u64,
    /// Their names.
    pub hosts: Vec<String>,
    pub jobs: BTreeMap<String, Job>,
    /// The due times of the first job, in order.
    pub dues: Vec<i64>,
    /// In the order of time.
    pub steps: Vec<(i64, Step)>,
    pub end: i64,
    /// What happened in the simulation, by due time.
    pub facts: Vec<(i64, Fact)>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Job {
    /// Whether `DBLOCK_DUE` names the due time of a run. That of an interval is no moment of cron's.
    pub has_calendar: bool,
    /// What the commands under its key do, in the order in which they begin.
    pub behaviours: VecDeque<JobBehaviour>,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) enum JobBehaviour {
    Succeeds {
        after: i64,
    },
    Fails {
        after: i64,
    },
    /// It goes on until something stops it.
    Lasts,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) enum Step {
    Call(Call),
    /// A simulated dblock on this host did something by itself. Time must not jump over that moment.
    Attend {
        host: usize,
    },
    Begin(Fault),
    End(Fault),
    Shutdown {
        host: usize,
    },
    Crash {
        host: usize,
    },
    LoseFiles {
        host: usize,
    },
    WrongClock {
        host: usize,
        by: i64,
    },
    Zone(String),
    Backup {
        restored_at: i64,
    },
    Restore {
        has_new_url: bool,
    },
}

/// One start of dblock.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct Call {
    pub host: usize,
    pub has_terminal: bool,
    /// They begin with `dblock`. The programs that they name are in `/opt`.
    pub words: Vec<String>,
    /// The text of the file that the last word names.
    pub crontab: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Fault {
    StoreUnreachable,
    StoreReadOnly,
    RecipientFails,
    /// The first host lacks the program of this key.
    NoProgram(String),
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Fact {
    Run {
        key: String,
        end: JobEnd,
        /// That of its dblock, if that has exited.
        status: Option<u8>,
    },
    Notification {
        event: String,
        key: Option<String>,
        severity: String,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum JobEnd {
    Running,
    Succeeded,
    Failed,
    NotExecuted,
    /// By a signal, or with its host.
    Stopped,
}

impl Script {
    /// Returns the due time of a call that states none: the latest one, or else the first.
    pub(super) fn due_at(&self, called_at: i64) -> i64 {
        let passed = self.dues.partition_point(|due| *due <= called_at);
        self.dues[passed.saturating_sub(1)]
    }
}
