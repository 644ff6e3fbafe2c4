//! The processes of a job that can be signalled immediately: its group, and the processes found by
//! an earlier listing. Nothing here searches `/proc`, so the sentry can use this module while the
//! guard's main thread is searching.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};

use nix::unistd::Pid;

use crate::system::group::PinnedGroup;
use crate::system::processes::{self, Entry, Roster};
use crate::system::signals::{self, Sig};

#[derive(Debug)]
pub(crate) struct Targets {
    /// Locked while the first process is reaped, and while its pid is used.
    group: Mutex<GroupAddress>,
    /// Earlier first processes, which were setsid(1). They stay unreaped for as long as the present
    /// one, so that their groups can be signalled.
    former_leaders: Mutex<Vec<Pid>>,
    /// The signals that only a setsid(1) got, although they are meant for its child. Take this lock
    /// after that of the group.
    misdirected: Mutex<Vec<Sig>>,
    known: Roster,
    /// Whether the whole tree must be gone, and not only the group.
    is_whole: AtomicBool,
}

/// How the job's process group is reached.
#[derive(Debug)]
enum GroupAddress {
    /// By the pid of its first process, which has not been reaped.
    ByLeader(Pid),
    /// By a pinned group, because the first process has been reaped and its pid may be reused.
    Pinned(Option<PinnedGroup>),
    /// The job is over, and what it has left behind is left alone.
    Dismissed,
}

impl Targets {
    pub(in crate::job) fn new(leader: Pid, known: Roster) -> Self {
        known.set_leader(leader);
        Self {
            group: Mutex::new(GroupAddress::ByLeader(leader)),
            former_leaders: Mutex::default(),
            misdirected: Mutex::default(),
            known,
            is_whole: AtomicBool::new(false),
        }
    }

    /// Makes another process the first one, and its group the job's group.
    pub(super) fn follow(&self, successor: Pid) {
        if let GroupAddress::ByLeader(leader) = &mut *self.group() {
            self.former_leaders().push(*leader);
            *leader = successor;
            self.known.set_leader(successor);

            for sig in self.misdirected().drain(..) {
                signals::send(successor, sig.number()).ok();
            }
        }
    }

    /// Sends a signal to the first process if it is meant for one program, and otherwise to the group.
    pub(crate) fn forward(&self, sig: Sig) {
        if sig.is_for_one_process() {
            self.signal_leader(sig);
        } else {
            self.signal_group(sig.number());
        }
    }

    /// Sends a signal to the first process, unless that has been reaped.
    pub(crate) fn signal_leader(&self, sig: Sig) {
        if let GroupAddress::ByLeader(leader) = *self.group() {
            if Entry::of(leader).is_some_and(|leader| leader.has_name(c"setsid")) {
                self.misdirected().push(sig);
            }
            signals::send(leader, sig.number()).ok();
        }
    }

    /// Sends SIGTERM to the group, and continues it so that it can react.
    pub(crate) fn terminate_group(&self) {
        self.forward(Sig::Term);
        self.forward(Sig::Cont);
    }

    /// Continues the group if its first process is stopped, and so unable to react to a signal.
    pub(crate) fn continue_if_stopped(&self) {
        let GroupAddress::ByLeader(leader) = *self.group() else {
            return;
        };
        if Entry::of(leader).is_some_and(|leader| leader.is_stopped()) {
            self.forward(Sig::Cont);
        }
    }

    /// Signals the group in one step, so that its members cannot escape by forking.
    pub(crate) fn signal_group(&self, number: i32) {
        match &*self.group() {
            GroupAddress::ByLeader(leader) => {
                for group in self.former_leaders().iter().chain([leader]) {
                    signals::send(Pid::from_raw(-group.as_raw()), number).ok();
                }
            }
            GroupAddress::Pinned(Some(group)) => drop(group.signal(number)),
            GroupAddress::Pinned(None) | GroupAddress::Dismissed => {}
        }
    }

    /// Signals the group, and then the other known processes.
    pub(crate) fn signal_all(&self, number: i32) {
        self.signal_group(number);
        let signalled = match *self.group() {
            GroupAddress::ByLeader(leader) => Some(leader),
            GroupAddress::Pinned(_) => None,
            GroupAddress::Dismissed => return,
        };
        self.known.signal_outside_group(signalled, number);
    }

    /// Makes the job last until every process of its tree is gone. Call it before the signal that
    /// may end the group, or the group's exit could be mistaken for the end of the job.
    pub(crate) fn include_whole_tree(&self) {
        self.is_whole.store(true, Ordering::SeqCst);
    }

    pub(in crate::job) fn is_whole_tree(&self) -> bool {
        self.is_whole.load(Ordering::SeqCst)
    }

    pub(super) fn remember_tree(&self, tree: &[Entry]) {
        self.known.record_listing(tree);
    }

    pub(super) fn is_leader_reaped(&self) -> bool {
        !matches!(*self.group(), GroupAddress::ByLeader(_))
    }

    /// Reaps the first process, unless that has been done.
    pub(super) fn reap_leader(&self) {
        let mut group = self.group();
        if let GroupAddress::ByLeader(leader) = *group {
            // Pin the group before its id can be reused.
            *group = GroupAddress::Pinned(PinnedGroup::new(leader).ok());
            processes::reap(leader);
            self.former_leaders().clear();
        }
    }

    /// Sends no more signals, and lets a pinned group outlive this process.
    pub(super) fn stop_signalling(&self) {
        *self.group() = GroupAddress::Dismissed;
    }

    /// Take this lock after that of the group, or alone.
    pub(super) fn former_leaders(&self) -> MutexGuard<'_, Vec<Pid>> {
        self.former_leaders
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    fn misdirected(&self) -> MutexGuard<'_, Vec<Sig>> {
        self.misdirected
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    fn group(&self) -> MutexGuard<'_, GroupAddress> {
        self.group.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use nix::libc;

    use super::*;
    use crate::system::processes::Probe;

    #[test]
    fn the_roster_lets_another_process_find_the_job() {
        let (first, daemon) = (Probe::start(None), Probe::start(None));
        let member = Probe::start(Some(&first));
        let roster = Roster::new();
        Targets::new(first.pid(), roster.clone()).remember_tree(&[daemon.entry()]);

        roster.stop_or_kill_job();
        for probe in [member, daemon] {
            assert_ne!(probe.signals(), "");
        }
    }

    #[test]
    fn a_job_that_is_over_gets_no_signals() {
        let (first, daemon) = (Probe::start(None), Probe::start(None));
        let targets = Targets::new(first.pid(), Roster::new());
        targets.remember_tree(&[daemon.entry()]);

        targets.stop_signalling();
        targets.signal_all(libc::SIGKILL);
        targets.signal_leader(Sig::Term);
        assert_eq!([first.signals(), daemon.signals()], ["", ""]);
    }
}
