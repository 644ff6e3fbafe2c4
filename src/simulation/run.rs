//! The state of one simulated run.

use std::collections::VecDeque;
use std::time::Duration;

use crate::job::supervisor::{Event, Supervisor};
use crate::lease::acquire::{AcquireParams, Acquisition, Granted};
use crate::lease::call::Call;
use crate::system::clock::Tick;
use crate::system::processes::Ended;

/// One start of `dblock run`.
#[derive(Clone, Hash)]
pub(super) struct Run {
    pub(super) wanted: AcquireParams,
    pub(super) start: Duration,
    /// The number of its due time, if it has one.
    pub(super) round: u32,
    /// How far its clock advances in a thousand units of true time.
    pub(super) pace: u32,
    pub(super) machine: Option<StateMachine>,
    pub(super) calls: VecDeque<Call>,
    pub(super) is_calling: bool,
    pub(super) is_paused: bool,
    /// Until when this host alone cannot reach the store.
    pub(super) cut_off_until: Duration,
    pub(super) inbox: Vec<Event>,
    pub(super) granted: Option<Granted>,
    pub(super) job: Option<FakeJob>,
    pub(super) truth: Truth,
}

#[derive(Clone, Hash)]
pub(super) enum StateMachine {
    Acquiring(Box<Acquisition>),
    Supervising(Box<Supervisor>),
}

#[derive(Clone, Copy, Default, Hash)]
pub(super) struct FakeJob {
    pub(super) started: Duration,
    /// Whether any process is left, and how the first one has ended.
    pub(super) is_alive: bool,
    pub(super) ended: Option<Ended>,
    /// Whether dblock or the guard has sent it a signal.
    pub(super) was_stopped: bool,
    /// When the guard kills it; `None` once it has.
    pub(super) deadline: Option<Tick>,
}

/// The ground truth about a run, whether or not dblock knows it.
#[derive(Clone, Copy, Default, Hash)]
pub(super) struct Truth {
    /// Any fault has hit it.
    pub(super) troubled: bool,
    pub(super) signalled: bool,
    /// How often the store has recorded that its job is about to start, and for which token last.
    pub(super) announcements: usize,
    pub(super) announced_token: u64,
    /// What an operator has done to its lease.
    pub(super) revoked: bool,
    pub(super) removed: bool,
    pub(super) removed_under_job: bool,
    /// The warnings that it has printed.
    pub(super) warned_of_loss: bool,
    pub(super) gave_up: bool,
    pub(super) released: bool,
    /// A duplicate of its release found no row, which looks like a removal.
    pub(super) looks_removed: bool,
    /// When the store recorded the scheduled job's exit, and whether it succeeded.
    pub(super) recorded: Option<(Duration, bool)>,
}
