//! The job's first process and its process group: start, signal, wait.
//!
//! The process that owns a [`Job`] is its parent and a subreaper (prctl(2),
//! PR_SET_CHILD_SUBREAPER): whatever the job leaves behind becomes its child.
//!
//! The group id is the pid of its first process, and stays reserved until that process is reaped.
//! So the first process is reaped last, after all other members of the group are gone: no signal
//! can reach an unrelated process with the same number.
//!
//! The exception is a pid namespace that the job has joined (`nsenter -p`): its orphans go to its
//! own init, past every subreaper. Group members there become visible once the first process is
//! reaped, and are signalled through a `PinnedGroup`. Other processes are remembered before their
//! parents are signalled.
//!
//! This module must not depend on leases.

mod capture;
mod cron_line;
mod inner_jobs;
mod launch;
mod setsid;
mod targets;

use std::collections::HashSet;
use std::io;
use std::sync::Arc;

use nix::libc;
use nix::unistd::{Pid, getpgid, getpid};

pub(crate) use self::capture::{CaptureError, capture_script_output};
pub(crate) use self::cron_line::start_like_cron;
pub(super) use self::inner_jobs::{GUARD_NAME, SPARE_NAME};
pub use self::launch::JobSpec;
pub(crate) use self::launch::{
    Helper, find_program, output_of, replace, run_to_completion, shell_advice,
};
pub(crate) use self::targets::Targets;
use crate::job::outcome::StartFault;
use crate::job::witness::Witness;
use crate::system::clock::Tick;
use crate::system::processes::{
    self, Ended, Entry, Exceptions, Fate, Question, Roster, Scope, TreeKiller,
};
use crate::system::signals::{self, Sig};
use crate::system::terminal::Terminal;

/// A change in the state of a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// Its first process was stopped, by the terminal with this signal or by somebody
    /// else.
    Stopped(Option<i32>),
    /// Its first process was continued.
    Continued,
    /// It was killed by this signal from the keyboard.
    Interrupted(i32),
    /// Its first process, `former`, was setsid(1), whose child `leader` has taken its place.
    Detached {
        /// The process that has exited.
        former: Pid,
        /// The new first process.
        leader: Pid,
    },
    /// Its first process ended.
    Ended(Ended),
    /// No process is left in its group or, if the tree was terminated or killed, in the tree.
    Gone,
}

/// A job that was started.
#[derive(Debug)]
pub struct Job {
    spec: JobSpec,
    leader: Pid,
    /// Exists while the first process lives, if there is a terminal.
    witness: Option<Witness>,
    ended: Option<Ended>,
    targets: Arc<Targets>,
    /// Processes of the tree that were seen in other pid namespaces.
    foreign: Vec<Entry>,
    gone: bool,
    /// Exists once the killing of the tree has begun.
    killer: Option<TreeKiller>,
}

impl Job {
    /// Starts a job in a process group of its own, with these variables added to its
    /// environment, unless `deadline` has passed. All signals must be blocked in this
    /// process.
    ///
    /// # Errors
    ///
    /// Fails if the command cannot be started or the deadline has passed.
    pub fn start(
        spec: &JobSpec,
        set: &[(String, String)],
        deadline: Tick,
    ) -> Result<Self, StartFault> {
        Self::start_with_roster(Roster::default(), spec, set, deadline)
    }

    /// Like `start`, but also records the job's processes in `roster`.
    pub(crate) fn start_with_roster(
        roster: Roster,
        spec: &JobSpec,
        set: &[(String, String)],
        deadline: Tick,
    ) -> Result<Self, StartFault> {
        let terminal = Terminal::open();
        // Not fatal: without a witness, dblock's process group only misses keyboard signals.
        let witness = if terminal.is_some() {
            Witness::fork().ok()
        } else {
            None
        };

        let leader = launch::start(spec, set, deadline, terminal, witness.as_ref())?;
        Ok(Self {
            spec: spec.clone(),
            leader,
            witness,
            ended: None,
            targets: Arc::new(Targets::new(leader, roster)),
            foreign: Vec::new(),
            gone: false,
            killer: None,
        })
    }

