//! The parts of a [`ScheduledStart`](super::due::ScheduledStart), in the order in which an
//! invocation learns them.

use std::time::Duration;

use super::leaders::Leaders;
use super::preference::{HostOrder, Preference};
use crate::lock::Key;
use crate::records::{JobIdentity, Origin, StartId};
use crate::system::moment::{HostTime, StoreTime};

/// What has caused an invocation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) enum Trigger {
    #[default]
    Scheduler,
    /// The scheduler at boot, to make up for a due time that may have passed while the host was off.
    Reboot,
    /// Probably a person: the invocation has a terminal, but so may a CI job.
    Terminal,
    /// Certainly a person, who has said so with `--trigger manual`.
    Forced,
    /// A person, through `dblock rerun`. Unlike `Forced`, it obeys `--at-most-once` unless told not to.
    Rerun(RerunOptions),
}

/// What the person has allowed `dblock rerun` to repeat.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) struct RerunOptions {
    /// A success, unless the job must not start twice.
    pub force: bool,
    /// An unsuccessful run of a job that must not start twice.
    pub despite_at_most_once: bool,
}

impl Trigger {
    pub(crate) fn is_manual(self) -> bool {
        self == Self::Terminal || self.is_certainly_manual()
    }

    pub(in crate::schedule) fn is_certainly_manual(self) -> bool {
        matches!(self, Self::Forced | Self::Rerun(_))
    }

    pub(crate) fn rerun(self) -> Option<RerunOptions> {
        match self {
            Self::Rerun(options) => Some(options),
            _ => None,
        }
    }

    pub(in crate::schedule) fn overrides_at_most_once(self) -> bool {
        self == Self::Forced || self.rerun().is_some_and(|it| it.despite_at_most_once)
    }

    /// A terminal is not enough, because `docker exec -t` and `ssh -t` give one to each host's cron.
    pub(in crate::schedule) fn is_exempt_from_tries(self) -> bool {
        self.is_certainly_manual()
    }
}

/// The options that limit when and how often a job runs for one due time.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct RunPolicy {
    /// How many runs may fail. The first run that is interrupted is not counted. `dblock run` leaves
    /// it unset only under `--at-most-once`.
    pub tries: Option<u16>,
    /// Whether the line or the settings have the option. See also [`Admission::job_has_at_most_once`].
    pub at_most_once: bool,
    /// The value of `--wait`: how long after its due time the job may still begin.
    pub latest_start: Option<Duration>,
    /// The value of `--grace`.
    pub grace: Option<Duration>,
    /// The values of `--after`.
    pub after: Vec<Key>,
    pub host_order: HostOrder,
    /// `None` unless another host goes before this one. The first check-in sets it.
    pub preference: Option<Preference>,
}

/// What distinguishes an invocation from other invocations of the same key.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct StartIdentity {
    pub id: StartId,
    pub job: JobIdentity,
    pub origin: Option<Origin>,
    /// The host's full name, and the user who runs dblock.
    pub host: String,
    pub user: String,
}

/// What an invocation learns from the store at its check-ins.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct Admission {
    /// Whether the invocation has already checked in once, before waiting for the preferred hosts.
    pub has_arrived: bool,
    /// The jobs that `--after` leads to, as read just before the last check-in.
    pub leaders: Leaders,
    /// Whether they have kept this invocation from running the job at that check-in, and why.
    pub held_back: Option<String>,
    /// How many milliseconds the host's clock is ahead of the store's. 0 unless the difference
    /// could select another due time.
    pub skew: i64,
    /// Whether `--at-most-once` is stored with the job.
    pub job_has_at_most_once: bool,
    /// The due time of the last success.
    pub last_due: Option<HostTime>,
    /// When dblock was started, by the store's clock.
    pub invoked_at: Option<StoreTime>,
    /// The due time of the run whose success makes this invocation of an interval job skip.
    pub served_by: Option<HostTime>,
    /// When the key had last been retired as of the first check-in, or else the epoch.
    pub last_retirement: Option<StoreTime>,
    /// The host of the interrupted run that this invocation takes over from, known after its grant.
    pub restart_of: Option<String>,
    /// Whether this invocation has to report that the due time's run was interrupted and will not
    /// be restarted.
    pub reports_interruption: bool,
    /// When the invocation began, by the store's clock, if the job's roster needs to learn of it.
    pub unrecorded_at: Option<StoreTime>,
}
