//! Waits until no process has anything to do, so that time may jump.

use std::fs::{self, File};
use std::io::Read as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use nix::unistd::{getpid, gettid};

use crate::support::assert_in_time;
use crate::support::process::Process;

const LIMIT: Duration = Duration::from_secs(60);

/// The folder in /proc of a thread that is awake, or has just ended.
struct Awake(PathBuf);

/// The threads of a server that serve its clients.
pub(super) struct ServerThreads {
    pid: i32,
    /// These are not watched. If the clock stops just before a timer, its thread never rests.
    background: Vec<Process>,
}

impl ServerThreads {
    /// Each later connection must get a new thread.
    pub(super) fn from_now_on(pid: i32) -> Self {
        let threads = threads_of(pid).unwrap_or_default();
        let mut background = Vec::from_iter(threads.iter().filter_map(|it| identify(it)));
        // The main thread accepts connections.
        background.retain(|thread| thread.pid() != pid);
        Self { pid, background }
    }

    fn list(&self) -> Result<Vec<PathBuf>, Awake> {
        let mut threads = threads_of(self.pid)?;
        threads.retain(|thread| identify(thread).is_none_or(|it| !self.background.contains(&it)));
        Ok(threads)
    }
}

fn identify(thread: &Path) -> Option<Process> {
    Process::of(thread.file_name()?.to_str()?.parse().ok()?)
}

/// Waits until the server, the starts with their descendants, and the test's other threads are asleep.
///
/// One look is not enough: a thread that comes late in it may have woken an early one. So each must
/// also have slept from one look to the next.
pub(super) fn wait_until_idle(server: &ServerThreads, starts: &[i32]) {
    let began = Instant::now();
    let mut previous = Vec::new();
    loop {
        match look_at_all(server, starts) {
            Ok(switches) if switches == previous => return,
            Ok(switches) => previous = switches,
            // The pauses of `wait::until` would take most of a replay's time.
            Err(Awake(thread)) => {
                while read(&thread, "status").is_ok_and(|status| !is_asleep(&status)) {
                    assert_in_time!(began.elapsed() < LIMIT, "{thread:?} stays awake");
                    std::thread::sleep(Duration::from_millis(1));
                }
            }
        }
        assert_in_time!(began.elapsed() < LIMIT, "{starts:?} stay busy");
    }
}

/// Returns how often each thread has left the processor. The fields are in proc_pid_status(5).
fn look_at_all(server: &ServerThreads, starts: &[i32]) -> Result<Vec<String>, Awake> {
    let mut threads = Vec::new();
    let mut pids = starts.to_vec();
    while let Some(pid) = pids.pop() {
        for thread in threads_of(pid)? {
            let children = read(&thread, "children")?;
            pids.extend(children.split_whitespace().flat_map(str::parse::<i32>));
            threads.push(thread);
        }
    }
    threads.extend(server.list()?);
    let own = gettid().to_string();
    let others = threads_of(getpid().as_raw())?.into_iter();
    threads.extend(others.filter(|thread| !thread.ends_with(&own)));

    let mut switches = Vec::new();
    for thread in threads {
        let status = read(&thread, "status")?;
        if !is_asleep(&status) {
            return Err(Awake(thread));
        }
        let counts = status.lines().filter(|line| line.contains("ctxt_switches"));
        switches.extend(counts.map(str::to_owned));
    }
    Ok(switches)
}

fn threads_of(pid: i32) -> Result<Vec<PathBuf>, Awake> {
    let process = PathBuf::from(format!("/proc/{pid}"));
    let threads = fs::read_dir(process.join("task")).map_err(|_| Awake(process))?;
    Ok(threads.flatten().map(|thread| thread.path()).collect())
}

fn is_asleep(status: &str) -> bool {
    status.contains("State:\tS") || status.contains("State:\tZ")
}

/// Takes half the system calls of `fs::read_to_string`.
fn read(thread: &Path, name: &str) -> Result<String, Awake> {
    let mut bytes = [0; 8192];
    let length = File::open(thread.join(name)).and_then(|mut file| file.read(&mut bytes));
    let length = length.map_err(|_| Awake(thread.to_owned()))?;
    Ok(String::from_utf8_lossy(&bytes[..length]).into_owned())
}
