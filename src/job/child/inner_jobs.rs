//! Finds the jobs of other dblocks inside a job.
//!
//! An inner dblock passes a request to stop on to its job. If the outer one sent it too, the job would
//! get it twice, and many programs take a second signal as the order to exit without cleaning up.

use std::collections::{HashMap, HashSet};
use std::ffi::CStr;

use nix::unistd::Pid;

use crate::system::processes::{Entry, SignalAccess};
use crate::system::signals::Sig;

/// The process names of dblock's child and grandchild. They must not change, because the inner
/// dblock may be another version.
pub(in crate::job) const SPARE_NAME: &CStr = c"lock-spare";
pub(in crate::job) const GUARD_NAME: &CStr = c"lock-guard";

/// Returns the processes of a tree to which an inner dblock will pass a signal on. In doubt, a process
/// is left out, and so may get the signal from both.
pub(super) fn processes(tree: &[Entry], sig: Sig) -> HashSet<Pid> {
    let by_pid: HashMap<Pid, &Entry> = tree.iter().map(|entry| (entry.pid, entry)).collect();

    // Parents come before their children, which inherit the guard.
    let mut guards = HashMap::new();
    let mut found = HashSet::new();
    for entry in tree {
        let inherited = guards.get(&entry.parent).copied();
        let Some(guard) = guard_that_passes_on(entry, sig, &by_pid).or(inherited) else {
            continue;
        };
        guards.insert(entry.pid, guard);

        // The job may have changed to a user whom only the outer dblock can signal.
        if SignalAccess::of(entry.pid).is_some_and(|target| guard.may_signal(&target)) {
            found.insert(entry.pid);
        }
    }
    found
}

/// Returns the guard above a job's first process, if that guard's dblock will receive the signal.
fn guard_that_passes_on(
    job: &Entry,
    sig: Sig,
    by_pid: &HashMap<Pid, &Entry>,
) -> Option<SignalAccess> {
    let parent = |entry: &Entry| by_pid.get(&entry.parent).copied();
    let guard = parent(job).filter(|it| it.has_name(GUARD_NAME))?;
    let spare = parent(guard).filter(|it| it.has_name(SPARE_NAME))?;
    let dblock = parent(spare)?;

    // Its caller may have had it ignore the signal, as nohup(1) does, or block it.
    if !dblock.catches(sig.number()) || SignalAccess::of(dblock.pid)?.blocks(sig.number()) {
        return None;
    }
    SignalAccess::of(guard.pid)
}
