//! Commands that are offered to be typed.

use crate::lock::Key;
use crate::output::plain;
use crate::system::shell::quote;

/// Returns a command of dblock that takes a key.
pub(crate) fn on_key(command: &str, key: &Key) -> String {
    let option = if is_like_an_option(key) { "--key=" } else { "" };
    plain(&format!("dblock {command} {option}{}", quote(key.as_str())))
}

/// Returns the command that runs a job under its key, if it can be printed as it is.
pub(crate) fn run_line(key: &Key, job: &str) -> Option<String> {
    let gap = if is_like_an_option(key) { '=' } else { ' ' };
    let line = format!("dblock run --key{gap}{} -- {job}", quote(key.as_str()));
    (plain(&line) == line).then_some(line)
}

/// The same for a recorded job, if the store has its exact words.
pub(super) fn run_again(key: &Key, job: &str) -> Option<String> {
    run_line(key, job).filter(|_| is_exact(job))
}

/// Returns what to call a job in a sentence.
pub(super) fn name(job: &str) -> &str {
    if job.len() <= 30 && is_exact(job) {
        job
    } else {
        "the job"
    }
}

fn is_like_an_option(key: &Key) -> bool {
    key.as_str().starts_with('-')
}

/// Returns whether a recorded command is certainly the one that ran. A record is cut, loses
/// passwords and invalid UTF-8, and has blanks for line ends, so that no word with a blank can
/// be trusted. What dblock would have quoted otherwise was written by somebody else.
fn is_exact(job: &str) -> bool {
    let is_word = |word: &str| quote(word.trim_matches('\'')) == word;
    !job.contains(['…', '\u{fffd}']) && !job.contains("***") && job.split(' ').all(is_word)
}
