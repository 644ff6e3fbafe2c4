//! The job's first process and its process group: start, signal, wait.
//!
//! The process that owns a [`Job`] is its parent and a subreaper (prctl(2),
//! PR_SET_CHILD_SUBREAPER): whatever the job leaves behind becomes its child.
//!
//! The group's number is the pid of its first process, and stays reserved until that
//! process is reaped. So the first process is reaped last, after all other members of
//! the group are gone: no signal can reach an unrelated process with the same number.
//!
//! The exception is a pid namespace that the job has joined (`nsenter -p`): its orphans go
//! to its own init, past every subreaper. Members of the group show there once the first
//! process is reaped, and are signalled through a `PinnedGroup`. Other processes are
//! remembered before their parents are signalled.
//!
//! This module must not know leases.

use std::ffi::{OsStr, OsString};
use std::fs;
use std::io;
use std::os::fd::{AsFd, AsRawFd};
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::{CommandExt, ExitStatusExt};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use nix::errno::Errno;
use nix::libc;
use nix::sched::{CloneFlags, clone};
use nix::sys::wait::waitpid;
use nix::unistd::{Pid, getpid};

use crate::job::outcome::{StartFault, Unstarted};
use crate::job::witness::{self, Witness};
use crate::system::clock::{self, Tick};
use crate::system::group::PinnedGroup;
use crate::system::origin;
use crate::system::processes::{self, Ended, Entry, Fate, Question, Scope};
use crate::system::signals::{self, Inherited, Sig};
use crate::system::terminal::Terminal;

/// What to start.
#[derive(Debug)]
pub struct JobSpec {
    /// The command, looked up in `PATH` unless it has a slash.
    pub command: OsString,
    /// Its arguments.
    pub arguments: Vec<OsString>,
    /// Variables to remove from its environment.
    pub remove: Vec<&'static str>,
    /// The job's `PATH`, to distinguish a missing command from a missing interpreter.
    pub path: Option<OsString>,
    /// The signal mask and dispositions that the job must get.
    pub inherited: Inherited,
    /// The process group whose place in the terminal's foreground the job
    /// takes from its start on, if it is there.
    pub heir_of: Option<Pid>,
}

/// A change in the state of a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Change {
    /// Its first process was stopped, by the terminal with this signal or by somebody
    /// else.
    Stopped(Option<i32>),
    /// Its first process was continued.
    Continued,
    /// The keyboard sent it the signal that killed it.
    Interrupted(i32),
    /// Its first process ended.
    Ended(Ended),
    /// Nobody is left: no member of its group or, after the tree was terminated or
    /// killed, no process of the whole tree.
    Gone,
}

/// A job that was started.
#[derive(Debug)]
pub struct Job {
    leader: Pid,
    /// Exists while the first process lives, if there is a terminal.
    witness: Option<Witness>,
    ended: Option<Ended>,
    /// Whether the first process is reaped, so that its pid may be a stranger's.
    reaped: bool,
    /// The way to the group from then on.
    pinned: Option<PinnedGroup>,
    /// Processes of the tree that were seen in other pid namespaces.
    abroad: Vec<Entry>,
    gone: bool,
    /// Whether the whole tree must be gone, and not only the group.
    whole: bool,
    /// When the tree was last searched for processes to kill, or when the killing
    /// began.
    searched: Option<Tick>,
}

/// Pause between two searches while the tree is being killed.
const SEARCH_AGAIN: Duration = Duration::from_millis(100);