    /// Returns the first process, whose pid is the process group id.
    #[must_use]
    pub fn leader(&self) -> Pid {
        self.leader
    }

    pub(crate) fn targets(&self) -> Arc<Targets> {
        Arc::clone(&self.targets)
    }

    /// Forwards a signal. A termination signal goes to every process of the tree, a signal that a
    /// terminal would send goes to the whole group, and any other signal goes to the first
    /// process.
    pub fn forward(&mut self, sig: Sig) {
        if sig.asks_to_stop() && !self.gone {
            self.targets.include_whole_tree();
            let tree = self.list_and_remember_tree();
            self.targets.forward(sig);
            self.ask_the_rest_to_stop(&tree, &[sig], &HashSet::new());
        } else {
            self.targets.forward(sig);
        }
    }

    /// Sends SIGTERM to every process of the tree.
    pub fn terminate(&mut self) {
        self.forward(Sig::Term);
    }

    /// Sends SIGTERM to the group, but not to processes that have left it.
    pub fn terminate_group(&mut self) {
        self.targets.terminate_group();
    }

    /// Returns the processes of the tree, and remembers them. Call it before the first process
    /// is signalled: those in other pid namespaces drop out of the tree when their parents exit.
    pub(crate) fn list_and_remember_tree(&mut self) -> Vec<Entry> {
        let tree = self.tree();
        self.targets.remember_tree(&tree);
        self.foreign = processes::in_other_namespaces(&tree);
        tree
    }

    /// Returns whether the job seems to span pid namespaces, without a survey.
    pub(crate) fn may_span_namespaces(&self) -> bool {
        self.spans_namespaces() || processes::seems_to_span_namespaces(&[self.leader, getpid()])
    }

    /// Returns whether the last survey has found processes in other pid namespaces.
    pub(crate) fn spans_namespaces(&self) -> bool {
        !self.foreign.is_empty()
    }

    /// Sends `stop_signals`, which the job's group has already received, to the other processes in
    /// `tree`, and continues any stopped process. Skips the processes in `asked`.
    pub(crate) fn ask_the_rest_to_stop(
        &self,
        tree: &[Entry],
        stop_signals: &[Sig],
        asked: &HashSet<Pid>,
    ) {
        // A daemon may have left the group between the survey and the group's signal.
        let is_in_group = |entry: &Entry| {
            entry.group == self.leader
                && getpgid(Some(entry.pid)).unwrap_or(self.leader) == self.leader
        };
        let was_signalled = |entry: &Entry| asked.contains(&entry.pid) || is_in_group(entry);
        for sig in stop_signals {
            let inner_jobs = inner_jobs::signalled_by_inner_dblock(tree, *sig, was_signalled);
            let strays = tree
                .iter()
                .filter(|entry| !was_signalled(entry) && !inner_jobs.contains(&entry.pid));
            processes::signal_all(strays, sig.number());
        }

        // A stopped process receives only SIGKILL until it is continued.
        let stopped: Vec<Entry> = tree
            .iter()
            .filter(|entry| !asked.contains(&entry.pid))
            .filter_map(Entry::reread)
            .filter(Entry::is_stopped)
            .collect();
        processes::signal_all(&stopped, libc::SIGCONT);
    }

    /// Continues stopped processes.
    pub fn wake(&self, scope: Scope) {
        for entry in self.tree() {
            if entry.is_stopped() && (scope == Scope::Tree || entry.group == self.leader) {
                processes::signal(&entry, Sig::Cont.number()).ok();
            }
        }
    }

