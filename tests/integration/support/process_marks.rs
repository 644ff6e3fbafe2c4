//! All processes of one call, found by a mark in their environment, including
//! those that have left their group, their session and their parents.

use std::fmt;
use std::fs;
use std::io::Read as _;
use std::path::Path;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use super::dblock::{Dblock, PROGRAM};
use super::process::Process;
use super::{TOO_SLOW, assert_promise, wait};

/// The variable that carries the mark.
const VARIABLE: &str = "TEST_PROCESS_MARK";

/// The name that the guard gives itself.
const GUARD: &str = "lock-guard";

/// How soon a job must be dead after its supervisor is killed.
pub(crate) const A_SECOND: Duration = Duration::from_secs(1);

static NUMBER: AtomicU32 = AtomicU32::new(0);

/// The processes of one call of dblock. Any that remain are killed when the test ends, however it
/// ends.
#[derive(Debug)]
pub(crate) struct MarkedProcesses {
    mark: String,
}

/// A living process with the mark.
#[derive(Clone)]
pub(crate) struct MarkedProcess {
    pub(crate) process: Process,
    parent: i32,
    state: char,
    name: String,
    command: String,
    is_dblock: bool,
}

impl fmt::Debug for MarkedProcess {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            process,
            parent,
            state,
            name,
            command,
            ..
        } = self;
        let pid = process.pid();
        write!(
            f,
            "[{pid} {state} {name} of {parent}: {}]",
            command.escape_debug()
        )
    }
}

impl MarkedProcesses {
    /// Returns a new mark, which no process has yet.
    pub(crate) fn new() -> Self {
        let number = NUMBER.fetch_add(1, Ordering::Relaxed);
        let mark = format!("{VARIABLE}={}-{number}.", std::process::id());
        Self { mark }
    }

    /// Returns the variable with the mark, as an argument of env(1).
    pub(crate) fn assignment(&self) -> &str {
        &self.mark
    }

    /// Marks a call, and so all that it starts.
    pub(crate) fn mark(&self, call: Dblock) -> Dblock {
        let (name, value) = self.mark.split_once('=').expect("it is an assignment");
        call.env(name, value)
    }

    /// Returns all living processes with the mark, dblock's own processes included.
    ///
    /// A process in the middle of execve(2) may be missed. One that has exited is never listed.
    pub(crate) fn all(&self) -> Vec<MarkedProcess> {
        let entries = fs::read_dir("/proc").expect("the kernel shows processes");
        entries
            .flatten()
            .filter_map(|entry| entry.file_name().to_str()?.parse().ok())
            .filter(|&pid| self.has_mark(pid))
            .filter_map(|pid| self.find(pid))
            .collect()
    }

    fn has_mark(&self, pid: i32) -> bool {
        let environment = fs::read(format!("/proc/{pid}/environ")).unwrap_or_default();
        let mut variables = environment.split(|byte| *byte == 0);
        variables.any(|variable| variable == self.mark.as_bytes())
    }

    fn find(&self, pid: i32) -> Option<MarkedProcess> {
        // In this order, so that everything read belongs to the process whose start time was read
        // first.
        let process = Process::of(pid)?;
        let place = Path::new("/proc").join(pid.to_string());
        if !self.has_mark(pid) {
            return None;
        }
        let (state, parent) = state_and_parent(&place)?;
        let command = fs::read(place.join("cmdline")).ok()?;
        let program = fs::read_link(place.join("exe")).unwrap_or_default();
        // The program may be rebuilt while the tests run.
        let program = program.to_string_lossy();
        let program = program.strip_suffix(" (deleted)").unwrap_or(&program);
        let own = fs::canonicalize(PROGRAM).is_ok_and(|own| own.to_str() == Some(program));
        let found = MarkedProcess {
            process,
            parent,
            state,
            name: fs::read_to_string(place.join("comm")).ok()?.trim().into(),
            command: String::from_utf8_lossy(&command)
                .trim_end_matches('\0')
                .chars()
                .take(60)
                .collect::<String>()
                .replace('\0', " "),
            is_dblock: own || program == PROGRAM,
        };
        process.is_alive().then_some(found)
    }

    /// Returns the living processes of the job.
    pub(crate) fn job(&self) -> Vec<MarkedProcess> {
        let mut all = self.all();
        all.retain(|process| !process.is_dblock);
        all
    }

    /// Returns dblock's own living processes: itself and its guard.
    pub(crate) fn own(&self) -> Vec<MarkedProcess> {
        let mut all = self.all();
        all.retain(|process| process.is_dblock);
        all
    }