impl Job {
    /// Starts a job in a process group of its own, with these variables added to its
    /// environment, unless `deadline` has passed. All signals must be blocked in this
    /// process.
    ///
    /// # Errors
    ///
    /// Returns what is wrong with the command, or that it is too late.
    #[expect(
        unsafe_code,
        reason = "the child must set itself up between fork and exec"
    )]
    pub fn start(
        spec: &JobSpec,
        set: &[(String, String)],
        deadline: Tick,
    ) -> Result<Self, StartFault> {
        let terminal = Terminal::open();
        // Without a witness, the processes around dblock miss the keyboard's signals,
        // but nothing worse happens.
        let witness = terminal.as_ref().and_then(|_| Witness::fork().ok());
        let door = witness.as_ref().map(Witness::door);
        let terminal = spec
            .heir_of
            .and_then(|group| terminal.filter(|tty| tty.is_in_foreground(group)));
        let tty = terminal.as_ref().map(|tty| tty.as_fd().as_raw_fd());
        let mut command = spec.command(set);
        command.process_group(0);
        let inherited = spec.inherited;
        let parent = getpid();
        // SAFETY: between fork and exec only async-signal-safe calls are
        // allowed (fork(2)); these are prctl, getppid, getpid, close, ioctl,
        // send, recv, sigaction, sigprocmask, setrlimit, clock_gettime and _exit.
        // The terminal's descriptor is open until the child has executed.
        unsafe {
            command.pre_exec(move || {
                // If the guard is killed, the kernel kills its child at once. This
                // may have happened already.
                libc::prctl(libc::PR_SET_PDEATHSIG, libc::SIGKILL);
                if libc::getppid() != parent.as_raw() {
                    libc::_exit(127);
                }
                if let Some(door) = door {
                    witness::join(door);
                }
                if let Some(tty) = tty {
                    // In the child, because the job might read the terminal before
                    // the parent gets there. SIGTTOU is blocked here, so a background
                    // group may do this.
                    libc::tcsetpgrp(tty, libc::getpid());
                }
                close_what_was_closed();
                inherited.restore()?;
                // The last step before the job's first one, because the machine may
                // have been suspended since the order.
                if clock::now() >= deadline {
                    return Err(TOO_LATE.into());
                }
                Ok(())
            });
        }
        let leader = execute(command).map_err(|error| start_fault(spec, &error))?;
        Ok(Self {
            leader,
            witness,
            ended: None,
            reaped: false,
            pinned: None,
            abroad: Vec::new(),
            gone: false,
            whole: false,
            searched: None,
        })
    }

    /// Returns the first process, whose pid is the number of the group.
    #[must_use]
    pub fn leader(&self) -> Pid {
        self.leader
    }

    /// Forwards a signal. A request to end goes to every process of the tree, a
    /// signal that a terminal would send goes to the whole group, and any other
    /// signal goes to the first process.
    pub fn forward(&mut self, sig: Sig) {
        if self.gone {
            return;
        }
        match sig {
            Sig::Usr1 | Sig::Usr2 | Sig::Alrm if self.reaped => {}
            Sig::Usr1 | Sig::Usr2 | Sig::Alrm => send(self.leader.as_raw(), sig.number()),
            _ if sig.asks_to_stop() => self.ask_to_stop(sig),
            _ => self.send_to_group(sig.number()),
        }
    }

    /// Sends SIGTERM to every process of the tree.
    pub fn terminate(&mut self) {
        if !self.gone {
            self.ask_to_stop(Sig::Term);
        }
    }

    /// Sends SIGTERM to the group, but not to processes that have left it.
    pub fn terminate_group(&mut self) {
        if !self.gone {
            self.send_to_group(Sig::Term.number());
            self.send_to_group(Sig::Cont.number());
        }
    }

    fn ask_to_stop(&mut self, sig: Sig) {
        self.whole = true;
        // Search before the first process dies, because its descendants then change
        // their parent, and a search at that moment may miss them.
        let mut strays = self.survey();
        strays.retain(|entry| entry.group != self.leader);
        self.send_to_group(sig.number());
        for entry in strays {
            processes::signal(&entry, sig.number()).ok();
        }
        // A stopped process receives only SIGKILL until it is continued.
        self.wake(Scope::Tree);
    }

    /// Returns the processes of the tree, and remembers those that would drop out of it
    /// with the end of their parents.
    pub(crate) fn survey(&mut self) -> Vec<Entry> {
        let tree = self.tree();
        self.abroad = processes::in_other_namespaces(&tree);
        tree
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
    /// repeatedly, because a process may be forking. The group is killed in one step,
    /// so that its members cannot escape by forking.
    pub fn kill(&mut self, scope: Scope) {
        if self.gone {
            return;
        }
        self.abroad = processes::families(&self.abroad);
        self.send_to_group(libc::SIGKILL);
        if scope == Scope::Group {
            return;
        }
        self.whole = true;
        for entry in &self.abroad {
            processes::signal(entry, libc::SIGKILL).ok();
        }
        processes::kill_children(&self.own_children());
        let now = clock::now();
        let searched = self.searched.get_or_insert(now);
        if now - *searched >= SEARCH_AGAIN {
            processes::kill_descendants();
            self.searched = Some(clock::now());
        }
    }

    /// Returns whether nobody is left to wait for: no member of the group or, after
    /// the tree was terminated, no process of the tree.
    #[must_use]
    pub fn is_over(&self) -> bool {
        if self.whole && !processes::families(&self.abroad).is_empty() {
            return false;
        }
        !processes::has_living_child(None) || (!self.whole && self.group_is_empty())
    }

    /// Returns the processes that keep the job from being over.
    #[must_use]
    pub fn survivors(&self) -> Vec<Pid> {
        if self.gone {
            return Vec::new();
        }
        let mut entries = if self.whole {
            self.tree()
        } else {
            processes::members(self.leader)
        };
        if self.reaped {
            entries.retain(|entry| entry.group != self.leader);
            entries.extend(processes::remains(self.leader));
        }
        entries.iter().map(|entry| entry.pid).collect()
    }

    /// Returns the changes since the last call. Call it after SIGCHLD, and also now
    /// and then once the first process has ended, because this process does not learn
    /// of every other end.
    ///
    /// # Errors
    ///
    /// Returns an error if the system does not answer.
    pub fn changes(&mut self) -> io::Result<Vec<Change>> {
        let mut changes = Vec::new();
        if self.gone {
            return Ok(changes);
        }
        if self.ended.is_none() {
            if processes::ask(self.leader, Question::Continued)?.is_some() {
                changes.push(Change::Continued);
            }
            if let Some(Fate::Stopped(number)) = processes::ask(self.leader, Question::Stopped)? {
                // A program that needs the terminal may also stop itself.
                let lacks = signals::lacks_terminal(number).then_some(number);
                let witness = self.witness.as_mut();
                let by_terminal = witness.and_then(|witness| witness.stop().or(lacks));
                // SIGSTOP counts as the terminal's only if the job is in its foreground.
                let by_terminal =
                    by_terminal.filter(|stop| *stop != libc::SIGSTOP || self.has_terminal());
                changes.push(Change::Stopped(by_terminal));
            }
            if let Some(Fate::Ended(ended)) = processes::ask(self.leader, Question::Ended)? {
                self.ended = Some(ended);
                // The witness does not count as left behind.
                if let Some(mut witness) = self.witness.take()
                    && let Ended::Signaled(number) = ended
                    && witness.has_interrupted(number)
                {
                    changes.push(Change::Interrupted(number));
                }
                changes.push(Change::Ended(ended));
            }
        }
        // Whatever fails from here on, the changes so far are reported.
        let is_over = self.ended.is_some() && self.is_over();
        if is_over && !self.reaped {
            // Before another process can get its pid.
            self.pinned = PinnedGroup::new(self.leader).ok();
            self.reaped = true;
            processes::ask(self.leader, Question::Reap).ok();
        }
        self.reap_others();
        // Twice, because a search can miss a process that is forking.
        if is_over && (0..2).all(|_| processes::remains(self.leader).is_empty()) {
            self.gone = true;
            changes.push(Change::Gone);
        }
        Ok(changes)
    }

    fn has_terminal(&self) -> bool {
        Terminal::open().is_some_and(|terminal| terminal.is_in_foreground(self.leader))
    }

    fn send_to_group(&self, number: i32) {
        if !self.reaped {
            send(-self.leader.as_raw(), number);
        } else if let Some(group) = &self.pinned {
            group.signal(number).ok();
        }
    }

    fn tree(&self) -> Vec<Entry> {
        let mut entries = processes::descendants(&[]);
        let mut abroad = processes::families(&self.abroad);
        abroad.retain(|entry| entries.iter().all(|other| other.pid != entry.pid));
        entries.extend(abroad);
        entries
    }

    /// Returns whether the dead first process is the last of its group.
    ///
    /// A member whose parent has ended is a child of this process. Any other member
    /// is below a process that has left the group. The search for it runs twice,
    /// because a search can miss a process that is forking.
    fn group_is_empty(&self) -> bool {
        let orphans = || processes::has_living_child(Some(self.leader));
        !orphans() && (0..2).all(|_| processes::members(self.leader).is_empty() && !orphans())
    }

    /// Returns the children that are reaped separately, so that nobody else gets
    /// their pids before.
    fn own_children(&self) -> Vec<Pid> {
        let witness = self.witness.as_ref().map(Witness::pid);
        let leader = (!self.reaped).then_some(self.leader);
        leader.into_iter().chain(witness).collect()
    }

    /// Reaps the processes that the job has left behind.
    fn reap_others(&self) {
        if !processes::has_dead_child() {
            return;
        }
        let own = self.own_children();
        for child in processes::children(getpid()) {
            if !own.contains(&child) {
                processes::ask(child, Question::Reap).ok();
            }
        }
    }
}