    /// Kills the group, or every process of the tree that can be found now. Call it
    /// repeatedly, because a process may be forking.
    pub fn kill(&mut self, scope: Scope) {
        if self.gone {
            return;
        }

        self.targets.signal_group(libc::SIGKILL);
        if scope == Scope::Group {
            return;
        }

        self.targets.include_whole_tree();
        self.foreign = processes::with_descendants(&self.foreign);
        processes::signal_all(&self.foreign, libc::SIGKILL);

        let kept = self.separately_reaped_children();
        let killer = self
            .killer
            .get_or_insert_with(TreeKiller::for_surveyed_tree);
        killer.kill_round(Exceptions {
            kept: &kept,
            ..Exceptions::default()
        });
    }

    /// Returns whether no process is left to wait for: no member of the group or, for a service and
    /// after the tree was terminated, no process of the tree.
    #[must_use]
    pub fn is_over(&self) -> bool {
        if self.targets.is_whole_tree() {
            !processes::has_living_child(None)
                && processes::with_descendants(&self.foreign).is_empty()
        } else {
            !processes::has_living_child(None) || self.group_is_empty()
        }
    }

    /// Returns the processes that the job is still waiting for.
    #[must_use]
    pub fn survivors(&self) -> Vec<Pid> {
        if self.gone {
            return Vec::new();
        }

        let mut entries = if self.targets.is_whole_tree() {
            self.tree()
        } else {
            processes::members(self.leader)
        };
        if self.targets.is_leader_reaped() {
            entries.retain(|entry| entry.group != self.leader);
            entries.extend(processes::remaining_members(self.leader));
        }
        entries.iter().map(|entry| entry.pid).collect()
    }

    /// Returns the changes since the last call. Call it after SIGCHLD, and periodically once the
    /// first process has exited, because not every later exit raises SIGCHLD here.
    ///
    /// # Errors
    ///
    /// Returns the error of waitid(2).
    pub fn changes(&mut self) -> io::Result<Vec<Change>> {
        let mut changes = Vec::new();
        if self.gone {
            return Ok(changes);
        }

        if self.ended.is_none() {
            self.collect_leader_changes(&mut changes)?;
        }

        // Whatever fails from here on, the changes so far are reported.
        let was_whole_tree = self.targets.is_whole_tree();
        let is_over = self.ended.is_some() && self.is_over();
        if is_over {
            self.targets.reap_leader();
        }
        self.reap_others();

        // Twice, because a search can miss a process that is forking.
        let is_gone =
            is_over && (0..2).all(|_| processes::remaining_members(self.leader).is_empty());
        // The group may be empty only because the other thread has just begun to kill the tree.
        if is_gone && self.targets.is_whole_tree() == was_whole_tree {
            self.gone = true;
            self.targets.stop_signalling();
            changes.push(Change::Gone);
        }
        Ok(changes)
    }

    /// Adds what has happened to the first process since the last call.
    fn collect_leader_changes(&mut self, changes: &mut Vec<Change>) -> io::Result<()> {
        if processes::ask(self.leader, Question::Continued)?.is_some() {
            changes.push(Change::Continued);
        }

        if let Some(Fate::Stopped(number)) = processes::ask(self.leader, Question::Stopped)? {
            changes.push(Change::Stopped(self.terminal_stop_signal(number)));
        }

        if let Some(Fate::Ended(ended)) = processes::ask(self.leader, Question::Ended)? {
            // A signal can end setsid between its fork and its exit.
            if matches!(ended, Ended::Exited(0) | Ended::Signaled(_))
                && let Some(successor) = setsid::find_successor(self.leader, &self.spec)
            {
                changes.push(self.follow(successor));
                return self.collect_leader_changes(changes);
            }

            self.ended = Some(ended);
            // Dropping the witness ends it, so that it does not count as left behind.
            if let Some(mut witness) = self.witness.take()
                && let Ended::Signaled(number) = ended
                && witness.has_keyboard_sent(number)
            {
                changes.push(Change::Interrupted(number));
            }
            changes.push(Change::Ended(ended));
        }
        Ok(())
    }

