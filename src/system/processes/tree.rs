//! Finds processes by reading `/proc`.

use std::collections::BTreeMap;
use std::{fs, io};

use nix::errno::Errno;
use nix::sys::signal::killpg;
use nix::unistd::{Pid, getpgid, getpid};

use super::waiting::has_no_children;

/// A process, as in proc_pid_stat(5).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The process.
    pub pid: Pid,
    /// Its parent.
    pub parent: Pid,
    /// Its process group.
    pub group: Pid,
    state: u8,
    threads: u32,
    /// In clock ticks since the boot. With the pid, it identifies the process.
    started: u64,
}

impl Entry {
    /// Reads the entry of a process. `None` if there is no such process.
    #[must_use]
    pub fn of(pid: Pid) -> Option<Self> {
        // One read returns all the fields needed; `fs::read` would take several.
        let mut stat = [0; 1024];
        let file = fs::File::open(format!("/proc/{pid}/stat")).ok()?;
        let length = nix::unistd::read(file, &mut stat).ok()?;
        Self::parse(&stat[..length])
    }

    /// Returns the entry of a child that `/proc` lists below its parent but otherwise
    /// hides. With the mount option `hidepid`, this is a process that has changed its
    /// user or may not be examined. `None` if there is no such process.
    fn hidden(pid: Pid, parent: Pid) -> Option<Self> {
        Some(Self {
            pid,
            parent,
            group: getpgid(Some(pid)).ok()?,
            state: b'?',
            threads: 1,
            started: 0,
        })
    }

    /// The name in parentheses may itself contain parentheses and spaces.
    fn parse(stat: &[u8]) -> Option<Self> {
        let text = String::from_utf8_lossy(stat);
        let (before, after) = text.rsplit_once(')')?;
        let fields: Vec<_> = after.split_whitespace().collect();
        // Numbered as in the manual page.
        let field = |number: usize| fields.get(number - 3);
        Some(Self {
            pid: parse_pid(before.split_once(' ')?.0)?,
            state: field(3)?.bytes().next()?,
            parent: parse_pid(field(4)?)?,
            group: parse_pid(field(5)?)?,
            threads: field(20)?.parse().ok()?,
            started: field(22)?.parse().ok()?,
        })
    }

    /// Returns whether the process is dead, reaped or not. A process whose first thread has ended
    /// looks like a zombie, but its other threads still run.
    #[must_use]
    pub fn is_dead(&self) -> bool {
        match self.state {
            b'Z' => self.threads <= 1,
            state => matches!(state, b'X' | b'x'),
        }
    }

    /// Reads the entry again. `None` if the process has ended.
    pub(in crate::system) fn again(&self) -> Option<Self> {
        Self::of(self.pid).filter(|now| now.started == self.started && !now.is_dead())
    }

    /// Returns whether a signal has stopped the process.
    #[must_use]
    pub fn is_stopped(&self) -> bool {
        self.state == b'T'
    }
}

fn parse_pid(text: &str) -> Option<Pid> {
    text.parse().ok().map(Pid::from_raw)
}

pub(crate) fn is_alive(pid: Pid) -> bool {
    Entry::of(pid).is_some_and(|entry| !entry.is_dead())
}

/// Checks whether the processes of a job can be found.
///
/// # Errors
///
/// Returns a description of the problem with `/proc`, and a remedy.
pub fn check_view() -> Result<(), &'static str> {
    // A mount from another namespace has other pids (pid_namespaces(7)).
    match fs::read_link("/proc/self") {
        Ok(own) if own.to_str() == Some(&getpid().to_string()) => Ok(()),
        Ok(_) => Err(
            "/proc belongs to another pid namespace; mount it for this one (mount -t \
                      proc proc /proc)",
        ),
        Err(_) => Err("/proc is not mounted (mount -t proc proc /proc)"),
    }
}

/// Returns the children of a process. The kernel lists them by thread
/// (proc_tid_children(5)). If it does not, this searches all processes for their
/// parents.
#[must_use]
pub fn children(parent: Pid) -> Vec<Pid> {
    // Fast path: a single system call detects that there are no children.
    if parent == getpid() && has_no_children() {
        return Vec::new();
    }
    listed_children(parent).unwrap_or_else(|| {
        let own = all().filter(|entry| entry.parent == parent);
        own.map(|entry| entry.pid).collect()
    })
}

fn listed_children(parent: Pid) -> Option<Vec<Pid>> {
    let Ok(tasks) = fs::read_dir(format!("/proc/{parent}/task")) else {
        // The process is gone.
        return Some(Vec::new());
    };
    let mut children = Vec::new();
    for task in tasks.flatten() {
        match fs::read_to_string(task.path().join("children")) {
            Ok(list) => children.extend(list.split_whitespace().filter_map(parse_pid)),
            Err(error) if error.kind() == io::ErrorKind::NotFound && task.path().exists() => {
                return None;
            }
            // The thread is gone.
            Err(_) => {}
        }
    }
    Some(children)
}

/// Returns whether this process is a descendant of another one.
#[must_use]
pub fn is_below(ancestor: Pid) -> bool {
    std::iter::successors(Entry::of(getpid()), |entry| Entry::of(entry.parent))
        .any(|entry| entry.parent == ancestor)
}

