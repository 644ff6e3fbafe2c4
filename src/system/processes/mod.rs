//! The process tree below this process: its members, and safe ways to signal them.
//!
//! The kernel reports atomically whether any process is left ([`has_living_child`]). Scanning
//! `/proc` is slow and misses processes that fork and exit meanwhile, so it is used only to find
//! processes to signal.
//!
//! This module must not decide when to send signals.

mod access;
mod cron;
mod killing;
#[cfg(test)]
mod probe;
mod roster;
mod signalling;
#[cfg(test)]
mod tests;
mod tree;
mod waiting;

pub(crate) use self::access::SignalAccess;
pub(crate) use self::cron::{has_terminal_from_cron, is_reboot_job, running_crond};
pub(crate) use self::killing::{Exceptions, TreeKiller};
pub use self::killing::{kill_children, kill_descendants};
#[cfg(test)]
pub(crate) use self::probe::Probe;
pub(crate) use self::roster::Roster;
pub(crate) use self::signalling::signal_all;
pub use self::signalling::{Scope, await_end, signal};
pub(super) use self::signalling::{open_pidfd, send_by_pidfd};
pub(crate) use self::tree::{
    Entry, ProcFault, arguments_of_ancestors, check_proc, in_other_namespaces, is_alive, is_below,
    members, remaining_members, seems_to_span_namespaces, with_descendants,
};
pub use self::tree::{children, descendants};
pub use self::waiting::Ended;
pub(super) use self::waiting::check_waitid_support;
pub(crate) use self::waiting::{
    Fate, Question, ask, dead_child, has_dead_child, has_ended, has_living_child, reap,
};
