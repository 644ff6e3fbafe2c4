//! Kills a whole process tree, in rounds. The guard, the spare and dblock all do it this way.
//!
//! A process that keeps forking outruns any listing of the tree. But when it exits, its child becomes
//! the newest child of this process, which one read of `/proc` finds. So most rounds kill only the
//! children, newest first, and a listing is rare.

use std::time::Duration;

use nix::libc;
use nix::sys::signal::{Signal, killpg};
use nix::unistd::{Pid, getpid};

use super::signalling::signal_all;
use super::tree::{Listing, children, descendants};
use super::waiting::reap;
use crate::system::clock::{self, Tick};
use crate::system::signals;

/// The pause between two listings. They find the processes whose parents cannot be killed.
const LISTING_INTERVAL: Duration = Duration::from_millis(100);

/// The children that a round does not treat like the others.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Exceptions<'a> {
    /// These are killed, but left for the caller to reap.
    pub kept: &'a [Pid],
    /// These are left alone, with their descendants.
    pub strangers: &'a [Pid],
    /// This one is left alone, but its descendants are not.
    pub ally: Option<Pid>,
}

#[derive(Debug, Default)]
pub(crate) struct TreeKiller {
    /// When the last listing has ended.
    listed_at: Option<Tick>,
}

impl TreeKiller {
    /// Returns a killer whose first round needs no listing, because the caller has surveyed the tree.
    pub(crate) fn for_surveyed_tree() -> Self {
        Self {
            listed_at: Some(clock::now()),
        }
    }

    /// Kills what can be found quickly, and reaps the dead. Call it until no process is left.
    pub(crate) fn kill_round(&mut self, except: Exceptions<'_>) {
        // The first listing comes before any parent dies, or a process in another pid namespace would
        // drop out of the tree.
        let listing = Listing::default();
        let mut tree = Vec::new();
        let is_first = self.listed_at.is_none();
        if is_first {
            tree = listing.descendants_of(getpid(), except.strangers);
        }

        let mut children = listing.children(getpid());
        children.retain(|child| !except.strangers.contains(child) && Some(*child) != except.ally);
        kill_and_reap(&children, except.kept);

        // On a kernel without `children` files, all processes have been read anyway.
        let is_listing_due = listing.is_complete()
            || self
                .listed_at
                .is_some_and(|at| clock::now() - at >= LISTING_INTERVAL);
        if is_listing_due && !is_first {
            tree = listing.descendants_of(getpid(), except.strangers);
        }
        tree.retain(|entry| Some(entry.pid) != except.ally);
        signal_all(&tree, libc::SIGKILL);

        if is_first || is_listing_due {
            self.listed_at = Some(clock::now());
        }
    }
}

/// Kills the children of this process, each with the group that it leads, and reaps
/// the dead ones except those in `kept`. Call it repeatedly: the children of a dead
/// process become children of this one, so that a few calls kill thousands.
pub fn kill_children(kept: &[Pid]) {
    kill_and_reap(&children(getpid()), kept);
}

fn kill_and_reap(children: &[Pid], kept: &[Pid]) {
    // The kernel lists the oldest first, and thousands of those may be dead.
    for &child in children.iter().rev() {
        // Kill the group even if the child is dead, because its members need not be below this
        // process. EPERM means that the target has changed its user; it stays in the tree.
        killpg(child, Signal::SIGKILL).ok();
        if kept.contains(&child) || reap(child).is_none() {
            signals::send(child, libc::SIGKILL).ok();
        }
    }
}

/// Finds and kills the processes further below, because it may be impossible to kill
/// their parent. This takes long in a large tree.
pub fn kill_descendants() {
    signal_all(&descendants(&[]), libc::SIGKILL);
}
