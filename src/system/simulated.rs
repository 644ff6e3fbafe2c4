//! The host that a simulated process sees in place of this machine. It exists only in tests.
//!
//! The few functions that read a clock, a variable or a state file, or that print, ask [`with_host`]
//! first. So the fleet simulation can run whole commands.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::rc::Rc;

use jiff::tz::TimeZone;
use nix::unistd::{User, getegid, geteuid};

pub(crate) struct SimulatedHost {
    pub name: String,
    /// Distinguishes the host from a clone with the same name.
    pub machine: String,
    /// The true time, and how far the time of day is ahead of it, in milliseconds.
    pub now: i64,
    pub clock_error: i64,
    pub zone: TimeZone,
    /// The time zones that the host's scheduler may use, if not just the host's own zone.
    pub cron_zones: Vec<TimeZone>,
    /// The URL in the host's configuration file. The host has no environment variables.
    pub url: String,
    pub has_terminal: bool,
    /// What the person at the terminal answers to any question.
    pub answer: &'static str,
    /// The crontab of the host's one user.
    pub crontab: String,
    pub files: BTreeMap<PathBuf, String>,
    /// What has gone to standard output and standard error.
    pub printed: Vec<String>,
    /// The JSON of each message that a recipient's command has accepted. `None` while it fails.
    pub delivered: Option<Vec<String>>,
}

impl SimulatedHost {
    /// Returns a host for a test that only needs to set the time.
    pub(crate) fn with_only_a_clock() -> Self {
        Self {
            name: String::new(),
            machine: String::new(),
            now: 0,
            clock_error: 0,
            zone: TimeZone::UTC,
            cron_zones: Vec::new(),
            url: String::new(),
            has_terminal: false,
            answer: "",
            crontab: String::new(),
            files: BTreeMap::new(),
            printed: Vec::new(),
            delivered: None,
        }
    }

    /// Returns the user of all its processes.
    pub(crate) fn user(&self) -> User {
        User {
            name: "deploy".to_owned(),
            passwd: Default::default(),
            uid: geteuid(),
            gid: getegid(),
            gecos: Default::default(),
            dir: "/srv".into(),
            shell: "/bin/sh".into(),
        }
    }
}

thread_local! {
    static CURRENT: RefCell<Option<Rc<RefCell<SimulatedHost>>>> = const { RefCell::new(None) };
}

/// Makes this thread act as a process on a simulated host. `None` returns it to the real machine.
pub(crate) fn set_host_of_thread(host: Option<Rc<RefCell<SimulatedHost>>>) {
    CURRENT.set(host);
}

/// Returns `None` outside a simulation.
pub(crate) fn with_host<T>(action: impl FnOnce(&mut SimulatedHost) -> T) -> Option<T> {
    CURRENT.with_borrow(|host| Some(action(&mut host.as_ref()?.borrow_mut())))
}

/// Returns from the calling function with an answer of the simulated host, if there is one.
macro_rules! answer {
    ($action:expr) => {
        if let Some(answer) = $crate::system::simulated::with_host($action) {
            return answer;
        }
    };
}
pub(crate) use answer;