/// Returns whether cron started this process for an `@reboot` line, which it runs as soon as it
/// has started itself.
pub(crate) fn is_reboot_job() -> bool {
    /// Five seconds, in the clock ticks of `/proc`.
    const AT_ONCE: u64 = 500;
    let is_cron = |entry: &Entry| {
        let name = fs::read_to_string(format!("/proc/{}/comm", entry.pid));
        name.is_ok_and(|name| matches!(name.trim_end(), "cron" | "crond"))
    };
    let ancestry = std::iter::successors(Entry::of(getpid()), |entry| Entry::of(entry.parent));
    let ancestry = Vec::from_iter(ancestry);
    // Cron forks for each job, so the daemon is the topmost process of that name.
    let Some([child, daemon]) = ancestry.windows(2).rfind(|pair| is_cron(&pair[1])) else {
        return false;
    };
    child.started.saturating_sub(daemon.started) <= AT_ONCE
}

/// Returns all processes of the system.
fn all() -> impl Iterator<Item = Entry> {
    let files = fs::read_dir("/proc").into_iter().flatten().flatten();
    // A process may have ended since the directory was read.
    files.filter_map(|file| Entry::of(parse_pid(file.file_name().to_str()?)?))
}

/// Returns the living members of a process group below this process.
#[must_use]
pub fn members(group: Pid) -> Vec<Entry> {
    let mut entries = descendants(&[]);
    entries.retain(|entry| entry.group == group);
    entries
}

/// Returns the living members of a group whose first process has been reaped, wherever they are.
/// Do not signal them: the group id may have been reused.
pub(crate) fn remains(group: Pid) -> Vec<Entry> {
    // Fast path: killpg(2) detects an empty group, but counts zombies. A new process can reuse
    // the id only after the group is gone.
    if killpg(group, None) == Err(Errno::ESRCH) || getpgid(Some(group)).is_ok() {
        return Vec::new();
    }
    let members = all().filter(|entry| entry.group == group);
    members.filter(|entry| !entry.is_dead()).collect()
}

/// Returns the entries that may be in another pid namespace.
pub(crate) fn in_other_namespaces(entries: &[Entry]) -> Vec<Entry> {
    let namespace = |pid: Pid| fs::read_link(format!("/proc/{pid}/ns/pid")).ok();
    let own = namespace(getpid());
    let others = entries.iter().filter(|entry| namespace(entry.pid) != own);
    others.copied().collect()
}

/// Returns the `known` processes that are still alive, and their descendants, without duplicates.
pub(crate) fn families(known: &[Entry]) -> Vec<Entry> {
    let mut found = BTreeMap::new();
    for entry in known {
        if !found.contains_key(&entry.pid) {
            let family = below(entry.pid, &[]);
            // Checked afterwards, to prove that the pid was not reused during the scan.
            if let Some(head) = entry.again() {
                found.extend(family.into_iter().chain([head]).map(|one| (one.pid, one)));
            }
        }
    }
    found.into_values().collect()
}

/// Returns the living processes below this one, parents before their children,
/// without those in `left_out` and their descendants.
#[must_use]
pub fn descendants(left_out: &[Pid]) -> Vec<Entry> {
    below(getpid(), left_out)
}

fn below(top: Pid, left_out: &[Pid]) -> Vec<Entry> {
    let mut found: Vec<Entry> = Vec::new();
    let mut parents = vec![top];
    while let Some(parent) = parents.pop() {
        for child in children(parent) {
            if let Some(entry) = Entry::of(child).or_else(|| Entry::hidden(child, parent))
                && entry.parent == parent
                && !left_out.contains(&child)
                && !found.iter().any(|other| other.pid == child)
            {
                found.push(entry);
                // A dead process has no children: they have a new parent.
                if !entry.is_dead() {
                    parents.push(child);
                }
            }
        }
    }
    found.retain(|entry| !entry.is_dead());
    found
}

/// Returns whether a pid still belongs to the process of this entry.
pub(super) fn is_same(entry: &Entry) -> bool {
    match Entry::of(entry.pid) {
        Some(now) => now.started == entry.started,
        None => children(entry.parent).contains(&entry.pid),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_of_stat() {
        let of = |line: &str| Entry::parse(line.as_bytes());
        let line = |state: &str, threads: u32| {
            format!("50 (a) b (c)) {state} 7 42 42 0 -1 0 0 0 0 0 0 0 0 0 20 0 {threads} 0 1")
        };
        let entry = of(&line("S", 3)).expect("an entry");
        assert_eq!(entry.pid, Pid::from_raw(50));
        assert_eq!(entry.parent, Pid::from_raw(7));
        assert_eq!(entry.group, Pid::from_raw(42));
        assert!(!entry.is_dead() && !entry.is_stopped());
        assert!(of(&line("T", 1)).is_some_and(|e| e.is_stopped()));
        assert!(of(&line("Z", 1)).is_some_and(|e| e.is_dead()));
        assert!(of(&line("Z", 2)).is_some_and(|e| !e.is_dead()));
        assert_eq!(of("nonsense"), None);
        assert_eq!(of(""), None);
    }

    #[test]
    fn reused_pid_is_another_process() {
        let own = Entry::of(getpid()).expect("an entry");
        let earlier = Entry {
            started: own.started - 1,
            ..own
        };
        assert!(is_same(&own) && !families(&[own]).is_empty());
        assert!(!is_same(&earlier) && families(&[earlier]).is_empty());
    }

    #[test]
    fn this_process_has_an_entry() {
        let own = Entry::of(getpid()).expect("an entry");
        assert_eq!(own.parent, nix::unistd::getppid());
        assert_eq!(check_view(), Ok(()));
        assert!(listed_children(own.parent).is_some_and(|all| all.contains(&own.pid)));
    }
}