/// The child's error if it did not execute the job because the deadline has passed.
const TOO_LATE: Errno = Errno::ETIME;

/// Starts a command the way posix_spawn(3) does: until it is executed, the child runs
/// on this process's memory and this process waits. Copying the memory would take
/// longer than everything else. This process must have one thread and all signals
/// blocked, and must not read its environment afterwards.
#[expect(
    unsafe_code,
    reason = "the standard library copies the memory if there is anything to set up"
)]
fn execute(mut command: Command) -> io::Result<Pid> {
    let mut stack = vec![0; 256 << 10];
    let mut fault = None;
    let replace = Box::new(|| {
        fault = Some(command.exec());
        127
    });
    let flags = CloneFlags::CLONE_VM | CloneFlags::CLONE_VFORK;
    // SAFETY: the child has its own stack, and nobody else uses the memory until the child
    // has executed the command or ended.
    let child = unsafe { clone(replace, &mut stack, flags, Some(libc::SIGCHLD)) }?;
    match fault {
        None => Ok(child),
        Some(fault) => {
            waitpid(child, None).ok();
            Err(fault)
        }
    }
}

/// Replaces this process by the command, and returns what is wrong with the command
/// if that fails. None of dblock's state may be left in this process.
#[expect(
    unsafe_code,
    reason = "what the command must find is set up behind what the library changes"
)]
pub fn replace(spec: &JobSpec, set: &[(String, String)]) -> StartFault {
    nix::sys::prctl::set_child_subreaper(false).ok();
    let mut command = spec.command(set);
    let inherited = spec.inherited;
    // SAFETY: it runs in this process, without a fork, right before exec.
    unsafe {
        command.pre_exec(move || {
            close_what_was_closed();
            inherited.restore()
        });
    }
    start_fault(spec, &command.exec())
}

