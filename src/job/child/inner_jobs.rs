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
/// is left out, and so may get the signal from both. `was_signalled` says which processes have been sent
/// the signal already.
pub(super) fn signalled_by_inner_dblock(
    tree: &[Entry],
    sig: Sig,
    was_signalled: impl Fn(&Entry) -> bool,
) -> HashSet<Pid> {
    let by_pid: HashMap<Pid, &Entry> = tree.iter().map(|entry| (entry.pid, entry)).collect();

    // Parents come before their children, which inherit the guard.
    let mut guards = HashMap::new();
    let mut found = HashSet::new();
    for entry in tree {
        let own = match guard_and_dblock_above(entry, &by_pid) {
            Some((guard, dblock)) if receives_signal(dblock, sig, was_signalled(dblock)) => {
                SignalAccess::for_pid(guard.pid)
            }
            _ => None,
        };
        let inherited = guards.get(&entry.parent).copied();
        let Some(guard) = own.or(inherited) else {
            continue;
        };
        guards.insert(entry.pid, guard);

        // The job may have changed to a user whom only the outer dblock can signal.
        if SignalAccess::for_pid(entry.pid).is_some_and(|target| guard.may_signal(&target)) {
            found.insert(entry.pid);
        }
    }
    found
}

/// Returns the guard and the dblock of a job, if this is its first process.
fn guard_and_dblock_above<'a>(
    job: &Entry,
    by_pid: &HashMap<Pid, &'a Entry>,
) -> Option<(&'a Entry, &'a Entry)> {
    let parent = |entry: &Entry| by_pid.get(&entry.parent).copied();
    let guard = parent(job).filter(|entry| entry.has_name(GUARD_NAME))?;
    let spare = parent(guard).filter(|entry| entry.has_name(SPARE_NAME))?;
    Some((guard, parent(spare)?))
}

/// Returns whether a signal reaches a dblock's handler. Its caller may have had it ignore the
/// signal, as nohup(1) does, or block it.
fn receives_signal(dblock: &Entry, sig: Sig, was_signalled: bool) -> bool {
    let Some(access) = SignalAccess::for_pid(dblock.pid) else {
        return false;
    };

    // A signal that was sent and is no longer pending has arrived. If it is still blocked, its
    // handler is running at this moment.
    let has_arrived = was_signalled && !access.has_pending(sig.number());
    dblock.has_signal_handler(sig.number()) && (has_arrived || !access.blocks(sig.number()))
}
