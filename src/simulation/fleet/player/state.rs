//! What the player keeps about processes and backups.

use std::cell::RefCell;
use std::rc::Rc;

use crate::commands::start::simulated::{GrantedRun, Pause, WaitingRun};
use crate::job::supervisor::Supervisor;
use crate::lease::acquire::{Acquisition, Step};
use crate::lease::call::Reply;
use crate::simulation::fleet::log::{Block, Starter};
use crate::simulation::fleet::scenario::HoldUp;
use crate::store::simulated::Tables;
use crate::system::clock::Tick;
use crate::system::simulated::SimulatedHost;

pub(super) struct Launch {
    pub host: usize,
    pub job: usize,
    pub by: Starter,
    /// The due time that cron means.
    pub due: Option<i64>,
    pub words: Vec<String>,
    /// How long the command takes, if it is not the job's own.
    pub length: Option<i64>,
}

pub(super) struct Process {
    /// Its place in the log's starts.
    pub id: usize,
    pub host: usize,
    pub length: Option<i64>,
    /// Its place in the log's runs, once its job has begun.
    pub run: Option<usize>,
    /// When its job will end, and with which status. `None` stands for SIGTERM.
    pub job_end: Option<(i64, Option<u8>)>,
    pub wakes_at: i64,
    /// Where it has yet to stand still, and for how long.
    pub hold_up: Option<(HoldUp, i64)>,
    /// It is taken out while the process handles an event.
    pub stage: Option<Stage>,
}

pub(super) enum Stage {
    /// While it sleeps in the store's queue, the answer is held back.
    Acquiring(Box<WaitingRun>, Box<Acquisition>, Option<(Tick, Reply)>),
    /// It stands still before this step.
    HeldUp(Box<WaitingRun>, Box<Acquisition>, Box<Step>),
    Supervising(Box<GrantedRun>, Box<Supervisor>),
}

/// A `dblock block -- COMMAND` on a host of its own.
pub(super) struct Runner {
    /// Its place in the log's deployments.
    pub id: usize,
    pub host: Rc<RefCell<SimulatedHost>>,
    pub pause: Pause,
}

pub(super) struct Backup {
    pub at: i64,
    pub tables: Tables,
    pub blocks: Vec<Block>,
}