impl JobSpec {
    fn command(&self, set: &[(String, String)]) -> Command {
        command(&self.command, &self.arguments, &self.remove, set)
    }
}

#[expect(
    clippy::disallowed_methods,
    reason = "this is the place where processes are started"
)]
fn command(
    program: &OsStr,
    arguments: &[OsString],
    remove: &[&str],
    set: &[(impl AsRef<OsStr>, String)],
) -> Command {
    let mut command = Command::new(program);
    command.args(arguments);
    for name in remove {
        command.env_remove(name);
    }
    for (name, value) in set {
        command.env(name, value);
    }
    command
}

/// A shell command next to the job, in a process group of its own.
#[derive(Debug)]
pub struct Helper(Child);

impl Helper {
    /// Starts it, without input and with its output on standard error. Removes some
    /// variables from its environment, and adds others.
    ///
    /// # Errors
    ///
    /// Returns why there is no process.
    #[expect(unsafe_code, reason = "the child must be given back what is its own")]
    pub fn start(
        script: &OsStr,
        remove: &[&str],
        set: &[(&'static str, String)],
    ) -> io::Result<Self> {
        // Otherwise nobody could see its end.
        signals::heed_children()?;
        let arguments = [OsString::from("-c"), script.to_owned()];
        let mut command = command(OsStr::new("/bin/sh"), &arguments, remove, set);
        command
            .stdin(Stdio::null())
            .stdout(io::stderr().as_fd().try_clone_to_owned()?)
            .process_group(0);
        // SAFETY: sigaction and setrlimit are async-signal-safe.
        unsafe { command.pre_exec(signals::give_back) };
        Ok(Self(command.spawn()?))
    }

    /// Returns how it ended, if it has.
    ///
    /// # Errors
    ///
    /// Returns the error of waitpid(2).
    pub fn ended(&mut self) -> io::Result<Option<Ended>> {
        let status = self.0.try_wait()?;
        Ok(status.map(|status| match (status.code(), status.signal()) {
            (_, Some(signal)) => Ended::Signaled(signal),
            (code, None) => {
                Ended::Exited(code.and_then(|c| u8::try_from(c).ok()).unwrap_or(u8::MAX))
            }
        }))
    }

    /// Kills it, with the rest of its group.
    ///
    /// # Errors
    ///
    /// Returns the error of waitpid(2).
    pub fn kill(mut self) -> io::Result<()> {
        // The number belongs to the group until somebody waits for the process.
        let pid = i32::try_from(self.0.id()).map_err(io::Error::other)?;
        send(-pid, libc::SIGKILL);
        self.0.wait().map(drop)
    }
}

/// Closes the standard descriptors that were closed at the start.
/// Async-signal-safe.
#[expect(unsafe_code, reason = "the descriptors have no owner")]
fn close_what_was_closed() {
    for descriptor in 0..3 {
        if origin::was_closed(descriptor) {
            // SAFETY: the runtime opened it for itself, and uses it no more.
            unsafe { libc::close(i32::from(descriptor)) };
        }
    }
}

/// Sends a signal to a process or, if `target` is negative, to a group.
fn send(target: i32, number: i32) {
    // The nix crate knows the number, because all callers pass constants.
    if let Ok(signal) = nix::sys::signal::Signal::try_from(number) {
        // ESRCH: it has ended. EPERM: it has changed its user.
        nix::sys::signal::kill(Pid::from_raw(target), signal).ok();
    }
}

/// Returns what is wrong with a command that did not start. A script with a missing
/// interpreter causes the same error as a missing script.
fn start_fault(spec: &JobSpec, error: &io::Error) -> StartFault {
    let missing = error.kind() == io::ErrorKind::NotFound;
    let shown = Path::new(&spec.command).display();
    let busy = matches!(
        error.raw_os_error().map(Errno::from_raw),
        Some(Errno::EAGAIN | Errno::ENOMEM)
    );
    if error.raw_os_error() == Some(TOO_LATE as i32) {
        return StartFault {
            kind: Unstarted::TooLate,
            text: "the lease expired before the job could be started".to_owned(),
        };
    }
    match find(spec) {
        // The system has no free process; the command is not at fault.
        _ if busy => StartFault {
            kind: Unstarted::NoProcess,
            text: format!("cannot start a process for {shown}: {error}"),
        },
        Some(file) if missing => StartFault {
            kind: Unstarted::NotExecutable,
            text: format!(
                "cannot execute {}: its interpreter ('#!' line or loader) was not found, or it has \
                 Windows line ends",
                file.display()
            ),
        },
        None if missing => StartFault {
            kind: Unstarted::NotFound,
            text: format!(
                "command not found: {shown}{}",
                shell_needed(&spec.command.to_string_lossy())
            ),
        },
        _ => StartFault {
            kind: Unstarted::NotExecutable,
            text: format!("cannot execute {shown}: {error}"),
        },
    }
}

/// Returns advice for a command that only a shell understands, if it looks like one.
fn shell_needed(command: &str) -> &'static str {
    const BUILTINS: &[&str] = &[
        ".", ":", "cd", "eval", "exec", "exit", "export", "for", "if", "set", "source", "trap",
        "ulimit", "umask", "until", "while", "{", "(", "!",
    ];
    let is_name = |name: &str| {
        !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
    };
    if command.ends_with('\r') {
        "; it ends with a carriage return: save the crontab or script with Unix line ends"
    } else if command.contains(|c: char| c.is_whitespace() || "&|;<>$`".contains(c))
        || BUILTINS.contains(&command)
    {
        "; dblock does not use a shell: run sh -c with the whole line in quotes"
    } else if command
        .split_once('=')
        .is_some_and(|(name, _)| is_name(name))
    {
        "; to set a variable, run env with it"
    } else {
        ""
    }
}

fn find(spec: &JobSpec) -> Option<PathBuf> {
    let command = Path::new(&spec.command);
    let executable = |file: &Path| {
        fs::metadata(file).is_ok_and(|m| m.is_file() && m.permissions().mode() & 0o111 != 0)
    };
    if command.as_os_str().is_empty() {
        return None;
    }
    if command.to_string_lossy().contains('/') {
        return command.exists().then(|| command.to_owned());
    }
    std::env::split_paths(spec.path.as_ref()?)
        .map(|folder| folder.join(command))
        .find(|file| executable(file))
}

#[cfg(test)]
mod tests {
    use nix::sys::signal::SigSet;

    use super::*;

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
