//! Finds the jobs of other dblocks inside a job. Pure.
//!
//! An inner dblock passes a request to stop on to its job. If the outer one sent it too, the job would
//! get it twice, and many programs take a second signal as the order to exit without cleaning up.

use std::collections::{HashMap, HashSet};
use std::ffi::CStr;

use nix::unistd::Pid;

use crate::system::processes::Entry;
use crate::system::signals::Sig;

/// The process names of dblock's child and grandchild. They must not change, because the inner
/// dblock may be another version.
pub(in crate::job) const SPARE_NAME: &CStr = c"lock-spare";
pub(in crate::job) const GUARD_NAME: &CStr = c"lock-guard";

/// Returns the processes of a tree to which an inner dblock will pass a signal on. A process that is
/// listed before its parent is left out, and so gets the signal from both.
pub(super) fn processes(tree: &[Entry], sig: Sig) -> HashSet<Pid> {
    let by_pid: HashMap<Pid, &Entry> = tree.iter().map(|entry| (entry.pid, entry)).collect();
    let parent = |entry: &Entry| by_pid.get(&entry.parent).copied();
    let dblock_of = |job: &Entry| {
        let guard = parent(job).filter(|it| it.has_name(GUARD_NAME))?;
        let spare = parent(guard).filter(|it| it.has_name(SPARE_NAME))?;
        parent(spare)
    };
    let mut found = HashSet::new();
    for entry in tree {
        // A dblock may ignore the signal, as under nohup(1).
        let is_passed_on = dblock_of(entry).is_some_and(|dblock| dblock.catches(sig.number()));
        if is_passed_on || found.contains(&entry.parent) {
            found.insert(entry.pid);
        }
    }
    found
}