    /// Returns the guard of the dblock with this pid, if there is one yet.
    pub(crate) fn find_guard(&self, dblock: u32) -> Option<Process> {
        let dblock = i32::try_from(dblock).expect("a pid fits");
        let own = self.own();
        // The spare stands between the two.
        let spare = own.iter().find(|one| one.parent == dblock)?;
        let mut guards = own.iter().filter(|one| one.name == GUARD);
        let guard = guards.find(|one| one.parent == spare.process.pid())?;
        Some(guard.process)
    }

    /// Waits for the guard of the dblock with this pid.
    #[track_caller]
    pub(crate) fn guard(&self, dblock: u32) -> Process {
        wait::until("the guard", || {
            self.find_guard(dblock)
                .ok_or_else(|| format!("{dblock} has none: {:?}", self.all()))
        })
    }

    /// Waits for the spare of the dblock with this pid.
    #[track_caller]
    pub(crate) fn spare(&self, dblock: u32) -> Process {
        let dblock = i32::try_from(dblock).expect("a pid fits");
        wait::until("the spare", || {
            let own = self.own();
            let spare = own.iter().find(|one| one.parent == dblock);
            spare.map(|one| one.process).ok_or(format!("{own:?}"))
        })
    }

    /// Waits until no process of the job is alive. A job that takes longer than `limit` is slow, and
    /// the test may be retried. One that survives is a violation.
    #[track_caller]
    pub(crate) fn dies_within(&self, limit: Duration) {
        let in_time = wait::poll(limit, || nobody(self.job()));
        if let Err(facts) = in_time {
            wait::promised_within(wait::LIMIT, "the job to die", || nobody(self.job()));
            panic!("{TOO_SLOW}: the job's processes were alive after {limit:?}: {facts}");
        }
    }

    /// Waits until no process of the job is alive, which must be within the time that its lease
    /// has `left`.
    #[track_caller]
    pub(crate) fn dies_before_expiry(&self, left: Duration) {
        wait::promised_within(left, "the job's processes to die", || nobody(self.job()));
    }

    /// Waits until dblock's own processes are gone as well.
    #[track_caller]
    pub(crate) fn vanishes(&self) {
        wait::until("all of dblock's processes to end", || nobody(self.all()));
    }

    /// Fails if a process of the job is alive.
    #[track_caller]
    pub(crate) fn assert_dead(&self) {
        let left = self.job();
        assert_promise!(left.is_empty(), "alive: {left:?}");
    }

    /// Fails if any process is alive, including dblock's own.
    #[track_caller]
    pub(crate) fn assert_gone(&self) {
        let left = self.all();
        assert!(left.is_empty(), "alive: {left:?}");
    }

    /// Kills all of them, until there are none left.
    fn destroy(&self) {
        let limit = Instant::now() + wait::LIMIT;
        loop {
            let left = self.all();
            if left.is_empty() || Instant::now() > limit {
                return;
            }
            for one in left {
                one.process.destroy();
            }
            std::thread::sleep(Duration::from_millis(1));
        }
    }
}

impl Drop for MarkedProcesses {
    fn drop(&mut self) {
        self.destroy();
    }
}

fn nobody(left: Vec<MarkedProcess>) -> Result<(), String> {
    wait::check(left.is_empty(), format!("{left:?}"))
}

fn state_and_parent(place: &Path) -> Option<(char, i32)> {
    let stat = fs::read_to_string(place.join("stat")).ok()?;
    let (_, rest) = stat.rsplit_once(')')?;
    let mut fields = rest.split_whitespace();
    let state = fields.next()?.chars().next()?;
    Some((state, fields.next()?.parse().ok()?))
}

/// Returns the zombie children of a process.
pub(crate) fn zombies_of(parent: Process) -> Vec<i32> {
    let entries = fs::read_dir("/proc").expect("the kernel shows processes");
    let pids = entries
        .flatten()
        .filter_map(|entry| entry.file_name().to_str()?.parse::<i32>().ok());
    pids.filter(|pid| {
        let place = Path::new("/proc").join(pid.to_string());
        state_and_parent(&place) == Some(('Z', parent.pid()))
    })
    .collect()
}

/// Returns the value of the line `NAME:` in `/proc/PID/status`.
pub(crate) fn status_field(process: Process, name: &str) -> Option<String> {
    let mut text = String::new();
    fs::File::open(format!("/proc/{}/status", process.pid()))
        .ok()?
        .read_to_string(&mut text)
        .ok()?;
    let mut lines = text.lines().filter_map(|line| line.split_once(':'));
    let (_, value) = lines.find(|(found, _)| *found == name)?;
    Some(value.trim().to_owned())
}