    /// Makes the child of a setsid(1) the first process. It has left the terminal's session.
    fn follow(&mut self, leader: Pid) -> Change {
        self.witness = None;
        self.targets.follow(leader);
        let former = std::mem::replace(&mut self.leader, leader);
        Change::Detached { former, leader }
    }

    /// Returns the signal of a stop that counts as the terminal's, or `None` for any other stop.
    /// `number` is the signal that has stopped the first process.
    fn terminal_stop_signal(&mut self, number: i32) -> Option<i32> {
        let witness = self.witness.as_mut()?;
        match witness.take_stop_signal() {
            // SIGSTOP counts as the terminal's only if the job is in its foreground.
            Some(libc::SIGSTOP) if !self.has_terminal() => None,
            Some(stop) => Some(stop),
            // A program that needs the terminal may also stop itself.
            None if signals::lacks_terminal(number) => Some(number),
            None => None,
        }
    }

    fn has_terminal(&self) -> bool {
        Terminal::open().is_some_and(|terminal| terminal.is_in_foreground(self.leader))
    }

    fn tree(&self) -> Vec<Entry> {
        let mut entries = processes::descendants(&[]);
        let mut foreign = processes::with_descendants(&self.foreign);
        let listed: HashSet<Pid> = entries.iter().map(|entry| entry.pid).collect();
        foreign.retain(|entry| !listed.contains(&entry.pid));
        entries.extend(foreign);
        entries
    }

    /// Returns whether the dead first process is the last of its group.
    ///
    /// A member whose parent has ended is a child of this process. Any other member
    /// is below a process that has left the group. The search for it runs twice,
    /// because a search can miss a process that is forking.
    fn group_is_empty(&self) -> bool {
        let mut groups = self.targets.former_leaders().clone();
        groups.push(self.leader);
        let has_orphans = || {
            let mut groups = groups.iter();
            groups.any(|group| processes::has_living_child(Some(*group)))
        };
        if has_orphans() {
            return false;
        }
        (0..2).all(|_| processes::members(self.leader).is_empty() && !has_orphans())
    }

    /// Returns the children that are reaped separately, to keep their pids reserved.
    fn separately_reaped_children(&self) -> Vec<Pid> {
        let mut children = self.targets.former_leaders().clone();
        if !self.targets.is_leader_reaped() {
            children.push(self.leader);
        }
        if let Some(witness) = &self.witness {
            children.push(witness.pid);
        }
        children
    }

    /// Reaps the processes that the job has left behind.
    fn reap_others(&self) {
        if !processes::has_dead_child() {
            return;
        }
        let own = self.separately_reaped_children();
        let children = processes::children(getpid());

        // If the first process has ended just now, its successor may be among these.
        if self.ended.is_none() && processes::has_ended(self.leader) {
            return;
        }
        for child in children {
            if !own.contains(&child) {
                processes::reap(child);
            }
        }
    }
}

impl Drop for Job {
    fn drop(&mut self) {
        self.targets.stop_signalling();
    }
}

#[cfg(test)]
mod tests {
    use nix::sys::signal::SigSet;

    use super::*;
    use crate::job::outcome::Unstarted;
    use crate::system::clock;
    use crate::system::signals::Inherited;

    #[test]
    fn no_job_is_started_when_its_deadline_has_passed() {
        let folder = tempfile::tempdir().expect("a folder");
        let trace = folder.path().join("trace");
        let spec = JobSpec {
            command: "touch".into(),
            arguments: vec![trace.clone().into()],
            remove: Vec::new(),
            path: Some("/usr/bin:/bin".into()),
            inherited: Inherited::now(SigSet::empty()),
            heir_of: None,
        };
        let fault = Job::start(&spec, &[], clock::now()).expect_err("it is too late");
        assert_eq!(fault.kind, Unstarted::TooLate);
        assert!(!trace.exists());
    }
}
