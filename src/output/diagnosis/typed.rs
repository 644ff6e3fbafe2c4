//! Commands that dblock suggests, ready to paste into a shell.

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

/// Returns a short name for a job, for use in a sentence.
pub(super) fn name(job: &str) -> &str {
    let is_short = job.len() <= 30 && is_exact(job);
    if is_short { job } else { "the job" }
}

fn is_like_an_option(key: &Key) -> bool {
    key.as_str().starts_with('-')
}

/// Returns whether a recorded command is certainly the one that ran. Recording truncates it,
/// drops passwords and invalid UTF-8, and turns newlines into spaces, so no word with a space can
/// be trusted. A word that dblock would have quoted differently comes from another program.
fn is_exact(job: &str) -> bool {
    let is_word = |word: &str| quote(word.trim_matches('\'')) == word;
    !job.contains(['…', '\u{fffd}']) && !job.contains("***") && job.split(' ').all(is_word)
}
