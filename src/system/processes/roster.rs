//! The processes of a job that are known, so that they can be signalled without a listing.
//!
//! The guard writes them into a file in memory that it shares with the spare and with dblock, which
//! may have to kill in its place. Each record has a pid and a start time, and is checked before it is
//! used. So a record that is out of date or half written does no harm, and neither does a missing
//! one: a listing finds that process later.

use std::fs::File;
use std::os::unix::fs::FileExt as _;
use std::sync::Arc;

use nix::libc;
use nix::sys::memfd::{MFdFlags, memfd_create};
use nix::unistd::{Pid, getpgid, getpid};

use super::signalling::signal_if;
use super::tree::{Entry, seems_to_span_namespaces};
use crate::system::signals;

/// The job's first process, and the others as they were last listed. Clones and forked processes
/// share the contents. The default remembers nothing.
#[derive(Clone, Debug, Default)]
pub(crate) struct Roster(Option<Arc<File>>);

/// The length of a record. The first one is that of the job's first process.
const RECORD_SIZE: usize = size_of::<i32>() + size_of::<u64>();

impl Roster {
    pub(crate) fn new() -> Self {
        let file = memfd_create(c"dblock-processes", MFdFlags::MFD_CLOEXEC);
        Self(file.ok().map(File::from).map(Arc::new))
    }

    /// Notes the job's first process, whose pid is the id of the job's group.
    pub(crate) fn set_leader(&self, leader: Pid) {
        self.write(0, Entry::of(leader).as_slice());
    }

    /// Records the result of a listing. If an earlier listing was longer, its extra records remain.
    pub(crate) fn record_listing(&self, entries: &[Entry]) {
        self.write(RECORD_SIZE, entries);
    }

    /// Kills the job's group and the known processes, in place of the guard. If the job seems to span
    /// pid namespaces it only stops them, so that the caller's listing still finds the tree whole.
    pub(crate) fn stop_or_kill_job(&self) {
        self.signal_all(libc::SIGSTOP);

        let tops = match self.read().first() {
            Some(leader) => vec![leader.pid, getpid()],
            None => vec![getpid()],
        };
        if !seems_to_span_namespaces(&tops) {
            self.signal_all(libc::SIGKILL);
        }
    }

    fn signal_all(&self, number: i32) {
        let leader = self.read().into_iter().next();
        // The id of the group is reserved for as long as its first process has not been reaped.
        let group = leader
            .filter(RosterRecord::is_current)
            .map(|leader| leader.pid);
        if let Some(group) = group {
            signals::send(Pid::from_raw(-group.as_raw()), number).ok();
        }
        self.signal_outside_group(group, number);
    }

    /// Signals the known processes, apart from those of a group that has had the signal already.
    pub(crate) fn signal_outside_group(&self, group: Option<Pid>, number: i32) {
        for record in self.read() {
            let is_in_group = group.is_some_and(|group| getpgid(Some(record.pid)) == Ok(group));
            if !is_in_group {
                signal_if(record.pid, number, || record.is_current()).ok();
            }
        }
    }

    fn write(&self, offset: usize, entries: &[Entry]) {
        let mut bytes = Vec::with_capacity(entries.len() * RECORD_SIZE);
        for entry in entries {
            bytes.extend(entry.pid.as_raw().to_ne_bytes());
            bytes.extend(entry.started.to_ne_bytes());
        }
        if let Some(file) = &self.0 {
            file.write_all_at(&bytes, offset as u64).ok();
        }
    }

    fn read(&self) -> Vec<RosterRecord> {
        let Some(file) = &self.0 else {
            return Vec::new();
        };

        let length = file.metadata().map_or(0, |metadata| metadata.len());
        let mut bytes = vec![0; usize::try_from(length).unwrap_or(0)];
        file.read_exact_at(&mut bytes, 0).ok();
        bytes
            .chunks(RECORD_SIZE)
            .map_while(RosterRecord::parse)
            .collect()
    }
}

struct RosterRecord {
    pid: Pid,
    started: u64,
}

impl RosterRecord {
    fn parse(bytes: &[u8]) -> Option<Self> {
        let (pid, started) = bytes.split_first_chunk()?;
        Some(Self {
            pid: Pid::from_raw(i32::from_ne_bytes(*pid)),
            started: u64::from_ne_bytes(started.try_into().ok()?),
        })
    }

    /// Returns whether the pid still belongs to this process, living or dead.
    fn is_current(&self) -> bool {
        Entry::of(self.pid).is_some_and(|now| now.started == self.started)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_record_of_the_same_process_is_current() {
        let own = Entry::of(getpid()).expect("an entry");
        let mut earlier = own;
        earlier.started -= 1;
        let roster = Roster::new();
        // Without a leader, the first record is all zeros.
        roster.clone().record_listing(&[own, earlier]);
        let current = Vec::from_iter(roster.read().iter().map(RosterRecord::is_current));
        assert_eq!(current, [false, true, false]);
    }
}
