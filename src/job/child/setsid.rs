//! Finds the job again when its first process turns out to be setsid(1).
//!
//! That process leads the job's group, and a group leader cannot start a session. So setsid forks
//! and exits with 0, although the job has only just begun. Under flock(1) it would not have forked.

use std::fs::{self, File};
use std::io::Read as _;
use std::iter;
use std::path::{Path, PathBuf};
use std::time::Duration;

use nix::unistd::{Pid, getpid};

use super::launch::{JobSpec, find_program};
use crate::system::clock;
use crate::system::processes::{self, Entry};

/// How much of a script is searched for a call of setsid.
const SCRIPT_BYTES_MAX: u64 = 256 * 1024;

/// The child needs only one system call to leave the group, so these matter only on an overloaded
/// machine.
const POLL_INTERVAL: Duration = Duration::from_millis(1);
const POLLS_MAX: u32 = 5000;

/// Returns the child that has taken over from `leader`, if that was a setsid that nobody had told
/// to fork. `leader` has exited, but has not been reaped.
pub(super) fn find_successor(leader: Pid, spec: &JobSpec) -> Option<Pid> {
    let exited = Entry::of(leader)?;
    let is_busybox_setsid =
        exited.has_name(c"busybox") && spec.arguments.iter().any(|word| word == "setsid");
    if !(exited.has_name(c"setsid") || is_busybox_setsid) || was_told_to_fork(spec) {
        return None;
    }

    let orphans = || {
        let children = processes::children(getpid()).into_iter();
        children.filter(|pid| *pid != leader).filter_map(Entry::of)
    };
    let is_leaving = |it: Entry| it.group == leader && it.has_same_name(&exited) && !it.is_dead();
    for _ in 0..POLLS_MAX {
        if !orphans().any(is_leaving) {
            break;
        }
        clock::pause(POLL_INTERVAL);
    }

    // Any daemons that a script has started before are older.
    let leaders = orphans().filter(|orphan| orphan.group == orphan.pid);
    Some(leaders.max_by_key(Entry::start_order)?.pid)
}

/// A process that has exited no longer shows its arguments. So this looks for the call in the
/// command's own words, then in scripts among them, and then in the files that they name.
fn was_told_to_fork(spec: &JobSpec) -> bool {
    let command = iter::once(&spec.command).chain(&spec.arguments);
    let words: Vec<_> = command.map(|word| word.to_string_lossy()).collect();
    let words: Vec<&str> = words.iter().map(|word| &**word).collect();

    let in_files = || {
        let program = find_program(&spec.command, spec.path.as_deref());
        let arguments = words[1..].iter().flat_map(|word| split_script(word));
        let files = program.into_iter().chain(arguments.map(PathBuf::from));
        let scripts: String = files.filter_map(|file| read_script(&file)).collect();
        all_calls_fork(&split_script(&scripts))
    };
    all_calls_fork(&words)
        .or_else(|| all_calls_fork(&split_script(&words.join("\n"))))
        .or_else(in_files)
        .unwrap_or(false)
}

/// Returns whether every call of setsid has `--fork` or `--wait`, or `None` if there is no call.
fn all_calls_fork(words: &[&str]) -> Option<bool> {
    let forks = |arguments: &[&str]| {
        let mut options = arguments.iter().take_while(|word| word.starts_with('-'));
        options.any(|option| option.contains(['f', 'w']))
    };
    (0..words.len())
        .filter(|at| words[*at].rsplit('/').next() == Some("setsid"))
        .map(|at| forks(&words[at + 1..]))
        .reduce(|all, one| all && one)
}

/// Splits a script roughly into words, and leaves out the lines that are comments.
fn split_script(script: &str) -> Vec<&str> {
    let is_separator = |c: char| c.is_whitespace() || "\"'\\;&|()".contains(c);
    let code = script
        .lines()
        .filter(|it| !it.trim_start().starts_with('#'));
    code.flat_map(|line| line.split(is_separator))
        .filter(|word| !word.is_empty())
        .collect()
}

fn read_script(path: &Path) -> Option<String> {
    // Opening a named pipe could block.
    fs::metadata(path).ok().filter(fs::Metadata::is_file)?;
    let mut bytes = Vec::new();
    let mut beginning = File::open(path).ok()?.take(SCRIPT_BYTES_MAX);
    beginning.read_to_end(&mut bytes).ok()?;
    Some(String::from_utf8_lossy(&bytes).into_owned() + "\n")
}
