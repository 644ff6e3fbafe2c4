//! Finds processes by reading `/proc`.

use std::cell::OnceCell;
use std::collections::{BTreeMap, HashMap, HashSet, VecDeque};
use std::ffi::CStr;
use std::path::{Path, PathBuf};
use std::{fs, io};

use nix::errno::Errno;
use nix::sys::signal::killpg;
use nix::unistd::{Pid, getpgid, getpid};

use super::waiting::{has_ended, has_no_children};

/// A process, as in proc_pid_stat(5).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Entry {
    /// The process.
    pub pid: Pid,
    /// Its parent.
    pub parent: Pid,
    /// Its process group.
    pub group: Pid,
    /// Its name, which ends at the first zero.
    name: [u8; 16],
    /// One bit for each signal that it has a handler for.
    caught_signals: u64,
    /// Whether it has a controlling terminal.
    pub(super) has_terminal: bool,
    state: u8,
    threads: u32,
    /// In clock ticks since the boot. With the pid, it identifies the process.
    pub(super) started: u64,
}

/// The state of an entry that `/proc` hides.
const HIDDEN: u8 = b'?';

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
    fn for_hidden_child(pid: Pid, parent: Pid) -> Option<Self> {
        Some(Self {
            pid,
            parent,
            group: getpgid(Some(pid)).ok()?,
            name: [0; 16],
            caught_signals: 0,
            has_terminal: false,
            state: HIDDEN,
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
        let (pid, name) = before.split_once(" (")?;

        Some(Self {
            pid: parse_pid(pid)?,
            name: std::array::from_fn(|at| name.as_bytes().get(at).copied().unwrap_or(0)),
            caught_signals: field(34).and_then(|bits| bits.parse().ok()).unwrap_or(0),
            has_terminal: *field(7)? != "0",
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

    pub(crate) fn has_name(&self, name: &CStr) -> bool {
        self.name.starts_with(name.to_bytes_with_nul())
    }

    pub(crate) fn has_same_name(&self, other: &Self) -> bool {
        self.name == other.name
    }

    /// Returns a value that is greater for a process that has started later.
    pub(crate) fn start_order(&self) -> (u64, Pid) {
        (self.started, self.pid)
    }

    /// Returns whether the process has a handler for a signal from 1 to 31.
    pub(crate) fn has_signal_handler(&self, number: i32) -> bool {
        self.caught_signals & (1 << (number - 1)) != 0
    }

    /// Reads the entry again. `None` if the process has ended.
    pub(crate) fn reread(&self) -> Option<Self> {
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

/// Why `/proc` does not show the processes of a job.
#[derive(Clone, Copy, Debug)]
pub(crate) enum ProcFault {
    OtherNamespace,
    NotMounted,
}

/// Checks whether the processes of a job can be found.
pub(crate) fn check_proc() -> Result<(), ProcFault> {
    // A mount from another namespace has other pids (pid_namespaces(7)).
    match fs::read_link("/proc/self") {
        Ok(own) if own.to_str() == Some(&getpid().to_string()) => Ok(()),
        Ok(_) => Err(ProcFault::OtherNamespace),
        Err(_) => Err(ProcFault::NotMounted),
    }
}

/// One search of `/proc`. Create a new listing for each search, because it may cache what it has
/// read.
///
/// The kernel lists the children of each thread (proc_tid_children(5)). If it is built without
/// those files, a listing reads all processes of the system, once.
#[derive(Default)]
pub(crate) struct Listing {
    by_parent: OnceCell<HashMap<Pid, Vec<Entry>>>,
}

impl Listing {
    /// Returns whether the listing has read all processes, so that further queries cost nothing.
    pub(crate) fn is_complete(&self) -> bool {
        self.by_parent.get().is_some()
    }

    /// Returns the children of a process, living or dead.
    pub(crate) fn children(&self, parent: Pid) -> Vec<Pid> {
        // Fast path: a single system call detects that there are no children.
        if parent == getpid() && has_no_children() {
            return Vec::new();
        }

        match self.listed_children(parent, Threads::Unknown) {
            Some(children) => children,
            None => self
                .scanned_children(parent)
                .map(|child| child.pid)
                .collect(),
        }
    }

    /// Returns the living processes below `top`, parents before their children, without those in
    /// `left_out` and their descendants.
    pub(crate) fn descendants_of(&self, top: Pid, left_out: &[Pid]) -> Vec<Entry> {
        if top == getpid() && has_no_children() {
            return Vec::new();
        }

        let mut seen: HashSet<Pid> = left_out.iter().copied().collect();
        let mut found = Vec::new();
        let mut parents = vec![(top, Threads::Unknown)];
        while let Some((parent, threads)) = parents.pop() {
            for child in self.entries_of_children(parent, threads) {
                if seen.insert(child.pid) {
                    found.push(child);
                    parents.push((child.pid, Threads::from_entry(&child)));
                }
            }
        }

        found.retain(|entry| !entry.is_dead());
        found
    }

    fn entries_of_children(&self, parent: Pid, threads: Threads) -> Vec<Entry> {
        let Some(children) = self.listed_children(parent, threads) else {
            return self.scanned_children(parent).collect();
        };

        // A job that keeps forking leaves thousands of dead children. Asking the kernel about one is
        // far quicker than reading its entry.
        let are_own = parent == getpid();
        children
            .into_iter()
            .filter(|child| !(are_own && has_ended(*child)))
            .filter_map(|child| Entry::of(child).or_else(|| Entry::for_hidden_child(child, parent)))
            .filter(|entry| entry.parent == parent)
            .collect()
    }

    /// Reads the `children` files of a process. `None` if the kernel has none.
    fn listed_children(&self, parent: Pid, threads: Threads) -> Option<Vec<Pid>> {
        if self.is_complete() {
            return None;
        }

        let tasks = format!("/proc/{parent}/task");
        let mut children = children_of_thread(&Path::new(&tasks).join(parent.to_string()))?;
        if threads == Threads::Unknown {
            // The folder is missing if the process is gone.
            for task in fs::read_dir(&tasks).into_iter().flatten().flatten() {
                if task.file_name().to_str().and_then(parse_pid) != Some(parent) {
                    children.extend(children_of_thread(&task.path())?);
                }
            }
        }
        Some(children)
    }

    fn scanned_children(&self, parent: Pid) -> impl Iterator<Item = Entry> {
        let by_parent = self.by_parent.get_or_init(|| {
            let mut by_parent: HashMap<Pid, Vec<Entry>> = HashMap::new();
            for entry in all_processes() {
                by_parent.entry(entry.parent).or_default().push(entry);
            }
            by_parent
        });
        by_parent.get(&parent).into_iter().flatten().copied()
    }
}

/// Whether the threads of a process have to be listed to find its children.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Threads {
    One,
    Unknown,
}

impl Threads {
    fn from_entry(entry: &Entry) -> Self {
        if entry.threads == 1 {
            Self::One
        } else {
            Self::Unknown
        }
    }
}

/// Reads the `children` file in the folder of a thread. `None` if the kernel has no such files.
fn children_of_thread(task: &Path) -> Option<Vec<Pid>> {
    match fs::read_to_string(task.join("children")) {
        Ok(list) => Some(list.split_whitespace().filter_map(parse_pid).collect()),
        Err(error) if error.kind() == io::ErrorKind::NotFound && task.exists() => None,
        // The thread is gone.
        Err(_) => Some(Vec::new()),
    }
}

/// Returns the children of a process, living or dead.
#[must_use]
pub fn children(parent: Pid) -> Vec<Pid> {
    Listing::default().children(parent)
}

/// Returns whether this process is a descendant of another one.
#[must_use]
pub(crate) fn is_below(ancestor: Pid) -> bool {
    ancestry().any(|entry| entry.parent == ancestor)
}

/// Returns this process, its parent, and so on.
pub(super) fn ancestry() -> impl Iterator<Item = Entry> {
    std::iter::successors(Entry::of(getpid()), |entry| Entry::of(entry.parent))
}

/// Returns the command lines of this process's parent, of its parent, and so on. One that cannot be
/// read has no words.
pub(crate) fn arguments_of_ancestors() -> impl Iterator<Item = Vec<String>> {
    ancestry().map(|entry| {
        let line = fs::read(format!("/proc/{}/cmdline", entry.parent)).unwrap_or_default();
        String::from_utf8_lossy(&line)
            .split_terminator('\0')
            .map(str::to_owned)
            .collect()
    })
}

/// Returns all processes of the system.
pub(super) fn all_processes() -> impl Iterator<Item = Entry> {
    let files = fs::read_dir("/proc").into_iter().flatten().flatten();
    // A process may have ended since the directory was read.
    files.filter_map(|file| Entry::of(parse_pid(file.file_name().to_str()?)?))
}

/// Returns the living members of a process group below this process.
#[must_use]
pub(crate) fn members(group: Pid) -> Vec<Entry> {
    let mut entries = descendants(&[]);
    entries.retain(|entry| entry.group == group);
    entries
}

/// Returns the living members of a group whose first process has been reaped, wherever they are.
/// Do not signal them: the group id may have been reused.
pub(crate) fn remaining_members(group: Pid) -> Vec<Entry> {
    // Fast path: killpg(2) detects an empty group, but counts zombies. A new process can reuse
    // the id only after the group is gone.
    if killpg(group, None) == Err(Errno::ESRCH) || getpgid(Some(group)).is_ok() {
        return Vec::new();
    }

    all_processes()
        .filter(|entry| entry.group == group && !entry.is_dead())
        .collect()
}

/// Returns the entries that may be in another pid namespace.
pub(crate) fn in_other_namespaces(entries: &[Entry]) -> Vec<Entry> {
    let own = namespace(getpid(), "pid");
    entries
        .iter()
        .filter(|entry| namespace(entry.pid, "pid") != own)
        .copied()
        .collect()
}

/// Returns the id of one of a process's namespaces, such as `pid:[4026531836]`.
fn namespace(pid: Pid, kind: &str) -> Option<PathBuf> {
    fs::read_link(format!("/proc/{pid}/ns/{kind}")).ok()
}

/// Returns whether any of `tops` or their nearest descendants is in another pid namespace, or
/// starts its children in one. The check reads no directory, so it is fast but may miss a process.
pub(crate) fn seems_to_span_namespaces(tops: &[Pid]) -> bool {
    const LOOKS_MAX: usize = 100;
    let own = namespace(getpid(), "pid");

    let mut waiting: VecDeque<_> = tops.iter().copied().collect();
    for _ in 0..LOOKS_MAX {
        let Some(pid) = waiting.pop_front() else {
            break;
        };
        let namespaces = ["pid", "pid_for_children"].map(|kind| namespace(pid, kind));
        if namespaces
            .iter()
            .any(|other| other.is_some() && *other != own)
        {
            return true;
        }

        let first_thread = format!("/proc/{pid}/task/{pid}");
        waiting.extend(children_of_thread(Path::new(&first_thread)).unwrap_or_default());
    }
    false
}

/// Returns the `known` processes that are still alive, and their descendants, without duplicates.
pub(crate) fn with_descendants(known: &[Entry]) -> Vec<Entry> {
    let listing = Listing::default();
    let mut found = BTreeMap::new();
    for entry in known {
        if found.contains_key(&entry.pid) {
            continue;
        }

        let below = listing.descendants_of(entry.pid, &[]);
        // Checked afterwards, to prove that the pid was not reused during the scan.
        if let Some(head) = entry.reread() {
            for descendant in below {
                found.insert(descendant.pid, descendant);
            }
            found.insert(head.pid, head);
        }
    }
    found.into_values().collect()
}

/// Returns the living processes below this one, parents before their children,
/// without those in `left_out` and their descendants.
#[must_use]
pub fn descendants(left_out: &[Pid]) -> Vec<Entry> {
    Listing::default().descendants_of(getpid(), left_out)
}

/// Returns whether a pid still belongs to the process of this entry.
pub(super) fn is_same_process(entry: &Entry) -> bool {
    match Entry::of(entry.pid) {
        Some(now) => now.started == entry.started,
        None => entry.state == HIDDEN && children(entry.parent).contains(&entry.pid),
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
    fn a_line_of_stat_has_the_name_and_the_signal_handlers() {
        let line = "50 (lock-guard) S 7 42 42 0 -1 0 0 0 0 0 0 0 0 0 20 0 1 0 1 0 0 0 0 0 0 0 0 0 0 0 16386";
        let entry = Entry::parse(line.as_bytes()).expect("an entry");
        assert!(entry.has_name(c"lock-guard") && !entry.has_name(c"lock"));
        let caught = (1..32).filter(|number| entry.has_signal_handler(*number));
        assert_eq!(Vec::from_iter(caught), [2, 15]);
    }

    #[test]
    fn reused_pid_is_another_process() {
        let own = Entry::of(getpid()).expect("an entry");
        let earlier = Entry {
            started: own.started - 1,
            ..own
        };
        assert!(is_same_process(&own) && !with_descendants(&[own]).is_empty());
        assert!(!is_same_process(&earlier) && with_descendants(&[earlier]).is_empty());
    }

    #[test]
    fn this_process_has_an_entry() {
        let own = Entry::of(getpid()).expect("an entry");
        assert_eq!(own.parent, nix::unistd::getppid());
        assert!(check_proc().is_ok());
        assert!(children(own.parent).contains(&own.pid));
    }

    #[test]
    fn a_scan_finds_this_process_below_its_parent() {
        let own = Entry::of(getpid()).expect("an entry");
        let scan = Listing::default();
        assert!(
            scan.scanned_children(own.parent)
                .any(|it| it.pid == own.pid)
        );
        assert!(scan.is_complete());
        assert!(
            scan.descendants_of(own.parent, &[])
                .iter()
                .any(|it| it.pid == own.pid)
        );
        assert!(
            scan.descendants_of(own.parent, &[own.pid])
                .iter()
                .all(|it| it.pid != own.pid)
        );
    }
}
